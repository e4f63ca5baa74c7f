"""IDs over HTTPS next to nginx with TLS, and what happens to a group when all its clients reconnect at once."""

import json
import resource
import socket
import ssl
from contextlib import ExitStack, suppress
from pathlib import Path
from time import monotonic, sleep

from load import Contender, alternate, wrk
from ordered import IdServer
from report import Report, figure, ratios
from servers import STARTED_WITHIN, Failed, Server, answers, ask, free_port, run

CLIENTS = 2000


class Nginx(Server):
    """Ends TLS in front of a member, and keeps its connections to the member open."""

    def __init__(self, work: Path, member_port: int) -> None:
        self.port: int = free_port()
        paths = "".join(f"{kind}_temp_path tmp;" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (work / "nginx.conf").write_text(
            f"""daemon off; master_process off; pid pid; events {{}}
            http {{
              access_log off; keepalive_requests 100000000; {paths}
              upstream member {{ server 127.0.0.1:{member_port}; keepalive 128; keepalive_requests 100000000; }}
              server {{
                listen 127.0.0.1:{self.port} ssl;
                ssl_protocols TLSv1.3; ssl_certificate tls.crt; ssl_certificate_key tls.key;
                location / {{ proxy_pass http://member; proxy_http_version 1.1; proxy_set_header Connection ""; }}
              }}
            }}"""
        )
        super().__init__(work, "nginx", ["nginx", "-p", work, "-c", "nginx.conf", "-e", "stderr"])

    def is_ready(self) -> bool:
        return bool(answers(self.port))


def start_members(stack: ExitStack, work: Path, stint: Path) -> list[tuple[IdServer, int]]:
    """Returns each member with its HTTPS port. The key is RSA, whose handshakes cost the most."""
    files = {"STINT_HTTPS__CERT": str(work / "tls.crt"), "STINT_HTTPS__KEY": str(work / "tls.key")}
    create = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=bench"]
    run([*create, "-out", work / "tls.crt", "-keyout", work / "tls.key"])
    peers = {number: f"127.0.0.1:{free_port()}" for number in (1, 2, 3)}
    named = ",".join(f"{number}={peer}" for number, peer in peers.items())
    members = []
    for number, peer in peers.items():
        command = [stint, "allocator", "--serve-ids", "--bootstrap", "--node-id", number, "--peers", named]
        command += ["--listen", peer, "--data-dir", work / str(number)]
        port = free_port()
        member = IdServer(work, f"allocator-{number}", command, STINT_HTTPS__LISTEN=f"127.0.0.1:{port}", **files)
        members.append((stack.enter_context(member), port))
    deadline = monotonic() + STARTED_WITHIN
    while ask(member.http_port, "POST", "/api/v1/namespaces", '{"name": "orders"}')[0] not in (200, 201):
        if monotonic() > deadline:
            raise Failed("the allocators have no leader")
        sleep(0.1)
    return members


def client_hello() -> bytes:
    sent = ssl.MemoryBIO()
    client = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_bio(ssl.MemoryBIO(), sent, server_hostname="bench")
    with suppress(ssl.SSLWantReadError):
        client.do_handshake()
    return sent.read()


def reconnect(port: int) -> float:
    """Returns the milliseconds until all clients have their signed answer. They do no cryptography, so that their
    requests arrive together, as from many machines."""
    hello = client_hello()
    with ExitStack() as stack:
        clients = [stack.enter_context(socket.create_connection(("127.0.0.1", port), 60)) for _ in range(CLIENTS)]
        began = monotonic()
        for client in clients:
            client.sendall(hello)
        if any(client.recv(1) != hello[:1] for client in clients):
            raise Failed("a handshake was refused")
        return (monotonic() - began) * 1000


def measure(work: Path, stint: Path, rounds: int, seconds: int, report: Report) -> None:
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    with ExitStack() as stack:
        members = start_members(stack, work, stint)
        member, https_port = members[0]
        nginx = stack.enter_context(Nginx(work, member.http_port))

        def ids(scheme: str, port: int, *servers: Server) -> Contender:
            path = "/api/v1/namespaces/orders/next"
            return Contender(lambda time: wrk(port, "next", time, path=path, scheme=scheme), list(servers))

        def status(field: str) -> int:
            return int(json.loads(ask(member.http_port, "GET", "/api/v1/cluster")[1])[field])

        ways = {
            "plain HTTP": ids("http", member.http_port, member),
            "HTTPS": ids("https", https_port, member),
            "nginx with TLS, including the member": ids("https", nginx.port, member, nginx),
        }
        costs = [[sum(it.cpu.values()) for it in way] for way in alternate(rounds, seconds, *ways.values())]
        for name, cost in zip(ways, costs):
            report.add("https", f"CPU for one ID over {name}", figure(cost, " µs"))
        report.add("https", "HTTPS as a ratio to nginx with TLS", figure(ratios(costs[1], costs[2])))
        term = status("term")
        times = [reconnect(members[status("leader") - 1][1]) for _ in range(rounds)]
        report.add("https", f"{CLIENTS:,} handshakes at once with the leader", figure(times, " ms"))
        report.add("https", "elections during these handshakes", str(status("term") - term))
