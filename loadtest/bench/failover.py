"""Measures how long three allocators grant nothing after they lose their leader."""

import signal
import time
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

from servers import Allocator, Failed, Node, ask, free_port

FAULTS = {"killed": signal.SIGKILL, "frozen": signal.SIGSTOP}
# Each ID of an ordered namespace needs a grant.
NEXT = "/api/v1/namespaces/ordered/next"
# In seconds: the longest wait for a grant, and the time that a member gets to catch up after its restart.
PATIENCE, CATCHING_UP = 10, 1.5


def measure(work: Path, stint: Path, rounds: int) -> Iterator[tuple[str, list[float]]]:
    """Yields each fault, and the milliseconds from it until a node has answered with an ordered ID, for each round."""
    peers = [f"127.0.0.1:{free_port()}" for _ in range(3)]
    with ExitStack() as stack:
        members = {number: stack.enter_context(Allocator(work, stint, number, peers)) for number in (1, 2, 3)}
        node = stack.enter_context(Node(work, stint, peers, STINT_IDS__ONLY="true"))
        node.post("/api/v1/namespaces", {"name": "ordered", "ordered": True})
        for fault, signal_number in FAULTS.items():
            times = []
            for _ in range(rounds):
                time.sleep(CATCHING_UP)
                wait_for_grant(node)
                leader = node.get("/api/v1/cluster")["leader"]
                process, began = members[leader].process, time.monotonic()
                process.send_signal(signal_number)
                try:
                    wait_for_grant(node)
                    times.append(1000 * (time.monotonic() - began))
                finally:
                    process.kill()
                    process.wait()
                members[leader] = stack.enter_context(Allocator(work, stint, leader, peers))
            yield fault, times


def wait_for_grant(node: Node) -> None:
    deadline = time.monotonic() + PATIENCE
    while (status := ask(node.port, "POST", NEXT)[0]) != 200:
        if time.monotonic() > deadline:
            raise Failed(f"no ordered ID within {PATIENCE} s: the last status was {status}")
        time.sleep(0.01)
