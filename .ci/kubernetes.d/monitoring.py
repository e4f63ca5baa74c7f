"""Checks what an installed shortener gives to Prometheus and Grafana."""

from client import Client
from namespace import Namespace
from steps import ROOT, Json, documents, eventually, expect


def check_monitoring(space: Namespace, client: Client) -> None:
    if not space.cluster.has_monitoring:
        # The chart installs this Service only with the ServiceMonitor.
        space.apply(rendered(space, "Service", "stint-admin"))
        eventually("the nodes behind stint-admin", lambda: targets(space, "stint-admin", "admin"))
    monitor = specification(space, "ServiceMonitor")
    selector = [f"{name}={value}" for name, value in monitor["selector"]["matchLabels"].items()]
    selector += [exists["key"] for exists in monitor["selector"]["matchExpressions"]]
    jobs = {}
    for service in space.get(f"services -l {','.join(selector)}")["items"]:
        found = targets(space, service["metadata"]["name"], monitor["endpoints"][0]["port"])
        scraped = [target for target in found if "stint_build_info" in client.request(*target, "/metrics")[1]]
        jobs[service["metadata"]["labels"][monitor["jobLabel"]]] = len(scraped)
    expect(jobs == {"stint-allocator": 3, "stint-shortener": 2}, f"wrong targets: {jobs}")

    files = sorted(ROOT.glob("dashboards/rules/*.yml"))
    groups = [group for file in files for group in documents(file.read_text())[0]["groups"]]
    expect(specification(space, "PrometheusRule")["groups"] == groups, "the rules differ from dashboards/rules")
    dashboards = {f"stint-{file.name}": file.read_text() for file in ROOT.glob("dashboards/*.json")}
    expect(space.get("configmap/stint-dashboards")["data"] == dashboards, "the dashboards differ from dashboards/")


def specification(space: Namespace, kind: str) -> Json:
    """An object of the Prometheus Operator as the cluster has stored it, or as it is rendered if the cluster can't."""
    if space.cluster.has_monitoring:
        return space.get(f"{kind}/stint")["spec"]
    return rendered(space, kind, "stint")["spec"]


def rendered(space: Namespace, kind: str, name: str) -> Json:
    text = space.helm("template", "--set=monitoring.serviceMonitor.enabled=true,monitoring.rules.enabled=true")
    return next(found for found in documents(text) if found["kind"] == kind and found["metadata"]["name"] == name)


def targets(space: Namespace, service: str, port_name: str) -> list[tuple[str, int]]:
    """The addresses that Prometheus would find behind a Service."""
    return [
        (endpoint["addresses"][0], port["port"])
        for endpoints in space.get(f"endpointslices -l kubernetes.io/service-name={service}")["items"]
        for endpoint in endpoints["endpoints"] or []
        for port in endpoints["ports"]
        if port["name"] == port_name
    ]
