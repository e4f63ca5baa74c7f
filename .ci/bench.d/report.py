"""Turns measurements into the tables of docs/running/performance.md."""

import datetime
import os
import platform
import re
import statistics
import subprocess
import textwrap
from pathlib import Path

from servers import program

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/running/performance.md"
# A figure is noisy if the middle half of its rounds spreads over more than this part of the median.
NOISE = 0.2


def spread(values):
    """How far the middle half of the values spreads, as a part of their median."""
    low, high = min(values), max(values)
    if len(values) > 2:
        low, _, high = statistics.quantiles(values, n=4, method="inclusive")
    return (high - low) / statistics.median(values)


def number(value):
    return f"{value:,.0f}" if value >= 100 else f"{value:.1f}" if value >= 10 else f"{value:.2f}"


def figure(values, unit=""):
    """The median with its unit, and the lowest and highest value."""
    noisy = ", **noisy**" if spread(values) > NOISE else ""
    limits = f" ({number(min(values))}-{number(max(values))}{noisy})" if len(values) > 1 else ""
    return number(statistics.median(values)) + unit + limits


def cpu(rounds):
    """The median CPU time for each operation, by server."""
    return {name: statistics.median(one.cpu[name] for one in rounds) for name in rounds[0].cpu}


class Report:
    """The rows of one run."""

    def __init__(self):
        self.comparisons, self.singles = [], []

    def compare(self, work, ours, against, theirs, by_cpu=False):
        """Adds a row that compares rates, or with `by_cpu` the CPU time for each operation."""
        if by_cpu:
            ratios = [sum(our.cpu.values()) / sum(their.cpu.values()) for our, their in zip(ours, theirs)]
        else:
            ratios = [our.rate / their.rate for our, their in zip(ours, theirs)]
        cells = []
        for name, rounds in ((work, ours), (against, theirs)):
            costs = " + ".join(f"{server} {number(cost)}" for server, cost in cpu(rounds).items())
            cells += [name, figure([one.rate for one in rounds], "/s"), costs]
        add(self.comparisons, *cells, ("CPU: " if by_cpu else "") + figure(ratios))

    def single(self, work, values, unit):
        """Adds a row without a comparison."""
        add(self.singles, work, figure(values, f" {unit}"))

    def section(self, setting):
        """The text about one number of links."""
        heading = ["work", "Stint", "CPU, µs", "compared with", "result", "CPU, µs", "ratio"]
        tables = [table(heading, self.comparisons), table(["work", "Stint"], self.singles)]
        return "\n\n".join([textwrap.fill(setting, 120), *tables]) + "\n"


def add(rows, *cells):
    rows.append(cells)
    print("  " + " | ".join(cells), flush=True)


def table(heading, rows):
    lines = [heading, ["---"] * len(heading), *rows]
    return "\n".join("| " + " | ".join(line) + " |" for line in lines)


def setting(stint, work, rounds, seconds):
    """Describes the machine and the versions."""

    def version(*command):
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        return re.search(r"\d+(\.\d+)+", done.stdout)[0]

    def last_line(*command):
        done = subprocess.run(command, capture_output=True, text=True, cwd=ROOT, check=False)
        return done.stdout.strip().split("\n")[-1]

    model = re.search(r"^model name\s*: (.*)$", Path("/proc/cpuinfo").read_text(), re.MULTILINE)
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    commit = last_line("git", "describe", "--always", "--dirty") or "unknown"
    processor = model[1] if model else platform.machine()
    versions = {
        "PostgreSQL": version(program("postgres"), "--version"),
        "Redis": version("redis-server", "--version"),
        "nginx": version("nginx", "-v"),
        "etcd": version("etcd", "--version"),
    }
    return (
        f"Measured on {datetime.date.today()} with Stint {version(stint, '--version')} (commit {commit}), in {rounds} "
        f"rounds of {seconds} s. {len(os.sched_getaffinity(0))} cores ({processor}), {memory:.0f} GiB of memory, "
        f"{last_line('df', '--output=fstype', str(work))}, Linux {platform.release().split('-')[0]}, load average "
        f"{os.getloadavg()[0]:.1f} before the start. {', '.join(' '.join(pair) for pair in versions.items())}."
    )


def write(links, text):
    """Replaces the section about this number of links. The rest of the page stays."""
    introduction, *sections = re.split(r"^## (?=[\d,]+ links$)", PAGE.read_text(), flags=re.MULTILINE)
    by_size = {int(section.split()[0].replace(",", "")): section.strip() for section in sections}
    by_size[links] = f"{links:,} links\n\n{text.strip()}"
    PAGE.write_text(introduction.strip() + "\n" + "".join(f"\n## {by_size[size]}\n" for size in sorted(by_size)))
