-- Click counts. Days are counted from 1970-01-01, UTC.

CREATE TABLE click_totals (
    key    INTEGER PRIMARY KEY,
    clicks INTEGER NOT NULL
) STRICT;

-- Days without a click have no row.
CREATE TABLE click_days (
    key    INTEGER NOT NULL,
    day    INTEGER NOT NULL,
    clicks INTEGER NOT NULL,
    PRIMARY KEY (key, day)
) STRICT, WITHOUT ROWID;

-- Nodes send clicks in numbered chunks. This table records which chunks were counted, so that none counts twice. A row
-- covers 64 consecutive chunks of one process, with one bit for each. It is kept for 7 days after its last update.
CREATE TABLE click_chunks (
    process BLOB NOT NULL,
    span    INTEGER NOT NULL, -- the chunk's number, divided by 64
    seen    INTEGER NOT NULL,
    fresh   INTEGER NOT NULL, -- the bits that the last update set; its transaction counts those chunks
    at      INTEGER NOT NULL,
    PRIMARY KEY (process, span)
) STRICT, WITHOUT ROWID;

-- original checksum: 6a6d079f4589e502d08b5741b014f8cd5a4501244daa64f372ed69df76e3a4ff12c15bd431fc719338ac8395faa55db8
