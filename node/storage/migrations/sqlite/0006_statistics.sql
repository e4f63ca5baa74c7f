-- Statistics about clicks: when they happened, by how many people, and from where. `docs/clicks.md` explains them.
--
-- Keys above 2^61 are not links. They stand for an owner, a tag, all links, or codes that don't exist.

-- `clicks` doesn't include bots. `visitors` and `details` are in Stint's own binary formats, and take a few kB at most.
ALTER TABLE click_days ADD COLUMN bots INTEGER NOT NULL DEFAULT 0;
ALTER TABLE click_days ADD COLUMN visitors BLOB; -- estimates how many different people there were
ALTER TABLE click_days ADD COLUMN details BLOB;  -- the clicks by referrer, country, browser and so on
-- Finds old rows, to delete them.
CREATE INDEX click_days_by_age ON click_days (day);

-- The same for each quarter hour, because days begin at a quarter hour in every time zone. Quarters are counted from
-- 1970-01-01, UTC, and kept for 100 days.
CREATE TABLE click_quarters (
    key      INTEGER NOT NULL,
    quarter  INTEGER NOT NULL,
    clicks   INTEGER NOT NULL,
    bots     INTEGER NOT NULL,
    visitors BLOB,
    details  BLOB,
    PRIMARY KEY (key, quarter)
) STRICT, WITHOUT ROWID;
CREATE INDEX click_quarters_by_age ON click_quarters (quarter);

-- The salts for hashing visitors, for today and tomorrow. Each is deleted after its day, so that nobody can find out
-- who a visitor was.
CREATE TABLE visitor_salts (
    day  INTEGER PRIMARY KEY,
    salt BLOB NOT NULL
) STRICT;

-- Adds up the existing clicks for each owner (keys from 2^62) and for all links (key 2^63 - 1).
INSERT INTO click_totals (key, clicks)
    SELECT 4611686018427387904 + links.owner_id, sum(clicks) FROM click_totals JOIN links USING (key)
    GROUP BY links.owner_id;
INSERT INTO click_totals (key, clicks)
    SELECT 9223372036854775807, sum(clicks) FROM click_totals WHERE key < 2305843009213693952 HAVING count(*) > 0;
INSERT INTO click_days (key, day, clicks)
    SELECT 4611686018427387904 + links.owner_id, day, sum(clicks) FROM click_days JOIN links USING (key)
    GROUP BY links.owner_id, day;
INSERT INTO click_days (key, day, clicks)
    SELECT 9223372036854775807, day, sum(clicks) FROM click_days WHERE key < 2305843009213693952 GROUP BY day;

-- original checksum: 54afcd43409a8d61ff52d8298713bad80e461b5e1f56e8c36a357276eef5c806d54ba33eef460c3f78cb1d28f485f73d
