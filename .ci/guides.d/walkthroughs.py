"""The scenarios. Each follows a guide, and then checks what the guide promises."""

import re
import sys
import time
from pathlib import Path

import id_cluster
from guide import Guide
from machines import Machine, Network, eventually, in_parallel
from proxies import Visitor, check_logs, check_nginx, check_renewal

FLEET = ["lb-1", "admin", "app-1", "app-2", "core-1", "core-2", "core-3", "db-1", "db-2", "db-3", "cache-1"]
TOTAL_LOSS = "Rebuild a fleet after a total loss"


def single(network: Network) -> None:
    network.boot("server")
    server = network["server"]
    visitor = Visitor(network["outside"])
    guide = Guide("running/single-server.md", network, "server", user="alex")
    guide.follow("1. Install", "2. Configure", "3. Start the service", "nginx")
    visitor.key = guide.follow("5. Create a link")
    kept = visitor.shorten("kept")
    check_renewal(visitor, server)

    guide.follow("back up")
    lost = visitor.shorten("lost")
    expect_refusal(server, guide.commands("restore"), "/var/backups/stint.tar.gz")
    guide.follow("Upgrade")
    visitor.expect_link(lost, "lost")
    guide.follow("restore")
    expect_restored(visitor, kept, lost)
    assert server.run("cat /var/lib/stint/admin.key") not in server.run("journalctl --all"), "the admin key was logged"

    server.run("systemctl stop stint")
    check_nginx(visitor, server, [server])
    server.run("systemctl stop nginx; rm /var/log/nginx/*")
    # Only its own file can tell Caddy of another authority.
    for block in guide.take("Caddy"):
        block.text = re.sub(r"(?m)^\{$", "{\n\tacme_ca https://outside:14000/dir", block.text)
    guide.follow("Caddy", "Upgrade")
    visitor.shorten("caddy")
    server.run("systemctl stop stint")
    check_logs(visitor, server, 502)
    guide.expect_all_used()


def set_up_servers(guide: Guide) -> None:
    """Sets up all of a fleet but its shorteners."""
    guide.follow("Create the secrets")
    # These don't depend on each other, and mostly wait.
    parts = [["Postgres", "Make a replica"], ["Redis", "Allocators"], ["The load balancer"]]
    in_parallel(lambda headings: guide.follow(*headings), parts)


def set_up_fleet(guide: Guide, visitor: Visitor) -> None:
    """Follows the guide up to the first link, and gives the visitor its API key."""
    set_up_servers(guide)
    guide.follow("Shorteners")
    visitor.wait_for_site()
    visitor.key = guide.follow("Create a link")


def fleet(network: Network) -> None:
    network.boot(*FLEET)
    visitor = Visitor(network["outside"])
    apps = [network["app-1"], network["app-2"]]
    guide = Guide("running/several-machines.md", network, "admin")
    set_up_fleet(guide, visitor)
    kept = visitor.shorten("kept")
    network["admin"].wait_for('redis-cli -u "$(cat /etc/stint/redis_url)" INFO keyspace | grep keys=')
    check_renewal(visitor, network["lb-1"])
    for machine in network.machines.values():
        readable = machine.run("find /etc -path '/etc/stint/*' -perm /o+r ! -name '*.env'")
        assert not readable, f"every user of {machine.name} can read {readable}"
    # The steps below fail if this replaces a password or the authority.
    network["admin"].run(guide.take("Create the secrets")[0].text)

    # Backups must also work when db-1 is no longer the primary.
    fail_over(network, guide, visitor)
    guide.expect_all_used()
    backup = Guide("running/backup.md", network, "admin")
    restore_fleet(network, backup, visitor, kept)
    # The next upgrade can still add tables, and the shorteners can use them.
    guide.follow("migrate")
    for url, statement in {"owner_url": "CREATE TABLE later ()", "database_url": "DELETE FROM later"}.items():
        network["admin"].run(f'psql "$(cat /etc/stint/{url})&target_session_attrs=primary" -c "{statement}"')
    restore_directory(network["admin"], backup)
    # small_namespaces.rs, id_kinds/restores.rs and accidents/half_restored.rs in node/tests/it run these.
    in_rust = ["resume a namespace", "resume a pattern", "resume a scrambled namespace", "complete a restore"]
    backup.expect_all_used(*in_rust, TOTAL_LOSS, *id_cluster.RECOVERY)

    stop_shorteners(network)
    check_nginx(visitor, network["lb-1"], apps)


def stop_shorteners(network: Network) -> None:
    """Doesn't wait for `http.drain_delay`."""
    stop = "systemctl stop --no-block $unit; systemctl kill --signal KILL $unit || true; systemctl stop $unit"
    in_parallel(lambda name: network[name].run(f"unit=stint-shortener; {stop}"), ["app-1", "app-2"])


def fail_over(network: Network, guide: Guide, visitor: Visitor) -> None:
    has_replicas = """runuser -u postgres -- psql -Atc "SELECT count(*) FROM pg_stat_replication
        WHERE sync_state = 'quorum' AND state = 'streaming'" | grep -x 2"""
    network["db-1"].wait_for(has_replicas)
    network["db-1"].run("systemctl stop 'postgresql@*'")
    assert re.search(r"\d{6}", guide.follow("compare the replicas"))
    guide.follow("promote")
    visitor.shorten("promoted")
    network["db-1"].run(guide.commands("Make a replica"))
    network["db-2"].wait_for(has_replicas)


def restore_fleet(network: Network, backup: Guide, visitor: Visitor, kept: str) -> None:
    admin = network["admin"]
    addresses = backup.commands("set the addresses")
    for name in ("back up a fleet", "export the allocators"):
        admin.run(addresses + backup.commands(name))
    admin.run(addresses + backup.commands("save the settings"))
    checksums = admin.run(addresses + "sha256sum stint.dump allocators.json")
    for name in ("back up a fleet", "export the allocators"):
        wrong_secrets = "PGPASSWORD=wrong STINT_CLUSTER_SECRET_FILE=/etc/stint/admin_key\n"
        assert not admin.succeeds(addresses + wrong_secrets + backup.commands(name)), name
    admin.run(addresses + "sha256sum --check", stdin=checksums)
    lost = visitor.shorten("lost")

    stop_shorteners(network)
    restore = backup.commands("restore a fleet")
    expect_refusal(admin, addresses + restore, "/var/backups/stint/stint.dump")
    assert "example.com/lost" in admin.run(addresses + "psql stint -Atc 'TABLE links'"), "a damaged dump was restored"
    # Another role's session, such as that of a monitor.
    as_node = "PGUSER=stint PGPASSWORD=$(cat /etc/stint/node_password)"
    admin.run(f"{addresses}{as_node} setsid -f psql stint -c 'SELECT pg_sleep(120)' >/dev/null 2>&1 </dev/null")
    admin.wait_for(addresses + "psql postgres -Atc 'SELECT usename FROM pg_stat_activity' | grep -x stint")
    refused = admin.attempt(f"{addresses}REDIS_URL=redis://:wrong@cache-1\n{restore}")
    assert refused.returncode and "WRONGPASS" in refused.stderr, refused
    # Stint also accepts a URL without a user name.
    admin.run(addresses + "REDIS_URL=${REDIS_URL/default/}\n" + restore)
    assert admin.run(addresses + 'redis-cli -u "$REDIS_URL" DBSIZE') == "0", "Redis wasn't emptied"
    start_restored_shorteners(network, backup)
    expect_restored(visitor, kept, lost)


def start_restored_shorteners(network: Network, backup: Guide) -> None:
    backup.follow("adopt the database")
    assert "--adopt" not in network["app-1"].run("systemctl show -p ExecStart stint-shortener"), "the flag stays"
    network["app-2"].run("systemctl enable --now stint-shortener")
    network["app-2"].wait_for("stint healthcheck")


def restore_directory(machine: Machine, backup: Guide) -> None:
    """A backup or a restore that fails destroys nothing. node/tests/it/program/data/backup.rs runs both with Stint's data."""
    machine.run("mkdir stint-data; seq 10000 >stint-data/links")
    backup.follow("back up one process")
    machine.run("touch stint-data/later")
    expect_refusal(machine, backup.commands("restore one process"), "stint-backup.tar.gz")
    machine.run("test -e stint-data/later; rm -r stint-data")
    assert not machine.succeeds(backup.commands("back up one process"))
    backup.follow("restore one process")
    machine.run("seq 10000 | cmp stint-data/links")


def expect_refusal(machine: Machine, restore: str, backup: str) -> None:
    machine.run(f"cp -p {backup} {backup}.whole; truncate -s -200 {backup}")
    assert not machine.succeeds(restore), f"a part of {backup} was accepted"
    machine.run(f"mv {backup}.whole {backup}")


def expect_restored(visitor: Visitor, kept: str, lost: str) -> None:
    visitor.expect_link(kept, "kept")
    assert visitor.shorten("new") != lost, "a code was issued twice"
    eventually("the link from after the backup is gone", lambda: visitor.status(lost) == 404)


def total_loss(network: Network) -> None:
    """All machines of a fleet are lost. Only the code key and the backup are left."""
    network.boot(*FLEET)
    visitor = Visitor(network["outside"])
    guide = Guide("running/several-machines.md", network, "admin")
    backup = Guide("running/backup.md", network, "admin")
    set_up_fleet(guide, visitor)
    kept = visitor.shorten("kept")
    as_admin = "export STINT_KEY_FILE=/etc/stint/admin_key STINT_SERVER=https://sho.rt\n"
    network["admin"].run(as_admin + "stint namespaces create orders")
    # The import has room to skip in this namespace, but a second skip would pause it.
    network["admin"].run(as_admin + "stint namespaces create parcels --max 9999999999999")
    network["app-1"].run("echo STINT_PAGES__NAME=Saved >>/etc/stint/shortener.env")
    # The new servers begin on a lower timeline than the export records, so the database must be adopted.
    fail_over(network, guide, visitor)
    addresses = backup.commands("set the addresses")
    network["admin"].run(addresses + backup.commands("back up a fleet", "export the allocators", "save the settings"))
    files = "-C /etc/stint code_key -C /var/backups/stint stint.dump allocators.json settings.tar"
    saved = network["admin"].run(f"tar -c {files} | base64")
    lost = visitor.shorten("lost")
    highest = int(network["admin"].run(as_admin + "stint ids orders --count 100000 | tail -n 1"))

    network.replace(*FLEET)
    admin = network["admin"]
    admin.run("base64 -d | tar -x", stdin=saved)
    backup.follow("bring back the code key")
    set_up_servers(guide)
    # The shorteners get their keys, settings and unit, but don't start.
    for block in guide.take("Shorteners"):
        if block.name != "migrate" and "systemctl enable" not in block.text:
            guide.follow_block(block)
    admin.run(addresses + backup.commands("restore a fleet", "import the export of the fleet"))
    backup.follow("bring back the settings")
    network["app-2"].run("grep -x STINT_PAGES__NAME=Saved /etc/stint/shortener.env")
    start_restored_shorteners(network, backup)
    visitor.wait_for_site()
    assert "parcels" in backup.follow("list what is paused in the fleet")
    expect_restored(visitor, kept, lost)
    skipped = int(admin.run(as_admin + "stint ids orders")) - highest
    assert 0 < skipped < 10**12, f"the restore skipped {skipped} IDs"
    admin.run(as_admin + "stint ids parcels")
    backup.expect_sections_used(TOTAL_LOSS)


def compose(network: Network) -> None:
    """The nginx of Compose, started by its own script. dnsmasq takes the place of Docker's DNS."""
    network.boot("nginx", "shortener")
    proxy = network["nginx"]
    proxy.run("apt update; apt install nginx; systemctl stop nginx")
    proxy.run("cp -r compose/nginx /etc/stint; mkdir /var/lib/stint-tls")
    proxy.start("dns", "dnsmasq --keep-in-foreground --no-resolv --bind-interfaces --listen-address 127.0.0.11")
    settings = "STINT_PUBLIC_URL=https://sho.rt STINT_DOMAIN= STINT_NGINX_ACCESS_LOG=/dev/stdout"
    proxy.start("proxy", f"env {settings} sh -c 'sh /etc/stint/start 2>&1 | cat'")
    proxy.wait_for("curl -fs http://127.0.0.1:8081/")
    outside = network["outside"]
    outside.write("/run/self-signed.pem", proxy.run("cat /var/lib/stint-tls/cert.pem"))
    outside.write("/root/.curlrc", "cacert /run/self-signed.pem\nconnect-to \":80::8080\"\nconnect-to \":443::8443\"\n")
    check_nginx(Visitor(outside), proxy, [network["shortener"]])


SCENARIOS = {"single": single, "fleet": fleet, "compose": compose, "ids": id_cluster.ids, "total-loss": total_loss}
# The others would add more than a minute to every run of CI. `make verify` names them.
DEFAULT_SCENARIOS = ["single", "fleet", "compose"]


def main(name: str, archive: str, program: str, cgroup: str) -> None:
    start = time.monotonic()
    network = Network(archive, program, Path(cgroup))
    try:
        SCENARIOS[name](network)
    except Exception:
        print(network.logs(), file=sys.stderr)
        raise
    print(f"{name}: passed in {time.monotonic() - start:.0f} s")


if __name__ == "__main__":
    main(*sys.argv[1:])
