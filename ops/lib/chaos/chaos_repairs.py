"""Faults of `ops/dev chaos` that nodes must overcome without an operator: lost stores and failing local resources.

The only commands that change anything pause and resume a destination, to keep mail in the queue, and delete old stores.
"""

import dataclasses
import fcntl
import itertools
import os
import shutil
import signal
import subprocess
import time
import typing
from collections.abc import Callable

import cases
import chaos_disks
import chaos_faults
import chaos_world
import statements
from chaos_faults import CHECK_SECONDS, REJOIN_SECONDS

PAUSED_DOMAIN = "paused.test"


class Mail(typing.Protocol):
    """A chaos.CheckMail."""

    say: Callable[[str], None]
    next_number: Callable[[], int]

    def offer(self, node: chaos_world.Node, size: int = ..., recipient: str = ...) -> str:
        ...


class LongFault(chaos_faults.Fault):
    """It lasts as long as its check, which also reads `overview` on another node."""

    alone = True
    lasts = False
    seconds_min, seconds_max = 0.1, 1.0

    def __init__(self, cluster: chaos_world.Cluster, draw: chaos_faults.Draw):
        super().__init__(cluster, draw)
        self.other = cluster.node(draw.other)
        self.begun = time.monotonic()
        self.shown: dict[str, float] = {}  # Kind of problem -> seconds from `begun` until it first appeared.

    def begin(self) -> None:
        pass

    def problems(self) -> set[str]:
        """The kinds that `overview` now shows for the victim."""
        kinds = {one["kind"] for one in statements.concerns(self.other)
                 if one["subject"].startswith("node") and str(self.draw.victim) in one["subject"].split()}
        for kind in kinds:
            self.shown.setdefault(kind, time.monotonic() - self.begun)
        return kinds

    def report(self, mail: Mail, result: str) -> None:
        shown = ", ".join(f"{kind} after {seconds:.0f} s" for kind, seconds in self.shown.items())
        mail.say(f"{result}; overview showed {shown or 'no problem'}")

    def wait(self, condition: Callable[[], object], what: str, seconds: float = CHECK_SECONDS) -> None:
        cases.wait_until(condition, seconds, poll=0.5, what=lambda: (
            f"{what}; overview: {[(one['subject'], one['text']) for one in statements.concerns(self.other)]}\n"
            f"{self.node.log_tail(8)}"))

    def wait_accepted(self, mail: Mail, node: chaos_world.Node) -> None:
        self.wait(lambda: mail.offer(node).startswith("250"), f"{node.target} accepts mail")

    def is_redundant(self) -> bool:
        return bool(self.other.metric("holdfast_failures_tolerated") == len(self.cluster.nodes) // 2)

    def stop(self) -> None:
        cases.expect_equal(self.node.terminate(60), 0, f"exit code of node {self.draw.victim}'s graceful stop")

    def crash(self) -> None:
        self.node.kill()
        self.wait(lambda: not {0, self.draw.victim} & set(self.cluster.led(self.other)), "other nodes lead all groups")

    def pause_deliveries(self) -> None:
        self.must("destination", "pause", PAUSED_DOMAIN, "--for", "10m", "--reason", "chaos", by=self.draw.other)

    def resume_deliveries(self) -> None:
        self.must("destination", "resume", PAUSED_DOMAIN, by=self.draw.other)

    def enqueue(self, mail: Mail, node: chaos_world.Node, size: int = 1000) -> bool:
        return mail.offer(node, size, f"queued{mail.next_number()}@{PAUSED_DOMAIN}").startswith("250")


class LostStore(LongFault):
    """The node must rebuild its store under its own id, while the others accept mail."""

    EXITS_MAX = 2
    SECONDS_MAX = 300  # For a busy machine; an idle one needs 20.

    def spoil(self, mail: Mail) -> None:
        """Leaves the node stopped."""
        raise NotImplementedError

    def check(self, mail: Mail) -> None:
        self.wait(self.is_redundant, "the cluster has recovered from the last fault")
        self.wait_accepted(mail, self.node)
        self.spoil(mail)
        self.node.spawn()
        self.begun, starts = time.monotonic(), self.node.starts

        def is_rebuilt() -> bool:
            if (code := self.node.process.poll()) is not None:
                # Damage that is found at run time ends the process, and a supervisor starts it again.
                cases.expect(code == 1 and self.node.starts - starts < self.EXITS_MAX,
                             f"the node ended with {code}:\n{self.node.log_tail(12)}")
                self.node.spawn()
            return ("rebuilding" not in self.problems() and " event=store_replaced " in self.node.said()
                    and self.node.accepts() and self.is_redundant())
        self.wait_accepted(mail, self.other)
        self.wait(is_rebuilt, f"node {self.draw.victim} is rebuilt", self.SECONDS_MAX)
        self.report(mail, f"rebuilt after {time.monotonic() - self.begun:.0f} s, exits: {self.node.starts - starts}")
        cases.expect(self.shown.keys() & {"store_unusable", "rebuilding"}, "overview did not name the cause")
        self.wait(lambda: not any(self.node.data.glob("before-rebuild-*")), "the old store is deleted or kept")
        # Three would block the next rebuild. Nothing is imported, so the account shows that the peers had all mail.
        for kept in self.node.data.glob("kept-before-rebuild-*"):
            self.wait(lambda: "old_store" in self.problems(), "the kept store is reported")
            mail.say(f"deleting {kept.name}")
            self.must("node", "delete-store", kept.name, "--reason", "chaos")
            self.wait(lambda: "old_store" not in self.problems(), "the report ends")


class WipedDisk(LostStore):
    def spoil(self, mail: Mail) -> None:
        self.node.kill()
        chaos_disks.wipe(self.node.data)


class DamagedTable(LostStore):
    def spoil(self, mail: Mail) -> None:
        self.stop()  # Writes the tables.
        chaos_disks.damage(self.node.data, "table", self.draw.fraction)


class DamagedLog(LostStore):
    def spoil(self, mail: Mail) -> None:
        self.node.kill()
        chaos_disks.damage(self.node.data, "log", self.draw.fraction)


class DamagedManifest(LostStore):
    def spoil(self, mail: Mail) -> None:
        self.node.kill()
        chaos_disks.damage(self.node.data, "manifest", self.draw.fraction)


class OldImage(LostStore):
    """The store is intact, but lacks entries that the node has acknowledged."""

    def spoil(self, mail: Mail) -> None:
        image = self.node.directory / "image"
        self.crash()
        chaos_disks.copy(self.node.data, image)
        self.node.start()
        self.wait(self.is_redundant, "the node has caught up")
        for _ in range(10):
            self.wait_accepted(mail, self.node)
        self.node.kill()
        chaos_disks.wipe(self.node.data)
        chaos_disks.copy(image, self.node.data)
        shutil.rmtree(image)


class Backlog(LongFault):
    """Mail that other nodes accept fills a small disk. Only its delivery makes room again."""

    FREE_BYTES = 200 << 20
    MESSAGE_BYTES = 4 << 20

    def text(self) -> str:
        return f"a backlog fills the disk of node {self.draw.victim}"

    def begin(self) -> None:
        with open(self.node.data / "filler", "wb") as filler:
            os.posix_fallocate(filler.fileno(), 0, max(1, shutil.disk_usage(self.node.data).free - self.FREE_BYTES))

    def check(self, mail: Mail) -> None:
        def fill() -> bool:
            self.wait(lambda: self.enqueue(mail, self.other, self.MESSAGE_BYTES), "the other nodes accept mail")
            return "disk_full" in self.problems()

        self.pause_deliveries()
        try:
            for _ in range(self.FREE_BYTES // self.MESSAGE_BYTES):
                fill()
            self.wait(fill, "the full disk is reported")
            cases.expect(self.cluster.status(self.node).get("groups"),
                         f"the node has closed its store:\n{self.node.log_tail(12)}")
            self.report(mail, f"{shutil.disk_usage(self.node.data).free >> 20} MiB are free")
        finally:
            self.resume_deliveries()
        resumed = time.monotonic()
        self.wait(lambda: "disk_full" not in self.problems() and self.is_redundant() and self.node.accepts(),
                  "the node catches up", REJOIN_SECONDS)
        mail.say(f"caught up {time.monotonic() - resumed:.0f} s after deliveries resumed")

    def end(self) -> None:
        (self.node.data / "filler").unlink(missing_ok=True)


class UnreadLog(LongFault):
    """The node is restarted with a pipe as its standard error, and the reader hangs."""

    lasts = True
    reader: subprocess.Popen[bytes] | None = None

    def begin(self) -> None:
        self.stop()
        self.pipe, writer = os.pipe()
        fcntl.fcntl(self.pipe, fcntl.F_SETPIPE_SZ, 4096)  # So that a light load fills it.
        with open(self.node.log, "ab") as log:
            self.reader = subprocess.Popen(["cat"], stdin=self.pipe, stdout=log)  # It ends with the node.
        options = self.node.options
        redirect = ("sh", "-c", 'exec "$@" 2>"$0"', f"/proc/{os.getpid()}/fd/{writer}")
        self.node.options = dataclasses.replace(options, enter=(*redirect, *options.enter))
        try:
            self.node.start()
        finally:
            self.node.options = options
            os.close(writer)
        self.reader.send_signal(signal.SIGSTOP)
        self.begun = time.monotonic()
        self.wait(lambda: "log_blocked" in self.problems(), "the blocked log is reported")

    def check(self, mail: Mail) -> None:
        for _ in range(20):
            self.wait_accepted(mail, self.node)
        self.report(mail, "the node accepts mail")

    def end(self) -> None:
        if self.reader is None:
            return
        # A later kill -9 would lose the lines that wait in the node, and with them the evidence for duplicates.
        fcntl.fcntl(self.pipe, fcntl.F_SETPIPE_SZ, 1 << 20)
        os.close(self.pipe)
        self.reader.send_signal(signal.SIGCONT)
        self.wait(lambda: "log_blocked" not in self.problems(), "the log is written again")


class SlowStorage(LongFault):
    """No node is better than another, so none may refuse mail."""

    SYNC_SECONDS = 0.7
    SECONDS = 40

    def text(self) -> str:
        return f"each sync of all nodes takes {self.SYNC_SECONDS} s longer"

    def begin(self) -> None:
        for node in self.cluster.nodes:
            node.faults.slow_syncs(self.SYNC_SECONDS)

    def check(self, mail: Mail) -> None:
        replies = []
        nodes = itertools.cycle(self.cluster.nodes)
        while time.monotonic() - self.begun < self.SECONDS:
            replies.append(mail.offer(next(nodes)))
            self.problems()
        refusals = [reply for reply in replies if not reply.startswith("250")]
        self.report(mail, f"{len(refusals)} of {len(replies)} messages were refused")
        cases.expect(not refusals, f"slow storage refuses mail: {refusals[:3]}")

    def end(self) -> None:
        for node in self.cluster.nodes:
            node.faults.slow_syncs(0)


class RepeatedCrashes(LongFault):
    CRASHES = 4
    WATCH_SECONDS = 30  # Half of the backoff after that many.

    def check(self, mail: Mail) -> None:
        for _ in range(self.CRASHES):
            self.crash()
            self.node.start()
            self.problems()
        until = time.monotonic() + self.WATCH_SECONDS
        self.wait(lambda: "crashes" in self.problems(), "the crashes are reported")
        self.wait(lambda: time.monotonic() > until or self.draw.victim in self.cluster.led(self.other), "time passes")
        cases.expect(time.monotonic() > until, f"the node leads groups again: {self.cluster.led(self.other)}")
        self.report(mail, f"no groups for {self.WATCH_SECONDS} s after {self.CRASHES} crashes")


class RepeatedResets(LongFault):
    """The first reset looks like a crash and causes elections. Later ones must not."""

    INTERVAL_SECONDS = 3
    RESETS = 8

    def text(self) -> str:
        return f"all connections between the nodes are reset every {self.INTERVAL_SECONDS} s"

    def reset(self, times: int) -> int:
        connections = 0
        for _ in range(times):
            for number in self.cluster.numbers():
                connections += self.cluster.links.reset_connections(number, chaos_world.TRANSPORT_PORT)
            time.sleep(self.INTERVAL_SECONDS)
            self.problems()
        return connections

    def terms(self) -> list[int]:
        return [int(group["term"]) for group in self.cluster.status(self.other)["groups"]]

    def check(self, mail: Mail) -> None:
        if not self.reset(2):
            mail.say("not checked: this kernel cannot reset connections")
            return
        before = self.terms()
        self.reset(self.RESETS)
        elections = sum(self.terms()) - sum(before)
        self.report(mail, f"{elections} new terms during the last {self.RESETS} resets")
        # Each group may return to its home node.
        cases.expect(elections <= len(before), f"resets still cause elections: {elections}")


class PowerLoss(LongFault):
    """All nodes end at once and lose their unsynced writes, just after they have acknowledged mail."""

    SYNC_SECONDS = 0.05  # So that a reply which does not wait for its sync is caught.

    def text(self) -> str:
        return "power loss of all nodes"

    def check(self, mail: Mail) -> None:
        nodes = self.cluster.nodes
        self.pause_deliveries()
        mode = chaos_disks.SyncMode.IGNORED if self.cluster.ignores_syncs else chaos_disks.SyncMode.RECORDED
        caches = [chaos_disks.WriteCache(node.data, node.faults, mode) for node in nodes]
        for node in nodes:
            node.faults.slow_syncs(self.SYNC_SECONDS)
        for node in nodes * (2 + int(self.draw.fraction * 10)):
            self.wait(lambda: self.enqueue(mail, node), f"{node.target} accepts mail")
        for node in nodes:
            node.process.kill()  # Without waiting, so that none outlives the others.
        for node in nodes:
            node.kill()
            node.faults.slow_syncs(0)
        mail.say(f"unsynced bytes that each node lost: {[cache.discard() for cache in caches]}")
        for node in nodes:
            node.spawn()
        cases.wait_until(lambda: all(node.ready() for node in nodes), CHECK_SECONDS, poll=0.2,
                         what=lambda: "all nodes start:\n" + "\n".join(node.log_tail(3) for node in nodes))
        self.resume_deliveries()
        # A rebuild would hide that a node has acknowledged something before it was synced.
        for node in nodes:
            cases.expect(" event=store_unusable " not in node.said(), f"{node.target} lost its store:\n{node.said()}")
