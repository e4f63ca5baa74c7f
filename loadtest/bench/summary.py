"""The first table of docs/running/performance.md, which takes the main figures from the page's other tables."""

import re

HEADING = ["job", "throughput", "latency: p50", "p99"]
# Each job, the table, row and column of its rate, and its row among the response times.
JOBS = [
    ("a redirect from memory", ("comparisons", "redirect from memory, 10,000 links", 1), "redirect"),
    ("an ID over HTTP", ("comparisons", "one ID for each HTTP request", 1), "ID over HTTP"),
    ("an ID with `INCR`", ("comparisons", "`INCR`", 1), "`INCR`"),
    ("an ordered ID with `INCR`, without windows", ("ordered", "64 clients", 4), "ordered `INCR`"),
    ("a new link, on disk before the answer", ("sizes", "new link", -1), "new link"),
]
MISSING = "not measured"


def cells(page: str, table: str, row: str) -> list[str]:
    """A row of the table between the marks with this name. Empty if there is none."""
    lines = re.split(f"<!-- /?{table} -->", page)[1].splitlines()
    return next((line.strip("| ").split(" | ") for line in lines if line.startswith(f"| {row} |")), [])


def rows(page: str) -> list[list[str]]:
    found = []
    for job, (table, row, column), timed in JOBS:
        measured = cells(page, table, row)
        rate = re.findall(r"[\d,]+/s", measured[column])[0] if measured else MISSING
        times = [f"{cell.split()[0]} ms" for cell in cells(page, "latency", timed)[1:3]]
        found.append([job, rate, *(times or [MISSING] * 2)])
    return found
