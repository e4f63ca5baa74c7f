"""A client of Stint in a pod, so that its requests pass the cluster's DNS and Services. It notices repeated IDs."""

import json
import re
import secrets

from fixtures import container, start_pod
from namespace import Namespace
from steps import Json, eventually, expect

ADMIN_KEY = secrets.token_hex(16)
KEYS = {
    "operator": ["--scopes=admin"],
    "shop": ["--scopes=ids", "--namespaces=orders"],
    "billing": ["--scopes=ids"],
}
# These send their input to the host $1 and the port $2, and print the answer. $3 is the certificate of an authority.
# The image of Postgres has no curl, but with it the test needs no third image.
TCP = 'exec 3<>"/dev/tcp/$1/$2" && cat >&3 && cat <&3'
TLS = """echo "$3" >/tmp/ca.crt && openssl s_client -quiet -ignore_unexpected_eof -connect "$1:$2" \
    -CAfile /tmp/ca.crt -verify_hostname "$1" -verify_return_error"""


class Client:
    def __init__(self, space: Namespace) -> None:
        self.space = space
        self.issued: set[int] = set()
        create = ["stint", "keys", "create"]
        keys = [
            container(name, space.cluster.image, *create, f"--name={name}", f"--file=/tmp/{name}", *flags)
            for name, flags in KEYS.items()
        ]
        start_pod(space, container("client", space.cluster.postgres_image, "sleep", "infinity"), *keys)

    def key(self, name: str) -> tuple[str, Json]:
        """One of `KEYS`, and its line for the key file."""
        (key,) = re.findall(r"(?m)^stint_\S+$", self.space.kubectl(f"logs client -c {name}"))
        return key, json.loads(self.space.execute("client", "cat", f"/tmp/{name}"))

    def send(self, host: str, port: int, text: str, authority: str = "") -> str:
        command = ["timeout", "15", "bash", "-c", TLS if authority else TCP, "client", host, str(port), authority]
        answer = self.space.execute("client", *command, stdin=text)
        expect(answer, f"no answer from {host}:{port}")
        return answer

    def request(self, host: str, port: int, path: str, body: str = "", key: str = "") -> tuple[int, str]:
        """Waits until the host answers. Returns the status, and the target of a redirect or else the body."""
        # Answers in HTTP/1.0 have no chunks, and end with the connection.
        lines = [f"{'POST' if body else 'GET'} {path} HTTP/1.0", f"Host: {host}"]
        if body:
            lines += [f"X-Api-Key: {key}", "Content-Type: application/json", f"Content-Length: {len(body)}"]
        answer = eventually(f"{host}:{port}{path}", lambda: self.send(host, port, "\r\n".join([*lines, "", body])))
        head, _, text = answer.partition("\n\n")
        status = int(head.split()[1])
        return status, re.findall("(?mi)^location: (.*)", head)[0] if status == 302 else text

    def post(self, path: str, body: Json, key: str = ADMIN_KEY, *, direct: bool = False) -> tuple[int, Json]:
        """Asks the Service, or with `direct` the node itself, which need not be ready."""
        host, port = (self.space.node_address(), 8080) if direct else ("stint", 80)
        status, text = self.request(host, port, f"/api/v1/{path}", json.dumps(body), key)
        return status, json.loads(text)

    def create(self, path: str, body: Json, key: str = ADMIN_KEY, *, direct: bool = False) -> Json:
        """Repeats a request while the answer is 503, as clients do."""

        def attempt() -> tuple[int, Json]:
            status, answer = self.post(path, body, key, direct=direct)
            expect(status != 503, str(answer))
            return status, answer

        status, answer = eventually(path, attempt)
        expect(status in (200, 201), f"{path}: {answer}")
        return answer

    def take_ids(self, key: str = ADMIN_KEY) -> list[int]:
        return self.note(self.create("ids", {"namespace": "orders", "count": 3}, key)["ids"])

    def incr(self, key: str, service: str = "stint", authority: str = "") -> None:
        """Gets an ID through the Redis port."""
        text = ""
        for words in [["AUTH", key], ["INCR", "orders"], ["QUIT"]]:
            text += f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)

        def attempt() -> str:
            answers = self.send(service, 6379, text, authority)
            expect("-LOADING" not in answers, answers)
            return answers

        answers = eventually("INCR", attempt)
        ids = [int(number) for number in re.findall(r"(?m)^:(\d+)$", answers)]
        expect(ids, f"INCR: {answers}")
        self.note(ids)

    def note(self, ids: list[int]) -> list[int]:
        expect(self.issued.isdisjoint(ids), f"issued twice: {ids}")
        self.issued.update(ids)
        return ids
