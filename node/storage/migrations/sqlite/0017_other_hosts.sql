-- A row with `serves` is no domain, but another host of the domain with that number.
ALTER TABLE short_domains ADD COLUMN serves INTEGER;
-- Bits: 1 docs, 2 admin, 4 health, 8 login.
ALTER TABLE short_domains ADD COLUMN given_words INTEGER NOT NULL DEFAULT 0;
-- Whether older names of the first domain answer on the host.
ALTER TABLE short_domains ADD COLUMN inherits_names INTEGER NOT NULL DEFAULT 1;
