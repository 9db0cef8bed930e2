"""A small disk: it is filled with mail until the node refuses more, the mail leaves, and the node takes as much again.

The data directory is a file system of its own: an ext4 image on a loop device, or where that can't be had a tmpfs with
a limit. Both need the right to mount; without it the test fails and says so. Memory settings are the defaults.

  tests/e2e/cluster/space.py [--only NAME]
"""

import argparse
import asyncio
import base64
import contextlib
import itertools
import os
import pathlib
import random
import shutil
import subprocess
import sys
import tempfile
import threading

sys.path.insert(0, str(pathlib.Path(__file__).absolute().parents[3] / "ops" / "lib"))

import cases  # noqa: E402
import harness  # noqa: E402
import smtp_client  # noqa: E402

DISK_BYTES = 1 << 30
RESERVE_BYTES = 128 << 20
MESSAGE_BYTES = 200_000
# It does not compress.
BODY = base64.encodebytes(random.Random(1).randbytes(MESSAGE_BYTES // 78 * 57)).replace(b"\n", b"\r\n")
CONNECTIONS = 8
DESTINATION = "away.test"
AGAIN_SECONDS = 60.0  # The promise.
DELIVERY_SECONDS = 120.0
# Of what the disk took the first time: how much of it lies there twice when the node has to refuse, in the log and in
# tables, is a matter of moments.
AGAIN_PART = 0.5


def run(*command: str) -> str:
    """What went wrong; empty when nothing did."""
    prefix = [] if os.geteuid() == 0 else ["sudo", "-n"]
    done = subprocess.run([*prefix, *command], capture_output=True, text=True, check=False)
    return "" if done.returncode == 0 else f"{' '.join(command)}: {done.stderr.strip() or done.returncode}"


@contextlib.contextmanager
def small_disk(place: pathlib.Path):
    """A file system of DISK_BYTES at `place`, ours to write. Yields what it is."""
    place.mkdir()
    with tempfile.TemporaryDirectory(prefix="holdfast-disk-", dir="/tmp") as folder:
        image = pathlib.Path(folder) / "disk.img"
        with open(image, "wb") as file:
            file.truncate(DISK_BYTES)
        kind = "ext4 on a loop device"
        failed = run("mkfs.ext4", "-q", "-m", "0", str(image)) or run("mount", "-o", "loop", str(image), str(place))
        if failed:
            kind = f"tmpfs ({failed})"
            refused = run("mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES}", "tmpfs", str(place))
            cases.expect(not refused, f"no small file system can be mounted here: {failed}; {refused}")
        try:
            owned = run("chown", str(os.geteuid()), str(place))
            cases.expect(not owned, owned)
            yield kind
        finally:
            left = run("umount", str(place)) and run("umount", "--lazy", str(place))
            if left:
                print(left, flush=True)


class QuickSink:
    """Takes every message, counts them, and looks at no byte but the last ones: gigabytes come here."""

    def __init__(self, port: int):
        self.messages = 0
        self._port = port
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)

    def __enter__(self):
        self._thread.start()
        serving = asyncio.run_coroutine_threadsafe(
            asyncio.start_server(self._serve, "127.0.0.1", self._port, limit=1 << 20), self._loop)
        self._server = serving.result(30)
        return self

    def __exit__(self, *_):
        asyncio.run_coroutine_threadsafe(self._stop(), self._loop).result(30)
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()

    async def _stop(self):
        self._server.close()
        sessions = asyncio.all_tasks() - {asyncio.current_task()}
        for session in sessions:
            session.cancel()
        await asyncio.gather(*sessions, return_exceptions=True)

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter):
        writer.write(b"220 sink.test ESMTP\r\n")
        with contextlib.suppress(OSError, asyncio.IncompleteReadError):
            while line := await reader.readline():
                verb = line[:4].upper()
                if verb == b"EHLO":
                    writer.write(b"250-sink.test\r\n250-8BITMIME\r\n250 SIZE 10000000\r\n")
                elif verb == b"DATA":
                    writer.write(b"354 go on\r\n")
                    await self._content(reader)
                    self.messages += 1
                    writer.write(b"250 kept\r\n")
                elif verb == b"QUIT":
                    writer.write(b"221 bye\r\n")
                    break
                else:
                    writer.write(b"250 yes\r\n")
        writer.close()

    @staticmethod
    async def _content(reader: asyncio.StreamReader):
        tail = b""
        while not tail.endswith(b"\r\n.\r\n"):
            octets = await reader.read(1 << 18)
            if not octets:
                raise asyncio.IncompleteReadError(tail, None)
            tail = (tail + octets)[-5:]


def message(number: int) -> bytes:
    head = f"Subject: {number}\r\nMessage-ID: <{number}@full.test>\r\nDate: Mon, 1 Jan 2024 00:00:00 +0000\r\n\r\n"
    return head.encode() + BODY


def fill(node: harness.Node) -> int:
    """Sends until the node has no room. Returns how many messages it took."""
    taken = 0
    numbers = itertools.count()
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

    async def clients():
        await asyncio.gather(*(client() for _ in range(CONNECTIONS)))

    asyncio.run(clients())
    cases.expect(all(refusal.startswith("452") for refusal in refusals), f"refused with {refusals}")
    return taken


def takes_mail(node: harness.Node) -> bool:
    return node.http("/readyz")[0] == 200


def room_returns(node: harness.Node, kind: str, port: int) -> str:
    first = fill(node)
    cases.expect(first * MESSAGE_BYTES > DISK_BYTES // 8, f"only {first} messages were taken")
    used = shutil.disk_usage(node.data).used
    with QuickSink(port) as sink:
        node.cli("queue", "retry", "--destination", DESTINATION)
        cases.wait_until(node.queue_empty, DELIVERY_SECONDS, lambda: f"delivered: {sink.messages} of {first}")
    # Nobody sends, nobody restarts it.
    cases.wait_until(lambda: takes_mail(node), AGAIN_SECONDS, lambda: f"room: {node.http('/readyz')}")
    left = cases.wait_until(lambda: (now := shutil.disk_usage(node.data).used) < used // 4 and now, AGAIN_SECONDS,
                            lambda: f"space: {shutil.disk_usage(node.data).used} of {used} bytes still used")
    again = fill(node)
    cases.expect(again >= AGAIN_PART * first, f"{first} messages at first, then only {again}")
    cases.expect_equal(node.starts, 1, "starts")
    cases.expect("no_space" not in node.log_text(), "the disk was full")
    return (f"{kind}: {first} messages, {used / (first * MESSAGE_BYTES):.2f} times their bytes used; "
            f"{left >> 20} MiB once they had left; then {again}")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only")
    options = parser.parse_args()
    counter = cases.Cases(options.only)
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
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
