"""A search right after a large import into an empty database."""

import time
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

from fleet import Fleet
from servers import Failed, ask

LINKS = 400_000
# In seconds.
PATIENCE = 120


def measure(work: Path, stint: Path) -> Iterator[tuple[str, float, str]]:
    """Yields what was measured, its value and its unit. Nobody analyzes the tables by hand."""
    with ExitStack() as stack:
        fleet = Fleet(work, stint, stack, 0)
        fleet.fill(LINKS)
        node = stack.enter_context(fleet.node())

        def search() -> float:
            """The time until a search succeeds. One that has to read too many links gets 503, and is repeated."""
            asked = time.monotonic()
            while (status := ask(node.port, "GET", "/api/v1/links?q=qxzqxz")[0]) != 200:
                if status != 503 or time.monotonic() > asked + PATIENCE:
                    raise Failed(f"the search got the status {status}")
            return time.monotonic() - asked

        began = time.monotonic()
        yield f"time until a search succeeds, right after creating {LINKS:,} links", search(), "s"
        fleet.wait_for_index()
        yield "time until one node has indexed them", time.monotonic() - began, "s"
        yield "the first search after that", 1000 * search(), "ms"
