"""`holdfast debug` on three nodes, compared with what swaks and the next hop saw.

  ops/dev run tests/e2e/interop/debug_dialogues.py [--only NAME]
"""

import contextlib
import json
import re
import signal
import smtplib
import socket
import subprocess
import sys
import tempfile

import cases
import certs
import cluster as cluster_module
import dns_responder
import emails
import harness
import sink as sink_module
import smtp_auth
import tools
from cases import expect, expect_equal, wait_until

SECONDS = 60
CLIENT, OTHER, LISTED = "127.0.1.1", "127.0.1.2", "127.0.1.3"
TRUSTED = "127.0.2.1"
BODY = "confidential words"


class Viewer:
    """A running `holdfast debug` at node 1."""

    def __init__(self, process, path):
        self.process, self._path = process, path

    def text(self):
        return self._path.read_text()

    def lines(self, *types):
        lines = [json.loads(line) for line in self.text().splitlines(keepends=True) if line.endswith("}\n")]
        return [line for line in lines if line["type"] in types]

    def wait_for(self, words, count=1):
        wait_until(lambda: self.text().count(words) >= count, SECONDS, lambda: f"`{words}` in {self.text()[-2000:]}")


@contextlib.contextmanager
def following(nodes, *arguments):
    node = nodes.nodes[0]
    path = node.directory / "debug.json"
    with open(path, "wb") as out:
        process = subprocess.Popen([harness.find_binary(node.client), "--socket", str(node.socket), "--output", "json",
                                    "debug", *arguments], stdout=out, stderr=out)
    try:
        viewer = Viewer(process, path)
        viewer.wait_for("following this node", len(nodes.running()))
        yield viewer
    finally:
        process.kill()
        process.wait()


def swaks(node, client, recipients, *more, codes=(0,)):
    return tools.run_client(["swaks", "--server", f"127.0.0.1:{node.smtp_port}", "--local-interface", client,
                             "--ehlo", "client.test", "--from", "a@sender.test", "--to", recipients, "--body", BODY,
                             "--suppress-data", *more], codes=codes)


def equals_swaks(nodes, _sink):
    with following(nodes, "--client", CLIENT, "--reason", "ticket 12") as viewer:
        swaks(nodes.nodes[1], OTHER, "anna@hosted.test")
        said = swaks(nodes.nodes[2], CLIENT, "anna@hosted.test,nobody@hosted.test,anna@foreign.test")
        viewer.wait_for("connection closed")
        theirs = [("command" if mark == " ->" else "reply", text)
                  for mark, text in re.findall(r"^( ->|<- |<\*\*) (.*)$", said, re.M)
                  if not text.endswith("lines sent")]
        ours = viewer.lines("command", "reply")
        expect_equal([(line["type"], line["text"]) for line in ours], theirs, "the dialogue")
        expect_equal({line["node_id"] for line in ours}, {"3"}, "nodes")
        expect(BODY not in viewer.text(), "content is shown")
        notes = [line["text"] for line in viewer.lines("note")]
        expect(any(note.startswith("decided by: ") for note in notes), f"no table is named: {notes}")
    audit = nodes.nodes[1].cli("audit", "list").stdout
    expect(f"--client {CLIENT}" in audit and "ticket 12" in audit, f"not audited: {audit}")
    return f"{len(ours)} lines"


def names_the_blocklist(nodes, _sink):
    with following(nodes, "--client", "127.0.1.0/24") as viewer:
        swaks(nodes.nodes[0], LISTED, "anna@hosted.test", codes=(24,))
        viewer.wait_for("decided by: blocklist local")


def hides_credentials_and_escapes(nodes, _sink):
    secret = smtp_auth.plain("billing", smtp_auth.PASSWORD)
    with following(nodes, "--client", CLIENT) as viewer:
        with smtplib.SMTP("127.0.0.1", nodes.nodes[1].smtp_port, "client.test", SECONDS, (CLIENT, 0)) as session:
            session.starttls()
            session.ehlo()
            for line in (f"AUTH {secret}", "AUTH PLAIN", secret, f"AUTH PLAIN {secret}", secret, "NOOP \x1b[2J"):
                session.docmd(line)
        viewer.wait_for("connection closed")
        expect(secret not in viewer.text(), f"credentials are shown: {viewer.text()}")
        expect_equal([line["text"] for line in viewer.lines("command")][3:-1],
                     ["AUTH [credentials]", "AUTH PLAIN", "[credentials]", "AUTH PLAIN [credentials]",
                      f"[unrecognized command, {len(secret)} bytes]", "NOOP \\x1B[2J"], "commands")


def follows_deliveries(nodes, sink):
    harness.wait_empty(nodes.nodes)
    with following(nodes, "--destination", "Hosted.Test") as viewer:
        swaks(nodes.nodes[1], OTHER, "bert@relayed.test")
        queue_id = re.search(r"queued as (\w+)", swaks(nodes.nodes[1], OTHER, "bert@hosted.test"))[1]
        emails.arrived_for(sink, "bert@hosted.test")
        wait_until(lambda: [line["type"] for line in viewer.lines("note", "reply")][-2:] == ["note", "reply"]
                   and "message content" in viewer.text(), SECONDS, viewer.text)
        commands = viewer.lines("command")
        expect_equal([line["text"] for line in commands][-2:], ["RCPT TO:<bert@hosted.test>", "DATA"], "commands")
        expect_equal({line["dialogue"] for line in commands}, {queue_id}, "dialogues")
        expect(BODY not in viewer.text(), "content is shown")


def hides_our_credentials(nodes, _sink):
    with following(nodes, "--destination", "provider.test") as viewer:
        swaks(nodes.nodes[1], TRUSTED, "anna@provider.test")
        viewer.wait_for("message content")
        commands = [line["text"] for line in viewer.lines("command")]
        expect("AUTH [credentials]" in commands, f"no AUTH: {commands}")
        harmless = re.compile(r"(AUTH )?\[credentials\]$|EHLO|STARTTLS|MAIL|RCPT|DATA")
        expect_equal([text for text in commands if not harmless.match(text)], [], "other commands")


def slow_viewer_loses_lines(nodes, _sink):
    count = 20_000
    with following(nodes, "--client", CLIENT) as viewer:
        viewer.process.send_signal(signal.SIGSTOP)
        with socket.create_connection(("127.0.0.1", nodes.nodes[1].smtp_port), SECONDS, (CLIENT, 0)) as client:
            replies = client.makefile("rb")
            replies.readline()
            for _ in range(count // 1000):
                client.sendall(b"NOOP\r\n" * 1000)
                expect_equal({replies.readline() for _ in range(1000)}, {b"250 2.0.0 Ok\r\n"}, "replies")
        swaks(nodes.nodes[1], CLIENT, "anna@hosted.test")
        viewer.process.send_signal(signal.SIGCONT)
        viewer.wait_for("lines were dropped")


def ends_by_itself(nodes, _sink):
    node = nodes.nodes[0]
    for arguments, words in (((), "either a client or a destination"), (("--client", "x.test"), "not an IP address"),
                             (("--client", CLIENT, "--seconds", "601"), "600")):
        run = node.cli("debug", *arguments, check=False)
        expect(run.returncode != 0 and words in run.stderr, f"{arguments}: {run.stderr}")
    nodes.nodes[2].kill()
    wait_until(lambda: nodes.all_led() and node.cli("debug", "--client", CLIENT, "--seconds", "1",
                                                    check=False).returncode == 0, SECONDS, "debug without node 3")
    run = node.cli("debug", "--client", CLIENT, "--seconds", "1")
    expect("node 2 (node2.test): following" in run.stderr and "node 3 (node3.test): cannot follow" in run.stderr,
           run.stderr)


@contextlib.contextmanager
def world():
    zone = {"3.1.0.127.bl.test": dns_responder.Answer(((dns_responder.A, "127.0.0.2"),))}
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as folder, sink_module.Sink() as sink, \
            dns_responder.Responder(zone) as dns, contextlib.ExitStack() as stack:
        certificate, key = certs.self_signed(folder)
        tools.create_secrets_key(f"{folder}/secrets.key")
        tls = certs.server_context(certificate, key)
        provider = stack.enter_context(sink_module.Sink(
            sink_module.SinkOptions(tls=tls, accounts={"relay": smtp_auth.PASSWORD})))
        options = harness.NodeOptions(
            environment={"SSL_CERT_FILE": str(certificate)},
            routes={"*": f"[127.0.0.1]:{sink.port}"},
            policy_extra=f'trusted_networks: "{TRUSTED}"\nrelay_domains {{ domain: "relayed.test" }}\n'
                         'blocklists { name: "local" zone: "bl.test" }\n',
            node_extra=f'secrets_key_file: "{folder}/secrets.key"\nresolver {{ forwarders: "127.0.0.1:{dns.port}" }}\n'
                       f'tls {{ certificate_file: "{certificate}" key_file: "{key}" }}\n', steady_leaders=False)
        with cluster_module.Cluster(3, options) as nodes:
            nodes.start()
            nodes.nodes[0].cli("user", "add", "billing", input_text=smtp_auth.PASSWORD + "\n")
            nodes.nodes[0].cli("secret", "set", "provider", input_text=smtp_auth.PASSWORD + "\n")
            nodes.nodes[0].apply_policy(policy_extra=options.policy_extra + (
                f'routes {{ destination: "provider.test" next_hop: "[127.0.0.1]:{provider.port}" '
                'login { user: "relay" password_secret: "provider" } }'))
            nodes.nodes[0].cli("hosted", "add", "--no-check", "hosted.test", "--primary", f"[127.0.0.1]:{sink.port}")
            nodes.nodes[0].cli("recipients", "load", "-", input_text="anna@hosted.test\nbert@hosted.test\n")
            for node in nodes.nodes:
                wait_until(lambda node=node: "hosted.test" in node.cli("hosted", "list").stdout, SECONDS, "the domain")
            yield nodes, sink


def main():
    counter = cases.from_arguments(__doc__)
    with world() as parts:
        counter.run("a client's dialogue on another node equals the transcript of swaks", equals_swaks, *parts)
        counter.run("the blocklist that decided is named", names_the_blocklist, *parts)
        counter.run("credentials are hidden and control characters escaped", hides_credentials_and_escapes, *parts)
        counter.run("deliveries to one destination", follows_deliveries, *parts)
        counter.run("our own credentials are hidden", hides_our_credentials, *parts)
        counter.run("a slow viewer loses lines and delays nothing", slow_viewer_loses_lines, *parts)
        counter.run("it ends by itself, and says which node it cannot follow", ends_by_itself, *parts)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
