-- The past clicks of a busy tag's or team's current links, added up. Nodes fill these tables in the background, and can
-- do so again at any time. A tag's sums also have rows in `click_days` and `click_quarters`, with the same `key`.

-- Which links and days are added up, in Stint's own binary format.
CREATE TABLE summed_links (
    key   INTEGER PRIMARY KEY,
    day   INTEGER NOT NULL, -- the last one that is added up
    state BLOB    NOT NULL
) STRICT;

-- The clicks of each of these links on one day, in all and by campaign.
CREATE TABLE summed_days (
    key       INTEGER NOT NULL,
    day       INTEGER NOT NULL,
    clicks    BLOB    NOT NULL,
    campaigns BLOB    NOT NULL,
    PRIMARY KEY (key, day)
) STRICT;
CREATE INDEX summed_days_by_age ON summed_days (day);
