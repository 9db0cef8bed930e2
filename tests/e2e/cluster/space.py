"""A small disk: it is filled with mail until the node refuses more, the mail leaves, and the node takes as much again.

The data directory is a file system of its own: an ext4 image on a loop device, or where that can't be had a tmpfs with
a limit. Both need the right to mount; without it the test fails and says so. Memory settings are the defaults.

  ops/dev run tests/e2e/cluster/space.py [--only NAME]
"""

import asyncio
import itertools
import os
import shutil
import smtplib
import sys

import cases
import harness
import smtp_client
from disks import DESTINATION, DISK_BYTES, MESSAGE_BYTES, RESERVE_BYTES, QuickSink, message, small_disk

CONNECTIONS = 8
AGAIN_SECONDS = 60.0  # The promise.
DELIVERY_SECONDS = 120.0
FIRST_MESSAGES = (DISK_BYTES - RESERVE_BYTES) * 4 // 5 // MESSAGE_BYTES
AGAIN_PART = 0.75  # Of what the disk took the first time.

numbers = itertools.count()


def send_until_refused(node: harness.Node) -> int:
    """Returns how many messages the node took."""
    taken = 0
    refusals: list[str] = []

    async def client():
        nonlocal taken
        connection = await smtp_client.Connection.open(node.smtp_port)
        while not refusals:
            try:
                await connection.send("from@full.test", [f"to@{DESTINATION}"], message(next(numbers)))
            except smtp_client.Refused as refused:
                refusals.append(str(refused))
                break
            taken += 1
        await connection.quit()
        await connection.close()

    async def clients():
        await asyncio.gather(*(client() for _ in range(CONNECTIONS)))

    asyncio.run(clients())
    cases.expect(all(refusal.startswith("452") for refusal in refusals), f"refused with {refusals}")
    return taken


def takes_mail(node: harness.Node) -> bool:
    return node.http("/readyz")[0] == 200


def fill(node: harness.Node, least: int) -> int:
    """Expects at least `least` messages before the first refusal, however late the flush is. Returns how many."""
    taken = send_until_refused(node)
    cases.expect(taken >= least, f"452 after {taken} messages, of at least {least}")
    return taken


def room_returns(node: harness.Node, kind: str, port: int) -> str:
    first = fill(node, FIRST_MESSAGES)
    used = shutil.disk_usage(node.data).used
    with QuickSink(port) as sink:
        node.cli("queue", "retry", "--destination", DESTINATION)
        cases.wait_until(node.queue_empty, DELIVERY_SECONDS, lambda: f"delivered: {sink.messages} of {first}")
    # Nobody sends, nobody restarts it.
    cases.expect_within(lambda: takes_mail(node), AGAIN_SECONDS, lambda: f"room: {node.http('/readyz')}")
    left = cases.expect_within(lambda: (now := shutil.disk_usage(node.data).used) < used // 4 and now, AGAIN_SECONDS,
                               lambda: f"space: {shutil.disk_usage(node.data).used} of {used} bytes still used")
    again = fill(node, int(AGAIN_PART * first))
    cases.expect_equal(node.starts, 1, "starts")
    cases.expect("no_space" not in node.log_text(), "the disk was full")
    return (f"{kind}: {first} messages, {used / (first * MESSAGE_BYTES):.2f} times their bytes used; "
            f"{left >> 20} MiB once they had left; then {again}")


def default_reserve_follows_the_disk(size: int) -> None:
    port = harness.free_port()
    options = harness.NodeOptions(routes={"*": f"[127.0.0.1]:{port}"}, defaults=True)
    with harness.Node(options) as node, small_disk(node.data, size), QuickSink(port) as sink:
        try:
            node.spawn()
            node.wait_admin_service()
            disk = os.statvfs(node.data)
            cases.expect_equal(int(node.status()["storage"]["disk_reserve_bytes"]),
                               min(disk.f_blocks * disk.f_frsize // 10, 2 << 30), "the reserve")
            cases.wait_until(node.ready, harness.READY_SECONDS, node.log_tail)
            with smtplib.SMTP("127.0.0.1", node.smtp_port, local_hostname="client.test") as client:
                for number in range(50):
                    client.sendmail("a@back.test", f"b@{DESTINATION}", message(number))
            cases.wait_until(lambda: sink.messages == 50, 60, "all mail is relayed")
        finally:
            node.kill()


def main() -> int:
    counter = cases.from_arguments(__doc__)
    port = harness.free_port()  # Nobody listens there for now.
    node_options = harness.NodeOptions(
        routes={"*": f"[127.0.0.1]:{port}"}, disk_reserve_bytes=RESERVE_BYTES, connections_per_destination_max=20)

    def on_a_small_disk() -> str:
        with harness.Node(node_options) as node:
            text = node.config.read_text()
            cases.expect(" body_memtable_bytes: 67108864" in text, "the harness has other memory settings")
            node.config.write_text(text.replace(" body_memtable_bytes: 67108864", ""))
            with small_disk(node.data) as kind:
                try:
                    node.start()
                    return room_returns(node, kind, port)
                finally:
                    node.kill()

    counter.run("a disk full of mail takes as much again once that has left", on_a_small_disk)
    for mebibytes in (256, 2048, 30720):
        counter.run(f"the default reserve lets an empty disk of {mebibytes} MiB relay mail",
                    default_reserve_follows_the_disk, mebibytes << 20)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
