"""A client offers a message again that was accepted, because it never saw the 250: nobody gets it twice.

The client's view decides: it sends the final dot and reads nothing more, so that whatever the node answers is lost
to it. Then the node dies, or the connection, or the node never hears that the message was committed. And while the
cluster asks about each message, a node whose disk is slow, or that is paused, keeps no other from accepting.

  ops/dev run tests/e2e/inbound/replay.py [--only NAME]
"""

import asyncio
import contextlib
import functools
import signal
import sys
import time

import cases
import cluster_world
import proxy
import smtp_client
from cases import Tier
from faulty_cluster import FaultyCluster, SlowSyncs
from resend import BODY_BYTES, PROBES, Offer, asks, copies, expect_copies, queued, send, send_async

COMMIT_TIMEOUT = 5.0  # Of the node file, which doesn't name it.
# What the client and a crowded machine may need besides.
ANSWER_MAX = COMMIT_TIMEOUT + 3.0
SLOW_SYNC_SECONDS = 0.5
# It puts off about every third client.
TRIES_AT_SLOW_NODE = 15


def timed(node, identity):
    """Seconds to the answer to the final dot, and the answer."""
    begin = time.monotonic()
    try:
        reply = asyncio.run(send_async(node.smtp_port, identity, "user@one.test", 1, BODY_BYTES))[0]
    except smtp_client.Refused as refused:
        reply = str(refused)
    return time.monotonic() - begin, reply


def questions(world):
    return sum(node.metric("holdfast_replay_questions_total") for node in world.cluster.running())


def suppressed(world):
    return sum(node.metric("holdfast_replays_suppressed_total") for node in world.cluster.running())


def nobody_asks_while_all_is_well(world):
    loads = cluster_world.Loads("well", world.cluster.nodes, messages_max=30)
    loads.wait_for(30)
    loads.stop()
    world.settle(loads.acknowledged(), "well")
    ids = send(world.node(1), "wellalike", "user@one.test", times=3) + send(world.node(2), "wellalike", "user@one.test")
    cases.expect_equal(len(set(ids)), 4, "queue ids of messages that are alike")
    cases.expect_equal(questions(world), 0, "questions about replays")
    expect_copies(world, "wellalike", 4)
    return "4 messages that are alike, 4 copies, no question asked"


def the_connection_breaks(world):
    """The message is committed; its client is gone before the 250, and offers it to the next node at once."""
    offer = Offer(world.node(1), "broken", "user@one.test")
    cases.wait_until(lambda: copies(world, "broken") == 1, 30, "the first copy", poll=0.01)
    offer.close()
    cases.expect_within(lambda: asks(world.node(2)), 5, "node 2 asks", poll=0.02)
    before = suppressed(world)
    ids = send(world.node(2), "broken", "user@one.test")
    cases.expect_equal(suppressed(world) - before, 1, "replays suppressed")
    # It was confirmed by that client: from now on one that is alike is another message.
    again = send(world.node(3), "broken", "user@one.test", times=2)
    cases.expect_equal(len({*ids, *again}), 3, f"queue ids of a replay and two new messages: {ids} {again}")
    expect_copies(world, "broken", 3)
    return "1 replay suppressed, then 2 more that are alike and confirmed: 3 copies"


def the_node_dies(world, recipient, delivered):
    """kill -9 of the accepting node before its client has seen the 250; offered again once others miss the node."""
    identity = "died" + recipient.split("@")[0]
    offer = Offer(world.node(1), identity, recipient)
    if delivered:
        cases.wait_until(lambda: copies(world, identity) == 1, 30, "the first copy", poll=0.01)
        cases.wait_until(lambda: queued(world, 2) == 0 and queued(world, 3) == 0, 30, "its outcome on the others")
    else:
        cases.wait_until(lambda: queued(world, 2) == 1, 30, "the message on a follower", poll=0.01)
    world.node(1).kill()
    # A moment in which the others have not yet noticed is not covered (docs/design/accepting.md).
    cases.expect_within(lambda: asks(world.node(2)), 5, "node 2 asks", poll=0.02)
    before = suppressed(world)
    ids = send(world.node(2), identity, recipient)
    cases.expect_equal(suppressed(world) - before, 1, "replays suppressed")
    offer.close()
    # Not even a third time, for whoever asks is told the same until it is confirmed, and then it is new.
    expect_copies(world, identity, 1)
    alike = send(world.node(3), identity, recipient, times=2)
    cases.expect_equal(len({*ids, *alike}), 3, "queue ids of a replay and two new messages")
    expect_copies(world, identity, 3)
    return "answered with the first id by another node: 1 copy; 2 more that are confirmed: 3 copies"


def the_outcome_is_unknown(world, network):
    """What a node sends reaches the others, but no answer reaches it: 451. The others commit it all the same."""
    network.cut_towards(1)
    offer = Offer(world.node(1), "unknown", "user@one.test")
    answer = offer.answer()
    cases.expect(answer.startswith("451 "), f"answer without an acknowledgement: {answer}")
    offer.close()
    cases.wait_until(lambda: copies(world, "unknown") == 1, 30, "the first copy, by another node")
    network.heal()
    before = suppressed(world)
    cases.wait_until(lambda: asks(world.node(2)), 10, "node 2 asks")
    send(world.node(2), "unknown", "user@one.test")
    cases.expect_equal(suppressed(world) - before, 1, "replays suppressed")
    expect_copies(world, "unknown", 1)
    return f"{answer}: 1 copy"


def make_all_ask(world):
    """By a client that is gone before its 250."""
    identity = f"gone{next(PROBES)}"
    offer = Offer(world.node(1), identity, "user@one.test")
    cases.wait_until(lambda: copies(world, identity) == 1, 30, "its copy", poll=0.01)
    offer.close()
    for node in world.cluster.nodes:
        cases.wait_until(lambda node=node: asks(node), 10, "every node asks", poll=0.02)


def accepted_without_quit(node):
    """The identity of a message that the slow node accepted, and whose client went without QUIT.

    Its delivery is not awaited: the node keeps its groups in this test, and may be too slow to commit an attempt."""
    answers = []
    for number in range(TRIES_AT_SLOW_NODE):
        identity = f"slowly{number}"
        try:
            with contextlib.closing(Offer(node, identity, "user@one.test")) as offer:
                answers.append(offer.answer())
        except smtp_client.Refused as refusal:
            answers.append(str(refusal))
        if answers[-1].startswith("250 "):
            return identity
    raise cases.CaseFailed(f"the slow node puts all clients off: {answers}")


def a_disk_is_slow(world):
    """A leader that applies late: others know what it has committed, and answer their clients without its rows."""
    make_all_ask(world)
    slow, other = world.node(2), world.node(1)
    loads = cluster_world.Loads("slowdisk", world.cluster.nodes)
    try:
        loads.wait_for(5)
        with SlowSyncs(world.cluster.faults[2], SLOW_SYNC_SECONDS):
            loads.wait_for(2)  # It has something to be late with.
            unanswered = other.metric("holdfast_replays_unanswered_total")
            answers = [timed(other, f"beside{number}") for number in range(15)]
            cases.expect_equal(other.metric("holdfast_replays_unanswered_total") - unanswered, 0,
                               f"questions without an answer, of {answers}")
            refused = [reply for _, reply in answers if not reply.startswith("250 ")]
            cases.expect(not refused, f"refused beside a slow disk: {refused}")
            slowest = max(seconds for seconds, _ in answers)
            cases.expect(slowest < ANSWER_MAX, f"an answer took {slowest:.1f} s")
            # What the slow node itself accepted is found all the same.
            identity = accepted_without_quit(slow)
            before = suppressed(world)
            send(other, identity, "user@one.test")
            cases.expect_equal(suppressed(world) - before, 1, "replays suppressed")
    finally:
        loads.stop()
    world.settle(loads.acknowledged(), "slowdisk")
    expect_copies(world, identity, 1)
    return f"15 answers, the slowest after {slowest:.2f} s; a replay of what the slow node accepted was found"


def a_node_is_paused(world):
    """For longer than an election takes. Others answer in time, and once it is missed they accept again."""
    make_all_ask(world)
    paused, others = world.node(2), (world.node(1), world.node(3))
    answers = []

    def accepted(node):
        answers.append(timed(node, f"paused{len(answers)}"))
        return answers[-1][1].startswith("250 ")

    paused.process.send_signal(signal.SIGSTOP)
    begin = time.monotonic()
    try:
        for node in others:
            cases.wait_until(lambda node=node: accepted(node), 30, lambda: f"accepted beside a paused node: {answers}")
        took = time.monotonic() - begin
        for number in range(20):
            cases.expect(accepted(others[number % 2]), f"refused beside a paused node: {answers[-1]}")
    finally:
        paused.process.send_signal(signal.SIGCONT)
    strange = [reply for _, reply in answers if not reply.startswith(("250 ", "451 "))]
    cases.expect(not strange, f"neither accepted nor put off: {strange}")
    slowest = max(seconds for seconds, _ in answers)
    cases.expect(slowest < ANSWER_MAX, f"an answer took {slowest:.1f} s")
    return f"both others accepted after {took:.1f} s, then 20 more; the slowest answer took {slowest:.2f} s"


def main():
    counter = cases.from_arguments(__doc__)
    alone = functools.partial(cluster_world.on_own_cluster, make=FaultyCluster, in_doubt_wait="2s", retry_waits=("4s",))
    counter.run("nobody asks while all is well", lambda: alone(nobody_asks_while_all_is_well, steady_leaders=True))
    with proxy.Network() as network:
        counter.run("the outcome is unknown", lambda: alone(the_outcome_is_unknown, network, via=network.via))
    counter.run("a disk is slow while the cluster asks", alone, a_disk_is_slow, tier=Tier.SOAK)
    counter.run("a node is paused while the cluster asks", alone, a_node_is_paused)
    counter.run("the node dies, delivered", alone, the_node_dies, "user@one.test", True)
    counter.run("the node dies, queued", alone, the_node_dies, "defer@one.test", False)
    counter.run("the connection breaks", lambda: alone(the_connection_breaks, steady_leaders=True))
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
