"""The scenario `ids`: follows the production guide for IDs, and then loses one member, two members, and everything."""

import re

from guide import Guide
from machines import Network, eventually

MEMBERS = ["id-1", "id-2", "id-3"]
# The sections of backup.md that this scenario follows.
RECOVERY = ["Restore an ID cluster", "Repair an ID cluster"]


class Service:
    """A service on another machine, which has only its API key and the authority's certificate."""

    def __init__(self, network: Network, key: str) -> None:
        self.machine = network["outside"]
        self.machine.write("/run/ca.pem", network["admin"].run("cat /etc/stint/ca.pem"))
        self.settings = f"export SSL_CERT_FILE=/run/ca.pem STINT_KEY={key}\n"
        self.seen: set[int] = set()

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
    restore(network, backup, service, repair=False)

    saved = network["admin"].run("tar -cP /var/backups/stint | base64")
    network.replace("admin", *MEMBERS)
    network["admin"].run("install target/release/stint /usr/local/bin/; base64 -d | tar -xP", stdin=saved)
    backup.follow("unpack the settings")
    restore(network, backup, service, repair=True)

    backup.follow("Repair an ID cluster")
    highest = max(service.seen)
    assert min(service.expect_new_ids()) - highest > 10**12, "the repair of running members skipped too few IDs"
    backup.expect_sections_used(*RECOVERY)


def check_members(network: Network) -> None:
    for name in MEMBERS:
        member = network[name]
        member.run("grep -E '^STINT_CLUSTER__ID=[0-9a-f]{32}$' /etc/stint/member.env")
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


def restore(network: Network, backup: Guide, service: Service, repair: bool) -> None:
    backup.follow("copy the files to the new members", "bootstrap a new group", "import the export of the ID cluster")
    if repair:
        backup.follow("repair an ID cluster")
    backup.follow("serve IDs again", "export the new group")
    check_members(network)
    highest = max(service.seen)
    skipped = min(service.expect_new_ids()) - highest
    # A repair skips trillions of IDs. The import of an export that is a few minutes old skips only billions.
    assert skipped > (10**12 if repair else 0), skipped
