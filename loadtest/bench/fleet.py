"""A fleet on loopback: Postgres, Redis, three allocators, and links with real URLs."""

import json
import os
import re
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from servers import Allocator, Failed, Node, Postgres, Redis, ask, free_port, run

URLS = Path(__file__).resolve().parents[2] / "loadtest/data/urls.txt"
# Links in a bulk request.
BATCH = 1_000
# A node accepts four bulk requests of one client at a time.
BULK_REQUESTS = 4
# A machine that does other work can hang for seconds, and then some links are refused. A repeated request returns the
# links that exist.
TRIES = 5
# One batch in ten has titles and tags.
TAGGED = 10
MAX_CODES = 1_000_000
# In the rows that pgbench reads and writes.
PLAIN_URL = "https://github.com/example/project/pull/1342"


class Fleet:
    """The servers, with `size` links of one owner. `stack` stops them at the end."""

    def __init__(self, work, stint, stack, size):
        self.work, self.stint = work, stint
        self.postgres = stack.enter_context(Postgres(work))
        self.redis = stack.enter_context(Redis(work))
        self.allocators = [f"127.0.0.1:{free_port()}" for _ in range(3)]
        self.members = [stack.enter_context(Allocator(work, stint, number, self.allocators)) for number in (1, 2, 3)]
        self.postgres.sql("postgres", "CREATE DATABASE stint", "CREATE DATABASE plain")
        run([stint, "migrate"], env={"PATH": os.environ["PATH"], "DATABASE_URL": self.postgres.url("stint")})
        self.urls = real_urls()
        (work / "urls").write_text("\n".join(self.urls))
        self.links, self.codes = 0, []
        self.postgres.sql(
            "plain",
            "CREATE TABLE links (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,"
            " created_at timestamptz NOT NULL DEFAULT now(), url text NOT NULL)",
        )
        self.grow(size)

    def grow(self, size):
        """Adds links until there are `size`, indexes them for the search, and gives pgbench as many rows."""
        began, self.links = time.monotonic(), self.count("links")
        self.fill(size)
        print(f"  {size:,} links after {time.monotonic() - began:.0f} s", flush=True)
        waiting = self.links - self.count("link_search")
        # A node indexes over one connection, which keeps only one core busy.
        with self.node(), self.node():
            indexing = time.monotonic()
            self.wait_for_index()
            self.indexed_per_second = waiting / (time.monotonic() - indexing)
        print(f"  indexed for the search after {time.monotonic() - began:.0f} s", flush=True)
        missing = f"generate_series((SELECT count(*) + 1 FROM links), {size})"
        self.postgres.sql("plain", f"INSERT INTO links (url) SELECT '{PLAIN_URL}' FROM {missing}", "VACUUM ANALYZE")
        self.postgres.sql("stint", "VACUUM ANALYZE", "CHECKPOINT")
        self.size = size

    def count(self, table):
        return int(self.postgres.sql("stint", f"SELECT count(*) FROM {table}"))

    def node(self, **settings):
        """Starts a node. `settings` replace the common ones."""
        common = {"DATABASE_URL": self.postgres.url("stint"), "REDIS_URL": f"redis://127.0.0.1:{self.redis.port}"}
        return Node(self.work, self.stint, self.allocators, **{**common, **settings})

    def wait_for_index(self):
        """Waits until a node has added all links to the search index."""
        while self.postgres.sql("stint", "SELECT 1 FROM search_queue LIMIT 1"):
            time.sleep(0.25)

    def fill(self, total):
        """Creates links with bulk requests until there are `total`. Keeps up to a million of the codes, from all parts
        of the database."""
        step = max(-(-total // MAX_CODES), 1)
        with self.node() as node, ThreadPoolExecutor(BULK_REQUESTS) as requests:

            def create(start):
                return create_links(node.port, self.urls, range(start, min(start + BATCH, total)))

            for codes in requests.map(create, range(self.links, total, BATCH)):
                self.links += len(codes)
                self.codes += codes[::step]
        (self.work / "codes").write_text("\n".join(self.codes))


def real_urls() -> list[str]:
    """JSON strings without the last quote, so that something can be added to them."""
    return [json.dumps(url)[:-1] for url in URLS.read_text().splitlines()]


def create_links(port: int, urls: list[str], numbers: range) -> list[str]:
    """Creates the links with these numbers in one bulk request, and returns their codes."""
    body = "\n".join(row(urls, number) for number in numbers)
    for _ in range(TRIES):
        answer = ask(port, "POST", "/api/v1/links/bulk", body, "application/x-ndjson", 600)[1].decode()
        codes = re.findall(r'"code":"([^"]+)"', answer)
        if len(codes) == len(numbers):
            return codes
    problem = next((line for line in answer.splitlines() if '"problem"' in line), answer)
    raise Failed(f"only {len(codes)} of {len(numbers)} links were created: {problem[:500]}")


def row(urls: list[str], number: int) -> str:
    """The request for a link. Once all URLs were used, they get another path."""
    repeated, index = divmod(number, len(urls))
    url = urls[index] + (f"/-{repeated}" if repeated else "") + '"'
    batch = number // BATCH
    if batch % TAGGED:
        return f'{{"url":{url}}}'
    return f'{{"url":{url},"title":"Page {number}","tags":["campaign-{batch // TAGGED % 50}"]}}'
