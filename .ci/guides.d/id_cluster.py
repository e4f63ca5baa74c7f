"""The scenario `ids`: follows the production guide for IDs, loses one member, two and all, rolls back, and moves.

It also replaces the cluster's secrets, and runs the recipes for testing a service.
"""

import re
import time
from pathlib import Path

from guide import Guide
from machines import Machine, Network, eventually, in_parallel

MEMBERS = ["id-1", "id-2", "id-3"]
MOVED_MEMBERS = ["id-11", "id-12", "id-13"]
RUNS_STINT = "grep -qsx stint /proc/[0-9]*/comm"
# The sections of backup.md that this scenario follows.
RECOVERY = ["Restore an ID cluster", "Declare a rollback"]


class Service:
    """A service on another machine, which has only its API key and the authority's certificate."""

    def __init__(self, network: Network, key: str) -> None:
        self.machine = network["outside"]
        self.machine.write("/run/ca.pem", network["admin"].run("cat /etc/stint/ca.pem"))
        self.settings = f"export SSL_CERT_FILE=/run/ca.pem STINT_KEY={key}\n"
        self.seen: set[int] = set()

    def request(self, member: str) -> str:
        return f"{self.settings}stint ids orders --server https://{member}:8443"

    def expect_new_ids(self, members: list[str] = MEMBERS) -> set[int]:
        """Gets IDs from every member, and checks that none was issued before."""
        before = set(self.seen)
        for member in members:
            server = f"--server https://{member}:8443"
            self.machine.wait_for(f"{self.settings}stint namespaces show orders {server}")
            output = self.machine.run(f"{self.settings}stint ids orders --count 3000 {server}")
            ids = set(map(int, output.split()))
            assert len(ids) == 3000 and not ids & self.seen, f"{member} repeated an ID"
            self.seen |= ids
        return self.seen - before


def ids(network: Network) -> None:
    network.boot("admin", *MEMBERS, *MOVED_MEMBERS)
    network["outside"].run("install target/release/stint /usr/local/bin/")
    check_test_recipes(network["outside"], Guide("ids/clients.md", network, "outside"))
    guide = Guide("ids/id-cluster.md", network, "admin")
    guide.follow("Create the secrets", "Create the certificates", "Configure the members", "Start the members")
    first_id, key = network["admin"].run(guide.commands("get the first ID") + 'echo " $SERVICE_KEY"').split()[-2:]
    assert first_id == "1", first_id
    service = Service(network, key)
    service.seen.add(1)
    service.expect_new_ids()
    check_members(network)
    check_monitoring(network, guide)
    check_renewal(network, guide)
    service = replace_secrets(network, guide, service)
    guide.follow("Back up the cluster")
    rehearse(network, guide, service)

    network.replace("id-3")
    guide.follow("Replace a member")
    check_members(network)
    guide.follow("Change a setting, or upgrade")
    service.expect_new_ids()

    backup = Guide("running/backup.md", network, "admin")
    network.replace("id-2", "id-3")
    backup.follow("retire the last member")
    restore(network, backup, service)

    saved = network["admin"].run("tar -cP /var/backups/stint | base64")
    network.replace("admin", *MEMBERS)
    network["admin"].run("install target/release/stint /usr/local/bin/; base64 -d | tar -xP", stdin=saved)
    backup.follow("unpack the settings")
    restore(network, backup, service)

    service = roll_back(network, backup, service)
    # The member on id-3 then has another number than its host.
    network.replace("id-3")
    guide.follow("Replace a member")
    change_ip_addresses(network, service)
    move(network, guide, service)
    lose_all_volumes(network, MOVED_MEMBERS)
    guide.expect_all_used()
    backup.expect_sections_used(*RECOVERY)


def check_members(network: Network) -> None:
    for name in MEMBERS:
        member = network[name]
        member.run("systemctl is-enabled stint-member; test ! -e /etc/stint-ca.key")
        assert not member.succeeds("ls /etc/stint", user="alex"), f"every user of {name} can read the secrets"
        assert not network["outside"].succeeds(f"curl http://{name}:8080/"), f"{name} offers plain HTTP"


def check_monitoring(network: Network, guide: Guide) -> None:
    targets = re.findall(r'"(\S+:\d+)"', guide.commands("scrape the members"))
    assert len(targets) == len(MEMBERS), targets
    for target in targets:
        network["outside"].wait_for(f"curl -f {target}/readyz")
        network["outside"].wait_for(f"curl {target}/metrics | grep -x 'stint_raft_has_leader 1'")


def check_renewal(network: Network, guide: Guide) -> None:
    guide.follow("create the certificate", "distribute")
    renewed = network["admin"].run("cat /etc/stint/member.pem")
    show = "openssl s_client -connect id-1:8443 </dev/null"
    eventually("id-1 has the new certificate", lambda: renewed in network["outside"].attempt(show).stdout)


def check_test_recipes(machine: Machine, clients: Guide) -> None:
    machine.run("python3", stdin=clients.commands("a unit test") + "test_create_order()")
    machine.write("with-stint", clients.commands("with-stint"))
    machine.write("stint_ids.py", Path("idgen/clients/python/stint_ids.py").read_text())
    test = """import os, stint_ids
print(stint_ids.Ids(os.environ["STINT_SERVERS"].split(","), os.environ["STINT_KEY"], "orders").next())"""
    machine.run("mkdir /run/tests")
    with_stint = "TMPDIR=/run/tests sh with-stint"
    assert machine.run(f"{with_stint} python3", stdin=test).split()[-1] == "5000000000"
    assert machine.attempt(f"{with_stint} sh -c 'exit 7'").returncode == 7, "the tests' exit code is lost"
    assert not machine.run("ls /run/tests"), "the data was kept"
    assert not machine.succeeds(RUNS_STINT), "`stint dev` still runs"
    clients.expect_sections_used("Test your service")


def replace_secrets(network: Network, guide: Guide, service: Service) -> Service:
    """Replaces the cluster secret, the admin key and the service's key. Returns the service with its new key."""
    admin = network["admin"]
    secrets = Guide("running/secrets.md", network, "admin")
    admin.run("cp /etc/stint/cluster_secret /etc/stint/admin_key /run/")
    # Without the previous secret, each command presents only one.
    settings = """set -a; . /etc/stint/stint.env; SSL_CERT_FILE=/etc/stint/ca.pem
        unset STINT_CLUSTER__PREVIOUS_SECRET_FILE; """
    with_old_secret = f"{settings}STINT_CLUSTER_SECRET_FILE=/run/cluster_secret stint cluster status"

    secrets.follow("add the new cluster secret", "add the new cluster secret")
    guide.follow("restart the members")
    admin.wait_for(f"{settings}stint cluster status")
    admin.wait_for(with_old_secret)
    # One round of restarts serves for both.
    secrets.follow("drop the old cluster secret", "replace the admin key")
    guide.follow("restart the members")
    admin.wait_for(f"{settings}stint cluster status")
    assert not admin.succeeds(with_old_secret), "the old cluster secret is accepted"
    for member in MEMBERS:
        request = f"stint namespaces list --server https://{member}:8443"
        admin.run(settings + request)
        assert not admin.succeeds(f"{settings}STINT_ADMIN_KEY_FILE=/run/admin_key {request}"), member

    successor = Service(network, secrets.follow("add the new API key"))
    successor.seen = service.seen
    successor.expect_new_ids()
    service.expect_new_ids()
    secrets.follow("delete the old API key")
    for member in MEMBERS:
        service.machine.wait_for(f"! ({service.request(member)})")
    successor.expect_new_ids()
    secrets.expect_all_used()
    return successor


def rehearse(network: Network, guide: Guide, service: Service) -> None:
    """The rehearsal leaves nothing behind and doesn't change production, even in a shell with production's settings."""
    admin = network["admin"]
    files = "sha256sum /var/backups/stint/* /etc/stint/*; ls -A . /mnt"
    before = admin.run(files)
    output = admin.run("set -a; . /etc/stint/stint.env; set +a\n" + guide.commands("rehearse a restore"))
    rehearsed = int(output.split()[-1])
    assert max(service.expect_new_ids()) < rehearsed, "production has skipped ahead, or the rehearsal hasn't"
    assert admin.run(files) == before, "the rehearsal has changed files"
    assert not admin.succeeds(RUNS_STINT), "the rehearsal's member still runs"


def change_ip_addresses(network: Network, service: Service) -> None:
    """The members keep their names and aren't restarted. /etc/hosts takes the place of DNS."""
    for number, name in enumerate(MEMBERS, 1):
        member = network[name]
        member.address = f"10.0.3.{number}"
        member.run(f"ip -4 address flush dev host0; ip address add {member.address}/16 dev host0")
        for machine in network.machines.values():
            machine.run(f"sed -i 's/.* {name}$/{member.address} {name}/' /etc/hosts")
        network["admin"].wait_for("set -a; . /etc/stint/stint.env; stint cluster status | grep ^healthy")
    service.expect_new_ids()


def move(network: Network, guide: Guide, service: Service) -> None:
    highest = max(service.seen)
    guide.follow("prepare the move", "start the members at the new addresses", "add the members at the new addresses")
    service.expect_new_ids(MEMBERS + MOVED_MEMBERS)
    status = guide.follow("remove the members at the old addresses")
    assert "1 of its 3 voters" in status, status
    for name in MEMBERS:
        assert not network[name].succeeds("systemctl is-active stint-member"), f"{name} still runs"
    service.expect_new_ids(MOVED_MEMBERS)
    on_members(network, "systemctl restart stint-member", MOVED_MEMBERS)
    # A restore would skip billions.
    skipped = min(service.expect_new_ids(MOVED_MEMBERS)) - highest
    assert skipped < 10**9, skipped
    guide.follow("Back up the cluster")


def restore(network: Network, backup: Guide, service: Service) -> None:
    backup.follow("copy the files to the new members", "start the new members", "import the export of the ID cluster")
    assert "orders" in backup.follow("list what is paused in the ID cluster")
    backup.follow("export the new group")
    check_members(network)
    highest = max(service.seen)
    skipped = min(service.expect_new_ids()) - highest
    # A repair skips trillions of IDs. The import of an export that is a few minutes old skips only billions.
    assert 0 < skipped < 10**12, skipped


def on_members(network: Network, commands: str, members: list[str] = MEMBERS) -> None:
    in_parallel(lambda name: network[name].run(commands), members)


def roll_back(network: Network, backup: Guide, service: Service) -> Service:
    """All members return to a snapshot, after which IDs were issued and the service's key was replaced.

    Returns the service with its new key.
    """
    admin = network["admin"]
    # An overlay keeps the snapshot's own files, so the members can't tell it from the original.
    snapshot = """mkdir /run/later /run/work; cp -p /etc/stint/keys.jsonl /run/; chown stint: /run/later
        mount -t overlay overlay -o lowerdir=/var/lib/stint,upperdir=/run/later,workdir=/run/work /var/lib/stint"""
    on_members(network, "systemctl stop stint-member")
    taken = admin.run("date -u +%FT%TZ")
    on_members(network, f"{snapshot}; systemctl start stint-member")
    service.expect_new_ids()
    create = "stint keys create --file /etc/stint/keys.jsonl --name successor --scopes ids --namespaces orders"
    successor = Service(network, admin.run(f": >/etc/stint/keys.jsonl; {create}"))
    successor.seen = service.seen
    admin.run("sh /etc/stint/distribute " + " ".join(MEMBERS))
    successor.expect_new_ids()

    on_members(network, "systemctl stop stint-member; umount /var/lib/stint; cp -p /run/keys.jsonl /etc/stint/")
    on_members(network, "systemctl start stint-member")
    # The members have reserved old IDs again, and accept the revoked key.
    for member in MEMBERS:
        service.machine.wait_for(service.request(member))

    (block,) = backup.take("declare a rollback")
    commands = [line for line in block.text.splitlines() if line.strip() and not line.startswith("#")]
    assert len(commands) <= 3, commands
    block.text, times = re.subn(r"(?<=--since )\S+", taken, block.text)
    assert times == 1, block.text
    backup.follow_block(block)
    # This is how long the members may take to drop their blocks.
    time.sleep(2)
    highest = max(successor.seen)
    skipped = min(successor.expect_new_ids()) - highest
    assert 0 < skipped < 10**12, skipped
    for member in MEMBERS:
        assert not service.machine.succeeds(service.request(member)), f"{member} accepts the revoked key"
    return successor


def lose_all_volumes(network: Network, members: list[str]) -> None:
    """Members that start without their data found no second group."""
    on_members(network, "systemctl stop stint-member; mv /var/lib/stint /var/lib/stint.lost", members)
    on_members(network, "systemctl start stint-member", members)
    log = "journalctl _SYSTEMD_INVOCATION_ID=$(systemctl show -p InvocationID --value stint-member)"
    for name in members:
        network[name].wait_for(f"{log} | grep 'this node is empty'")
    time.sleep(5)
    for name in members:
        assert not network[name].succeeds("stint healthcheck"), f"{name} has founded a second group"
