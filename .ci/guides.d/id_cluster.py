"""The scenario `ids`: follows the production guide for IDs, loses one member, two and all, and rolls back."""

import re
import time

from guide import Guide
from machines import Network, eventually, in_parallel

MEMBERS = ["id-1", "id-2", "id-3"]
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

    def expect_new_ids(self) -> set[int]:
        """Gets IDs from every member, and checks that none was issued before."""
        before = set(self.seen)
        for member in MEMBERS:
            server = f"--server https://{member}:8443"
            self.machine.wait_for(f"{self.settings}stint namespaces show orders {server}")
            output = self.machine.run(f"{self.settings}stint ids orders --count 3000 {server}")
            ids = set(map(int, output.split()))
            assert len(ids) == 3000 and not ids & self.seen, f"{member} repeated an ID"
            self.seen |= ids
        return self.seen - before


def ids(network: Network) -> None:
    network.boot("admin", *MEMBERS)
    network["outside"].run("install target/release/stint /usr/local/bin/")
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
    guide.follow("Back up the cluster")

    network.replace("id-3")
    guide.follow("Replace a member")
    check_members(network)
    guide.follow("Change a setting, or upgrade")
    service.expect_new_ids()
    guide.expect_all_used()

    backup = Guide("running/backup.md", network, "admin")
    network.replace("id-2", "id-3")
    backup.follow("retire the last member")
    restore(network, backup, service)

    saved = network["admin"].run("tar -cP /var/backups/stint | base64")
    network.replace("admin", *MEMBERS)
    network["admin"].run("install target/release/stint /usr/local/bin/; base64 -d | tar -xP", stdin=saved)
    backup.follow("unpack the settings")
    restore(network, backup, service)

    roll_back(network, backup, service)
    lose_all_volumes(network)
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


def restore(network: Network, backup: Guide, service: Service) -> None:
    backup.follow("copy the files to the new members", "start the new members", "import the export of the ID cluster")
    assert "orders" in backup.follow("list what is paused in the ID cluster")
    backup.follow("export the new group")
    check_members(network)
    highest = max(service.seen)
    skipped = min(service.expect_new_ids()) - highest
    # A repair skips trillions of IDs. The import of an export that is a few minutes old skips only billions.
    assert 0 < skipped < 10**12, skipped


def on_members(network: Network, commands: str) -> None:
    in_parallel(lambda name: network[name].run(commands), MEMBERS)


def roll_back(network: Network, backup: Guide, service: Service) -> None:
    """All members return to a snapshot, after which IDs were issued and the service's key was replaced."""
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


def lose_all_volumes(network: Network) -> None:
    """Members that start without their data found no second group."""
    on_members(network, "systemctl stop stint-member; mv /var/lib/stint /var/lib/stint.lost")
    on_members(network, "systemctl start stint-member")
    log = "journalctl _SYSTEMD_INVOCATION_ID=$(systemctl show -p InvocationID --value stint-member)"
    for name in MEMBERS:
        network[name].wait_for(f"{log} | grep 'this node is empty'")
    time.sleep(5)
    for name in MEMBERS:
        assert not network[name].succeeds("stint healthcheck"), f"{name} has founded a second group"
