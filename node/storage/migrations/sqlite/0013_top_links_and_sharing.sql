-- The links with the most clicks on each day, in Stint's own binary format. `key` is that of an owner or of all links,
-- as in `click_days`.
CREATE TABLE click_leaders (
    key   INTEGER NOT NULL,
    day   INTEGER NOT NULL,
    links BLOB    NOT NULL,
    PRIMARY KEY (key, day)
) STRICT;

-- Statistics that can be seen without signing in. `key` is that of a link or a tag, as in `click_days`.
CREATE TABLE shared_statistics (
    key        INTEGER PRIMARY KEY,
    created_at INTEGER NOT NULL,
    owner_id   INTEGER NOT NULL REFERENCES owners (id),
    secret     TEXT    NOT NULL UNIQUE,
    tag        TEXT
) STRICT;
CREATE INDEX shared_statistics_by_owner ON shared_statistics (owner_id, created_at);

-- The colour of a team's QR codes, as six hexadecimal digits.
CREATE TABLE team_colors (
    owner_id INTEGER PRIMARY KEY REFERENCES owners (id),
    color    TEXT    NOT NULL
) STRICT;

-- Sharing ends for good when a link is deleted or handed over. Otherwise, the address would work again for a link that
-- takes its name.
CREATE TRIGGER stop_sharing AFTER UPDATE OF url, owner_id ON links
WHEN NEW.url IS NULL OR NEW.owner_id <> OLD.owner_id BEGIN
    DELETE FROM shared_statistics WHERE key = NEW.key;
END;
