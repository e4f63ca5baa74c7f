-- JSON objects, NULL in most links: `RedirectOptions` and `Naming` in the code.
ALTER TABLE links ADD COLUMN options text;
ALTER TABLE links ADD COLUMN naming text;

-- The forms of existing aliases, as `Alias::caseless_form` and `Alias::look_alike_form` compute them for ASCII.
INSERT INTO aliases (alias, key)
    SELECT 'case ' || lower(alias), min(key) FROM aliases GROUP BY 1
    UNION ALL
    SELECT 'look ' || replace(replace(replace(replace(alias, '0', 'O'), '1', 'l'), 'I', 'l'), 'm', 'rn'), min(key)
    FROM aliases GROUP BY 1;

ALTER TABLE api_keys ADD COLUMN expires_at bigint;
ALTER TABLE api_keys ADD COLUMN last_used_at bigint;

-- Blocked and allowed domains. Nodes read the table again when the setting `domains_version` changes.
CREATE TABLE domains (
    pattern text COLLATE "C" PRIMARY KEY,
    allowed boolean NOT NULL
);
INSERT INTO settings (name, value) VALUES ('domains_version', '');

-- One row for each link and reason, so that visitors can't fill the disk.
CREATE TABLE reports (
    key         bigint NOT NULL,
    reported_at bigint NOT NULL,
    count       bigint NOT NULL,
    reason      text NOT NULL,
    comment     text,
    PRIMARY KEY (key, reason)
);
CREATE INDEX reports_by_time ON reports (reported_at);

-- The audit log. An event is written before its change, and the outcome after it.
CREATE TABLE audit_events (
    id       bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    at       bigint NOT NULL,
    key_id   bigint,
    key_name text NOT NULL,
    action   text NOT NULL,
    details  text NOT NULL
);
CREATE TABLE audit_outcomes (
    id        bigint PRIMARY KEY,
    succeeded boolean NOT NULL
);

CREATE FUNCTION refuse_change() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    RAISE 'the audit log is append-only';
END $$;
CREATE TRIGGER append_only BEFORE UPDATE OR DELETE OR TRUNCATE ON audit_events EXECUTE FUNCTION refuse_change();
CREATE TRIGGER append_only BEFORE UPDATE OR DELETE OR TRUNCATE ON audit_outcomes EXECUTE FUNCTION refuse_change();

-- The version is random, because a counter could repeat after a failover.
CREATE FUNCTION note_changed_domains() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    UPDATE settings SET value = random() WHERE name = 'domains_version';
    RETURN NULL;
END $$;
CREATE TRIGGER note_changed_domains AFTER INSERT OR UPDATE OR DELETE OR TRUNCATE ON domains
    EXECUTE FUNCTION note_changed_domains();

-- A reclaimed link is in the lists by clicks again.
CREATE FUNCTION list_reclaimed_link() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    UPDATE click_totals SET owner_id = NEW.owner_id WHERE key = NEW.key;
    RETURN NULL;
END $$;
CREATE TRIGGER list_reclaimed_link AFTER UPDATE OF url ON links
    FOR EACH ROW WHEN (OLD.url IS NULL AND NEW.url IS NOT NULL) EXECUTE FUNCTION list_reclaimed_link();
