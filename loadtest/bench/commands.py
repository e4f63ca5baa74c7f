"""Starts `stint dev`, and measures the time and memory of a command."""

# The other modules of the benchmark have no annotations.
# mypy: allow-untyped-calls

import os
import re
import subprocess
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from servers import ADMIN_KEY, Failed, Server, ask, free_port

FINISHED_WITHIN = 900


class Dev(Server):
    """`wrapper` is a command that runs the program, such as valgrind."""

    def __init__(self, work: Path, stint: Path, wrapper: Sequence[str] = (), **settings: str) -> None:
        self.port, self.admin_port, self.data = free_port(), free_port(), work / "stint-data"
        addresses = ["--listen", f"127.0.0.1:{self.port}", "--admin-listen", f"127.0.0.1:{self.admin_port}"]
        command = [*wrapper, stint, "dev", "--data-dir", self.data, *addresses]
        super().__init__(work, "dev", command, STINT_ADMIN_KEY=ADMIN_KEY, **settings)

    def is_ready(self) -> bool:
        try:
            return bool(ask(self.admin_port, "GET", "/readyz")[0] == 200)
        except OSError:
            return False


def measure(work: Path, command: list[str | Path], **variables: str) -> tuple[float, int]:
    """Runs a command that must succeed. Returns its seconds, and its peak memory in bytes."""
    environment = {"PATH": os.environ["PATH"], "TMPDIR": str(work), **variables}
    log, began, peak = work / "command.log", time.monotonic(), 0
    with log.open("w") as output:
        process = subprocess.Popen(command, cwd=work, env=environment, stdout=output, stderr=output)
    try:
        # The peak that `wait4` reports would include this script, from which the process is forked.
        while process.poll() is None and time.monotonic() < began + FINISHED_WITHIN:
            with suppress(OSError):
                found = re.findall(r"VmHWM:\s*(\d+) kB", Path(f"/proc/{process.pid}/status").read_text())
                peak = max([peak, *(1024 * int(size) for size in found)])
            time.sleep(0.05)
    finally:
        process.kill()
    if process.wait() != 0:
        raise Failed(f"stint {command[1]} failed or took too long: {log.read_text()[-1000:]}")
    return time.monotonic() - began, peak
