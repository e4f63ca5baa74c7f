"""A primary, a standby and Redis with TLS and passwords, which nodes reach through a delaying proxy."""

import json
import shutil
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

from fleet import BATCH, Fleet
from scaling import PLAIN_TABLE, TAGS
from servers import Node, Postgres, Server, answers, ask, free_port, run

LINKS = 20_000
PASSWORD = "a-password-for-benchmarks-only"


class Listener(Server):
    def __init__(self, work: Path, name: str, port: int, command: list[object]) -> None:
        self.port = port
        super().__init__(work, name, command)

    def is_ready(self) -> bool:
        return bool(answers(self.port))


class Urls(NamedTuple):
    """The servers from one distance. `plain` is pgbench's database on the primary."""

    primary: str
    standby: str
    redis: str
    plain: str


class RemoteServers:
    """The servers, with links that have an alias and a tag. `work / "aliases"` has the file of their names for wrk."""

    def __init__(self, work: Path, stint: Path, stack: ExitStack) -> None:
        self.work = work
        self.stack = stack
        run(["cc", "-O2", "-pthread", "-o", work / "delay", Path(__file__).resolve().with_name("delay.c")])
        self.fleet = Fleet(work, stint, stack, LINKS)
        self.primary = self.fleet.postgres
        self.primary.sql("plain", *PLAIN_TABLE)
        self._add_aliases()
        self._make_certificate()
        self._protect_primary()
        (work / "standby").mkdir()
        self.standby = stack.enter_context(Postgres(work / "standby", self.primary))
        port = free_port()
        command = ["redis-server", "--port", 0, "--tls-port", port, "--bind", "127.0.0.1", "--save", "", "--dir", work]
        command += ["--tls-cert-file", work / "server.crt", "--tls-key-file", work / "server.key"]
        command += ["--tls-auth-clients", "no", "--requirepass", PASSWORD]
        self.redis = stack.enter_context(Listener(work, "redis", port, command))

    def _add_aliases(self) -> None:
        names = [f"the-link-{number}" for number in range(LINKS)]
        rows = [
            {"url": f"https://example.com/{name}", "alias": name, "tags": [f"tag-{number % TAGS}"]}
            for number, name in enumerate(names)
        ]
        with self.fleet.node() as node:
            for start in range(0, LINKS, BATCH):
                ask(node.port, "POST", "/api/v1/links/bulk", json.dumps(rows[start : start + BATCH]))
            self.fleet.wait_for_index()
        self.primary.sql("stint", "VACUUM ANALYZE")
        (self.work / "aliases").mkdir()
        (self.work / "aliases/codes").write_text("\n".join(names))

    def _make_certificate(self) -> None:
        key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", self.work / "server.key"]
        use = ["-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=critical,CA:false"]
        run(["openssl", "req", "-x509", *key, *use, "-subj", "/CN=127.0.0.1", "-out", self.work / "server.crt"])

    def _protect_primary(self) -> None:
        """Adds the role `app`, which needs TLS and a password."""
        data = self.primary.data
        for name in ("server.crt", "server.key"):
            shutil.chown(shutil.copy(self.work / name, data), data.owner())
        rules = data / "pg_hba.conf"
        rules.write_text("hostssl all app all scram-sha-256\nhost all app all reject\n" + rules.read_text())
        role = f"CREATE ROLE app SUPERUSER LOGIN PASSWORD '{PASSWORD}'"
        self.primary.sql("postgres", role, "ALTER SYSTEM SET ssl = on", "SELECT pg_reload_conf()")

    def _address(self, port: int, ms: int) -> str:
        if ms > 0:
            own = free_port()
            self.stack.enter_context(Listener(self.work, "delay", own, [self.work / "delay", own, port, ms * 1000]))
            port = own
        return f"127.0.0.1:{port}"

    def at(self, ms: int) -> Urls:
        """Starts proxies with this round-trip time. With 0, there is no proxy."""
        primary, standby, redis = (self._address(it.port, ms) for it in (self.primary, self.standby, self.redis))
        return Urls(
            primary=f"postgres://app:{PASSWORD}@{primary}/stint?sslmode=require",
            standby=f"postgres://app:{PASSWORD}@{standby}/stint?sslmode=require",
            redis=f"rediss://:{PASSWORD}@{redis}?ca_file={self.work / 'server.crt'}",
            plain=f"postgres://app:{PASSWORD}@{primary}/plain?sslmode=require",
        )

    def node(self, urls: Urls, **settings: str) -> Node:
        """Starts a node that uses all three servers. `settings` replace these."""
        servers = {"DATABASE_URL": urls.primary, "DATABASE_REPLICA_URLS": urls.standby, "REDIS_URL": urls.redis}
        node: Node = self.fleet.node(**{**servers, **settings})
        return node
