"""Measures the time and memory of `stint links import` for a table in Bitly's shape, against a new `stint dev`."""
# mypy: allow-untyped-calls

import csv
import re
import subprocess
import time
from contextlib import suppress
from pathlib import Path

from fleet import URLS
from servers import ADMIN_KEY, Failed, Server, ask, free_port

# One link in so many has a custom name beside its generated one.
CUSTOM = 10
FINISHED_WITHIN = 900


class Dev(Server):
    def __init__(self, work: Path, stint: Path) -> None:
        self.port, self.admin_port = free_port(), free_port()
        addresses = ["--listen", f"127.0.0.1:{self.port}", "--admin-listen", f"127.0.0.1:{self.admin_port}"]
        command = [stint, "dev", *addresses, "--data-dir", work / "import-data"]
        super().__init__(work, "import", command, STINT_ADMIN_KEY=ADMIN_KEY, STINT_LOG__FILTER="warn")

    def is_ready(self) -> bool:
        with suppress(OSError):
            return bool(ask(self.admin_port, "GET", "/readyz")[0] == 200)
        return False


def write_table(path: Path, rows: int) -> None:
    urls = URLS.read_text().splitlines()
    with path.open("w", newline="") as file:
        table = csv.writer(file)
        table.writerow(["Link", "Custom Link", "Date created", "Title", "Destination URL", "Engagements", "Status"])
        for number in range(rows):
            # An odd factor gives each number another code, in no order.
            link = f"https://bit.ly/{number * 0x9E3779B % 16**7:07x}"
            custom = "" if number % CUSTOM else f"https://go.example.org/offer-{number}"
            url = urls[number % len(urls)]
            table.writerow([link, custom, "2024-05-06T07:08:09Z", f"Page {number}", url, number % 500, "Active"])


def measure(stint: Path, dev: Dev, table: Path, *flags: str) -> tuple[float, int]:
    """Returns the seconds and the peak memory of the command, in bytes."""
    environment = {"STINT_SERVER": f"http://127.0.0.1:{dev.port}", "STINT_KEY": ADMIN_KEY}
    log, peak, began = table.with_suffix(".log"), 0, time.monotonic()
    with log.open("w") as output:
        command = [str(stint), "links", "import", str(table), *flags]
        process = subprocess.Popen(command, env=environment, stdout=output, stderr=output)
    try:
        # The figure of wait4 would include the memory of this script, from before the exec.
        while process.poll() is None and time.monotonic() < began + FINISHED_WITHIN:
            if found := re.search(r"VmHWM:\s*(\d+) kB", Path(f"/proc/{process.pid}/status").read_text()):
                peak = int(found[1]) * 1024
            time.sleep(0.05)
    finally:
        process.kill()
    if process.wait() != 0:
        raise Failed(f"the import failed or took too long: {log.read_text()[-1000:]}")
    return time.monotonic() - began, peak
