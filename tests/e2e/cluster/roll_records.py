"""Dead letters, pauses, certificates and sealed history that the old build of roll.py creates, and all builds use."""

import collections
import dataclasses
import smtplib
import ssl
from contextlib import closing, suppress

import dns_responder
import emails
import harness
import issuing_ca
import mailings
import pebble
import roll_features
import scripted_smtp
import upgrades
from cases import expect_equal, wait_until
from roll_features import SECONDS

IMPORTED, ORDERED = "mail.shop.test", "relay.test"


def _send(node, recipient, sender="sender@people.test"):
    """Returns the queue id."""
    return emails.send(node.smtp_port, [recipient], b"Subject: Hello\r\n\r\n", sender).split()[-1]


def _serial_number(node, name, root):
    """Of the certificate that the node presents for the name; None if it is invalid."""
    with closing(smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", SECONDS)) as client, suppress(ssl.SSLError):
        client.ehlo()
        if client.docmd("STARTTLS")[0] != 220:
            return None
        with ssl.create_default_context(cafile=root).wrap_socket(client.sock, server_hostname=name) as tls:
            return tls.getpeercert()["serialNumber"]
    return None


class Features(roll_features.Features):
    def __init__(self, stack):
        super().__init__(stack)
        self._wrong_hop = stack.enter_context(scripted_smtp.Host(answers={"RCPT": "554 5.7.1 Relay access denied"}))
        self._dns = stack.enter_context(dns_responder.Responder(
            {ORDERED: dns_responder.Answer(((dns_responder.A, "127.0.0.1"),))}))
        self._challenge_port = harness.free_port()
        self._acme = stack.enter_context(pebble.Pebble(self.folder, self._challenge_port, f"127.0.0.1:{self._dns.port}",
                                                       environment={"PEBBLE_WFE_NONCEREJECT": "0"}))
        self._issuer = issuing_ca.IssuingCa(self.folder)
        self._dead_letters = {}  # Recipient -> queue id, also after their redelivery.
        self._sealed = {}  # History file -> content.
        self._paused, self._routed, self._serial_numbers = [], [], set()

    def configure(self, options):
        options = super().configure(options)
        routes = {".people.test": self._hop, upgrades.LONG_DOMAIN: self._hop, ".routed.test": self._wrong_hop.hop}
        return dataclasses.replace(
            options, routes=options.routes | routes, environment={"no_proxy": "*"},
            node_extra=options.node_extra + upgrades.SMALL_HISTORY +
            f'tls {{ stored: true }} resolver {{ forwarders: "127.0.0.1:{self._dns.port}" }}\n')

    def prepare(self, nodes):
        super().prepare(nodes)
        for node in nodes:
            port = self._challenge_port if node is self.node else harness.free_port()
            node.config.write_text(node.config.read_text() + f'acme_addresses: "127.0.0.1:{port}"\n')

    def start(self):
        self.node.cli("tls", "import", *map(str, self._issuer.issue(IMPORTED)))
        self.node.cli("acme", "enable", "--accept-terms", "--acme-directory", self._acme.directory, "--acme-authority",
                      str(self._acme.authority), "--shared-only", "--shared-name", ORDERED)
        self._wait_new_certificate()
        self.node.cli("destination", "pause", "paused.people.test", "--for", "4h", "--reason", "a test")
        for _ in range(60):
            self._send_routed(self.node)
        self._pauses = wait_until(lambda: self._automatic_pauses(self.node), SECONDS, "an automatic pause", poll=0.5)
        return super().start()

    def verify_and_pause(self):
        self._use_dead_letters()
        self._seal_and_search()
        self.node.cli("acme", "renew", ORDERED)
        self._wait_new_certificate()
        for node in self.nodes:
            wait_until(lambda: _serial_number(node, IMPORTED, self._issuer.root), SECONDS, IMPORTED, poll=0.5)
            expect_equal(self._automatic_pauses(node), self._pauses, "automatic pauses")
            self._send_routed(node)
            self._paused.append(f"paused{len(self._paused)}@paused.people.test")
            _send(node, self._paused[-1])
        text = super().verify_and_pause()
        expect_equal(mailings.copies(self, "paused"), {}, "deliveries during the pause")
        return text

    def finish(self):
        self.node.cli("destination", "resume", "paused.people.test")
        self.node.cli("redeliver", "--failed", "--domain", "failed.people.test")
        self._wrong_hop.answers.clear()
        text = super().finish()
        wanted = collections.Counter([*self._dead_letters, *self._paused, *self._routed])

        def copies():
            self.node.cli("queue", "retry", "--destination", ".routed.test", check=False)
            return mailings.copies(self, ("paused", "failed")) + collections.Counter(self._wrong_hop.delivered())
        wait_until(lambda: copies() == wanted, SECONDS,
                   lambda: f"missing: {wanted - copies()}, repeated: {copies() - wanted}", poll=1)
        return (f"{text}, {len(self._dead_letters)} dead letters and {len(self._paused + self._routed)} paused "
                f"messages delivered once, {len(self._serial_numbers)} certificates ordered, "
                f"{len(self._sealed)} history files searched")

    def _send_routed(self, node):
        self._routed.append(f"user@d{len(self._routed)}.routed.test")
        _send(node, self._routed[-1])

    def _automatic_pauses(self, node):
        return [(one["subject"], one["since"]) for one in node.cli_json("action", "list")["actions"]
                if one["kind"] == "next_hop_pause"]

    def _wait_new_certificate(self):
        def presented():
            found = {_serial_number(node, ORDERED, self._acme.root()) for node in self.nodes}
            return len(found) == 1 and found - self._serial_numbers - {None}
        self._serial_numbers |= wait_until(presented, SECONDS,
                                           lambda: self.node.cli("acme", "status", check=False).stdout, poll=0.5)

    def _use_dead_letters(self):
        """Each node adds one and lists all. The node that is downgraded redelivers one of the previous step."""
        previous = list(self._dead_letters.items())[-len(self.nodes):][:1]
        self.sink.refuse("failed.people.test", "554 5.6.0 Malformed message")
        for node in self.nodes:
            recipient = f"failed{len(self._dead_letters)}@failed.people.test"
            self._dead_letters[recipient] = _send(node, recipient, "")

        def unlisted(node):
            listed = node.cli("kept", "list", "--failed", "--domain", "failed.people.test").stdout
            return [one for one in self._dead_letters.keys() - mailings.copies(self, "failed") if one not in listed]
        for node in self.nodes:
            wait_until(lambda: not unlisted(node), SECONDS, lambda: f"dead letters for {unlisted(node)}", poll=0.5)
        self.sink.refuse("failed.people.test", None)
        for recipient, queue_id in previous:
            self.node.cli("redeliver", queue_id)
            emails.arrived_for(self.sink, recipient)

    def _seal_and_search(self):
        """Each step's dead letters are in a file of that step's build."""
        upgrades.seal_history(self.node)
        # A node that discards a file can rebuild its content from the Raft log or from its peers.
        expect_equal([path for path, content in self._sealed.items()
                      if not path.exists() or path.read_bytes() != content], [], "replaced history files")
        for node in self.nodes:
            self._sealed |= {path: path.read_bytes() for path in node.data.glob("history/*.sst")}
            for criteria in (["--to", "@failed.people.test"], ["Malformed"]):
                answer = node.cli_json("trace", "--limit", "500", *criteria)
                missing = set(self._dead_letters.values()) - {one["queue_id"] for one in answer["messages"]}
                expect_equal((missing, answer["warnings"]), (set(), []), f"missing and warnings for {criteria}")
