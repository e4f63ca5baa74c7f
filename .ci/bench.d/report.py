"""Turns measurements into the tables of docs/running/performance.md."""

import datetime
import hashlib
import json
import os
import platform
import re
import statistics
import subprocess
import tempfile
import textwrap
from collections.abc import Sequence
from pathlib import Path

from load import Round
from servers import program

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/running/performance.md"
CHART = ROOT / "docs/images/scaling.svg"
# The rows of the last whole run, by part.
SAVED = ROOT / os.environ.get("CARGO_TARGET_DIR", "target") / "bench.json"
# A figure is noisy if the middle half of its rounds spreads over more than this part of the median.
NOISE = 0.2


def spread(values: Sequence[float]) -> float:
    """How far the middle half of the values spreads."""
    low, high = min(values), max(values)
    if len(values) > 2:
        low, _, high = statistics.quantiles(values, n=4, method="inclusive")
    return high - low


def number(value: float) -> str:
    """About three significant digits."""
    if value >= 100:
        return f"{float(f'{value:.3g}'):,.0f}"
    return f"{value:.{1 if value >= 10 else 2 if value >= 0.1 else 3}f}"


def median(values: Sequence[float], unit: str = "") -> str:
    return number(statistics.median(values)) + unit


def figure(values: Sequence[float], unit: str = "") -> str:
    """The median with its unit, and the lowest and highest value."""
    noisy = ", noisy" if spread(values) > NOISE * statistics.median(values) else ""
    limits = f" ({number(min(values))}-{number(max(values))}{noisy})" if len(values) > 1 else ""
    return median(values, unit) + limits


def rates(rounds: list[Round]) -> list[float]:
    return [one.rate for one in rounds]


def ratios(ours: Sequence[float], theirs: Sequence[float]) -> list[float]:
    return [our / their for our, their in zip(ours, theirs)]


def cpu(rounds: list[Round]) -> str:
    """The median CPU time for each operation, by server. The allocators count together."""
    kinds = {name: name.partition("-")[0] for name in rounds[0].cpu}
    return " + ".join(
        f"{kind} {median([sum(one.cpu[name] for name in kinds if kinds[name] == kind) for one in rounds])}"
        for kind in dict.fromkeys(kinds.values())
    )


class Report:
    """The rows of one part. A row's first cell names the place on the page where it belongs."""

    def __init__(self) -> None:
        self.rows: list[list[str]] = []

    def compare(
        self, work: str, ours: list[Round], against: str, theirs: list[Round], by_cpu: bool = False, aim: str = ""
    ) -> None:
        """Compares rates, or with `by_cpu` the CPU time for each operation."""
        if by_cpu:
            costs = ([sum(one.cpu.values()) for one in rounds] for rounds in (ours, theirs))
            ratio = "CPU: " + figure(ratios(*costs))
        else:
            ratio = figure(ratios(rates(ours), rates(theirs)))
        other = f"{against}: {median(rates(theirs), '/s')}"
        self.add("comparisons", work, median(rates(ours), "/s"), cpu(ours), other, ratio, aim)

    def compare_times(self, work: str, ours: Sequence[float], against: str, theirs: Sequence[float], aim: str) -> None:
        """Compares milliseconds."""
        other = f"{against}: {median(theirs, ' ms')}"
        self.add("comparisons", work, median(ours, " ms"), "", other, figure(ratios(ours, theirs)), aim)

    def compare_sized(self, work: str, size: int, ours: list[Round], against: str, theirs: list[Round]) -> None:
        """Compares rates that depend on the number of links."""
        self.sized(work, size, figure(rates(ours), "/s"))
        self.sized(f"{work}: ratio to {against}", size, figure(ratios(rates(ours), rates(theirs))))
        self.sized(f"{work}: CPU, µs", size, cpu(ours))

    def sized(self, work: str, size: int, result: str) -> None:
        self.add("sizes", work, f"{size:,} links", result)

    def single(self, work: str, values: Sequence[float], unit: str) -> None:
        """A figure without a comparison."""
        self.add("others", work, figure(values, f" {unit}"))

    def command(self, work: str, seconds: float, peak_bytes: float) -> None:
        """One run of a command."""
        self.add("commands", work, f"{number(seconds)} s", f"{number(peak_bytes / 1e6)} MB")

    def fleet(self, tables: str, chart: str) -> None:
        self.add("fleet", tables)
        self.rows.append(["chart", chart])

    def add(self, place: str, *cells: str) -> None:
        self.rows.append([place, *cells])
        print("  " + " | ".join(cells), flush=True)


class Page:
    """The figures on the page. They are all of one program, on one machine, with the same settings."""

    def __init__(self, stint: Path, size: int, rounds: int, seconds: int, is_new: bool) -> None:
        """Unless `is_new`, it continues the saved run if that was of the same kind, or else changes nothing."""
        self.kind = [hashlib.sha256(stint.read_bytes()).hexdigest(), machine(), size, rounds, seconds]
        self.setting = setting(stint, rounds, seconds)
        self.steps: dict[str, list[list[str]]] = {}
        self.may_write, self.is_written = is_new, False
        if not is_new and SAVED.exists() and (saved := json.loads(SAVED.read_text()))["kind"] == self.kind:
            self.setting, self.steps, self.may_write = saved["setting"], saved["steps"], True

    def update(self, step: str, report: Report) -> None:
        """Replaces the rows of this step. One that failed before its first row keeps its place, and its old rows."""
        self.steps[step] = report.rows or self.steps.get(step, [])
        if not self.may_write or not report.rows:
            return
        SAVED.parent.mkdir(parents=True, exist_ok=True)
        SAVED.write_text(json.dumps({"kind": self.kind, "setting": self.setting, "steps": self.steps}))
        text = PAGE.read_text()
        for name, block in self.blocks().items():
            before, _, after = re.split(f"<!-- /?{name} -->", text)
            text = f"{before}<!-- {name} -->\n\n{block}\n\n<!-- /{name} -->{after}"
        PAGE.write_text(text)
        for (chart,) in self.rows("chart"):
            CHART.write_text(chart)
        self.is_written = True

    def rows(self, place: str) -> list[list[str]]:
        return [row[1:] for rows in self.steps.values() for row in rows if row[0] == place]

    def blocks(self) -> dict[str, str]:
        """The text between each pair of marks."""
        results = {(work, size): result for work, size, result in self.rows("sizes")}
        works, sizes = (list(dict.fromkeys(key[index] for key in results)) for index in (0, 1))
        by_size = [[work, *(results.get((work, size), "not measured") for size in sizes)] for work in works]
        heading = ["work", "Stint", "CPU, µs", "compared with", "ratio", "aim"]
        return {
            "setting": textwrap.fill(self.setting, 120),
            "comparisons": table(heading, self.rows("comparisons")),
            "ordered": table(["work", "at", "Redis", "without windows", "with windows", "aim"], self.rows("ordered")),
            "latency": table(["at 2,000 a second", "p50, ms", "p99, ms", "p99.9, ms"], self.rows("latency")),
            "sizes": table(["work", *sizes], by_size),
            "others": table(["what", "result"], self.rows("others")),
            "idle": table(["a node without traffic sends", "in an hour"], self.rows("idle")),
            "commands": table(["work", "time", "the command's peak memory"], self.rows("commands")),
            "fleet": "".join(tables for (tables,) in self.rows("fleet")) or "Not measured.",
        }


def table(heading: list[str], rows: list[list[str]]) -> str:
    lines = ["| " + " | ".join(line) + " |" for line in (heading, *rows)]
    return "\n".join([lines[0], "|---" * len(heading) + "|", *lines[1:]])


def output(*command: str | Path) -> str:
    done = subprocess.run(command, capture_output=True, text=True, cwd=ROOT, check=False)
    # nginx prints its version to stderr.
    return (done.stdout or done.stderr).strip() if done.returncode == 0 else "unknown"


def version(*command: str | Path) -> str:
    found = re.search(r"\d+(\.\d+)+", output(*command))
    return found[0] if found else "unknown"


def machine() -> str:
    """Describes the hardware, and the versions of the other servers."""
    model = re.search(r"^model name\s*: (.*)$", Path("/proc/cpuinfo").read_text(), re.MULTILINE)
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    return (
        f"{len(os.sched_getaffinity(0))} cores ({model[1] if model else platform.machine()}), {memory:.0f} GiB of "
        f"memory, {output('df', '--output=fstype', tempfile.gettempdir()).split()[-1]}, "
        f"Linux {platform.release().split('-')[0]}. PostgreSQL {version(program('postgres'), '--version')}, "
        f"Redis {version('redis-server', '--version')}, nginx {version('nginx', '-v')}."
    )


def setting(stint: Path, rounds: int, seconds: int) -> str:
    return (
        f"Measured on {datetime.date.today()} with Stint {version(stint, '--version')} "
        f"(commit {output('git', 'describe', '--always', '--dirty')}), in {rounds} rounds of {seconds} s. {machine()}"
    )
