"""Certificates that the cluster stores: one import serves SMTP, the API and the console of three nodes.

  ops/dev run tests/e2e/security/stored_certificates.py
"""

import logging
import os
import pathlib
import shutil
import smtplib
import socket
import ssl
import sys
import tempfile

import cases
import certs
import cluster as cluster_module
import harness
import sink as sink_module
from cases import expect, expect_equal, wait_until
from issuing_ca import IssuingCa
from tools import refusal, run_client

SECONDS = 30
HOSTS = ("relay.test", "node1.test", "node2.test", "node3.test")
SHOP = "mail.shop.test"
OPTIONS = harness.NodeOptions(routes={"*": "[127.0.0.1]:1"}, steady_leaders=False)


class Node(harness.Node):
    def __init__(self, options):
        super().__init__(options)
        self.key = self.directory / "secrets.key"
        self.submission, self.mixed = harness.free_port(), harness.free_port()
        self.tls_ports = implicit, api, console = [harness.free_port() for _ in range(3)]
        self.config.write_text(f"""{self.config.read_text()}
secrets_key_file: "{self.key}"
tls {{ stored: true }}
listeners {{ address: "127.0.0.1:{self.submission}" roles: SUBMISSION ignore_trusted_networks: true }}
listeners {{ address: "127.0.0.1:{self.mixed}" ignore_trusted_networks: true }}
listeners {{ address: "127.0.0.1:{implicit}" tls: IMPLICIT }}
api {{ address: "127.0.0.1:{api}" tls {{ stored: true }} }}
console {{ address: "127.0.0.1:{console}" tls {{ stored: true }} }}
""")


class Cluster(cluster_module.Cluster):
    def make_node(self, options):
        return Node(options)


def presented(node, port, host, context):
    """The certificate, or the error as text."""
    try:
        with socket.create_connection(("127.0.0.1", port), SECONDS) as plain:
            if port == node.submission:
                client = smtplib.SMTP(local_hostname="client.test")
                client.sock = plain
                client.getreply()
                client.ehlo()
                if client.docmd("STARTTLS")[0] != 220:
                    return "no STARTTLS"
            with context.wrap_socket(plain, server_hostname=host) as tls:
                return tls.getpeercert(binary_form=True)
    except OSError as error:
        return repr(error)


def wait_served(nodes, host, files, ca=None, version=ssl.TLSVersion.TLSv1_3):
    """On all ports. With `ca`, the client verifies the chain and the name."""
    context = ssl.create_default_context(cafile=ca.root) if ca else certs.client_context()
    context.maximum_version = version
    wanted = ssl.PEM_cert_to_DER_cert("".join(files[0].read_text().partition(ssl.PEM_FOOTER)[:2]))
    for node in nodes:
        for port in (node.submission, *node.tls_ports):
            ask = (node, port, host, context)
            wait_until(lambda ask=ask: presented(*ask) == wanted, SECONDS,
                       lambda ask=ask: f"the certificate for {host} on port {ask[1]}: {presented(*ask)}")


def wait_says(node, text, *arguments):
    def said():
        run = node.cli(*arguments, check=False)
        return " ".join((run.stdout + run.stderr).split())
    wait_until(lambda: text in said(), SECONDS, lambda: f"`{text}` in: {said()}", poll=0.3)


def run_hook(node, **variables):
    programs = pathlib.Path(harness.find_binary(node.client)).absolute().parent
    return run_client(["sh", harness.ROOT / "ops/package/certbot-hook"], environment={
        "PATH": f"{programs}:{os.environ['PATH']}", "HOLDFAST_TLS_DIR": str(node.directory / "tls"),
        "HOLDFAST_GROUP": str(os.getgid()), **{name: str(value) for name, value in variables.items()}})


class Trial:
    def __init__(self, cluster, folder):
        self.nodes, self.first, self.folder = cluster.nodes, cluster.nodes[0], folder
        self.ca = IssuingCa(folder)
        self.own, self.shop = self.ca.issue(*HOSTS), self.ca.issue("*.shop.test")
        self.next_hop = certs.self_signed(folder)
        for node in self.nodes:
            node.options.environment = {"SSL_CERT_FILE": str(self.next_hop[0])}

    def without_a_certificate_errors_are_temporary(self):
        node = self.first
        with smtplib.SMTP("127.0.0.1", node.submission, "client.test", SECONDS) as client:
            client.ehlo()
            expect(not client.has_extn("starttls"), "STARTTLS is offered")
            for command in ("STARTTLS", "MAIL FROM:<a@shop.test>"):
                expect_equal(client.docmd(command)[0], 454, command)
        for port in node.tls_ports:
            expect(isinstance(presented(node, port, None, certs.client_context()), str), "a handshake succeeded")
        with smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", SECONDS) as client:
            client.sendmail("a@shop.test", "b@one.test", "Subject: x\r\n\r\nx\r\n")
        wait_says(node, "no SMTP certificate yet", "overview")
        expect_equal(node.metric("holdfast_certificate_missing"), 1, "the metric")

    def every_node_needs_the_secrets_key(self):
        first, _, third = self.nodes
        importing = ("tls", "import", *map(str, self.own))
        wait_says(first, "but node 3 (node3.test) has none", *importing)
        wait_says(first, "but node 3 (node3.test) has none", "user", "add", "billing")
        third.cli("secret", "key", "create", "--file", str(third.key))
        wait_says(first, "but node 3 (node3.test) has a different one", *importing)
        shutil.copy(first.key, third.key)
        wait_until(lambda: first.cli("user", "add", "billing", check=False).returncode == 0, SECONDS, "the user")
        with smtplib.SMTP("127.0.0.1", first.mixed, "client.test", SECONDS) as client:
            client.ehlo()
            expect_equal(client.docmd("AUTH PLAIN")[0], 454, "AUTH")
            client.mail("a@shop.test")
            expect_equal(client.rcpt("b@one.test")[0], 454, "relaying by a client that could not authenticate")
        wait_says(first, "relay.test was imported", *importing)

    def one_import_serves_all_nodes(self):
        wait_served(self.nodes, "relay.test", self.own, self.ca)
        run_hook(self.nodes[1], LEGO_CERT_PATH=self.shop[0], LEGO_CERT_KEY_PATH=self.shop[1], LEGO_CERT_DOMAIN="shop")
        wait_served(self.nodes, SHOP.upper(), self.shop, self.ca)
        wait_served(self.nodes, SHOP, self.shop, self.ca, ssl.TLSVersion.TLSv1_2)
        for host in (None, "unknown.test"):
            wait_served(self.nodes, host, self.own)
        wait_says(self.first, "3 node3.test relay.test", "tls", "list")
        wait_until(lambda: self.first.metric("holdfast_certificate_missing") == 0, SECONDS, "the metric")

    def unusable_files_are_refused(self):
        encrypted = [self.folder / "pkcs8.key", self.folder / "traditional.key"]
        for tool, path in zip(("pkey", "ec"), encrypted):
            run_client(["openssl", tool, "-in", self.own[1], "-aes128", "-passout", "pass:secret", "-out", path])
        for arguments, text in (
                ((self.own[0], self.shop[1]), f"{self.shop[1]} does not match the certificate for relay.test"),
                *(((self.own[0], path), f"{path}:1: the private key is encrypted") for path in encrypted),
                (self.ca.issue(*HOSTS, days=(-9, -1)), "expired on"),
                (self.ca.issue(*HOSTS, days=(1, 9)), "not valid before"),
                ((self.ca.root, self.ca.root.with_suffix(".key")), "a CA certificate without host names"),
                ((*self.shop, "--name", "Relay.test"), "no stored certificate would cover node1.test"),
                ((*self.own, "--name", "acme:x"), "invalid certificate name")):
            said = refusal(self.first, "tls", "import", *map(str, arguments))
            expect(text in said, said)
        expect("--force" in refusal(self.first, "tls", "remove", "relay.test"), "no advice")

    def a_client_certificate_is_checked(self):
        logging.getLogger("mail.log").disabled = True  # The sink logs each failed handshake.
        context = certs.server_context(*self.next_hop)
        context.load_verify_locations(self.ca.root)
        context.verify_mode = ssl.CERT_REQUIRED
        pem = "".join(path.read_text() for path in self.ca.issue("client.test", days=(-84, 6)))
        self.first.cli("secret", "set", "ours", input_text=pem)
        with sink_module.Sink(sink_module.SinkOptions(tls=context)) as sink:
            self.first.apply_policy(policy_extra=(
                f'routes {{ destination: "one.test" next_hop: "[127.0.0.1]:{sink.port}" client_certificate: "ours" }}'))
            wait_says(self.first, "lacks the extended key usage clientAuth", "route", "test", "one.test")
            wait_says(self.first, "lacks the extended key usage clientAuth", "--output", "json", "queue", "list")
            wait_says(self.first, "the client certificate ours expires in 5 days", "status")
            context.maximum_version = ssl.TLSVersion.TLSv1_2
            wait_says(self.first, "lacks the extended key usage clientAuth", "route", "test", "one.test")
            context.load_cert_chain(*self.own)
            said = self.first.cli("route", "test", "one.test", check=False).stdout
            expect("handshake: certificate" in said and "clientAuth" not in said, f"an untrusted server: {said}")
            self.first.apply_policy()

    def the_secrets_key_is_rotated(self):
        first = self.first
        first.cli("secret", "key", "rotate", "--file", str(first.key))
        for node in self.nodes[1:]:
            shutil.copy(first.key, node.key)
        wait_says(first, "re-encrypted", "secret", "renew")
        self.nodes[2].kill()
        first.kill()
        first.start()
        wait_served(self.nodes[:2], SHOP, self.shop, self.ca)

    def an_unheard_node_blocks_a_new_name_but_no_renewal(self):
        new = ("tls", "import", *map(str, self.ca.issue("new.test")))
        wait_says(self.first, "but node 3 does not answer", *new)
        self.first.cli(*new, "--force")
        self.own = self.ca.issue(*HOSTS)
        said = run_hook(self.first, RENEWED_LINEAGE=f"{self.own[0].parent}/")
        expect("relay.test was replaced" in said, said)
        self.first.cli("tls", "remove", "New.test")
        self.nodes[2].start()
        wait_served(self.nodes, "new.test", self.own)

    def a_backup_restores_them_with_the_new_key_alone(self):
        backup = self.folder / "backup"
        self.first.cli("backup", str(backup))
        wait_says(self.first, "relay.test, shop", "backup", "show", str(backup))
        private = self.own[1].read_bytes().splitlines()[2]
        for path in (backup, *self.first.directory.rglob("*.log")):
            expect(private not in path.read_bytes(), f"the private key is in {path}")
        with Node(OPTIONS) as node:
            node.key.write_text(next(line for line in self.first.key.read_text().splitlines() if line[0] != "#"))
            node.start()
            node.wait_admin_service()
            newer = self.ca.issue(*HOSTS)
            node.cli("tls", "import", "-", input_text=newer[1].read_text() + newer[0].read_text())
            said = " ".join(node.cli("restore", str(backup)).stdout.split())
            expect("TLS 1 certificate" in said and "keeps its own certificate relay.test" in said, said)
            wait_served([node], SHOP, self.shop, self.ca)
            wait_served([node], "relay.test", newer, self.ca)
            node.cli("restore", str(backup), "--force")
            wait_served([node], "relay.test", self.own, self.ca)


def main():
    counter = cases.from_arguments(__doc__)
    with tempfile.TemporaryDirectory(prefix="holdfast-") as folder, Cluster(3, OPTIONS) as cluster, counter.story():
        trial = Trial(cluster, pathlib.Path(folder))
        trial.first.cli("secret", "key", "create", "--file", str(trial.first.key))
        shutil.copy(trial.first.key, cluster.nodes[1].key)
        cluster.start()
        for case in (trial.without_a_certificate_errors_are_temporary, trial.every_node_needs_the_secrets_key,
                     trial.one_import_serves_all_nodes, trial.unusable_files_are_refused,
                     trial.a_client_certificate_is_checked, trial.the_secrets_key_is_rotated,
                     trial.an_unheard_node_blocks_a_new_name_but_no_renewal,
                     trial.a_backup_restores_them_with_the_new_key_alone):
            counter.run(case.__name__.replace("_", " "), case)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
