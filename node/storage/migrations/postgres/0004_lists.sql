-- Lists and search that take the same time however many links there are. docs/database.md explains the choices.

-- The search index. An owner can create both extensions in its own database.
CREATE EXTENSION IF NOT EXISTS pg_trgm;
CREATE EXTENSION IF NOT EXISTS btree_gin;

-- Lists, newest first: of one owner, and of all. These columns are never NULL, so NULLS FIRST doesn't change the order.
-- But Postgres then uses the index only for queries with NULLS LAST (the reverse), and never for the list of one owner,
-- which would have to skip the links of all others.
-- The next migration drops the old index. Here, that would block all reads of `links` until the new ones are built.
ALTER INDEX links_by_owner RENAME TO links_by_slot;
CREATE INDEX links_by_owner ON links (owner_id, created_at, key) WHERE url IS NOT NULL;
CREATE INDEX links_by_time ON links (created_at NULLS FIRST, key NULLS FIRST) WHERE url IS NOT NULL;

-- Lists by clicks. `owner_id` is that of the link, and NULL once the link is deleted.
ALTER TABLE click_totals ADD COLUMN owner_id integer;
UPDATE click_totals SET owner_id = links.owner_id FROM links WHERE links.key = click_totals.key AND url IS NOT NULL;
CREATE INDEX click_totals_by_owner ON click_totals (owner_id, clicks, key) WHERE owner_id IS NOT NULL;
CREATE INDEX click_totals_by_clicks ON click_totals (clicks NULLS FIRST, key NULLS FIRST) WHERE owner_id IS NOT NULL;

-- What a search compares. Nodes fill this table in the background.
CREATE TABLE link_search (
    key        bigint  PRIMARY KEY,
    created_at bigint  NOT NULL,
    owner_id   integer NOT NULL,
    text       text COLLATE "C" NOT NULL -- written with ASCII letters and digits only
);
CREATE INDEX link_search_by_owner ON link_search (owner_id, created_at, key);
CREATE INDEX link_search_by_time ON link_search (created_at NULLS FIRST, key NULLS FIRST);
-- New entries first go to a list of up to 8 MB. Sorting in many at once takes a fraction of the time.
CREATE INDEX link_search_by_text ON link_search USING gin (owner_id, text gin_trgm_ops)
    WITH (gin_pending_list_limit = 8192);

-- Links that are new or were changed since they were added to `link_search`, as ranges of at most 1,024 keys. Like
-- `changes`, it loses rows at its beginning all the time.
CREATE TABLE search_queue (
    id        bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    first_key bigint NOT NULL,
    last_key  bigint NOT NULL
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 10000);
INSERT INTO search_queue (first_key, last_key) SELECT min(key), max(key) FROM links GROUP BY key >> 10 ORDER BY 1;

-- Triggers fill the queue, so that no way of writing links can forget it. This adds 5 % to the cost of a batch of 512
-- links.
CREATE FUNCTION queue_new_links() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO search_queue (first_key, last_key)
    SELECT min(key), max(key) FROM new_links GROUP BY key >> 10 ORDER BY 1;
    RETURN NULL;
END $$;
CREATE TRIGGER queue_new_links AFTER INSERT ON links REFERENCING NEW TABLE AS new_links
    FOR EACH STATEMENT EXECUTE FUNCTION queue_new_links();

-- A changed link is no longer found by its old text, and nothing is left of a deleted one.
CREATE FUNCTION queue_changed_link() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    DELETE FROM link_search WHERE key = NEW.key;
    INSERT INTO search_queue (first_key, last_key) VALUES (NEW.key, NEW.key);
    IF NEW.url IS NULL THEN
        UPDATE click_totals SET owner_id = NULL WHERE key = NEW.key;
    END IF;
    RETURN NULL;
END $$;
CREATE TRIGGER queue_changed_link AFTER UPDATE OF url, title, tags ON links
    FOR EACH ROW EXECUTE FUNCTION queue_changed_link();
