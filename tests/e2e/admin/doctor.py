"""`holdfast doctor` on three nodes: following its advice makes it pass, and a fault of one node is reported by all.

It runs in a network namespace, so that the nodes have public addresses; nothing leaves it.
"""

import contextlib
import dataclasses
import json
import pathlib
import re
import subprocess
import sys
import tempfile

import cases
import cluster as cluster_module
import dns_responder
import harness
import netns
from cases import expect, expect_equal, wait_until
from dns_zone import Zone
from tools import run_client

SECONDS = 60
STREAM = 'streams { name: "bulk" return_domain: "bounce.shop.example" unsubscribe_url: "https://mail.shop.example" }\n'
LINK = ("fail", "unsubscribe", "stream bulk")


class World(cluster_module.Cluster):
    """Node N has the address 192.0.2.N."""

    def __init__(self, folder, zone, dns_port):
        self.folder, self.zone = folder, zone
        names = ",".join(f"DNS:{name}" for name in ("node1.test", "node2.test", "node3.test", "mail.shop.example"))
        run_client(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes",
                    "-days", "90", "-subj", "/CN=relay", "-addext", f"subjectAltName={names}",
                    "-keyout", f"{folder}/key.pem", "-out", f"{folder}/cert.pem"])
        self.tls = f'tls {{ certificate_file: "{folder}/cert.pem" key_file: "{folder}/key.pem" }}\n'
        super().__init__(3, harness.NodeOptions(
            node_extra=f'resolver {{ forwarders: "127.0.0.1:{dns_port}" trust_anchor_file: "off" }}\n'
                       f'secrets_key_file: "{folder}/secrets.key"\n{self.tls}',
            policy_extra='postmaster_address: "postmaster@shop.example"',
            environment={"SSL_CERT_FILE": f"{folder}/cert.pem", "no_proxy": "*"}))

    def make_node(self, options):
        address = "192.0.2." + options.node_extra.split("node_id: ")[1][0]
        subprocess.run(["ip", "addr", "add", f"{address}/32", "dev", "lo"], check=True)
        more = f'attempts {{ source_addresses: "{address}" }}\nlisteners {{ address: "{address}:25" }}\n'
        return harness.Node(dataclasses.replace(options, node_extra=options.node_extra + more))

    def doctor(self, *flags):
        """{(verdict, check, subject): findings} of the problems."""
        run = self.nodes[0].cli("doctor", "--problems", "--output", "json", *flags, check=False)
        expect(run.stdout, run.stderr)
        found = {}
        for one in json.loads(run.stdout)["findings"]:
            expect(one["command"], f"no next command: {one}")
            found.setdefault((one["verdict"], one["check"], one["subject"]), []).append(one)
        expect_equal(run.returncode, int(any(key[0] == "fail" for key in found)), f"exit code for {found}")
        return found

    def wait_for(self, *keys):
        return wait_until(lambda: set(keys) <= set(found := self.doctor()) and found, SECONDS,
                          lambda: f"{keys} in {self.doctor()}", poll=0.5)

    def wait_says(self, number, code, *patterns):
        runs = []

        def says():
            runs.append(self.nodes[number - 1].cli("doctor", check=False))
            return runs[-1].returncode == code and all(re.search(one, runs[-1].stdout) for one in patterns)
        wait_until(says, SECONDS, lambda: f"{patterns} in {runs[-1]}", poll=0.5)

    def follow_advice(self, left=()):
        def publish():
            found = self.doctor()
            for record in (record for some in found.values() for one in some for record in one["publish"]):
                self.zone.add(record["name"], record["type"], record["value"], record["replaces"])
            return set(found) == set(left)
        wait_until(publish, SECONDS, lambda: f"only {left}: {self.doctor()}", poll=1.1)

    def wait_in_overviews(self, words, shown=True):
        for node in self.running():
            wait_until(lambda: (words in node.cli("overview").stdout) == shown, SECONDS,
                       lambda: f"{words!r}, {shown}: {node.cli('overview').stdout}", poll=0.3)

    def apply(self, lines):
        (self.folder / "policy").write_text(harness.policy_text(self.options) + lines)
        return self.nodes[0].cli("policy", "apply", str(self.folder / "policy")).stderr

    def restart(self, number, old, new):
        node = self.nodes[number - 1]
        expect_equal(node.terminate(), 0, "exit code of the stop")
        node.config.write_text(node.config.read_text().replace(old, new))
        node.start()
        self.settle()

    def mailing(self, *flags):
        (self.folder / "list.csv").write_text("email\nanna@one.example\n")
        (self.folder / "body.txt").write_text("News")
        return self.nodes[0].cli("mailing", "send", "--list", f"{self.folder}/list.csv", "--from", "news@shop.example",
                                 "--subject", "News", "--text", f"{self.folder}/body.txt", "--at", "2h", *flags,
                                 check=False)


def a_next_hop_is_tested_and_needs_no_ptr(at):
    route = 'routes {{ destination: "*" next_hop: "[127.0.0.1]:{}" }}'
    at.apply(route.format(harness.free_port()))
    at.wait_for(*(("fail", "outbound", f"node {number}") for number in (1, 2, 3)))
    with harness.Node(harness.NodeOptions(node_extra='hostname: "hop.test"')) as hop:
        hop.start()
        at.apply(route.format(hop.smtp_port))
        at.follow_advice()
    expect_equal(sorted(at.zone), ["node1.test", "node2.test", "node3.test"], "published names")


def published_advice_makes_it_pass(at):
    at.apply("")
    at.nodes[0].cli("dkim", "add", "shop.example")
    at.wait_for(("fail", "PTR", "cluster"), *(("fail", check, "shop.example") for check in ("SPF", "DKIM", "DMARC")))
    at.wait_says(3, 1, re.escape("\n3.2.0.192.in-addr.arpa. IN PTR node3.test.\n"))
    at.wait_in_overviews("192.0.2.3 has no PTR record")
    at.follow_advice()
    at.wait_in_overviews("PTR record", shown=False)
    # The time of the nightly backup may have passed since the start.
    at.wait_says(2, 0, r"node 3 \(node3.test\) connects to 192.0.2.1:25", "SMTP as node3.test is valid",
                 "backup is not due yet|the last backup is")
    expect(("fail", "outbound", "node 2") in at.doctor("--destination", "none.example"), "a domain without hosts")
    expect(at.nodes[0].cli("doctor", "--destination", "a b", check=False).returncode, "an invalid destination")


def a_dead_link_and_return_domain_are_named(at):
    expect("warning: the unsubscribe links of the stream bulk cannot work" in at.apply(STREAM), "no warning")
    at.wait_for(LINK, ("fail", "MX", "bounce.shop.example"), ("fail", "SPF", "bounce.shop.example"))
    at.wait_in_overviews("no node serves the HTTP API")
    for argument in ("shop.example", "bounce.shop.example", "--all"):
        run = at.nodes[0].cli("domain", "check", argument, check=False)
        expect(run.returncode == 1 and "bounce.shop.example. IN MX 10 node2.test." in run.stdout, run.stdout)
    refused = at.mailing()
    expect(refused.returncode == 1 and "--allow-dead-link" in refused.stderr, refused.stderr)
    expect_equal(at.nodes[0].cli_json("mailing", "list")["mailings"], [], "mailings")
    forced = at.mailing("--allow-dead-link")
    expect(forced.returncode == 0 and "MX of the return domain bounce.shop.example" in forced.stderr, forced.stderr)


def the_link_is_fetched_at_each_address(at):
    at.restart(2, at.tls, at.tls + 'api { address: "192.0.2.2:443" }\n')
    at.follow_advice(left=[("warn", "ports", "node 1"), ("warn", "ports", "node 3")])
    run = at.mailing("--dry-run")
    expect_equal((run.returncode, run.stderr), (0, ""), "a mailing at a node without the API")
    at.zone.add("mail.shop.example", "A", "192.0.2.3")
    at.wait_for(LINK)
    at.wait_in_overviews("https://mail.shop.example fails at 192.0.2.3:")


def an_edited_policy_file_is_found_without_a_reload(at):
    policy = at.nodes[1].directory / "policy.textproto"
    policy.write_text(policy.read_text() + 'trusted_networks: "10.0.0.0/8"\n')
    warning = ("warn", "policy", "node 2")
    command = at.wait_for(warning)[warning][0]["command"]
    at.wait_in_overviews("is not in effect")
    at.nodes[1].cli(*command.split()[1:])
    wait_until(lambda: warning not in at.doctor(), SECONDS, "applied", poll=0.5)


def a_node_without_tls_or_a_recent_backup_fails(at):
    backups = at.nodes[2].data / "backups"
    backups.mkdir(exist_ok=True)
    (backups / "holdfast-20200101-000000.backup").touch()
    read_only = f'mount --bind -o ro {backups} {backups} && exec "$@"'
    at.nodes[2].options = dataclasses.replace(at.nodes[2].options, enter=("unshare", "-m", "sh", "-c", read_only, "sh"))
    at.restart(3, at.tls, "")
    at.wait_in_overviews("port 25 offers neither STARTTLS nor AUTH, unlike node 1")
    at.wait_for(("fail", "TLS", "node 3"), ("fail", "backup", "node 3"))
    at.wait_in_overviews("the last backup is")


def dead_nodes_fail_with_or_without_quorum(at):
    at.nodes[2].kill()
    expect(("fail", "state", "node 3") in at.doctor(), "a node that has just died")
    at.nodes[1].kill()
    at.wait_for(("fail", "state", "cluster"), ("fail", "state", "node 2"), ("unknown", "state", "node 2"))


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    zone = Zone()
    with contextlib.ExitStack() as stack, counter.story():
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        dns = stack.enter_context(dns_responder.Responder(zone, ttl=1))
        at = stack.enter_context(World(folder, zone, dns.port))
        at.start()
        at.nodes[0].cli("secret", "key", "create", "--file", f"{folder}/secrets.key")
        for case in (a_next_hop_is_tested_and_needs_no_ptr, published_advice_makes_it_pass,
                     a_dead_link_and_return_domain_are_named, the_link_is_fetched_at_each_address,
                     an_edited_policy_file_is_found_without_a_reload, a_node_without_tls_or_a_recent_backup_fails,
                     dead_nodes_fail_with_or_without_quorum):
            counter.run(case.__name__.replace("_", " "), case, at)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
