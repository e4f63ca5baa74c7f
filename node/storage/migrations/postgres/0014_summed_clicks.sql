-- The past clicks of a busy tag's or team's current links, added up. Nodes fill these tables in the background, and can
-- do so again at any time. A tag's sums also have rows in `click_days` and `click_quarters`, with the same `key`.

-- Which links and days are added up, in Stint's own binary format.
CREATE TABLE summed_links (
    key   bigint  PRIMARY KEY,
    day   integer NOT NULL, -- the last one that is added up
    state bytea   NOT NULL
);

-- The clicks of each of these links on one day, in all and by campaign.
CREATE TABLE summed_days (
    key       bigint  NOT NULL,
    day       integer NOT NULL,
    clicks    bytea   NOT NULL,
    campaigns bytea   NOT NULL,
    PRIMARY KEY (key, day)
);
CREATE INDEX summed_days_by_age ON summed_days ((-day));
