"""Dead letters while another program fills the disks: they are evicted last, and never silently."""

import re
import sys

import bulk_world
import cases
import disks
import reports_world
import small_disks
import stored_items
from cases import expect, wait_until
from stored_items import SECONDS

POLICY = 'dead_letters { digest_delay: "1s" digest_interval: "1s" }'
ROUND_BYTES = 5 << 20  # More than one round of eviction takes.


def dead_letter(world, name, **more):
    return stored_items.DeadLetter(world.node, world.sink, name, source=bulk_world.TRUSTED, **more)


def wait_reported(world, queue_id, losses):
    wait_until(lambda: queue_id in str(reports_world.events(world, "evicted")), SECONDS, "the event", poll=0.5)
    for node in world.nodes:
        wait_until(lambda node=node: node.metric('holdfast_unreported_losses{kind="evicted"}') == losses
                   and "evicted" in str(node.status()["warnings"]), SECONDS, "the metric and the warning", poll=0.5)


def losses_in_digests(world):
    return sum(int(count) for one in world.arrived("operator@outside.test")
               for count in re.findall(rb"evicted from a full disk: (\d+)", one.content))


def unreported_mail_is_evicted_last(world):
    oldest = dead_letter(world, "oldest")
    for name in ("large1", "large2"):
        dead_letter(world, name, kind="removed", size=ROUND_BYTES)
    with small_disks.filled(world.nodes[2:]):
        wait_until(lambda: len(stored_items.kept(world.node, "--removed")) < 2, SECONDS, "an eviction", poll=0.2)
    oldest.redeliver(world.nodes[2])
    world.node.cli("kept", "purge", "--removed", "--all", "--yes")


def an_eviction_is_reported(world):
    letter = dead_letter(world, "evicted")
    with small_disks.filled(world.nodes):
        wait_reported(world, letter.queue_id, 1)
    run = world.node.cli("redeliver", "--unreported", letter.queue_id, check=False)
    expect(run.returncode != 0 and "no dead letter" in run.stderr, str(run))


def mail_that_fails_on_full_disks_is_reported(world):
    world.sink.refuse("late.test", "451 4.2.0 Later")
    with world.smtp(user=None, source=bulk_world.TRUSTED) as client:
        client.mail("")
        client.rcpt("user@late.test")
        queue_id = re.search(r"\b[0-9A-Z]{16}\b", client.data("Subject: late\r\n\r\nx\r\n")[1].decode())[0]
    with small_disks.filled(world.nodes):
        world.sink.refuse("late.test", "554 5.3.4 Message too big")
        wait_reported(world, queue_id, 2)
    wait_until(lambda: losses_in_digests(world) == 2, SECONDS, "digests report both losses")


def dead_letters_survive_a_start_without_space(world):
    letter = dead_letter(world, "survivor")
    for node in world.nodes:
        node.kill()
    for node in world.nodes:
        small_disks.fill_disk(node, left=0)
        node.spawn()
    wait_until(lambda: all("event=no_space" in node.said() for node in world.nodes), SECONDS, "they wait for space")
    for node in world.nodes:
        (node.data / "filler").unlink()
    wait_until(lambda: all(node.ready() for node in world.nodes), SECONDS, "mail is accepted again")
    world.node.wait_admin_service()
    letter.redeliver(world.node)
    return f"equal replicas: {world.cluster.compare_replicas()}"


def main():
    counter = cases.from_arguments(__doc__)
    with small_disks.World(nodes=3, policy=POLICY, disk_reserve_bytes=disks.RESERVE_BYTES,
                           steady_leaders=False) as world, counter.story():
        for case in (unreported_mail_is_evicted_last, an_eviction_is_reported,
                     mail_that_fails_on_full_disks_is_reported, dead_letters_survive_a_start_without_space):
            counter.run(case.__name__.replace("_", " "), case, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
