"""What `ops/dev chaos` does to nodes. Each fault is drawn from a seed, begins, lasts, and ends.

A fault harms one node, or one pair's link, so that with one at a time (two at a time among five nodes) a majority is
well. What it does is a function of the draw; only the moments depend on the machine. Partial failures also check that
the cluster works while they last. Their time limits allow for a slow machine; the simulation checks the exact ones.
"""

import contextlib
import dataclasses
import json
import os
import re
import shlex
import signal
import subprocess
import threading
import time

import bench_links
import cases
import chaos_disks

REJOIN_SECONDS = 150
CLI_SECONDS = 60
CHECK_SECONDS = 90
SEVERAL_PACKETS_BYTES = 5000
WORLD = 0  # Of links: everybody who is no node.


@dataclasses.dataclass(frozen=True)
class Draw:
    """Luck, drawn for every fault alike, so that the rest of a seed's run does not depend on who used how much."""

    kind: str
    victim: int  # Number of a node.
    other: int  # Another one.
    seconds: float
    fraction: float  # 0 to 1.


class Fault:
    """begin(), then its seconds, then end(): afterwards the world must be able to heal."""

    seconds_min, seconds_max = 1.0, 6.0
    alone = False  # Not together with another one.
    lasts = True  # One node is impaired from begin() to end().

    def __init__(self, cluster, draw):
        self.cluster = cluster
        self.draw = draw
        self.node = cluster.node(draw.victim)

    def text(self):
        return f"{self.draw.kind} of node {self.draw.victim}"

    def harmed(self):
        """Nodes that need not take mail meanwhile."""
        return {self.draw.victim}

    def is_mild(self):
        """Whether the node may stay within its limits, so that there is nothing to report."""
        return False

    def noticeable(self, mail):
        """A context in which `overview` must name the fault, for those whose effect depends on the load."""
        return contextlib.nullcontext()

    def begin(self):
        raise NotImplementedError

    def check(self, mail):
        """Runs before end(), unless there is a second fault. `mail`: a chaos.CheckMail."""

    def end(self):
        pass

    def cli(self, by, *arguments, seconds=CLI_SECONDS):
        """Through node `by`; a refusal is an answer, for there may be no leader at this moment."""
        try:
            return self.cluster.node(by).cli(*arguments, check=False, timeout=seconds)
        except subprocess.TimeoutExpired as error:
            raise cases.CaseFailed(f"holdfast {' '.join(arguments)} did not end within {seconds} s") from error

    def must(self, *arguments, by=None):
        """Repeats the command until it succeeds, and returns its output."""
        runs = []

        def succeeds():
            runs.append(self.cli(by or self.draw.victim, *arguments))
            return runs[-1].returncode == 0
        cases.wait_until(succeeds, CHECK_SECONDS, lambda: f"{arguments}: {runs[-1].stdout}{runs[-1].stderr}", poll=1.0)
        return runs[-1].stdout


class Kill(Fault):
    """kill -9; sometimes once more while it recovers."""

    seconds_min, seconds_max = 0.2, 8.0

    def begin(self):
        self.node.kill()

    def end(self):
        self.node.spawn()
        if self.draw.fraction < 0.3:
            threading.Event().wait(self.draw.fraction * 4)
            self.node.kill()
            self.node.spawn()


class Pause(Fault):
    seconds_max = 10.0

    def begin(self):
        self.node.process.send_signal(signal.SIGSTOP)

    def end(self):
        self.node.process.send_signal(signal.SIGCONT)


class LinkFault(Fault):
    seconds_min, seconds_max = 2.0, 12.0

    def others(self):
        return [number for number in self.cluster.numbers() if number != self.draw.victim]

    def end(self):
        self.cluster.links.heal()


class CutOff(LinkFault):
    """No peer hears it or is heard; the world does."""

    def begin(self):
        for number in self.others():
            self.cluster.links.block(number, self.draw.victim)
            self.cluster.links.block(self.draw.victim, number)


class CutOffFromAll(CutOff):
    """Its cable is out: no client and no receiving server either."""

    def begin(self):
        super().begin()
        self.cluster.links.block(WORLD, self.draw.victim)
        self.cluster.links.block(self.draw.victim, WORLD)


class Deaf(LinkFault):
    """One way: it hears no peer, and they hear it. Or the reverse."""

    def text(self):
        return f"node {self.draw.victim} is {'deaf' if self.draw.fraction < 0.5 else 'mute'}"

    def begin(self):
        for number in self.others():
            pair = (number, self.draw.victim) if self.draw.fraction < 0.5 else (self.draw.victim, number)
            self.cluster.links.block(*pair)


class Bridge(LinkFault):
    """Two nodes don't reach each other; all others reach both. Sometimes in one direction only."""

    def harmed(self):
        return {self.draw.victim, self.draw.other}

    def text(self):
        way = "<->" if self.draw.fraction < 0.6 else "->"
        return f"bridge: cut {self.draw.victim} {way} {self.draw.other}"

    def begin(self):
        self.cluster.links.block(self.draw.victim, self.draw.other)
        if self.draw.fraction < 0.6:
            self.cluster.links.block(self.draw.other, self.draw.victim)

    def check(self, mail):
        replies = {}

        def all_accept():
            replies.update({number: mail.offer(self.cluster.node(number)) for number in self.cluster.numbers()})
            return all(reply.startswith("250") for reply in replies.values())
        cases.wait_until(all_accept, CHECK_SECONDS, lambda: f"all nodes accept mail with one link cut: {replies}",
                         poll=0.5)


class NoOutbound(LinkFault):
    """The node cannot connect to the receiver. Its peers and clients still reach it."""

    alone = True
    seconds_min, seconds_max = 1.0, 4.0

    def text(self):
        return f"node {self.draw.victim} cannot reach the receiver"

    def begin(self):
        self.cluster.links.refuse_port(self.draw.victim, self.cluster.receiver_port)

    def check(self, mail):
        recipient = f"blocked{mail.next_number()}@one.test"

        def failed_over():
            # The receiver defers or rejects some mail, so one message would not do.
            mail.offer(self.node, recipient=recipient)
            return self.draw.victim not in self.cluster.led(self.node) and mail.arrived(recipient)
        cases.wait_until(failed_over, CHECK_SECONDS, poll=1.0,
                         what=lambda: f"other nodes lead the groups of node {self.draw.victim} and deliver its mail; "
                                      f"groups by leader: {self.cluster.led(self.node)}")


class StalledDeliveries(LinkFault):
    """The node connects to the receiver, but gets no message through. Its mail must leave through other nodes."""

    alone = True
    seconds_min, seconds_max = 1.0, 4.0

    def check(self, mail):
        recipient = f"stalled{mail.next_number()}@one.test"

        def delivered():
            mail.offer(self.node, SEVERAL_PACKETS_BYTES, recipient)
            return mail.arrived(recipient)
        cases.wait_until(delivered, CHECK_SECONDS, f"the mail of node {self.draw.victim} is delivered", poll=1.0)

    def end(self):
        """The pause of its address would otherwise last into the next faults, and more than a minority be harmed."""
        super().end()
        for action in self.node.cli_json("action", "list")["actions"]:
            if action["kind"] == "address_pause":
                self.cli(self.draw.other, *shlex.split(action["command"])[1:])


class Tarpit(StalledDeliveries):
    def text(self):
        return f"the receiver never greets node {self.draw.victim}"

    def begin(self):
        self.cluster.links.tarpit(self.draw.victim, self.cluster.receiver_port)


class LargePacketsToReceiver(StalledDeliveries):
    def text(self):
        return f"large packets from node {self.draw.victim} to the receiver are dropped"

    def begin(self):
        self.cluster.links.drop_large_to_port(self.draw.victim, self.cluster.receiver_port)


class LargePacketsToPeers(LinkFault):
    """Heartbeats pass, but the node can neither send nor receive log entries with mail."""

    alone = True
    seconds_min, seconds_max = 1.0, 4.0

    def text(self):
        return f"large packets between node {self.draw.victim} and its peers are dropped"

    def begin(self):
        self.cluster.links.drop_large(self.draw.victim, self.others())

    def check(self, mail):
        other = self.cluster.node(self.draw.other)

        def failed_over():
            return not {0, self.draw.victim} & set(self.cluster.led(other)) and \
                mail.offer(other, SEVERAL_PACKETS_BYTES).startswith("250")
        cases.wait_until(failed_over, CHECK_SECONDS, poll=1.0,
                         what=lambda: f"other nodes lead all groups and accept mail: {self.cluster.led(other)}")


class NarrowLinks(LinkFault):
    """All uplinks are slow, and one node gets a large message."""

    alone = True
    lasts = False
    seconds_min, seconds_max = 0.5, 2.0
    MESSAGE_BYTES = 10_000_000
    OFFERS = 3  # A slow machine may spoil one.

    def followers(self):
        return len(self.cluster.numbers()) - 1

    def kilobits(self):
        return int((20_000 + self.draw.fraction * 10_000) * self.followers())

    def text(self):
        return f"all nodes send at {self.kilobits() // 1000} Mbit/s, node {self.draw.victim} gets a large message"

    def begin(self):
        for number in self.cluster.numbers():
            self.cluster.links.slow(number, self.kilobits(), bench_links.QUEUE)

    def check(self, mail):
        if mail.load_bytes_per_second * 8 > self.kilobits() * 1000 / 2:
            mail.say("no large message: at this rate the load alone may fill the links")
            return
        host, results = self.cluster.links.host(self.draw.victim), []
        for _ in range(self.OFFERS):
            before, begun = bench_links.bytes_sent(host), time.monotonic()
            reply = mail.offer(self.node, self.MESSAGE_BYTES)
            sent = bench_links.bytes_sent(host) - before - mail.load_bytes_per_second * (time.monotonic() - begun)
            copies = sent / self.followers() / self.MESSAGE_BYTES
            results.append(f"{reply} (at least {copies:.1f} copies per follower)")
            mail.say(f"the large message: {results[-1]}")
            if reply.startswith("250") and copies <= 1.5:
                return
        raise cases.CaseFailed(f"a large message is refused or sent repeatedly: {results}")


class Loss(LinkFault):
    def is_mild(self):
        return self.percent() < 5

    def percent(self):
        return 3 + int(self.draw.fraction * 27)

    def text(self):
        return f"{self.percent()} % of the packets to node {self.draw.victim} are lost"

    def begin(self):
        self.cluster.links.loss(self.draw.victim, self.percent())


class SlowLink(LinkFault):
    SATURATED_KILOBITS_MAX = 512  # A faster link may stay within the limits for delay and loss, even when full.
    SENDERS = 4

    @contextlib.contextmanager
    def noticeable(self, mail):
        done = threading.Event()

        def saturate():
            while not done.wait(0.1):
                mail.offer(self.node, 200_000)
        senders = [threading.Thread(target=saturate) for _ in range(self.SENDERS)]
        self.cluster.links.slow(self.draw.victim, min(self.kilobits(), self.SATURATED_KILOBITS_MAX))
        for sender in senders:
            sender.start()
        try:
            yield
        finally:
            done.set()
            self.begin()
            for sender in senders:
                sender.join()

    def kilobits(self):
        return 256 + int(self.draw.fraction * 4000)

    def text(self):
        return f"node {self.draw.victim} sends at {self.kilobits()} kbit/s"

    def begin(self):
        self.cluster.links.slow(self.draw.victim, self.kilobits())


class SlowDisk(Fault):
    seconds_min, seconds_max = 3.0, 12.0

    def is_mild(self):
        return self.delay() < 0.6 or "sync_latency_max" in self.node.options.overload

    def delay(self):
        return 0.02 + self.draw.fraction ** 3 * 1.5

    def text(self):
        return f"each sync of node {self.draw.victim} takes {self.delay():.2f} s longer"

    def begin(self):
        self.node.faults.slow_syncs(self.delay())

    def end(self):
        self.node.faults.slow_syncs(0)


class FullDisk(Fault):
    """Somebody fills the disk, to the last byte or up to the reserve."""

    seconds_min, seconds_max = 2.0, 8.0

    def begin(self):
        self.node.expected_end = True  # It may start itself anew, which keeps its process id; see end().
        chaos_disks.fill(self.node.data / "filler", 0 if self.draw.fraction < 0.5 else 8 << 20)

    def end(self):
        (self.node.data / "filler").unlink(missing_ok=True)
        self.node.expected_end = False


class FlippedBits(Fault):
    """A waiting message is damaged in a blob file or the write-ahead log of a running node, and a scrub repairs it."""

    alone = True
    lasts = False
    seconds_min, seconds_max = 0.1, 0.5
    DOMAIN = "paused.test"

    def in_blob(self):
        return self.draw.fraction < 0.7

    def text(self):
        return f"flipped bits in a {'blob file' if self.in_blob() else 'write-ahead log'} of node {self.draw.victim}"

    def find(self, samples, flip=False):
        """The samples that are in the store's files."""
        found, store = set(), self.node.data / "store"
        for path in [*store.glob("*.log"), *store.glob("*.blob")]:
            with contextlib.suppress(FileNotFoundError), open(path, "r+b") as file:
                content = file.read()
                for sample in samples:
                    if (at := content.rfind(sample)) >= 0:
                        found.add(sample)
                        if flip:
                            os.pwrite(file.fileno(), bytes([content[at] ^ (1 << int(self.draw.fraction * 80) % 8)]), at)
        return found

    def begin(self):
        self.must("destination", "pause", self.DOMAIN, "--for", "10m", "--reason", "chaos")

    def check(self, mail):
        recipient = f"flipped{mail.next_number()}@{self.DOMAIN}"
        cases.wait_until(lambda: mail.offer(self.node, 50_000, recipient).startswith("250"), CHECK_SECONDS,
                         "the message is accepted", poll=1.0)
        # Two, because a block boundary of the write-ahead log may divide one.
        samples = [mail.last_content[at:at + 16] for at in (10_000, 11_000 + int(self.draw.fraction * 20_000))]
        cases.wait_until(lambda: self.find(samples), CHECK_SECONDS, "the message is on the node's disk", poll=0.5)
        if self.in_blob():
            cases.expect_equal(self.node.terminate(60), 0, "exit code of the stop that flushes the message")
            self.node.start()
        flipped = cases.wait_until(lambda: self.find(samples, flip=True), CHECK_SECONDS, "bits are flipped", poll=0.5)

        def repaired():
            report = json.loads(self.must("--output", "json", "cluster", "scrub", "--node", str(self.draw.victim)))
            mail.say(f"{len(flipped)} bits flipped; bodies repaired by the scrub: {report['nodes'][0]['repaired']}")
            return self.find(flipped)
        cases.wait_until(repaired, CHECK_SECONDS, "the original bytes are on the node's disk again", poll=2.0)

    def end(self):
        self.must("destination", "resume", self.DOMAIN)


class Clock(Fault):
    seconds_min, seconds_max = 3.0, 12.0

    def is_mild(self):
        return abs(self.jump()) < 35

    def jump(self):
        size = 2 + abs(self.draw.fraction - 0.5) * 2 * 120
        return size if self.draw.fraction < 0.5 else -size

    def text(self):
        return f"the clock of node {self.draw.victim} jumps by {self.jump():+.0f} s"

    def begin(self):
        self.node.faults.jump(self.jump())

    def end(self):
        self.node.faults.jump(0)


class LargeClockJump(Clock):
    """By more than the time after which mail expires. See Chaos.check_expiry()."""

    def jump(self):
        hours = 2 + self.draw.fraction % 0.25 * 4 * 24 * 30
        return round(hours) * (3600 if self.draw.fraction < 0.75 else -3600)

    def text(self):
        return f"the clock of node {self.draw.victim} jumps by {self.jump() // 3600:+} h"

    def begin(self):
        # A node that has just started follows any jump, until it has compared its clock with the others'.
        compared = re.compile(r"^holdfast_clock_ahead_seconds (?!0$)", re.M)
        cases.wait_until(lambda: compared.search(self.node.http("/metrics")[1]), CHECK_SECONDS,
                         f"node {self.draw.victim} compares its clock", poll=0.2)
        super().begin()


class LostMachine(Fault):
    """The machine never returns; an operator gives its place to a new node."""

    alone = True
    seconds_min, seconds_max = 0.5, 3.0

    def text(self):
        return f"lost machine of node {self.draw.victim}, replaced by node {max(self.cluster.by_number) + 1}"

    def begin(self):
        self.node.kill()
        chaos_disks.wipe(self.node.data)

    def end(self):
        join(self, self.draw.other, self.draw.victim)
        self.cluster.leave(self.draw.victim)


class JoinAndRemove(Fault):
    """A node joins, then one that may be another leaves: as many as before."""

    alone = True
    lasts = False
    seconds_min, seconds_max = 0.5, 3.0

    def text(self):
        return f"node {max(self.cluster.by_number) + 1} joins, then node {self.draw.victim} leaves"

    def begin(self):
        join(self, self.draw.victim if self.draw.fraction < 0.5 else self.draw.other, 0)

    def end(self):
        def gone():
            done = self.cli(self.draw.other, "cluster", "remove", "--node", str(self.draw.victim), "--reason", "chaos",
                            "--timeout", "60", seconds=90)
            return "was removed from all groups" in done.stdout or "not a member" in done.stderr
        cases.wait_until(gone, REJOIN_SECONDS, lambda: f"node {self.draw.victim} leaves", poll=1.0)
        self.node.terminate(60)
        self.cluster.leave(self.draw.victim)


def join(fault, by, replaces):
    cluster = fault.cluster
    number = max(cluster.by_number) + 1
    node = cluster.add(number)
    node.spawn()
    said = []

    def joined():
        done = fault.cli(by, "cluster", "join", "--node", str(number), "--address", cluster.address(number), "--reason",
                         "chaos", "--timeout", "60", *(["--replaces", str(replaces)] if replaces else []), seconds=90)
        said.append(done.stdout + done.stderr)
        return "is a voter of all" in done.stdout or "member already" in done.stderr
    cases.wait_until(joined, REJOIN_SECONDS, lambda: f"node {number} joins: {said[-1]}", poll=1.0)


class Restart(Fault):
    """A graceful stop, and again."""

    seconds_min, seconds_max = 0.1, 2.0

    def begin(self):
        code = self.node.terminate(60)
        cases.expect_equal(code, 0, f"exit code of node {self.draw.victim}'s graceful stop")

    def end(self):
        self.node.spawn()


class RollingRestart(Fault):
    alone = True
    lasts = False
    seconds_min, seconds_max = 0.1, 0.5

    def text(self):
        return "rolling restart of all nodes"

    def begin(self):
        for number in self.cluster.numbers():
            node = self.cluster.node(number)
            cases.expect_equal(node.terminate(60), 0, f"exit code of node {number}'s graceful stop")
            node.spawn()
            cases.wait_until(node.accepts, 60, lambda node=node: f"ready:\n{node.log_tail()}")


class Transfer(Fault):
    """Some groups are handed over at once."""

    lasts = False
    seconds_min, seconds_max = 0.1, 1.0

    def text(self):
        return f"transfers of groups to node {self.draw.other}"

    def begin(self):
        for step in range(1 + int(self.draw.fraction * 4)):
            group = (int(self.draw.fraction * 1000) + step) % 13
            self.cli(self.draw.victim, "cluster", "transfer", "--group", str(group), "--to", str(self.draw.other))


class Drain(Fault):
    seconds_min, seconds_max = 0.5, 5.0

    def begin(self):
        self.cli(self.draw.victim, "node", "drain", "--deadline", "10")

    def end(self):
        def back():
            return self.cli(self.draw.victim, "node", "undrain").returncode == 0
        cases.wait_until(back, 30, lambda: f"node {self.draw.victim} takes mail again", poll=0.5)
