"""At which feature level a cluster begins, and what it refuses below a level.

  ops/dev run tests/e2e/cluster/first_level.py [--only NAME]
"""

import concurrent.futures
import smtplib
import sys

import cases
import cluster as cluster_module
import harness
import scripted_smtp

OLD = "node/holdfastd_level1"  # It speaks level 1 alone.
PREVIOUS = "node/holdfastd_level2"  # It speaks levels 1 and 2.
NEWEST = harness.NEWEST_LEVEL


def levels(node: harness.Node) -> tuple[int, set[int]]:
    """Of the cluster, and of its queue groups, as the node has them."""
    status = node.cli_json("cluster", "status")
    return status["feature_level"], {group["state_version"] for group in status["groups"] if int(group["group"]) != 0}


def wait_levels(node: harness.Node, level: int) -> None:
    cases.wait_until(lambda: levels(node) == (level, {level}), 30, lambda: f"all at {level}: {levels(node)}")


def a_node_alone_begins_at_the_newest() -> str:
    with harness.Node(harness.NodeOptions(policy_file=False)) as node:
        node.start()
        cases.expect_equal(levels(node)[0], NEWEST, "the level as soon as the node is ready")
        wait_levels(node, NEWEST)
        cases.expect(not (node.data / "first-level").exists(), "the note about its beginning is still there")
        node.kill()
        node.start()
        wait_levels(node, NEWEST)
    return f"level {NEWEST}, and after kill -9"


def an_older_directory_stays_where_it_is() -> str:
    """Also if it never had a policy: whoever installed the new build may still want to go back."""
    with harness.Node(harness.NodeOptions(policy_file=False)) as node:
        node.program = OLD
        node.start()
        cases.expect_equal(node.terminate(), 0, "exit code of the stop")
        node.program = "node/holdfastd"
        node.start()
        wait_levels(node, 1)
        paused = node.cli("destination", "pause", "--next-hop", "[127.0.0.1]:2525", "--for", "1h", "--reason", "a test",
                          check=False)
        cases.expect("needs feature level 3" in paused.stderr, f"a pause that older builds would ignore: {paused}")
        cases.expect("--unreleased" not in paused.stderr, f"a released level needs no flag: {paused}")
        cases.expect_equal(node.terminate(), 0, "exit code of the stop")
        node.program = OLD
        node.start()
        return paused.stderr.strip()


def nodes_of_one_build_begin_at_the_newest() -> str:
    with cluster_module.Cluster(3, harness.NodeOptions(steady_leaders=False), cluster_id="new") as cluster:
        cluster.start()
        for node in cluster.nodes:
            wait_levels(node, NEWEST)
    return f"level {NEWEST} on all three"


def an_older_first_node_takes_part(program: str, level: int) -> str:
    """Whichever of them leads: nothing was written that it can't read."""
    with cluster_module.Cluster(3, harness.NodeOptions(steady_leaders=False), cluster_id="mixed") as cluster:
        cluster.nodes[1].program = program
        cluster.start()
        for node in cluster.nodes:
            wait_levels(node, level)
            cases.expect_equal(int(node.status()["policy_version"]), 1, "version of the seeded policy")
        return f"level {level} on all three; equal replicas: {cluster.compare_replicas()}"


def a_new_field_waits_for_its_level() -> str:
    """The older node must be able to read what seeds the cluster."""
    needs = "`own_hosts` needs feature level 2: holdfast cluster raise-level"
    with cluster_module.Cluster(3, harness.NodeOptions(policy_extra='own_hosts: "mx.example.com"',
                                                       steady_leaders=False),
                                cluster_id="field") as cluster:
        node, old = cluster.nodes[0], cluster.nodes[1]
        old.program = OLD
        old.config.write_text(old.config.read_text().replace("policy_file:", "# policy_file:"))
        for each in cluster.nodes:
            each.spawn()
        cases.wait_until(lambda: needs in node.log_text(), 30, lambda: f"the seed refused:\n{node.log_tail()}")
        node.wait_admin_service()
        cases.expect(node.http("/readyz")[0] == 503, "a node takes mail without the policy that it was given")
        node.cli("policy", "apply", "-", input_text='retry { waits: "7s" }\n')
        for each in cluster.nodes:
            cases.wait_until(each.ready, 30, lambda each=each: f"ready:\n{each.log_tail()}")
        return needs


def a_node_alone_has_the_new_fields_at_once() -> str:
    with harness.Node(harness.NodeOptions(policy_extra='own_hosts: "mx.example.com"')) as node:
        node.start()
        cases.expect("own_hosts" in node.cli("policy", "show").stdout, "the seed is not in effect")
    with harness.Node(harness.NodeOptions(policy_file=False)) as node:
        node.start()
        return node.cli("policy", "apply", "-", input_text='own_hosts: "mx.example.com"\n').stdout.strip()


def mail_is_handled_at_the_new_level_at_once() -> None:
    """Queue groups follow the cluster's level a moment later. Level 1 would keep none of this mail."""
    with scripted_smtp.Host(answers={"DOT": "554 5.3.4 Message too big"}) as receiver, harness.Node(
            harness.NodeOptions(routes={"*": receiver.hop}, steady_leaders=False)) as node:
        node.program = OLD
        node.start()
        node.terminate()
        node.program = "node/holdfastd"
        node.start()
        node.wait_admin_service()
        with smtplib.SMTP("127.0.0.1", node.smtp_port) as client, concurrent.futures.ThreadPoolExecutor() as pool:
            raised = pool.submit(node.cli, "cluster", "raise-level", "--reason", "a test")
            cases.wait_until(lambda: raised.done() or f"feature_level={NEWEST}" in node.log.read_text(),
                             cases.HANG_SECONDS, node.log_tail, poll=0.002)
            for number in range(12):
                client.sendmail("", [f"user@far{number}.test"], b"Subject: first\r\n\r\ntext\r\n")
            raised.result()
        harness.wait_empty([node])
        cases.expect_equal(len(node.cli_json("kept", "list").get("copies", [])), 12, "dead letters")


def main() -> int:
    counter = cases.from_arguments(__doc__)
    counter.run("a node alone begins at the newest level", a_node_alone_begins_at_the_newest)
    counter.run("an older directory stays where it is", an_older_directory_stays_where_it_is)
    counter.run("first nodes of one build begin at the newest level", nodes_of_one_build_begin_at_the_newest)
    for program, level in ((OLD, 1), (PREVIOUS, 2)):
        counter.run(f"a first node of level {level} takes part", an_older_first_node_takes_part, program, level)
    counter.run("a new field waits for its level", a_new_field_waits_for_its_level)
    counter.run("a node alone has the new fields at once", a_node_alone_has_the_new_fields_at_once)
    counter.run("mail is handled at the new level at once", mail_is_handled_at_the_new_level_at_once)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
