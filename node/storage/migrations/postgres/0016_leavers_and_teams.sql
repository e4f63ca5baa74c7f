-- The person who made an API key or a share, if that is known. A key that another key made has the same maker.
ALTER TABLE api_keys ADD COLUMN made_by bigint REFERENCES people (id) ON DELETE SET NULL;
CREATE INDEX api_keys_by_maker ON api_keys (made_by) WHERE made_by IS NOT NULL;
ALTER TABLE shared_statistics ADD COLUMN made_by bigint REFERENCES people (id) ON DELETE SET NULL;
CREATE INDEX shared_statistics_by_maker ON shared_statistics (made_by) WHERE made_by IS NOT NULL;

-- A removed team keeps its row. So no other team gets its number, and with it its statistics and deleted links.
ALTER TABLE owners ADD COLUMN removed_at bigint;
