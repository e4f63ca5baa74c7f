"""Holds processes to a share of a core, as a container runtime does. That needs the right to create control groups."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from servers import Failed

PERIOD_US = 20_000


@contextmanager
def limited(pid: int, cores: float) -> Iterator[None]:
    """Limits a process until the end of a `with` block."""
    is_v1 = Path("/sys/fs/cgroup/cpu/cpu.cfs_quota_us").exists()
    root = Path("/sys/fs/cgroup/cpu" if is_v1 else "/sys/fs/cgroup")
    memberships = [line.split(":", 2) for line in Path(f"/proc/{pid}/cgroup").read_text().splitlines()]
    own = next(path for _, kinds, path in memberships if ("cpu" if is_v1 else "") in kinds.split(","))
    home = root / own.lstrip("/")
    # In version 2, a group with processes can't have limited groups below it.
    group = (home if is_v1 else root) / f"stint-bench-{pid}"
    quota = round(cores * PERIOD_US)
    in_v1 = {"cpu.cfs_period_us": f"{PERIOD_US}", "cpu.cfs_quota_us": f"{quota}"}
    try:
        group.mkdir()
    except OSError as error:
        raise Failed(f"a node's CPU time can't be limited, so run this as root: {error}") from error
    try:
        for name, value in (in_v1 if is_v1 else {"cpu.max": f"{quota} {PERIOD_US}"}).items():
            (group / name).write_text(value)
        (group / "cgroup.procs").write_text(str(pid))
        yield
    finally:
        (home / "cgroup.procs").write_text(str(pid))
        group.rmdir()
