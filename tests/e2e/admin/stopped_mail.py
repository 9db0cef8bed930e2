"""What stops all mail, or would at the next restart, is critical in `overview` and fails `doctor`.

It runs in a network namespace, whose addresses and firewall it changes; nothing leaves it.
"""

import contextlib
import dataclasses
import json
import pathlib
import smtplib
import subprocess
import sys
import tempfile

import cases
import cluster as cluster_module
import dns_responder
import harness
import netns
import scripted_smtp
import statements
from cases import expect, expect_equal, wait_until
from dns_responder import Answer
from statements import SECONDS, of_kind, wait_for, wait_gone
from tools import run_client

RECEIVERS = "10.0.0.25"
OWN = "10.0.0.2"


def ip(command):
    subprocess.run(["ip", *command.split()], check=True)


def doctor(node):
    run = node.cli("doctor", "--problems", check=False)
    return run.returncode, " ".join(run.stdout.split())


def expect_doctor_fails(node, words):
    run = node.cli("doctor", "--problems", "--output", "json", check=False)
    failures = [one["text"] for one in json.loads(run.stdout)["findings"] if one["verdict"] == "fail"]
    expect(run.returncode == 1 and any(words in one for one in failures), f"no `{words}` in {failures}")


def wait_doctor_passes(node):
    wait_until(lambda: doctor(node)[0] == 0, SECONDS, lambda: f"no failure: {doctor(node)}", 0.5)


def expect_critical(node, kind, subject, words):
    def found():
        return [one for one in of_kind(node, kind) if one["subject"] == subject and words in one["text"]]
    concern = wait_until(found, SECONDS, lambda: f"{kind}, `{words}` in {statements.concerns(node)}", 0.3)[0]
    print(f"  {kind}: {concern['text']}")
    expect_equal(concern["mood"], "TROUBLE", f"the mood of {concern}")
    expect_doctor_fails(node, words)
    return concern


class TlsCluster(cluster_module.Cluster):
    """The nodes' certificates are from the CA `old`. The CA `new` has the same cluster ID."""

    def __init__(self, folder):
        self.folder = folder
        program = harness.find_binary("ops/cli/holdfast")
        for ca in ("old", "new"):
            run_client([program, "cert", "ca", "--out", f"{folder}/{ca}", "--cluster-id", "trial"])
            for number in "123":
                run_client([program, "cert", "node", "--ca", f"{folder}/{ca}", "--node", number, "--host", "127.0.0.1",
                            "--out", f"{folder}/{ca}-nodes{number}"])
        super().__init__(3, harness.NodeOptions())
        for number in (1, 2, 3):
            self.trust(number, "old")
            self.install(number, "old")

    def make_node(self, options):
        files = 'tls { certificate_file: "node.pem" key_file: "node.key" authority_file: "ca.pem" }'
        extra = options.node_extra.replace('plain_text_on_loopback: true cluster_id: "trial"', files)
        return harness.Node(dataclasses.replace(options, node_extra=extra))

    def write(self, number, name, text):
        fresh = self.nodes[number - 1].directory / "fresh"
        fresh.write_text(text)
        fresh.chmod(0o600)
        fresh.rename(fresh.with_name(name))

    def trust(self, number, *cas):
        self.write(number, "ca.pem", "".join((self.folder / ca / "ca.pem").read_text() for ca in cas))

    def install(self, number, ca, suffixes=("key", "pem"), of=None):
        for suffix in suffixes:
            source = self.folder / f"{ca}-nodes{of or number}/node{of or number}.{suffix}"
            self.write(number, f"node.{suffix}", source.read_text())

    def wait_well(self):
        wait_gone(self.nodes[0], "peer_certificate")
        wait_doctor_passes(self.nodes[0])


def files_that_would_not_reconnect_are_critical(at):
    first = at.nodes[0]
    wait_doctor_passes(first)
    at.trust(2, "new")
    expect_critical(first, "peer_certificate", "node 2", "ca.pem does not accept node.pem")
    at.install(2, "new")
    expect_critical(first, "peer_certificate", "node 2", "does not accept the certificate of node 1")
    expect_critical(first, "peer_certificate", "node 3", "does not accept the certificate of node 2")
    at.install(2, "old", ["key"])
    expect_critical(first, "peer_certificate", "node 2", "is not the key of the certificate")
    at.trust(2, "old")
    at.install(2, "old", of=3)
    expect_critical(first, "peer_certificate", "node 2", "is not the certificate of holdfast://trial/node/2")
    at.install(2, "old")
    at.wait_well()


def a_rotation_by_the_manual_raises_no_alarm(at):
    steps = [lambda number: at.trust(number, "old", "new"), lambda number: at.install(number, "new"),
             lambda number: at.trust(number, "new")]

    def last_passes():
        return [node.metric('holdfast_duty_last_run_timestamp_seconds{duty="peer_certificates"}') for node in at.nodes]

    for step in steps:
        for number in (1, 2, 3):
            step(number)
            # Each node looks at its files now, and at what the heartbeats say of the others.
            expect("could not reconnect" not in doctor(at.nodes[0])[1], "an alarm")
        # In place of the manual's two minutes. An alarm takes three passes, which are two seconds apart.
        before = max(last_passes())
        wait_until(lambda: min(last_passes()) >= before + 7, SECONDS, "four passes", 0.5)
        expect_equal(of_kind(at.nodes[0], "peer_certificate"), [], "problems")
        wait_doctor_passes(at.nodes[0])


def doctor_opens_new_connections(at):
    rule = f"tcp dport {at.ports[3]} tcp flags & (syn | ack) == syn reject with tcp reset"
    subprocess.run(["nft", "-f", "-"], text=True, check=True,
                   input=f"table inet wall {{\nchain in {{ type filter hook input priority 0;\n{rule}\n}}\n}}\n")
    try:
        wait_until(lambda: "(node3.test) is running, but a new connection" in doctor(at.nodes[0])[1], SECONDS,
                   lambda: f"the firewall is found: {doctor(at.nodes[0])}", 0.5)
    finally:
        subprocess.run(["nft", "delete", "table", "inet", "wall"], check=True)
    wait_doctor_passes(at.nodes[0])


def expect_start_fails(at, code, words):
    """Of node 2. On a busy machine one start may be too short to tell both others."""
    first, second, third = at.nodes

    def told():
        second.spawn()
        expect_equal(second.wait(), code, "the exit code")
        expect(words in second.said().splitlines()[-1], second.said())
        return all(any(words in one["text"] for one in of_kind(node, "start_fails")) for node in (first, third))
    wait_until(told, SECONDS, lambda: f"`{words}` in {statements.concerns(first)}", 1)
    print(f"  start_fails: {wait_for(first, 'start_fails')['text']}")
    expect_doctor_fails(third, words)


def a_start_that_would_fail_or_fails_is_explained(at):
    first, second, _ = at.nodes
    original = second.config.read_text()
    ip(f"addr add {OWN}/32 dev lo")
    second.terminate()
    second.config.write_text(f'{original}listeners {{ address: "{OWN}:25" }}\n')
    second.start()
    ip(f"addr del {OWN}/32 dev lo")
    words = f"cannot listen on {OWN}:25: not an address of this machine"
    expect_critical(first, "next_start_fails", "node 2", words)
    second.terminate()
    expect_start_fails(at, 1, words)
    second.config.write_text(original + "lisener: 1\n")
    expect_start_fails(at, 2, "no field `lisener`")
    second.config.write_text(original)
    second.start()
    wait_gone(first, "start_fails")
    wait_doctor_passes(first)


def a_single_node_checks_its_files():
    with harness.node_with_sink() as (node, _):
        original = node.config.read_text()
        node.config.write_text(original + "listeners {\n")
        expect_doctor_fails(node, "its next start would fail")
        node.config.write_text(original)
        (node.directory / "policy.textproto").rename(node.directory / "moved")
        expect_doctor_fails(node, "cannot read policy_file")
        (node.directory / "moved").rename(node.directory / "policy.textproto")
        expect_equal(doctor(node)[0], 0, "the exit code of doctor")


def hosted_domains_need_a_public_mx_listener():
    with harness.Node(harness.NodeOptions(node_extra='hostname: "mx.shop.test"\n',
                                          policy_extra='postmaster_address: "postmaster@shop.test"')) as node:
        def restart_with(role):
            node.terminate()
            node.config.write_text(f'{original}listeners {{ address: "{RECEIVERS}:2526" roles: {role} }}\n')
            node.start()
        original = node.config.read_text()
        node.start()
        node.cli("hosted", "add", "--no-check", "shop.test", "--primary", f"[{RECEIVERS}]")
        expect_equal(of_kind(node, "no_mx_listener"), [], "problems of a trial on loopback")
        restart_with("TRUSTED")
        expect_critical(node, "no_mx_listener", "cluster", "no node has an MX listener, except on loopback")
        restart_with("MX")
        expect_equal(of_kind(node, "no_mx_listener"), [], "problems with a public listener")


def a_failure_of_dns_or_port_25_is_critical():
    def publish(domains):
        zone.update({domain: Answer(((dns_responder.A, RECEIVERS),)) for domain in domains})

    def send(domains):
        deferred = node.metric("holdfast_recipients_deferred_total")
        with smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", SECONDS) as client:
            client.sendmail("ann@shop.test", [f"bob@{domain}" for domain in domains], b"Subject: hi\r\n\r\nHi\r\n")
        wait_until(lambda: node.metric("holdfast_recipients_deferred_total") >= deferred + len(domains), SECONDS,
                   node.log_tail)

    domains = [f"d{number}.test" for number in range(8)]
    zone = dict.fromkeys(domains, Answer(rcode=dns_responder.SERVFAIL))
    with dns_responder.Responder(zone, ttl=1) as dns, scripted_smtp.Host(RECEIVERS, 25) as host, harness.Node(
            harness.NodeOptions(retry_waits=("1h",), expiry="5d", node_extra=(
                f'resolver {{ forwarders: "127.0.0.1:{dns.port}" trust_anchor_file: "off" }}\n'))) as node:
        def follow_remedy(concern):
            def retried():
                statements.paste(node, concern)
                return node.queue_empty()
            wait_until(retried, SECONDS, node.log_tail, 1)  # The resolver remembers a failure for some seconds.
            wait_gone(node, concern["kind"])
        node.start()
        send(domains[:1])
        expect_equal(of_kind(node, "dns_fails"), [], "problems with one broken domain")
        wait_doctor_passes(node)
        send(domains[1:])
        concern = expect_critical(node, "dns_fails", "DNS", "DNS lookups fail: 8 recipients in 8 domains")
        publish(domains)
        follow_remedy(concern)
        host.close()
        others = [f"e{number}.test" for number in range(12)]
        publish(others)
        send(others)
        concern = expect_critical(node, "mx_hosts_unreachable", "cluster", "no MX host is reachable")
        host.open()
        follow_remedy(concern)


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    ip("link set lo up")
    ip(f"addr add {RECEIVERS}/32 dev lo")
    for case in (a_failure_of_dns_or_port_25_is_critical, hosted_domains_need_a_public_mx_listener,
                 a_single_node_checks_its_files):
        counter.run(case.__name__.replace("_", " "), case)
    with contextlib.ExitStack() as stack:
        at = stack.enter_context(TlsCluster(pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))))
        at.start()
        for case in (files_that_would_not_reconnect_are_critical, a_rotation_by_the_manual_raises_no_alarm,
                     doctor_opens_new_connections, a_start_that_would_fail_or_fails_is_explained):
            counter.run(case.__name__.replace("_", " "), case, at)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
