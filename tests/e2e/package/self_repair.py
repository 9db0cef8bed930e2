"""A job of production.py: under systemd and under load, each node in turn is wiped, damaged and rolled back.

Once the load runs, the only `holdfast` commands are those that watch the cluster from another node.
"""

import collections
import itertools
import json
import smtplib
import threading
import time

import cases
import chaos_disks
from cases import expect, wait_until
from dns_responder import A, MX, Answer
from production_site import NODES, NUMBERS, WORLD, Site

MACHINES = [name.partition(".")[0] for name in NODES]
DATA = "/var/lib/holdfast"
POLICY = 'rebuild { interval_min: "0s" } retry { waits: "30s" }'  # Each node is rebuilt three times.
# Its server is down until the end, so that its mail must survive every rebuild in the queue.
LATE_DOMAIN = "late.example.org"
CRASH = "systemctl kill --kill-whom=main --signal=KILL holdfastd; systemctl stop holdfastd"
START = "systemctl start --no-block holdfastd"
WIPE = f"find {DATA} -mindepth 1 -delete"
SECONDS = 180
UNMOUNTED_SECONDS = 45  # Twice as long as a rebuild.
OFFERS_PER_SECOND = 6


class Load(threading.Thread):
    """Submits to the nodes in turn. Each message has its own recipient."""

    def __init__(self, password: str):
        super().__init__(daemon=True)
        self.password = password
        self.accepted: list[str] = []
        self.stopping = threading.Event()

    @staticmethod
    def body(recipient: str) -> bytes:
        return f"For {recipient}.\r\n".encode() * 100

    def run(self) -> None:
        for number, address in enumerate(itertools.cycle(NODES.values())):
            if self.stopping.wait(1 / OFFERS_PER_SECOND):
                return
            recipient = f"user{number}@{'example.org' if number % 4 else LATE_DOMAIN}"
            try:
                with smtplib.SMTP_SSL(address, 465, "client.example", timeout=3) as client:
                    client.login("shop", self.password)
                    client.sendmail("shop@example.com", recipient,
                                    b"From: shop@example.com\r\n\r\n" + self.body(recipient))
                    self.accepted.append(recipient)
            except OSError:
                continue


class SelfRepair:
    def __init__(self, site: Site, password: str):
        self.site = site
        self.load = Load(password)

    def run(self, counter: cases.Cases) -> bool:
        steps = [("the load starts", self.start)]
        for name, kind in zip(MACHINES, chaos_disks.STORE_FILES):
            steps += [(f"{name} is wiped", self.wipe, name), (f"{name} has a damaged {kind}", self.damage, name, kind),
                      (f"{name} is rolled back", self.roll_back, name)]
        steps += [("a node waits for its unmounted disk", self.unmount, MACHINES[1]),
                  ("a failure is tolerated, and nothing is lost", self.finish)]
        try:
            for title, *step in steps:
                self.site.note(f"== {title}\n")
                if not counter.run(f"Self-repair: {title}", *step):
                    return False
            return True
        finally:
            self.load.stopping.set()

    def noted(self, result: str) -> str:
        self.site.note(f"({result})\n")
        return result

    def ask_peer(self, name: str, command: str) -> str:
        return self.site.machines[MACHINES[MACHINES.index(name) - 1]].run(f"holdfast {command} 2>/dev/null").stdout

    def is_redundant(self, name: str) -> bool:
        return "tolerates the failure of 1 of 3" in self.ask_peer(name, "cluster status")

    def events(self, name: str, event: str) -> int:
        return self.site.machines[name].run(f"journalctl -u holdfastd -g event={event}").stdout.count(f"event={event}")

    def wait_for_mail(self) -> None:
        wanted = len(self.load.accepted) + 20
        wait_until(lambda: len(self.load.accepted) >= wanted, SECONDS, "mail is accepted")

    def wait_well(self, name: str) -> None:
        wait_until(lambda: self.is_redundant(name), SECONDS, lambda: self.ask_peer(name, "overview"), poll=1)
        self.wait_for_mail()

    def watch(self, name: str, begun: float, shown: dict[tuple[str, str], float]) -> set[str]:
        """Notes the node's new problems, and returns the kinds of its current ones."""
        concerns = [one for one in json.loads(self.ask_peer(name, "--output json overview"))["concerns"]
                    if one["subject"].split()[:2] == ["node", str(MACHINES.index(name) + 1)]
                    and one["kind"] != "no_dnssec"]  # The site's DNS has no signed root.
        for key in ((one["kind"], one["text"]) for one in concerns):
            if key not in shown:
                shown[key] = time.monotonic() - begun
                self.site.note(f"(overview after {shown[key]:.0f} s: {': '.join(key)})")
        return {one["kind"] for one in concerns}

    def start(self) -> None:
        self.site.zone[LATE_DOMAIN] = Answer(((MX, f"10 {LATE_DOMAIN}"), (A, f"192.0.2.{NUMBERS['workstation']}")))
        self.site.run("relay1", f"(holdfast policy show && echo '{POLICY}') | holdfast policy apply -", noted=True)
        self.load.start()
        self.wait_well("relay1")

    def start_and_expect_rebuild(self, name: str) -> str:
        rebuilds, accepted = self.events(name, "store_replaced"), len(self.load.accepted)
        self.site.run(name, START, noted=True)
        begun, shown = time.monotonic(), {}
        wait_until(lambda: not self.watch(name, begun, shown) & {"store_unusable", "rebuilding"}
                   and self.events(name, "store_replaced") > rebuilds and self.is_redundant(name),
                   SECONDS, lambda: f"{name} is rebuilt:\n{self.ask_peer(name, 'overview')}", poll=1)
        seconds, accepted = time.monotonic() - begun, len(self.load.accepted) - accepted
        expect(accepted, "no mail was accepted during the rebuild")
        self.wait_for_mail()
        self.site.run(name, "systemctl is-active holdfastd")
        return self.noted(f"tolerates a failure again after {seconds:.0f} s; {accepted} messages accepted meanwhile")

    def wipe(self, name: str) -> str:
        self.site.run(name, f"{CRASH}; {WIPE}", noted=True)
        return self.start_and_expect_rebuild(name)

    def damage(self, name: str, kind: str) -> str:
        # A graceful stop moves the log's content into tables.
        self.site.run(name, "systemctl stop holdfastd" if kind == "table" else CRASH, noted=True)
        files = chaos_disks.damage(self.site.machines[name].root / DATA.lstrip("/"), kind, 0.5)
        self.noted(f"one bit is flipped in each of {', '.join(files)}")
        return self.start_and_expect_rebuild(name)

    def roll_back(self, name: str) -> str:
        self.site.run(name, f"systemctl stop holdfastd && cp -a {DATA} image && systemctl start holdfastd", noted=True)
        self.wait_well(name)
        self.site.run(name, f"{CRASH}; {WIPE} && cp -a image/. {DATA}", noted=True)
        return self.start_and_expect_rebuild(name)

    def unmount(self, name: str) -> str:
        mount, rebuilds = f"mount --bind /mnt {DATA}", self.events(name, "rebuild_began")
        self.site.run(name, f"systemctl stop holdfastd && mount -t tmpfs disk /mnt && cp -a {DATA}/. /mnt && {WIPE} && "
                            f"{mount} && systemctl start holdfastd", noted=True)
        self.wait_well(name)
        self.site.run(name, f"systemctl stop holdfastd && umount {DATA} && {START}", noted=True)
        begun, shown = time.monotonic(), {}
        wait_until(lambda: self.watch(name, begun, shown) and time.monotonic() > begun + UNMOUNTED_SECONDS, SECONDS,
                   f"{name} stays out of service", poll=1)
        expect(any("is not mounted" in text for _, text in shown), f"overview does not name the cause: {shown}")
        self.site.run(name, mount, noted=True)
        self.wait_well(name)
        expect(self.events(name, "rebuild_began") == rebuilds, f"{name} was rebuilt")
        return self.noted(f"it waited for {UNMOUNTED_SECONDS} s, and returned with its store")

    def finish(self) -> str:
        def copies() -> collections.Counter[str]:
            return collections.Counter(recipient for one in self.site.sink.records() for recipient in one.recipients
                                       if one.content.endswith(Load.body(recipient)))

        def missing() -> set[str]:
            return set(self.load.accepted) - set(copies())

        self.site.run("relay3", "holdfast cluster status", noted=True)
        self.site.zone[LATE_DOMAIN] = Answer(((MX, f"10 {LATE_DOMAIN}"), (A, WORLD)))
        self.noted(f"{len(missing())} messages are queued; the server of {LATE_DOMAIN} returns")
        self.site.run("relay1", CRASH, noted=True)
        self.wait_for_mail()
        self.load.stopping.set()
        self.load.join()
        # An attempt that a crash left in doubt waits before it is repeated.
        wait_until(lambda: not missing(), 5 * SECONDS, lambda: f"{len(missing())} messages arrive", poll=1)
        reports = sum("admin@example.org" in one.recipients and b"rebuil" in one.content
                      for one in self.site.sink.records())
        expect(reports, "the postmaster was not told of any rebuild")
        return self.noted(f"accepted {len(self.load.accepted)}, delivered all, duplicates "
                          f"{copies().total() - len(copies())}; {reports} reports to the postmaster")
