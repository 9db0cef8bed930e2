"""Milters: two pymilter filters give the same results as under Postfix; filters that fail; three nodes.

  ops/dev run tests/e2e/interop/milters.py [--only NAME]
"""

import contextlib
import dataclasses
import email
import os
import pathlib
import re
import smtplib
import socketserver
import struct
import sys
import tempfile
import threading

import cases
import cluster
import dns_responder
import emails
import harness
import postfix
import sink as sink_module
from cases import expect, expect_equal
from milter_kit import (DNS, FORGED, NAMED, SECONDS, PyMilter, connect, message, milter_line, queue_id_of, submit,
                        transact)

UNAVAILABLE = "451 4.7.1 A mail filter is unavailable; try again later"
OWN_RECEIVED = re.compile(rb"Received: from client\.test .*\r\n(?:[ \t].*\r\n)*")


class World:
    """A node and a Postfix with the same two filters, in front of one sink."""

    def __init__(self, stack):
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp")))
        folder.chmod(0o755)
        self.first = stack.enter_context(PyMilter("first"))
        self.second = stack.enter_context(PyMilter("second", folder / "milter.sock", ["--leading-space"]))
        self.sink = stack.enter_context(sink_module.Sink())
        self.dns = stack.enter_context(dns_responder.Responder(DNS))
        self.postfix = stack.enter_context(postfix.Postfix(
            self.sink.port, f"smtpd_milters = {self.first.in_postfix} {self.second.in_postfix}\n"
                            "smtpd_peername_lookup = no\n"))
        self.proxy_port = harness.free_port()
        self.base = 'postmaster_address: "admin@one.test"\nrelay_domains { domain: "one.test" }\n'
        self.both = milter_line("first", self.first.address) + milter_line("second", self.second.address)
        self.node = stack.enter_context(harness.Node(self.options(
            f'hostname: "mx.relay.example"\nlisteners {{ address: "127.0.0.1:{self.proxy_port}" roles: MX '
            'proxy_from: "127.0.0.1" }\n', self.both)))
        self.node.start()
        self.port = self.node.smtp_port

    def options(self, node_extra, milters):
        return harness.NodeOptions(
            routes={"*": f"[127.0.0.1]:{self.sink.port}"}, policy_extra=self.base + milters,
            node_extra=f'resolver {{ forwarders: "127.0.0.1:{self.dns.port}" }}\n{node_extra}')

    @contextlib.contextmanager
    def milters(self, lines):
        self.node.apply_policy(policy_extra=self.base + lines)
        try:
            yield
        finally:
            self.node.apply_policy()

    def delivered(self, identity):
        return email.message_from_bytes(emails.arrived(self.sink, identity)[0].content)


def same_as_postfix(world, actions, body=b"Hello.\r\n.dot\r\n", **envelope):
    identity, content = message(*actions, body=body)
    results = []
    for count, port in enumerate((world.postfix.port, world.port), 1):
        queue_id_of(submit(port, content, **envelope))
        record = emails.arrived(world.sink, identity, count)[-1]
        expect("BODY=8BITMIME" in record.options or record.content.isascii() or count == 1, "8-bit content is declared")
        results.append((record.sender, sorted(record.recipients), OWN_RECEIVED.sub(b"OWN\r\n", record.content)))
    theirs, ours = results
    expect_equal(ours[:2], theirs[:2], "the envelope")
    expect(ours[2] == theirs[2], f"unlike Postfix {emails.difference(ours[2], theirs[2])}")
    expect((b"X-Seen-second" in ours[2]) != ("sender" in envelope), "the filters have changed the message")


def refusals_like_postfix(world):
    for want, actions, envelope in (
            ("553 5.7.1 100% unwelcome sender", (), {"sender": "refused@back.test"}),
            ("550 5.7.1 Unwelcome HELO", (), {"helo": "refused.test"}),
            ("450 4.2.0 Greylisted", (), {"recipients": ["refused@one.test"]}),
            ("554 5.7.9 First line\n5.7.9 Second line", ["second reject"], {})):
        for port in (world.postfix.port, world.port):
            expect_equal(submit(port, message(*actions)[1], **envelope), want, f"the reply on port {port}")
    expect(submit(world.port, message("first tempfail")[1]).startswith("451 4.7.1"), "a plain temporary failure")
    reasons = {row["reason"] for row in world.node.cli_json("stats")["rejections"]}
    expect({"filter", "filter_deferred"} <= reasons, f"the statistics have {reasons}")


def one_session(world):
    """Nothing of one transaction carries over to the next."""
    with contextlib.closing(connect(world.port)) as session:
        expect(transact(session, message("first reject")[1]).startswith("554"), "refused")
        queue_id_of(transact(session, message()[1], sender="discard@back.test"))
        queue_id_of(transact(session, message()[1], sender="accept@back.test"))
        session.mail("sender@back.test")
        session.rset()
        identity, content = message()
        queue_id_of(transact(session, content))
    expect("X-Seen-second" in world.delivered(identity), "the last message is filtered")


def killed_and_restarted(world):
    with contextlib.closing(connect(world.port)) as session:
        queue_id_of(transact(session, message()[1]))
        expect_equal(transact(session, message("first die")[1]), UNAVAILABLE, "the filter dies at the end of data")
        expect_equal(transact(session, message()[1]), UNAVAILABLE, "the filter is down")
        expect(submit(world.postfix.port, message()[1]).startswith("451 4.7.1"), "Postfix defers as well")
        cases.wait_until(lambda: "milter first is down" in world.node.http("/readyz")[1], SECONDS, "not ready")
        expect("holdfast_milters_down 1" in world.node.http("/metrics")[1], "the gauge")
        world.first.kill()
        world.first.start()
        world.second.kill()  # Its connection is idle.
        world.second.start()
        queue_id_of(transact(session, message()[1]))
    cases.wait_until(world.node.ready, SECONDS, "ready again")
    same_as_postfix(world, ["first change", "second insert"])


def quarantine(world):
    identity, content = message("first quarantine")
    queue_id = queue_id_of(submit(world.port, content))
    expect("quarantined by milter first: looks odd" in world.node.cli("queue", "show", queue_id).stdout, "the reason")
    cases.wait_until(lambda: world.node.queue()["held_messages"] == 1, SECONDS, "one held message")
    world.node.cli("queue", "release", queue_id, "--reason", "checked")
    expect("X-Seen-second" in world.delivered(identity), "the later filter has run")


def discard(world):
    many = [f"user{number}@{'one' if number % 7 else 'two'}.test" for number in range(70)]
    for want, actions, envelope in (("Discarded by milter second", ["second discard"], {"recipients": many}),
                                    ("Discarded by milter first", [], {"sender": "discard@back.test"}),
                                    ("Milter first removed all recipients", ["first nobody"], {})):
        identity, content = message(*actions)
        queue_id = queue_id_of(submit(world.port, content, **envelope))
        cases.wait_until(lambda: want in world.node.cli("trace", queue_id, check=False).stdout, SECONDS,
                         lambda: f"{want} in {world.node.cli('trace', queue_id, check=False).stdout}")
        harness.wait_empty([world.node])
        expect_equal(world.node.queue()["held_messages"], 0, "held messages")
        expect_equal(world.sink.find(identity), [], "deliveries and DSNs")


def client_name_and_macros(world):
    for client, name, described in ((NAMED, "mail.sender.example", f"mail.sender.example [{NAMED}]"),
                                    (FORGED, f"[{FORGED}]", f"mail.sender.example [{FORGED}] (may be forged)")):
        identity, content = message("first macros")
        queue_id = queue_id_of(submit(world.proxy_port, content, client))
        got = world.delivered(identity)
        expect_equal(got["X-Client"], f"{name} {client}", "the connect event")
        expect_equal([got[f"X-Macro-{macro}"] for macro in ("j", "_", "i", "daemon_addr", "mail_addr", "rcpt_addr")],
                     ["mx.relay.example", described, queue_id, "127.0.0.1", "sender@back.test", "user@one.test"],
                     "macros")
        expect_equal("mail.sender.example" in got["Received"], client == NAMED, "the name in Received")
    expect('verdict="first: accepted, second: accepted"' in world.node.log_text(), "the verdict in the log")


def untrusted_only(world):
    fields = ("Authentication-Results: (forged)\r\n MX.Relay.Example; dmarc=pass\r\n"
              "Authentication-Results: other.example; spf=pass\r\n")
    with world.milters(milter_line("first", world.first.address, "for: UNTRUSTED")):
        identity, content = message(fields=fields)
        queue_id_of(submit(world.port, content))
        emails.expect_same(emails.arrived(world.sink, identity)[0], content)
        identity, content = message(fields=fields)
        queue_id_of(submit(world.proxy_port, content, NAMED))
        got = world.delivered(identity)
    expect("X-Seen-first" in got, "an untrusted client's mail is filtered")
    expect_equal(got.get_all("Authentication-Results"), ["other.example; spf=pass"], "Authentication-Results")


def large_content_waits_in_a_file(world):
    def unlinked():
        targets = []
        for link in pathlib.Path(f"/proc/{world.node.process.pid}/fd").iterdir():
            with contextlib.suppress(FileNotFoundError):
                targets.append(os.readlink(link))
        return [target for target in targets if re.fullmatch(rf"{world.node.data}/[^/]+ \(deleted\)", target)]

    def log_entries():
        groups = world.node.cli_json("cluster", "status", "--checksums")["groups"]
        return sum(int(group["applied_index"]) for group in groups if int(group.get("group", 0)))

    harness.wait_empty([world.node])
    content = message("second reject", body=b"x" * 98 + b"\r\n")[1] + (b"y" * 98 + b"\r\n") * 200_000
    before = log_entries()
    with contextlib.closing(connect(world.port)) as session:
        session.mail("sender@back.test")
        session.rcpt("user@one.test")
        session.docmd("DATA")
        session.send(content)
        cases.wait_until(unlinked, SECONDS, "an unlinked file in the data directory")
        expect_equal(session.docmd(".")[0], 554, "the reply")
    cases.wait_until(lambda: not unlinked(), SECONDS, "the file is closed")
    # Unfiltered, it takes more than 30 entries. Earlier messages may still cause a confirmation for each group.
    expect(log_entries() - before <= 12, "refused content is not replicated")


def packet(kind, payload=b""):
    return struct.pack("!I", len(payload) + 1) + kind + payload


class FaultyMilter(socketserver.BaseRequestHandler):
    """Declines all events but the end of the message, to which it sends a valid change and `server.answer`."""

    def handle(self):
        with contextlib.suppress(OSError), self.request.makefile("rb") as reader:
            while length := reader.read(4):
                kind = reader.read(int.from_bytes(length, "big"))[:1]
                if kind == b"O":
                    self.request.sendall(packet(b"O", struct.pack("!III", 6, 0x1FF, 0x37F)))
                elif kind == b"E":
                    self.server.asked.set()
                    self.request.sendall(packet(b"h", b"X-Partial\0yes\0") + self.server.answer)
                    while self.server.answer == packet(b"p") and not self.server.ended.wait(0.1):
                        self.request.sendall(packet(b"p"))


@contextlib.contextmanager
def faulty_milter():
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), FaultyMilter) as server:
        server.daemon_threads, server.asked, server.ended = True, threading.Event(), threading.Event()
        threading.Thread(target=server.serve_forever).start()
        try:
            yield server, f"127.0.0.1:{server.server_address[1]}"
        finally:
            server.ended.set()
            server.shutdown()


def failures_never_accept(world):
    with faulty_milter() as (server, address):
        for timeout, answers in (("1m", (("packet of 4294967294 bytes", b"\xff\xff\xff\xffh"),
                                         ("invalid header field", packet(b"h", b"X\0a\rbody\0") + packet(b"a")),
                                         ("invalid address", packet(b"+", b"<a b@one.test>\0") + packet(b"a")),
                                         ("is not an SMTP refusal", packet(b"y", b"250 2.0.0 Fine\0")))),
                                 ("500ms", (("timed out", b""), ("timed out", packet(b"p"))))):
            with world.milters(milter_line("faulty", address, f'content_timeout: "{timeout}"')):
                for reason, server.answer in answers:
                    expect_equal(submit(world.port, message()[1]), UNAVAILABLE, reason)
                    cases.wait_until(lambda: reason in world.node.log_text(), SECONDS, f"`{reason}` in the log")
                expect(world.node.ready(), "a failure with one message leaves the node ready")


def when_down(world):
    with faulty_milter() as (server, address):
        server.answer = packet(b"?")
        second = milter_line("second", world.second.address)
        with world.milters(milter_line("faulty", address, "when_down: ACCEPT") + second):
            identity, content = message()
            queue_id_of(submit(world.port, content))
            got = world.delivered(identity)
            expect("X-Partial" not in got and "X-Seen-second" in got, "only the working filter changes the message")
    with world.milters(milter_line("faulty", address, "when_down: QUARANTINE")):
        queue_id = queue_id_of(submit(world.port, message()[1]))
        expect("milter faulty failed" in world.node.cli("queue", "show", queue_id).stdout, "held, with the reason")
        cases.wait_until(lambda: "holdfast_milters_down 1" in world.node.http("/metrics")[1], SECONDS, "the gauge")
        expect(world.node.ready(), "an optional filter leaves the node ready")
        world.node.cli("queue", "release", queue_id, "--reason", "checked")


def stop_while_a_filter_hangs(world):
    """Not even `when_down: ACCEPT` accepts a message whose check the node itself has ended."""
    with faulty_milter() as (server, address):
        server.answer = b""
        options = world.options("", milter_line("faulty", address, "when_down: ACCEPT"))
        with harness.Node(dataclasses.replace(options, drain_deadline="1s")) as node:
            node.start()
            with contextlib.closing(connect(node.smtp_port)) as session:
                session.mail("sender@back.test")
                session.rcpt("user@one.test")
                session.docmd("DATA")
                session.send(b"Subject: waits\r\n\r\n.\r\n")
                expect(server.asked.wait(SECONDS), "the filter has the message")
                expect_equal(node.terminate(), 0, "the exit code")
            expect("event=accepted" not in node.log_text(), "the message is not accepted")


def three_nodes(world):
    """Each node has its own filter: the socket is in the node's working directory."""
    policy = 'trusted_networks: "127.0.0.2"\n' + milter_line("first", "unix:/proc/self/cwd/milter", "for: UNTRUSTED")
    options = dataclasses.replace(world.options("", policy), steady_leaders=False)
    with cluster.Cluster(3, options) as nodes, contextlib.ExitStack() as stack:
        filters = [stack.enter_context(PyMilter("first", node.directory / "milter")) for node in nodes.nodes]
        nodes.start()
        one, two, three = nodes.nodes

        filters[2].kill()
        expect_equal(submit(three.smtp_port, message()[1]), UNAVAILABLE, "untrusted mail")
        cases.wait_until(lambda: "milter first is down" in str(nodes.status(one)), SECONDS, "the others know")
        expect(one.ready() and two.ready() and not three.ready(), "only that node is not ready")
        identity, content = message()
        with smtplib.SMTP("127.0.0.1", three.smtp_port, "client.test", source_address=("127.0.0.2", 0)) as trusted:
            trusted.sendmail("sender@back.test", ["user@one.test"], content)
        world.delivered(identity)

        identity, content = message(fields=f"Authentication-Results: {cluster.host_name(2)}; dmarc=pass\r\n")
        queue_id_of(submit(one.smtp_port, content))
        expect("Authentication-Results" not in world.delivered(identity), "another node's name is removed")
        queue_id = queue_id_of(submit(two.smtp_port, message("first discard")[1]))
        cases.wait_until(lambda: "Discarded by milter first" in three.cli("trace", queue_id, check=False).stdout,
                         SECONDS, "another node has recorded the discard")
        nodes.settle()  # The node without its filter leads its share.

        # The client does not confirm the 250, and repeats the message at another node.
        content = message("first unique")[1]
        with contextlib.closing(connect(one.smtp_port)) as session:
            queue_id = queue_id_of(transact(session, content))
            one.kill()
        replies = []
        cases.wait_until(lambda: replies.append(submit(two.smtp_port, content)) or replies[-1].startswith("250"),
                         SECONDS, lambda: f"accepted: {replies[-1]}", poll=0.3)
        expect_equal(queue_id_of(replies[-1]), queue_id, "the queue id of the duplicate")


def main():
    counter = cases.from_arguments(__doc__)
    with contextlib.ExitStack() as stack:
        world = World(stack)
        for actions in ([], ["first add", "second add"], ["first insert", "second insert"], ["first change"],
                        ["first insert", "first delete", "second change"], ["first body"], ["first large"],
                        ["first envelope"], ["first skip"]):
            counter.run(f"like Postfix: {', '.join(actions) or 'no action'}", same_as_postfix, world, actions)
        counter.run("like Postfix: 3 MB", same_as_postfix, world, ["second add"],
                    b"".join(b"line %d\r\n" % number for number in range(250_000)))
        counter.run("like Postfix: no body", same_as_postfix, world, ["first add"], b"")
        counter.run("like Postfix: accepted at MAIL", lambda: same_as_postfix(world, [], sender="accept@back.test"))
        counter.run("like Postfix: one recipient is refused",
                    lambda: same_as_postfix(world, [], recipients=["refused@one.test", "user@one.test"]))
        for case in (refusals_like_postfix, one_session, quarantine, discard,
                     client_name_and_macros, untrusted_only, large_content_waits_in_a_file, failures_never_accept,
                     when_down, stop_while_a_filter_hangs, three_nodes, killed_and_restarted):
            counter.run(case.__name__.replace("_", " "), case, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
