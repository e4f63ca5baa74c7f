-- Clicks wait here until they are added to the statistics. `docs/adr/0006-click-queue.md` says why.
CREATE TABLE click_queue (
    id       INTEGER PRIMARY KEY AUTOINCREMENT,
    at       INTEGER NOT NULL,
    clicks   INTEGER NOT NULL,
    owner_id INTEGER,          -- NULL for unknown codes
    part     INTEGER NOT NULL, -- follows from the keys of the links
    cost     INTEGER NOT NULL,
    counts   BLOB    NOT NULL  -- in Stint's own binary format
) STRICT;

-- Links whose statistics were reset. Their clicks in the queue up to this batch don't count.
CREATE TABLE click_resets (
    key        INTEGER PRIMARY KEY,
    last_batch INTEGER NOT NULL
) STRICT;
