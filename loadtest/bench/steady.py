"""Ordered IDs for independent callers at a steady rate, and for busy ones, next to the revisions of three etcd members."""

from contextlib import ExitStack
from pathlib import Path

import latency
import ordered
from report import Report, figure, ratios
from servers import ADMIN_KEY, Server, ask, free_port

RATES = [100, 2_000]
BUSY = ordered.WORK[1]
PUT = '{"key":"aWQ=","value":""}'


class Etcd(Server):
    def __init__(self, work: Path, name: str, peers: dict[str, str]) -> None:
        self.port = free_port()
        clients = f"http://127.0.0.1:{self.port}"
        command: list[object] = ["etcd", "--name", name, "--data-dir", work / name]
        command += ["--listen-client-urls", clients, "--advertise-client-urls", clients]
        command += ["--listen-peer-urls", peers[name], "--initial-advertise-peer-urls", peers[name]]
        command += ["--initial-cluster", ",".join(f"{member}={url}" for member, url in peers.items())]
        super().__init__(work, name, command)


def etcd_puts(stack: ExitStack, work: Path) -> latency.Target:
    """Starts three members. Each write of a key returns a higher revision, which can serve as an ordered ID."""
    peers = {f"etcd-{number}": f"http://127.0.0.1:{free_port()}" for number in (1, 2, 3)}
    members = [stack.enter_context(Etcd(work, name, peers)) for name in peers]
    port = members[0].port

    def is_ready() -> bool:
        try:
            return bool(ask(port, "POST", "/v3/kv/put", PUT)[0] == 200)
        except OSError:
            return False

    members[0].wait_until(is_ready)
    request = f"POST /v3/kv/put HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: {len(PUT)}\r\n\r\n{PUT}"
    return latency.Target(port, [request.encode()], b"HTTP/1.1 200")


def measure(work: Path, programs: dict[str, Path], rounds: int, seconds: int, report: Report) -> None:
    """`programs` has each program by the table that gets its rows."""
    with ExitStack() as stack:
        targets: dict[tuple[str, str], latency.Target] = {}
        busy: dict[tuple[str, str], ordered.Load] = {}
        for place, stint in programs.items():
            node = ordered.Group(stack, work / place, stint).node
            for kind, name in (("ordered", "t.one"), ("compact", "c.one")):
                targets[place, f"{kind} `INCR`"] = latency.increments(node.port, name, ADMIN_KEY)
                busy[place, f"{kind} `INCR`"] = ordered.Load([node], BUSY._replace(arguments=f"INCR {name}"))
        targets["steady", "etcd's `put`, over HTTP"] = etcd_puts(stack, work)
        medians: dict[tuple[str, str], list[list[float]]] = {row: [] for row in targets}
        for _ in range(rounds):
            for row, target in targets.items():
                medians[row].append([latency.one_round(target, seconds, rate)[0] for rate in RATES])
            for load in busy.values():
                load.rounds.append(load.run(seconds))
        for row, results in medians.items():
            calm, steady = zip(*results, strict=True)
            rate = figure([one.rate for one in busy[row].rounds], "/s") if row in busy else ""
            report.add(*row, figure(calm), figure(steady), figure(ratios(steady, calm)), rate)
