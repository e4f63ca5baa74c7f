-- The namespaces that a key may use, as patterns with commas between them (`orders,orders.*`). NULL allows all.
ALTER TABLE api_keys ADD COLUMN namespaces TEXT;
