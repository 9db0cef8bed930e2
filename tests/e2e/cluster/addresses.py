"""Nodes change their IP addresses, with and without a quorum, and copies of nodes are started at other addresses.

  ops/dev run tests/e2e/cluster/addresses.py
"""

import contextlib
import dataclasses
import pathlib
import shutil
import sys
import tempfile

import bench_links
import cases
import chaos_world
import harness
import netns

PATIENCE = 120


def edit(node, old, new):
    node.config.write_text(node.config.read_text().replace(old, new))


def renumber(cluster, number, last_octet):
    """Changes the stopped node's machine and its own file."""
    node, address = cluster.node(number), cluster.links.renumber(number, last_octet).address
    edit(node, f"{node.options.address}:", f"{address}:")
    node.options = dataclasses.replace(node.options, address=address)


def address_of(number, seen_by):
    return next(one["address"] for one in seen_by.cli_json("cluster", "status")["nodes"]
                if int(one["node_id"]) == number)


def wait_accepts(*nodes):
    for node in nodes:
        def accepts():
            content = bench_links.incompressible(f"{node.smtp_port}-{node.starts}", 100)
            return node.ready() and bench_links.offer(node, content).reply.startswith("250")
        cases.wait_until(accepts, PATIENCE, lambda: f"mail is accepted:\n{node.log_tail()}", poll=0.3)


def wait_said(node, text):
    cases.wait_until(lambda: text in node.said(), PATIENCE, lambda: f"{text}:\n{node.log_tail()}", poll=0.2)


def kill_all(cluster):
    for node in cluster.running():
        node.kill()


@contextlib.contextmanager
def copy_of(cluster, number, host_number):
    """The stopped node's directory and certificate on another machine."""
    node, host = cluster.node(number), cluster.links.host(host_number)
    with harness.Node(dataclasses.replace(node.options, address=host.address, enter=host.enter)) as copy:
        edit(copy, cluster.address(number), cluster.address(host_number))
        shutil.copytree(node.data, copy.data, ignore=shutil.ignore_patterns("*.sock"))
        yield copy


def the_node_file_overrides_the_address_of_an_added_node(cluster):
    cluster.add(4).spawn()
    cluster.node(1).cli("cluster", "join", "--node", "4", "--address", cluster.address(4), "--replaces", "3",
                        "--reason", "test", "--timeout", str(PATIENCE), timeout=2 * PATIENCE)
    wait_accepts(cluster.node(2), cluster.node(4))
    kill_all(cluster)
    cluster.leave(3)
    renumber(cluster, 4, 104)
    edit(cluster.node(1), "cluster {", f'cluster {{ peers {{ node_id: 4 address: "{cluster.address(4)}" }}')
    for node in cluster.nodes:
        node.spawn()
    wait_accepts(*cluster.nodes)
    cases.expect_equal(address_of(4, cluster.node(1)), cluster.address(4), "the address")
    cases.expect("event=peer_moved" not in cluster.node(1).said(), "node 1 needed an announcement")


def an_announced_address_restores_the_quorum(cluster):
    """The file of node 2 does not name node 4, and that of node 4 does not contain its address."""
    kill_all(cluster)
    edit(cluster.node(4), cluster.address(4), f"0.0.0.0:{chaos_world.TRANSPORT_PORT}")
    renumber(cluster, 4, 114)
    for number in (2, 4):
        cluster.node(number).spawn()
    wait_accepts(cluster.node(2), cluster.node(4))
    wait_said(cluster.node(2), f"to={cluster.address(4)}")


def the_address_is_kept_across_restarts(cluster):
    kill_all(cluster)
    node = cluster.node(2)
    node.spawn()
    wait_said(node, f"peer=4 address={cluster.address(4)}")


def a_clone_is_refused_and_reported(cluster):
    """Without elections nothing is acknowledged, so the clone stays current and passes the amnesia check."""
    kill_all(cluster)
    witness, original = cluster.node(1), cluster.node(2)
    with copy_of(cluster, 2, 102) as clone:
        with no_elections(witness, original, clone):
            for node in (witness, original):
                node.spawn()
            wait_said(witness, "event=peer_up node=1 peer=2")
            clone.spawn()
            wait_said(witness, "event=duplicate_node")
            wait_said(clone, "event=duplicate_node")
        witness.wait_admin_service()
        cases.expect_equal(address_of(2, witness), cluster.address(2), "the address")
        text = f"second process with the ID of node 2 (node2.test) at {cluster.address(102)}"
        cases.wait_until(lambda: text in " ".join(witness.cli("overview", check=False).stdout.split()), PATIENCE,
                         "the overview names the clone", poll=0.5)


@contextlib.contextmanager
def no_elections(*nodes):
    timing = 'timing { election_min: "10m" election_max: "20m"'
    for node in nodes:
        edit(node, "timing {", timing)
    try:
        yield
    finally:
        for node in nodes:
            edit(node, timing, "timing {")


def an_old_copy_at_a_new_address_is_not_followed(cluster):
    kill_all(cluster)
    witness, original = cluster.node(1), cluster.node(2)
    with copy_of(cluster, 2, 102) as copy:
        for node in (witness, original):
            node.spawn()
        wait_accepts(witness, original)
        cluster.transfer(1, 1)  # Only a leader remembers acknowledgements.
        witness.cli("queue", "list")
        original.kill()
        copy.spawn()
        cases.expect_equal(copy.wait(PATIENCE), 1, "the exit code of the copy")
        wait_said(copy, "event=amnesia")
    original.spawn()
    wait_accepts(original)
    for event in ("peer_moved", "duplicate_node"):
        cases.expect(f"event={event}" not in witness.said(), f"{event}:\n{witness.log_tail()}")


def main():
    netns.require()
    counter = cases.from_arguments(__doc__)
    options = harness.NodeOptions(routes={"*": "[127.0.0.1]:9"}, retry_waits=("1h",), expiry="5d",
                                  policy_extra=f'trusted_networks: "{netns.HUB}" postmaster_address: "admin@one.test"')
    with netns.Links() as links, tempfile.TemporaryDirectory() as folder, \
            chaos_world.Cluster(3, options, links, pathlib.Path(folder)) as cluster, counter.story():
        cluster.start()
        for case in (the_node_file_overrides_the_address_of_an_added_node, an_announced_address_restores_the_quorum,
                     the_address_is_kept_across_restarts, a_clone_is_refused_and_reported,
                     an_old_copy_at_a_new_address_is_not_followed):
            if not counter.run(case.__name__.replace("_", " "), case, cluster):
                break  # Each case continues the one before.
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
