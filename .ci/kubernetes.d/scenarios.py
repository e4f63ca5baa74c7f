"""Installs Stint in four ways, and follows the steps in compose/kubernetes/README.md and manifests.md."""

import json
import secrets
from collections.abc import Callable
from pathlib import Path

import yaml
from kubelet import request
from namespace import ADMIN_KEY, RESTORE, Namespace
from rendering import CHART, ROOT, expect
from servers import Json, certificate, eventually, run

ORDERS = {"name": "orders"}
# CloudNativePG's Secret names the Service of the primary like this.
POSTGRES = "db-rw.shortener:5432"


def new_key(space: Namespace, name: str, *flags: str) -> tuple[str, Json]:
    """A new API key, and its line in the key file."""
    file = space.kubelet.work / f"{space.name}.{name}.jsonl"
    key = run(space.kubelet.program, "keys", "create", "--file", file, "--name", name, *flags, env={})
    return key.strip(), json.loads(file.read_text())


def restore(space: Namespace, apply: Callable[[], object]) -> None:
    """Founds a new group on purpose. The last step, removing `repairIds`, is left out."""
    space.values["nodes"]["replicas"] = 0
    apply()
    eventually("all nodes to stop", lambda: not space.pods("serve"))
    space.kubectl("delete configmap stint-group")
    space.delete("pvc,pods -l stint/release=stint,app.kubernetes.io/component=allocator")
    space.values["nodes"] |= {"replicas": 1, "repairIds": True}
    apply()


def ids_only(space: Namespace) -> None:
    """ID-only nodes, applied as Argo CD does it."""
    admin, admin_line = new_key(space, "operator", "--scopes", "admin")
    key, line = new_key(space, "shop", "--scopes", "ids", "--namespaces", "orders")
    space.secret("stint", {"STINT_CLUSTER_SECRET": secrets.token_hex(16)})
    space.values |= {"mode": "ids-only", "keys": [admin_line, line], "ids": {"warm": ["orders"]}}
    space.values |= {"redisPort": {"enabled": True}}
    space.sync()
    readiness = f"http://{space.node().address}:9464/readyz"
    eventually("the node to wait for its warm namespace", lambda: "orders" in request(readiness)[1])
    expect(space.post("namespaces", ORDERS, key)[0] == 403, "a service's key can create namespaces")
    space.create("namespaces", ORDERS, admin)
    space.wait_until_ready()
    expect(space.take_ids(key) == [1, 2, 3], "the first IDs aren't 1, 2 and 3")
    space.incr(key)

    before = space.kubectl("get statefulsets,deployments -o jsonpath={..generation}")
    space.values["keys"].append(new_key(space, "billing", "--scopes", "ids")[1])
    space.sync()
    after = space.kubectl("get statefulsets,deployments -o jsonpath={..generation}")
    expect(before == after, "applying again, with a new key, restarts pods")
    space.delete("pods")
    space.wait_until_ready()
    space.take_ids(key)

    # One volume is lost.
    space.change_members("remove", "1")
    space.values["allocators"]["members"] = [4, 2, 3]
    space.sync()
    space.delete("pvc/data-stint-allocator-1 pod/stint-allocator-1")
    space.change_members("add", "4=stint-allocator-1.stint-allocator:7101")
    space.wait_until_ready()
    space.take_ids(key)

    space.lose_everything()
    space.sync()
    space.expect_no_group()
    expect(space.post("namespaces", ORDERS, admin)[0] == 503, "a namespace can be created without the group")
    restore(space, space.sync)
    space.create("namespaces", ORDERS, admin)
    highest = max(space.issued)
    expect(space.take_ids(key)[0] > highest, "the new group doesn't continue above the old one")

    # A node that is late can't overwrite the record of another group.
    record = space.get("configmap/stint-group")
    space.values["allocators"]["clusterId"] = record["data"]["STINT_CLUSTER__ID"]
    space.kubectl("replace --force -f -", json.dumps(record | {"data": {"STINT_CLUSTER__ID": "0" * 32}}))
    error = space.node().run_init_container()
    expect("does it record another group?" in error, f"the record was overwritten: {error}")

    # With the ID in the values, the record isn't needed, as in a new cluster.
    space.values["nodes"]["repairIds"] = False
    space.kubectl("delete configmap/stint-group statefulset/stint-allocator deployment/stint")
    space.lose_everything()
    space.sync()
    space.expect_no_group()
    expect(space.post("namespaces", ORDERS, admin)[0] == 503, "a namespace can be created without the group")


def three_pods(space: Namespace) -> None:
    """Allocators that serve IDs themselves."""
    key, line = new_key(space, "shop", "--scopes", "ids", "--namespaces", "orders")
    space.secret("stint", {"STINT_CLUSTER_SECRET": secrets.token_hex(16), "STINT_ADMIN_KEY": ADMIN_KEY})
    space.values |= {"mode": "ids-only", "keys": [line], "redisPort": {"enabled": True}, "nodes": {}}
    space.values["allocators"] = {"serveIds": True, "settings": {"STINT_HTTP__DRAIN_DELAY": "0s"}}
    rollout = "rollout status --timeout=90s statefulset/stint-allocator"
    space.sync()
    space.kubectl(rollout)
    status = space.node().execute("cluster", "status", "--json", "--allocators=stint-allocator-1.stint-allocator:7101")
    space.values["allocators"]["clusterId"] = json.loads(status)["cluster_id"]
    space.sync()
    space.kubectl(rollout)
    space.create("namespaces", ORDERS)
    expect(space.take_ids(key) == [1, 2, 3], "the first IDs aren't 1, 2 and 3")
    space.incr(key)

    space.lose_everything()
    space.sync()
    space.expect_no_group()


def shortener(space: Namespace) -> None:
    """Shorteners, installed by Helm, as Flux does it."""
    work, uri = space.kubelet.work, f"postgresql://app:secret@{POSTGRES}/app"
    certificate(work / "redis", "127.0.0.1")
    space.secret("redis", {name: (work / "redis" / name).read_text() for name in ["tls.crt", "tls.key"]})
    space.secret("db-app", {"uri": uri})
    space.secret("db-ca", {name: (work / "postgres" / name).read_text() for name in ["ca.crt", "ca.key"]})
    generated = {name: secrets.token_hex(16) for name in ["STINT_CLUSTER_SECRET", "STINT_CODE_KEY"]}
    space.secret("stint", generated | {"STINT_ADMIN_KEY": ADMIN_KEY, "DATABASE_URL": uri})
    space.values |= yaml.safe_load(Path(__file__).with_name("shortener.yaml").read_text())
    space.values |= {"redisPort": {"enabled": True, "tlsSecret": "redis"}}
    # Both record the group at the same time.
    space.values["nodes"]["replicas"] = 2
    space.helm("install", "--wait", "--wait-for-jobs", "--timeout=90s")
    codes = [create_link(space, 0)]
    space.create("namespaces", ORDERS)
    space.incr(ADMIN_KEY, work / "redis/ca.crt")
    check_monitoring(space)

    # A new version, with Postgres from an address.
    space.values["nodes"]["replicas"] = 1
    space.values |= {"image": {"repository": "stint", "tag": "next"}, "database": {}}
    space.helm("upgrade", "--wait", "--wait-for-jobs", "--timeout=90s")
    space.wait_until_ready()
    codes.append(create_link(space, 1))
    space.take_ids(ADMIN_KEY)

    # Flux does this after a failed installation.
    space.helm("uninstall")
    space.lose_everything()
    space.helm("install")
    space.expect_no_group()
    eventually("a redirect without allocators", lambda: redirects(space, 0, codes[0]))
    restore(space, lambda: space.helm("upgrade"))
    codes.append(create_link(space, 2))
    expect(all(redirects(space, *link) for link in enumerate(codes)), f"wrong links: {codes}")


def create_link(space: Namespace, number: int) -> str:
    link = space.create("links", {"url": f"https://example.com/{number}"})
    expect(link["short_url"] == f"https://sho.rt/{link['code']}", f"a wrong short URL: {link}")
    return str(link["code"])


def redirects(space: Namespace, number: int, code: str) -> bool:
    return request(f"http://{space.node().address}:8080/{code}") == (302, f"https://example.com/{number}")


def check_monitoring(space: Namespace) -> None:
    """Checks the Ingress and what Prometheus and Grafana get, as the API server has stored them."""
    (rule,) = space.get("ingress/stint")["spec"]["rules"]
    backend = rule["http"]["paths"][0]["backend"]["service"]
    ports = [port["name"] for port in space.get(f"service/{backend['name']}")["spec"]["ports"]]
    expect(rule["host"] == "sho.rt" and backend["port"]["name"] in ports, f"a wrong Ingress: {rule}")
    expect("admin" not in ports, "the admin port is in the Service for clients")

    monitor, jobs = space.get("servicemonitor/stint")["spec"], {}
    selector = [f"{name}={value}" for name, value in monitor["selector"]["matchLabels"].items()]
    selector += [exists["key"] for exists in monitor["selector"]["matchExpressions"]]
    for service in space.get(f"services -l {','.join(selector)}")["items"]:
        (port,) = (p["targetPort"] for p in service["spec"]["ports"] if p["name"] == monitor["endpoints"][0]["port"])
        pods = space.pods("serve") + space.pods("allocator")
        pods = [pod for pod in pods if service["spec"]["selector"].items() <= pod.metadata["labels"].items()]
        scraped = [pod for pod in pods if "stint_build_info" in request(f"http://{pod.address}:{port}/metrics")[1]]
        jobs[service["metadata"]["labels"][monitor["jobLabel"]]] = len(scraped)
    expect(jobs == {"stint-allocator": 3, "stint-shortener": 2}, f"wrong targets: {jobs}")

    files = [yaml.safe_load(file.read_text()) for file in sorted(ROOT.glob("dashboards/rules/*.yml"))]
    groups = [group for file in files for group in file["groups"]]
    expect(space.get("prometheusrule/stint")["spec"]["groups"] == groups, "the rules differ from dashboards/rules")
    dashboards = {f"stint-{file.name}": file.read_text() for file in ROOT.glob("dashboards/*.json")}
    expect(space.get("configmap/stint-dashboards")["data"] == dashboards, "the dashboards differ from dashboards/")


def manifests(space: Namespace) -> None:
    """The plain manifests, where someone has forgotten to remove `--bootstrap`."""
    key, line = new_key(space, "shop", "--scopes", "ids")
    space.secret("stint", {"STINT_CLUSTER_SECRET": secrets.token_hex(16), "STINT_ADMIN_KEY": ADMIN_KEY})
    allocators, settings, nodes = (
        (CHART.parent / f"{name}.yaml").read_text() for name in ["allocators", "ids-only", "nodes"]
    )
    nodes = nodes.replace("replicas: 2", "replicas: 1")
    settings = settings.replace("  keys.jsonl: |\n", f"  keys.jsonl: |\n    {json.dumps(line)}\n")
    space.kubectl("apply -f -", "---\n".join([allocators.replace("#first: ", ""), settings, nodes]))
    space.wait_until_ready("allocator")
    group = json.loads(space.node().execute("cluster", "status", "--json"))["cluster_id"]
    space.kubectl(f"create configmap stint-group --from-literal=STINT_CLUSTER__ID={group}")
    space.create("namespaces", ORDERS)
    expect(space.take_ids(key) == [1, 2, 3], "the first IDs aren't 1, 2 and 3")
    space.incr(key)
    space.lose_everything()
    eventually(
        "a refusal to found a group", lambda: any(RESTORE in pod.log.read_text() for pod in space.pods("allocator"))
    )
    expect(space.post("namespaces", ORDERS)[0] == 503, "a namespace can be created without the group")
