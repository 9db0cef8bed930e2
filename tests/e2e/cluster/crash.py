"""kill -9 at random moments under load, restart, and an account of every acknowledged message.

A round: load on several connections, kill -9 once a random number of messages is accepted, restart on the same data,
more load, then wait until the queue is empty. Rounds share one data directory, so that later rounds start from what
earlier ones left. A case fails when anything is lost, changed, bounced twice, or both delivered and bounced; and when a
duplicate has no excuse. The only excuse is an attempt whose outcome was in doubt at a kill: after the restart the node
lists the recipient as in doubt, before it attempts it again.

Nothing here depends on how fast the machine is: what is in doubt waits until it was listed, and the queue has time as
long as it becomes shorter.

  ops/dev run tests/e2e/cluster/crash.py --rounds 3 [--seed N] [--connections N]
"""

import asyncio
import json
import os
import random
import sys
import threading

import account
import cases
import harness
import sink as sink_module
import smtp_client

CONNECTIONS_PER_DESTINATION = 5
ACCEPTED_AFTER_RESTART = 40
# What is in doubt is settled when the policy is changed, and not before.
NOT_YET, NOW = "24h", "0s"


def run_load(load):
    thread = threading.Thread(target=lambda: asyncio.run(load.run()), daemon=True)
    thread.start()
    return thread


def attempts_in_flight_max(load_options):
    """Recipients that attempts can hold at one moment: one each here, on every connection allowed, for
    the load's destinations and the one that notices go to; twice, for a connection may begin its next
    attempt while the outcome of the last one is on its way to disk."""
    return 2 * CONNECTIONS_PER_DESTINATION * (len(load_options.domains) + 1)


def recipients_in_doubt(node):
    """(our id, address) of each, as the node lists them."""
    pages = node.cli("queue", "list", "--state", "in-doubt", "--limit", "0", "--output", "json").stdout.splitlines()
    found = set()
    for queue_id in [entry["queue_id"] for page in pages for entry in json.loads(page).get("messages", [])]:
        answer = node.cli("--output", "json", "queue", "show", queue_id, check=False)
        if f"no message {queue_id} " in answer.stderr:
            continue  # The node has meanwhile settled the attempt from its notes, so it excuses no duplicate.
        cases.expect(answer.returncode == 0, answer.stderr)
        shown = json.loads(answer.stdout)
        identity = shown["message_id"].strip("<>").partition("@")[0]
        found |= {(identity, one["address"].lower()) for one in shown["recipients"] if one["outcome"] == "in doubt"}
    return found


def wait_accepted(load, count):
    cases.wait_for_end(lambda: max(0, count - len(load.acknowledged)),
                       lambda: f"{count} messages accepted (refused: {load.refused[:3]}, broken: {load.broken})")


def end_load(load, thread):
    load.stop()
    thread.join(cases.STILL_SECONDS)
    cases.expect(not thread.is_alive(), "a client neither got an answer nor lost its connection")


def check_round(result, in_doubt, bound):
    faults = result.faults()
    if faults:
        raise cases.CaseFailed("; ".join(faults) + f" ({result.line()})")
    for key, times in result.repeated.items():
        cases.expect(key in in_doubt, f"a duplicate that was not listed as in doubt: {key}")
        cases.expect_equal(len(times), 2, f"copies of {key}, which was in doubt once")
    cases.expect(len(in_doubt) <= bound,
                 f"{len(in_doubt)} in doubt after one kill, more than {bound} attempts in flight")


def one_round(number, node, sink, options, rng):
    """Returns the round's line; raises CaseFailed."""
    node.apply_policy(in_doubt_wait=NOT_YET)
    load_options = smtp_client.LoadOptions(connections=options.connections)
    first = smtp_client.Load(node.smtp_port, f"r{number}a", rng.random(), load_options)
    thread = run_load(first)
    wait_accepted(first, rng.randint(1, options.messages))
    node.kill()
    end_load(first, thread)
    ready = node.start()
    in_doubt = recipients_in_doubt(node)
    node.apply_policy(in_doubt_wait=NOW)
    second = smtp_client.Load(node.smtp_port, f"r{number}b", rng.random(), load_options)
    thread = run_load(second)
    wait_accepted(second, ACCEPTED_AFTER_RESTART)
    end_load(second, thread)
    # A node that can't find out in time whether it has a message already says so, and the client comes again.
    final = [reply for reply in second.refused if not reply.startswith("4")]
    cases.expect(not final, f"refused for good after the restart: {final[:3]}")
    harness.wait_empty([node])
    acknowledged = first.acknowledged + second.acknowledged
    copies, notices = sink.account_parts()
    ours = (f"r{number}a-", f"r{number}b-")
    result = account.account(acknowledged, [copy for copy in copies if copy.id.startswith(ours)],
                             [notice for notice in notices if notice.id.startswith(ours)])
    check_round(result, in_doubt, attempts_in_flight_max(load_options))
    rejected = sum(1 for entry in acknowledged if entry.recipient.startswith("reject"))
    cases.expect_equal(result.bounced, rejected, "bounces for refused recipients")
    return (f"{result.line()}; in doubt after restart {len(in_doubt)}, unanswered {first.broken}, of those delivered "
            f"{result.unacknowledged}, told to come again {len(second.refused)}, ready in {ready:.1f} s")


def main():
    parser = cases.make_parser(__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seed", type=int, default=None)
    parser.add_argument("--connections", type=int, default=8)
    parser.add_argument("--messages", type=int, default=1500, help="accepted before a kill, at most")
    options = parser.parse_args()
    seed = options.seed if options.seed is not None else int.from_bytes(os.urandom(4), "big")
    print(f"crash: {options.rounds} rounds, --seed {seed} repeats the moments of the kills", flush=True)
    rng = random.Random(seed)
    counter = cases.Cases(options.only)
    with sink_module.Sink(sink_module.SinkOptions(keep_content=False, defer_tries=1)) as sink:
        routes = {"*": f"[127.0.0.1]:{sink.port}"}
        options_of_node = harness.NodeOptions(routes=routes, in_doubt_wait=NOT_YET,
                                              connections_per_destination_max=CONNECTIONS_PER_DESTINATION)
        with harness.Node(options_of_node) as node:
            node.start()
            for number in range(options.rounds):
                if counter.run(f"round {number}", one_round, number, node, sink, options, rng) is False:
                    print(f"--- last lines of the log:\n{node.log_tail()}", flush=True)
                    if not node.ready_or_restarted():
                        break
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
