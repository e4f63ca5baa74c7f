"""Fills `stint dev` with links, and moves it to a fleet of its own."""

# The other modules of the benchmark have no annotations.
# mypy: allow-untyped-calls

import json
import os
import re
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path

from fleet import BATCH, BULK_REQUESTS, TAGGED, TRIES, URLS
from servers import ADMIN_KEY, Allocator, Failed, Postgres, Server, answers, ask, free_port


class Dev(Server):
    def __init__(self, work: Path, stint: Path) -> None:
        self.port, self.data = free_port(), work / "stint-data"
        addresses = ["--listen", f"127.0.0.1:{self.port}", "--admin-listen", "127.0.0.1:0"]
        super().__init__(work, "dev", [stint, "dev", "--data-dir", self.data, *addresses], STINT_ADMIN_KEY=ADMIN_KEY)

    def is_ready(self) -> bool:
        return bool(answers(self.port))

    def fill(self, links: int) -> None:
        """Creates links with real URLs. One batch in ten has titles and tags."""
        urls = URLS.read_text().splitlines()

        def row(number: int) -> str:
            more = {} if number // BATCH % TAGGED else {"title": f"Page {number}", "tags": ["campaign"]}
            return json.dumps({"url": f"{urls[number % len(urls)]}/-{number // len(urls)}", **more})

        def create(start: int) -> None:
            rows = [row(number) for number in range(start, min(start + BATCH, links))]
            for _ in range(TRIES):
                answer = ask(self.port, "POST", "/api/v1/links/bulk", "\n".join(rows), "application/x-ndjson", 600)[1]
                if answer.count(b'"code":') == len(rows):
                    return
            raise Failed(f"links were refused: {answer[:500].decode(errors='replace')}")

        with ThreadPoolExecutor(BULK_REQUESTS) as requests:
            list(requests.map(create, range(0, links, BATCH)))


def measure(work: Path, stint: Path, links: int) -> tuple[float, int]:
    """Returns how many seconds the move of so many links takes, and its peak memory in bytes."""
    work.mkdir(mode=0o755)
    with Dev(work, stint) as dev:
        dev.fill(links)
    with ExitStack() as stack:
        postgres = stack.enter_context(Postgres(work))
        postgres.sql("postgres", "CREATE DATABASE stint")
        allocators = [f"127.0.0.1:{free_port()}" for _ in range(3)]
        for number in (1, 2, 3):
            stack.enter_context(Allocator(work, stint, number, allocators))
        command = [str(stint), "move", "--data-dir", str(dev.data), "--allocators", ",".join(allocators)]
        environment = {"PATH": os.environ["PATH"], "TMPDIR": str(work), "DATABASE_URL": postgres.url("stint")}
        log, began, peak = work / "move.log", time.monotonic(), 0
        with log.open("w") as output:
            move = subprocess.Popen(command, cwd=work, env=environment, stdout=output, stderr=output)
        stack.callback(move.kill)
        # The peak that `wait4` reports would include this script, from which the process is forked.
        while move.poll() is None:
            with suppress(OSError):
                found = re.findall(r"VmHWM:\s*(\d+) kB", Path(f"/proc/{move.pid}/status").read_text())
                peak = max([peak, *(1024 * int(size) for size in found)])
            time.sleep(0.05)
        seconds = time.monotonic() - began
        if move.returncode != 0:
            raise Failed(f"stint move: {log.read_text()[-1000:]}")
        if (moved := int(postgres.sql("stint", "SELECT count(*) FROM links"))) != links:
            raise Failed(f"{moved} of {links} links were moved")
    return seconds, peak
