-- The clicks of a busy tag's links on a past day, added up. The node fills this table in the background, and it can be
-- emptied at any time. `docs/contributing/adr/0006-click-queue.md` says when a row is valid.
CREATE TABLE tag_sums (
    key      INTEGER NOT NULL, -- a hash of the tag and its owner
    stamp    INTEGER NOT NULL, -- that of the day, before the links' rows were read
    day      INTEGER NOT NULL,
    links    BLOB NOT NULL,    -- this and the next two are in Stint's own binary format
    whole    BLOB,             -- NULL if the day has too many details
    quarters BLOB,             -- NULL once the day's quarter hours are no longer kept
    PRIMARY KEY (key, day)
) STRICT;
CREATE INDEX tag_sums_by_age ON tag_sums (day);
CREATE INDEX tag_sums_with_quarters ON tag_sums (day) WHERE quarters IS NOT NULL;

-- A day gets a new random stamp whenever the clicks of any link on that day change. A day without a row has the stamp 0.
CREATE TABLE click_day_stamps (
    day   INTEGER PRIMARY KEY,
    stamp INTEGER NOT NULL
) STRICT;

-- Keys from 2^61 on are not links.
CREATE TRIGGER stamp_inserted AFTER INSERT ON click_days WHEN NEW.key < 2305843009213693952 BEGIN
    INSERT INTO click_day_stamps VALUES (NEW.day, random()) ON CONFLICT (day) DO UPDATE SET stamp = excluded.stamp;
END;
CREATE TRIGGER stamp_updated AFTER UPDATE ON click_days WHEN NEW.key < 2305843009213693952 BEGIN
    INSERT INTO click_day_stamps VALUES (NEW.day, random()) ON CONFLICT (day) DO UPDATE SET stamp = excluded.stamp;
END;
CREATE TRIGGER stamp_deleted AFTER DELETE ON click_days WHEN OLD.key < 2305843009213693952 BEGIN
    INSERT INTO click_day_stamps VALUES (OLD.day, random()) ON CONFLICT (day) DO UPDATE SET stamp = excluded.stamp;
END;
