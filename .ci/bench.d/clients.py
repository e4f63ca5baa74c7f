"""Times one ID in each client, and a random UUID in the same process."""

import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

from load import Contender, Round, alternate
from servers import ADMIN_KEY, TICKS, Failed, run

BUILD = Path(__file__).resolve().parents[2] / "idgen/clients/test/build"
# Go and Rust have no UUIDs in their libraries. The usual packages read these bytes, and set six bits.
UUIDS = {
    "Python": "`uuid.uuid4`",
    "Java": "`UUID.randomUUID`",
    "Go": "16 bytes of `crypto/rand`",
    "JavaScript": "`crypto.randomUUID`",
    "Rust": "16 bytes of `getrandom`",
}
# In seconds. A command must take this long, so that passing it to the program hardly counts.
SHORTEST_BATCH = 0.02


class Program:
    """A client's test program. `idgen/clients/test/program.py` explains its commands."""

    name = "client"

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self.process = process

    def do(self, command: str) -> None:
        assert self.process.stdin and self.process.stdout
        print(command, file=self.process.stdin, flush=True)
        if (answer := self.process.stdout.readline().strip()) != "ok":
            raise Failed(f"{self.process.args!r} answered `{answer}` to `{command.split()[0]}`")

    def contender(self, what: str) -> Contender:
        batch = 1_000

        def work(seconds: float) -> tuple[int, float]:
            nonlocal batch
            count, began = 0, time.monotonic()
            while (asked := time.monotonic()) < began + seconds:
                self.do(f"repeat {what} {batch}")
                count += batch
                if time.monotonic() < asked + SHORTEST_BATCH:
                    batch *= 2
            return count, time.monotonic() - began

        return Contender(work, [self])

    def settle(self) -> None:
        """Nothing is left to do after an answer."""

    def cpu_seconds(self) -> float:
        """Of all threads, so it includes the requests in the background."""
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()
        return float(sum(map(int, fields[11:13])) / TICKS)


def build(directory: Path) -> None:
    directory.mkdir()
    run([BUILD, directory, "--release"])


def measure(
    programs: Path, port: int, namespace: str, rounds: int, seconds: float
) -> Iterator[tuple[str, list[Round], str, list[Round]]]:
    """Yields the arguments of `Report.compare` for each language. One thread calls a client with default options."""
    for language, uuid in UUIDS.items():
        pipe = subprocess.PIPE
        with subprocess.Popen([programs / language.lower()], stdin=pipe, stdout=pipe, text=True) as process:
            program = Program(process)
            program.do(f"open http://127.0.0.1:{port} {ADMIN_KEY} {namespace} 60 3 10")
            ours, theirs = alternate(rounds, seconds, program.contender("id"), program.contender("uuid"))
        yield f"one ID in {language}", ours, uuid, theirs
