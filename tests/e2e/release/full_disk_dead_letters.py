"""Dead letters while another program fills the disks: unreported ones are never evicted."""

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


def wait_evicted(world):
    wait_until(lambda: not stored_items.kept(world.node, "--removed"), SECONDS, "removed mail is evicted", poll=0.2)


def unreported_mail_is_not_evicted(world):
    oldest = dead_letter(world, "oldest")
    for name in ("large1", "large2"):
        dead_letter(world, name, kind="removed", size=ROUND_BYTES)
    with small_disks.filled(world.nodes):
        wait_evicted(world)
    oldest.redeliver(world.nodes[2])


def mail_that_fails_on_full_disks_is_kept_and_reported(world):
    world.sink.refuse("late.test", "451 4.2.0 Later")
    with world.smtp(user=None, source=bulk_world.TRUSTED) as client:
        client.mail("")
        client.rcpt("user@late.test")
        queue_id = re.search(r"\b[0-9A-Z]{16}\b", client.data("Subject: late\r\n\r\nx\r\n")[1].decode())[0]
    with small_disks.filled(world.nodes):
        world.sink.refuse("late.test", "554 5.3.4 Message too big")
        wait_until(lambda: queue_id in str(reports_world.events(world, "unreported")), SECONDS, "the event", poll=0.5)
    wait_until(lambda: any(queue_id.encode() in one.content for one in world.arrived("operator@outside.test")),
               SECONDS, "a digest lists it")
    expect(stored_items.kept(world.node, "--unreported", queue_id), "the dead letter is gone")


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
        for case in (unreported_mail_is_not_evicted, mail_that_fails_on_full_disks_is_kept_and_reported,
                     dead_letters_survive_a_start_without_space):
            counter.run(case.__name__.replace("_", " "), case, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
