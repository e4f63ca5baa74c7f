-- JSON objects, NULL in most links: `RedirectOptions` and `Naming` in the code.
ALTER TABLE links ADD COLUMN options TEXT;
ALTER TABLE links ADD COLUMN naming TEXT;

-- The forms of existing aliases, as `Alias::caseless_form` and `Alias::look_alike_form` compute them for ASCII.
INSERT INTO aliases (alias, key)
    SELECT 'case ' || lower(alias), min(key) FROM aliases GROUP BY 1
    UNION ALL
    SELECT 'look ' || replace(replace(replace(replace(alias, '0', 'O'), '1', 'l'), 'I', 'l'), 'm', 'rn'), min(key)
    FROM aliases GROUP BY 1;

ALTER TABLE api_keys ADD COLUMN expires_at INTEGER;
ALTER TABLE api_keys ADD COLUMN last_used_at INTEGER;

-- Blocked and allowed domains. Nodes read the table again when the setting `domains_version` changes.
CREATE TABLE domains (
    pattern TEXT PRIMARY KEY,
    allowed INTEGER NOT NULL
) STRICT;
INSERT INTO settings (name, value) VALUES ('domains_version', '');

-- One row for each link and reason, so that visitors can't fill the disk.
CREATE TABLE reports (
    key         INTEGER NOT NULL,
    reported_at INTEGER NOT NULL,
    count       INTEGER NOT NULL,
    reason      TEXT NOT NULL,
    comment     TEXT,
    PRIMARY KEY (key, reason)
) STRICT;
CREATE INDEX reports_by_time ON reports (reported_at);

-- The audit log. An event is written before its change, and the outcome after it.
CREATE TABLE audit_events (
    id       INTEGER PRIMARY KEY,
    at       INTEGER NOT NULL,
    key_id   INTEGER,
    key_name TEXT NOT NULL,
    action   TEXT NOT NULL,
    details  TEXT NOT NULL
) STRICT;
CREATE TABLE audit_outcomes (
    id        INTEGER PRIMARY KEY,
    succeeded INTEGER NOT NULL
) STRICT;

CREATE TRIGGER audit_events_no_update BEFORE UPDATE ON audit_events
    BEGIN SELECT raise(ABORT, 'the audit log is append-only'); END;
CREATE TRIGGER audit_events_no_delete BEFORE DELETE ON audit_events
    BEGIN SELECT raise(ABORT, 'the audit log is append-only'); END;
CREATE TRIGGER audit_outcomes_no_update BEFORE UPDATE ON audit_outcomes
    BEGIN SELECT raise(ABORT, 'the audit log is append-only'); END;
CREATE TRIGGER audit_outcomes_no_delete BEFORE DELETE ON audit_outcomes
    BEGIN SELECT raise(ABORT, 'the audit log is append-only'); END;

CREATE TRIGGER domains_insert AFTER INSERT ON domains
    BEGIN UPDATE settings SET value = random() WHERE name = 'domains_version'; END;
CREATE TRIGGER domains_update AFTER UPDATE ON domains
    BEGIN UPDATE settings SET value = random() WHERE name = 'domains_version'; END;
CREATE TRIGGER domains_delete AFTER DELETE ON domains
    BEGIN UPDATE settings SET value = random() WHERE name = 'domains_version'; END;

-- A reclaimed link is in the lists by clicks again.
CREATE TRIGGER list_reclaimed_link AFTER UPDATE OF url ON links WHEN OLD.url IS NULL AND NEW.url IS NOT NULL BEGIN
    UPDATE click_totals SET owner_id = NEW.owner_id WHERE key = NEW.key;
END;
