"""Three real nodes in network namespaces, whose round trip exceeds a leader's lease, as it does under extreme overload.

  ops/dev run tests/e2e/cluster/slow_quorum.py
"""

import pathlib
import sys
import tempfile

import bench_links
import cases
import chaos_world
import cluster as cluster_module
import delay_line
import harness
import netns
import sink as sink_module
import smtp_client

# The lease is under 80 % of `election_min`. The round trip lies between the two, so the leader stays.
TIMERS = {"election_min": "4s", "election_max": "6s"}
ROUND_TRIP_SECONDS = 3.25
PATIENCE = 120


def the_log_says_why_the_final_dot_is_withheld():
    options = harness.NodeOptions(routes={"*": f"[{netns.HUB}]:25"}, retry_waits=("1h",), expiry="5d", timers=TIMERS,
                                  policy_extra=f'trusted_networks: "{netns.HUB}" postmaster_address: "pm@back.test"')
    hosts = [cluster_module.host_name(number) for number in bench_links.NUMBERS]
    with netns.Links() as links, tempfile.TemporaryDirectory() as folder, \
            sink_module.Sink(sink_module.SinkOptions(address=netns.HUB), 25) as sink, \
            chaos_world.Cluster(len(hosts), options, links, pathlib.Path(folder)) as cluster:
        cluster.start()
        for host in hosts:
            sink.hold(host)
        content = smtp_client.make_message("slow", bench_links.SENDER, bench_links.RECIPIENT, 100)
        reply = bench_links.offer(cluster.node(1), content).reply
        cases.expect(reply.startswith("250"), reply)
        cases.wait_until(lambda: any(map(sink.held, hosts)), PATIENCE, "an attempt before its final dot")

        def withheld():
            return [line for node in cluster.nodes for line in node.log_text().splitlines()
                    if "event=final_dot_withheld" in line and "lease had ended" in line]

        with delay_line.between(links, bench_links.NUMBERS, ROUND_TRIP_SECONDS / 2):
            for host in hosts:
                sink.let_go(host)
            cases.wait_until(withheld, PATIENCE, cluster.node(1).log_tail)
            cases.expect_equal(len(sink.find("slow")), 0, "copies without a lease")
        harness.wait_empty(cluster.nodes)
        cases.expect_equal(len(sink.find("slow")), 1, "copies after the repair")


def main():
    netns.require()
    return cases.main(__doc__, [("the log says why the final dot is withheld",
                                 the_log_says_why_the_final_dot_is_withheld)])


if __name__ == "__main__":
    sys.exit(main())
