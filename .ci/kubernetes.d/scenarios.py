"""Installs Stint in four ways, and follows the steps in compose/kubernetes/README.md and manifests.md."""

import json
import secrets
from collections.abc import Callable
from functools import partial
from pathlib import Path

from client import ADMIN_KEY, Client
from fixtures import certificates, create_database
from monitoring import check_monitoring
from namespace import CPU_REQUEST, Namespace
from steps import CHART, Json, documents, eventually, expect

ORDERS = {"name": "orders"}
# Selects the chart's objects, and not those of the client or the database.
RELEASE = "-l stint/release=stint"
# The end of the message of allocators that have lost their volumes.
RESTORE = "When a majority is lost"


def ids_only(space: Namespace, client: Client) -> None:
    """ID-only nodes, applied as Argo CD does it."""
    admin, admin_line = client.key("operator")
    key, line = client.key("shop")
    space.secret("stint", {"STINT_CLUSTER_SECRET": secrets.token_hex(16)})
    space.values |= {"mode": "ids-only", "keys": [admin_line, line], "ids": {"warm": ["orders"]}}
    space.values |= {"redisPort": {"enabled": True}}
    space.sync()
    node = space.node_address()
    eventually("the node to wait for its warm namespace", lambda: "orders" in client.request(node, 9464, "/readyz")[1])
    expect(client.post("namespaces", ORDERS, key, direct=True)[0] == 403, "a service's key can create namespaces")
    client.create("namespaces", ORDERS, admin, direct=True)
    space.wait_until_ready()
    expect_first_ids(client, key)
    client.incr(key)

    space.values["keys"].append(client.key("billing")[1])
    apply_again_and_restart(space, space.sync)
    client.take_ids(key)

    # One volume is lost.
    space.stint_cluster("remove 1")
    space.values["allocators"]["members"] = [4, 2, 3]
    space.sync()
    space.delete("pvc/data-stint-allocator-1 pod/stint-allocator-1")
    space.stint_cluster("add 4=stint-allocator-1.stint-allocator:7101")
    space.wait_until_ready()
    client.take_ids(key)

    # All volumes are lost.
    space.delete(f"pvc,pods {RELEASE}")
    space.sync()
    expect_no_group(space, client)
    expect_no_new_namespace(client, admin, direct=True)
    restore(space, space.sync)
    client.create("namespaces", ORDERS, admin, direct=True)
    highest = max(client.issued)
    expect(client.take_ids(key)[0] > highest, "the new group doesn't continue above the old one")
    group = space.get("configmap/stint-group")["data"]["STINT_CLUSTER__ID"]
    check_late_node(space)

    # With the ID in the values, the record isn't needed, as in a new cluster.
    space.values["allocators"]["clusterId"] = group
    space.values["nodes"]["repairIds"] = False
    space.kubectl("delete --cascade=foreground configmap/stint-group statefulset/stint-allocator deployment/stint")
    space.delete(f"pvc,pods {RELEASE}")
    space.sync()
    expect_no_group(space, client)
    expect_no_new_namespace(client, admin, direct=True)


def three_pods(space: Namespace, client: Client) -> None:
    """Allocators that serve IDs themselves."""
    key, line = client.key("shop")
    space.secret("stint", {"STINT_CLUSTER_SECRET": secrets.token_hex(16), "STINT_ADMIN_KEY": ADMIN_KEY})
    space.values |= {"mode": "ids-only", "keys": [line], "redisPort": {"enabled": True}, "nodes": {}}
    space.values["allocators"]["serveIds"] = True
    space.sync()
    space.wait_for_rollout("statefulset/stint-allocator")
    first = "stint-allocator-1"
    status = space.stint_cluster(f"status --json --allocators={first}.stint-allocator:7101", first)
    space.values["allocators"]["clusterId"] = json.loads(status)["cluster_id"]
    space.sync()
    space.wait_for_rollout("statefulset/stint-allocator")
    client.create("namespaces", ORDERS)
    expect_first_ids(client, key)
    client.incr(key)

    space.delete(f"pvc,pods {RELEASE}")
    space.sync()
    expect_no_group(space, client)


def shortener(space: Namespace, client: Client) -> None:
    """Shorteners, installed by Helm, as Flux does it."""
    tls = certificates("stint")
    space.secret("redis", {name: tls[name] for name in ["tls.crt", "tls.key"]})
    generated = {name: secrets.token_hex(16) for name in ["STINT_CLUSTER_SECRET", "STINT_CODE_KEY"]}
    space.secret("stint", generated | {"STINT_ADMIN_KEY": ADMIN_KEY, "DATABASE_URL": create_database(space)})
    space.values |= documents(Path(__file__).with_name("shortener.yaml").read_text())[0]
    space.values |= {"redisPort": {"enabled": True, "tlsSecret": "redis"}}
    for name in ["serviceMonitor", "rules"]:
        space.values["monitoring"][name]["enabled"] = space.cluster.has_monitoring
    # Both record the group at the same time.
    space.values["nodes"]["replicas"] = 2
    space.helm("install", "--wait", "--wait-for-jobs")
    links = [create_link(client), create_link(client, alias="hello")]
    expect(links[1]["code"] == "hello", f"the alias wasn't used: {links[1]}")
    client.create("namespaces", ORDERS)
    expect_first_ids(client, ADMIN_KEY)
    client.incr(ADMIN_KEY, authority=tls["ca.crt"])
    check_ingress(space)
    check_monitoring(space, client)
    apply_again_and_restart(space, lambda: space.helm("upgrade", "--wait"))
    client.take_ids()

    # A new version, with Postgres from an address.
    space.values["nodes"]["replicas"] = 1
    space.values["image"]["tag"] = space.cluster.next_tag
    space.values["database"] = {}
    space.helm("upgrade", "--wait", "--wait-for-jobs")
    space.wait_until_ready()
    links.append(create_link(client))
    client.take_ids()

    # All volumes of the allocators are lost. Neither an upgrade nor a new installation founds a group.
    space.delete(f"pvc,pods {RELEASE}")
    space.helm("upgrade")
    expect_no_group(space, client)
    # Flux does this after a failed installation.
    space.helm("uninstall")
    space.delete(f"pvc,pods {RELEASE}")
    space.helm("install")
    expect_no_group(space, client)
    eventually("redirects without allocators", lambda: all(redirects(client, link) for link in links))
    expect_no_new_namespace(client, ADMIN_KEY, direct=False)
    restore(space, lambda: space.helm("upgrade"))
    links.append(create_link(client))
    expect(all(redirects(client, link) for link in links), f"wrong links: {links}")


def manifests(space: Namespace, client: Client) -> None:
    """The plain manifests."""
    key, line = client.key("billing")
    space.secret("stint", {"STINT_CLUSTER_SECRET": secrets.token_hex(16), "STINT_ADMIN_KEY": ADMIN_KEY})
    text = "---\n".join((CHART.parent / f"{name}.yaml").read_text() for name in ["allocators", "ids-only", "nodes"])
    text = text.replace("replicas: 2", "replicas: 1")
    objects = documents(text.replace("  keys.jsonl: |\n", f"  keys.jsonl: |\n    {json.dumps(line)}\n"))
    for pod in (found["spec"]["template"]["spec"] for found in objects if "template" in found.get("spec", {})):
        pod["containers"][0]["image"] = space.cluster.image
        pod["containers"][0]["resources"]["requests"]["cpu"] = CPU_REQUEST
        if not space.cluster.has_three_machines:
            pod.pop("affinity", None)
    space.apply(*objects)
    space.stint_cluster("init --allocators=allocator-1.allocator:7101", "allocator-1")
    space.wait_until_ready("allocator")
    client.create("namespaces", ORDERS)
    expect_first_ids(client, key)
    client.incr(key, "stint-redis")

    space.delete("pvc,pods -l app!=client")
    wait_for_log(space, "-l app=allocator", "stint cluster init")
    expect_no_new_namespace(client, ADMIN_KEY, direct=True)


def apply_again_and_restart(space: Namespace, apply: Callable[[], object]) -> None:
    generations = "get statefulsets,deployments -o jsonpath={..generation}"
    before = space.kubectl(generations)
    apply()
    expect(space.kubectl(generations) == before, "applying again restarts pods")
    space.delete(f"pods {RELEASE}")
    space.wait_until_ready()


def restore(space: Namespace, apply: Callable[[], object]) -> None:
    """Founds a new group on purpose. The last step, removing `repairIds`, is left out."""
    space.values["nodes"]["replicas"] = 0
    apply()
    eventually("all nodes to stop", lambda: not space.pods("serve"))
    space.kubectl("delete configmap stint-group")
    # A kubelet keeps its copy of an immutable ConfigMap as long as one of its pods uses it.
    space.kubectl("scale statefulset/stint-allocator --replicas=0")
    space.delete(f"pvc,pods {RELEASE},app.kubernetes.io/component=allocator")
    space.kubectl("scale statefulset/stint-allocator --replicas=3")
    space.values["nodes"] |= {"replicas": 1, "repairIds": True}
    apply()


def check_late_node(space: Namespace) -> None:
    """A node that started before another group was recorded can't overwrite that record."""
    record = space.get("configmap/stint-group") | {"data": {"STINT_CLUSTER__ID": "0" * 32}}
    space.kubectl("replace --force -f -", json.dumps(record))
    spec = space.get("deployment/stint")["spec"]["template"]["spec"]
    (recorder,) = spec.pop("initContainers")
    recorder["env"] = [variable for variable in recorder["env"] if variable["name"] != "STINT_CLUSTER__ID"]
    spec |= {"containers": [recorder], "restartPolicy": "Never"}
    space.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "late"}, "spec": spec})
    wait_for_log(space, "late", "does it record another group?")


def check_ingress(space: Namespace) -> None:
    (rule,) = space.get("ingress/stint")["spec"]["rules"]
    backend = rule["http"]["paths"][0]["backend"]["service"]
    ports = [port["name"] for port in space.get(f"service/{backend['name']}")["spec"]["ports"]]
    expect(rule["host"] == "sho.rt" and backend["port"]["name"] in ports, f"a wrong Ingress: {rule}")
    expect("admin" not in ports, "the admin port is in the Service for clients")


def expect_no_group(space: Namespace, client: Client) -> None:
    """Checks that each allocator says what to do instead of founding a group."""

    def decision(address: str) -> int | None:
        status, text = client.request(address, 9464, "/readyz")
        return status if status == 200 or RESTORE in text else None

    for number in (1, 2, 3):
        pod = f"stint-allocator-{number}"
        status = eventually(f"{pod} to found a group or to refuse", partial(decision, space.address(pod)))
        expect(status == 503, "after the loss of all volumes, a group was founded")
        wait_for_log(space, pod, RESTORE)


def expect_no_new_namespace(client: Client, key: str, *, direct: bool) -> None:
    status, answer = client.post("namespaces", ORDERS, key, direct=direct)
    expect(status == 503, f"without the group, a new namespace gets {status}: {answer}")


def expect_first_ids(client: Client, key: str) -> None:
    ids = client.take_ids(key)
    expect(ids == [1, 2, 3], f"the first IDs are {ids}")


def wait_for_log(space: Namespace, pods: str, text: str) -> None:
    eventually(f"{text!r} in the log of {pods}", lambda: text in space.kubectl(f"logs {pods} --tail=-1"))


def create_link(client: Client, **fields: str) -> Json:
    url = f"https://example.com/{secrets.token_hex(8)}"
    link = client.create("links", {"url": url, **fields})
    expect(link["url"] == url and link["short_url"] == f"https://sho.rt/{link['code']}", f"a wrong link: {link}")
    return link


def redirects(client: Client, link: Json) -> bool:
    return client.request("stint", 80, f"/{link['code']}") == (302, link["url"])
