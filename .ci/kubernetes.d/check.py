"""Runs the scenarios at the same time, each in a new namespace, and then deletes these namespaces."""

import argparse
import os
import re
import secrets
import signal
import sys
import time
from contextlib import ExitStack
from multiprocessing import get_context

import scenarios
from client import Client
from cluster import Cluster
from namespace import Namespace
from steps import ROOT, WITHIN, Failed

SCENARIOS = {
    "ids-only": scenarios.ids_only,
    "three-pods": scenarios.three_pods,
    "shortener": scenarios.shortener,
    "manifests": scenarios.manifests,
}


def read_arguments() -> tuple[Cluster, list[str]]:
    postgres = re.findall(r"\$\{POSTGRES_IMAGE:-(.*)\}", (ROOT / "compose/compose.yml").read_text())[0]
    parser = argparse.ArgumentParser(prog=".ci/kubernetes", description=__doc__)
    parser.add_argument("--kubeconfig", required=True, metavar="FILE")
    parser.add_argument("--context", required=True, help="the cluster's context in that file")
    parser.add_argument("--image", required=True, metavar="REPOSITORY:TAG", help="Stint's image")
    parser.add_argument("--next-tag", required=True, metavar="TAG", help="the tag to upgrade to")
    parser.add_argument("--postgres-image", default=postgres, metavar="IMAGE", help="default: %(default)s")
    parser.add_argument("scenario", nargs="*", help=f"default: {' '.join(SCENARIOS)}")
    given = parser.parse_args()
    # For an empty value, kubectl and Helm would take the user's current one.
    if not given.kubeconfig or not given.context:
        parser.error("--kubeconfig and --context must not be empty")
    if not re.fullmatch(r"[^@]+:[\w.-]+", given.image) or given.image.endswith(f":{given.next_tag}"):
        parser.error("--image needs a tag, and --next-tag another one")
    if unknown := set(given.scenario) - set(SCENARIOS):
        parser.error(f"no such scenario: {', '.join(unknown)}")
    cluster = Cluster(given.kubeconfig, given.context, given.image, given.next_tag, given.postgres_image)
    return cluster, given.scenario or list(SCENARIOS)


def run_scenario(name: str, space: Namespace) -> None:
    started = time.monotonic()
    try:
        SCENARIOS[name](space, Client(space))
    except Failed:
        print(space.describe(), file=sys.stderr)
        raise
    print(f"{name}: passed after {time.monotonic() - started:.0f} s", flush=True)


def main(cluster: Cluster, names: list[str]) -> None:
    # Variables such as HELM_KUBEAPISERVER would override the context.
    for variable in list(os.environ):
        if variable.startswith("HELM_"):
            del os.environ[variable]
    for gap in cluster.gaps():
        print(f"the cluster has {gap}", flush=True)
    processes = []
    with ExitStack() as stack:
        spaces = {name: Namespace(cluster, f"stint-test-{name}-{secrets.token_hex(4)}") for name in names}
        deletion = ["delete", "namespaces", "--ignore-not-found", f"--timeout={WITHIN}s"]
        stack.callback(cluster.kubectl, *deletion, *(space.name for space in spaces.values()))
        for name, space in spaces.items():
            space.create()
            # Unlike a thread, a process can be stopped while it waits for Helm.
            process = get_context("fork").Process(target=run_scenario, args=(name, space), name=name)
            process.start()
            stack.callback(process.join)
            stack.callback(process.terminate)
            processes.append(process)
        for process in processes:
            process.join()
    if failed := [process.name for process in processes if process.exitcode]:
        raise Failed(f"failed: {', '.join(failed)}")
    print("the chart and the manifests on Kubernetes: no problems found")


if __name__ == "__main__":
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: sys.exit(1))
    try:
        main(*read_arguments())
    except Failed as failure:
        sys.exit(str(failure))
