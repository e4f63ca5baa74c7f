"""The cluster under test. Every call of kubectl and Helm names it, so none uses the user's current context."""

import json
from dataclasses import dataclass
from functools import cached_property

from steps import run


@dataclass
class Cluster:
    """How to reach the cluster, which images it can run, and what is installed in it."""

    kubeconfig: str
    context: str
    image: str
    next_tag: str
    postgres_image: str

    def kubectl(self, *arguments: str, stdin: str = "") -> str:
        return run("kubectl", "--kubeconfig", self.kubeconfig, "--context", self.context, *arguments, stdin=stdin)

    def helm(self, *arguments: str, stdin: str = "") -> str:
        return run("helm", "--kubeconfig", self.kubeconfig, "--kube-context", self.context, *arguments, stdin=stdin)

    @cached_property
    def has_three_machines(self) -> bool:
        machines = json.loads(self.kubectl("get", "nodes", "--output=json"))["items"]
        return sum(not machine["spec"].get("taints") for machine in machines) >= 3

    @cached_property
    def has_cloudnative_pg(self) -> bool:
        return "postgresql.cnpg.io/v1" in self.kubectl("api-versions").split()

    @cached_property
    def has_monitoring(self) -> bool:
        return "monitoring.coreos.com/v1" in self.kubectl("api-versions").split()

    def gaps(self) -> list[str]:
        """What this cluster can't show."""
        present = {
            "fewer than three machines: allocators may share one": self.has_three_machines,
            "no CloudNativePG: one pod with Postgres stands in for it": self.has_cloudnative_pg,
            "no Prometheus Operator: its objects are only rendered": self.has_monitoring,
        }
        return [gap for gap, is_present in present.items() if not is_present]
