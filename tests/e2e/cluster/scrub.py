"""Damage is found by the scrub or the reclamation of disk space, and costs at most the damaged message.

  ops/dev run tests/e2e/cluster/scrub.py [--only NAME]
"""

import sys

import cases
import damage_world
import netns
from cases import expect, expect_equal
from damage_world import PATIENCE, damage, restart, scrub

PLAIN = "compress_bodies: false"


def wait_logged(node, text):
    def logged():
        expect(node.process.poll() is None, f"the node has stopped:\n{node.log_tail(5)}")
        return text in node.said()

    cases.wait_until(logged, PATIENCE, lambda: f"{text}:\n{node.log_tail()}")


def wait_says(node, command, text):
    def said():
        run = node.cli(*command.split(), check=False)
        return run.stdout + run.stderr

    cases.wait_until(lambda: text in said(), PATIENCE, lambda: f"{text} in: {said()}", poll=0.3)


def numbers(reports, field):
    return [int(report[field]) for report in reports]


def damage_m0_and_reclaim_space(world, node):
    """Other mail shares the blob file of m0 and is then removed, so that the node moves the file's live bodies."""
    world.nodes[0].cli("destination", "pause", "large.test", "--for", "1h", "--reason", "test")
    world.offer(b"Subject: large\r\n\r\n" + (b"x" * 998 + b"\r\n") * 24_000, "user@large.test")
    world.send(20)
    cases.wait_until(lambda: (node.queue() or {}).get("messages", 0) > 20, PATIENCE, "the node has all mail")
    restart(node)
    path, _ = damage(node, "m0")

    def removed():
        world.nodes[0].cli("queue", "remove", "--destination", "large.test", "--purge", "--reason", "test", check=False)
        return not node.cli_json("queue", "list", "--destination", "large.test")["messages"]

    cases.wait_until(removed, PATIENCE, "the large message is removed", poll=0.3)
    wait_logged(node, "event=scrub_ended")
    expect(str(path) in node.said(), "the log does not name the file")
    cases.wait_until(lambda: not path.exists(), PATIENCE, "the space is reclaimed")


def a_single_node_holds_only_the_damaged_message(links):
    with damage_world.started(links, 1, PLAIN) as world:
        node = world.nodes[0]
        damage_m0_and_reclaim_space(world, node)
        restart(node)
        world.deliver(node, but=["m0"])
        code, [report], errors = scrub(node, "--watch")
        [held] = node.cli_json("queue", "list", "--state", "held")["messages"]
        expect_equal((code, [one["queue_id"] for one in report["damage"]]), (1, [held["queue_id"]]), "the finding")
        expect(f"holdfast queue remove {held['queue_id']} --purge --reason damaged" in errors, errors)
        expect_equal(node.metric("holdfast_scrub_unrepaired"), 1, "the metric")
        wait_says(node, "status", "damage that is not repaired")
        node.cli("queue", "remove", held["queue_id"], "--purge", "--reason", "damaged")
        expect_equal(scrub(node)[0], 0, "exit code after the removal")
        return "1 held, 19 arrived"


def reclaiming_space_repairs_from_a_peer(world):
    node = world.nodes[1]
    damage_m0_and_reclaim_space(world, node)
    wait_logged(node, "event=body_mended")


def a_clean_stop_does_not_need_the_log(world):
    world.send(1)
    damage(world.nodes[1], "m20", "*.log")
    world.restart()
    code, reports, errors = scrub(world.nodes[0])
    expect_equal((code, numbers(reports, "repaired")), (0, [0, 0, 0]), errors)
    expect(min(numbers(reports, "bodies")) >= 21, str(reports))


def a_copy_that_returns_releases_the_message(world):
    places = [damage(node, "m20") for node in world.nodes]
    code, reports, errors = scrub(world.nodes[0])
    expect_equal((code, numbers(reports, "unrepaired")), (1, [1, 1, 1]), errors)
    cases.wait_until(lambda: world.nodes[0].queue()["held_messages"] == 1, PATIENCE, "the message is held")
    damage_world.flip(*places[2])
    cases.wait_until(lambda: all(node.metric("holdfast_scrub_unrepaired") == 0 and node.queue()["held_messages"] == 0
                                 for node in world.nodes), PATIENCE, "repaired and released", poll=0.5)


def an_unreadable_body_is_repaired(world):
    node = world.nodes[1]
    path, offset = damage(node, "m2")
    node.faults.fail_reads(path.stat().st_ino, offset)
    code, reports, errors = scrub(node, "--node", "2")
    node.faults.fail_reads(0)
    expect_equal((code, numbers(reports, "repaired")), (0, [1]), errors)
    wait_logged(node, f"{path}: Input/output error")


def a_node_with_an_unreadable_table_does_not_count(world):
    world.send(20)
    world.restart()
    first, second, third = world.nodes
    table = max(second.data.glob("store/*.sst")).stat()
    second.faults.fail_reads(table.st_ino, table.st_size - 1)  # Only the scrub reads the footer of an open table.
    code, _, errors = scrub(first)
    second.faults.fail_reads(0)
    expect(code == 1 and "cannot repair" in errors and "Input/output error" in errors, errors)
    for node, command, text in ((third, "overview", "Another failure would lose quorum"),
                                (third, "overview", "damage that is not repaired"),
                                (third, "status", "node 2 (node2.test) has a damaged store"),
                                (second, "cluster status", "tolerates no further failure")):
        wait_says(node, command, text)
    cases.wait_until(lambda: third.metric("holdfast_nodes_may_fail") == 0, PATIENCE, "the metric")
    expect_equal(scrub(first)[0], 0, "exit code once the table is readable")
    cases.wait_until(lambda: third.metric("holdfast_nodes_may_fail") == 1, PATIENCE, "the node counts again")
    world.deliver(second)


def two_damaged_copies_are_repaired_before_the_third_is_lost(world):
    first, second, third = world.nodes
    damage(second, "m1")
    damage(third, "m1")
    code, reports, errors = scrub(first)
    expect_equal((code, numbers(reports, "repaired")), (0, [0, 1, 1]), errors)
    first.kill()
    world.deliver(second)
    code, _, errors = scrub(second)
    expect(code == 1 and "node 1 (node1.test): it does not answer" in errors, errors)
    return f"{len(world.sent)} arrived"


def the_schedule_and_a_running_scrub_survive_restarts(links):
    with damage_world.started(links, 1, f"{PLAIN} scrub_bytes_per_second: 200000") as world:
        node = world.nodes[0]
        world.send(30)
        expect("not a member" in scrub(node, "--node", "9")[2], "an unknown node is accepted")
        node.cli("cluster", "scrub", "--no-wait")
        cases.wait_until(lambda: scrub(node, "--watch", "--no-wait")[1][0]["steps_done"] > 0, PATIENCE, "progress")
        restart(node)
        code, reports, errors = scrub(node, "--watch")
        expect_equal((code, numbers(reports, "bodies")), (0, [30]), errors)
        restart(node)
        expect_equal(scrub(node, "--watch")[1], reports, "the result and the next date")
        expect_equal(node.log_text().count("event=scrub_started"), 1, "scrubs")
        damage(node, "m0")
        damage_world.configure_storage(node, 'scrub_interval: "1s"')
        restart(node)
        wait_logged(node, "event=body_lost")


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    with netns.Links() as links:
        for case in (a_single_node_holds_only_the_damaged_message, the_schedule_and_a_running_scrub_survive_restarts):
            counter.run(case.__name__.replace("_", " "), case, links)
        with damage_world.started(links, 3, PLAIN) as world:
            counter.run("three nodes: a node with an unreadable table does not count",
                        a_node_with_an_unreadable_table_does_not_count, world)
        # One story: its last step delivers the copies that the steps before it have repaired.
        with damage_world.started(links, 3, PLAIN) as world, counter.story():
            for case in (reclaiming_space_repairs_from_a_peer, a_clean_stop_does_not_need_the_log,
                         a_copy_that_returns_releases_the_message, an_unreadable_body_is_repaired,
                         two_damaged_copies_are_repaired_before_the_third_is_lost):
                counter.run("three nodes: " + case.__name__.replace("_", " "), case, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
