"""Delivery by LMTP to a private Dovecot, by a route of the policy and to the primary of a hosted domain.

  ops/dev run tests/e2e/interop/lmtp.py [--only NAME]
"""

import socket
import sys

import cases
import dovecot_lmtp
import emails
import harness
import sink as sink_module
import verify_world
from cases import expect, expect_equal

USERS = ["ann@one.test", "full@one.test", "bob@one.test"]
QUOTAS = {"full@one.test": 100}
BODY = b"caf\xc3\xa9\r\n.a line with a dot\r\n" + b"text\r\n" * 100


def send(node, identity, recipients):
    content = f"Message-ID: <{identity}@back.test>\r\nX-Holdfast-Id: {identity}\r\n\r\n".encode() + BODY
    emails.send(node.smtp_port, recipients, content, parameters=" BODY=8BITMIME")


def expect_stored_once(store, user, identity):
    expect_equal(store.message_ids(user), [f"<{identity}@back.test>"], f"messages of {user}")
    content, = store.messages(user).values()
    expect(content.endswith(b"\n\n" + BODY.replace(b"\r\n", b"\n")), f"changed: {content!r}")


def one_mailbox_is_full():
    """Dovecot refuses the second of three recipients after the dot. Only that one bounces."""
    with dovecot_lmtp.DovecotLmtp(USERS, QUOTAS) as store, sink_module.Sink() as sink, \
            harness.Node(harness.NodeOptions(
                routes={"one.test": store.primary, "*": f"[127.0.0.1]:{sink.port}"})) as node:
        node.start()
        expect("by LMTP" in node.cli("route", "test", "one.test").stdout, "the route's test")
        send(node, "quota", USERS)
        notice = emails.bounce_of(sink, "quota")
        expect_equal((notice.recipient, notice.action, notice.status), ("full@one.test", "failed", "5.2.2"), "DSN")
        harness.wait_empty([node])
        for user in ("ann@one.test", "bob@one.test"):
            expect_stored_once(store, user, "quota")
        expect_equal(store.messages("full@one.test"), {}, "messages in the full mailbox")


def hosted_and_verified():
    """Recipients are verified by LMTP. A full mailbox that defers gets its mail later, and the others only once."""
    with dovecot_lmtp.DovecotLmtp(USERS, QUOTAS, "quota_full_tempfail = yes\n") as store, \
            harness.Node(verify_world.options()) as node:
        node.start()
        verify_world.host([node], "one.test", store.primary)
        verify_world.expect_reply(node, "nobody@one.test", "550 5.1.1")
        for user in USERS:
            verify_world.expect_reply(node, user, "250")
        verify_world.wait_verified([node], 3)
        send(node, "later", USERS)
        cases.wait_until(lambda: store.log_text().count("Quota exceeded") >= 2, emails.SECONDS,
                         lambda: f"a second attempt: {store.log_text()}")
        store.set_users(USERS, {"full@one.test": 1 << 20})
        harness.wait_empty([node])
        for user in USERS:
            expect_stored_once(store, user, "later")


def lost_between_replies():
    """A store closes the connection after its first reply to the dot. Only the other recipient is in doubt."""
    with socket.create_server(("127.0.0.1", 0)) as server, harness.Node(harness.NodeOptions(
            routes={"*": f"lmtp:[127.0.0.1]:{server.getsockname()[1]}"}, retry_waits=("5m",))) as node:
        node.start()
        send(node, "lost", ["ann@one.test", "bob@one.test"])
        server.settimeout(emails.SECONDS)
        connection, _ = server.accept()
        with connection, connection.makefile("rb") as lines:
            connection.sendall(b"220 store.test\r\n")
            while (line := lines.readline()) not in (b"DATA\r\n", b""):
                connection.sendall(b"250 ok\r\n")
            expect(line, "no DATA")
            connection.sendall(b"354 go on\r\n")
            while lines.readline() not in (b".\r\n", b""):
                pass
            connection.sendall(b"250 saved\r\n")
        cases.wait_until(lambda: (node.queue() or {}).get("recipients") == 1, emails.SECONDS, node.log_tail)
        cases.wait_until(lambda: "delivered 1, deferred 1, failed 0, not sent 0, in doubt" in node.log_text(),
                         emails.SECONDS, node.log_tail)
        cases.wait_until(lambda: any("event=delivered" in line and "to=ann@" in line
                                     for line in node.log_text().splitlines()), emails.SECONDS, node.log_tail)


if __name__ == "__main__":
    sys.exit(cases.main(__doc__, [("LMTP: one mailbox is over quota", one_mailbox_is_full),
                                  ("LMTP: a hosted domain with verification", hosted_and_verified),
                                  ("LMTP: the connection is lost between replies", lost_between_replies)]))
