"""Measures the first request for a namespace on a node, in clusters with few and with many namespaces."""

import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

from servers import Allocator, Node, free_port

FEW, MANY = 100, 10_000
# Requests that create namespaces at the same time.
CREATORS = 32


class Cluster:
    """Three allocators with `size` namespaces. `stack` stops them at the end."""

    def __init__(self, work: Path, stint: Path, stack: ExitStack, size: int) -> None:
        self.work, self.stint = work / f"namespaces-{size}", stint
        self.work.mkdir()
        self.allocators = [f"127.0.0.1:{free_port()}" for _ in range(3)]
        for number in (1, 2, 3):
            stack.enter_context(Allocator(self.work, stint, number, self.allocators))
        self.names = [f"tenant-{number}" for number in range(size)]
        with self.node() as node, ThreadPoolExecutor(CREATORS) as creators:
            list(creators.map(lambda name: node.post("/api/v1/namespaces", {"name": name}), self.names))

    def node(self) -> Node:
        return Node(self.work, self.stint, self.allocators, STINT_IDS__ONLY="true")

    def first_use(self) -> float:
        """The median time in milliseconds, for `FEW` namespaces on a new node."""
        times = []
        with self.node() as node:
            for name in self.names[:: len(self.names) // FEW]:
                began = time.perf_counter()
                node.expect_success("POST", f"/api/v1/namespaces/{name}/next")
                times.append(1000 * (time.perf_counter() - began))
        return statistics.median(times)


def measure(work: Path, stint: Path, rounds: int) -> list[tuple[float, ...]]:
    """Returns the time of each round among `FEW` namespaces, and among `MANY`. The two clusters take turns."""
    with ExitStack() as stack:
        clusters = [Cluster(work, stint, stack, size) for size in (FEW, MANY)]
        return list(zip(*([cluster.first_use() for cluster in clusters] for _ in range(rounds))))
