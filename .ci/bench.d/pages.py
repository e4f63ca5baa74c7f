"""The pages that a signed-in person opens, on a database with the clicks of a year."""

import http.client
import json
from collections import defaultdict

from fleet import Fleet
from servers import ADMIN_KEY, Failed, Node, ask

# The most links whose clicks are added up for a tag.
TAGGED = 1_000
# As many links as a day keeps as its leaders.
LEADERS = 100
# All links of the tag `shop`, every tenth of the tag `news`, and the 300 most followed links were clicked on every day of
# the last year, as the link with the 50th most clicks was today. The other links of `news` were clicked on one day.
# One click of each busy day is of the campaign `sale`. Of the quarter hours, those around midnight in Berlin matter.
BUSY = """
CREATE TEMPORARY TABLE busy AS
    (SELECT key FROM click_totals WHERE key < 2 ^ 61 ORDER BY clicks DESC LIMIT 300)
    UNION SELECT key FROM links WHERE url LIKE 'https://shop.example/%' OR url LIKE 'https://news.example/%0?%';
CREATE TEMPORARY TABLE model AS
    SELECT * FROM click_days WHERE key < 2 ^ 61 AND day = (SELECT max(day) FROM click_days) ORDER BY clicks DESC OFFSET 50 LIMIT 1;
INSERT INTO click_days (key, day, clicks, bots, visitors, details)
    SELECT busy.key, day - age, clicks + (busy.key + age) % 50, bots, visitors, details || '\\x090573616c6501'
    FROM busy, model, generate_series(1, 366) AS age ON CONFLICT DO NOTHING;
INSERT INTO click_days (key, day, clicks, bots, visitors, details)
    SELECT links.key, day - 1 - (links.key % 60)::integer, clicks, bots, visitors, details
    FROM links, model WHERE url LIKE 'https://news.example/%' ON CONFLICT DO NOTHING;
INSERT INTO click_totals (key, clicks, owner_id)
    SELECT key, sum(clicks), owner_id FROM links JOIN click_days USING (key)
    WHERE url LIKE 'https://shop.example/%' OR url LIKE 'https://news.example/%' GROUP BY key ON CONFLICT DO NOTHING;
INSERT INTO click_quarters (key, quarter, clicks, bots)
    SELECT busy.key, (day - age) * 96 + 92 + (busy.key % 4)::integer, 1, 0
    FROM busy, model, generate_series(1, 99) AS age ON CONFLICT DO NOTHING;
"""
LEADING = f"""
SELECT day, key, clicks FROM (
    SELECT day, key, clicks, row_number() OVER (PARTITION BY day ORDER BY clicks DESC, key) AS place
    FROM click_days WHERE key < 2 ^ 61
) AS ranked WHERE place <= {LEADERS} ORDER BY day, place
"""


def views(code: str) -> dict[str, str]:
    """The addresses to measure. `code` is that of a busy link."""
    return {
        "the list": "/ui/links",
        "the list with a tag": "/ui/links?tag=shop",
        "a link, 30 days": f"/ui/links/{code}",
        "a link's settings": f"/ui/links/{code}/settings",
        "statistics, 7 days": "/ui/statistics?period=7d",
        "statistics, 30 days": "/ui/statistics",
        "statistics, a year": "/ui/statistics?period=year",
        "statistics of a campaign, 30 days": "/ui/statistics?campaign=sale",
        f"statistics of a tag with {TAGGED:,} links, a tenth of them busy, 30 days": "/ui/statistics?tag=news",
        f"statistics of a tag with {TAGGED:,} links, a tenth of them busy, a year": "/ui/statistics?tag=news&period=year",
        f"statistics of a tag with {TAGGED:,} busy links, 7 days": "/ui/statistics?tag=shop&period=7d",
        f"statistics of a tag with {TAGGED:,} busy links, 30 days": "/ui/statistics?tag=shop",
        f"statistics of a tag with {TAGGED:,} busy links, a year": "/ui/statistics?tag=shop&period=year",
        f"statistics of a tag with {TAGGED:,} busy links, all days": "/ui/statistics?tag=shop&period=all",
        f"statistics of a tag with {TAGGED:,} busy links, a campaign, a year": "/ui/statistics?tag=shop&period=year&campaign=sale",
    }


def prepare(fleet: Fleet, node: Node) -> None:
    """Adds two tags with busy links, and the leaders of past days."""
    for tag in ("shop", "news"):
        rows = [{"url": f"https://{tag}.example/{number}?utm_campaign=sale", "tags": [tag]} for number in range(TAGGED)]
        ask(node.port, "POST", "/api/v1/links/bulk", json.dumps(rows))
    fleet.postgres.sql("stint", BUSY)
    days: dict[int, list[int]] = defaultdict(list)
    for line in fleet.postgres.sql("stint", LEADING).splitlines():
        day, key, clicks = map(int, line.split("|"))
        days[day] += [2 * key, clicks]
    values = ", ".join(f"({day}, '{varints([len(pairs) // 2, *pairs]).hex()}')" for day, pairs in days.items())
    insert = fleet.work / "leaders.sql"
    insert.write_text(
        "INSERT INTO click_leaders SELECT key, day, decode(links, 'hex') FROM (SELECT DISTINCT key FROM click_leaders)"
        f" AS keys, (VALUES {values}) AS days (day, links) ON CONFLICT DO NOTHING"
    )
    fleet.postgres.sql("stint", f"\\i {insert}", "VACUUM ANALYZE", "CHECKPOINT")


def varints(numbers: list[int]) -> bytes:
    """Numbers as postcard stores them, which doubles the signed ones first."""
    stored = bytearray()
    for number in numbers:
        groups = [number >> shift & 127 for shift in range(0, max(number.bit_length(), 1), 7)]
        stored += bytes([group | 128 for group in groups[:-1]] + groups[-1:])
    return bytes(stored)


def sign_in(port: int) -> dict[str, str]:
    """The headers of a signed-in browser in Berlin."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
    form = {"Content-Type": "application/x-www-form-urlencoded", "Sec-Fetch-Site": "same-origin"}
    connection.request("POST", "/login", f"key={ADMIN_KEY}", form)
    response = connection.getresponse()
    session = response.getheader("Set-Cookie")
    connection.close()
    if not session:
        raise Failed(f"signing in failed with the status {response.status}")
    return {"Cookie": f"{session.split(';')[0]}; stint_zone=Europe/Berlin", "Accept": "text/html"}
