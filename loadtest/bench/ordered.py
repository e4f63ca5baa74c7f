"""Ordered IDs from three allocators, with and without windows, next to a Redis that syncs each write."""

# The other modules of the benchmark have no annotations.
# mypy: allow-untyped-calls

import csv
import json
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from statistics import mean
from time import monotonic, sleep
from typing import NamedTuple

from report import Report, figure, median, ratios
from servers import ADMIN_KEY, STARTED_WITHIN, Failed, Redis, Server, answers, ask, free_port, run

WINDOWS = {"without windows": "", "with windows": "10000"}
TENANTS = 1000


class Work(NamedTuple):
    """`arguments` are those of redis-benchmark."""

    name: str
    clients: int
    arguments: str


WORK = [
    Work("1 client", 1, "INCR t.one"),
    Work("64 clients", 64, "INCR t.one"),
    Work("8 clients, 16 in a pipeline", 8, "-P 16 INCR t.one"),
    Work("64 clients, 1,000 tenants", 64, f"-r {TENANTS} INCR t.__rand_int__"),
    Work("64 clients, 1,000 compact tenants", 64, f"-r {TENANTS} INCR c.__rand_int__"),
]
ON_SLOW_DISKS = [work._replace(name=f"slow disks: {work.name}") for work in WORK[:3]]


class Result(NamedTuple):
    """The IDs a second, and the response times in milliseconds."""

    rate: float
    p50: float
    p99: float


class IdServer(Server):
    """A member or a node. `port` is that of the Redis protocol."""

    def __init__(self, work: Path, name: str, command: list[object], **settings: str) -> None:
        self.port, self.http_port = free_port(), free_port()
        settings["STINT_HTTP__LISTEN"] = f"127.0.0.1:{self.http_port}"
        settings["STINT_RESP__LISTEN"] = f"127.0.0.1:{self.port}"
        command = [*command, "--admin-listen", "127.0.0.1:0"]
        super().__init__(work, name, command, STINT_ADMIN_KEY=ADMIN_KEY, STINT_HTTP__DRAIN_DELAY="0s", **settings)

    def is_ready(self) -> bool:
        return bool(answers(self.http_port))


class Group:
    """Three members that serve IDs and a separate node, with the patterns `t.*` (ordered) and `c.*` (compact)."""

    def __init__(self, stack: ExitStack, work: Path, stint: Path, **settings: str) -> None:
        work.mkdir(parents=True)
        peers = {number: f"127.0.0.1:{free_port()}" for number in (1, 2, 3)}
        named = ",".join(f"{number}={peer}" for number, peer in peers.items())
        self.members: list[IdServer] = []
        for number, peer in peers.items():
            command = [stint, "allocator", "--serve-ids", "--bootstrap", "--node-id", number, "--peers", named]
            command += ["--listen", peer, "--data-dir", work / str(number)]
            self.members.append(stack.enter_context(IdServer(work, f"allocator-{number}", command, **settings)))
        command = [stint, "serve", "--ids-only", "--allocators", ",".join(peers.values())]
        self.node: IdServer = stack.enter_context(IdServer(work, "node", command))
        deadline = monotonic() + STARTED_WITHIN
        for name, kind in (("t.*", "ordered"), ("c.*", "compact")):
            pattern = json.dumps({"pattern": name, kind: True, "max_namespaces": TENANTS + 1})
            while ask(self.node.http_port, "POST", "/api/v1/patterns", pattern)[0] not in (200, 201):
                if monotonic() > deadline:
                    raise Failed("the allocators have no leader")
                sleep(0.1)

    def warm_up(self, work: Work) -> None:
        """Lets each server learn the namespaces. Their windows reach the size that they have in a running service."""
        count = 6 * TENANTS if "-r" in work.arguments else 1
        for server in [*self.members, self.node]:
            amount = 10_000 if count == 1 else 500
            send(server, 64, count, f"{work.arguments.replace('INCR', 'INCRBY')} {amount}")


def send(server: IdServer | Redis, clients: int, count: int, arguments: str) -> Result:
    password = ["-a", ADMIN_KEY] if isinstance(server, IdServer) else []
    command = ["redis-benchmark", "-h", "127.0.0.1", "-p", server.port, *password, "-c", clients, "-n", count, "--csv"]
    (row,) = csv.DictReader(run([*command, *arguments.split()], timeout=120).splitlines())
    return Result(float(row["rps"]), float(row["p50_latency_ms"]), float(row["p99_latency_ms"]))


class Load:
    """Divides the clients among servers. A single client asks one after the other, each for as many IDs."""

    def __init__(self, servers: Sequence[IdServer | Redis], work: Work) -> None:
        self.servers, self.work = servers, work
        # redis-benchmark sends a fixed number of requests, so each round has as many as the last rates suggest.
        self.rates = [100.0 * work.clients] * len(servers)
        self.rounds: list[Result] = []
        self.run(0.5)

    def run(self, seconds: float) -> Result:
        parts, is_single = len(self.servers), self.work.clients == 1
        counts = [int(seconds * (mean(self.rates) / parts if is_single else rate)) + 1 for rate in self.rates]
        clients = [max((self.work.clients + part) // parts, 1) for part in range(parts)]
        with ThreadPoolExecutor(1 if is_single else parts) as threads:
            results = list(threads.map(send, self.servers, clients, counts, [self.work.arguments] * parts))
        self.rates = [result.rate for result in results]
        times = [count / rate for count, rate in zip(counts, self.rates, strict=True)]
        rate = sum(counts) / (sum(times) if is_single else max(times))
        return Result(rate, max(result.p50 for result in results), max(result.p99 for result in results))

    def describe(self) -> str:
        rates, p50, p99 = zip(*self.rounds, strict=True)
        return f"{median(rates, '/s')}, {median(p50)} / {median(p99, ' ms')}"

    def compared_with(self, other: "Load") -> str:
        ratio = ratios([one.rate for one in self.rounds], [one.rate for one in other.rounds])
        return f"**{figure(ratio)}**<br>{self.describe()}"


def compare(work: Work, redis: Redis, groups: list[Group], rounds: int, seconds: int) -> list[str]:
    """The row of the table for one kind of work."""
    for group in groups:
        group.warm_up(work)
    theirs = Load([redis], work)
    ours = [Load(it.members, work) for it in groups] + [Load([it.node], work) for it in groups]
    for _ in range(rounds):
        for load in [theirs, *ours]:
            load.rounds.append(load.run(seconds))
    return [work.name, theirs.describe(), *(load.compared_with(theirs) for load in ours)]


def bytes_for_an_id(group: Group, count: int) -> list[float]:
    """What each member writes for each ID of a single client."""
    before = [member.written_bytes() for member in group.members]
    send(group.node, 1, count, WORK[0].arguments)
    return [(member.written_bytes() - bytes_) / count for member, bytes_ in zip(group.members, before, strict=True)]


def measure(directory: Path, stint: Path, rounds: int, seconds: int, report: Report) -> None:
    slow_disk = directory / "slow_disk.so"
    run(["cc", "-shared", "-fPIC", "-o", slow_disk, Path(__file__).resolve().with_name("slow_disk.c")])
    for name, preload, all_work in (("fast", "", WORK), ("slow", str(slow_disk), ON_SLOW_DISKS)):
        with ExitStack() as stack:
            groups = [
                Group(stack, directory / name / kind, stint, STINT_CLUSTER__ORDERED_WINDOW=size, LD_PRELOAD=preload)
                for kind, size in WINDOWS.items()
            ]
            redis = stack.enter_context(Redis(directory / name, is_durable=True, LD_PRELOAD=preload))
            for work in all_work:
                report.add("ordered", *compare(work, redis, groups, rounds, seconds))
            if not preload:
                written = [median(bytes_for_an_id(*pair)) for pair in zip(groups, (500, 10_001), strict=True)]
                report.add("ordered", "bytes on each member's disk for 1 client's ID", "", "", "", *written)
