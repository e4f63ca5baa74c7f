"""The lists, searches and statistics that are timed, and the clicks of a year that they read."""

import http.client
import time
from collections import defaultdict
from pathlib import Path

from fleet import Fleet
from load import wrk
from servers import ADMIN_KEY, Failed, Node

HISTORY = Path(__file__).resolve().parent / "history.sql"
# The most links whose clicks are added up for a tag.
TAGGED = 1_000
# As many links as a day keeps as its leaders.
LEADERS = 100
# All links of the tag `shop` and the 300 most followed links were clicked on every day of the last year, each time
# as one of the links with the 35th to 66th most clicks was today. So their visitors and referrers differ. One click of
# each day is of the campaign `sale`. Of the quarter hours, those around midnight in Berlin matter.
BUSY = """
CREATE TEMPORARY TABLE busy AS
    (SELECT key FROM click_totals WHERE key < 2 ^ 61 ORDER BY clicks DESC LIMIT 300)
    UNION SELECT key FROM links WHERE url LIKE 'https://shop.example/%';
CREATE TEMPORARY TABLE model AS
    SELECT *, row_number() OVER (ORDER BY clicks DESC, key) % 32 AS number FROM click_days
    WHERE key < 2 ^ 61 AND day = (SELECT max(day) FROM click_days) ORDER BY clicks DESC, key OFFSET 34 LIMIT 32;
INSERT INTO click_days (key, day, clicks, bots, visitors, details)
    SELECT busy.key, day - age, clicks + (busy.key + age) % 50, bots, visitors, details || '\\x090573616c6501'
    FROM busy, model, generate_series(1, 366) AS age WHERE number = (busy.key + age) % 32 ON CONFLICT DO NOTHING;
INSERT INTO click_totals (key, clicks, owner_id)
    SELECT key, sum(clicks), owner_id FROM links JOIN click_days USING (key)
    WHERE url LIKE 'https://shop.example/%' GROUP BY key ON CONFLICT DO NOTHING;
INSERT INTO click_quarters (key, quarter, clicks, bots)
    SELECT busy.key, (day - age) * 96 + 92 + (busy.key % 4)::integer, 1, 0
    FROM busy, model, generate_series(1, 99) AS age WHERE number = 0 ON CONFLICT DO NOTHING;
"""
# The key of the sums of the tag `shop`, as `Subject::tag` computes it.
SHOP = """(
    SELECT ('x' || encode(sha256(int8send(owner_id) || 'shop'), 'hex'))::bit(64)::bigint & ((1::bigint << 61) - 1)
        | (1::bigint << 61)
    FROM link_tags WHERE tag = 'shop' LIMIT 1
)"""
VALID_SUMS = "SELECT count(*) FROM tag_sums JOIN click_day_stamps USING (day, stamp)"
YEAR_OF_TAG = "/ui/statistics?tag=shop&period=year"
LEADING = f"""
SELECT day, key, clicks FROM (
    SELECT day, key, clicks, row_number() OVER (PARTITION BY day ORDER BY clicks DESC, key) AS place
    FROM click_days WHERE key < 2 ^ 61
) AS ranked WHERE place <= {LEADERS} ORDER BY day, place
"""
# Up to a million links without clicks get 11 each, on one of the last 90 days.
QUIET = """
CREATE TEMPORARY TABLE quiet AS
    SELECT key, owner_id, current_date - '1970-01-02' - (key % 90)::integer AS day FROM links
    WHERE NOT EXISTS (SELECT FROM click_totals WHERE click_totals.key = links.key) LIMIT 1000000;
INSERT INTO click_totals (key, clicks, owner_id) SELECT key, 11, owner_id FROM quiet ON CONFLICT DO NOTHING;
INSERT INTO click_days (key, day, clicks) SELECT key, day, 11 FROM quiet ON CONFLICT DO NOTHING;
INSERT INTO click_quarters (key, quarter, clicks, bots) SELECT key, day * 96, 11, 0 FROM quiet ON CONFLICT DO NOTHING;
"""


def requests(code: str) -> dict[str, str]:
    """The addresses of the API to measure. `code` is that of a busy link."""
    return {
        "list the newest links": "/api/v1/links",
        "list the most followed links": "/api/v1/links?sort=clicks",
        "search with many matches": "/api/v1/links?q=github",
        "search with one match": "/api/v1/links?q=xylophon",
        "search for common words, without a match": "/api/v1/links?q=github.org/release",
        "statistics of a busy link, 30 days": f"/api/v1/links/{code}/stats?interval=day&tz=Europe/Berlin",
        "statistics of all links, a year": "/api/v1/stats?owner=all&days=366&tz=Asia/Kolkata",
    }


def views(code: str) -> dict[str, str]:
    """The same for the pages that a signed-in person opens."""
    return {
        "page: the list": "/ui/links",
        "page: a busy link, 30 days": f"/ui/links/{code}",
        "page: statistics, 30 days": "/ui/statistics",
        "page: statistics, a year": "/ui/statistics?period=year",
        f"page: a tag with {TAGGED:,} busy links, 30 days": "/ui/statistics?tag=shop",
        f"page: a tag with {TAGGED:,} busy links, a year": YEAR_OF_TAG,
    }


def prepare(fleet: Fleet, node: Node) -> None:
    """Adds the clicks that are still missing. The busy links stay the same when the database grows."""
    if not fleet.postgres.sql("stint", "SELECT 1 FROM click_days WHERE day < current_date - '1970-01-01' - 1 LIMIT 1"):
        node.post("/api/v1/links", {"url": "https://example.com/xylophonkonzert"})
        click(fleet, node)
        add_busy_links(fleet, node)
    if fleet.count("click_totals") < min(fleet.size, 1_000_000):
        fleet.postgres.sql("stint", QUIET)
    fleet.wait_for_index()
    wait_for_sums(fleet, node)
    # Among few links, this tag is busy too. Adding up its days must not disturb a measurement.
    node.get("/api/v1/stats?tag=campaign-0&tagged=now&days=1")
    before = ""
    while (count := fleet.postgres.sql("stint", VALID_SUMS)) != before:
        before = count
        time.sleep(7)
    fleet.postgres.sql("stint", "VACUUM ANALYZE", "CHECKPOINT")


def wait_for_sums(fleet: Fleet, node: Node) -> None:
    """Gives the tag its turn, and waits until the node has added up its past days."""
    node.get("/api/v1/stats?tag=shop&tagged=now&days=1")
    deadline = time.monotonic() + 300
    while int(fleet.postgres.sql("stint", f"{VALID_SUMS} WHERE key = {SHOP}")) < 366:
        if time.monotonic() > deadline:
            raise Failed("the past days of the tag were not added up within five minutes")
        time.sleep(0.5)


def without_sums(fleet: Fleet, node: Node) -> tuple[float, float]:
    """Deletes the tag's sums. Returns how many ms its year then takes, and after how many seconds they are back."""
    headers = sign_in(node.port)
    fleet.postgres.sql("stint", f"DELETE FROM tag_sums WHERE key = {SHOP}")
    began = time.monotonic()
    connection = http.client.HTTPConnection("127.0.0.1", node.port, timeout=30)
    connection.request("GET", YEAR_OF_TAG, headers=headers)
    status = connection.getresponse().status
    took = time.monotonic() - began
    connection.close()
    wait_for_sums(fleet, node)
    if status != 200:
        raise Failed(f"without sums, the tag's year got the status {status}")
    return 1000 * took, time.monotonic() - began


def click(fleet: Fleet, node: Node) -> None:
    """Lets browsers follow links, and then turns their clicks into the history of a year."""
    wrk(node.port, "popular", 3, fleet.work, LIMIT=10_000)
    time.sleep(1)
    deadline, clicks = time.monotonic() + 120, "stint_clicks_total"
    while node.metric(clicks, outcome="counted") < node.metric(clicks, outcome="collected"):
        if time.monotonic() > deadline:
            raise Failed("the clicks were not counted within two minutes")
        time.sleep(0.5)
    fleet.postgres.sql("stint", HISTORY.read_text())


def add_busy_links(fleet: Fleet, node: Node) -> None:
    """Adds a tag with busy links, and the leaders of past days."""
    rows = [{"url": f"https://shop.example/{number}?utm_campaign=sale", "tags": ["shop"]} for number in range(TAGGED)]
    node.post("/api/v1/links/bulk", rows)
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
    fleet.postgres.sql("stint", f"\\i {insert}")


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
