-- Lists and search that take the same time however many links there are.

-- The list of all owners, newest first.
CREATE INDEX links_by_time ON links (created_at, key) WHERE url IS NOT NULL;

-- Lists by clicks. `owner_id` is that of the link, and NULL once the link is deleted.
ALTER TABLE click_totals ADD COLUMN owner_id INTEGER;
UPDATE click_totals SET owner_id = (SELECT owner_id FROM links WHERE links.key = click_totals.key AND url IS NOT NULL);
CREATE INDEX click_totals_by_owner ON click_totals (owner_id, clicks, key) WHERE owner_id IS NOT NULL;
CREATE INDEX click_totals_by_clicks ON click_totals (clicks, key) WHERE owner_id IS NOT NULL;

-- What a search compares, with an index of all groups of three characters. Both are filled in the background.
CREATE TABLE link_search (
    key        INTEGER PRIMARY KEY,
    created_at INTEGER NOT NULL,
    owner      TEXT NOT NULL, -- its number between < and >, so that the index can find it
    text       TEXT NOT NULL  -- written with ASCII letters and digits only
) STRICT;
CREATE VIRTUAL TABLE link_search_index USING fts5 (
    owner, text, content = 'link_search', content_rowid = 'key', tokenize = 'trigram case_sensitive 1'
);

-- Links that are new or were changed since they were added to `link_search`.
CREATE TABLE search_queue (
    key INTEGER PRIMARY KEY
) STRICT;
INSERT INTO search_queue (key) SELECT key FROM links WHERE url IS NOT NULL;

CREATE TRIGGER queue_new_link AFTER INSERT ON links WHEN NEW.url IS NOT NULL BEGIN
    INSERT INTO search_queue (key) VALUES (NEW.key);
END;

-- A changed link is no longer found by its old text, and nothing is left of a deleted one.
CREATE TRIGGER queue_changed_link AFTER UPDATE OF url, title, tags ON links BEGIN
    INSERT INTO link_search_index (link_search_index, rowid, owner, text)
        SELECT 'delete', key, owner, text FROM link_search WHERE key = NEW.key;
    DELETE FROM link_search WHERE key = NEW.key;
    DELETE FROM search_queue WHERE key = NEW.key;
    INSERT INTO search_queue (key) SELECT NEW.key WHERE NEW.url IS NOT NULL;
    UPDATE click_totals SET owner_id = NULL WHERE key = NEW.key AND NEW.url IS NULL;
END;
