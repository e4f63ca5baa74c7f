"""A user's project outside the checkout, in which the tests run the code blocks of the manual."""
from __future__ import annotations

import functools
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[3]
CLIENTS = ROOT / "idgen/clients"
WORK = pathlib.Path(os.environ["WORK"])
TOOLS = pathlib.Path(sys.prefix)
FIRST_ID = 5_000_000_000  # of the namespace `orders`. No database would choose it, and it needs more than 32 bits.
VERSION = re.findall(r'^version = "(.*)"', (ROOT / "Cargo.toml").read_text(), re.MULTILINE)[0]

# The package managers get nothing from a network. Git finds the manual's URL in a local repository.
OFFLINE = {
    "GIT_ALLOW_PROTOCOL": "file",
    "GIT_CONFIG_GLOBAL": os.devnull,
    "GIT_CONFIG_COUNT": "1",
    "GIT_CONFIG_KEY_0": f"url.file://{WORK}/repository.insteadOf",
    "GIT_CONFIG_VALUE_0": "https://github.com/OWNER/REPO",
    "GOFLAGS": "-modcacherw -buildvcs=false",
    "GOMODCACHE": f"{WORK}/go-modules",
    "GOPRIVATE": "github.com/OWNER/REPO",
    "GOPROXY": "off",
    "PIP_DISABLE_PIP_VERSION_CHECK": "1",
    "PIP_FIND_LINKS": f"{TOOLS}/wheels",
    "PIP_NO_CACHE_DIR": "1",
    "PIP_NO_INDEX": "1",
    "npm_config_audit": "false",
    "npm_config_cache": f"{WORK}/npm",
    "npm_config_offline": "true",
}


def block(page: str, containing: str) -> str:
    """Returns the one code block of a page in docs/ that contains this text."""
    blocks = re.findall(r"^```\w+\n(.*?)^```", (ROOT / "docs" / page).read_text(), re.MULTILINE | re.DOTALL)
    found = [text for text in blocks if containing in text]
    assert len(found) == 1, f"{page} has {len(found)} blocks with {containing}"
    return str(found[0])


@functools.cache
def built(language: str) -> pathlib.Path:
    """Returns a directory with the packages for a language, built as for a release."""
    directory = WORK / "packages" / language
    done = subprocess.run([CLIENTS / "package", directory, language], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return directory


@functools.cache
def create_repository() -> None:
    """Commits the clients as they are now, also their changes that the checkout hasn't committed."""
    Project().run(f"""
        git init --quiet --initial-branch main '{WORK}/repository'
        cd '{ROOT}'
        git ls-files -z --cached --others --exclude-standard LICENSE idgen/clients |
          xargs -0 cp --no-dereference --parents --target-directory '{WORK}/repository'
        cd '{WORK}/repository'
        git add .
        commit() {{ git -c user.name=test -c user.email=test@example.com commit --quiet --allow-empty -m "$1"; }}
        commit release
        git tag 'idgen/clients/go/v{VERSION}'
        commit 'main has no tag'""")


class Project:
    """An empty directory, with the packages for a language if one is named."""

    def __init__(self, language: str | None = None) -> None:
        self.path = pathlib.Path(tempfile.mkdtemp(dir=WORK))
        self.variables = {**os.environ, **OFFLINE}
        self.prelude = ""  # of each script
        if language:
            shutil.copytree(built(language), self.path, dirs_exist_ok=True)

    def write(self, name: str, text: str) -> None:
        (self.path / name).parent.mkdir(parents=True, exist_ok=True)
        (self.path / name).write_text(text)

    def copy(self, name: str, to: str = "") -> None:
        self.write(to + name, (HERE / name).read_text())

    def run(self, script: str, *arguments: str, fails: bool = False) -> str:
        """Runs a shell script in the project. Returns its output, with its errors if it should fail."""
        command = ["bash", "-euo", "pipefail", "-c", f"{self.prelude}\n{script}", "script", *arguments]
        done = subprocess.run(
            command, cwd=self.path, env=self.variables, capture_output=True, text=True, timeout=300, check=False
        )
        assert (done.returncode != 0) == fails, f"{script}\n{done.stdout}{done.stderr}"
        return done.stdout + done.stderr if fails else done.stdout


def python_project(install: str) -> Project:
    """Returns a project in whose own virtual environment the manual's command has installed the client."""
    project = Project("python")
    # Giving each environment its own pip would take seconds.
    project.prelude = f"""pip() {{ '{TOOLS}/bin/pip' --python venv/bin/python "$@"; }}"""
    project.run(f"'{sys.executable}' -m venv --without-pip venv\n" + block("ids/clients.md", install))
    return project


@functools.cache
def project_with_wheel() -> Project:
    return python_project("pip install stint_ids-")
