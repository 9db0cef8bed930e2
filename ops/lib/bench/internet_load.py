"""Submits one message of 2 KiB for each address of a list by SMTP, at a steady rate, while its `with` block runs."""

import base64
import concurrent.futures
import contextlib
import email.utils
import random
import smtplib
import threading
import time
from collections.abc import Iterable, Sequence

import cases
from internet_model import SENDER_DOMAIN

SENDER = f"news@{SENDER_DOMAIN}"
TEXT = "The quick brown fox jumps over the lazy dog, and the shop has an offer.\n" * 25
SESSIONS = 18
RETRY_SECONDS = 1.0


class Load:
    """The first message is due after `delay`. `sizes`: for each message, the bytes of base64 that follow its text."""

    def __init__(self, targets: list[tuple[str, int]], addresses: Iterable[str], rate: float, stream: str = "", *,
                 sender: str = SENDER, delay: float = 0.0, sessions: int = SESSIONS, sizes: Sequence[int] = ()) -> None:
        self.offered: dict[str, float] = {}  # By address, the time.monotonic() of its first attempt.
        self.accepted: list[float] = []
        self._targets, self._addresses, self._rate = targets, list(addresses), rate
        self._sender, self._delay, self._session_count, self._sizes = sender, delay, sessions, sizes
        self._attachment = base64.encodebytes(random.randbytes(max(sizes, default=0) * 3 // 4)).replace(b"\n", b"\r\n")
        self._fields = f"X-Holdfast-Stream: {stream}\n" if stream else ""
        self._date = email.utils.formatdate()
        self._stop = threading.Event()

    def __enter__(self) -> "Load":
        self._begin = time.monotonic() + self._delay
        pool = concurrent.futures.ThreadPoolExecutor(self._session_count)
        self._sessions = [pool.submit(self._session, number) for number in range(self._session_count)]
        pool.shutdown(wait=False)
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self.wait()

    def is_done(self) -> bool:
        """Raises a session's error."""
        ended = [session.result() for session in self._sessions if session.done()]
        return len(ended) == len(self._sessions)

    def wait(self) -> None:
        """Until all is submitted. Raises a session's error."""
        for session in self._sessions:
            session.result()

    def _session(self, first: int) -> None:
        client = smtplib.SMTP(local_hostname=f"app.{SENDER_DOMAIN}", timeout=cases.HANG_SECONDS)
        with contextlib.closing(client):
            for number in range(first, len(self._addresses), self._session_count):
                wait = self._begin + number / self._rate - time.monotonic()
                while not self._stop.wait(wait) and not self._offer(client, number):
                    wait = RETRY_SECONDS

    def _content(self, number: int) -> bytes:
        """With the final dot. smtplib would take seconds to search large messages for leading dots."""
        address = self._addresses[number]
        text = (f"From: {self._sender}\nTo: {address}\nSubject: News\nDate: {self._date}\n"
                f"Message-ID: <{address}>\n{self._fields}\n{TEXT}").replace("\n", "\r\n").encode()
        attachment = self._attachment[:self._sizes[number]].rstrip() + b"\r\n" if self._sizes else b""
        return b"".join([text, attachment, b".\r\n"])

    def _offer(self, client: smtplib.SMTP, number: int) -> bool:
        """False after a temporary refusal, as from an overloaded relay."""
        address = self._addresses[number]
        self.offered.setdefault(address, time.monotonic())
        code, text = 250, b""
        if client.sock is None:
            code, text = client.connect(*self._targets[number % len(self._targets)])
            if code == 220:
                code, text = client.ehlo()
        commands = f"MAIL FROM:<{self._sender}>\r\nRCPT TO:<{address}>\r\nDATA\r\n".encode()
        for data in (*commands.splitlines(keepends=True), self._content(number)):
            if code < 400:
                client.send(data)
                code, text = client.getreply()
        if code == 250:
            self.accepted.append(time.monotonic())
            return True
        cases.expect(code // 100 == 4, f"mail for {address} was refused: {code} {text!r}")
        client.close()
        return False
