-- Lists of the links on a further short domain. Links on the first domain aren't in these indexes, so they cost a
-- deployment with one domain nothing.

-- Newest first: of one owner, and of all.
CREATE INDEX links_on_domain_by_owner ON links (domain_id, owner_id, created_at, key)
    WHERE domain_id > 0 AND url IS NOT NULL;
CREATE INDEX links_on_domain_by_time ON links (domain_id, created_at, key) WHERE domain_id > 0 AND url IS NOT NULL;
-- For an export, which has the deleted links too.
CREATE INDEX links_on_domain_by_key ON links (domain_id, key) WHERE domain_id > 0;

-- By clicks. `domain_id` is that of the link.
ALTER TABLE click_totals ADD COLUMN domain_id INTEGER;
CREATE INDEX click_totals_on_domain_by_owner ON click_totals (domain_id, owner_id, clicks, key)
    WHERE domain_id > 0 AND owner_id IS NOT NULL;
CREATE INDEX click_totals_on_domain_by_clicks ON click_totals (domain_id, clicks, key)
    WHERE domain_id > 0 AND owner_id IS NOT NULL;
