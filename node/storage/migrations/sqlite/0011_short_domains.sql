-- Where the row's name answers: `Place` in the code. Positive: on that further domain. NULL: on the first domain, and on
-- all further ones. -N: on the first domain, and on those with a higher number than N.
-- On a further domain, each name and form is a row of `aliases` that begins with the domain's number and a space.
ALTER TABLE links ADD COLUMN domain_id INTEGER;

-- Further short domains. The node reads the table again when the setting `domains_version` changes.
CREATE TABLE short_domains (
    id          INTEGER PRIMARY KEY,
    port        INTEGER,
    is_ready    INTEGER NOT NULL,
    is_http     INTEGER NOT NULL,
    is_closed   INTEGER NOT NULL,
    host        TEXT UNIQUE, -- NULL if it was removed; the row stays, so that the number is never reused
    name        TEXT,
    teams       TEXT,        -- numbers of owners with commas between them; NULL means all
    home_url    TEXT,
    unknown_url TEXT,
    expired_url TEXT,
    logo        BLOB
) STRICT;

CREATE TRIGGER short_domains_insert AFTER INSERT ON short_domains
    BEGIN UPDATE settings SET value = random() WHERE name = 'domains_version'; END;
CREATE TRIGGER short_domains_update AFTER UPDATE ON short_domains
    BEGIN UPDATE settings SET value = random() WHERE name = 'domains_version'; END;
