"""Where mail goes, and who we are: MX records, resolv.conf and the hosts file of a machine that is the test's own.

  ops/dev run tests/e2e/outbound/routing.py [--only NAME]

It runs in network and mount namespaces, so that name servers have port 53, mail servers port 25 and public addresses,
and the system's files be others; nothing of the machine changes, and nothing leaves it.
"""

import contextlib
import os
import pathlib
import re
import select
import shutil
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator

from aiosmtpd.controller import Controller

import cases
import cluster
import dns_responder
import haproxy
import harness
import netns
import plain_mail
from cases import expect, expect_equal, wait_until
from dns_responder import A, MX, Answer

HERE = pathlib.Path(__file__).absolute().parent

UNIT = harness.ROOT / "ops" / "systemd" / "holdfastd.service"
PRIMARY = "192.0.2.1"
PUBLIC = "203.0.113.7"  # Of this cluster, as the world sees it.
OTHER_SERVER = "127.0.0.2"
ANSWERS = {
    "own.test": Answer(((MX, "10 primary.own.test"), (MX, "20 Backup.Own.test"), (MX, "30 worse.own.test"))),
    "primary.own.test": Answer(((A, PRIMARY),)),
    "backup.own.test": Answer(((A, PUBLIC),)),
    "worse.own.test": Answer(((A, PUBLIC),)),
    "ours.test": Answer(((MX, "10 node.ours.test"),)),
    "node.ours.test": Answer(((A, PUBLIC),)),
    "house.test": Answer(((MX, "10 primary.own.test"),)),
}


class Inbox:
    """A mail server at PRIMARY, port 25, while the `with` block lasts."""

    def __init__(self) -> None:
        self.recipients: list[str] = []
        self._controller = Controller(self, hostname=PRIMARY, port=25)

    async def handle_DATA(self, _server: object, _session: object, envelope: object) -> str:  # noqa: N802
        self.recipients += envelope.rcpt_tos
        return "250 OK"

    def __enter__(self) -> "Inbox":
        self._controller.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._controller.stop()


@contextlib.contextmanager
def public_port() -> Iterator[socket.socket]:
    """Where the world's connections to this cluster would arrive."""
    with socket.create_server((PUBLIC, 25)) as server:
        yield server


def somebody_came(server: socket.socket) -> bool:
    return bool(select.select([server], [], [], 0)[0])


def waiting_node(**options: object) -> harness.Node:
    """It tries only when it is told to."""
    return harness.Node(harness.NodeOptions(**{"retry_waits": ("1h",), "expiry": "2h", **options}))


def deferred(node: harness.Node, attempts: int = 1) -> dict:
    """The only message's only recipient, once it was deferred so often."""
    def look() -> dict | None:
        for entry in node.cli_json("queue", "list").get("messages", []):
            recipient = node.cli_json("queue", "show", entry["queue_id"])["recipients"][0]
            if recipient.get("attempts", 0) >= attempts and recipient.get("last_status"):
                return recipient
        return None
    return wait_until(look, 30, lambda: f"a deferred message:\n{node.log_tail()}")


def retry(node: harness.Node) -> None:
    node.cli("queue", "retry", "--all", "--reason", "test")


def write_servers(*servers: str) -> None:
    pathlib.Path("/etc/resolv.conf").write_text("".join(f"nameserver {server}\n" for server in servers))


def backup_behind_nat_waits_for_the_primary() -> str:
    """Neither its hostname nor an address of its interfaces is what the MX record says."""
    with public_port() as public, waiting_node(policy_extra=f'own_hosts: "{PUBLIC}"') as node:
        node.start()
        plain_mail.send(node, "user@own.test", "kept")
        recipient = deferred(node)
        expect_equal(recipient["outcome"], "open", f"outcome ({recipient['last_status']})")
        expect(not somebody_came(public), "the node connected to itself")
        with Inbox() as inbox:
            retry(node)
            wait_until(node.queue_empty, 30, lambda: f"delivered to the primary:\n{node.log_tail()}")
            expect_equal(inbox.recipients, ["user@own.test"], "what the primary got")
        return recipient["last_status"]


def best_mx_ourselves_is_said_as_such() -> str:
    with public_port() as public, waiting_node(policy_extra='own_hosts: "NODE.ours.test"') as node:
        node.start()
        plain_mail.send(node, "user@ours.test", "ours")
        recipient = deferred(node)
        expect_equal(recipient["outcome"], "open", "outcome")
        expect("itself the best MX host of ours.test" in recipient["last_status"], recipient["last_status"])
        expect("event=route_leads_back" in node.log_text(), "a warning in the log")
        expect(not somebody_came(public), "the node connected to itself")
        return recipient["last_status"]


def route_to_a_member_waits_on_every_node() -> None:
    port = harness.free_port()
    extra = f'attempts {{ source_addresses: "{PRIMARY}" }}\n'
    options = harness.NodeOptions(retry_waits=("1h",), expiry="2h", node_extra=extra,
                                  policy_extra='postmaster_address: "admin@one.test" trusted_networks: "127.0.0.1"')
    with cluster.Cluster(3, options) as nodes, Inbox() as inbox:
        first, second, _ = nodes.nodes
        with open(second.directory / "node.textproto", "a") as file:
            file.write(f'listeners {{ address: "0.0.0.0:{port}" roles: MX }}\n')
        routes = {"literal.test": f"[127.0.0.1]:{second.smtp_port}", "named.test": f"[primary.own.test]:{port}"}
        nodes.start()
        first.apply_policy(routes=routes)
        for node in nodes.nodes:
            wait_until(lambda node=node: "named.test" in node.cli("policy", "show").stdout, 30, "the routes")
        for node in nodes.nodes:
            for domain in routes:
                plain_mail.send(node, f"user@{domain}", "loop")
                wait_until(lambda node=node, domain=domain: re.search(f"event=deferred .*{domain}.*leads back",
                                                                      node.log_text()), 30, node.log_tail)
        expect_equal(sum(node.log_text().count(" event=accepted ") for node in nodes.nodes), 6, "accepted messages")
        wait_until(lambda: "leads back" in first.cli("overview", check=False).stdout, 30, "the cause", 0.5)
        first.apply_policy(routes={"*": "[primary.own.test]"})  # Another port at the same address.
        wait_until(lambda: retry(first) or len(inbox.recipients) == 6, 30, first.log_tail, 1)


def loop_through_a_load_balancer_waits() -> None:
    with waiting_node() as node, Inbox() as inbox:
        node.start()
        with haproxy.HAProxy({"smtp": f"server node 127.0.0.1:{node.smtp_port}"}) as balancer:
            node.apply_policy(routes={"*": f"[127.0.0.1]:{balancer.ports['smtp']}"})
            plain_mail.send(node, "user@far.test", "loop")
            wait_until(lambda: retry(node) or "leads back" in node.cli("overview", check=False).stdout, 30,
                       node.log_tail, 0.5)
        expect_equal(node.log_text().count(" event=accepted "), 3, "passes")
        node.apply_policy(routes={"*": "[primary.own.test]"})
        wait_until(lambda: retry(node) or node.queue_empty(), 30, node.log_tail, 0.5)
        expect_equal(inbox.recipients, ["user@far.test"], "what arrived")


def corrected_resolv_conf_is_followed() -> str:
    write_servers(OTHER_SERVER)
    try:
        with waiting_node() as node, Inbox() as inbox:
            node.start()
            plain_mail.send(node, "user@house.test", "house")
            before = deferred(node)["last_status"]
            write_servers("127.0.0.1", OTHER_SERVER)
            wait_until(lambda: retry(node) or node.queue_empty(), 30, lambda: f"arrival:\n{node.log_tail()}", poll=0.5)
            expect_equal(inbox.recipients, ["user@house.test"], "what arrived")
            return before
    finally:
        write_servers("127.0.0.1", OTHER_SERVER)


def host_of_a_route_is_in_the_hosts_file() -> None:
    hosts = pathlib.Path("/etc/hosts")
    before = hosts.read_text()
    hosts.write_text(f"{before}\r\n{PRIMARY}\tSmartHost.Example smarthost # of the house\r\n")
    routes = {"one.test": "[smarthost]", "two.test": "smarthost.example"}
    try:
        with waiting_node(routes=routes) as node, Inbox() as inbox:
            node.start()
            for domain in routes:
                plain_mail.send(node, f"user@{domain}", domain)
            wait_until(node.queue_empty, 30, lambda: f"arrival:\n{node.log_tail()}")
            expect_equal(sorted(inbox.recipients), ["user@one.test", "user@two.test"], "what arrived")
    finally:
        hosts.write_text(before)


def host_of_a_route_is_in_a_search_domain() -> None:
    pathlib.Path("/etc/resolv.conf").write_text("nameserver 127.0.0.1\nsearch own.test\n")
    try:
        with waiting_node(routes={"one.test": "[primary]"}) as node, Inbox() as inbox:
            node.start()
            plain_mail.send(node, "user@one.test", "short")
            wait_until(node.queue_empty, 30, lambda: f"arrival:\n{node.log_tail()}")
            expect_equal(inbox.recipients, ["user@one.test"], "what arrived")
    finally:
        write_servers("127.0.0.1", OTHER_SERVER)


def node_on_all_addresses(unit: pathlib.Path) -> harness.Node:
    """Under the unit's address filter."""
    return waiting_node(enter=("/usr/bin/python3", str(HERE / "address_filter.py"), str(unit)),
                        policy_extra='postmaster_address: "admin@one.test"',
                        # The name servers here sign nothing, and a node would warn of that.
                        node_extra='listeners { address: "0.0.0.0:25" roles: MX }\nhostname: "other.test"\n'
                        'resolver { trust_anchor_file: "off" }\n')


def shipped_unit_lets_a_node_know_its_addresses() -> str:
    with node_on_all_addresses(UNIT) as node:
        node.start()
        plain_mail.send(node, "user@ours.test", "ours")
        status = deferred(node)["last_status"]
        expect("itself the best MX host of ours.test" in status, status)
        expect(not node.cli_json("status").get("warnings"), "a warning without a reason")
        return status


def node_that_cannot_know_them_says_so() -> str:
    with tempfile.TemporaryDirectory() as directory:
        unit = pathlib.Path(directory) / "holdfastd.service"
        unit.write_text(UNIT.read_text().replace(" AF_NETLINK\n", "\n"))
        with node_on_all_addresses(unit) as node:
            node.start()
            expect("event=own_addresses_unknown" in node.log_text(), "a warning at start")
            warnings = node.cli_json("status")["warnings"]
            expect("own_hosts" in warnings[0], f"what to do: {warnings}")
            expect(warnings[0] in node.cli("status").stdout, "the same for people")
            return warnings[0]


def shipped_units_are_understood_by_systemd() -> None:
    """It would only complain that the programs are not installed."""
    with tempfile.TemporaryDirectory() as directory:
        for unit in UNIT.parent.glob("holdfast*"):
            text = re.sub(r"/usr/s?bin/\w+", "/bin/true", unit.read_text())
            (pathlib.Path(directory) / unit.name).write_text(text)
        run = subprocess.run(["systemd-analyze", "verify", "--man=no", *pathlib.Path(directory).iterdir()],
                             capture_output=True, text=True, check=False)
        expect_equal((run.returncode, run.stdout + run.stderr), (0, ""), "systemd-analyze verify")


def system_calls(name: str) -> set[str]:
    """Those of a group such as @resources, as systemd defines it."""
    if not name.startswith("@"):
        return {name}
    listing = subprocess.check_output(["systemd-analyze", "syscall-filter", name], text=True)
    return set().union(*map(system_calls, re.findall(r"^ +([@\w-]+)$", listing, re.M)))


def the_unit_lets_threads_lower_their_priority() -> None:
    allowed: set[str] = set()
    for denies, names in re.findall(r"^SystemCallFilter=(~?)(.*)", UNIT.read_text(), re.M):
        calls = set().union(*map(system_calls, names.split()))
        allowed = allowed - calls if denies else allowed | calls
    expect_equal(allowed & system_calls("@resources"), {"setpriority"}, "allowed calls of @resources")


CASES = (
    ("a backup MX behind NAT waits for the primary", backup_behind_nat_waits_for_the_primary),
    ("being the best MX oneself is said as such", best_mx_ourselves_is_said_as_such),
    ("a route to a member waits on every node", route_to_a_member_waits_on_every_node),
    ("a loop through a load balancer waits", loop_through_a_load_balancer_waits),
    ("a corrected resolv.conf is followed", corrected_resolv_conf_is_followed),
    ("the host of a route is found in the hosts file", host_of_a_route_is_in_the_hosts_file),
    ("the host of a route is found in a search domain", host_of_a_route_is_in_a_search_domain),
    ("the shipped unit lets a node know its addresses", shipped_unit_lets_a_node_know_its_addresses),
    ("a node that can't know its addresses says so", node_that_cannot_know_them_says_so),
    ("systemd understands the shipped units", shipped_units_are_understood_by_systemd),
    ("the unit lets threads lower their priority", the_unit_lets_threads_lower_their_priority),
)


@contextlib.contextmanager
def machine_of_our_own() -> Iterator[None]:
    """Inside the namespaces: addresses, name servers, and copies of the system's files in their place."""
    for command in (("link", "set", "lo", "up"), ("addr", "add", f"{PRIMARY}/32", "dev", "lo"),
                    ("addr", "add", f"{PUBLIC}/32", "dev", "lo")):
        subprocess.run(["ip", *command], check=True)
    with tempfile.TemporaryDirectory() as directory:
        for name in ("/etc/resolv.conf", "/etc/hosts"):
            copy = pathlib.Path(directory) / pathlib.Path(name).name
            shutil.copyfile(name, copy)
            subprocess.run(["mount", "--bind", str(copy), os.path.realpath(name)], check=True)
        write_servers("127.0.0.1", OTHER_SERVER)
        # The second one knows nothing: whoever asks it about the names above goes wrong.
        failing = {"house.test": Answer(rcode=dns_responder.SERVFAIL)}
        with dns_responder.Responder(ANSWERS, port=53), dns_responder.Responder(failing, OTHER_SERVER, 53):
            yield


def main() -> int:
    counter = cases.from_arguments(__doc__)
    netns.require()
    with machine_of_our_own():
        for name, function in CASES:
            counter.run(name, function)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
