"""Checks the chart and the manifests with a real API server: check.py PROGRAM [SCENARIO…]. .ci/kubernetes runs this."""

import signal
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import scenarios
from kubelet import Kubelet
from namespace import Namespace
from rendering import check_rendering
from servers import ControlPlane, Failed, run, start_postgres

SCENARIOS = {
    "ids-only": scenarios.ids_only,
    "three-pods": scenarios.three_pods,
    "shortener": scenarios.shortener,
    "manifests": scenarios.manifests,
}


def define_monitoring(api: ControlPlane) -> None:
    """Lets the API server store the objects of the Prometheus Operator. .ci/kind checks them with its real schemas."""
    group, schema = "monitoring.coreos.com", {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
    for kind in ["ServiceMonitor", "PrometheusRule"]:
        plural = f"{kind.lower()}s"
        spec = {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural}, "versions": [version]}
        definition = {"metadata": {"name": f"{plural}.{group}"}, "spec": spec}
        api.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition)
    run("kubectl", "wait", "--for=condition=established", "crd", "--all", env=api.environment)


def passes(kubelet: Kubelet, name: str) -> bool:
    space, started = Namespace(kubelet, name), time.monotonic()
    try:
        SCENARIOS[name](space)
    except (Failed, OSError) as error:
        # A pod that isn't admitted shows only in the events.
        events = space.kubectl("get events --field-selector type=Warning")
        print(events, *last_lines(kubelet.work, f"{name}.*.log"), f"{name}: {error}", sep="\n", file=sys.stderr)
        return False
    print(f"{name}: passed after {time.monotonic() - started:.0f} s", flush=True)
    return True


def last_lines(work: Path, pattern: str) -> list[str]:
    return [f"{log.stem}: {line}" for log in sorted(work.glob(pattern)) for line in log.read_text().splitlines()[-5:]]


def main(program: Path, names: list[str]) -> bool:
    with ExitStack() as stack:
        # In memory, because twelve allocators and etcd would wait for one disk.
        work = Path(stack.enter_context(tempfile.TemporaryDirectory(dir="/dev/shm")))
        # Postgres may run as another user.
        work.chmod(0o711)
        try:
            check_rendering()
            postgres = start_postgres(stack, work / "postgres")
            api = ControlPlane(stack, work)
            define_monitoring(api)
        except Failed as error:
            print(*last_lines(work, "*.log"), error, sep="\n", file=sys.stderr)
            return False
        threads = stack.enter_context(ThreadPoolExecutor())
        kubelet = Kubelet(api, work, program, {"kubernetes.default.svc:443": api.address, scenarios.POSTGRES: postgres})
        stack.callback(kubelet.close)
        return all(list(threads.map(lambda name: passes(kubelet, name), names)))


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    sys.exit(0 if main(Path(sys.argv[1]).resolve(), sys.argv[2:] or list(SCENARIOS)) else 1)
