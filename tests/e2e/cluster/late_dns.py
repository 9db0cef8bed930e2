"""A node whose name did not resolve for two minutes gets status heartbeats as soon as it starts.

  ops/dev run tests/e2e/cluster/late_dns.py
"""

import contextlib
import re
import sys
import time

import cases
import netns
from fleet import Fleet, host

# gRPC repeats a failed lookup about 113 and 182 seconds after the first.
OUTAGE_SECONDS = 135


def heartbeats_do_not_wait_for_the_resolver(fleet):
    fleet.form()
    for node in fleet.nodes.values():
        node.kill()
    first, hosts = fleet.nodes[1], fleet.home / "hosts"
    complete = hosts.read_text()
    hosts.write_text(complete.replace(host(2), "other.test"))
    first.spawn()
    time.sleep(OUTAGE_SECONDS)  # The fault itself: gRPC does not show its backoff.
    hosts.write_text(complete)
    seen = len(first.said())
    fleet.nodes[2].spawn()
    cases.wait_until(lambda: re.search(r"event=peer_up .*stream=call", first.said()[seen:]), 20,
                     "a connection for heartbeats", poll=0.2)


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    with contextlib.ExitStack() as stack:
        counter.run("heartbeats do not wait for gRPC's resolver",
                    lambda: heartbeats_do_not_wait_for_the_resolver(Fleet(stack, verbose=False)))
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
