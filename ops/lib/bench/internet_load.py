"""Submits one message of 2 KiB for each address of a list by SMTP, at a steady rate, while its `with` block runs."""

import concurrent.futures
import contextlib
import email.utils
import smtplib
import threading
import time
from collections.abc import Iterable

import cases
from internet_model import SENDER_DOMAIN

SENDER = f"news@{SENDER_DOMAIN}"
TEXT = "The quick brown fox jumps over the lazy dog, and the shop has an offer.\n" * 25
SESSIONS = 18
RETRY_SECONDS = 1.0


class Load:
    def __init__(self, targets: list[tuple[str, int]], addresses: Iterable[str], rate: float, stream: str = "") -> None:
        self.offered: dict[str, float] = {}  # By address, the time.monotonic() of its first attempt.
        self.accepted: list[float] = []
        self._targets, self._addresses, self._rate = targets, list(addresses), rate
        self._fields = f"X-Holdfast-Stream: {stream}\n" if stream else ""
        self._date = email.utils.formatdate()
        self._stop = threading.Event()

    def __enter__(self) -> "Load":
        self._begin = time.monotonic()
        pool = concurrent.futures.ThreadPoolExecutor(SESSIONS)
        self._sessions = [pool.submit(self._session, number) for number in range(SESSIONS)]
        pool.shutdown(wait=False)
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self.wait()

    def wait(self) -> None:
        """Until all is submitted. Raises a session's error."""
        for session in self._sessions:
            session.result()

    def _session(self, first: int) -> None:
        client = smtplib.SMTP(local_hostname=f"app.{SENDER_DOMAIN}", timeout=cases.HANG_SECONDS)
        with contextlib.closing(client):
            for number in range(first, len(self._addresses), SESSIONS):
                wait = self._begin + number / self._rate - time.monotonic()
                while not self._stop.wait(wait) and not self._offer(client, number):
                    wait = RETRY_SECONDS

    def _offer(self, client: smtplib.SMTP, number: int) -> bool:
        """False after a temporary refusal, as from an overloaded relay."""
        address = self._addresses[number]
        self.offered.setdefault(address, time.monotonic())
        try:
            if client.sock is None:
                code, text = client.connect(*self._targets[number % len(self._targets)])
                if code != 220:
                    raise smtplib.SMTPConnectError(code, text)
                client.ehlo()
            client.sendmail(SENDER, [address], f"From: {SENDER}\nTo: {address}\nSubject: News\nDate: {self._date}\n"
                                               f"Message-ID: <{address}>\n{self._fields}\n{TEXT}")
        except smtplib.SMTPRecipientsRefused as error:
            reply = "%d %r" % error.recipients[address]
        except smtplib.SMTPResponseException as error:
            reply = f"{error.smtp_code} {error.smtp_error!r}"
        else:
            self.accepted.append(time.monotonic())
            return True
        cases.expect(reply.startswith("4"), f"mail for {address} was refused: {reply}")
        client.close()
        return False
