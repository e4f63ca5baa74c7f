"""What real visitors cost a fleet, and what each further node adds. docs/running/performance.md has the method."""

import itertools
import json
import subprocess
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from cpu_limit import limited
from fleet import BATCH, Fleet
from load import CONNECTIONS, wrk
from servers import Failed, Nginx, Node, program, run

LINKS = 100_000
TAGS = 50
SECONDS = 60
WARM_UP = 20
# The rates for each number of nodes. None is the highest that the machine reaches.
RATES: dict[int, list[int | None]] = {8: [2_000, None], 4: [2_000], 2: [2_000], 1: [2_000, 200, None]}
SHARE_OF_CORE = 0.1
# The clicks of one round at 100,000 redirects a second.
BACKLOG = 2_000_000
# A node keeps links for longer than 30 s only after its first minute.
FIRST_MINUTE = 65
PLAIN_TABLE = (
    "CREATE TABLE clicks (key bigint, at timestamptz, referrer text, browser text, language text, visitor integer)",
    "CREATE INDEX ON clicks (key, at)",
)
PLAIN_CLICKS = f"""
INSERT INTO clicks SELECT floor({LINKS} ^ random()), now(), 'site-' || floor(200 ^ random()) || '.example', 'Firefox',
    'en', random() * 65000 FROM generate_series(1, 200);
"""
seeds = itertools.count(1)


@dataclass
class Cost:
    """What one redirect costs, until its click is counted."""

    rate: float
    nodes: int
    primary_us: float
    log_bytes: float
    redis_us: float
    nodes_us: float
    from_memory: float = 0
    late_seconds: float = 0
    # The most connections that waited for a lock at the same time.
    lock_queue: int = 0
    is_highest: bool = False


@dataclass
class Results:
    baseline: Cost
    # Its rate is that of counting alone.
    backlog: Cost | None = None
    costs: list[Cost] = field(default_factory=list)
    nginx_us: float = 0
    # Operations a second, by their name and the number of limited nodes.
    limited: dict[str, dict[int, float]] = field(default_factory=lambda: {"redirects": {}, "new links": {}, "IDs": {}})


def measure(work: Path, stint: Path) -> Results:
    work.mkdir()
    with ExitStack() as stack:
        fleet = Fleet(work, stint, stack, 0)
        results = Results(baseline(fleet))
        print(f"  a plain row for each click: {results.baseline}", flush=True)
        for nodes in fewer_and_fewer(fleet):
            if not fleet.codes:
                prepare(fleet, nodes[0])
            # After a checkpoint, Postgres logs each page whole once. The warm-up takes that cost.
            fleet.postgres.sql("stint", "CHECKPOINT")
            visit(fleet, nodes, None, WARM_UP)
            for rate in RATES[len(nodes)]:
                results.costs.append(visit(fleet, nodes, rate, SECONDS))
                print(f"  {results.costs[-1]}", flush=True)
            results.limited["IDs"][len(nodes)] = limited_rate(fleet, nodes, "id", "/api/v1/ids", 5)
            results.limited["redirects"][len(nodes)] = limited_rate(fleet, nodes, "visitors", "/", 30)
            wait_until_counted(fleet, nodes)
            if len(nodes) == 1:
                results.backlog = count_backlog(fleet, nodes)
                print(f"  counting a backlog: {results.backlog}", flush=True)
        results.nginx_us = nginx_cost(work)
        # New links come last, because indexing them keeps the primary busy afterwards.
        for nodes in fewer_and_fewer(fleet):
            results.limited["new links"][len(nodes)] = limited_rate(fleet, nodes, "create", "/", 5)
            fleet.wait_for_index()
        print(f"  nginx: {results.nginx_us:.1f} µs; limited nodes: {results.limited}", flush=True)
    return results


def fewer_and_fewer(fleet: Fleet) -> Iterator[list[Node]]:
    """Starts the most nodes, and stops some of them before each further step."""
    with ExitStack() as stack:
        nodes = [stack.enter_context(fleet.node(STINT_HTTP__TRUSTED_PROXIES="127.0.0.1/32")) for _ in range(max(RATES))]
        for count in RATES:
            while len(nodes) > count:
                nodes.pop().stop()
            yield nodes


def prepare(fleet: Fleet, node: Node) -> None:
    began = time.monotonic()
    node.post("/api/v1/namespaces", {"name": "bench"})
    urls = [json.loads(f'{url}/-{number}"') for number, url in zip(range(LINKS), itertools.cycle(fleet.urls))]
    rows = [{"url": url, "tags": [f"tag-{number % TAGS}"]} for number, url in enumerate(urls)]
    for start in range(0, LINKS, BATCH):
        fleet.codes += [link["code"] for link in node.post("/api/v1/links/bulk", rows[start : start + BATCH])]
    (fleet.work / "codes").write_text("\n".join(fleet.codes))
    # nginx ignores the letter case of a map's keys, and takes `$` for the beginning of a variable.
    targets = {code.lower(): json.dumps(url.replace("$", "%24")) for code, url in zip(fleet.codes, urls)}
    (fleet.work / "map").write_text("".join(f"/{code} {url};\n" for code, url in targets.items()))
    fleet.wait_for_index()
    while (followed := redirects([node])) < LINKS:
        wrk(node.port, "in-order", 3, fleet.work, FIRST=followed)
    wait_until_counted(fleet, [node])
    fleet.postgres.sql("stint", "VACUUM ANALYZE")
    time.sleep(max(0, began + FIRST_MINUTE - time.monotonic()))


def send(fleet: Fleet, nodes: list[Node], requests: str, seconds: int, **options: object) -> float:
    """Sends requests to all nodes at once, and returns their rate."""

    def to(node: Node) -> float:
        count, took = wrk(node.port, requests, seconds, fleet.work, ROUND=next(seeds), **options)
        return float(count / took)

    with ThreadPoolExecutor(len(nodes)) as senders:
        return sum(senders.map(to, nodes))


def meter(fleet: Fleet, nodes: list[Node]) -> Callable[[float, float], Cost]:
    """Returns a function that takes a rate and a number of clicks, and divides the costs since now by that number."""

    def read() -> list[float]:
        log = float(fleet.postgres.sql("stint", "SELECT pg_current_wal_lsn() - '0/0'"))
        of_nodes = sum(node.cpu_seconds() for node in nodes)
        return [fleet.postgres.cpu_seconds() * 1e6, log, fleet.redis.cpu_seconds() * 1e6, of_nodes * 1e6]

    def cost(rate: float, clicks: float) -> Cost:
        primary, log, redis, of_nodes = ((now - then) / clicks for now, then in zip(read(), before))
        return Cost(rate, len(nodes), primary, log, redis, of_nodes)

    before = read()
    return cost


def visit(fleet: Fleet, nodes: list[Node], rate: int | None, seconds: int) -> Cost:
    before, from_memory, late = redirects(nodes), redirects(nodes, tier="l1"), 0.0
    options = {"connections": CONNECTIONS // len(nodes), "RATE": rate / len(nodes) if rate else ""}
    with lock_queues(fleet) as queues, ThreadPoolExecutor(1) as background:
        counted, cost_since = in_statistics(nodes), meter(fleet, nodes)
        sending = background.submit(send, fleet, nodes, "visitors", seconds, **options)
        while not sending.done():
            late = max(late, nodes[0].metric("stint_click_delay_seconds"))
            time.sleep(1)
        late = max(late, wait_until_counted(fleet, nodes))
        clicks = redirects(nodes) - before
        cost = cost_since(sending.result(), clicks)
    if (found := in_statistics(nodes) - counted) != clicks:
        raise Failed(f"the statistics have {found} clicks of {clicks:.0f} redirects")
    cost.from_memory = (redirects(nodes, tier="l1") - from_memory) / clicks
    cost.late_seconds, cost.lock_queue, cost.is_highest = late, max(queues), rate is None
    return cost


def count_backlog(fleet: Fleet, nodes: list[Node]) -> Cost:
    """Keeps the turn to count while clicks arrive, and then times how fast a node counts them."""
    keep_turn = "UPDATE click_turn SET process = 'benchmark', until = now() + interval '{} seconds'"
    before, cost_since = redirects(nodes), meter(fleet, nodes)
    while (clicks := redirects(nodes) - before) < BACKLOG:
        fleet.postgres.sql("stint", keep_turn.format(50))
        send(fleet, nodes, "visitors", 3)
    fleet.postgres.sql("stint", keep_turn.format(0))
    while "benchmark" in fleet.postgres.sql("stint", "SELECT process FROM click_turn"):
        time.sleep(0.1)
    began = time.monotonic()
    wait_until_counted(fleet, nodes)
    return cost_since(clicks / (time.monotonic() - began), clicks)


def redirects(nodes: list[Node], **labels: str) -> float:
    return float(sum(node.metric("stint_redirects_total", outcome="found", **labels) for node in nodes))


def in_statistics(nodes: list[Node]) -> int:
    return int(nodes[0].get("/api/v1/stats?days=2&group=device")["people"])


def wait_until_counted(fleet: Fleet, nodes: list[Node]) -> float:
    """Returns how many seconds the statistics were late meanwhile, at most."""
    late = 0.0
    for _ in range(120):
        time.sleep(1)
        late = max(late, nodes[0].metric("stint_click_delay_seconds"))
        in_redis = nodes[0].metric("stint_click_stream_entries")
        if not in_redis and not fleet.postgres.sql("stint", "SELECT 1 FROM click_queue LIMIT 1"):
            return late
    raise Failed("the clicks were not counted within two minutes")


@contextmanager
def lock_queues(fleet: Fleet) -> Iterator[list[int]]:
    """Counts the connections that wait for a lock, twice a second. The list is filled at the end of the block."""
    script, samples = fleet.work / "locks.sql", list[int]()
    script.write_text("SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock' \\watch 0.5\n")
    command = [program("psql"), "-XAtq", "-f", script, fleet.postgres.url("stint")]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as psql:
        try:
            yield samples
        finally:
            psql.terminate()
        samples += map(int, psql.communicate()[0].split())


def limited_rate(fleet: Fleet, nodes: list[Node], requests: str, path: str, seconds: int) -> float:
    """Each node has the same number of connections, so that it can batch the same amount of work."""
    with ExitStack() as stack:
        for node in nodes:
            stack.enter_context(limited(node.process.pid, SHARE_OF_CORE))
        return send(fleet, nodes, requests, seconds, path=path, connections=16)


def baseline(fleet: Fleet) -> Cost:
    """Inserts a plain indexed row for each click: 200 rows, ten times a second."""
    script = fleet.work / "clicks.sql"
    script.write_text(PLAIN_CLICKS)
    fleet.postgres.sql("plain", *PLAIN_TABLE)
    cost_since = meter(fleet, [])
    run([program("pgbench"), "-n", "-M", "prepared", "-R", 10, "-t", 300, "-f", script, fleet.postgres.url("plain")])
    return cost_since(2_000, 300 * 200)


def nginx_cost(work: Path) -> float:
    """The CPU time for a redirect of the same visitors, from a map and with an access log, in microseconds."""
    links = f"map_hash_max_size 1048576; map_hash_bucket_size 256; map $uri $target {{ include {work}/map; }}"
    with Nginx(work, f"access_log {work}/access.log; {links}", "$target") as nginx:
        wrk(nginx.port, "visitors", 1, work, ROUND=next(seeds))
        before = nginx.cpu_seconds()
        count, _ = wrk(nginx.port, "visitors", 10, work, ROUND=next(seeds))
        return float((nginx.cpu_seconds() - before) / count * 1e6)
