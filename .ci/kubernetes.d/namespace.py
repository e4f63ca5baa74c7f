"""What an operator does in one namespace of the cluster."""

import json
from contextlib import suppress

from cluster import Cluster
from steps import CHART, WITHIN, Failed, Json, eventually

# So that all scenarios fit on two cores.
CPU_REQUEST = "50m"


class Namespace:
    """A namespace that enforces the level `restricted`. `values` are those of the release `stint` in it."""

    def __init__(self, cluster: Cluster, name: str) -> None:
        self.cluster = cluster
        self.name = name
        repository, tag = cluster.image.rsplit(":", 1)
        resources = {"requests": {"cpu": CPU_REQUEST}}
        self.values: Json = {
            "image": {"repository": repository, "tag": tag},
            "allocators": {"resources": resources, "separateMachines": cluster.has_three_machines},
            "nodes": {"resources": resources, "replicas": 1},
        }

    def create(self) -> None:
        metadata = {"name": self.name, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}
        self.kubectl("create -f -", json.dumps({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}))
        eventually("the account that pods need", lambda: self.get("serviceaccount/default"))

    def kubectl(self, line: str, stdin: str = "") -> str:
        return self.cluster.kubectl("--namespace", self.name, *line.split(), stdin=stdin)

    def execute(self, pod: str, *command: str, stdin: str = "") -> str:
        flags = ["--namespace", self.name, "--quiet", "--stdin"]
        return self.cluster.kubectl("exec", *flags, pod, "--", *command, stdin=stdin)

    def get(self, name: str) -> Json:
        return json.loads(self.kubectl(f"get {name} -o json"))

    def apply(self, *objects: Json) -> None:
        self.kubectl("apply -f -", json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))

    def secret(self, name: str, data: dict[str, str]) -> None:
        self.apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": data})

    def delete(self, objects: str) -> None:
        """Deletes objects, and waits until they are gone. kubectl itself can wait for ever if a StatefulSet quickly
        creates a pod with the same name."""

        def uids() -> set[str]:
            return set(self.kubectl(f"get {objects} --ignore-not-found -o jsonpath={{..metadata.uid}}").split())

        old = uids()
        self.kubectl(f"delete {objects} --ignore-not-found --wait=false")
        eventually(f"{objects} to be deleted", lambda: old.isdisjoint(uids()))

    def helm(self, command: str, *flags: str) -> str:
        chart = [] if command == "uninstall" else [str(CHART), "--values=-"]
        # Twice the time, because pods that start before their database wait longer after each attempt.
        arguments = [command, "stint", *chart, "--namespace", self.name, f"--timeout={2 * WITHIN}s", *flags]
        return self.cluster.helm(*arguments, stdin=json.dumps(self.values))

    def sync(self) -> None:
        """Applies the chart as Argo CD does: rendered without the cluster, and always as a first installation."""
        self.kubectl("apply -f -", self.helm("template"))

    def pods(self, command: str) -> list[Json]:
        """The pods that run `stint COMMAND`, including those that are starting or stopping."""
        return [pod for pod in self.get("pods")["items"] if command in pod["spec"]["containers"][0].get("args", [])]

    def address(self, pod: str) -> str:
        return eventually(f"the address of {pod}", lambda: self.kubectl(f"get pod/{pod} -o jsonpath={{.status.podIP}}"))

    def node_address(self) -> str:
        """The IP address of the only node. The Service doesn't lead to it while it isn't ready."""
        (pod,) = eventually("one node", lambda: pods if len(pods := self.pods("serve")) == 1 else None)
        return self.address(pod["metadata"]["name"])

    def stint_cluster(self, line: str, pod: str = "deployment/stint") -> str:
        """Repeats `stint cluster …` while there is no leader, or a member can't be reached yet."""
        (output,) = eventually(line, lambda: [self.execute(pod, "stint", "cluster", *line.split())])
        return output

    def wait_for_rollout(self, workload: str) -> None:
        self.kubectl(f"rollout status --timeout={WITHIN}s {workload}")

    def wait_until_ready(self, allocators: str = "stint-allocator") -> None:
        self.wait_for_rollout(f"statefulset/{allocators}")
        self.wait_for_rollout("deployment/stint")
        eventually("old pods to stop", lambda: not self.kubectl("get pods -o jsonpath={..deletionTimestamp}"))
        eventually("a healthy group", lambda: "\nhealthy: " in self.stint_cluster("status"))

    def describe(self) -> str:
        """The pods, their last log lines, and the warnings. A pod that isn't admitted shows only in those."""
        parts = [self.kubectl("get pods,pvc"), self.kubectl("get events --field-selector type=Warning")]
        for pod in self.kubectl("get pods -o name").split():
            with suppress(Failed):
                parts.append(self.kubectl(f"logs {pod} --all-containers --prefix --ignore-errors --tail=10"))
        return "\n".join(parts)
