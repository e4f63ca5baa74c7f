-- A row with `serves` is no domain, but another host of the domain with that number.
ALTER TABLE short_domains
    ADD COLUMN serves         bigint,
    ADD COLUMN given_words    bigint NOT NULL DEFAULT 0,     -- bits: 1 docs, 2 admin, 4 health, 8 login
    ADD COLUMN inherits_names boolean NOT NULL DEFAULT true; -- whether older names of the first domain answer on it

-- Earlier nodes ignore these columns, so they must not start once one is used.
CREATE FUNCTION refuse_nodes_without_host_options() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    UPDATE settings SET value = greatest(value::bigint, 17) WHERE name = 'schema_min_version';
    RETURN NULL;
END $$;
CREATE TRIGGER refuse_nodes_without_host_options AFTER INSERT OR UPDATE ON short_domains
    FOR EACH ROW WHEN (NEW.serves IS NOT NULL OR NEW.given_words <> 0 OR NOT NEW.inherits_names)
    EXECUTE FUNCTION refuse_nodes_without_host_options();
