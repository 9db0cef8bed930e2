"""At which feature level a cluster begins, and what it refuses below a level.

  ops/dev run tests/e2e/cluster/first_level.py [--only NAME]
"""

import sys

import cases
import cluster as cluster_module
import harness
from upgrades import PREVIOUS

MINIMUM = harness.MINIMUM_LEVEL
NEWEST = harness.NEWEST_LEVEL
NEW_FIELD = 'forwarding { srs_domain: "srs.example.com" own_domains: "example.com" }\n'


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


def an_older_directory_stays_where_it_is() -> None:
    """Also if it never had a policy: whoever installed the new build may still want to go back."""
    with harness.Node(harness.NodeOptions(policy_file=False)) as node:
        node.program = PREVIOUS
        node.start()
        cases.expect_equal(node.terminate(), 0, "exit code of the stop")
        node.program = "node/holdfastd"
        node.start()
        wait_levels(node, MINIMUM)
        cases.expect_equal(node.terminate(), 0, "exit code of the stop")
        node.program = PREVIOUS
        node.start()


def nodes_of_one_build_begin_at_the_newest() -> str:
    with cluster_module.Cluster(3, harness.NodeOptions(steady_leaders=False), cluster_id="new") as cluster:
        cluster.start()
        for node in cluster.nodes:
            wait_levels(node, NEWEST)
    return f"level {NEWEST} on all three"


def an_older_first_node_takes_part() -> str:
    """Whichever of them leads: nothing was written that it can't read."""
    with cluster_module.Cluster(3, harness.NodeOptions(steady_leaders=False), cluster_id="mixed") as cluster:
        cluster.nodes[1].program = PREVIOUS
        cluster.start()
        for node in cluster.nodes:
            wait_levels(node, MINIMUM)
            cases.expect_equal(int(node.status()["policy_version"]), 1, "version of the seeded policy")
        return f"level {MINIMUM} on all three; equal replicas: {cluster.compare_replicas()}"


def a_new_field_waits_for_its_level() -> str:
    """The older node must be able to read what seeds the cluster."""
    needs = "`own_domains` needs feature level 8: holdfast cluster raise-level"
    with cluster_module.Cluster(3, harness.NodeOptions(policy_extra=NEW_FIELD,
                                                       steady_leaders=False),
                                cluster_id="field") as cluster:
        node, old = cluster.nodes[0], cluster.nodes[1]
        old.program = PREVIOUS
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
    with harness.Node(harness.NodeOptions(policy_extra=NEW_FIELD)) as node:
        node.start()
        cases.expect("own_domains" in node.cli("policy", "show").stdout, "the seed is not in effect")
    with harness.Node(harness.NodeOptions(policy_file=False)) as node:
        node.start()
        return node.cli("policy", "apply", "-", input_text=NEW_FIELD).stdout.strip()


def main() -> int:
    counter = cases.from_arguments(__doc__)
    counter.run("a node alone begins at the newest level", a_node_alone_begins_at_the_newest)
    counter.run("an older directory stays where it is", an_older_directory_stays_where_it_is)
    counter.run("first nodes of one build begin at the newest level", nodes_of_one_build_begin_at_the_newest)
    counter.run("a first node of the previous release takes part", an_older_first_node_takes_part)
    counter.run("a new field waits for its level", a_new_field_waits_for_its_level)
    counter.run("a node alone has the new fields at once", a_node_alone_has_the_new_fields_at_once)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
