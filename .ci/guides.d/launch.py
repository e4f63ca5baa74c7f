"""Prepares Debian's files, and runs the scenarios side by side, each in its own namespaces.

However a scenario ends, the kernel removes its processes, network and files. Only its control groups are removed here.
"""

import argparse
import hashlib
import os
import platform
import re
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from walkthroughs import DEFAULT_SCENARIOS, SCENARIOS

# What a rented server comes with, and the test's own tools.
BASE = "systemd sudo openssh-server ca-certificates iproute2 curl python3 pebble dnsmasq-base"
# Large dependencies, which several machines would each have to unpack.
LIBRARIES = {"bookworm": "perl locales libllvm14 libicu72", "trixie": "perl locales libllvm19 libicu76"}
# The machines have no internet, so they install from a directory.
HOOK = """set -e
mkdir -p "$1/srv/packages/partial"
APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get install -qq --download-only -o Dir::Cache::Archives="$1/srv/packages" {}
cd "$1/srv/packages"
for file in *%*; do mv "$file" "$(echo "$file" | tr % _)"; done
dpkg-scanpackages . >Packages
"""
ISOLATED = ["setpriv", "--pdeathsig", "KILL", "unshare", "--mount", "--pid", "--mount-proc", "--kill-child"]
SECONDS = 600


def debian(release: str, work: str) -> Path:
    """Returns an archive of a minimal Debian that can install the packages which the guides name."""
    text = "".join(Path(f"docs/running/{page}.md").read_text() for page in ("single-server", "several-machines"))
    packages = sorted(set(" ".join(re.findall(r"apt install (.*)", text)).split()))
    command = ["mmdebstrap", "--variant=apt", f"--include={BASE} {LIBRARIES[release]}", "--format=tar"]
    command += [f"--customize-hook={HOOK.format(' '.join(packages))}", '--aptopt=Acquire::Retries "3"', release]
    archive = Path(f"target/guides/{release}-{hashlib.sha256(repr(command).encode()).hexdigest()[:12]}.tar")
    if not archive.exists():
        for outdated in archive.parent.glob(f"{release}-*"):
            outdated.unlink()
        in_memory = ["sh", "-c", 'mount -t tmpfs tmpfs "$0" && TMPDIR=$0 exec "$@"', work]
        command = [*ISOLATED, *in_memory, *command, f"{archive}.new"]
        built = subprocess.run(command, capture_output=True, text=True, timeout=SECONDS, check=False)
        if built.returncode:
            sys.exit(f"{built.stderr[-4000:]}\nDebian {release} could not be installed")
        os.rename(f"{archive}.new", archive)
    return archive


def own_cgroup() -> Path:
    mounts = re.findall(r"^\S+ (\S+) cgroup2 ", Path("/proc/mounts").read_text(), re.MULTILINE)
    if not mounts:
        sys.exit("the machines need control groups of version 2, which aren't mounted here")
    return Path(mounts[0] + Path("/proc/self/cgroup").read_text().split("0::")[1].strip())


def remove_cgroup(cgroup: Path) -> None:
    deadline = time.monotonic() + 30
    while "populated 1" in (cgroup / "cgroup.events").read_text() and time.monotonic() < deadline:
        time.sleep(0.1)
    for directory, _, _ in os.walk(cgroup, topdown=False):
        os.rmdir(directory)


def arguments() -> argparse.Namespace:
    # A program needs a C library that is at least as new as the one that it was built with.
    release = "bookworm" if platform.libc_ver()[1] <= "2.36" else "trixie"
    parser = argparse.ArgumentParser(prog=".ci/guides")
    parser.add_argument("--program", type=Path, required=True)
    parser.add_argument("--debian", choices=LIBRARIES, default=release)
    parser.add_argument("scenarios", nargs="*", default=DEFAULT_SCENARIOS, help=", ".join(SCENARIOS))
    options = parser.parse_args()
    if not set(options.scenarios) <= set(SCENARIOS):
        parser.error(f"the scenarios are: {', '.join(SCENARIOS)}")
    if not options.program.is_file():
        parser.error(f"{options.program} is missing: build it, or name another with --program")
    return options


def main() -> None:
    options = arguments()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    os.umask(0o022)
    with tempfile.TemporaryDirectory() as work:
        archive = debian(options.debian, work)
    cgroup = Path(tempfile.mkdtemp(prefix="stint-guides-", dir=own_cgroup()))
    running = {}
    try:
        for name in set(options.scenarios):
            script = [sys.executable, "-B", ".ci/guides.d/walkthroughs.py", name, archive, options.program]
            running[name] = subprocess.Popen([*ISOLATED, "--net", "--ipc", "--uts", *script, cgroup / name])
        failed = [name for name, process in running.items() if process.wait(SECONDS)]
    finally:
        for process in running.values():
            process.kill()
            process.wait()
        remove_cgroup(cgroup)
    if failed:
        sys.exit(f"the guides don't work as typed: {', '.join(failed)}")
    print(f"guides on Debian {options.debian}: no problems found")


if __name__ == "__main__":
    main()
