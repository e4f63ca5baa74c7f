-- A rotation shortens `expires_at` to the grace period. This keeps the end from before, for the key's successors.
-- 0: the key had no end. NULL: no rotation has changed `expires_at`.
ALTER TABLE api_keys ADD COLUMN own_expires_at INTEGER;
