"""Measures the console's pages, in clusters with few and with many namespaces and recorded grants."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

from first_use import CREATORS, FEW, MANY, Cluster
from load import response_times
from pages import sign_in
from servers import Node

PAGES = {
    "the list of namespaces": "/ui/ids",
    "a search in that list": "/ui/ids?find=tenant-9",
    "a namespace": "/ui/ids/namespaces/tenant-0",
    "its latest 1,000 grants, from the API": "/api/v1/namespaces/tenant-0/grants?limit=1000",
    "the cluster": "/ui/cluster",
}


def fill(node: Node, names: list[str]) -> None:
    """Gives the node a block of each namespace, and as many blocks of the first."""
    # With larger blocks, the maximum rate of a namespace would slow this down.
    node.expect_success("PATCH", f"/api/v1/namespaces/{names[0]}", '{"max_block": 1}')
    with ThreadPoolExecutor(CREATORS) as clients:
        list(clients.map(lambda name: node.post("/api/v1/ids", {"namespace": name}), names))
    for _ in names:
        node.post("/api/v1/ids", {"namespace": names[0]})


def measure(work: Path, stint: Path, rounds: int, seconds: int) -> dict[str, list[list[float]]]:
    """For each page: the p95 of each round with `FEW` namespaces, and with `MANY`. The two clusters take turns."""
    results: dict[str, list[list[float]]] = {page: [[], []] for page in PAGES}
    with ExitStack() as stack:
        ports = []
        for size in (FEW, MANY):
            cluster = Cluster(work, stint, stack, size)
            node = stack.enter_context(cluster.node())
            fill(node, cluster.names)
            ports.append(node.port)
        for _ in range(rounds):
            for page, path in PAGES.items():
                for port, figures in zip(ports, results[page]):
                    times = response_times(port, path, seconds / 2, sign_in(port))
                    figures.append(times[len(times) * 95 // 100])
    return results
