"""The node that accepted a mailing loses its disk, is rebuilt while the mailing runs, and is then needed to end it."""

import shutil
import sys

import bulk_world
import cases
import damage_world
import features
import rebuilds
from cases import expect, expect_equal


def a_rebuild_during_a_mailing(world):
    node, witness, other = world.nodes
    features.configure(world)
    features.receive(world)
    mailing = features.Mailing(world, "person", 900)
    node.kill()
    shutil.rmtree(node.data)
    rebuilds.supervise(node)
    before = len(mailing.copies())
    rebuilds.wait_rebuilt(node, witness, 1)
    after = len(mailing.copies())
    expect(before + 10 < after < len(mailing.people), f"{before} copies before the rebuild, and {after} after it")
    expect_equal(damage_world.scrub(node)[0], 0, "the scrub of all bodies")
    world.set_policy(features.POLICY)
    other.kill()
    line = mailing.finish()
    features.receive(world)
    features.redeliver(world, 2)
    other.start()
    return f"{line}; {after - before} during the rebuild; {world.cluster.compare_replicas()}"


def main():
    counter = cases.from_arguments(__doc__)
    with bulk_world.World(nodes=3, policy=features.POLICY.replace("100/1s", "6/1s"),
                          environment={"HOLDFAST_SUPERVISED": "1"}, steady_leaders=False) as world:
        if counter.run("a rebuild during a mailing", a_rebuild_during_a_mailing, world) is False:
            world.cluster.print_logs()
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
