"""Today's build and a stand-in for the previous release, and the steps that take a cluster to another level."""

import cases
import emails
import harness
import released

PREVIOUS = "node/holdfastd_previous"
TODAY = "node/holdfastd"
LEVELS = {PREVIOUS: harness.MINIMUM_LEVEL, TODAY: harness.NEWEST_LEVEL}
RELEASED_LEVEL = max(release.level for release in released.RELEASES.values())  # A higher one needs --unreleased.
UNRELEASED = ("--unreleased",) if harness.NEWEST_LEVEL > RELEASED_LEVEL else ()
READY_SECONDS = 60
# The least that a node accepts, so that a history segment is sealed after 4 MiB.
SMALL_HISTORY = "history { bytes_max: 67108864 }\n"
LONG_DOMAIN = ".".join(["x" * 60] * 3) + ".test"


def seal_history(node):
    """Delivers mail to LONG_DOMAIN until the node, which has SMALL_HISTORY, has sealed another segment."""
    recipients = [f"{'x' * 60}{number}@{LONG_DOMAIN}" for number in range(1000)]
    sealed = set(node.data.glob("history/*.sst"))
    while sealed.issuperset(node.data.glob("history/*.sst")):
        queue_id = emails.send(node.smtp_port, recipients, b"Subject: history\r\n\r\n").split()[-1]
        cases.wait_until(lambda: node.cli("queue", "show", queue_id, check=False).returncode != 0, 60, "delivered", 0.2)


def raise_level(node, *more):
    return node.cli("cluster", "raise-level", "--reason", "a test", *more, check=False)


def raised_by(node, *more):
    """Asked for again while a machine that is busy with other things has kept beats back."""
    tries = []

    def done():
        tries.append(raise_level(node, *more))
        cases.expect(tries[-1].returncode == 0 or "is unreachable" in tries[-1].stderr,
                     f"the level raised: {tries[-1]}")
        return tries[-1].returncode == 0

    cases.wait_until(done, 20, lambda: f"the level raised: {tries[-1]}")
    return tries[-1]


def hear_each_other(cluster, number, level):
    """All nodes all nodes, and of node `number` what its build speaks."""
    nodes = [node for by in cluster.nodes for node in cluster.status(by)["nodes"]]
    return all(node["state"] == "UP" and (int(node["node_id"]) != number or node["feature_level"] == level)
               for node in nodes)


def state_versions(cluster, by):
    return {group["state_version"] for group in cluster.status(by)["groups"] if int(group["group"]) != 0}


def behind(cluster):
    """(group, member, entries) of every member that its leader has not with it, or has something left to send to."""
    found = []
    for group in cluster.status()["groups"]:
        found += [(group["group"], "no leader is heard")] if not group["members"] else []
        found += [(group["group"], member["node_id"], member["entries_behind"] if member["active"] else "away")
                  for member in group["members"] if not member["active"] or int(member["entries_behind"]) != 0]
    return found


def wait_whole(cluster):
    for node in cluster.nodes:
        cases.wait_until(node.ready, READY_SECONDS, lambda node=node: f"ready:\n{node.log_tail()}")
    cases.wait_until(lambda: not behind(cluster), READY_SECONDS, lambda: f"nobody is behind: {behind(cluster)}")


def wait_level(cluster, level):
    """On every node, and of every group in its replicas."""
    for node in cluster.nodes:
        cases.wait_until(lambda node=node: cluster.status(node)["feature_level"] == level
                         and state_versions(cluster, node) == {level}, 30,
                         lambda node=node: f"level {level}: {cluster.status(node)['feature_level']}, "
                                           f"groups {state_versions(cluster, node)}")
        cases.expect_equal(node.metric("holdfast_feature_level"), level, f"the metric of {node.directory}")


def start_upgraded(cluster):
    """It began with the previous build and has the new one everywhere."""
    for node in cluster.nodes:
        node.program = PREVIOUS
    cluster.start()
    for node in cluster.nodes:
        cases.expect_equal(node.terminate(), 0, "exit code of the stop")
        node.program = TODAY
        node.start()
