"""Response times at a fixed rate: half of the highest one that the same requests reach.

A request that finds no free connection is sent late. wrk makes up for that: for each slow response, it adds the
response times of those that would have been sent meanwhile.
"""

import signal
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial

from fleet import Fleet
from load import wrk, wrk_result
from servers import Failed, Node

CONNECTIONS = 256
# The leader stops this long after a round has begun.
STOPPED_AFTER = 0.5
# A round counts only if it kept up with this part of its rate.
KEPT_UP = 0.9


def measure(fleet: Fleet, node: Node, rounds: int, seconds: int) -> Iterator[tuple[str, dict[str, list[float]]]]:
    """Yields each kind of work, and its p50 and p99 in each round in milliseconds."""
    node.post("/api/v1/namespaces", {"name": "paced"})
    node.post("/api/v1/namespaces", {"name": "paced-ordered", "ordered": True})
    kinds = {
        "redirects": ("follow", "/"),
        "creates": ("create", "/"),
        "IDs": ("next", "/api/v1/namespaces/paced/next"),
        "ordered IDs": ("next", "/api/v1/namespaces/paced-ordered/next"),
    }
    for name, (requests, path) in kinds.items():
        fleet.wait_for_index()
        count, took = wrk(node.port, requests, seconds, fleet.work, path=path, LIMIT=10_000, ROUND=time.time_ns())
        rate = round(count / took / 2, -2)
        send = partial(wrk_result, node.port, requests, seconds, fleet.work, path, CONNECTIONS, LIMIT=10_000, RATE=rate)
        for when, changes_leader in (("", False), (", while the leader changes", True)):
            times: dict[str, list[float]] = {"p50": [], "p99": []}
            for _ in range(rounds):
                fleet.wait_for_index()
                with ThreadPoolExecutor(1) as beside:
                    sending = beside.submit(send, ROUND=time.time_ns())
                    if changes_leader:
                        time.sleep(STOPPED_AFTER)
                        replace_leader(fleet, node)
                    count, microseconds, p50, p99, _ = sending.result()
                if count / microseconds * 1e6 < KEPT_UP * rate:
                    raise Failed(f"only {count:,} {name} were answered in {seconds} s, at {rate:,.0f} a second")
                times["p50"].append(p50 / 1000)
                times["p99"].append(p99 / 1000)
            yield f"{rate:,.0f} {name} a second{when}", times


def replace_leader(fleet: Fleet, node: Node) -> None:
    """Freezes the leader until the others have elected a new one."""
    old = node.get("/api/v1/cluster")["leader"]
    process, deadline = fleet.members[old - 1].process, time.monotonic() + 10
    process.send_signal(signal.SIGSTOP)
    try:
        while time.monotonic() < deadline:
            time.sleep(0.2)
            with suppress(Failed):
                if node.get("/api/v1/cluster")["leader"] not in (old, None):
                    return
        raise Failed("the allocators elected no new leader")
    finally:
        process.send_signal(signal.SIGCONT)
