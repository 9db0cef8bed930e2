"""How long `holdfast trace` takes, and whether it finds exactly what is in the sender's own list.

--messages are sent by SMTP to three nodes. They are searched on one of those, and on a node that has replaced another.
--stored messages are written into history files by the node's own library, and searched on a single node.

Queries are made from random messages. The time is that of the whole command, for the first 50 results or the end of the
history; up to 500 results are compared. The targets are 100 ms for an exact term in a million messages, and 3 s for any
text in 50,000.
"""

import argparse
import collections
import concurrent.futures
import json
import os
import pathlib
import random
import smtplib
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from typing import NamedTuple

import cases
import cluster as cluster_module
import harness
import sink as sink_module

SECONDS = 600
SESSIONS = 30
COMPARED_MAX = 500


class Mail(NamedTuple):
    queue_id: str
    sender: str
    recipient: str
    subject: str
    message_id: str
    outcome: str


# A query matches the messages that give the same query.
EXACT: dict[str, Callable[[Mail], str]] = {
    "queue id": lambda mail: mail.queue_id,
    "address": lambda mail: mail.recipient,
    "Message-ID": lambda mail: f"message-id:{mail.message_id}",
    "domain": lambda mail: f"to:@{mail.recipient.partition('@')[2]}",
    "domain and sender": lambda mail: f"to:@{mail.recipient.partition('@')[2]} from:{mail.sender}",
    "sender and status": lambda mail: f"from:{mail.sender} status:{mail.outcome}",
}
TEXT: dict[str, Callable[[Mail], str]] = {
    "word of the subject": lambda mail: mail.subject.split()[1].upper(),
    "part of the address": lambda mail: f"to:{mail.recipient.partition('@')[0]}@",
}
# No message matches. Each run has another number, because a node remembers its latest scans.
ABSENT = {
    "word of a subject": "subject:invoice{}",
    "part of an address": "to:smith{}",
    "phrase of a reply": '"552 5.2.2 mailbox {} is full"',
    "word, beside one that all messages have": "order smith{}",
}
ABSENT_RUNS = 3


def cpu_seconds(node: harness.Node) -> float:
    fields = pathlib.Path(f"/proc/{node.process.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / 100


def found(node: harness.Node, query: str, limit: int) -> list[str]:
    answer = json.loads(node.cli("--output", "json", "trace", query, "--limit", str(limit), timeout=SECONDS).stdout)
    return [message["queue_id"] for message in answer["messages"]]


def measure(node: harness.Node, mails: list[Mail], kinds: dict[str, Callable[[Mail], str]], count: int) -> None:
    """`mails`: newest first."""
    for title, query_of in kinds.items():
        queries = {query_of(mail) for mail in random.choices(mails, k=count)}
        expected = collections.defaultdict(list)
        for mail in mails:
            if (query := query_of(mail)) in queries:
                expected[query].append(mail.queue_id)
        times, cpu = [], cpu_seconds(node)
        for query, ids in expected.items():
            begin = time.monotonic()
            cases.expect_equal(found(node, query, 50), ids[:50], query)
            times.append(1000 * (time.monotonic() - begin))
        cpu = 1000 * (cpu_seconds(node) - cpu) / len(times)
        for query, ids in expected.items():
            if len(ids) >= 50:
                cases.expect_equal(found(node, query, COMPARED_MAX), ids[:COMPARED_MAX], query)
        print(f"  {title}: {len(times)} queries, none missed; median {statistics.median(times):,.0f} ms, "
              f"longest {max(times):,.0f} ms; {cpu:,.0f} ms of the node's CPU time each; "
              f"load {os.getloadavg()[0]:.0f}", flush=True)


def measure_absent(node: harness.Node) -> None:
    for title, query in ABSENT.items():
        times, cpu_times = [], []
        for number in range(ABSENT_RUNS):
            begin, cpu = time.monotonic(), cpu_seconds(node)
            cases.expect_equal(found(node, query.format(number), 50), [], query)
            times.append(time.monotonic() - begin)
            cpu_times.append(cpu_seconds(node) - cpu)
        print(f"  absent {title}: median {statistics.median(times):.2f} s; {statistics.median(cpu_times):.2f} s "
              f"of the node's CPU time; load {os.getloadavg()[0]:.0f}", flush=True)


def send(node: harness.Node, numbers: range) -> list[Mail]:
    sent = []
    with smtplib.SMTP("127.0.0.1", node.smtp_port, "client.example", SECONDS) as client:
        client.ehlo()
        for number in numbers:
            bounces = random.random() < 0.02
            sender = f"news{random.randrange(200)}@shop.example"
            name = "reject" if bounces else "person"
            recipient = f"{name}{random.randrange(20_000)}@mail{random.randrange(40)}.example"
            subject, message_id = f"Order no{random.randrange(20_000)}x is on its way", f"<{number}@shop.example>"
            client.mail(sender)
            client.rcpt(recipient, ["NOTIFY=NEVER"])
            code, reply = client.data(f"From: {sender}\nSubject: {subject}\nMessage-ID: {message_id}\n\nHello\n")
            cases.expect_equal(code, 250, reply.decode())
            sent.append(Mail(reply.split()[-1].decode(), sender, recipient, subject, message_id,
                             "bounced" if bounces else "delivered"))
    return sent


def search_sent(count: int, runs: int) -> None:
    with sink_module.Sink() as sink:
        options = harness.NodeOptions(routes={"*": f"[127.0.0.1]:{sink.port}"}, policy_extra="keep_subjects: true\n",
                                      expiry="1d", steady_leaders=False)
        with cluster_module.Cluster(3, options) as cluster:
            cluster.start()
            with concurrent.futures.ThreadPoolExecutor(SESSIONS) as pool:
                parts = pool.map(lambda at: send(cluster.nodes[at % 3], range(at, count, SESSIONS)), range(SESSIONS))
                mails = sorted((mail for part in parts for mail in part), reverse=True)
            cases.wait_until(cluster.queue_empty, SECONDS, "the queue is empty", 1)
            cluster.nodes[2].kill()
            new = cluster.add(4)
            new.spawn()
            cluster.nodes[0].cli("cluster", "join", "--node", "4", "--address", f"127.0.0.1:{cluster.ports[4]}",
                                 "--replaces", "3", "--reason", "benchmark", "--timeout", str(SECONDS), timeout=SECONDS)
            cases.wait_until(lambda: not new.cli_json("trace", "--limit", "1")["missing"], SECONDS, "its history", 1)
            for title, node in (("node 1", cluster.nodes[0]), ("the replacement of node 3", new)):
                print(f"{count:,} messages by SMTP, on {title}:")
                measure(node, mails, EXACT, runs)
                measure(node, mails, TEXT, max(1, runs // 5))


def search_stored(count: int, runs: int) -> None:
    with harness.Node(harness.NodeOptions()) as node:
        node.start()
        node.terminate()
        folder = node.data / "history"
        command = [harness.find_binary("tests/bench/history_rows"), str(folder), str(count)]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as filler:
            mails = [Mail(*line[:-1].split("\t")) for line in filler.stdout or ()][::-1]
        cases.expect_equal((filler.returncode, len(mails)), (0, count), "exit code and messages of history_rows")
        node.start()
        cases.wait_until(lambda: len(list(folder.glob("*.journal"))) == 1, SECONDS, "full journals are sealed")
        found(node, "since:30d", 1)  # The node sorts the journal's index in the second after its start.
        size = sum(path.stat().st_size for path in folder.iterdir())
        print(f"{count:,} stored, in {len(list(folder.glob('*.sst')))} segments and a journal, {size >> 20} MiB:")
        measure(node, mails, EXACT, runs)
        measure(node, mails, TEXT, max(1, runs // 5))
        measure_absent(node)


def run(options: argparse.Namespace, machine: str) -> int:
    print(f"machine: {machine}", flush=True)
    search_sent(options.messages, options.runs)
    search_stored(options.stored, options.runs)
    return 0


if __name__ == "__main__":
    sys.exit("see ops/dev bench search --help")
