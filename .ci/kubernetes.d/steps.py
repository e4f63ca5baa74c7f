"""The steps of a check: run a program, read its YAML, and expect a result now or soon. Every step has a time limit."""

import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, TypeVar

import yaml  # type: ignore[import-untyped]

Json = Any
T = TypeVar("T")
ROOT = Path(__file__).resolve().parents[2]
CHART = ROOT / "compose/kubernetes/chart"
# In seconds. A rollout waits for the DNS cache once for each allocator.
WITHIN = 300


class Failed(Exception):
    """A check has failed. The message says why."""


def expect(condition: object, message: str) -> None:
    if not condition:
        raise Failed(message)


def eventually(what: str, attempt: Callable[[], T | None]) -> T:
    """Repeats `attempt` until it returns something true."""
    deadline = time.monotonic() + WITHIN
    while True:
        try:
            if result := attempt():
                return result
            reason = ""
        except Failed as failure:
            reason = f": {failure}"
        expect(time.monotonic() < deadline, f"waited {WITHIN} s for {what}{reason}")
        time.sleep(2)


def run(*command: str | Path, stdin: str = "", cwd: str | None = None) -> str:
    """Runs a command that must succeed, and returns its output."""
    try:
        # Longer than the limits that Helm and kubectl get, because their errors say more.
        done = subprocess.run(
            command, input=stdin, cwd=cwd, capture_output=True, text=True, timeout=3 * WITHIN, check=False
        )
    except subprocess.TimeoutExpired as error:
        raise Failed(str(error)) from None
    expect(done.returncode == 0, f"{command[0]} has failed: {done.stderr.strip()}")
    return done.stdout


def documents(text: str) -> list[Json]:
    return [document for document in yaml.safe_load_all(text) if document]
