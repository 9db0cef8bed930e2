"""Hosted domains, kept mail, suppressions and mailings through node replacement, `cluster recover` and a restore."""

import sys

import bulk_world
import cases
import features
import harness


def replace(world, unfinished):
    world.nodes[1].kill()
    cases.wait_until(lambda: all(int(one["leader_node_id"]) in (1, 3) for one in world.cluster.status()["groups"]),
                     bulk_world.SECONDS, "new leaders", poll=0.2)
    new = world.cluster.add(4)
    new.spawn()
    world.node.cli("cluster", "join", "--node", "4", "--address", f"127.0.0.1:{world.cluster.ports[4]}",
                   "--replaces", "2", "--reason", "test", "--timeout", "55")
    cases.wait_until(new.ready, bulk_world.SECONDS, "the new node is ready")
    world.nodes = [new, *world.nodes[:3]]
    features.receive(world)
    features.redeliver(world, 2)
    cases.wait_until(lambda: not new.cli_json("queue", "list", "--destination", features.DOMAIN).get("messages"),
                     bulk_world.SECONDS, "the outcomes are recorded", poll=0.2)
    cases.expect_equal(unfinished.status()["state"], "paused", "the mailing")


def recover(world, unfinished):
    """From the node that joined last."""
    survivor = world.node
    for node in world.running():
        node.kill()
    survivor.cli("cluster", "recover", "--config", str(survivor.config), "--accept-loss",
                 "--daemon", harness.find_binary("node/holdfastd"), input_text="trial\n")
    survivor.start()
    survivor.wait_admin_service()
    survivor.cli("mailing", "resume", unfinished.id)
    result = unfinished.finish()
    features.receive(world)
    features.redeliver(world, 3)
    features.Mailing(world, "recovered", 3).finish()
    return result


def restore(world, _):
    """A backup has neither mailings nor kept copies."""
    for node in world.running():
        node.kill()
    with harness.Node(harness.NodeOptions(node_extra=world.cluster.options.node_extra,
                                          listener_extra=world.cluster.options.listener_extra)) as node:
        world.nodes = [node]
        node.start()
        node.wait_admin_service()
        node.cli("restore", str(world.folder / "backup"), "--reason", "test")
        cases.expect_equal((features.kept(world), node.cli_json("mailing", "list")["mailings"]), (0, []), "mail")
        features.receive(world)
        features.redeliver(world, 1)
        return features.Mailing(world, "restored", 3).finish()


def show_backup(world, _):
    shown = world.node.cli("backup", "show", str(world.folder / "backup")).stdout
    cases.expect("stolen" in shown, f"the revocation is not listed:\n{shown}")
    listed = world.node.cli_json("backup", "show", str(world.folder / "backup"))["revoked_certificates"]
    cases.expect_equal(["stolen" in name for name in listed], [True], "revocations in JSON")


def main():
    counter = cases.from_arguments(__doc__)
    with bulk_world.World(nodes=3, policy=features.POLICY, steady_leaders=False) as world, counter.story():
        features.configure(world)
        features.receive(world)
        unfinished = features.Mailing(world, "person", 600)
        unfinished.pause()
        world.node.cli("cert", "revoke", "stolen", "--reason", "test")
        world.node.cli("backup", str(world.folder / "backup"))
        for case in (show_backup, replace, recover, restore):
            counter.run(case.__name__, case, world, unfinished)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
