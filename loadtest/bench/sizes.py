"""Measures what a link, its clicks and a connection take in memory and on disk: sizes.py PROGRAM"""
# mypy: allow-untyped-calls

import http.client
import sys
import time
from collections.abc import Callable
from contextlib import ExitStack, closing
from pathlib import Path

from fleet import Fleet
from servers import Failed, run, work_directory

LINKS, CONNECTIONS = 100_000, 900
FOLLOWED = 20_000
BROWSER = {"User-Agent": "Mozilla/5.0 (X11; Linux x86_64; rv:130.0) Gecko/20100101 Firefox/130.0"}


def wait(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 300
    while not condition():
        if time.monotonic() > deadline:
            raise Failed(f"timed out, waiting for {what}")
        time.sleep(1)


def number(fleet: Fleet, query: str) -> float:
    return float(fleet.postgres.sql("stint", query))


def follow(connection: http.client.HTTPConnection, code: str) -> None:
    connection.request("GET", f"/{code}", headers=BROWSER)
    response = connection.getresponse()
    response.read()
    if response.status != 302:
        raise Failed(f"/{code} got the status {response.status}")


def search_index(fleet: Fleet) -> None:
    """Lets a node index all links again."""
    queue = "INSERT INTO search_queue (first_key, last_key) SELECT min(key), max(key) FROM links GROUP BY key >> 10"
    fleet.postgres.sql("stint", "TRUNCATE link_search", queue, "CHECKPOINT")
    log = "SELECT pg_current_wal_lsn() - '0/0'"
    seconds, written = fleet.postgres.cpu_seconds(), number(fleet, log)
    with fleet.node():
        wait("the index", lambda: number(fleet, "SELECT count(*) FROM search_queue") == 0)
    print(f"indexing a link: {(fleet.postgres.cpu_seconds() - seconds) / LINKS * 1e6:.0f} µs of Postgres' CPU time")
    print(f"indexing a link: {(number(fleet, log) - written) / LINKS:.0f} bytes of write-ahead log")


def redis_and_clicks(fleet: Fleet) -> None:
    """Follows links once each, which puts them into Redis and gives them rows for their clicks."""

    def used() -> int:
        info = run(["redis-cli", "-p", fleet.redis.port, "INFO", "memory"])
        return int(info.partition("used_memory:")[2].split()[0])

    with fleet.node() as node, closing(http.client.HTTPConnection("127.0.0.1", node.port, timeout=30)) as connection:
        before = used()
        for code in fleet.codes[:FOLLOWED]:
            follow(connection, code)
        wait("the clicks", lambda: number(fleet, "SELECT count(*) FROM click_totals") >= FOLLOWED)
        print(f"a link in Redis: {(used() - before) / FOLLOWED:.0f} bytes")


def connections(fleet: Fleet) -> None:
    with fleet.node() as node, ExitStack() as stack:
        memory = []
        for _ in range(1 + CONNECTIONS):
            connection = stack.enter_context(closing(http.client.HTTPConnection("127.0.0.1", node.port, timeout=30)))
            follow(connection, fleet.codes[0])
            memory.append(node.memory())
        print(f"an open connection after a redirect: {(memory[-1] - memory[0]) / CONNECTIONS:.0f} bytes")


def print_row_sizes(fleet: Fleet, *tables: str) -> None:
    for table in tables:
        size = number(fleet, f"SELECT pg_total_relation_size('{table}') / count(*) FROM {table}")
        print(f"a row of {table}, with its indexes: {size:.0f} bytes")


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    with ExitStack() as stack:
        work = stack.enter_context(work_directory())
        fleet = Fleet(work, Path(sys.argv[1]).resolve(), stack, LINKS)
        search_index(fleet)
        redis_and_clicks(fleet)
        connections(fleet)
        print_row_sizes(fleet, "link_search", "click_days", "click_quarters", "click_totals")


if __name__ == "__main__":
    try:
        main()
    except Failed as error:
        sys.exit(str(error))
