-- Adds the clicks of a year to the real ones of the last seconds, for `loadtest/bench/run`.

-- The worst case for statistics: all links together, the owner, the tags and the most followed link were as busy in each
-- quarter hour as they are now. Keys above 2^61 are not links.
CREATE TEMPORARY TABLE busy AS
    (SELECT * FROM click_days WHERE key > 2 ^ 61 ORDER BY clicks DESC LIMIT 3)
    UNION ALL (SELECT * FROM click_days WHERE key < 2 ^ 61 ORDER BY clicks DESC LIMIT 1);
INSERT INTO click_days (key, day, clicks, bots, visitors, details)
    SELECT key, day - age, clicks * 96, bots * 96, visitors, details FROM busy, generate_series(1, 366) AS age
    ON CONFLICT DO NOTHING;
INSERT INTO click_quarters (key, quarter, clicks, bots, visitors, details)
    SELECT key, day * 96 - age, clicks, bots, visitors, details FROM busy, generate_series(1, 99 * 96) AS age
    ON CONFLICT DO NOTHING;
