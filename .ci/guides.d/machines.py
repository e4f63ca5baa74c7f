"""Debian machines on a private network without internet. They exist only in memory, in the caller's namespaces."""

import os
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TypeVar

Item = TypeVar("Item")
Result = TypeVar("Result")

CHECKOUT = "/srv/stint"
ENVIRONMENT = {"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root"}
# systemd-nspawn expects a control group of its own, as a service would have.
BOOT = """
echo $$ >"$2/cgroup.procs"
cd "$(mktemp -d /run/$1.XXXXXX)"
mkdir changes work root
mount -t overlay overlay -o lowerdir=/run/debian,upperdir=changes,workdir=work root
echo $1 >root/etc/hostname
exec unshare --cgroup --pid --fork --mount-proc sh -ec '
  mount -t tmpfs tmpfs /sys/fs/cgroup; mount -t cgroup2 cgroup2 /sys/fs/cgroup
  exec systemd-nspawn --quiet --boot --directory root --machine $0 --network-bridge lan --register no --keep-unit \
    --link-journal no --resolv-conf off --timezone off --console passive' $1
"""


def eventually(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline, f"still not true after a minute: {what}"
        time.sleep(0.2)


def in_parallel(action: Callable[[Item], Result], items: Iterable[Item]) -> list[Result]:
    with ThreadPoolExecutor(32) as pool:
        return list(pool.map(action, items))


class Machine:
    def __init__(self, name: str, address: str, cgroup: Path) -> None:
        self.name = name
        self.address = address
        # A machine that replaces another has the same name, but its own control group and files.
        own_cgroup = Path(tempfile.mkdtemp(prefix=f"{name}-", dir=cgroup))
        own_cgroup.chmod(0o755)
        command = ["bash", "-ec", BOOT, "boot", name, str(own_cgroup)]
        # When a machine is destroyed, systemd-nspawn prints all that its console has shown.
        self.container = subprocess.Popen(command, env=ENVIRONMENT, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)

        def has_booted() -> bool:
            assert self.container.poll() is None, f"{name} doesn't boot"
            for processes in own_cgroup.glob("payload/init.scope/cgroup.procs"):
                self.init = min(map(int, processes.read_text().split()), default=0)
                return self.init > 0 and self.succeeds("systemctl is-active multi-user.target")
            return False

        eventually(f"{name} has booted", has_booted)
        self.run(f"ip address add {address}/16 dev host0; ip link set host0 up")

    def destroy(self) -> None:
        """Ends the machine as a power cut would."""
        # The kernel would remove the interface only a little later, when a replacement may already need its name.
        self.run("ip link delete host0")
        os.kill(self.init, signal.SIGKILL)
        self.container.wait(60)

    def attempt(self, commands: str, user: str = "root", stdin: str = "") -> subprocess.CompletedProcess[str]:
        """Runs commands like a terminal, which continues after one has failed."""
        enter = ["nsenter", "--all", f"--target={self.init}"]
        become = ["setpriv", f"--reuid={user}", f"--regid={user}", "--init-groups"]
        command = [*enter, *become, "bash", "-c", f"cd {CHECKOUT}\n{commands}"]
        return subprocess.run(
            command, env=ENVIRONMENT, input=stdin, capture_output=True, text=True, timeout=180, check=False
        )

    def succeeds(self, commands: str, user: str = "root") -> bool:
        return self.attempt(commands, user).returncode == 0

    def run(self, commands: str, user: str = "root", stdin: str = "") -> str:
        """Runs commands that must succeed, and returns their output."""
        done = self.attempt(f"set -eo pipefail\n{commands}", user, stdin)
        assert done.returncode == 0, f"on {self.name}:\n{commands}\n{done.stdout[-2000:]}{done.stderr[-3000:]}"
        return done.stdout.strip()

    def wait_for(self, commands: str) -> None:
        eventually(f"on {self.name}: {commands}", lambda: self.succeeds(commands))

    def write(self, path: str, text: str) -> None:
        self.run(f"cat >{path}", stdin=text)

    def start(self, name: str, command: str) -> None:
        """Runs one of the test's own servers as a service."""
        self.write(f"/run/systemd/system/{name}.service", f"[Service]\nExecStart={command}\n")
        self.run(f"systemctl start {name}")


class Network:
    def __init__(self, archive: str, program: str, cgroup: Path) -> None:
        assert os.getpid() == 1, "this changes mounts and the network: start it with .ci/guides"
        subprocess.run(["bash", ".ci/guides.d/prepare", archive, program], env=ENVIRONMENT, check=True)
        cgroup.mkdir()
        self.cgroup = cgroup
        self.machines: dict[str, Machine] = {}

    def boot(self, public: str, *others: str) -> None:
        """Starts these machines. sho.rt points to the first. `outside` has the visitors and a certificate authority."""
        addresses = {name: f"10.0.2.{number}" for number, name in enumerate(["outside", *others], 1)}
        addresses[public] = "10.0.1.1"
        hosts = {**addresses, "localhost": "127.0.0.1", "sho.rt": addresses[public]}
        Path("/run/debian/etc/hosts").write_text("".join(f"{address} {name}\n" for name, address in hosts.items()))
        booted = in_parallel(lambda name: Machine(name, addresses[name], self.cgroup), addresses)
        self.machines = {machine.name: machine for machine in booted}

        outside = self["outside"]
        reliable = "PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 PEBBLE_AUTHZREUSE=0"
        outside.start("authority", f"env {reliable} pebble -config /etc/pebble.json")
        outside.wait_for("curl -fsS https://outside:15000/roots/0 -o /run/root.pem")
        self.trust_authority(booted)

    def replace(self, *names: str) -> None:
        """Destroys these machines with their disks, and starts new ones with the same names and addresses."""
        lost = [self.machines.pop(name) for name in names]
        in_parallel(Machine.destroy, lost)
        booted = in_parallel(lambda old: Machine(old.name, old.address, self.cgroup), lost)
        self.machines.update({machine.name: machine for machine in booted})
        self.trust_authority(booted)
        for machine in self.machines.values():
            machine.run("ip neighbour flush all")

    def trust_authority(self, machines: list[Machine]) -> None:
        root = self["outside"].run("cat /run/root.pem") + "\n"
        for machine in machines:
            machine.write("/usr/local/share/ca-certificates/root.crt", root)
            machine.run("cat >>/etc/ssl/certs/ca-certificates.crt", stdin=root)

    def __getitem__(self, name: str) -> Machine:
        return self.machines[name]

    def logs(self) -> str:
        command = "journalctl -q -n 8; tail -qn 5 /var/log/nginx/error.log /var/log/postgresql/*"
        return "".join(f"--- {name}\n{machine.attempt(command).stdout}" for name, machine in self.machines.items())
