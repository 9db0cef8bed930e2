"""The SMTP clients of upgrade_from_setup.py."""

import contextlib
import itertools
import smtplib
import threading

import cases
from cases import expect_equal


class Client(threading.Thread):
    """A mail server that sends to all nodes in turn. Only the node that is `changing` may refuse, before MAIL.

    Each transaction first names `unwanted`, which must get 550, and then `pattern` with the transaction's number.
    """

    def __init__(self, nodes, sender, pattern, unwanted, seconds, source=""):
        super().__init__(daemon=True)
        self.accepted, self.refused, self.changing = [], [], None
        self._nodes, self._sender, self._pattern, self._unwanted = nodes, sender, pattern, unwanted
        self._seconds, self._source, self._ended = seconds, source, threading.Event()

    def connect(self, node):
        client = smtplib.SMTP(node.address, 25, "client.test", cases.HANG_SECONDS, (self._source, 0))
        return contextlib.closing(client)

    def begin(self, client):
        client.ehlo()
        expect_equal(client.mail(self._sender)[0], 250, "the reply to MAIL")

    def finish(self, client, recipient):
        expect_equal([client.rcpt(one)[0] for one in (self._unwanted, recipient)], [550, 250], f"RCPT {recipient}")
        expect_equal(client.data(f"To: {recipient}\r\nSubject: x\r\n\r\nx\r\n")[0], 250, "the final dot")

    def run(self):
        for number, node in enumerate(itertools.cycle(self._nodes)):
            if self._ended.wait(self._seconds):
                return
            may_refuse, is_begun, recipient = node is self.changing, False, self._pattern.format(number)
            try:
                with self.connect(node) as client:
                    self.begin(client)
                    is_begun = True
                    self.finish(client, recipient)
                    self.accepted.append(recipient)
            except (OSError, cases.CaseFailed) as error:
                if is_begun or not (may_refuse or node is self.changing):
                    self.refused.append(f"{node.name}: {error!r}")

    def stop(self):
        self._ended.set()
        self.join()
