"""Three nodes whose node files name no policy: the cluster has none until somebody applies one, and works all the same.

  ops/dev run tests/e2e/config/no_policy.py [--only NAME]
"""

import sys

import cases
import cluster_world
import dns_responder
from cluster_world import Loads

PREFIX = "nopolicy"
# No name can be looked up, so that nothing is delivered or given up before there is a route.
DOMAINS = ("one.test", "two.test", "three.test", "four.test", "back.test")
ANSWERS = {name: dns_responder.Answer(rcode=dns_responder.SERVFAIL) for name in DOMAINS}


def mail_is_taken_while_the_control_group_elects(world, acknowledged):
    """That nobody can say for a moment whether there is a policy must keep no client waiting."""
    policy = world.node(1).cli_json("policy", "show")
    cases.expect_equal(int(policy.get("version", {}).get("version", 0)), 0, "version of the policy")
    leader = cases.wait_until(world.cluster.control_leader, 30, "a leader of the control group")
    loads = Loads(PREFIX, [node for number, node in enumerate(world.cluster.nodes, 1) if number != leader],
                  pause_seconds=0.02)
    try:
        loads.wait_for(20)
        world.node(leader).kill()
        cases.wait_until(lambda: world.cluster.control_leader() not in (0, leader), 30, "another leader of the group")
        loads.wait_for(20)
    finally:
        loads.stop()
        acknowledged += loads.acknowledged()
    refused = [text for load in loads.loads for text in load.refused if "policy" in text]
    cases.expect(not refused, f"refused for want of a policy: {refused[:3]}")
    node = world.node(leader)
    node.spawn()
    cases.wait_until(node.ready, 30, lambda: f"ready again:\n{node.log_tail()}")
    return f"node {leader} was killed, {len(acknowledged)} accepted"


def a_policy_that_comes_later_is_followed(world, acknowledged):
    """Its routes hold for what came before it."""
    node = world.node(3)
    cases.expect(acknowledged, "nothing was accepted before")
    node.cli("policy", "apply", str(node.directory / "policy.textproto"))
    cases.wait_until(lambda: all(int(one.cli_json("policy", "show")["version"]["version"]) == 1
                                 for one in world.cluster.nodes), 10, "the policy on all nodes")
    node.cli("queue", "retry", "--all", "--reason", "there are routes now")
    result = world.settle(acknowledged, PREFIX)
    cases.expect_equal(result.accepted, len(acknowledged), "accepted")
    return result.line()


def main():
    counter = cases.from_arguments(__doc__)
    with dns_responder.Responder(ANSWERS) as responder, cluster_world.started(
            counter, policy_file=False,
            node_extra=f'resolver {{ forwarders: "127.0.0.1:{responder.port}" timeout: "5s" }}\n') as world, \
            counter.story():
        acknowledged = []
        counter.run("mail is taken while the control group elects",
                    mail_is_taken_while_the_control_group_elects, world, acknowledged)
        counter.run("a policy that comes later is followed", a_policy_that_comes_later_is_followed, world,
                    acknowledged)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
