"""Runs load generators, in rounds that alternate between the contenders."""

import csv
import http.client
import os
import re
import time
from pathlib import Path
from typing import NamedTuple

from servers import ADMIN_KEY, Failed, program, run

CONNECTIONS = 64
REQUESTS = Path(__file__).resolve().parent / "requests.lua"
# For work that servers finish after their last response, such as counting clicks.
SETTLED_AFTER = 0.3


class Round(NamedTuple):
    """`rate` is in operations a second. `cpu` has the CPU time for each operation in microseconds, by server."""

    rate: float
    cpu: dict


class Contender(NamedTuple):
    """`work` takes a number of seconds, and returns how many operations it did and how long that took. `servers` are
    those whose CPU time counts. `prepare` runs before each round."""

    work: object
    servers: list
    prepare: object = None

    def round(self, seconds):
        if self.prepare:
            self.prepare()
        before = [server.cpu_seconds() for server in self.servers]
        count, took = self.work(seconds)
        time.sleep(SETTLED_AFTER)
        for server in self.servers:
            server.settle()
        used = [server.cpu_seconds() - start for server, start in zip(self.servers, before)]
        return Round(count / took, {server.name: cpu / count * 1e6 for server, cpu in zip(self.servers, used)})


def alternate(rounds, seconds, *contenders):
    """Returns the rounds of each contender. Noise of the machine affects all of them, because they take turns."""
    for contender in contenders:
        contender.work(1)
    results = [[] for _ in contenders]
    for _ in range(rounds):
        for contender, result in zip(contenders, results):
            result.append(contender.round(seconds))
    return results


def wrk(port, requests, seconds, files="", path="/", connections=CONNECTIONS, scheme="http", **variables):
    """Sends HTTP requests from `requests.lua`. Returns their number and the time."""
    command = ["wrk", "-t1", f"-c{connections}", f"-d{seconds}s", "--timeout", "10s", "-s", REQUESTS]
    variables = {name: str(value) for name, value in variables.items()}
    environment = {"PATH": os.environ["PATH"], "REQUESTS": requests, "FILES": str(files), "KEY": ADMIN_KEY, **variables}
    output = run([*command, f"{scheme}://127.0.0.1:{port}{path}"], timeout=seconds + 60, env=environment)
    result = re.search(r"^RESULT ([\d ]+)$", output, re.MULTILINE)
    if not result:
        raise Failed(f"wrk printed no result: {output[-500:]}")
    failed, count, microseconds = map(int, result[1].split())
    if failed > count / 1000:
        raise Failed(f"{failed} of {count} requests failed ({requests})")
    return count, microseconds / 1e6


def pgbench(postgres, statements, seconds, connections=CONNECTIONS):
    """Runs a script of pgbench with prepared statements. Returns the number of transactions and the time."""
    script = postgres.data.parent / "pgbench.sql"
    script.write_text(statements)
    clients = ["-c", connections, "-j", 1, "-T", seconds, "-M", "prepared", "-n", "-f", script]
    server = ["-h", "127.0.0.1", "-p", postgres.port, "-U", "postgres", "plain"]
    output = run([program("pgbench"), *clients, *server], timeout=seconds + 60)
    count = int(re.search(r"actually processed: (\d+)", output)[1])
    return count, count / float(re.findall(r"^tps = ([\d.]+)", output, re.MULTILINE)[-1])


class RedisBenchmark:
    """Runs redis-benchmark, which sends a fixed number of requests: as many as the last rate suggests."""

    def __init__(self, redis, *arguments):
        self.arguments = ["-h", "127.0.0.1", "-p", redis.port, "-c", CONNECTIONS, "--csv", *arguments]
        self.rate = 20_000

    def __call__(self, seconds):
        count = int(self.rate * seconds)
        output = run(["redis-benchmark", "-n", count, *self.arguments], timeout=seconds * 10 + 60)
        self.rate = float(list(csv.reader(output.split("\n")))[1][1])
        return count, count / self.rate


def response_times(port, path, seconds, headers):
    """Sends requests one after the other. Returns the response times in milliseconds, in ascending order."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
    times, began = [], time.perf_counter()
    while not times or time.perf_counter() - began < seconds:
        started = time.perf_counter()
        connection.request("GET", path, headers=headers)
        response = connection.getresponse()
        response.read()
        times.append((time.perf_counter() - started) * 1000)
        if response.status != 200:
            raise Failed(f"status {response.status} after {times[-1]:,.0f} ms")
    connection.close()
    return sorted(times)
