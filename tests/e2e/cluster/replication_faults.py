"""Three real nodes in network namespaces whose heartbeats pass while replication does not work: large packets vanish,
or the nodes have different histories. Timeouts are the defaults, and mail that is deferred waits an hour.

  ops/dev run tests/e2e/cluster/replication_faults.py [--only NAME]
"""

import contextlib
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time

import bench_links
import cases
import chaos_world
import harness
import netns
import sink as sink_module

# Far above what the product needs, for a busy machine. The times that it took are printed.
PATIENCE = 120


@contextlib.contextmanager
def three_nodes(links):
    """Their next hop refuses connections until `deliver`."""
    options = harness.NodeOptions(
        routes={"*": f"[{netns.HUB}]:25"}, retry_waits=("1h",), expiry="5d",
        policy_extra=f'trusted_networks: "{netns.HUB}" postmaster_address: "postmaster@back.test"')
    links.heal()
    with tempfile.TemporaryDirectory() as folder, \
            chaos_world.Cluster(3, options, links, pathlib.Path(folder)) as cluster:
        cluster.start()
        yield cluster


def send(node, prefix, count):
    identities = [f"{prefix}{number}" for number in range(count)]
    for identity in identities:
        content = bench_links.incompressible(identity, 5000)
        wait(lambda: bench_links.offer(node, content).reply.startswith("250"), f"250 for {identity}", node)
    return identities


def wait(condition, what, node):
    cases.wait_until(condition, PATIENCE, lambda: f"{what}:\n{node.log_tail(15)}", poll=0.5)


def wait_says(node, command, *texts):
    def said():
        return " ".join(node.cli(*command.split(), check=False).stdout.split())
    cases.wait_until(lambda: all(map(said().count, texts)), PATIENCE, lambda: f"{texts} in: {said()}", poll=0.5)


def deliver(node, identities):
    """Each of the messages arrives once."""
    def emptied():
        node.cli("queue", "retry", "--all", check=False)
        return all(map(sink.find, identities)) and node.queue_empty()

    with sink_module.Sink(sink_module.SinkOptions(address=netns.HUB), 25) as sink:
        wait(emptied, "all mail is delivered", node)
        cases.expect_equal([one for one in identities if len(sink.find(one)) != 1], [], "duplicates")


def expect_no_tolerance(node, faulty, problem):
    wait_says(node, "overview", "2 of 3 nodes accept mail. Another failure would lose quorum.")
    wait_says(node, "cluster status", f"tolerates no further failure until node {faulty} (node{faulty}.test) is back",
              problem)
    wait(lambda: node.metric("holdfast_nodes_may_fail") == 0
         and node.metric(f'holdfast_replication_stalled{{node="{faulty}"}}') == 1
         and node.metric(f'holdfast_replication_lag_entries{{node="{faulty}"}}'), "the metrics show it", node)


def a_leader_that_cannot_commit_loses_its_groups(links):
    with three_nodes(links) as cluster:
        first, second, third = cluster.nodes
        cluster.settle()
        queued = send(second, "queued", 8)
        links.drop_large(2, [1, 3])
        start = time.monotonic()
        refused = bench_links.offer(second, bench_links.incompressible("twice0", 5000)).reply
        cases.expect(refused.startswith("451"), f"the first offer: {refused}")
        wait(lambda: set(cluster.led(first)) <= {1, 3}, "nodes 1 and 3 lead all groups", second)
        moved = time.monotonic() - start
        queued += send(first, "twice", 1)
        accepted = time.monotonic() - start
        deliver(first, queued + send(third, "later", 2))
        expect_no_tolerance(first, 2, "node 2 has stalled replication")
        cases.expect_equal(second.http("/readyz")[0], 503, "/readyz of node 2")
        cases.expect(2 not in cluster.led(first), "node 2 got groups back during the fault")
        links.heal()
        start = time.monotonic()
        wait(lambda: second.ready() and 2 in cluster.led(first), "node 2 is ready and leads again", second)
        wait_says(first, "overview", "All 3 nodes accept mail. The cluster tolerates 1 failure.")
        return (f"groups moved in {moved:.1f} s, the refused message was accepted after {accepted:.1f} s; "
                f"node 2 led again {time.monotonic() - start:.0f} s after the repair")


def fork_history(cluster):
    """Node 2 reverts to a copy, and elects leaders with node 3 while node 1 is down. Returns the accepted mail."""
    first, second, third = cluster.nodes
    accepted = send(first, "common", 4)
    second.kill()
    shutil.copytree(second.data, second.directory / "copy", ignore=shutil.ignore_patterns("*.sock"))
    third.kill()
    second.spawn()
    accepted += send(first, "old", 24)
    first.kill()
    second.kill()
    shutil.rmtree(second.data)
    shutil.move(second.directory / "copy", second.data)
    second.spawn()
    third.spawn()
    wait(lambda: second.ready() and cluster.all_led(second), "nodes 2 and 3 lead all groups", second)
    accepted += send(second, "new", 6)
    first.spawn()
    return accepted


def the_mail_of_two_histories_is_saved(links):
    """Follows docs/runbooks/divergent-replicas.md."""
    with three_nodes(links) as cluster:
        first, second, third = cluster.nodes
        accepted = fork_history(cluster)
        for node in (first, second):
            wait(lambda: "event=replicas_diverged" in node.log_text() and node.metric("holdfast_peers_diverged"),
                 "the divergence is reported", node)
            wait_says(node, "overview", "their histories differ", "divergent-replicas.md")
        expect_no_tolerance(second, 1, "nodes 1 and 2 have different histories")
        cases.expect_equal(first.http("/readyz")[0], 503, "/readyz of node 1")
        wait(lambda: all((node.data / "diverged").exists() for node in cluster.nodes), "all store the finding", first)

        first.terminate()
        second.kill()
        second.spawn()
        wait(lambda: second.ready() and cluster.all_led(second), "node 2 is back", second)
        wait_says(second, "overview", "their histories differ")
        saved = str(cluster.directory / "saved")
        subprocess.run([harness.find_binary("node/holdfastd"), "salvage", "--data", str(first.data), "--into", saved],
                       check=True, capture_output=True)
        second.cli("queue", "import", saved, "--reason", "node 1 had another history")
        cluster.leave(1)
        cluster.add(4).spawn()
        second.cli("cluster", "join", "--node", "4", "--peer-address", cluster.address(4), "--replaces", "1",
                   "--reason", "another history", "--timeout", str(PATIENCE), timeout=2 * PATIENCE)
        wait_says(second, "overview", "All 3 nodes accept mail. The cluster tolerates 1 failure.")
        wait(lambda: second.metric("holdfast_peers_diverged") == 0, "the report ends", second)
        deliver(third, accepted)
        return f"{len(accepted)} messages arrived once each"


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    with netns.Links() as links:
        for case in (a_leader_that_cannot_commit_loses_its_groups, the_mail_of_two_histories_is_saved):
            counter.run(case.__name__.replace("_", " "), case, links)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
