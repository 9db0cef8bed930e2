"""Sends mail with swaks as an authenticated user, and accounts for it at the sink."""

import collections
import concurrent.futures
import contextlib
import re
import threading
import uuid
from collections.abc import Callable, Iterator

import dkim  # type: ignore[import]

import account
import cases
import dns_responder
import runc
from cases import expect, expect_equal
from testbed import Testbed

DOMAIN = "shop.test"
USER, PASSWORD = "shop", "a-password-for-this-test"
PAUSED = "paused.test"
LOAD_MESSAGES_MAX = 2000
LOAD_INTERVAL_SECONDS = 0.2
SWAKS = ("swaks", "--timeout", "10", "--ehlo", "client.test", "--from", f"orders@{DOMAIN}")


def expect_no_relay(node: runc.Container, port: int) -> None:
    """Engines and sidecars can make any client appear to come from the bridge or from loopback."""
    assert node.spec.host
    for enter, address in (((), node.address), (node.spec.host.enter, "127.0.0.1")):
        dialogue = runc.command(*enter, *SWAKS, "--server", f"{address}:{port}", "--to", "anna@people.test",
                                "--quit-after", "RCPT", check=False).stdout
        expect(re.search(r"^<\*\* 5\d\d 5\.7\.", dialogue, re.M), f"relaying was not refused:\n{dialogue}")


class Mail:
    def __init__(self, testbed: Testbed) -> None:
        self._testbed = testbed
        self._accepted: list[str] = []
        self._dkim_record = b""

    def set_up(self, node: runc.Container) -> None:
        """Adds the user and a DKIM key."""
        node.execute("holdfast", "user", "add", USER, "--senders", f"@{DOMAIN}", "--password-stdin", stdin=PASSWORD)
        record = node.cli_json("dkim", "add", DOMAIN)["key"]["records"][0]
        self._testbed.zone[record["name"]] = dns_responder.Answer(((dns_responder.TXT, record["value"]),))
        self._dkim_record = record["value"].encode()
        cases.wait_until(lambda: node.execute("holdfast", "dkim", "check", DOMAIN, check=False).returncode == 0, 60,
                         "the DKIM record is found", poll=0.5)

    def send(self, server: str, domain: str = "people.test", options: tuple[str, ...] = ("--tls",),
             check: bool = True) -> str:
        identity = uuid.uuid4().hex
        dialogue = runc.command(
            *SWAKS, "--server", server, *options, "--auth", "PLAIN", "--auth-user", USER, "--auth-password", PASSWORD,
            "--to", f"anna@{domain}", "--add-header", f"{account.ID_FIELD}: {identity}", check=check).stdout
        if re.search(r"^ ~> \.\n<~  250", dialogue, re.M):
            self._accepted.append(identity)
        return identity

    def delivered(self, identity: str) -> bytes:
        return cases.wait_until(lambda: self._testbed.sink.find(identity), 60, "the message arrives")[0].content

    def expect_signed(self, content: bytes) -> None:
        expect(dkim.verify(content, dnsfunc=lambda *_, **__: self._dkim_record), f"no valid signature: {content!r}")

    def expect_authenticates_and_signs(self, node: runc.Container, hostname: str) -> None:
        """A message is signed by the node that delivers it, so this sends until the node has delivered one."""
        def delivers() -> bool:
            identity = self.send(f"{node.address}:2525", f"{uuid.uuid4().hex}.test")
            self.expect_signed(self.delivered(identity))
            return any(copy.id == identity and copy.host == hostname for copy in self._testbed.sink.account_parts()[0])

        cases.wait_until(delivers, 150, f"{hostname} delivers a message", poll=0.3)

    def queue_paused(self, nodes: list[runc.Container]) -> None:
        """Queues mail that exists only on the volumes until settle() is called."""
        nodes[0].execute("holdfast", "destination", "pause", PAUSED, "--for", "1h", "--reason", "test")
        for node in nodes * 3:
            self.send(f"{node.address}:2525", PAUSED)

    @contextlib.contextmanager
    def load(self, servers: Callable[[], list[str]]) -> Iterator[None]:
        """Sends to the servers in turn before, during and after the block."""
        stop = threading.Event()

        def send_all() -> None:
            for number in range(LOAD_MESSAGES_MAX):
                if current := servers():
                    self.send(current[number % len(current)], check=False)
                if stop.wait(LOAD_INTERVAL_SECONDS):
                    return

        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            sender = pool.submit(send_all)
            try:
                self.wait_accepted(3)
                yield
                self.wait_accepted(3)
            finally:
                stop.set()
                sender.result()

    def wait_accepted(self, more: int) -> None:
        goal = len(self._accepted) + more
        cases.wait_until(lambda: len(self._accepted) >= goal, 60, f"{more} more messages are accepted")

    def settle(self, node: runc.Container) -> str:
        """Resumes the paused mail, and expects every accepted message to arrive with a valid signature."""
        sink = self._testbed.sink

        def arrived() -> collections.Counter[str]:
            return collections.Counter(copy.id for copy in sink.account_parts()[0])

        expect_equal([copy for copy in sink.account_parts()[0] if PAUSED in copy.recipient], [], "paused mail")
        node.execute("holdfast", "destination", "resume", PAUSED)
        cases.wait_for_end(lambda: len(set(self._accepted) - set(arrived())), "all accepted mail arrives")
        for record in sink.records():
            self.expect_signed(record.content)
        return f"accepted {len(self._accepted)}, lost 0, duplicates {arrived().total() - len(arrived())}"
