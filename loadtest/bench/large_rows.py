"""Measures the jobs that read statistics, with rows at their size limit: large_rows.py PROGRAM [DAYS]

One link was followed on each day of a year, and in each quarter hour of the last DAYS days (by default 99). A tag's
1,000 links were followed on three days. The data begins in `stint dev`, and a copy is moved to a fleet. Each job gets a
new process, so that the peak memory is the job's own.
"""
# mypy: allow-untyped-calls

import json
import re
import shutil
import sqlite3
import sys
import time
from collections.abc import Callable
from contextlib import ExitStack, closing
from pathlib import Path

import commands
from servers import CODE_KEY, Allocator, Failed, Node, Postgres, ask, free_port, work_directory

TAGGED = 1000
CAMPAIGNS, SOURCES = 700, 2
CLICKS = CAMPAIGNS * SOURCES
FINISHED_WITHIN = 900
# Runs a query that selects one number.
Query = Callable[[str], int]


def details() -> bytes:
    """68 kB in the stored form: referrers, campaigns, and pairs of campaign and source."""
    names = [f"spring-sale-{number:07}" for number in range(CAMPAIGNS)]
    entries = [(1, f"www{number:03}.example.com", 1) for number in range(190)]
    entries += [(9, name, SOURCES) for name in names]
    entries += [(14, f"{name}\nnewsletter{source}", 1) for name in names for source in range(SOURCES)]
    return b"".join(bytes([kind, len(text) + 1]) + text.encode() + bytes([clicks]) for kind, text, clicks in entries)


def send(port: int, method: str, path: str, body: object = None) -> None:
    status, answer = ask(port, method, path, None if body is None else json.dumps(body))
    if status >= 400:
        raise Failed(f"{method} {path}: status {status}: {answer[:300].decode(errors='replace')}")


def wait(query: Query, condition: str) -> None:
    deadline = time.monotonic() + FINISHED_WITHIN
    while not query(f"SELECT CASE WHEN {condition} THEN 1 ELSE 0 END"):
        if time.monotonic() > deadline:
            raise Failed(f"timed out, waiting for {condition}")
        time.sleep(0.5)


def fill(work: Path, stint: Path, days: int) -> Path:
    """Returns the data directory."""
    with commands.Dev(work, stint, STINT_CODE_KEY=CODE_KEY) as dev:
        links = [{"url": "https://example.com/", "alias": f"link-{n}", "tags": ["sale"]} for n in range(TAGGED)]
        send(dev.port, "POST", "/api/v1/links/bulk", [*links, {"url": "https://example.com/", "alias": "the-busy-one"}])
        send(dev.port, "POST", "/api/v1/keys", {"name": "shop", "owner": "shop", "scopes": ["links:read"]})
        send(dev.port, "GET", "/the-busy-one")
    ages = "WITH RECURSIVE ages (age) AS (SELECT 1 UNION ALL SELECT age + 1 FROM ages WHERE age < :count)"
    # The one click has made a row for the link, one for its team, and one for all links.
    copies = [
        ("click_quarters (key, quarter", "quarter - age", "click_quarters", 96 * days),
        ("click_days (key, day", "day - age", "click_days", 365),
        ("click_days (key, day", "(SELECT max(day) FROM click_days) + 1 - age", "link_tags", 3),
    ]
    with closing(sqlite3.connect(dev.data / "stint.db")) as database, database:
        for target, period, source, count in copies:
            rows = f"SELECT key, {period}, {CLICKS}, 0, :details FROM {source}, ages ORDER BY 1, 2"
            insert = f"{ages} INSERT INTO {target}, clicks, bots, details) {rows}"
            database.execute(insert, {"count": count, "details": details()})
        totals = "SELECT key, sum(clicks), owner_id FROM click_days LEFT JOIN links USING (key) GROUP BY key"
        database.execute(f"REPLACE INTO click_totals (key, clicks, owner_id) {totals}")
    return Path(dev.data)


def report(port: int, _: Query) -> None:
    year = "days=365&tz=Europe/Berlin&group=utm_campaign,utm_source"
    send(port, "GET", f"/api/v1/links/the-busy-one/stats?{year}")
    send(port, "GET", f"/api/v1/stats?{year}&campaign=spring-sale-0000007")


def add_up_tag(port: int, query: Query) -> None:
    send(port, "GET", "/api/v1/stats?tag=sale&tagged=now&days=3&group=utm_campaign")
    wait(query, "(SELECT count(*) FROM tag_sums) >= 2")


def count(port: int, query: Query) -> None:
    for number in range(TAGGED):
        send(port, "GET", f"/link-{number}")
    wait(query, f"(SELECT count(*) FROM click_totals WHERE clicks = {3 * CLICKS + 1}) = {TAGGED}")


def hand_over(port: int, _: Query) -> None:
    send(port, "PUT", "/api/v1/links/the-busy-one/owner", {"owner": "shop"})


def reset(port: int, query: Query) -> None:
    send(port, "DELETE", "/api/v1/links/the-busy-one/stats")
    wait(query, "NOT EXISTS (SELECT 1 FROM unfinished_resets)")
    if (left := query("SELECT clicks FROM click_totals ORDER BY key DESC LIMIT 1")) != TAGGED:
        raise Failed(f"after the reset, all links have {left} clicks instead of {TAGGED}")


def delete(port: int, query: Query) -> None:
    """Deletes a link, and waits until the node has deleted the tag's oldest day."""
    send(port, "DELETE", "/api/v1/links/link-0")
    wait(query, "(SELECT count(DISTINCT day) FROM click_days) <= 2")


def measure(where: str, start: Callable[..., commands.Dev | Node], query: Query) -> None:
    for job in (report, add_up_tag, count, hand_over, reset, delete):
        with start(STINT_CLICKS__KEEP_DAYS="1" if job is delete else "") as node:
            began = time.monotonic()
            job(node.port, query)
            peak = re.findall(r"VmHWM:\s*(\d+) kB", Path(f"/proc/{node.process.pid}/status").read_text())[0]
            show(f"{job.__name__.replace('_', ' ')}, {where}", time.monotonic() - began, 1024 * int(peak))


def show(what: str, seconds: float, peak: int) -> None:
    print(f"{what}: {seconds:.1f} s, {peak / 1e6:.0f} MB", flush=True)


def main(stint: Path, days: int) -> None:
    with ExitStack() as stack:
        work = stack.enter_context(work_directory())
        data = fill(work, stint, days)
        copy = shutil.copytree(data, work / "copy")
        with closing(sqlite3.connect(data / "stint.db")) as database:
            measure(
                "stint dev",
                lambda **settings: commands.Dev(work, stint, STINT_CODE_KEY=CODE_KEY, **settings),
                lambda query: database.execute(query).fetchall()[0][0],
            )
        postgres, allocators = stack.enter_context(Postgres(work)), [f"127.0.0.1:{free_port()}"]
        stack.enter_context(Allocator(work, stint, 1, allocators))
        url = postgres.url("postgres")
        move: list[str | Path] = [stint, "move", "--data-dir", copy, "--allocators", allocators[0]]
        show("stint move", *commands.measure(work, move, DATABASE_URL=url, STINT_CODE_KEY=CODE_KEY))
        measure(
            "Postgres",
            lambda **settings: Node(work, stint, allocators, DATABASE_URL=url, **settings),
            lambda query: int(postgres.sql("postgres", query)),
        )


if __name__ == "__main__":
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    try:
        main(Path(sys.argv[1]).resolve(), int(sys.argv[2]) if len(sys.argv) == 3 else 99)
    except Failed as error:
        sys.exit(str(error))
