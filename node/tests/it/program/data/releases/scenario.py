"""What `record.py` stores in a release, and what it asks the release afterwards."""

import http.client
import json
import re
import sys
import time
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import Any
from urllib.parse import quote, urlencode

Json = dict[str, Any]

ADMIN_KEY = "the-admin-key-of-the-tests"
PASSWORD = "the password of the tests"
FAR_AWAY = "2999-01-01T00:00:00Z"
SHORT_DOMAIN = "go.example"
PERSON = {"address": "editor@example.com", "password": PASSWORD}
FORM = {"content-type": "application/x-www-form-urlencoded", "sec-fetch-site": "same-origin"}
# The bin would otherwise be empty a month after the recording.
KEEP_BIN = "UPDATE link_bin SET deleted_at = 32472144000000;"
# The links of the busy tag were clicked on a day that is old enough to be added up.
PAST = datetime.now(UTC) - timedelta(days=2)
CLICK_IN_PAST = f"""
INSERT INTO click_days (key, day, clicks) SELECT key, {int(PAST.timestamp()) // 86400}, 500 FROM link_tags WHERE tag = 'busy';
INSERT INTO click_totals (key, clicks, owner_id) SELECT key, 500, owner_id FROM link_tags WHERE tag = 'busy';
"""
BUSY_TAG = f"GET /api/v1/stats?tag=busy&tagged=now&group=code&limit=20&days=7&until={PAST.date()}"
PHONE = "Mozilla/5.0 (iPhone; CPU iPhone OS 17_0 like Mac OS X) AppleWebKit/605.1.15 Version/17.0 Safari/604.1"
COMPUTER = "Mozilla/5.0 (X11; Linux x86_64; rv:130.0) Gecko/20100101 Firefox/130.0"
BOT = "Mozilla/5.0 (compatible; Googlebot/2.1; +http://www.google.com/bot.html)"

# A release gets those keys, links and namespaces whose fields it knows.
KEYS: list[Json] = [
    {"name": "alice", "scopes": ["links:read", "links:write"]},
    {"name": "reader", "owner": "alice", "scopes": ["links:read"]},
    {"name": "bob", "scopes": ["links:read", "links:write", "ids"]},
    {"name": "operator", "scopes": ["admin"]},
    {"name": "revoked", "owner": "bob", "scopes": ["links:read"]},
    {"name": "shop", "scopes": ["ids"], "namespaces": ["orders", "orders.*"]},
    {"name": "bookmarklet", "scopes": ["links:shorten"], "expires_at": FAR_AWAY},
    {"name": "rotated", "owner": "bob", "scopes": ["links:read"], "expires_at": FAR_AWAY},
]
RULES: list[Json] = [
    {"countries": ["GB", "FR"], "url": "https://example.com/country"},
    {"devices": ["ios"], "url": "https://example.com/ios"},
    {"languages": ["de"], "from": "2020-01-01T00:00:00Z", "until": FAR_AWAY, "url": "https://example.com/de"},
]
LINKS: list[Json] = [
    {"url": "https://example.com/plain"},
    {"url": "https://example.com/plain", "reuse": False},
    {"url": "https://bücher.example/straße?q=%2f#Top"},
    {"url": "ftp://example.com/" + "long/" * 1600},
    {"alias": "summer1", "title": "Sommer für Äpfel, 'quoted' \\ <b>", "tags": ["sale", "größe", " spaced"]},
    {"alias": "A"},
    {"alias": "my-link_2026", "tags": ["sale"]},
    {"alias": "x" * 64},
    {"alias": "expires", "expires_at": FAR_AWAY},
    {"alias": "limited", "max_visits": 3},
    {"alias": "used-up", "max_visits": 1},
    {"alias": "changed"},
    {"alias": "deleted"},
    {"alias": "deleted-name"},
    {"alias": "disabled", "disabled": {"status": 410, "reason": "The sale is over."}},
    {"alias": "not-yet", "valid_from": FAR_AWAY},
    {"alias": "protected", "password": PASSWORD},
    {"alias": "manual", "url": "https://example.com/manual?lang=en", "forward_query": True, "forward_path": True},
    {"alias": "get-app", "rules": RULES},
    {"alias": "previewed", "redirect_status": 308, "social": {"title": "Sale", "image": "https://example.com/a.png"}},
]
# Links that only some releases accept.
OTHER_LINKS: list[Json] = [
    {"alias": "2023/review"},
    {"alias": "v1.2"},
    {"alias": "весна"},
    {"alias": "pay-paypal"},
    {"alias": "pay-paypa1"},
    {"alias": "PAY-paypal"},
    {"alias": "apple-touch-icon-guide"},
    {"url": "mailto:someone@example.com"},
    {"url": "http://192.168.0.1/router"},
    {"url": "https://bit.ly/example"},
    {"url": "https://blocked.example/page"},
    {"alias": "imported", "restore": {"created_at": "2020-02-03T04:05:06Z", "clicks": 1520, "former_codes": ["poster"]}},
]
NAMESPACES: list[Json] = [
    {"name": "orders"},
    {"name": "orders.eu", "start": 10**15, "stride": 8, "offset": 3, "int53": True},
    {"name": "tickets", "quota": 1_000_000},
    {"name": "unused"},
    {"name": "events", "ordered": True},
    {"name": "invoices", "max": 2**62},
    {"name": "orders.us", "start": 1000, "stride": 8, "remainder": 5, "max": 2**61, "max_block": 5000},
]


def key_of(name: str) -> str:
    return f"the-test-key-of-{name}"


def wait(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 120
    while not condition():
        if time.monotonic() > deadline:
            sys.exit(f"timed out, waiting for {what}")
        time.sleep(0.05)


def pick(fields: Json, *names: str) -> Json:
    return {name: fields[name] for name in names if name in fields}


def without(fields: Json, *names: str) -> Json:
    return {name: value for name, value in fields.items() if name not in names}


class Api:
    """A client of a running node."""

    def __init__(self, address: tuple[str, int]) -> None:
        self.connection = http.client.HTTPConnection(*address, timeout=120)
        self.cookies: dict[str, str] = {}
        self.document = self.ok("GET /openapi.json")

    def send(self, request: str, body: Json | None = None, key: str | None = ADMIN_KEY, **headers: str) -> Json:
        """Sends a request such as `GET /path`, and returns it together with the response."""
        headers = {name.replace("_", "-"): value for name, value in headers.items()}
        headers |= {"authorization": f"Bearer {key}"} if key else {}
        headers |= {} if body is None else {"content-type": "application/json"}
        method, path = request.split(" ")
        text = "" if body is None else json.dumps(body)
        self.connection.request(method, path, text.encode(), headers)
        response = self.connection.getresponse()
        content = response.read()
        answer: Json = {"status": response.status}
        if response.status == 302:
            answer["location"] = response.getheader("location")
        elif "json" in response.getheader("content-type", ""):
            answer["body"] = json.loads(content)
        return {"request": request, "headers": headers, "body": text, "answer": answer}

    def ok(self, request: str, body: Json | None = None, key: str | None = ADMIN_KEY, **headers: str) -> Any:
        answer = self.send(request, body, key, **headers)["answer"]
        if answer["status"] >= 400:
            sys.exit(f"{request} {body}: {answer}")
        return answer.get("body")

    def browse(self, path: str, form: dict[str, str] | None = None) -> str:
        """Opens a page or submits a form as a browser does, with cookies but without following a redirect."""
        headers = {"cookie": "; ".join(self.cookies.values())} | FORM
        self.connection.request("POST" if form else "GET", path, urlencode(form or {}), headers)
        response = self.connection.getresponse()
        page = response.read().decode()
        if response.status >= 400:
            sys.exit(f"{path}: {page}")
        for cookie in response.headers.get_all("set-cookie", []):
            self.cookies[cookie.partition("=")[0]] = cookie.partition(";")[0]
        return page

    def has(self, path: str) -> bool:
        return path in self.document["paths"]

    def has_top_links(self) -> bool:
        return "delete" in self.document["paths"]["/api/v1/links/{code}/stats"]

    def knows(self, schema: str, body: Json) -> bool:
        return set(body) <= set(self.document["components"]["schemas"][schema]["properties"])


def create_keys(api: Api) -> dict[str, str]:
    """Returns the generated keys by their names."""
    keys = {key["name"]: api.ok("POST /api/v1/keys", key) for key in KEYS if api.knows("CreateKeyRequest", key)}
    api.ok(f"DELETE /api/v1/keys/{keys['revoked']['id']}")
    if "rotated" in keys:
        keys["successor"] = api.ok(f"POST /api/v1/keys/{keys['rotated']['id']}/rotate", {"grace_s": 0})
    return {name: key["key"] for name, key in keys.items()}


def create_busy_links(api: Api) -> None:
    if api.has_top_links():
        for number in range(20):
            api.ok("POST /api/v1/links", {"url": f"https://example.com/busy/{number}", "tags": ["busy"]})


def create_links(api: Api) -> None:
    def complete(link: Json) -> Json:
        return {"url": f"https://example.com/{link.get('alias')}"} | link

    alice, bob = key_of("alice"), key_of("bob")
    soon = datetime.now(UTC) + timedelta(seconds=3)
    api.ok("POST /api/v1/links", complete({"alias": "expired", "expires_at": soon.isoformat()}), bob)
    for link in LINKS:
        if api.knows("CreateLinkRequest", link):
            api.ok("POST /api/v1/links", complete(link), alice)
    for link in OTHER_LINKS:
        api.send("POST /api/v1/links", complete(link), bob)
    api.ok("POST /api/v1/links", {"url": "https://example.com/anonymous"}, None)
    api.ok("POST /api/v1/links", {"url": "https://example.com/once"}, idempotency_key="only-once")
    api.ok("PATCH /api/v1/links/changed", {"url": "https://example.com/new", "title": "New", "tags": ["new"]}, alice)
    api.ok("DELETE /api/v1/links/deleted", None, alice)
    api.ok("DELETE /api/v1/links/deleted-name", None, alice)
    if api.knows("UpdateLinkRequest", {"alias": ""}):
        for name in ["first-name", "reclaimed", "unlawful"]:
            api.ok("POST /api/v1/links", complete({"alias": name}), bob)
        api.ok("PATCH /api/v1/links/first-name", {"alias": "second"}, bob)
        api.ok("PATCH /api/v1/links/second", {"alias": "third-name"}, bob)
        api.ok("DELETE /api/v1/links/reclaimed", None, bob)
        api.ok("POST /api/v1/links", {"alias": "reclaimed", "url": "https://example.com/again"}, bob)
        api.ok("PATCH /api/v1/links/unlawful", {"disabled": {"status": 451, "reason": "A court says so."}})
    if api.has("/api/v1/domains"):
        api.ok("PUT /api/v1/domains/blocked.example", {"action": "block"})
        api.ok("PUT /api/v1/domains/allowed.example", {"action": "allow"})
        api.ok("POST /api/v1/links/summer1/reports", {"reason": "spam", "comment": "Too many apples."}, None)
    if api.has("/api/v1/bin"):
        work_together(api)
    wait("a link to expire", lambda: datetime.now(UTC) > soon)


def work_together(api: Api) -> None:
    """A person, a link in the bin, one that was handed over, and a further domain."""
    alice = key_of("alice")
    api.browse("/login", {"key": ADMIN_KEY})
    csrf = re.findall(r'name="csrf" value="([^"]+)"', api.browse("/ui/people"))[0]
    if api.has_top_links():
        api.browse("/ui/shared", {"csrf": csrf, "do": "share", "tag": "shared"})
    api.browse("/ui/people", {"csrf": csrf, "address": PERSON["address"], "role": "editor"})
    token = re.findall(r"token=(\w+)", api.browse("/ui/people"))[0]
    api.browse("/ui/invitation", {"token": token, "name": "The editor", "password": PASSWORD})
    binned = {"title": "In the bin", "tags": ["old"], "max_visits": 5, "password": PASSWORD, "rules": RULES}
    api.ok("POST /api/v1/links", {"alias": "binned", "url": "https://example.com/binned"} | binned, alice)
    api.ok("POST /api/v1/links/binned/bin", None, alice)
    api.ok("POST /api/v1/links", {"alias": "handed-over", "url": "https://example.com/handed-over"}, alice)
    api.ok("PUT /api/v1/links/handed-over/owner", {"owner": "bob"})
    api.ok(f"PUT /api/v1/short-domains/{SHORT_DOMAIN}", {"name": "Example", "home_url": "https://example.com/home"})
    api.ok("POST /api/v1/links", {"alias": "both", "url": "https://example.com/first"}, alice)
    for link in [{"alias": "both"}, {}]:
        api.ok("POST /api/v1/links", {"url": "https://example.com/further", "domain": SHORT_DOMAIN} | link, alice)


def click(api: Api) -> None:
    api.send("GET /no-such-link", key=None, user_agent=COMPUTER)
    api.ok("GET /summer1", key=None, user_agent=PHONE, referer="https://news.example/", accept_language="de")
    api.ok("GET /summer1?utm_campaign=apples", key=None, user_agent=COMPUTER)
    for code in ["summer1", "limited", "used-up", "my-link_2026", "my-link_2026", "expires"]:
        api.ok(f"GET /{code}", key=None, user_agent=COMPUTER)
    api.ok("GET /summer1", key=None, user_agent=BOT)
    wait("the clicks", lambda: api.ok("GET /api/v1/links/expires/stats")["clicks"])
    if api.has_top_links():
        api.ok(BUSY_TAG)
        # Nothing tells a client when its clicks have been added up.
        time.sleep(5)


def issue_other_kinds(api: Api, issued: dict[str, list[int]]) -> None:
    """Each call begins another namespace of the pattern."""
    parcels = {"name": "parcels", "kind": "periodic", "period": "month", "digits": 4, "time_zone": "Asia/Tokyo"}
    api.ok("POST /api/v1/namespaces", parcels)
    api.ok("POST /api/v1/namespaces", {"name": "bookings", "kind": "scrambled", "digits": 18})
    api.ok("POST /api/v1/patterns", {"pattern": "tenants.*", "max_namespaces": 50, "start": 100})
    tenant = "tenants.second" if "tenants.first" in issued else "tenants.first"
    issued[tenant] = api.ok("POST /api/v1/ids", {"namespace": tenant, "count": 3})["ids"]
    # A repair pauses a periodic namespace.
    floor = api.ok("GET /api/v1/namespaces/parcels")["floor"]
    api.ok("PATCH /api/v1/namespaces/parcels", {"resume": True, "floor": floor})
    for name in ["bookings", "parcels"]:
        api.ok("POST /api/v1/ids", {"namespace": name, "count": 3})


def issue_ids(api: Api, issued: dict[str, list[int]]) -> None:
    """Adds the IDs to `issued`. A second call finds the namespaces of the first."""
    for namespace in NAMESPACES:
        name = namespace["name"]
        if api.knows("CreateNamespaceRequest", namespace):
            if name not in issued:
                api.ok("POST /api/v1/namespaces", namespace)
            new = [] if name == "unused" else api.ok("POST /api/v1/ids", {"namespace": name, "count": 3})["ids"]
            issued[name] = issued.get(name, []) + new
    api.ok("PATCH /api/v1/namespaces/tickets", {"quota": 1_000_000 * len(issued["tickets"])})
    if "invoices" in issued:
        api.ok("PATCH /api/v1/namespaces/invoices", {"floor": 10**17 * len(issued["invoices"])})
    if "orders.us" in issued:
        api.ok("PATCH /api/v1/namespaces/orders.us", {"max": 2**61 + len(issued["orders.us"])})
        # A repair pauses this namespace.
        api.ok("POST /api/v1/namespaces", {"name": "pins", "max": 999_999})
    if api.has("/api/v1/patterns"):
        issue_other_kinds(api, issued)
    if api.knows("CreatePatternRequest", receipts := {"pattern": "receipts.*", "compact": True}):
        api.ok("POST /api/v1/patterns", receipts)
        # A repair pauses a compact namespace.
        api.ok("PATCH /api/v1/patterns/receipts.*", {"resume": True, "highest_ids": {"receipts.a": 7}})
        api.ok("POST /api/v1/ids", {"namespace": "receipts.a", "count": 3})
    if api.knows("UpdatePoolRequest", resume := {"resume": True}):
        # After a repair, the pools make services wait.
        for pool in api.ok("GET /api/v1/pools")["pools"]:
            api.ok(f"PATCH /api/v1/pools/{pool['name']}", resume)
    if api.knows("UpdateNamespaceRequest", retire := {"retired": True}):
        name = f"former-{len(issued['tickets'])}"
        api.ok("POST /api/v1/namespaces", {"name": name})
        api.ok(f"PATCH /api/v1/namespaces/{name}", retire)
    if api.has("/api/v1/workers"):
        lease = api.ok("POST /api/v1/workers", {})["lease"]
        api.ok(f"PATCH /api/v1/workers/{lease}", {"duration_s": 900})
        api.ok(f"DELETE /api/v1/workers/{api.ok('POST /api/v1/workers', {})['lease']}")
    if api.has("/api/v1/pools"):
        # Each call makes the epoch earlier, and leases from the pool of the first.
        epoch = 1_420_070_400_000 - len(issued["tickets"]) * 10**10
        api.ok("PATCH /api/v1/pools/snowflake", {"first": 128, "size": 128, "epoch_ms": epoch})
        api.ok("POST /api/v1/pools", {"name": "billing", "first": 16, "size": 16})
        if api.knows("UpdatePoolRequest", resume):
            api.ok("PATCH /api/v1/pools/billing", resume)
        lease = api.ok("POST /api/v1/workers", {"pool": "billing"})["lease"]
        api.ok(f"PATCH /api/v1/workers/{lease}", {"duration_s": 900})
        api.ok(f"DELETE /api/v1/workers/{lease}")


class Interview:
    """Asks a node about its data. Only those parts of the answers are kept that don't depend on the time."""

    def __init__(self, api: Api) -> None:
        self.api = api
        self.exchanges: list[Json] = []

    def ask(
        self,
        request: str,
        keep: Callable[[Json], Json] = lambda body: body,
        body: Json | None = None,
        key: str | None = ADMIN_KEY,
        **headers: str,
    ) -> Any:
        exchange = self.api.send(request, body, key, **headers)
        answer = exchange["answer"]
        complete = answer.get("body")
        if complete is not None:
            answer["body"] = keep(complete) if answer["status"] < 400 else pick(complete, "type")
        self.exchanges.append(exchange)
        return complete

    def ask_for_codes(self, query: str, key: str = ADMIN_KEY) -> None:
        self.ask(f"GET /api/v1/links{query}", lambda page: {"links": [pick(x, "code") for x in page["links"]]}, key=key)

    def about_keys(self, names: list[str]) -> None:
        self.ask("GET /api/v1/keys")
        for name in names:
            self.ask_for_codes("", key_of(name))
            for path in ["namespaces/orders", "namespaces/tickets", "keys"]:
                self.ask(f"GET /api/v1/{path}", lambda _: {}, key=key_of(name))

    def about_ids(self, issued: dict[str, list[int]]) -> None:
        self.ask("GET /api/v1/cluster", lambda cluster: pick(cluster, "cluster_id", "voters", "audit_violations"))
        if self.api.has("/api/v1/pools"):
            lasting = ["name", "first", "size", "epoch_ms"]
            self.ask("GET /api/v1/pools", lambda body: {"pools": [pick(pool, *lasting) for pool in body["pools"]]})
            self.ask("GET /api/v1/ids/1020616769536020487?namespace=snowflake")
        if self.api.has("/api/v1/patterns"):
            # Unpacked data is a copy, in which a pattern skips ahead or is paused.
            self.ask(
                "GET /api/v1/patterns", lambda it: {"patterns": [without(x, "floor", "paused") for x in it["patterns"]]}
            )
            self.ask("GET /api/v1/namespaces/parcels", lambda it: pick(it, "kind", "period", "digits", "time_zone"))
            # The counters stay the same only if the key does.
            self.ask("POST /api/v1/namespaces/bookings/counters", body={"ids": [10**17, 10**18 - 1]})
        for name, ids in issued.items():
            # An unpacked directory is a copy, so IDs skip ahead.
            self.ask(f"GET /api/v1/namespaces/{name}", lambda namespace: without(namespace, "floor", "left"))
            for number in ids[::3]:
                self.ask(f"GET /api/v1/ids/{number}?namespace={name}", lambda origin: without(origin, "before"))

    def about_clicks(self, links: list[Json]) -> None:
        for link in (link for link in links if link.get("domain") != SHORT_DOMAIN):
            path = f"GET /api/v1/links/{quote(link['code'], safe='')}/stats"
            days = self.ask(path, lambda stats: without(stats, "days"))["days"]
            # `days` ends today, so later runs need `until`.
            for day in days:
                period = f"?days=1&until={day['day']}&interval=day"
                if self.api.has("/api/v1/stats"):
                    self.ask(path + period, lambda stats: pick(stats, "period"))
                else:
                    answer = {"status": 200, "body": {"period": {"people": day["clicks"]}}}
                    self.exchanges.append(self.exchanges[-1] | {"request": path + period, "answer": answer})
        if self.api.has("/api/v1/stats"):
            period = f"?days=2&until={datetime.now(UTC).date()}"
            for path in [f"{period}&owner=all", period, f"{period}&tag=sale", f"/missing{period}"]:
                is_own = "all" not in path and "missing" not in path
                self.ask(f"GET /api/v1/stats{path}", key=key_of("alice") if is_own else ADMIN_KEY)
            self.ask_for_codes("?owner=all&sort=clicks")
        if self.api.has_top_links():
            self.ask(BUSY_TAG)

    def about_visits(self, links: list[Json]) -> None:
        names = [name for x in links for name in [x["code"], x.get("drawn_code"), *x.get("former_codes", [])] if name]
        for name in [*names, "limited", "limited", "deleted", "deleted-name", "no-such-link"]:
            self.ask(f"GET /{quote(name)}", key=None, user_agent=COMPUTER)
        if "protected" in names:
            self.ask("GET /protected", key=None, x_link_password=PASSWORD)
            self.ask("GET /protected", key=None, x_link_password="another")
            self.ask("GET /manual/install?page=2", key=None)
            self.ask("GET /get-app", key=None, user_agent=PHONE)
            self.ask("GET /get-app", key=None, accept_language="de-AT")

    def about_working_together(self, links: list[Json]) -> None:
        for path in ["short-domains", "links/changed/history", "links/handed-over/history"]:
            self.ask(f"GET /api/v1/{path}")
        for name in ["both", *(link["code"] for link in links if link.get("domain") == SHORT_DOMAIN)]:
            self.ask(f"GET /{name}", key=None, user_agent=COMPUTER, host=SHORT_DOMAIN)
        self.ask("POST /api/v1/links/binned/restore")
        if self.api.has_top_links():
            self.api.browse("/login", {"key": ADMIN_KEY})
            shared = re.findall(r"/ui/shared/\w+", self.api.browse("/ui/statistics?tag=shared"))[0]
            self.ask(f"GET {shared}", key=None)
        self.api.browse("/login", PERSON)
        sign_in = {"request": "POST /login", "headers": FORM, "body": urlencode(PERSON), "answer": {"status": 303}}
        self.exchanges.append(sign_in)

    def about_everything(self, keys: list[str], issued: dict[str, list[int]]) -> Json:
        """Requests that change something come last. Visits do too: they are counted a moment later."""
        self.about_keys(keys)
        self.about_ids(issued)
        links = self.ask("GET /api/v1/links?owner=all")["links"]
        for query in ["?tag=sale", "?q=sommer", "?q=example.com%2Fplain"]:
            self.ask_for_codes(query, key_of("alice"))
        for path in ["/api/v1/domains", "/api/v1/reports", "/api/v1/audit"]:
            if self.api.has(path):
                self.ask(f"GET {path}")
        self.about_clicks(links)
        self.about_visits(links)
        if self.api.has("/api/v1/bin"):
            self.about_working_together(links)
        self.ask("POST /api/v1/links", body={"url": "https://example.com/plain"}, key=key_of("alice"))
        for name in ["summer1", "my-link_2026", "deleted", "deleted-name"]:
            self.ask("POST /api/v1/links", body={"url": "https://example.com/", "alias": name}, key=key_of("bob"))
        return {"exchanges": self.exchanges, "highest_ids": {name: max(ids) for name, ids in issued.items() if ids}}
