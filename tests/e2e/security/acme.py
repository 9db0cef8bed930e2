"""Three nodes obtain certificates from Pebble, through a proxy that records requests and injects faults."""

import contextlib
import dataclasses
import email.utils
import http.client
import pathlib
import smtplib
import ssl
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable

import acme_proxy
import cases
import certs
import cluster as cluster_module
import dns_responder
import harness
import membership
import pebble
from cases import expect, expect_equal, wait_until

SHARED, LATE = "relay.test", "late.test"
HOSTS = ["node1.test", "node2.test", "node3.test"]
FAILING = "holdfast_acme_names_failing"


class Nodes(cluster_module.Cluster):
    """Node N answers challenges on 127.0.0.N. Node 1 cannot reach the CA: its HTTPS proxy is a closed port."""

    def __init__(self, key):
        self.challenge_port, self.made, self.roots = harness.free_port(), 0, key.with_name("roots.pem")
        super().__init__(3, harness.NodeOptions(node_extra=f'secrets_key_file: "{key}"\ntls {{ stored: true }}\n'))

    def make_node(self, options):
        self.made += 1
        return harness.Node(dataclasses.replace(
            options, node_extra=f'{options.node_extra}acme_addresses: "127.0.0.{self.made}:{self.challenge_port}"\n',
            environment={"SSL_CERT_FILE": str(self.roots), "https_proxy": f"http://127.0.0.1:{harness.free_port()}",
                         "no_proxy": "none.test" if self.made == 1 else "*"}))


@dataclasses.dataclass
class World:
    folder: pathlib.Path
    cluster: Nodes
    ca: pebble.Pebble
    front: acme_proxy.Proxy
    dns: str

    @property
    def node(self):
        return self.cluster.nodes[2]

    def acme(self, *arguments, code=0):
        run = self.node.cli("acme", *map(str, arguments), check=False, timeout=120)
        expect_equal(run.returncode, code, f"acme {arguments}: {run.stdout}{run.stderr}")
        return run.stdout + run.stderr

    def states(self):
        return {one["name"]: one["state"] for one in self.node.cli_json("acme", "status")["names"]}

    def served(self, name, node=None, other_than=None):
        """Waits for a certificate that a verifying SMTP client accepts for the name."""
        context = ssl.create_default_context(cafile=self.ca.root())

        def fetch():
            with contextlib.closing(smtplib.SMTP("127.0.0.1", (node or self.node).smtp_port, "client.test")) as client:
                client.ehlo()
                if client.docmd("STARTTLS")[0] != 220:
                    return None
                with contextlib.suppress(ssl.SSLError), context.wrap_socket(client.sock, server_hostname=name) as tls:
                    pem = ssl.DER_cert_to_PEM_cert(tls.getpeercert(True))
                    return pem != other_than and pem
            return None

        return wait_until(fetch, 60, lambda: f"a certificate for {name}: {self.acme('status')}", poll=0.3)


def public_key(pem):
    return subprocess.run(["openssl", "x509", "-noout", "-pubkey"], input=pem, text=True, capture_output=True,
                          check=True).stdout


def wait_for_secrets_key(world: World) -> None:
    command = ("enable", "--acme-directory", world.front.directory, "--accept-terms")
    wait_until(lambda: "needs --acme-authority" in world.acme(*command, code=1),
               60, "all nodes report the secrets key, and the unknown CA is refused", poll=0.5)


def bad_settings(world):
    url = world.front.directory
    good = ("--accept-terms", "--acme-authority", world.front.authority)
    wait_for_secrets_key(world)
    for arguments, words in [((url,), "--accept-terms"),
                             ((url, "--accept-terms", "--acme-authority", world.ca.key), "expected PEM certificates"),
                             ((url.replace("https", "http"), *good), "only https"),
                             ((url + "x", *good), "404"),
                             ((url, *good, "--contact", "nobody"), "--contact"),
                             ((url, *good, "--shared-name", "*.relay.test"), "DNS-01")]:
        said = world.acme("enable", "--acme-directory", *arguments, code=1)
        expect(words in said, said)
    expect("ACME is off" in world.acme("renew", code=1), "a refused setting turned ACME on")


def first_orders(world):
    world.cluster.transfer(0, 1)
    said = world.acme("enable", "--acme-directory", world.front.directory, "--acme-authority", world.front.authority,
                      "--accept-terms", "--contact", "ops@relay.test", "--shared-name", SHARED, "--shared-name", LATE,
                      "--wait", "90s", code=1)
    expect_equal(world.states(), {**dict.fromkeys([*HOSTS, SHARED], "VALID"), LATE: "FAILED"}, said)
    expect(f"{LATE}: validation failed" in said, said)
    expect("event=acme_delegated" in world.cluster.nodes[0].log_text(), "node 1 did not pass the orders on")
    for node, host in zip(world.cluster.nodes, HOSTS):
        world.served(host, node)
        world.served(SHARED, node)
    expect_equal((world.front.orders(), world.node.metric(FAILING)), (5, 1), "orders and failing names")
    expect(LATE in str(world.node.status()["warnings"]), "the status has no warning")


def node_joins(world):
    node = membership.join(world, world.node, 4)
    world.served("node4.test", node)
    world.served(LATE)
    expect_equal((world.front.orders(), world.node.metric(FAILING)), (7, 0), "orders and failing names")


def outage(world):
    front, before, orders = world.front, world.served(SHARED), world.front.orders()
    for form in (lambda: "3", lambda: email.utils.formatdate(time.time() + 4, usegmt=True)):
        front.fault = lambda path, form=form: "finalize" in path and (503, {"Retry-After": form()}, b"maintenance")
        seen = len(front.requests)
        world.acme("renew", SHARED)
        wait_until(lambda seen=seen: any(one[2] == 503 for one in front.requests[seen:]), 60, "a 503")
        expect("answered 503" in world.acme("status", "--wait", "60s", code=1), "the status lacks the failure")
        expect_equal(world.served(SHARED), before, "the certificate during the outage")
    front.fault = lambda _: None
    world.acme("renew", SHARED)
    expect_equal(public_key(world.served(SHARED, other_than=before)), public_key(before), "the key")
    pauses = [later[0] - one[0] for one, later in zip(front.requests, front.requests[1:]) if one[2] == 503]
    expect(min(pauses) > 2.5, f"seconds after a Retry-After of at least 3: {pauses}")
    expect_equal(front.orders(), orders + 1, "orders")


def orderer_dies(world):
    wait_for_secrets_key(world)
    world.acme("enable", "--acme-directory", world.front.directory, "--acme-authority", world.front.authority,
               "--accept-terms", "--shared-name", SHARED, "--wait", "90s")
    front, before, orders = world.front, world.served(SHARED), world.front.orders()
    seen, orderer = len(front.requests), world.cluster.nodes[1]
    logged = orderer.log_text().count("event=acme_ordered")

    def finalized():
        return any("finalize" in path and code == 200 for _, path, code, _ in front.requests[seen:])

    front.fault = lambda path: "my-order" in path and finalized() and (200, {}, b'{"status": "processing"}')
    world.cluster.transfer(0, 2)
    world.acme("renew", SHARED, "--new-key")
    wait_until(finalized, 60, "the order is finalized")
    orderer.kill()
    front.fault = lambda _: None
    expect_equal(orderer.log_text().count("event=acme_ordered"), logged + 1, "orders of node 2")
    expect(public_key(world.served(SHARED, other_than=before)) != public_key(before), "--new-key kept the key")
    expect_equal(front.orders(), orders + 1, "orders")


def replacement(world):
    before, orders = world.served(HOSTS[1]), world.front.orders()
    node = world.cluster.add(5)
    node.config.write_text(node.config.read_text().replace("node5.test", HOSTS[1]))
    node.spawn()
    world.node.cli("cluster", "join", "--node", "5", "--address", membership.address(world, 5), "--replaces", "2",
                   "--reason", "a test", "--timeout", "120", timeout=130)
    wait_until(node.ready, 60, "node 5 is ready")
    world.acme("status", "--wait", "60s")
    expect_equal((world.served(HOSTS[1], node), world.front.orders()), (before, orders), "certificate and orders")


def imported(world):
    (world.folder / "own").mkdir()
    world.node.cli("tls", "import", *map(str, certs.self_signed(world.folder / "own", "own.test")))
    world.acme("enable", "--acme-directory", world.front.directory, "--shared-name", "own.test", "--shared-only",
               "--contact", "other@relay.test")
    world.acme("disable", "--shared-name", LATE)
    expect_equal(world.states(), {SHARED: "VALID", "own.test": "IMPORTED"}, "states")
    expect("imported certificate" in world.acme("renew", "own.test", code=1), "the reason")
    for words in (b"other@relay.test", b"badNonce"):
        expect(any(words in one[3] for one in world.front.requests), f"Pebble never sent {words}")


def change_account(world, *command):
    def key_authorization():
        with contextlib.closing(http.client.HTTPConnection("127.0.0.3", world.cluster.challenge_port, 60)) as node:
            node.request("GET", "/.well-known/acme-challenge/token")
            return node.getresponse().read()

    before = key_authorization()
    world.acme(*command)
    wait_until(lambda: key_authorization() != before, 60, "a new account key", poll=0.3)


def lost_account(world):
    """The first account was created by the command, and the second in the background."""
    change_account(world, "enable", "--acme-directory", world.front.directory, "--new-key")
    for name in ("first", "second"):
        with pebble.Pebble(world.folder / name, world.cluster.challenge_port, world.dns) as ca:
            world.ca = ca
            world.front.forward_to(ca)
            change_account(world, "renew", SHARED)
            world.acme("renew", SHARED, "--wait", "60s")
            world.served(SHARED)


def staging(world):
    """The nodes' system CAs have the first CA, and not the second."""
    (world.folder / "roots.pem").write_bytes(world.ca.root().read_bytes())
    before, orders = world.served(SHARED), world.front.orders()
    with pebble.Pebble(world.folder / "trial", world.cluster.challenge_port, world.dns) as ca:
        said = world.acme("enable", "--acme-directory", ca.directory, "--acme-authority", ca.authority,
                          "--accept-terms",
                          "--wait", "60s", code=1)
    expect("clients would not trust" in said and "clients would not trust" in str(world.node.status()["warnings"]),
           said)
    expect_equal(world.served(SHARED), before, "the certificate after the trial")
    world.acme("enable", "--acme-directory", world.front.directory, "--acme-authority", world.front.authority,
               "--accept-terms", "--wait", "60s")
    expect_equal((world.served(SHARED), world.front.orders()), (before, orders), "after the return")
    (world.folder / "roots.pem").unlink()


def renewal(world):
    with pebble.Pebble(world.folder / "short", world.cluster.challenge_port, world.dns, lifetime_seconds=12) as ca:
        world.ca = ca
        change_account(world, "enable", "--acme-directory", ca.directory, "--acme-authority", ca.authority,
                       "--accept-terms")
        first = world.served(SHARED)
        expect_equal(public_key(world.served(SHARED, other_than=first)), public_key(first), "the key")
        expect("ACME is off" in world.acme("disable"), "disable")


def run_story(counter: cases.Cases, *steps: tuple[str, Callable[[World], None]]) -> None:
    """On a new cluster with a new CA, until a step fails."""
    zone = {name: dns_responder.Answer(((dns_responder.A, f"127.0.0.{number}"),))
            for number, name in [*enumerate([*HOSTS, "node4.test"], 1), (3, SHARED), (4, LATE)]}
    with tempfile.TemporaryDirectory() as temporary, dns_responder.Responder(zone) as responder:
        folder, dns = pathlib.Path(temporary), f"127.0.0.1:{responder.port}"
        with Nodes(folder / "secrets.key") as cluster, pebble.Pebble(folder, cluster.challenge_port, dns) as ca, \
                counter.story():
            cluster.nodes[0].cli("secret", "key", "create", "--file", str(folder / "secrets.key"))
            cluster.start()
            world = World(folder, cluster, ca, acme_proxy.Proxy(*certs.self_signed(folder)), dns)
            world.front.forward_to(ca)
            for name, case in steps:
                if not counter.run(name, case, world):
                    cluster.print_logs()
                    break


def main():
    counter = cases.from_arguments(__doc__)
    run_story(counter,
              ("settings that cannot work are refused", bad_settings),
              ("a bad name, and a leader that cannot reach the CA, block no other name", first_orders),
              ("a new node gets a certificate, and ends the backoff of a shared name", node_joins),
              ("an outage keeps certificate, order and key, and Retry-After is honoured", outage),
              ("an imported certificate is left alone", imported),
              ("an account that the CA has lost is replaced, with a new key", lost_account),
              ("a trial with an untrusted CA replaces no trusted certificate", staging),
              ("another CA replaces the certificates, which are then renewed unattended", renewal))
    run_story(counter,
              ("another node completes the order of a killed one", orderer_dies),
              ("a replacement serves the stored certificate", replacement))
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
