"""The bytes that a click writes on a small site. docs/running/performance.md has the method."""

import json
import re
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from commands import Dev
from fleet import BATCH, Fleet
from load import wrk
from scaling import PLAIN_CLICKS, PLAIN_TABLE, SECONDS, TAGS, seeds
from servers import Failed, ask, program, run

LINKS = 10_000
FLEET_RATE, DEV_RATE = 8, 1
# An empty value leaves the default.
INTERVALS = ["", "20s"]
FILLING_RATE = 1_800


def settings(interval: str) -> dict[str, str]:
    return {"STINT_HTTP__TRUSTED_PROXIES": "127.0.0.1/32", "STINT_CLICKS__COUNT_INTERVAL": interval}


def in_postgres(work: Path, stint: Path, interval: str) -> tuple[float, float]:
    """The write-ahead log of a click, and that of a plain row with its own commit."""
    work.mkdir()
    with ExitStack() as stack:
        fleet = Fleet(work, stint, stack, 0)

        def written() -> float:
            return float(fleet.postgres.sql("stint", "SELECT pg_current_wal_lsn() - '0/0'"))

        with fleet.node(**settings(interval)) as node:
            fill(work, node.port, FLEET_RATE)
            fleet.wait_for_index()
            fleet.postgres.sql("stint", "VACUUM ANALYZE")
            ours = bytes_of_click(work, node.port, FLEET_RATE, written)
        script, rows = work / "click.sql", FLEET_RATE * SECONDS
        script.write_text(PLAIN_CLICKS.replace("(1, 200)", "(1, 1)"))
        fleet.postgres.sql("plain", *PLAIN_TABLE)
        before = written()
        run([program("pgbench"), "-n", "-t", rows, "-f", script, fleet.postgres.url("plain")])
        return ours, (written() - before) / rows


def in_sqlite(work: Path, stint: Path, interval: str) -> float:
    work.mkdir()
    with Dev(work, stint, (), **settings(interval)) as dev:

        def written() -> float:
            return float(re.findall(r"\nwrite_bytes: (\d+)", Path(f"/proc/{dev.process.pid}/io").read_text())[0])

        fill(work, dev.port, DEV_RATE)
        # The search index is complete when the writes end.
        before = 0.0
        while written() > before:
            before = written()
            time.sleep(3)
        return bytes_of_click(work, dev.port, DEV_RATE, written)


def fill(work: Path, port: int, rate: int) -> None:
    """Creates the links, and gives them an hour's clicks."""
    rows = [{"url": f"https://example.com/{number}", "tags": [f"tag-{number % TAGS}"]} for number in range(LINKS)]
    codes = []
    for start in range(0, LINKS, BATCH):
        answer = ask(port, "POST", "/api/v1/links/bulk", json.dumps(rows[start : start + BATCH]))[1]
        codes += [link["code"] for link in json.loads(answer)]
    (work / "codes").write_text("\n".join(codes))
    sent = 0
    while sent < rate * 3600:
        sent += wrk(port, "visitors", 1, work, connections=8, ROUND=next(seeds), RATE=FILLING_RATE)[0]
    wait_for_clicks(port, sent)


def bytes_of_click(work: Path, port: int, rate: int, written: Callable[[], float]) -> float:
    # After the many clicks of `fill`, the next pause is long. A small round ends that.
    visit(work, port, rate, 2)
    before = written()
    clicks = visit(work, port, rate, SECONDS)
    return (written() - before) / clicks


def visit(work: Path, port: int, rate: int, seconds: int) -> int:
    """Sends visitors, and returns their number once they are counted."""
    before = counted(port)
    sent, _ = wrk(port, "visitors", seconds, work, connections=1, ROUND=next(seeds), RATE=rate)
    wait_for_clicks(port, before + sent)
    return int(sent)


def counted(port: int) -> int:
    return int(json.loads(ask(port, "GET", "/api/v1/stats?days=2&group=device")[1])["people"])


def wait_for_clicks(port: int, clicks: int) -> None:
    deadline = time.monotonic() + 120
    while counted(port) < clicks:
        if time.monotonic() > deadline:
            raise Failed(f"the statistics have {counted(port)} of {clicks} clicks")
        time.sleep(1)
