-- The links with the most clicks on each day, in Stint's own binary format. `key` is that of an owner or of all links,
-- as in `click_days`.
CREATE TABLE click_leaders (
    key   bigint  NOT NULL,
    day   integer NOT NULL,
    links bytea   NOT NULL,
    PRIMARY KEY (key, day)
) WITH (fillfactor = 70);

-- Statistics that can be seen without signing in. `key` is that of a link or a tag, as in `click_days`.
CREATE TABLE shared_statistics (
    key        bigint  PRIMARY KEY,
    created_at bigint  NOT NULL,
    owner_id   integer NOT NULL REFERENCES owners (id),
    secret     text COLLATE "C" NOT NULL UNIQUE,
    tag        text
);
CREATE INDEX shared_statistics_by_owner ON shared_statistics (owner_id, created_at);

-- The colour of a team's QR codes, as six hexadecimal digits.
CREATE TABLE team_colors (
    owner_id integer PRIMARY KEY REFERENCES owners (id),
    color    text    NOT NULL
);

-- Sharing ends for good when a link is deleted or handed over. Otherwise, the address would work again for a link that
-- takes its name.
CREATE FUNCTION stop_sharing() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    DELETE FROM shared_statistics WHERE key = NEW.key;
    RETURN NULL;
END $$;
CREATE TRIGGER stop_sharing AFTER UPDATE OF url, owner_id ON links
    FOR EACH ROW WHEN (NEW.url IS NULL OR NEW.owner_id <> OLD.owner_id) EXECUTE FUNCTION stop_sharing();
