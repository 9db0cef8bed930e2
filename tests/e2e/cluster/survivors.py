"""A node dies, and the others go on taking mail although none of its groups has a leader yet.

The node is suspended first, because closed connections would begin the elections at once. The others consider it lost
after half an election timeout, and a check for a duplicate has half of commit_timeout: as with the default timers, that
is the longer time.

  ops/dev run tests/e2e/cluster/survivors.py [--only NAME]
"""

import signal
import sys
import time

import cases
import cluster_world
import resend
import smtp_client

TIMERS = {"election_min": "24s", "election_max": "36s", "commit_timeout": "30s"}
MESSAGES = 5


def the_others_take_mail(world):
    """And a client's repeat of what the dead node had accepted is no second message."""
    offer = resend.Offer(world.node(3), "repeated", "defer@one.test")
    cases.wait_until(lambda: resend.queued(world, 1) == 1 and resend.queued(world, 2) == 1, 30,
                     "the message on the others", poll=0.01)
    world.node(3).process.send_signal(signal.SIGSTOP)
    killed_at = time.monotonic()
    cases.wait_until(lambda: resend.asks(world.node(1)), 30, "node 1 asks", poll=0.02)
    ids = set()
    for number in range(MESSAGES):
        for place in (1, 2):
            ids.update(resend.send(world.node(place), f"survivor{number}at{place}", "user@one.test"))
    seconds = time.monotonic() - killed_at
    without = world.cluster.led().get(0, 0)
    cases.expect(without > 0, f"the dead node's groups have leaders already, after {seconds:.1f} s")
    cases.expect_equal(len(ids), 2 * MESSAGES, "queue ids")
    try:
        accepted = resend.send(world.node(1), "repeated", "defer@one.test")
    except smtp_client.Refused as refused:
        cases.expect(str(refused).startswith("451 "), f"answer to a repeat that only a leader can judge: {refused}")
        accepted = None
    world.node(3).kill()
    offer.close()
    cases.wait_until(world.cluster.all_led, 60, "new leaders")
    if not accepted:  # A client that has got its 250 does not repeat the message.
        resend.send(world.node(2), "repeated", "defer@one.test")
    resend.expect_copies(world, "repeated", 1)
    return f"{2 * MESSAGES} messages within {seconds:.1f} s, while {without} groups had no leader"


def main():
    counter = cases.from_arguments(__doc__)
    with cluster_world.started(counter, timers=TIMERS, retry_waits=("4s",),
                               in_doubt_wait="2s") as world:
        counter.run("the others take mail at once", the_others_take_mail, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
