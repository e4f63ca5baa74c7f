"""What an operator and a client can do in one namespace of the cluster."""

import json
import secrets
import socket
import ssl
from functools import partial
from pathlib import Path

from kubelet import Kubelet, Pod, request
from rendering import CHART, expect
from servers import Json, eventually, run

ADMIN_KEY = secrets.token_hex(16)
# The end of the message of allocators that have lost their volumes.
RESTORE = "When a majority is lost"


class Namespace:
    """A namespace that enforces the level `restricted`. `values` are those of the release `stint` in it."""

    def __init__(self, kubelet: Kubelet, name: str) -> None:
        self.kubelet, self.api, self.name = kubelet, kubelet.api, name
        self.values: Json = {"image": {"repository": "stint"}, "allocators": {}}
        self.values["nodes"] = {"replicas": 1, "settings": {"STINT_HTTP__DRAIN_DELAY": "0s"}}
        self.issued: set[int] = set()
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        self.api.call("POST", "/api/v1/namespaces", {"metadata": {"name": name, "labels": labels}})

    def kubectl(self, line: str, stdin: str = "") -> str:
        return run("kubectl", "--namespace", self.name, *line.split(), stdin=stdin, env=self.api.environment)

    def delete(self, objects: str) -> None:
        """Deletes objects, and waits until they are gone. kubectl itself can wait for ever if a StatefulSet quickly
        creates a pod with the same name."""

        def uids() -> set[str]:
            return set(self.kubectl(f"get {objects} --ignore-not-found -o jsonpath={{..metadata.uid}}").split())

        old = uids()
        self.kubectl(f"delete {objects} --wait=false" + (" --all" if objects == "pods" else ""))
        eventually(f"{objects} to be deleted", lambda: old.isdisjoint(uids()))

    def helm(self, command: str, *flags: str) -> str:
        chart: list[str | Path] = [] if command == "uninstall" else [CHART, "--values=-"]
        arguments = [command, "stint", *chart, "--namespace", self.name, *flags]
        return run("helm", *arguments, stdin=json.dumps(self.values), env=self.api.environment)

    def sync(self) -> None:
        """Applies the chart as Argo CD does: rendered without the cluster, and always as a first installation."""
        self.kubectl("apply -f -", self.helm("template"))

    def get(self, name: str) -> Json:
        return json.loads(self.kubectl(f"get {name} -o json"))

    def secret(self, name: str, data: dict[str, str]) -> None:
        self.api.call(
            "POST", f"/api/v1/namespaces/{self.name}/secrets", {"metadata": {"name": name}, "stringData": data}
        )

    def pods(self, command: str) -> list[Pod]:
        """The pods that run `stint COMMAND`, ready or not."""
        pods = [pod for pod in list(self.kubelet.pods.values()) if pod.namespace == self.name and pod.thread.is_alive()]
        return [pod for pod in pods if pod.spec["containers"][0]["args"][0] == command]

    def node(self) -> Pod:
        """The newest pod that answers clients, once it listens."""
        command = "allocator" if self.values["allocators"].get("serveIds") else "serve"
        pod = eventually("a node", lambda: [pod for pod in self.pods(command) if not pod.stopping.is_set()])[-1]
        eventually(f"{pod.name} to listen", lambda: request(f"http://{pod.address}:9464/livez"))
        return pod

    def wait_until_ready(self, allocators: str = "stint-allocator") -> None:
        for workload in [f"statefulset/{allocators}", "deployment/stint"]:
            self.kubectl(f"rollout status --timeout=90s {workload}")
        eventually("old nodes to stop", lambda: not any(pod.stopping.is_set() for pod in self.pods("serve")))
        eventually("a healthy group", lambda: "\nhealthy: " in self.node().execute("cluster", "status"))

    def change_members(self, *arguments: str) -> None:
        """Repeats `stint cluster …` while there is no leader, or the new member can't be reached yet."""
        eventually(" ".join(arguments), lambda: self.node().execute("cluster", *arguments) is not None)

    def post(self, path: str, body: Json, key: str = ADMIN_KEY) -> tuple[int, Json]:
        status, text = request(f"http://{self.node().address}:8080/api/v1/{path}", json.dumps(body), key)
        return status, json.loads(text)

    def create(self, path: str, body: Json, key: str = ADMIN_KEY) -> Json:
        """Repeats a request while the answer is 503, as clients do."""
        status, answer = eventually(path, lambda: found if (found := self.post(path, body, key))[0] != 503 else None)
        expect(status in (200, 201), f"{path}: {answer}")
        return answer

    def take_ids(self, key: str) -> list[int]:
        return self.note(self.create("ids", {"namespace": "orders", "count": 3}, key)["ids"])

    def incr(self, key: str, authority: Path | None = None) -> None:
        """Gets an ID through the Redis port, at the port to which the Service leads."""
        node = self.node()
        services = [item["spec"] for item in self.get("services")["items"]]
        ((service, target),) = ((s, p["targetPort"]) for s in services for p in s["ports"] if p["port"] == 6379)
        expect(service["selector"].items() <= node.metadata["labels"].items(), "the Service doesn't select the nodes")
        (port,) = (port["containerPort"] for port in node.spec["containers"][0]["ports"] if port["name"] == target)
        connection = socket.create_connection((node.address, port), 15)
        if authority:
            trusted = ssl.create_default_context(cafile=authority)
            trusted.check_hostname, trusted.verify_flags = False, ssl.VERIFY_DEFAULT
            connection = trusted.wrap_socket(connection)
        with connection, connection.makefile() as answers:

            def ask(*words: str) -> str | None:
                connection.sendall(("*2\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)).encode())
                answer = answers.readline()
                return None if answer.startswith("-LOADING") else answer

            ask("AUTH", key)
            answer = eventually("INCR", lambda: ask("INCR", "orders"))
        expect(answer.startswith(":"), f"INCR: {answer}")
        self.note([int(answer[1:])])

    def note(self, ids: list[int]) -> list[int]:
        expect(self.issued.isdisjoint(ids), f"issued twice: {ids}")
        self.issued.update(ids)
        return ids

    def lose_everything(self) -> None:
        """Deletes all volumes and all pods."""
        self.kubectl("delete pvc --all --wait=false")
        self.delete("pods")

    def expect_no_group(self) -> None:
        """Checks that each allocator says what to do instead of founding a group."""
        for number in (1, 2, 3):
            url = f"http://{self.kubelet.address(self.name, f'stint-allocator-{number}')}:9464/readyz"
            status, text = eventually("an allocator", partial(decision, url))
            expect(status == 503, f"after the loss of all volumes, a group was founded: {text}")


def decision(url: str) -> tuple[int, str] | None:
    """The readiness of an allocator, once it belongs to a group or refuses to found one."""
    status, text = request(url)
    return (status, text) if status == 200 or RESTORE in text else None
