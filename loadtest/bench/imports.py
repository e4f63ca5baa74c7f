"""Measures the time and memory of `stint links import` for a list of URLs, and for a table in Bitly's shape."""

import csv
import json
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import commands
from fleet import URLS
from report import number
from servers import ADMIN_KEY, Failed, ask

# One link in so many has a custom name beside its generated one.
CUSTOM = 10


def write_table(path: Path, rows: int) -> None:
    urls = URLS.read_text().splitlines()
    with path.open("w", newline="") as file:
        table = csv.writer(file)
        table.writerow(["Link", "Custom Link", "Date created", "Title", "Destination URL", "Engagements", "Status"])
        for row in range(rows):
            # An odd factor gives each number another code, in no order.
            link = f"https://bit.ly/{row * 0x9E3779B % 16**7:07x}"
            custom = "" if row % CUSTOM else f"https://go.example.org/offer-{row}"
            url = urls[row % len(urls)]
            table.writerow([link, custom, "2024-05-06T07:08:09Z", f"Page {row}", url, row % 500, "Active"])


def write_list(path: Path, lines: int) -> None:
    """Different URLs, one in each line."""
    urls = URLS.read_text().splitlines()
    path.write_text("".join(f"{urls[row % len(urls)]}/+{row // len(urls)}\n" for row in range(lines)))


def measure(stint: Path, port: int, table: Path, *flags: str) -> tuple[float, int]:
    """Imports into the server at `port`. Returns the seconds and the peak memory of the command, in bytes."""
    command: list[str | Path] = [stint, "links", "import", table, *flags]
    return commands.measure(table.parent, command, STINT_SERVER=f"http://127.0.0.1:{port}", STINT_KEY=ADMIN_KEY)


def into_dev(work: Path, stint: Path, table: Path, rows: int) -> list[str]:
    """Imports into a new `stint dev`, while somebody creates ten links a second. Returns the cells of the result."""
    work.mkdir()
    with commands.Dev(work, stint) as dev, ThreadPoolExecutor(1) as thread:
        before, waits = dev.written_bytes(), []
        importing = thread.submit(measure, stint, dev.port, table)
        while not importing.done():
            began = time.monotonic()
            status, _ = ask(dev.port, "POST", "/api/v1/links", json.dumps({"url": f"https://example.com/{began}"}))
            if status != 201:
                raise Failed(f"a new link got the status {status} during an import")
            waits.append(time.monotonic() - began)
            time.sleep(0.1)
        seconds, _ = importing.result()
        written = (dev.written_bytes() - before) / rows
        figures = [(seconds, "s"), (written / 1e3, "kB"), (max(waits) * 1e3, "ms"), (dev.peak_memory() / 1e6, "MB")]
    return [f"{number(value)} {unit}" for value, unit in figures]
