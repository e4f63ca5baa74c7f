-- The clicks of a busy tag's links on a past day, added up. Nodes fill this table in the background, and it can be
-- emptied at any time. `docs/contributing/adr/0006-click-queue.md` says when a row is valid.
CREATE TABLE tag_sums (
    key      bigint  NOT NULL, -- a hash of the tag and its owner
    stamp    bigint  NOT NULL, -- that of the day, before the links' rows were read
    day      integer NOT NULL,
    links    bytea   NOT NULL, -- this and the next two are in Stint's own binary format
    whole    bytea,            -- NULL if the day has too many details
    quarters bytea,            -- NULL once the day's quarter hours are no longer kept
    PRIMARY KEY (key, day)
);
CREATE INDEX tag_sums_by_age ON tag_sums ((-day));
CREATE INDEX tag_sums_with_quarters ON tag_sums ((-day)) WHERE quarters IS NOT NULL;

-- A day gets a new random stamp whenever the clicks of any link on that day change. A day without a row has the stamp 0.
CREATE TABLE click_day_stamps (
    day   integer PRIMARY KEY,
    stamp bigint NOT NULL
) WITH (fillfactor = 50);

-- Triggers do this, because nodes of earlier releases count and reset clicks too. Keys from 2^61 on are not links.
CREATE FUNCTION stamp_click_days() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO click_day_stamps (day, stamp)
    SELECT day, random() * 2 ^ 62 FROM changed WHERE key < 2305843009213693952 GROUP BY day ORDER BY day
    ON CONFLICT (day) DO UPDATE SET stamp = excluded.stamp;
    RETURN NULL;
END $$;
CREATE TRIGGER stamp_inserted AFTER INSERT ON click_days REFERENCING NEW TABLE AS changed
    FOR EACH STATEMENT EXECUTE FUNCTION stamp_click_days();
CREATE TRIGGER stamp_updated AFTER UPDATE ON click_days REFERENCING NEW TABLE AS changed
    FOR EACH STATEMENT EXECUTE FUNCTION stamp_click_days();
CREATE TRIGGER stamp_deleted AFTER DELETE ON click_days REFERENCING OLD TABLE AS changed
    FOR EACH STATEMENT EXECUTE FUNCTION stamp_click_days();
