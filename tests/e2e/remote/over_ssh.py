"""A cluster's life over ssh: growth, the move of the CA, the loss of the first node, renewal and an upgrade.

  ops/dev run tests/e2e/remote/over_ssh.py
"""

import contextlib
import json
import re
import shlex
import socket
import ssl
import sys
import urllib.request

import cases
import certs
import netns
from cases import expect, expect_equal, wait_until
from fleet import host
from ssh_machines import Site, write_script

NODE_FILE = f"""
hostname: "{host(1)}" data_dir: "/var/lib/holdfast" user: "holdfast" http_address: "0.0.0.0:7080"
tls {{ certificate_file: "/etc/holdfast/tls/cert.pem" key_file: "/etc/holdfast/tls/key.pem" }}
listeners {{ address: "10.231.0.1:25" }} listeners {{ address: "10.231.0.1:465" tls: IMPLICIT roles: SUBMISSION }}
api {{ address: "10.231.0.1:443" }} console {{ address: "10.231.0.1:7443" }} acme_addresses: "10.231.0.1:80"
admin {{ threads_max: 8 }} storage {{ disk_reserve_bytes: 16777216 }}
overload {{ event_loop_lag_max: "0s" sync_latency_max: "0s" cpu_wait_percent_max: 0 }}
"""
# Kills its caller twice at each step that sends data: when part of that has arrived, and after the step.
# Of the checks between new nodes, one listener suffices.
KILLING_SSH = f"""#!/bin/sh
case "$*" in *connect\\(*|*{host(3)}*nohup*) exec ssh "$@";; esac
case "$*" in *bytes=*|*--bundle*) ;; *) exec ssh "$@";; esac
step=step-$(echo "$*" | sed 's/bytes=[0-9]*//' | cksum)
if mkdir "$step" 2>/dev/null; then head -c 300 | ssh "$@"
elif mkdir "$step/done" 2>/dev/null; then ssh "$@"
else exec ssh "$@"; fi
echo interrupted >&2; kill -9 0
"""
GROW = f"holdfast cluster grow --new-node 2={host(2)} --new-node 3={host(3)} --ssh"
PROD = "holdfast --context prod"
RENEW = f"{PROD} cluster renew-certificates --ca ca"


def package(site: Site) -> str:
    return f"--package {shlex.quote(str(site.package))}"


def repeat_after_kills(site: Site, command: str, says: str, on: int = 0) -> str:
    for kills in range(20):
        output = site.run(f"{command} --ssh-command {site.home}/killing-ssh", on, code=None)
        if "interrupted" not in output:
            break
    expect(kills >= 2 and says in output, f"after {kills} kills: {output}")
    return f"killed {kills} times"


def starts(site: Site) -> dict[str, str]:
    nodes = json.loads(site.run(f"{PROD} cluster status -o json"))["nodes"]
    return {node["node_id"]: node["started"] for node in nodes}


def presented(number: int, port: int, name: str | None = None) -> str:
    context = certs.client_context()
    context.set_alpn_protocols(["h2", "http/1.1"])
    with context.wrap_socket(socket.create_connection((host(number), port), 30), server_hostname=name) as stream:
        return ssl.DER_cert_to_PEM_cert(stream.getpeercert(True))


def expect_all_services(site: Site, number: int) -> None:
    wait_until(lambda: presented(number, 465, "shared.test") == (site.home / "cert.pem").read_text(), 30,
               "the stored certificate")
    for port in (465, 443, 7443):
        expect_equal(presented(number, port), (site.home / "tls/cert.pem").read_text(), f"the file, on port {port}")
    socket.create_connection((host(number), 80), 30).close()


def the_first_node_starts(site: Site) -> None:
    write_script(site.home / "killing-ssh", KILLING_SSH)
    for number in (1, 2, 3):
        site.boot(number)
    (site.home / "tls").mkdir()
    certs.self_signed(site.home / "tls", host(1))
    certs.self_signed(site.home, "shared.test")
    (site.folders[1] / "etc/node.textproto").write_text(NODE_FILE)
    (site.folders[1] / "home/.bashrc").write_text("echo Welcome\n")
    site.run(f"apt-get install {shlex.quote(str(site.package))} && cp -r {site.home}/tls /etc/holdfast && "
             "chown -R holdfast /etc/holdfast/tls && holdfast secret key create && systemctl start", on=1)
    wait_until(lambda: "accepts mail" in site.run("holdfast status", 1, None), 60, lambda: site.log(1), poll=0.5)
    site.run(f"holdfast tls import --force {site.home}/cert.pem {site.home}/key.pem", on=1)


def mistakes_change_nothing(site: Site) -> None:
    other = site.folders[3] / "etc/node.textproto"
    other.write_text("node_id: 7")
    for command, says in ((GROW, f"not installed on {host(2)}"),
                          (f"{GROW} --package /etc/hosts", "not a Debian package"),
                          (f"{GROW} --ssh-user guest", f"cannot run commands on {host(2)} as root"),
                          (GROW.replace(host(2), "'$(x).test'"), "is not a host name"),
                          (f"{GROW} {package(site)}", f"{host(3)} has the node file of another node")):
        site.run(command, 1, code=1, says=says)
    other.unlink()
    expect_equal((site.folders[1] / "etc/node.textproto").read_text(), NODE_FILE, "the node file")
    expect(not (site.folders[2] / "home/installed").exists(), "the package was installed")


def grow_resumes_after_kills(site: Site) -> str:
    command = f"{GROW} {package(site)} --ssh-user ops"
    for number in (1, 3):  # Between writing the node's files and starting it.
        (site.folders[number] / "home/interrupt").touch()
    site.run(command, 1, code=255, says="restarting this node")
    result = repeat_after_kills(site, command, f"Node 3 ({host(3)}) is a voter", on=1)
    site.run(command, 1, says=f"holdfast context add prod --ssh --host {host(1)} --ca ca")
    for number in (2, 3):
        expect_all_services(site, number)
    expect_equal(list(site.home.rglob("*.bundle")), [], "bundles")
    return result


def the_ca_moves_to_the_workstation(site: Site) -> None:
    add = f"holdfast context add prod --ssh --host {host(1)} --ca"
    key = (site.folders[1] / "etc/ca/ca.key").read_text()
    site.run(f"{add} /etc/holdfast/ca", on=1)  # Onto itself.
    site.run(f"holdfast cert ca --out other && {add} other", code=1, says="already exists")
    site.run(f"{add} ca", says="Moved")
    site.run(f"{add} ca --force", says=host(3))
    expect_equal([(path, path.stat().st_mode & 0o777) for path in site.home.rglob("*.key") if path.read_text() == key],
                 [(site.home / "ca/ca.key", 0o600)], "copies of the CA's key")


def the_first_node_is_replaced(site: Site) -> str:
    old = site.folders[1] / "etc"
    retired = (f"holdfast --address {host(2)}:7027 --authority {old}/ca.pem --certificate {old}/node1.pem "
               f"--key {old}/node1.key cluster status -o json")
    site.destroy(1)
    site.boot(1)
    wait_until(lambda: all(group["leader_node_id"] in "23" for group in json.loads(site.run(retired))["groups"]), 60,
               "new leaders", poll=0.5)
    command = f"{PROD} cluster replace --node 1 --new-node {host(1)} --ca ca --ssh {package(site)}"
    result = repeat_after_kills(site, command, "Node 1 was removed")
    site.run(f"{command} --address {host(1)}", says="Node 4")  # The new node itself answers.
    wait_until(lambda: "was revoked" in site.run(retired, code=None), 30, "the revocation", poll=0.5)
    expect_equal(sorted(starts(site)), ["2", "3", "4"], "members")
    expect_all_services(site, 1)
    return result


def days_left() -> list[int]:
    """Of node 2's certificate, on the cluster port and the admin port."""
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{host(2)}:7080/metrics") as page:
        found = re.findall(r'certificate_days_left{use="(?:cluster|admin)"} (\S+)', page.read().decode())
    return [round(float(days)) for days in found]


def a_bad_key_does_not_clear_the_expiry(site: Site) -> None:
    etc = site.folders[2] / "etc"
    for days in (5, 300):
        site.run(f"holdfast cert node --ca ca --node 2 --host {host(2)} --days {days} --out days{days}")
    site.run(f"cp days5/node2.* {etc}")
    usable = (site.home / "days5/node2.pem").read_text()
    expect_equal(presented(2, 7027), usable, "the admin port's certificate with a new key")
    wait_until(lambda: days_left() == [5, 5], 30, lambda: f"{days_left()} days", poll=0.3)
    for change, says in ((f"cp days300/node2.pem {etc}", "is not the key of"),
                         (f"chmod 600 {etc}/node2.key; cp days300/node2.key {etc}", "can be read")):
        site.run(change)
        wait_until(lambda: says in site.run(f"{PROD} --address {host(2)} status", code=None), 30, says, poll=0.5)
        expect_equal(days_left(), [5, 5], "days left")
        expect_equal(presented(2, 7027), usable, "the admin port's certificate")
    site.run(f"{RENEW} --host {host(2)}", code=1, says="still presents the old certificate")
    (etc / "node2.key").chmod(0o640)
    wait_until(lambda: days_left() == [723, 723], 30, lambda: f"{days_left()} days", poll=0.3)


def one_command_renews_all_certificates(site: Site) -> None:
    before, old = starts(site), {presented(number, 7027) for number in (1, 2, 3)}
    site.run(RENEW.replace("--ca ca", f"--ca other --host {host(2)}"), code=1, says="another CA")
    repeat_after_kills(site, f"{RENEW} --host {host(3)}", "is valid until")
    site.run(f"{RENEW} --host {netns.HUB},{host(3)}", code=1, says="node 3: ")  # The first has no sshd.
    renewed = json.loads(site.run(f"{RENEW} -o json"))["certificates"]
    expect_equal(len({one["days_left"] for one in renewed}), 3, "different days of expiry")
    expect(not old & {presented(number, 7027) for number in (1, 2, 3)}, "an admin port has its old certificate")
    expect_equal(starts(site), before, "start times")


def a_member_upgrades_with_its_own_certificate(site: Site) -> None:
    before = starts(site)
    records = [folder / "home/installed" for folder in site.folders.values()]
    for record in records:
        record.unlink()
    site.run(f"holdfast cluster upgrade {package(site)} --all --settle 0", on=2, says="done: 3 nodes restarted")
    expect(all(record.exists() for record in records), "each node got the package")
    expect(not before.items() & starts(site).items(), "each node was restarted")


def a_running_node_is_replaced(site: Site) -> None:
    """It is the first node of the context."""
    site.boot(5)
    site.run(f"{PROD} cluster replace --node 4 --new-node {host(5)} --ca ca --ssh {package(site)} --timeout 120")
    wait_until(lambda: "was removed" in site.run("holdfast status", 1, None), 30, "node 4 knows", poll=0.5)


def main() -> int:
    netns.require()
    counter = cases.from_arguments(__doc__)
    with contextlib.ExitStack() as stack, counter.story():
        site = Site(stack)
        for case in (the_first_node_starts, mistakes_change_nothing, grow_resumes_after_kills,
                     the_ca_moves_to_the_workstation, the_first_node_is_replaced, a_bad_key_does_not_clear_the_expiry,
                     one_command_renews_all_certificates, a_member_upgrades_with_its_own_certificate,
                     a_running_node_is_replaced):
            if not counter.run(case.__name__.replace("_", " "), case, site):  # Each needs those before it.
                print(*(site.log(number)[-1500:] for number in site.folders), sep="\n---\n")
                break
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
