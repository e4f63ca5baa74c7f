"""Counts what a node without traffic asks of Postgres and Redis."""
# mypy: allow-untyped-calls

import re
import time

from fleet import Fleet
from servers import run

# In its first minute, a node also cleans up and fills its caches.
SETTLED, COUNTED = 70, 60


def measure(fleet: Fleet) -> tuple[float, float]:
    """Returns the statements to Postgres and the commands to Redis in an hour."""

    def so_far() -> tuple[int, int]:
        statements = re.findall(r" LOG:  (?:execute|statement)", fleet.postgres.log.read_text(errors="replace"))
        commands = run(["redis-cli", "-p", fleet.redis.port, "INFO", "commandstats"])
        return len(statements), sum(map(int, re.findall(r"^cmdstat_(?!info)\S+:calls=(\d+)", commands, re.MULTILINE)))

    fleet.postgres.sql("postgres", "ALTER SYSTEM SET log_statement = 'all'", "SELECT pg_reload_conf()")
    with fleet.node():
        time.sleep(SETTLED)
        before = so_far()
        time.sleep(COUNTED)
        statements, commands = ((now - earlier) * 3600 / COUNTED for now, earlier in zip(so_far(), before))
    return statements, commands
