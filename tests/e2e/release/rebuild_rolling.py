"""A node loses its disk during `cluster restart`, and during an `apply` that restarts all nodes, under load."""

import collections
import shutil
import socket
import sys

import doubts
import fleet as fleets
import rebuilds
from cases import CaseFailed, expect, expect_equal, wait_until
from rebuilds import SECONDS

RESTART = ("cluster", "restart", "--settle", "1")


def lose_disk(fleet, command, victim, restarting):
    """Wipes node `victim` as soon as the command has restarted node `restarting`. The command must succeed."""
    node, witness, pid = fleet.nodes[victim], fleet.nodes[3], fleet.nodes[restarting].directory / "pid"
    count, old = rebuilds.finished(witness), pid.read_text()
    run = fleet.spawn("--context", "ops1", *command)
    fleet.stack.callback(run.kill)
    wait_until(lambda: pid.read_text() not in ("", old) or run.poll() is not None, SECONDS, "the restart")
    if run.poll() is not None:
        raise CaseFailed(f"it ended early: {run.stdout.read()}")
    node.kill()
    shutil.rmtree(node.data)
    node.spawn()
    output = run.communicate(timeout=2 * SECONDS)[0]
    expect_equal(run.returncode, 0, output)
    expect_equal(rebuilds.finished(witness), count + 1, "rebuilds when the command ended")


def account(fleet, load):
    line = load.verify(faults=True)
    in_doubt = doubts.Doubts(node.log_text() for node in fleet.nodes.values()).settled
    copies = collections.Counter(copy.id for copy in fleet.sink.account_parts()[0] if copy.id.startswith(load.prefix))
    expect_equal([one for one in copies if copies[one] > 1 + len(in_doubt.get(one, []))], [], "unexplained duplicates")
    return line


def listening(fleet, port):
    def connects(number):
        with socket.socket() as probe:
            return probe.connect_ex((fleets.host(number), port)) == 0
    return list(filter(connects, fleet.nodes))


def restart(fleet, victim, restarting):
    starts = fleet.starts()
    with fleets.Load(fleet, f"restart{victim}{restarting}") as load:
        lose_disk(fleet, RESTART, victim, restarting)
        load.wait_for(6)
    expect(not starts.items() & fleet.starts().items(), "a node was not restarted")
    return account(fleet, load)


def apply(fleet, victim, restarting, port):
    (fleet.home / "file").write_text(fleet.operate("export").replace(
        "\nservices {", f'\nservices {{ listeners {{ address: "0.0.0.0:{port}" }}'))
    with fleets.Load(fleet, f"apply{port}") as load:
        lose_disk(fleet, ("apply", "file", "--adopt"), victim, restarting)
        expect_equal(listening(fleet, port), [1, 2, 3], "nodes with the new port")
        load.wait_for(6)
    fleet.operate("apply", "file", "--dry-run", says="no difference")
    return account(fleet, load)


def a_restart_loses_the_next_node(fleet):
    return restart(fleet, victim=2, restarting=1)


def apply_loses_the_node_that_it_changes(fleet):
    return apply(fleet, victim=1, restarting=1, port=2501)


def apply_loses_a_node_that_it_has_changed(fleet):
    return apply(fleet, victim=1, restarting=2, port=2502)


def a_restart_loses_a_node_whose_ports_are_in_the_cluster(fleet):
    line = restart(fleet, victim=1, restarting=1)
    expect_equal(listening(fleet, 2502), [1, 2, 3], "nodes with the port")
    return line


def prepare(fleet, _):
    fleet.form()
    node = fleet.nodes[1]
    node.apply_policy(policy_extra=node.options.policy_extra + ' rebuild { interval_min: "0s" }')
    return [a_restart_loses_the_next_node, apply_loses_the_node_that_it_changes,
            apply_loses_a_node_that_it_has_changed, a_restart_loses_a_node_whose_ports_are_in_the_cluster]


if __name__ == "__main__":
    sys.exit(fleets.main(__doc__, prepare))
