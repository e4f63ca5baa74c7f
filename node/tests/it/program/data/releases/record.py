#!/usr/bin/env -S python3 -B
"""Records the data that a release stores: record.py PROGRAM DIRECTORY

PROGRAM is the release's `stint`. It stores links, keys, clicks and IDs of every kind that it has
(`scenario.py`), and stops. This script packs the data, starts the program again, and writes down its answers to a list
of requests. `data.rs` sends the same requests to today's program.

DIRECTORY gets these files:

    dev.tar.gz           the directory of `stint dev`
    dev.json.gz          its answers
    export.ndjson.gz     its export
    postgres.sql.gz      the database of a fleet
    allocators.tar.gz    the directories of the fleet's three allocators, each with a snapshot and later log entries
    allocators.export.gz their export, if the release has `stint cluster export`
    fleet.json.gz        the fleet's answers

This needs Linux, PostgreSQL's programs, redis-server and unshare, and takes about five minutes.
"""

import gzip
import hashlib
import json
import os
import re
import socket
import sqlite3
import subprocess
import sys
import tarfile
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[6] / "loadtest/bench"))

import scenario
import servers
from scenario import ADMIN_KEY, Api, Interview, key_of, wait

# `data.rs` has the same values.
CODE_KEY = "000102030405060708090a0b0c0d0e0f"
PUBLIC_URL = "https://sho.example"
# Allocators store each other's addresses, so these are fixed. No other test uses this part of the loopback network.
HOST = "127.25.0"
ALLOCATOR_PORT = 17101

NODE = (f"{HOST}.10", 17080)
# Allocators make a snapshot after this many log entries.
SNAPSHOT_EVERY = 30_000


class Process(servers.Server):
    """The release's program, at a fixed address. It must end without an error."""

    def __init__(self, work: Path, command: list[object], address: tuple[str, int], environment: dict[str, str]):
        self.address = address
        if self.is_ready():
            sys.exit(f"{address} is in use")
        super().__init__(work, address[0], command, **environment)

    def is_ready(self) -> bool:
        return servers.answers(self.address[1], self.address[0])

    def __exit__(self, *_: object) -> None:
        self.stop()
        if self.process.returncode != 0:
            sys.exit(f"{self.name} exited with {self.process.returncode}: {self.log.read_text()[-1000:]}")


def replace_keys(keys: dict[str, str], literal: str) -> str:
    """SQL that gives each key an obvious test value, so that the repository contains nothing like a real key."""

    def hashed(key: str) -> str:
        return literal.format(hashlib.sha256(key.encode()).hexdigest())

    update = "UPDATE api_keys SET hash = {} WHERE hash = {};"
    return "".join(update.format(hashed(key_of(name)), hashed(key)) for name, key in keys.items())


def country_database() -> bytes:
    """A MaxMind file in which all addresses are in Germany. `support/countries.rs` explains the format."""

    def text(value: str) -> bytes:
        return bytes([0x40 | len(value)]) + value.encode()

    description = {
        "node_count": b"\xc1\x01",
        "record_size": b"\xa1\x18",
        "ip_version": b"\xa1\x04",
        "database_type": text("Test"),
        "languages": b"\x00\x04",
        "binary_format_major_version": b"\xa1\x02",
        "binary_format_minor_version": b"\xa0",
        "build_epoch": b"\x01\x02\x01",
        "description": b"\xe0",
    }
    tree = b"\x00\x00\x11" * 2 + bytes(16)
    data = b"\xe1" + text("country") + b"\xe1" + text("iso_code") + text("DE")
    return tree + data + b"\xab\xcd\xefMaxMind.com\xe9" + b"".join(text(k) + v for k, v in description.items())


class Recorder:
    """Runs the program with its data in `work`, and writes the files to `output`."""

    def __init__(self, program: Path, work: Path, output: Path) -> None:
        self.program, self.work, self.output = str(program), work, output
        self.environment = {
            "PATH": os.environ["PATH"],
            "STINT_ADMIN__LISTEN": f"{NODE[0]}:0",
            "STINT_HTTP__LISTEN": "{}:{}".format(*NODE),
            "STINT_HTTP__DRAIN_DELAY": "0s",
            "STINT_HTTP__PUBLIC_URL": PUBLIC_URL,
            "STINT_AUTH__ANONYMOUS_CREATE": "true",
            "STINT_LOG__FILTER": "error,openraft=off",
        }
        if b"country_database" in self.run("config", "show"):
            (work / "countries.mmdb").write_bytes(country_database())
            self.environment["STINT_CLICKS__COUNTRY_DATABASE"] = str(work / "countries.mmdb")

    def run(self, *arguments: str) -> bytes:
        command = [self.program, *arguments]
        return subprocess.run(command, env=self.environment, stdout=subprocess.PIPE, check=True).stdout

    @contextmanager
    def node(self, *arguments: str) -> Iterator[Api]:
        # Nodes put the name of their host into the allocators' log.
        renamed = ["unshare", "--map-root-user", "--uts", "sh", "-c", 'hostname example && exec "$@"', "sh"]
        with Process(self.work, [*renamed, self.program, *arguments], NODE, self.environment):
            api = Api(NODE)
            with closing(api.connection):
                wait("a healthy node", lambda: api.send("GET /health")["answer"]["body"]["status"] == "pass")
                yield api

    @contextmanager
    def allocators(self, numbers: list[int], *flags: str) -> Iterator[None]:
        with ExitStack() as stack:
            for number in numbers:
                own = ["--node-id", str(number), "--listen", allocator(number), "--data-dir", self.work / str(number)]
                command = [self.program, "allocator", *own, *flags]
                stack.enter_context(Process(self.work, command, (f"{HOST}.{number}", ALLOCATOR_PORT), self.environment))
            yield

    def write(self, name: str, content: bytes) -> None:
        for private in [str(self.work), socket.gethostname()]:
            # A very short name would be found in any file.
            if len(private) > 4 and private.encode() in content:
                sys.exit(f"{name} contains {private}")
        (self.output / f"{name}.gz").write_bytes(gzip.compress(content, mtime=0))

    def pack(self, name: str, *directories: str) -> None:
        def anonymous(file: tarfile.TarInfo) -> tarfile.TarInfo:
            file.uid, file.gid, file.uname, file.gname, file.mtime = 0, 0, "", "", 0
            return file

        with tarfile.open(self.work / name, "w") as archive:
            for directory in directories:
                archive.add(self.work / directory, directory, filter=anonymous)
        self.write(name, (self.work / name).read_bytes())

    def dev(self) -> None:
        data = self.work / "data"
        dev = ["dev", "--data-dir", str(data)]
        data.mkdir(0o700)
        for name, text in [("FORMAT", "1"), ("code.key", CODE_KEY), ("admin.key", ADMIN_KEY)]:
            (data / name).touch(0o600)
            (data / name).write_text(text + "\n")
        issued: dict[str, list[int]] = {}
        with self.node(*dev) as api:
            keys = scenario.create_keys(api)
            scenario.create_busy_links(api)
            scenario.issue_ids(api, issued)
        with closing(sqlite3.connect(data / "stint.db")) as database:
            database.executescript(replace_keys(keys, "x'{}'") + ";" + scenario.CLICK_IN_PAST)
        with self.node(*dev) as api:
            scenario.create_links(api)
            scenario.click(api)
            scenario.issue_ids(api, issued)
        if api.has("/api/v1/bin"):
            with closing(sqlite3.connect(data / "stint.db")) as database:
                database.executescript(scenario.KEEP_BIN)
        self.pack("dev.tar", "data")
        with self.node(*dev) as api:
            server = ["--server", "http://{}:{}".format(*NODE), "--key", ADMIN_KEY]
            self.write("export.ndjson", self.run("links", "export", *server))
            self.write("dev.json", json.dumps(Interview(api).about_everything([*keys], issued), indent=1).encode())

    def found_group(self, issued: dict[str, list[int]]) -> None:
        """Allocator 9 fills its log alone. The others join later and get only its snapshot, so they stay small."""
        with self.allocators([9], "--bootstrap", "--peers", f"9={allocator(9)}"):
            # Repairs have their own formats. This one ends up in the snapshot.
            with self.node("serve", "--ids-only", "--repair-ids", "--allocators", allocator(9)) as api:
                scenario.issue_ids(api, issued)
                for _ in range(SNAPSHOT_EVERY):
                    api.ok("POST /api/v1/namespaces", {"name": "unused"})
            with self.allocators([1, 2, 3]):
                for number in [1, 2, 3]:
                    self.run("cluster", "add", f"{number}={allocator(number)}", "--allocators", allocator(9))
                self.run("cluster", "transfer", "1", "--allocators", allocator(9))
                self.run("cluster", "remove", "9", "--allocators", allocator(1))
        if b"purged" not in (self.work / "1/raft/raft.redb").read_bytes():
            sys.exit("allocator 1 got no snapshot: check SNAPSHOT_EVERY")

    def fleet(self) -> None:
        self.environment |= {"STINT_ADMIN_KEY": ADMIN_KEY, "STINT_CLUSTER_SECRET": "the-cluster-secret-of-the-tests"}
        issued: dict[str, list[int]] = {}
        self.found_group(issued)
        serve = ["serve", "--allocators", ",".join(map(allocator, [1, 2, 3]))]
        with servers.Postgres(self.work) as postgres, servers.Redis(self.work) as redis:
            url = postgres.url("postgres")
            self.environment |= {"DATABASE_URL": url, "STINT_CODE_KEY": CODE_KEY}
            self.environment["REDIS_URL"] = f"redis://127.0.0.1:{redis.port}"
            self.run("migrate")
            with self.allocators([1, 2, 3]):
                with self.node(*serve, "--repair-ids") as api:
                    keys = scenario.create_keys(api)
                    scenario.create_busy_links(api)
                postgres.sql("postgres", scenario.CLICK_IN_PAST)
                postgres.sql("postgres", replace_keys(keys, r"'\x{}'"))
                for source in ["postgres", "redis", "snowflake"]:
                    with self.node(*serve, "--ids", source) as api:
                        api.ok("POST /api/v1/links", {"url": f"https://example.com/{source}"})
                with self.node(*serve) as api:
                    scenario.create_links(api)
                    scenario.click(api)
                    scenario.issue_ids(api, issued)
            if api.has("/api/v1/bin"):
                postgres.sql("postgres", scenario.KEEP_BIN)
            self.pack("allocators.tar", "1", "2", "3")
            dump = servers.run([servers.program("pg_dump"), "--no-owner", "--no-privileges", "--inserts", url]).encode()
            # What is left is plain SQL, which Postgres 15 and all later versions accept.
            self.write(
                "postgres.sql", re.sub(rb"(?m)^(\\(un)?restrict|SET transaction_timeout|-- Dumped).*\n", b"", dump)
            )
            with self.allocators([1, 2, 3]), self.node(*serve) as api:
                if b"export" in self.run("cluster", "--help"):
                    self.write("allocators.export", self.run("cluster", "export", "-", "--allocators", allocator(1)))
                answers = Interview(api).about_everything([*keys], issued)
                self.write("fleet.json", json.dumps(answers, indent=1).encode())


def allocator(number: int) -> str:
    return f"{HOST}.{number}:{ALLOCATOR_PORT}"


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    program, output = (Path(argument).resolve() for argument in sys.argv[1:])
    output.mkdir(parents=True, exist_ok=True)
    with servers.work_directory() as work:
        recorder = Recorder(program, work, output)
        recorder.dev()
        recorder.fleet()


if __name__ == "__main__":
    main()
