"""Another program fills the disk of one node, then of all, during a mailing. Mounts file systems as space.py does."""

import sys

import bulk_world
import cases
import disks
import features
from small_disks import World, filled


def copies_are_evicted(world):
    """A node with a full disk may be behind, and then refuses to count."""
    run = world.node.cli("kept", "show", check=False)
    cases.expect(run.returncode == 0 or "try again" in run.stderr, run.stderr)
    return run.stdout.startswith("0 copies")


def fill(world, count):
    running = features.Mailing(world, f"full{count}-", 600)
    running.pause()
    with filled(world.nodes[:count]):
        with world.smtp(user=None) as client:
            cases.expect_equal(client.mail("a@outside.test")[0], 452, "the reply to MAIL")
        before = len(running.copies())
        world.node.cli("mailing", "resume", running.id)
        cases.wait_until(lambda: len(running.copies()) > before, bulk_world.SECONDS, "delivery continues", poll=0.2)
        cases.wait_until(lambda: copies_are_evicted(world), bulk_world.SECONDS, "copies are evicted", poll=0.2)
    result = running.finish()
    features.receive(world)
    features.redeliver(world, 1)
    return result


def fill_completely(world):
    """The nodes are killed, and start without any free space."""
    running = features.Mailing(world, "complete", 600)
    with filled(world.nodes, left=0):
        for node in world.nodes:
            node.kill()
        cases.expect(len(running.copies()) < 600, "the mailing ended too early")
        for node in world.nodes:
            node.spawn()
        cases.wait_until(lambda: all("event=no_space" in node.log_text() for node in world.nodes), bulk_world.SECONDS,
                         "the nodes wait for space")
    world.node.wait_admin_service()
    result = running.finish()
    features.receive(world)
    return result


def main():
    counter = cases.from_arguments(__doc__)
    with World(nodes=3, policy=features.POLICY, disk_reserve_bytes=disks.RESERVE_BYTES, steady_leaders=False) as world:
        features.configure(world)
        features.receive(world)
        counter.run("one full disk", fill, world, 1)
        counter.run("three full disks", fill, world, 3)
        counter.run("no space at all", fill_completely, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
