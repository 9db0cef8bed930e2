"""A small file system, incompressible messages to fill it, and a fast receiver to drain it."""

import asyncio
import base64
import contextlib
import os
import pathlib
import random
import subprocess
import tempfile
import threading

import cases

DISK_BYTES = 1 << 30
RESERVE_BYTES = 128 << 20
MESSAGE_BYTES = 200_000
# It does not compress.
BODY = base64.encodebytes(random.Random(1).randbytes(MESSAGE_BYTES // 78 * 57)).replace(b"\n", b"\r\n")
DESTINATION = "away.test"


def run(*command: str) -> str:
    """What went wrong; empty when nothing did."""
    prefix = [] if os.geteuid() == 0 else ["sudo", "-n"]
    done = subprocess.run([*prefix, *command], capture_output=True, text=True, check=False)
    return "" if done.returncode == 0 else f"{' '.join(command)}: {done.stderr.strip() or done.returncode}"


@contextlib.contextmanager
def small_disk(place: pathlib.Path, size: int = DISK_BYTES):
    """A file system of `size` bytes at `place`, ours to write. Yields what it is."""
    place.mkdir()
    with tempfile.TemporaryDirectory(prefix="holdfast-disk-", dir="/tmp") as folder:
        image = pathlib.Path(folder) / "disk.img"
        with open(image, "wb") as file:
            file.truncate(size)
        kind = "ext4 on a loop device"
        failed = run("mkfs.ext4", "-q", "-m", "0", str(image)) or run("mount", "-o", "loop", str(image), str(place))
        if failed:
            kind = f"tmpfs ({failed})"
            refused = run("mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", str(place))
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
