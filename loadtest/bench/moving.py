"""Fills `stint dev` with links, and moves it to a fleet of its own."""

# The other modules of the benchmark have no annotations.
# mypy: allow-untyped-calls

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import commands
from fleet import BATCH, BULK_REQUESTS, create_links, real_urls
from servers import Allocator, Failed, Postgres, free_port


def measure(work: Path, stint: Path, links: int) -> tuple[float, int]:
    """Returns how many seconds the move of so many links takes, and its peak memory in bytes."""
    work.mkdir(mode=0o755)
    urls = real_urls()
    with commands.Dev(work, stint) as dev, ThreadPoolExecutor(BULK_REQUESTS) as requests:
        batches = (range(start, min(start + BATCH, links)) for start in range(0, links, BATCH))
        list(requests.map(lambda numbers: len(create_links(dev.port, urls, numbers)), batches))
    with ExitStack() as stack:
        postgres = stack.enter_context(Postgres(work))
        postgres.sql("postgres", "CREATE DATABASE stint")
        allocators = [f"127.0.0.1:{free_port()}" for _ in range(3)]
        for number in (1, 2, 3):
            stack.enter_context(Allocator(work, stint, number, allocators))
        command: list[str | Path] = [stint, "move", "--data-dir", dev.data, "--allocators", ",".join(allocators)]
        measured = commands.measure(work, command, DATABASE_URL=postgres.url("stint"))
        if (moved := int(postgres.sql("stint", "SELECT count(*) FROM links"))) != links:
            raise Failed(f"{moved} of {links} links were moved")
    return measured
