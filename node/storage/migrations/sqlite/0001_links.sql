-- Links, API keys and settings. Times are Unix milliseconds.

CREATE TABLE links (
    key        INTEGER PRIMARY KEY, -- sequential, so new rows go to the end of the index; codes hide the order
    owner_id   INTEGER NOT NULL,
    version    INTEGER NOT NULL,
    created_at INTEGER NOT NULL,
    url        TEXT,                -- NULL if the link is deleted; the row stays, so that the key is never reused
    expires_at INTEGER,
    max_visits INTEGER,
    visits     INTEGER,             -- counted only if `max_visits` is set
    alias      TEXT,                -- set only if the alias can't be computed from the key
    title      TEXT,
    tags       TEXT                 -- a JSON array
) STRICT;

-- Lists an owner's links, newest first, without the deleted ones.
CREATE INDEX links_by_owner ON links (owner_id, created_at, key) WHERE url IS NOT NULL;

-- Finds the link to reuse when an owner shortens the same URL again. Only links that can be reused have a row. Hashes
-- can collide, so the node also compares the link itself.
CREATE TABLE targets (
    owner_id INTEGER NOT NULL,
    url_hash BLOB NOT NULL,
    key      INTEGER NOT NULL,
    PRIMARY KEY (owner_id, url_hash)
) STRICT, WITHOUT ROWID;

-- Aliases that can't be converted into a key. Since migration 8, also the caseless and look-alike forms of aliases.
CREATE TABLE aliases (
    alias TEXT PRIMARY KEY,
    key   INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

CREATE TABLE link_tags (
    owner_id   INTEGER NOT NULL,
    tag        TEXT NOT NULL,
    created_at INTEGER NOT NULL,
    key        INTEGER NOT NULL,
    PRIMARY KEY (owner_id, tag, created_at, key)
) STRICT, WITHOUT ROWID;

-- The results of requests with an `Idempotency-Key` header. Kept for 24 hours.
CREATE TABLE idempotency (
    owner_id        INTEGER NOT NULL,
    idempotency_key TEXT NOT NULL,
    request_hash    BLOB NOT NULL,
    link_key        INTEGER NOT NULL,
    created         INTEGER NOT NULL, -- 1: the request created the link, 0: it reused one
    created_at      INTEGER NOT NULL,
    PRIMARY KEY (owner_id, idempotency_key)
) STRICT, WITHOUT ROWID;

CREATE INDEX idempotency_by_age ON idempotency (created_at);

CREATE TABLE owners (
    id   INTEGER PRIMARY KEY,
    name TEXT NOT NULL UNIQUE
) STRICT;
INSERT INTO owners (id, name) VALUES (0, 'anonymous'), (1, 'admin');

CREATE TABLE api_keys (
    id         INTEGER PRIMARY KEY AUTOINCREMENT,
    owner_id   INTEGER NOT NULL REFERENCES owners (id),
    name       TEXT NOT NULL,
    hash       BLOB NOT NULL UNIQUE, -- SHA-256 of the key; the key itself is never stored
    scopes     INTEGER NOT NULL,     -- bits: 1 links:read, 2 links:write, 4 ids, 8 admin
    created_at INTEGER NOT NULL,
    revoked_at INTEGER
) STRICT;

-- For each lane: the source of its keys, and a high-water mark of the keys in use. With these, a node detects a source
-- that has lost its data or belongs to another deployment.
CREATE TABLE lanes (
    lane   INTEGER PRIMARY KEY,
    source TEXT NOT NULL,
    mark   INTEGER NOT NULL
) STRICT;

CREATE TABLE settings (
    name  TEXT PRIMARY KEY,
    value TEXT NOT NULL
) STRICT, WITHOUT ROWID;

-- original checksum: cf69946e1fca237b3b3b84a52441d3278564b09fbb4a85d931d61eb77429432d40a4025715d4a4717c9ec2df0b9fab2e
