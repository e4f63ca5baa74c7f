"""Ordered IDs from three allocators that serve IDs, asked at a follower, next to a Redis that syncs each write."""

import json
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from time import monotonic, sleep

from load import Contender, RedisBenchmark, Round, alternate
from servers import ADMIN_KEY, STARTED_WITHIN, Failed, Redis, Server, answers, ask, free_port

# The name of each row, the arguments of redis-benchmark, and the aim.
WORK = [
    ("1 client", "-c 1 INCR t.one", "≥ 0.2"),
    ("64 clients", "INCR t.one", "≥ 0.5"),
    ("8 clients with 16 in a pipeline", "-c 8 -P 16 INCR t.one", "≥ 0.3"),
    ("64 clients on 1,000 tenants", "-r 1000 INCR t.__rand_int__", ""),
]


class Member(Server):
    """`port` is that of the Redis protocol."""

    def __init__(self, work: Path, stint: Path, number: int, peers: list[str]) -> None:
        self.port, self.http_port = free_port(), free_port()
        named = ",".join(f"{member}={peer}" for member, peer in enumerate(peers, 1))
        command = [stint, "allocator", "--serve-ids", "--bootstrap", "--node-id", number, "--peers", named]
        command += ["--listen", peers[number - 1], "--admin-listen", "127.0.0.1:0", "--data-dir", work / str(number)]
        command += ["--http-listen", f"127.0.0.1:{self.http_port}", "--resp-listen", f"127.0.0.1:{self.port}"]
        super().__init__(work, f"allocator-{number}", command, STINT_ADMIN_KEY=ADMIN_KEY, STINT_HTTP__DRAIN_DELAY="0s")

    def is_ready(self) -> bool:
        return bool(answers(self.http_port))


def start(stack: ExitStack, work: Path, stint: Path) -> list[Member]:
    """Returns the members, a follower first. It has used all 1,000 tenants."""
    peers = [f"127.0.0.1:{free_port()}" for _ in range(3)]
    members = [stack.enter_context(Member(work, stint, number, peers)) for number in (1, 2, 3)]
    pattern = json.dumps({"pattern": "t.*", "ordered": True, "max_namespaces": 1001})
    deadline = monotonic() + STARTED_WITHIN
    while ask(members[0].http_port, "POST", "/api/v1/patterns", pattern)[0] not in (200, 201):
        if monotonic() > deadline:
            raise Failed("the allocators have no leader")
        sleep(0.1)
    members.append(members.pop(json.loads(ask(members[0].http_port, "GET", "/api/v1/cluster")[1])["leader"] - 1))
    for tenant in range(1000):
        ask(members[0].http_port, "POST", f"/api/v1/namespaces/t.{tenant:012}/next")
    return members


def contender(servers: list[Member] | list[Redis], arguments: str) -> Contender:
    benchmark = RedisBenchmark(servers[0], *arguments.split())
    benchmark.rate = 500
    return Contender(benchmark, servers)


def measure(work: Path, stint: Path, rounds: int, seconds: int) -> Iterator[tuple[str, list[Round], list[Round], str]]:
    """Yields the name of each row, the rounds of Stint and of Redis, and the aim."""
    with ExitStack() as stack, Redis(work, is_durable=True) as redis:
        members = start(stack, work, stint)
        for name, arguments, aim in WORK:
            both = contender(members, f"-a {ADMIN_KEY} {arguments}"), contender([redis], arguments)
            ours, theirs = alternate(rounds, seconds, *both)
            yield name, ours, theirs, aim
