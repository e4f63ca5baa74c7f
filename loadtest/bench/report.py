"""Turns measurements into the tables of docs/running/performance.md."""

import datetime
import os
import platform
import re
import statistics
import subprocess
import tempfile
from collections.abc import Sequence
from pathlib import Path

import summary
from load import Round
from servers import program

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/running/performance.md"
CHART = ROOT / "docs/images/scaling.svg"
# Each table of the page, by the name in its marks: its heading, and the parts that measure it.
TABLES = {
    "comparisons": ("Comparisons", "redirect redis ids pipeline scrambled snowflake clients namespaces"),
    "ordered": ("Ordered IDs", "ordered"),
    "steady": ("Steady traffic", "steady"),
    "latency": ("Latency", "latency"),
    "sizes": ("By number of links", "lists pages postgres create"),
    "console": ("The console", "console"),
    "others": ("Failover, indexing and memory", "index memory failover"),
    "fleet": ("The fleet", "fleet"),
    "network": ("Across a network", "network"),
    "https": ("HTTPS", "https"),
    "small": ("Small sites", "small"),
    "idle": ("Postgres and Redis", "idle"),
    "commands": ("Import and move", "move import"),
    "embedded": ("Imports into `stint dev`", "embedded"),
}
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

    def compare(self, work: str, ours: list[Round], against: str, theirs: list[Round], by_cpu: bool = False) -> None:
        """Compares rates, or with `by_cpu` the CPU time for each operation."""
        if by_cpu:
            costs = ([sum(one.cpu.values()) for one in rounds] for rounds in (ours, theirs))
            ratio = "CPU: " + figure(ratios(*costs))
        else:
            ratio = figure(ratios(rates(ours), rates(theirs)))
        other = f"{against}: {median(rates(theirs), '/s')}"
        self.add("comparisons", work, median(rates(ours), "/s"), cpu(ours), other, ratio)

    def compare_times(self, work: str, ours: Sequence[float], against: str, theirs: Sequence[float]) -> None:
        """Compares milliseconds."""
        other = f"{against}: {median(theirs, ' ms')}"
        self.add("comparisons", work, median(ours, " ms"), "", other, figure(ratios(ours, theirs)))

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
        print("  " + "baseline: " * (place == "baseline") + " | ".join(cells), flush=True)


class Page:
    """The tables on the page. Each is from one run, and the page names that run's build and machine."""

    def __init__(self, stint: Path, rounds: int, seconds: int) -> None:
        self.setting = setting(stint, rounds, seconds)
        self.measured: list[list[str]] = []
        self.written: set[str] = set()

    def update(self, report: Report, finished: set[str]) -> None:
        """Adds the rows of a step, and replaces the tables whose parts are all `finished`."""
        self.measured += report.rows
        for name, (heading, parts) in TABLES.items():
            if name in self.written or not finished.issuperset(parts.split()):
                continue
            text = with_block(PAGE.read_text(), name, self.blocks()[name])
            text = with_block(text, "summary", table(summary.HEADING, summary.rows(text)))
            PAGE.write_text(with_block(text, "setting", self.runs(around(text, "setting")[1], heading)))
            self.written.add(name)
        for (chart,) in self.rows("chart"):
            CHART.write_text(chart)

    def runs(self, old: str, heading: str) -> str:
        """The table of runs, in which `heading` now belongs to this run."""
        runs: dict[str, list[str]] = {}
        for line in old.strip().splitlines()[2:]:
            headings, run = line.strip("| ").split(" | ")
            runs[run] = [other for other in headings.split("; ") if other != heading]
        runs.setdefault(self.setting, []).append(heading)
        return table(["tables", "measured"], [["; ".join(headings), run] for run, headings in runs.items() if headings])

    def outcome(self) -> list[str]:
        """For each table that this run has rows for: whether it was written, or which parts it needs."""
        return [
            f'"{heading}" was ' + ("written" if name in self.written else f'not written: it needs PARTS="{parts}"')
            for name, (heading, parts) in TABLES.items()
            if self.rows(name)
        ]

    def rows(self, place: str) -> list[list[str]]:
        return [row[1:] for row in self.measured if row[0] == place]

    def blocks(self) -> dict[str, str]:
        """The text between each pair of marks."""
        results = {(work, size): result for work, size, result in self.rows("sizes")}
        works, sizes = (list(dict.fromkeys(key[index] for key in results)) for index in (0, 1))
        by_size = [[work, *(results.get((work, size), "not measured") for size in sizes)] for work in works]
        heading = ["work", "Stint", "CPU, µs", "compared with", "ratio"]
        places = ["members", "members, windows", "node", "node, windows"]
        return {
            "comparisons": table(heading, self.rows("comparisons")),
            "ordered": table(["work", "Redis", *places], self.rows("ordered")),
            "latency": table(["at 2,000 a second", "p50, ms", "p99, ms", "p99.9, ms"], self.rows("latency")),
            "steady": table(
                ["work", "p50 at 100/s, ms", "p50 at 2,000/s, ms", "ratio", "64 busy clients"], self.rows("steady")
            ),
            "embedded": table(
                ["rows", "time", "written for a row", "slowest new link", "the server's peak memory"],
                self.rows("embedded"),
            ),
            "console": table(["page", "100 namespaces", "10,000 namespaces"], self.rows("console")),
            "sizes": table(["work", *sizes], by_size),
            "others": table(["what", "result"], self.rows("others")),
            "network": table(["work", "loopback", "2 ms", "40 ms", "80 ms"], self.rows("network")),
            "https": table(["what", "result"], self.rows("https")),
            "small": table(["bytes for a click", "by default", "with `20s`"], self.rows("small")),
            "idle": table(["a node without traffic sends", "in an hour"], self.rows("idle")),
            "commands": table(["work", "time", "the command's peak memory"], self.rows("commands")),
            "fleet": "".join(tables for (tables,) in self.rows("fleet")),
        }


def around(text: str, name: str) -> list[str]:
    """The text before, between and after a pair of marks."""
    return re.split(f"<!-- /?{name} -->", text)


def with_block(text: str, name: str, block: str) -> str:
    before, _, after = around(text, name)
    return f"{before}<!-- {name} -->\n\n{block}\n\n<!-- /{name} -->{after}"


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
    named = re.search(r"commit (\w+)", output(stint, "--version"))
    commit = output("git", "describe", "--always", "--dirty")
    if named and not output("git", "rev-parse", "HEAD").startswith(named[1]):
        commit = named[1]
    return (
        f"{datetime.date.today()} with Stint {version(stint, '--version')} "
        f"(commit {commit}), in {rounds} rounds of {seconds} s. {machine()}"
    )
