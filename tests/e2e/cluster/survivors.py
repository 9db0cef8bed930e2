"""A node dies, and the others go on taking mail although none of its groups has a leader yet.

Elections take so long here that no message can wait for one: a client is put off after five seconds.

  tests/e2e/cluster/survivors.py [--only NAME]
"""

import argparse
import sys
import time

import replay  # It also finds ops/lib for the next ones.
import three_nodes

import cases
import cluster as cluster_module
import harness
import sink as sink_module
import smtp_client

TIMERS = {"election_min": "8s", "election_max": "16s"}
MESSAGES = 5


def the_others_take_mail(world):
    """And a client's repeat of what the dead node had accepted is no second message."""
    offer = replay.Offer(world.node(3), "repeated", "defer@one.test")
    cases.wait_until(lambda: replay.queued(world, 1) == 1 and replay.queued(world, 2) == 1, 30,
                     "the message on the others", poll=0.01)
    world.node(3).kill()
    killed_at = time.monotonic()
    cases.wait_until(lambda: replay.asks(world.node(1)), 5, "node 1 asks", poll=0.02)
    ids = set()
    for number in range(MESSAGES):
        for place in (1, 2):
            ids.update(replay.send(world.node(place), f"survivor{number}at{place}", "user@one.test"))
    seconds = time.monotonic() - killed_at
    without = world.cluster.led().get(0, 0)
    cases.expect(without > 0, f"the dead node's groups have leaders already, after {seconds:.1f} s")
    cases.expect_equal(len(ids), 2 * MESSAGES, "queue ids")
    try:
        accepted = replay.send(world.node(1), "repeated", "defer@one.test")
    except smtp_client.Refused as refused:
        cases.expect(str(refused).startswith("451 "), f"answer to a repeat that only a leader can judge: {refused}")
        accepted = None
    offer.close()
    cases.wait_until(world.cluster.all_led, 60, "new leaders")
    again = replay.send(world.node(2), "repeated", "defer@one.test")
    cases.expect(accepted in (None, again), f"queue ids of one message: {accepted}, {again}")
    replay.expect_copies(world, "repeated", 1)
    return f"{2 * MESSAGES} messages within {seconds:.1f} s, while {without} groups had no leader"


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only")
    options = parser.parse_args()
    counter = cases.Cases(options.only)
    with sink_module.Sink(sink_module.SinkOptions(keep_content=False, defer_tries=1)) as sink:
        node_options = harness.NodeOptions(routes={"*": f"[127.0.0.1]:{sink.port}"}, timers=TIMERS,
                                           retry_waits=("4s",), in_doubt_wait="2s")
        with cluster_module.Cluster(3, node_options) as cluster:
            cluster.start()
            # Each leads something, whatever else has gone home by now.
            for number in (1, 2, 3):
                cluster.transfer(number, number)
            counter.run("the others take mail at once", the_others_take_mail, three_nodes.World(cluster, sink))
            if counter.failed:
                for node in cluster.nodes:
                    print(f"--- {node.log}:\n{node.log_tail(15)}", flush=True)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
