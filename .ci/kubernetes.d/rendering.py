"""Checks of the chart that need no cluster. .ci/chart runs this."""

import re
import sys

from steps import CHART, ROOT, Failed, documents, expect, run

ENOUGH = "image.repository=stint,publicUrl=https://sho.rt"
# Wrong values, and what the error must say.
REFUSED = {
    "image.repository=": "image.repository is missing",
    "publicUrl=": "publicUrl is missing",
    "publicUrl=sho.rt": "publicUrl",
    "mode=ids": "ids-only",
    "node.replicas=3": "node",
    "mode=ids-only,database.cloudNativePG=db": "ID-only nodes have no database",
    "database.cloudNativePG=db,database.secret=db": "brings its own address",
    "mode=ids-only,publicUrl=,ingress.enabled=true": "the Ingress has no host",
    "publicUrl=https://example.com/s,ingress.enabled=true": "publicUrl has a path",
    "ingress.moreHosts[0].host=https://go.example": "moreHosts",
    "https.only=true": "set https.tlsSecret",
    "https.only=true,https.tlsSecret=tls,ingress.enabled=true": "needs port 80",
    "allocators.members={1,2}": "use an odd number",
    "allocators.members={1,2,2}": "members",
    "allocators.clusterId=c890": "clusterId",
    "keys[0].name=a,keys[0].sha256=stint_0f5c,keys[0].scopes={ids}": "sha256",
    "nodes.repairIds=true": "set nodes.replicas to 1",
    "allocators.serveIds=true": "set mode to ids-only",
    "mode=ids-only,allocators.serveIds=true,nodes.settings.STINT_IDS__MIN_BLOCK=1": "use allocators.settings",
    "mode=ids-only,allocators.serveIds=true,nodes.repairIds=true,nodes.replicas=1": "needs a node",
    "allocators.settings.STINT_CLUSTER__SERVE_IDS=true": "use allocators.serveIds",
    "nodes.settings.min_block=1": "as an environment variable",
    "nodes.settings.STINT_CODE_KEY=1": "use the Secret",
    "allocators.settings.STINT_CLUSTER__ID=1": "use allocators.clusterId",
}


def check_hosts() -> None:
    values = "ingress.enabled=true,ingress.tlsSecret=first,ingress.moreHosts[0].host=a.example"
    values += ",ingress.moreHosts[1].host=b.example,ingress.moreHosts[1].tlsSecret=own"
    objects = documents(run("helm", "template", "stint", CHART, "--set", ENOUGH, "--set", values))
    (spec,) = (found["spec"] for found in objects if found["kind"] == "Ingress")
    secrets = {host: entry["secretName"] for entry in spec["tls"] for host in entry["hosts"]}
    expect(secrets == {"sho.rt": "first", "a.example": "first", "b.example": "own"}, f"wrong certificates: {secrets}")
    expect([rule["host"] for rule in spec["rules"]] == list(secrets), f"wrong rules: {spec['rules']}")


def check_serving_allocators() -> None:
    """They answer clients only with the ID of their group, and Prometheus scrapes each of them once."""
    values = "mode=ids-only,allocators.serveIds=true,monitoring.serviceMonitor.enabled=true"
    values += ",redisPort.enabled=true,redisPort.tlsSecret=tls,allocators.clusterId="
    for group in ["", "c" * 32]:
        text = run("helm", "template", "stint", CHART, "--set", ENOUGH, "--set", values + group)
        objects = {(found["kind"], found["metadata"]["name"]): found for found in documents(text)}
        expect(not {kind for kind, _ in objects} & {"Deployment", "Role"}, f"objects of nodes: {list(objects)}")
        pod = objects["StatefulSet", "stint-allocator"]["spec"]["template"]
        (container,) = pod["spec"]["containers"]
        expect(("--serve-ids" in container["args"]) == bool(group), f"with {group!r}: {container['args']}")
        service = objects["Service", "stint"]["spec"]
        expect(service["selector"] == pod["metadata"]["labels"], "the Service doesn't select the allocators")
        targets = {port["targetPort"] for port in service["ports"]} & {port["name"] for port in container["ports"]}
        expect(targets == ({"http", "redis"} if group else set()), f"with {group!r}, the Service leads to {targets}")
        mounts, volumes = container["volumeMounts"], pod["spec"]["volumes"]
        expect({it["name"] for it in mounts} == {"data", *(it["name"] for it in volumes)}, f"wrong mounts: {mounts}")
        jobs = [job for found in objects.values() if (job := found["metadata"]["labels"].get("stint/job"))]
        expect(jobs == ["stint-shortener" if group else "stint-allocator"], f"wrong jobs: {jobs}")


def check_https() -> None:
    """Older programs refuse the settings even if they are empty, so they are rendered only with a certificate."""
    for role in ["mode=shortener", "mode=ids-only,allocators.serveIds=true,allocators.clusterId=" + "c" * 32]:
        cases = {"https=null": [80], "https.tlsSecret=own": [80, 443], "https.tlsSecret=own,https.only=true": [443]}
        for values, ports in cases.items():
            text = run("helm", "template", "stint", CHART, "--set", f"{ENOUGH},{role},{values}")
            (service,) = (it for it in documents(text) if (it["kind"], it["metadata"]["name"]) == ("Service", "stint"))
            expect([it["port"] for it in service["spec"]["ports"]] == ports, f"{values}: {service}")
            for part in ["STINT_HTTPS__CERT", 'secretName: "own"', "mountPath: /etc/stint/https", "Port: 8443"]:
                expect((part in text) == (443 in ports), f"{role},{values}: {part} is missing or unwanted")
            expect(("127.0.0.1:8080" in text) != (80 in ports), f"{role},{values}: wrong address for plain HTTP")


def check_examples() -> None:
    """The README's values ask for the image of a commit. The default tag exists only for a tagged release."""
    commit = "0123456789" * 4
    examples = re.findall(r"(?s)```yaml\n(image:.*?)```", (CHART.parent / "README.md").read_text())
    expect(examples, "the README has no values with an image")
    for example in examples:
        values = example.replace("COMMIT", commit).replace("9f86d0…", "a" * 64)
        images = set(re.findall(r'image: "(.*)"', run("helm", "template", "stint", CHART, "--values=-", stdin=values)))
        expect(images == {f"ghcr.io/OWNER/REPO:sha-{commit}"}, f"no workflow pushes the README's {images} for main")


def check_rendering() -> None:
    for pattern in ["*.json", "rules/*.yml"]:
        originals, copies = (
            {file.name: file.read_bytes() for file in directory.glob(pattern)}
            for directory in [ROOT / "dashboards", CHART / "files"]
        )
        expect(originals == copies, f"the chart's copy of dashboards/{pattern} differs: run `make chart`")
    version = re.findall('(?m)^version = "(.*)"', (ROOT / "Cargo.toml").read_text())[0]
    (chart,) = documents((CHART / "Chart.yaml").read_text())
    expect(chart["version"] == chart["appVersion"] == version, f"set both versions in Chart.yaml to {version}")
    run("helm", "lint", "--strict", CHART, "--set", ENOUGH)
    check_hosts()
    check_https()
    check_serving_allocators()
    check_examples()
    for values, reason in REFUSED.items():
        try:
            run("helm", "template", "stint", CHART, "--set", ENOUGH, "--set", values)
        except Failed as error:
            expect(reason in str(error), f"{values} is refused for another reason: {error}")
        else:
            raise Failed(f"{values} is accepted")


if __name__ == "__main__":
    try:
        check_rendering()
    except Failed as failure:
        sys.exit(str(failure))
