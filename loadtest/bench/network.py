"""What distance from Postgres and Redis costs a node. docs/running/performance.md has the method."""

import re
import time
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

from fleet import PLAIN_URL
from load import CONNECTIONS, Contender, Round, alternate, wrk
from remote import LINKS, RemoteServers, Urls
from report import Report, figure, median, number, rates, ratios
from scaling import PLAIN_CLICKS
from servers import Failed, Node, program, run

DISTANCES_MS = [0, 2, 40]
# From there, only counting is measured.
FAR_MS = 80
EDITORS = 8
# pgbench opens its connections one after the other, and that time counts towards its run.
PGBENCH_THREADS = 8
CONNECTING_ROUND_TRIPS = 7
ANY_ROW = f"\\set id random(1, {LINKS})\n"
SELECT = ANY_ROW + "SELECT url FROM links WHERE id = :id;\n"
UPDATE = ANY_ROW + "UPDATE links SET created_at = now() WHERE id = :id;\n"
INSERT = f"INSERT INTO links (url) VALUES ('{PLAIN_URL}');\n"
PLAIN_CLICKS_AT_ONCE = 200
CLICKS_PER_SECOND = 4_000
CLICK_SECONDS = 20
COUNTED_WITHIN = 60

# The name of a row, and its cell for one distance.
Cell = tuple[str, str]


class Distance:
    """The measurements from one distance."""

    def __init__(self, servers: RemoteServers, ms: int, rounds: int, seconds: int) -> None:
        self.servers = servers
        self.ms = ms
        self.urls: Urls = servers.at(ms)
        self.rounds = rounds
        self.seconds = seconds

    def pgbench(self, statements: str, clients: int) -> Contender:
        def work(seconds: int) -> tuple[int, float]:
            script = self.servers.work / "pgbench.sql"
            script.write_text(statements)
            threads = min(clients, PGBENCH_THREADS)
            connecting = 1 + clients // threads * (CONNECTING_ROUND_TRIPS + 1) * self.ms // 1000
            options = ["-c", clients, "-j", threads, "-T", seconds + connecting, "-M", "prepared", "-n", "-f", script]
            output = run([program("pgbench"), *options, self.urls.plain])
            count = int(re.findall(r"actually processed: (\d+)", output)[0])
            return count, count / float(re.findall(r"\ntps = ([\d.]+)", output)[-1])

        return Contender(work, [])

    def wrk(self, node: Node, requests: str, folder: str = "", clients: int = CONNECTIONS) -> Contender:
        def work(seconds: int) -> tuple[int, float]:
            files = self.servers.work / folder
            count, took = wrk(node.port, requests, seconds, files, connections=clients, ROUND=time.time_ns())
            return count, took

        # A new node still opens connections, and prepares its statements on each.
        work(1 + self.ms // 10)
        return Contender(work, [])

    def redirects(self) -> Iterator[Cell]:
        uncached = {"STINT_CACHE__L1_ENTRIES": "1", "REDIS_URL": ""}
        with (
            self.servers.node(self.urls, **uncached, DATABASE_REPLICA_URLS="") as alone,
            self.servers.node(self.urls, **uncached) as both,
        ):
            ours = [self.wrk(node, "head", folder) for folder in ("", "aliases") for node in (alone, both)]
            selects, *results = alternate(self.rounds, self.seconds, self.pgbench(SELECT, CONNECTIONS), *ours)
            if both.metric("stint_redirects_total", tier="replica") < 0.9 * both.metric("stint_redirects_total"):
                raise Failed(f"at {self.ms} ms, the replica has answered too few redirects")
        for name, (primary, replica) in (("code", results[:2]), ("alias", results[2:])):
            yield f"uncached {name} from the primary; ratio to `SELECT`", compared(primary, selects)
            yield f"uncached {name} from a replica; ratio to the primary", compared(replica, primary)

    def writes(self) -> Iterator[Cell]:
        with self.servers.node(self.urls) as node:
            for name, requests, plain, clients in (
                (f"edit, {EDITORS} clients; ratio to `UPDATE`", "edit", UPDATE, EDITORS),
                ("new link; ratio to `INSERT`", "create", INSERT, CONNECTIONS),
            ):
                pair = [self.wrk(node, requests, clients=clients), self.pgbench(plain, clients)]
                # Otherwise, indexing the links of one round would slow down the next.
                pair = [it._replace(prepare=self.servers.fleet.wait_for_index) for it in pair]
                yield name, compared(*alternate(self.rounds, self.seconds, *pair))

    def clicks(self) -> Iterator[Cell]:
        """The clicks that a node has counted, divided by the time from the first visitor until the last is counted."""
        with self.servers.node(self.urls, STINT_HTTP__TRUSTED_PROXIES="127.0.0.1/32") as node:
            began = time.monotonic()
            files = self.servers.work / "aliases"
            sent, _ = wrk(node.port, "visitors", CLICK_SECONDS, files, connections=512, ROUND=1, RATE=CLICKS_PER_SECOND)
            while counted(node) < sent and time.monotonic() < began + COUNTED_WITHIN:
                time.sleep(0.25)
            rate = counted(node) / (time.monotonic() - began)
        # Clicks that are left would count for the next distance.
        with self.servers.node(self.servers.at(0)):
            while self.servers.primary.sql("stint", "SELECT 1 FROM click_queue LIMIT 1"):
                time.sleep(0.25)
        plain = self.pgbench(PLAIN_CLICKS, 1).round(self.seconds).rate * PLAIN_CLICKS_AT_ONCE
        yield "counted clicks; ratio to plain rows", f"{number(rate)}/s; {number(rate / plain)}"


def counted(node: Node) -> float:
    return float(node.metric("stint_clicks_total", outcome="counted"))


def compared(ours: list[Round], theirs: list[Round]) -> str:
    return f"{median(rates(ours), '/s')}; {figure(ratios(rates(ours), rates(theirs)))}"


def measure(work: Path, stint: Path, rounds: int, seconds: int, report: Report) -> None:
    table: dict[str, dict[int, str]] = {}
    columns = [*DISTANCES_MS, FAR_MS]
    with ExitStack() as stack:
        servers = RemoteServers(work, stint, stack)
        for ms in columns:
            distance = Distance(servers, ms, rounds, seconds)
            for part in [distance.clicks] if ms == FAR_MS else [distance.redirects, distance.writes, distance.clicks]:
                for row, cell in part():
                    table.setdefault(row, {})[ms] = cell
    for row, cells in table.items():
        report.add("network", row, *(cells.get(ms, "") for ms in columns))
