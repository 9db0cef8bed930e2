"""All domains of a cluster get new DKIM keys while their mail leaves through each node: every signature verifies, and
none has a selector whose record nobody could see yet.

  ops/dev run tests/e2e/interop/dkim_rotation.py [--domains 2000 --wait 1]
"""

import collections
import contextlib
import json
import pathlib
import random
import smtplib
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator

import cases
import dkim

import cluster as cluster_module
import dns_responder
import emails
import harness
import sink as sink_module
import tools
from cases import Cases, expect, expect_equal, wait_until

HOUR = 3600
PER_CALL = 100  # Domains that `holdfast dkim check` takes at a time.
MESSAGE = "From: <a@{0}>\r\nDate: Tue, 22 Dec 2026 18:00:00 +0000\r\nMessage-ID: <{1}@{0}>\r\nSubject: {1}\r\n\r\nx\r\n"


class World:
    """`zone` is what DNS shows; `published` says since when."""

    def __init__(self, nodes: cluster_module.Cluster, sink: sink_module.Sink, zone: dict, domains: list[str]) -> None:
        self.nodes, self.sink, self.zone, self.domains = nodes, sink, zone, domains
        self.published: dict[str, float] = {}

    def publish(self, keys: list[dict]) -> None:
        for record in (record for key in keys for record in key["records"]):
            self.zone[record["name"]] = dns_responder.Answer(records=((dns_responder.TXT, record["value"]),))
            self.published[record["name"]] = time.monotonic()

    def run(self, *words: str) -> list[dict]:
        """Of a verb that goes through all domains, and may need as long as it takes to make that many keys."""
        said = self.nodes.nodes[0].cli("--output", "json", *words, timeout=HOUR).stdout
        keys: list[dict] = json.loads(said)["keys"]
        return keys

    def look(self) -> dict[str, int]:
        """States of all keys, after a look at DNS: state -> keys."""
        keys = [key for begin in range(0, len(self.domains), PER_CALL)
                for key in self.nodes.nodes[0].dkim_check(*self.domains[begin:begin + PER_CALL])]
        return dict(collections.Counter(key["state"] for key in keys))


class Mail:
    """A client at each node, which sends as one domain after the other until it is told to end."""

    def __init__(self, at: World, wait: float) -> None:
        self.sent = 0
        self._wait = wait
        self._at, self._end, self._lock = at, threading.Event(), threading.Lock()
        self._threads = [threading.Thread(target=self._run, args=(node,)) for node in at.nodes.nodes]

    def __enter__(self) -> "Mail":
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._end.set()
        for thread in self._threads:
            thread.join()

    def _run(self, node: harness.Node) -> None:
        rng = random.Random(node.smtp_port)
        while not self._end.is_set():
            with contextlib.suppress(smtplib.SMTPServerDisconnected), \
                    smtplib.SMTP("127.0.0.1", node.smtp_port) as client:
                while not self._end.wait(self._wait):
                    self._send(client, rng.choice(self._at.domains))

    def _send(self, client: smtplib.SMTP, domain: str) -> None:
        content = MESSAGE.format(domain, f"{id(client)}-{self.sent}").encode()
        with contextlib.suppress(smtplib.SMTPResponseException):  # While a leader is chosen.
            client.sendmail(f"a@{domain}", ["user@far.test"], content)
            with self._lock:
                self.sent += 1


@contextlib.contextmanager
def world(count: int) -> Iterator[World]:
    """All domains have a key that signs, taken over from opendkim."""
    zone: dict = {}
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as place, \
            dns_responder.Responder(zone, ttl=1) as dns, sink_module.Sink() as sink:
        folder = pathlib.Path(place)
        tools.create_secrets_key(folder / "secrets.key")
        options = harness.NodeOptions(
            routes={"*": f"[127.0.0.1]:{sink.port}"}, policy_extra='trusted_networks: "127.0.0.1"\n',
            node_extra=f'secrets_key_file: "{folder}/secrets.key"\nresolver {{ forwarders: "127.0.0.1:{dns.port}" }}\n')
        with cluster_module.Cluster(3, options) as nodes:
            nodes.start()
            at = World(nodes, sink, zone, [f"d{number:05}.example" for number in range(count)])
            subprocess.run(["openssl", "genrsa", "-out", str(folder / "key"), "2048"], check=True, capture_output=True)
            table = folder / "KeyTable"
            table.write_text("".join(f"{name} {name}:old:{folder}/key\n" for name in at.domains))
            at.publish(at.run("dkim", "import", str(table)))
            wait_until(lambda: at.look() == {"signing": count}, 120, lambda: f"all keys sign: {at.look()}", poll=1)
            yield at


def verify(at: World, mail: Mail) -> collections.Counter:
    """As the receiver does who looks when the message comes. Returns messages by selector."""
    wait_until(lambda: len(at.sink.records()) >= mail.sent, 60,
               lambda: f"{len(at.sink.records())} of {mail.sent} messages", poll=0.5)
    selectors: collections.Counter = collections.Counter()
    for one in at.sink.records():
        domain, selector = emails.signature_of(one.content).split(" ")
        name = f"{selector}._domainkey.{domain}"
        expect(at.published[name] < one.at, f"signed with {name} before its record was there")
        record = at.zone[name].records[0][1].encode()
        good = dkim.verify(one.content, dnsfunc=lambda _name, timeout=5, record=record: record)
        expect(good, f"bad: {one.content!r}")
        selectors[selector] += 1
    return selectors


def all_domains_rotate(count: int, wait: float) -> str:
    with world(count) as at:
        with Mail(at, wait) as mail:
            wait_until(lambda: mail.sent > 10, 30, "the first messages")
            began = time.monotonic()
            keys = at.run("dkim", "rotate", "--all")
            made = time.monotonic()
            expect_equal(len(keys), count, "new keys")
            expect_equal(at.look(), {"signing": count, "waiting": count}, "states before DNS shows the new records")
            at.publish(keys)
            done = {"signing": count, "retiring": count}
            wait_until(lambda: at.look() == done, 600, lambda: f"the new keys sign: {at.look()}", poll=1)
            over = time.monotonic()
            before = mail.sent
            wait_until(lambda: mail.sent > before + 50, 30, "messages with new keys")
        selectors = verify(at, mail)
        expect(len(selectors) == 2, f"selectors: {selectors}")
    return f"{count} keys made in {made - began:.0f} s, in use after {over - made:.0f} s; messages: {dict(selectors)}"


def main() -> int:
    parser = cases.make_parser(__doc__)
    parser.add_argument("--domains", type=int, default=4)
    parser.add_argument("--wait", type=float, default=0.05, help="seconds between two messages of one client")
    given = parser.parse_args()
    counter = Cases(given.only)
    counter.run("all domains rotate under load", all_domains_rotate, given.domains, given.wait)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
