-- Where the row's name answers: `Place` in the code. Positive: on that further domain. NULL: on the first domain, and on
-- all further ones. -N: on the first domain, and on those with a higher number than N.
-- On a further domain, each name and form is a row of `aliases` that begins with the domain's number and a space.
ALTER TABLE links ADD COLUMN domain_id integer;

-- Further short domains. Nodes read the table again when the setting `domains_version` changes.
CREATE TABLE short_domains (
    id          bigint PRIMARY KEY,
    port        bigint,
    is_ready    boolean NOT NULL,        -- whether all nodes know of it
    is_http     boolean NOT NULL,
    is_closed   boolean NOT NULL,
    host        text COLLATE "C" UNIQUE, -- NULL if it was removed; the row stays, so that the number is never reused
    name        text,
    teams       text,                    -- numbers of owners with commas between them; NULL means all
    home_url    text,
    unknown_url text,
    expired_url text,
    logo        bytea
);

CREATE TRIGGER note_changed_domains AFTER INSERT OR UPDATE OR DELETE OR TRUNCATE ON short_domains
    EXECUTE FUNCTION note_changed_domains();

-- Earlier nodes ignore the host of a request, so they must not start once there is a further domain.
CREATE FUNCTION refuse_nodes_without_domains() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    UPDATE settings SET value = greatest(value::bigint, 11) WHERE name = 'schema_min_version';
    RETURN NULL;
END $$;
CREATE TRIGGER refuse_nodes_without_domains AFTER INSERT ON short_domains
    FOR EACH ROW EXECUTE FUNCTION refuse_nodes_without_domains();
