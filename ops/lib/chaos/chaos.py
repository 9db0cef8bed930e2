"""`ops/dev chaos`: real nodes under load and faults that a seed draws; then everything heals, and an account is made.

  ops/dev chaos [--minutes M] [--seed S] [--nodes 3|5] [--rate N] [--only KIND]... [--mailing] [--features]
                [--statements PERCENT] [--each] [--short-faults] [--ignore-syncs]

Only a minority is harmed at a time, except by power loss, slow storage and repeated resets, which affect all nodes.
A node with a wiped, damaged or outdated store must rebuild it without an operator.
Afterwards nothing that was acknowledged may be missing, each duplicate must
be one that the nodes' logs list as in doubt, nothing may have expired, the queue must be empty, all replicas equal, and
no process may have ended by itself. During a partial failure (bridge, narrow links, no outbound, dropped large packets,
tarpit) the cluster must go on accepting and delivering, and flipped bits must be repaired.
Some faults last until the cluster's statements are checked: `overview` names the node within a minute, and no longer
a minute after the repair; and if it claims for 30 s to tolerate a failure, a node is killed and mail must flow.
Exit 1 otherwise: then the directory stays, and the command that replays the seed is printed.
A seed fixes faults, victims and durations; what they meet depends on the machine.
"""

import argparse
import contextlib
import itertools
import os
import pathlib
import random
import shutil
import signal
import sys
import tempfile
import time

import account
import bench_links
import case_selection
import cases
import chaos_evidence
import chaos_features
import chaos_kinds
import chaos_mailing
import chaos_world
import dns_responder
import doubts as doubts_module
import harness
import holdfast_bench
import netns
import sink as sink_module
import statements

RECOVER_SECONDS = 90
FAIL_OVER_SECONDS = 6.0
SETTLE_SECONDS = 180
NAMED_SECONDS = 60
CLAIMED_SECONDS = 30
CALM_SECONDS_MAX = 3.0
MEAN_MESSAGE_BYTES = 30_000  # Of the load.
TOOLS = ("swaks", "smtp-source")


class Timeline:
    def __init__(self):
        self._begun = time.monotonic()

    def say(self, text):
        print(f"{time.monotonic() - self._begun:8.2f} s  {text}", flush=True)


class CheckMail:
    """Messages that a fault's check sends beside the load. They are part of the account."""

    def __init__(self, options, loads, sink, timeline):
        self.say = timeline.say
        self._loads = loads
        self._sink = sink
        self.last_content = b""
        self.next_number = itertools.count(1).__next__
        # What the load makes one node send: its share, to each follower and to the receiver.
        self.load_bytes_per_second = options.rate * MEAN_MESSAGE_BYTES

    def offer(self, node, size=1000, recipient=bench_links.RECIPIENT):
        """Returns the reply, or the reason why there was none."""
        identity = f"check-{self.next_number()}"
        content = self.last_content = bench_links.incompressible(identity, size)
        try:
            reply = bench_links.offer(node, content, recipient).reply
        except OSError as error:
            return repr(error)
        if reply.startswith("250"):
            self._loads.accepted.add([account.Acknowledged(identity, bench_links.SENDER, recipient)])
        return reply

    def arrived(self, recipient):
        return any(copy.recipient == recipient for copy in chaos_world.read_records([self._sink.record])[1])


class Chaos:
    def __init__(self, options, cluster, sink, directory, mailing, features):
        self.options = options
        self.cluster = cluster
        self.sink = sink
        self.mailing = mailing  # None without --mailing.
        self.features = features  # None without --features.
        self.directory = directory
        self.timeline = Timeline()
        self.counter = cases.Cases()
        self.loads = chaos_world.Loads(self.targets, directory, options.rate, TOOLS)
        self.mail = CheckMail(options, self.loads, sink, self.timeline)
        self.rng = random.Random(f"statements {options.seed}")  # Its own, so that a seed keeps its faults.
        self.done = {}  # Kind -> how often.
        self.stopping = False  # An interrupt ends the faults early; the account is made all the same.
        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, self.on_signal)

    def on_signal(self, _number, _frame):
        if self.stopping:
            raise KeyboardInterrupt
        self.stopping = True

    def targets(self):
        return [node.target for node in self.cluster.nodes]

    def run(self):
        rng = random.Random(self.options.seed)
        kinds, left_out = chaos_kinds.possible_kinds(self.cluster, selected_kinds(self.options))
        if left_out:
            self.timeline.say(f"left out, for this machine can't do it: {', '.join(left_out)}")
        self.timeline.say(f"{self.options.nodes} nodes are ready: {', '.join(self.targets())}")
        if self.features and not self.counter.run("pools and webhook are set up", self.features.start, self.cluster):
            return
        if self.mailing and not self.counter.run("the mailing starts", self.mailing.start, self.cluster.nodes[0]):
            return
        self.loads.start()
        end = time.monotonic() + self.options.minutes * 60
        healthy = True
        number = 0
        while healthy and not self.stopping and (number < len(kinds) if self.options.each else time.monotonic() < end):
            number += 1
            faults = chaos_kinds.draw_faults(rng, self.cluster, [kinds[number - 1]] if self.options.each else kinds)
            calm = rng.random() ** 2 * CALM_SECONDS_MAX
            name = f"fault {number}: " + ", ".join(fault.text() for fault in faults)
            healthy = self.counter.run(name, self.one_moment, faults)
            time.sleep(calm)
        self.finish()

    def one_moment(self, faults):
        if len(faults) == 1 and self.rng.random() * 100 < self.options.statements and faults[0].lasts:
            return self.check_statements(faults[0])
        begun = time.monotonic()
        for fault in faults:
            self.timeline.say(f"{fault.text()} for {fault.draw.seconds:.1f} s")
            self.done[fault.draw.kind] = self.done.get(fault.draw.kind, 0) + 1
        undone = []
        try:
            for fault in faults:
                undone.append(fault)
                fault.begin()
            for fault in sorted(faults, key=lambda fault: fault.draw.seconds):
                time.sleep(max(0.0, begun + fault.draw.seconds - time.monotonic()))
                if fault.draw.seconds > FAIL_OVER_SECONDS and undone == faults:
                    self.others_accept(faults)
                if len(faults) == 1:
                    fault.check(self.mail)
                undone.remove(fault)
                fault.end()
        finally:
            for fault in undone:
                fault.end()
        if self.features:
            self.features.place_addresses(self.cluster)
        ended = time.monotonic()
        self.wait_well()
        return f"well again after {time.monotonic() - ended:.1f} s"

    def check_statements(self, fault):
        self.done[fault.draw.kind] = self.done.get(fault.draw.kind, 0) + 1
        healthy = self.cluster.node(min(set(self.cluster.numbers()) - fault.harmed()))
        victim = self.rng.choice([node for node in self.cluster.nodes if node is not fault.node])
        recipient = f"promised{self.mail.next_number()}@one.test"

        def relays(node):
            self.mail.offer(node, recipient=recipient)
            return self.mail.arrived(recipient)

        statements.expect_cleared(healthy, fault.draw.victim, RECOVER_SECONDS)
        try:
            fault.begin()
            begun = time.monotonic()
            said = "need not be named"
            if not fault.is_mild():
                with fault.noticeable(self.mail):
                    kind = statements.expect_named(healthy, fault.draw.victim, NAMED_SECONDS)["kind"]
                    said = f"{kind} after {time.monotonic() - begun:.0f} s"
            if statements.claims_tolerance(healthy, CLAIMED_SECONDS):
                statements.expect_promise_kept(self.cluster.nodes, victim, relays)
                victim.spawn()
                victim.wait_admin_service()
                said += ", a further failure is tolerated as claimed"
        finally:
            fault.end()
        repaired = time.monotonic()
        if self.features:
            self.features.place_addresses(self.cluster)
        self.wait_well()
        statements.expect_cleared(healthy, fault.draw.victim, repaired + NAMED_SECONDS - time.monotonic())
        return f"{said}, cleared after {time.monotonic() - repaired:.0f} s"

    def others_accept(self, faults):
        """Who isn't harmed takes mail, long enough after the fault began."""
        harmed = set().union(*(fault.harmed() for fault in faults))
        others = [self.cluster.node(number) for number in self.cluster.numbers() if number not in harmed]
        cases.expect_within(lambda: all(node.accepts() for node in others), FAIL_OVER_SECONDS,
                            lambda: "nodes that nobody harms accept mail: " + ", ".join(
                                f"{node.target} {node.http('/readyz')}" for node in others), poll=0.1)

    def wait_well(self):
        def well():
            for node in self.cluster.nodes:
                cases.expect(not node.ended_by_itself(), self.post_mortem(node))
            cases.expect(not self.loads.failures, f"a load ended: {self.loads.failures[:1]}")
            return all(node.accepts() for node in self.cluster.nodes)
        cases.wait_until(well, RECOVER_SECONDS, lambda: "all nodes accept mail: " + ", ".join(
            f"{node.target} {node.http('/readyz')}" for node in self.cluster.nodes), poll=0.1)

    @staticmethod
    def post_mortem(node):
        return f"{node.target} ended by itself with {node.process.returncode}:\n{node.log_tail(12)}"

    def finish(self):
        """Everything heals, and is judged."""
        self.timeline.say("the loads stop")
        self.counter.run("the loads end", self.loads.stop)
        self.counter.run("all nodes are well", self.all_well)
        if self.mailing:
            self.counter.run("the mailing finishes", self.mailing.finish, self.cluster.nodes[0], SETTLE_SECONDS)
        self.counter.run("the queue is empty on every node", self.queue_empties)
        self.counter.run("nothing is lost, changed, bounced twice, or bounced and delivered", self.check_account)
        self.counter.run("nothing has expired", self.check_expiry)
        self.counter.run("each duplicate is of an attempt in doubt", self.check_duplicates)
        if self.mailing:
            self.counter.run("the mailing's counters", self.check_mailing)
        if self.features:
            self.check_features()
        self.counter.run("replicas are equal", self.check_replicas)
        self.timeline.say("faults: " + ", ".join(f"{kind} {count}" for kind, count in sorted(self.done.items())))

    def all_well(self):
        self.cluster.links.heal()
        for node in self.cluster.nodes:
            if node.process.poll() is not None:
                node.spawn()
        self.wait_well()
        cases.wait_until(self.cluster.all_led, 60, lambda: f"a leader for every group: {self.cluster.led()}")
        for node in self.cluster.nodes:
            cases.expect("assertion failed" not in node.log_text(), self.post_mortem(node))

    def queue_empties(self):
        cases.wait_until(self.cluster.queue_empty, SETTLE_SECONDS,
                         lambda: f"queue empty: {[(node.target, node.queue()) for node in self.cluster.nodes]}")

    def acknowledged(self):
        return chaos_world.read_records(self.loads.records)[0] + self.loads.accepted.entries

    def read_account(self):
        _, copies, notices = chaos_world.read_records([self.sink.record])
        acknowledged = self.acknowledged()
        # The check of the webhook accounts for these.
        suppressed = chaos_evidence.suppressed(acknowledged, notices) if self.features else set()
        return account.account([one for one in acknowledged if one not in suppressed], copies, notices)

    def check_account(self):
        self.account = self.read_account()
        cases.expect(self.account.accepted > 0, "nothing was accepted")
        cases.expect(not self.account.faults(), f"{'; '.join(self.account.faults())} ({self.account.line()})")
        tools = ", ".join(f"{tool} {count}" for tool, count in self.loads.tools.items())
        return f"{self.account.line()}; of tools: {tools}"

    def check_expiry(self):
        """Mail expires after an hour, and no fault delays it that long. The account would take it for a bounce."""
        expired = [line for node in self.cluster.nodes + self.cluster.former for line in node.log_text().splitlines()
                   if " event=expired " in line]
        cases.expect(not expired, f"{len(expired)} recipients expired, for example {expired[:1]}")

    def read_doubts(self):
        logs = self.cluster.nodes + self.cluster.former
        return doubts_module.Doubts([node.log_text() for node in logs],
                                    [node.faults.true_time if node.faults else float for node in logs])

    def check_mailing(self):
        return self.mailing.check(self.cluster.nodes, self.read_doubts())

    def check_features(self):
        self.counter.run("each message came from its pool", self.features.check_pools, self.sink.record)
        self.counter.run("each message passed the milter once", self.features.check_milter, self.acknowledged())
        self.counter.run("each result reached the webhook", self.features.check_webhook, self.sink.record,
                         self.acknowledged(), SETTLE_SECONDS)

    def check_duplicates(self):
        doubts = self.read_doubts()
        unexplained = doubts.unexplained(self.account.repeated, 0.0)
        cases.expect(not unexplained, f"{len(unexplained)} of {self.account.duplicates} that no log explains, for "
                                      f"example {unexplained[:3]}")
        return f"duplicates {self.account.duplicates}, in doubt {sum(len(times) for times in doubts.settled.values())}"

    def check_replicas(self):
        return self.cluster.compare_replicas()


def selected_kinds(options: argparse.Namespace) -> list[str]:
    return list(options.only or (chaos_kinds.SHORT_KINDS if options.short_faults else chaos_kinds.KINDS))


def play(options, directory):
    """The exit code."""
    with contextlib.ExitStack() as stack:
        sink = stack.enter_context(holdfast_bench.Sink(*sink_arguments(), directory=directory))
        links = stack.enter_context(chaos_world.make_links())
        routes = {}
        policy = ('postmaster_address: "postmaster@back.test" trusted_networks: "127.0.0.0/8" '
                  'trusted_networks: "10.231.0.0/24" rebuild { interval_min: "0s" }\n')
        mailing, resolver = None, ""
        if options.mailing:
            sink_options = sink_module.SinkOptions(address=links.hub, keep_content=False)
            readers = stack.enter_context(sink_module.Sink(sink_options))
            mailing = chaos_mailing.ChaosMailing(readers, options.minutes * 60)
            routes[chaos_mailing.DOMAIN] = f"[{links.hub}]:{readers.port}"
            policy += chaos_mailing.policy(chaos_features.MAILING_POOL if options.features else "")
            # A node looks up the sending domain of a new mailing.
            dns = stack.enter_context(dns_responder.Responder({}, address=links.hub))
            resolver = f'resolver {{ forwarders: "{links.hub}:{dns.port}" trust_anchor_file: "off" }}\n'
        features = chaos_features.Features(stack, directory, sink.port, mailing) if options.features else None
        receiver_port = features.port if features else sink.port
        routes["*"] = f"[{links.hub}]:{receiver_port}"
        node_options = harness.NodeOptions(
            routes=routes, in_doubt_wait="2s", drain_deadline="20s", retry_waits=("1s", "2s", "4s"), expiry="1h",
            policy_extra=policy, node_extra=resolver, environment={"HOLDFAST_SUPERVISED": "1"}, steady_leaders=False)
        # Tests turn this limit off, because a busy machine may exceed it. Without it, leader balancing continues on
        # slow storage, where a transfer takes so long that mail is refused.
        if (options.each and options.statements) or "slow storage" in selected_kinds(options):
            node_options.overload = node_options.overload.replace('sync_latency_max: "0s"', "")
        if features:
            node_options = features.configure(node_options)
        with chaos_world.Cluster(options.nodes, node_options, links, directory) as cluster:
            cluster.receiver_port = receiver_port
            cluster.ignores_syncs = options.ignore_syncs
            cluster.start()
            chaos = Chaos(options, cluster, sink, directory, mailing, features)
            chaos.run()
            if chaos.counter.failed:
                keep(cluster, directory)
            return chaos.counter.finish()


def sink_arguments():
    return ("--listen", f"{'0.0.0.0' if netns.inside() else '127.0.0.1'}:0", "--reject-percent", "2", "--defer-percent",
            "5", "--defer-for", "30s", "--silent-percent", "0.5")


def keep(cluster, directory):
    """Logs, files and stores of all nodes, beside the records."""
    for node in cluster.nodes + cluster.former:
        if node.process is not None and node.process.poll() is None:
            node.kill()
        shutil.copytree(node.directory, directory / f"node-{node.directory.name}", dirs_exist_ok=True,
                        ignore=shutil.ignore_patterns("*.sock", "filler"))


def parse():
    parser = argparse.ArgumentParser(prog="ops/dev chaos", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=float, default=3.0)
    parser.add_argument("--seed", type=int, help="default: drawn, and printed")
    parser.add_argument("--nodes", type=int, choices=(3, 5), default=3)
    parser.add_argument("--rate", type=float, default=60.0, help="messages a second of holdfast-bench")
    parser.add_argument("--only", action="append", default=[], metavar="KIND",
                        help="these faults alone: " + ", ".join(chaos_kinds.KINDS))
    parser.add_argument("--mailing", action="store_true",
                        help="also send a mailing, and compare its counters with the receiver's record")
    parser.add_argument("--features", action="store_true",
                        help="send the load through a milter and IP pools, report it to a webhook, and check all three")
    parser.add_argument("--statements", type=int, default=10, metavar="PERCENT",
                        help="of the faults, during which the cluster's statements are checked; default: 10")
    parser.add_argument("--each", action="store_true", help="each kind of fault once, instead of --minutes")
    parser.add_argument("--short-faults", action="store_true",
                        help="leave out rebuilds and the other faults that would fill most of a short run")
    parser.add_argument("--ignore-syncs", action="store_true",
                        help="syncs do nothing before a power loss, so the run must fail")
    parser.add_argument("--proxies", action="store_true", help="no network namespaces, even if there could be some")
    if kind := os.environ.pop(case_selection.ONLY_VARIABLE, ""):  # From `ops/dev test --only`.
        sys.argv.append(f"--only={kind}")
    options = parser.parse_args()
    for kind in options.only:
        if kind not in chaos_kinds.KINDS:
            parser.error(f"no fault {kind!r}: see --help")
    return options


def replay_command(options):
    only = "".join(f" --only '{kind}'" for kind in options.only)
    names = ("mailing", "features", "proxies", "each", "short_faults", "ignore_syncs")
    flags = "".join(f" --{name.replace('_', '-')}" for name in names if getattr(options, name))
    return (f"ops/dev chaos --minutes {options.minutes:g} --seed {options.seed} --nodes {options.nodes} --rate "
            f"{options.rate:g} --statements {options.statements}{only}{flags}")


def main():
    # Where nft is, which tests don't look into by themselves.
    os.environ["PATH"] = os.environ.get("PATH", "/usr/bin:/bin") + ":/usr/sbin:/sbin"
    options = parse()
    if not netns.inside() and not options.proxies:
        why = netns.impossible()
        if not why:
            netns.enter([str(pathlib.Path(__file__).absolute()), *sys.argv[1:]])
        print(f"no network namespaces here ({why}): proxies on loopback instead, no packet loss, no full disks",
              flush=True)
    if options.features and not netns.inside():
        sys.exit("--features needs network namespaces, because IP pools do not apply to a next hop on loopback")
    if options.seed is None:
        options.seed = random.SystemRandom().randrange(1 << 31)
    print(f"seed {options.seed}: {replay_command(options)}", flush=True)
    directory = pathlib.Path(tempfile.mkdtemp(prefix="hfchaos-", dir="/tmp"))
    code = 1
    try:
        code = play(options, directory)
    finally:
        if code == 0:
            shutil.rmtree(directory, ignore_errors=True)
        else:
            print(f"seed {options.seed} failed; everything is in {directory}\nreplay: {replay_command(options)}",
                  flush=True)
    return code


if __name__ == "__main__":
    sys.exit(main())
