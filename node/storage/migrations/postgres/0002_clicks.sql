-- Click counts. Days are counted from 1970-01-01, UTC.
--
-- The pages keep some free space for HOT updates, which don't have to touch the indexes.

CREATE TABLE click_totals (
    key    BIGINT PRIMARY KEY,
    clicks BIGINT NOT NULL
) WITH (fillfactor = 90);

-- Days without a click have no row.
CREATE TABLE click_days (
    key    BIGINT NOT NULL,
    clicks BIGINT NOT NULL,
    day    INTEGER NOT NULL,
    PRIMARY KEY (key, day)
) WITH (fillfactor = 90);

-- Nodes send clicks in numbered chunks. This table records which chunks were counted, so that none counts twice. A row
-- covers 64 consecutive chunks of one process, with one bit for each. It is kept for 7 days after its last update.
CREATE TABLE click_chunks (
    process UUID NOT NULL,
    span    BIGINT NOT NULL, -- the chunk's number, divided by 64
    seen    BIGINT NOT NULL,
    fresh   BIGINT NOT NULL, -- the bits that the last update set; its transaction counts those chunks
    at      BIGINT NOT NULL,
    PRIMARY KEY (process, span)
) WITH (fillfactor = 70);

-- original checksum: 2ada9d7445fd2a2e79e19c1e78ed46e3c8247552befbe0880955348539086c2cecafcf7df09c9cd034e947aeeb6094c4
