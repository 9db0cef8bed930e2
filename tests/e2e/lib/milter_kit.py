"""Runs the scripted milter of milter_filter.py, and submits messages to a server that has milters."""

import contextlib
import pathlib
import smtplib
import socket
import subprocess
import sys
import uuid

import cases
import dns_responder
import harness
from cases import expect, expect_equal

SECONDS = 60
# Clients that a PROXY header names; nothing connects to them.
NAMED, FORGED = "198.18.0.7", "198.18.0.8"
DNS = {
    "7.0.18.198.in-addr.arpa": dns_responder.Answer(((dns_responder.PTR, "mail.sender.example"),)),
    "8.0.18.198.in-addr.arpa": dns_responder.Answer(((dns_responder.PTR, "mail.sender.example"),)),
    "mail.sender.example": dns_responder.Answer(((dns_responder.A, NAMED),)),
}


def accepts_connections(family, address):
    with socket.socket(family) as probe:
        return probe.connect_ex(address) == 0


class PyMilter:
    """milter_filter.py as a process, on a TCP port or on the Unix socket `path`."""

    def __init__(self, name, path=None, arguments=()):
        port = harness.free_port()
        self.name = name
        self.address = f"unix:{path}" if path else f"127.0.0.1:{port}"
        self.in_postfix = f"unix:{path}" if path else f"inet:127.0.0.1:{port}"
        self._probe = (socket.AF_UNIX, str(path)) if path else (socket.AF_INET, ("127.0.0.1", port))
        self._command = [sys.executable, str(pathlib.Path(__file__).with_name("milter_filter.py")), name,
                         f"unix:{path}" if path else f"inet:{port}@127.0.0.1", *arguments]

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.kill()

    def start(self):
        self.process = subprocess.Popen(self._command, stdin=subprocess.DEVNULL)
        cases.wait_until(lambda: accepts_connections(*self._probe), SECONDS, f"milter {self.name} listens")

    def kill(self):
        self.process.kill()
        self.process.wait()


def milter_line(name, address, more=""):
    return f'milters {{ name: "{name}" address: "{address}" {more} }}\n'


def message(*actions, fields="", body=b"Hello.\r\n.dot\r\n"):
    """(id, content)"""
    identity = uuid.uuid4().hex
    head = (f"Received: from earlier.test\r\n\tby hop.test; Mon, 4 Jan 2027 10:00:00 +0000\r\n{fields}"
            f"From: <sender@back.test>\r\nDate: Mon, 4 Jan 2027 10:00:00 +0000\r\n"
            f"Message-ID: <{identity}@back.test>\r\nX-Holdfast-Id: {identity}\r\n"
            "Subject:  two spaces\r\nX-Twice: first\r\nX-Twice:second\r\n folded\r\n"
            + "".join(f"X-Do: {action}\r\n" for action in actions))
    return identity, head.encode() + b"\r\n" + body


def connect(port, client=None, helo="client.test"):
    """`client`: the address that a PROXY header names."""
    session = smtplib.SMTP(local_hostname=helo, timeout=SECONDS)
    session.sock = socket.create_connection(("127.0.0.1", port), SECONDS)
    if client:
        session.send(f"PROXY TCP4 {client} 127.0.0.1 40000 {port}\r\n")
    expect_equal(session.getreply()[0], 220, "the greeting")
    session.ehlo()
    return session


def text_of(reply):
    return f"{reply[0]} {reply[1].decode()}"


def transact(session, content, sender="sender@back.test", recipients=("user@one.test",)):
    """The reply that ends the transaction."""
    reply = session.mail(sender)
    if reply[0] == 250:
        reply = min(session.rcpt(recipient) for recipient in recipients)
    if reply[0] == 250:
        return text_of(session.data(content))
    session.rset()
    return text_of(reply)


def submit(port, content, client=None, helo="client.test", **envelope):
    with contextlib.closing(connect(port, client, helo)) as session:
        reply = transact(session, content, **envelope)
        session.docmd("QUIT")
        return reply


def queue_id_of(reply):
    expect(reply.startswith("250 "), f"not accepted: {reply}")
    return reply.split()[-1]
