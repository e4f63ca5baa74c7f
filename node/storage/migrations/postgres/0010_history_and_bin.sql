-- The history of links, and the bin. `docs/working-together.md` explains them.

-- One row for each link that was changed: `History` in the code, as JSON. It has a limit, so it is written as a whole.
CREATE TABLE link_history (
    key     bigint PRIMARY KEY,
    entries text NOT NULL
);

-- The content of links that can be restored, as JSON. Their rows in `links` are ordinary tombstones.
CREATE TABLE link_bin (
    key        bigint  PRIMARY KEY,
    deleted_at bigint  NOT NULL,
    owner_id   integer NOT NULL,
    deleted_by text,
    content    text    NOT NULL
);
CREATE INDEX link_bin_by_owner ON link_bin (owner_id, deleted_at, key);
CREATE INDEX link_bin_by_time ON link_bin (deleted_at, key);

-- Deleting a link, and any change of a deleted one, erases both, also on nodes that don't know these tables. An edit
-- that keeps them, such as a move to the bin, writes them again in the same transaction.
CREATE FUNCTION erase_link_records() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    DELETE FROM link_bin WHERE key = NEW.key;
    DELETE FROM link_history WHERE key = NEW.key;
    RETURN NULL;
END $$;
CREATE TRIGGER erase_link_records AFTER UPDATE OF url ON links
    FOR EACH ROW WHEN (OLD.url IS NULL OR NEW.url IS NULL) EXECUTE FUNCTION erase_link_records();

-- When a link's time in the bin is over, its history goes with it.
CREATE FUNCTION erase_link_history() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    DELETE FROM link_history WHERE key = OLD.key;
    RETURN NULL;
END $$;
CREATE TRIGGER erase_link_history AFTER DELETE ON link_bin FOR EACH ROW EXECUTE FUNCTION erase_link_history();
