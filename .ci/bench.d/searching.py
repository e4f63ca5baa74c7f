"""A search right after a large import into an empty database."""

import time
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

from fleet import Fleet
from load import response_times
from servers import ADMIN_KEY

LINKS = 400_000


def measure(work: Path, stint: Path) -> Iterator[tuple[str, float, str]]:
    """Yields what was measured, its value and its unit. Nobody analyzes the tables by hand."""
    with ExitStack() as stack:
        fleet = Fleet(work, stint, stack, 0)
        fleet.fill(LINKS)
        node = stack.enter_context(fleet.node())

        def search() -> float:
            return float(response_times(node.port, "/api/v1/links?q=qxzqxz", 0, {"X-Api-Key": ADMIN_KEY})[0])

        began = time.monotonic()
        yield f"a search right after creating {LINKS:,} links", search(), "ms"
        fleet.wait_for_index()
        yield "time until one node has indexed them", time.monotonic() - began, "s"
        yield "the first search after that", search(), "ms"
