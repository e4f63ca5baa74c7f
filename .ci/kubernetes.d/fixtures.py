"""What the scenarios need beside Stint: pods of their own, certificates, and a database."""

import base64
import secrets
import tempfile
from pathlib import Path

from namespace import Namespace
from steps import CHART, WITHIN, Json, eventually, run

# As in CloudNativePG, `app` owns the database `app`, and is no superuser. The server accepts only TLS. It doesn't ask
# for SCRAM, which is slow in a debug build of Stint.
POSTGRES = """
install -m 600 /dev/null /tmp/tls.key
printenv KEY >/tmp/tls.key
printenv CERTIFICATE >/tmp/tls.crt
initdb --no-sync --encoding=UTF8 --locale=C /tmp/data
echo 'hostssl all all all password' >/tmp/data/pg_hba.conf
postgres --single -D /tmp/data postgres <<SQL
CREATE ROLE app LOGIN PASSWORD '$PASSWORD'
CREATE DATABASE app OWNER app
SQL
exec postgres -D /tmp/data -h '*' -k /tmp --fsync=off --ssl=on --ssl_cert_file=/tmp/tls.crt --ssl_key_file=/tmp/tls.key
"""


def container(name: str, image: str, *command: str) -> Json:
    return {
        "name": name,
        "image": image,
        "imagePullPolicy": "IfNotPresent",
        "command": command,
        "resources": {"requests": {"cpu": "25m"}},
        "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
        "volumeMounts": [{"name": "tmp", "mountPath": "/tmp"}],
    }


def start_pod(space: Namespace, main: Json, *init_containers: Json) -> None:
    """Starts a pod with the name of its main container, and waits until it is ready. The containers share /tmp."""
    name = main["name"]
    spec = {
        "containers": [main],
        "initContainers": init_containers,
        "volumes": [{"name": "tmp", "emptyDir": {}}],
        "automountServiceAccountToken": False,
        "terminationGracePeriodSeconds": 1,
        # The user `postgres` of the official image.
        "securityContext": {"runAsUser": 999, "runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}},
    }
    space.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": {"app": name}}, "spec": spec})
    space.kubectl(f"wait --for=condition=Ready --timeout={WITHIN}s pod/{name}")


def certificates(host: str) -> dict[str, str]:
    """The files ca.crt and ca.key of a new authority, and tls.crt and tls.key of a server."""
    new = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "1"]
    extensions = ["-addext", f"subjectAltName=DNS:{host}", "-addext", "basicConstraints=CA:FALSE"]
    signed = ["-CA", "ca.crt", "-CAkey", "ca.key", "-keyout", "tls.key", "-out", "tls.crt"]
    with tempfile.TemporaryDirectory() as directory:
        run(*new, "-subj", "/CN=authority", "-keyout", "ca.key", "-out", "ca.crt", cwd=directory)
        run(*new, "-subj", "/CN=server", *extensions, *signed, cwd=directory)
        return {file.name: file.read_text() for file in Path(directory).iterdir()}


def create_database(space: Namespace) -> str:
    """Creates what `database.cloudNativePG: db` needs, and returns the address. The server may still be starting."""
    if space.cluster.has_cloudnative_pg:
        example = (CHART.parent / "examples/cloudnative-pg.yaml").read_text()
        eventually("the webhook of CloudNativePG", lambda: space.kubectl("apply -f -", example))
    else:
        imitate_cloudnative_pg(space)
    secret = eventually("the database's Secret", lambda: space.get("secret/db-app"))
    return base64.b64decode(secret["data"]["uri"]).decode()


def imitate_cloudnative_pg(space: Namespace) -> None:
    host = f"db-rw.{space.name}"
    password = secrets.token_hex(16)
    files = certificates(host)
    space.secret("db-app", {"uri": f"postgresql://app:{password}@{host}:5432/app"})
    space.secret("db-ca", {name: files[name] for name in ["ca.crt", "ca.key"]})
    space.secret("db", {"KEY": files["tls.key"], "CERTIFICATE": files["tls.crt"], "PASSWORD": password})
    server = container("db", space.cluster.postgres_image, "bash", "-ec", POSTGRES)
    start_pod(space, server | {"envFrom": [{"secretRef": {"name": "db"}}]})
    space.kubectl("expose pod/db --name=db-rw --port=5432")
