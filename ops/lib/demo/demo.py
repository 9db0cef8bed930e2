"""The demo: three nodes, real mail by SMTP, kill -9 of one in the middle, and an account at the end.

The senders use all three nodes in turn; who talks to the dead one goes to the next, as clients do. The dead
node's share of the queue is delivered by the other two before it is started again. A mailing
from a CSV file starts just before the kill, and must reach all its recipients.

Each message has a recipient of its own. Some recipients are refused by the receiving server (their senders
must get a bounce) and some are deferred at first (they must be delivered later). The senders' domain leads
to the same receiving server, so bounces arrive there and are counted.

Exit 0 only if every recipient that was acknowledged with 250 ended delivered, or bounced where it had to.
"""

import argparse
import contextlib
import os
import queue
import smtplib
import subprocess
import sys
import threading
import time

import account
import cases
import cluster as cluster_module
import demo_keep
import demo_kill
import demo_mailing
import harness
import sink as sink_module

REJECT_EVERY = 12
DEFER_EVERY = 10
DOMAINS = ("harbour.test", "lighthouse.test", "anchor.test", "capstan.test")
SENDER_DOMAIN = "office.test"
SMTP_SECONDS = 30
# Before each message of a client, so that the demo is slow enough to watch.
PAUSE_SECONDS = 0.25


def make_jobs(count):
    """(number, sender, recipient) of each message: every 12th to be refused, every 10th deferred."""
    for number in range(count):
        local = "reject" if number % REJECT_EVERY == 5 else "defer" if number % DEFER_EVERY == 3 else "user"
        yield number, f"sender{number}@{SENDER_DOMAIN}", f"{local}{number}@{DOMAINS[number % len(DOMAINS)]}"


class Senders:
    """SMTP clients, several at a time. A failed message is repeated under a new id: it was never acknowledged."""

    def __init__(self, nodes, jobs, parallel, at_half):
        self.nodes = nodes
        self.acknowledged = []
        self.repeats = 0
        self.gave_up = []
        self._jobs = queue.SimpleQueue()
        for job in jobs:
            self._jobs.put((*job, 0))
        self._half, self._at_half = self._jobs.qsize() // 2, at_half
        self._lock = threading.Lock()
        self._stop = threading.Event()
        self._threads = [threading.Thread(target=self._work, daemon=True) for _ in range(parallel)]
        for thread in self._threads:
            thread.start()

    def running(self):
        return any(thread.is_alive() for thread in self._threads)

    def stop(self):
        self._stop.set()
        for thread in self._threads:
            thread.join(SMTP_SECONDS)

    def accepted(self):
        with self._lock:
            return len(self.acknowledged)

    def _work(self):
        while not self._stop.wait(PAUSE_SECONDS):
            try:
                number, sender, recipient, tries = self._jobs.get_nowait()
            except queue.Empty:
                return
            if (number, tries) == (self._half, 0):
                self._at_half()
            identity = f"demo-{number}-{tries}"
            node = self.nodes[(number + tries) % len(self.nodes)]
            if self._send(node, sender, recipient, identity):
                with self._lock:
                    self.acknowledged.append(account.Acknowledged(identity, sender, recipient))
                continue
            with self._lock:
                self.repeats += 1
            if tries >= 50:
                with self._lock:
                    self.gave_up.append(recipient)
                continue
            self._jobs.put((number, sender, recipient, tries + 1))

    def _send(self, node, sender, recipient, identity):
        """True after a 250 to the final dot, whatever becomes of QUIT."""
        message = (f"From: {sender}\nTo: {recipient}\nSubject: demo {identity}\n{account.ID_FIELD}: {identity}\n\n"
                   f"Demo message {identity}.\n")
        accepted = False
        with contextlib.suppress(OSError), \
                smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", SMTP_SECONDS) as client:
            client.sendmail(sender, [recipient], message)
            accepted = True
        return accepted


class Show:
    """The running display: a small table each second."""

    def __init__(self, cluster, sink, senders):
        self._start = time.monotonic()
        self._cluster, self._sink, self._senders = cluster, sink, senders
        self._next = 0.0
        self._before = {}

    def say(self, text):
        print(f"{time.monotonic() - self._start:5.0f} s  {text}", flush=True)

    def _node(self, number, node, seconds):
        """One cell: groups led, and messages accepted and delivered in the last interval."""
        status = node.status() if node in self._cluster.running() else None
        if status is None:
            self._before.pop(number, None)
            return "dead".center(30)
        leads = sum(1 for group in status.get("groups", [])
                    if group.get("role") == "leader" and int(group.get("group", 0)) != 0)
        traffic = status.get("traffic", {})
        now = [int(traffic.get(name, 0)) for name in ("messages_accepted", "recipients_delivered")]
        rates = [(new - old) / seconds for new, old in zip(now, self._before.get(number, now))]
        self._before[number] = now
        return f"leads {leads:2}  in {rates[0]:4.0f}/s  out {rates[1]:4.0f}/s"

    def table(self):
        if time.monotonic() < self._next:
            return
        seconds = 1.0 + time.monotonic() - self._next if self._next else 1.0
        self._next = time.monotonic() + 1.0
        cells = [f"node {number}: {self._node(number, node, seconds)}"
                 for number, node in enumerate(self._cluster.nodes, 1)]
        copies, notices = self._sink.account_parts()
        delivered = len({(copy.id, copy.recipient) for copy in copies})
        self.say(" | ".join(cells) + f" | accepted {self._senders.accepted():4}  delivered {delivered:4}"
                 f"  bounced {len(notices):3}")


def kill_one(cluster, mailing, show):
    show_status(cluster.nodes[0])
    mailing.start(cluster.nodes[demo_kill.VICTIM - 1])
    show.say(f"node 2 accepted a mailing for {len(mailing.addresses)} recipients; "
             f"{len(mailing.received())} have it so far")
    kill = demo_kill.Kill(cluster)
    show.say(kill.line)
    return kill


def show_status(node):
    print("$ holdfast cluster status", flush=True)
    print(node.cli("cluster", "status").stdout.rstrip(), flush=True)


def settled(cluster, senders, sink):
    copies, notices = sink.account_parts()
    return not senders.running() and cluster.queue_empty() and \
        account.settled(senders.acknowledged, copies, notices)


def run(options, cluster, sink, mailing):
    # Shortly before the kill, the receiver stops answering that node, so that it dies with mail that is due.
    host = cluster_module.host_name(demo_kill.VICTIM)
    senders = Senders(cluster.nodes, make_jobs(options.messages), options.parallel, lambda: sink.hold(host))
    show = Show(cluster, sink, senders)
    ports = ", ".join(f"127.0.0.1:{node.smtp_port}" for node in cluster.nodes)
    show.say(f"three nodes take mail on {ports}; the receiving server is 127.0.0.1:{sink.port}")
    show.say(f"{options.parallel} clients send {options.messages} messages")
    deadline = time.monotonic() + options.deadline
    kill = victim = None
    try:
        while time.monotonic() < deadline:
            show.table()
            if victim is None and (sink.held(host) or not senders.running()):
                kill = kill_one(cluster, mailing, show)
                sink.let_go(host)
                victim = kill.node
            for node in cluster.nodes:
                if node is not victim and node.process.poll() is not None:
                    raise cases.CaseFailed(f"holdfastd ended with {node.process.returncode}:\n{node.log_tail()}")
            if settled(cluster, senders, sink) and mailing.is_complete():
                break
            time.sleep(0.1)
        else:
            show.say(f"the queue is not empty after {options.deadline} s")
    finally:
        senders.stop()
    show.table()
    if victim is not None:
        show_status(cluster.nodes[0])
        seconds = victim.start()
        show.say(f"node 2 started again (pid {victim.process.pid}), accepting mail after {seconds:.1f} s")
    return senders, kill


def judge(senders, kill, sink, messages):
    """Prints what is wrong, then the kill, the failover time and the account; returns the exit code."""
    copies, notices = sink.account_parts()
    result = account.account(senders.acknowledged, copies, notices)
    failed = {(notice.id, notice.recipient.lower()) for notice in notices if notice.action == "failed"}
    missing = [entry for entry in senders.acknowledged
               if entry.recipient.startswith("reject") and (entry.id, entry.recipient) not in failed]
    faults = result.faults()
    if missing:
        faults.append(f"bounce missing: {len(missing)}, for example {missing[0].recipient}")
    if senders.gave_up or result.accepted != messages:
        faults.append(f"not all messages were accepted: {result.accepted} of {messages}")
    if not kill:
        faults.append("no node was ever killed")
    print(f"submissions repeated on another node: {senders.repeats}; delivered though the client saw no 250: "
          f"{result.unacknowledged}")
    if result.duplicates:
        print("delivery is at least once: a message is sent again if its node dies between the final dot and the "
              "commit of the reply")
    for fault in faults:
        print(f"FAULT {fault}")
    if kill:
        print(f"\n{kill.line}\n{kill.failover_line()}")
    print(result.line(), flush=True)
    return 1 if faults else 0


def main():
    parser = argparse.ArgumentParser(prog=os.environ.get("HOLDFAST_DEMO_COMMAND", "ops/dev demo"), description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--messages", type=int, default=240)
    parser.add_argument("--recipients", type=int, default=1000, help="of the mailing")
    parser.add_argument("--parallel", type=int, default=6, help="clients at the same time")
    parser.add_argument("--deadline", type=float, default=180, metavar="SECONDS")
    parser.add_argument("--keep", action="store_true",
                        help="instead, run three nodes with sample mail until Ctrl-C, and print a link to the console")
    options = parser.parse_args()
    os.environ["no_proxy"] = "*"  # All servers are on this machine.
    try:
        if options.keep:
            return demo_keep.run()
        with sink_module.Sink() as sink, sink_module.Sink() as readers:
            routes = {"*": f"[127.0.0.1]:{sink.port}", demo_mailing.DOMAIN: f"[127.0.0.1]:{readers.port}"}
            node_options = harness.NodeOptions(routes=routes, policy_extra=demo_mailing.POLICY, steady_leaders=False)
            mailing = demo_mailing.DemoMailing(readers, options.recipients)
            with cluster_module.Cluster(3, node_options) as cluster:
                print("Starting three nodes ...", flush=True)
                cluster.start()
                senders, kill = run(options, cluster, sink, mailing)
                mailed = kill and mailing.report(cluster.nodes[0])
                if not mailed:
                    print("FAULT the mailing is incomplete")
                stopped = [node.terminate() for node in cluster.nodes]
                if any(stopped):
                    print(f"FAULT SIGTERM ended with {stopped}")
                return judge(senders, kill, sink, options.messages) or int(any(stopped) or not mailed)
    except (cases.CaseFailed, FileNotFoundError, subprocess.TimeoutExpired) as error:
        print(f"demo: {error}", file=sys.stderr)
        return 1


if __name__ == "__main__":
    sys.exit(main())
