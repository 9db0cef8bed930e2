"""A node whose name did not resolve for a minute gets status heartbeats as soon as it starts.

  ops/dev run tests/e2e/cluster/late_dns.py
"""

import contextlib
import re
import sys

import cases
import netns
from fleet import Fleet, host

BACKOFF_SECONDS = 30


def heartbeats_do_not_wait_for_the_resolver(fleet):
    fleet.form()
    for node in fleet.nodes.values():
        node.kill()
    first, hosts = fleet.nodes[1], fleet.home / "hosts"
    complete = hosts.read_text()
    hosts.write_text(complete.replace(host(2), "other.test"))
    first.options.environment.update(GRPC_TRACE="cares_resolver", GRPC_VERBOSITY="debug")
    first.spawn()

    def backs_off():
        return any(int(ms) > 1000 * BACKOFF_SECONDS for ms in re.findall(r"retrying in (\d+) m", first.said()))
    cases.wait_until(backs_off, 150, lambda: f"a long backoff:\n{first.log_tail()}", poll=0.5)
    hosts.write_text(complete)
    seen = len(first.said())
    fleet.nodes[2].spawn()
    cases.wait_until(lambda: re.search(r"event=peer_up .*stream=call", first.said()[seen:]), BACKOFF_SECONDS - 5,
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
