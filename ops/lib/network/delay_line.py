"""Delays the packets between the hosts of a netns.Links, on kernels without `netem`.

    with delay_line.between(links, (1, 2, 3), seconds=0.05):  # Each way.

The hosts reach each other through the hub, which passes their packets through a TUN device and a process of ours.
"""

import collections
import contextlib
import fcntl
import multiprocessing
import os
import pathlib
import select
import struct
import subprocess
import time
from collections.abc import Iterator, Sequence

import netns

TUNSETIFF = 0x400454CA
IFF_TUN_NO_PI = 0x1001
DEVICE = "delay0"
PACKET_BYTES_MAX = 1 << 16


def _forward(tun: int, seconds: float) -> None:
    held: collections.deque[tuple[float, bytes]] = collections.deque()
    while True:
        select.select([tun], [], [], max(0.0, held[0][0] - time.monotonic()) if held else None)
        with contextlib.suppress(BlockingIOError):
            while True:
                packet = os.read(tun, PACKET_BYTES_MAX)
                held.append((time.monotonic() + seconds, packet))
        while held and held[0][0] <= time.monotonic():
            os.write(tun, held.popleft()[1])


@contextlib.contextmanager
def between(links: netns.Links, numbers: Sequence[int], seconds: float) -> Iterator[None]:
    """Only inside netns.enter(), where the hub is in a network namespace of this process."""
    assert netns.inside()
    tun = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(tun, TUNSETIFF, struct.pack("16sH", DEVICE.encode(), IFF_TUN_NO_PI))
    for setting, value in (("ip_forward", 1), ("conf/all/rp_filter", 0), (f"conf/{DEVICE}/rp_filter", 0),
                           ("conf/hub/rp_filter", 0)):
        pathlib.Path("/proc/sys/net/ipv4", setting).write_text(str(value))
    rule = ("iif", "hub", "lookup", "100")
    routes = [(links.host(here).enter, links.host(there).address) for here in numbers for there in numbers
              if here != there]
    for command in (("link", "set", DEVICE, "txqueuelen", "10000", "up"), ("rule", "add", *rule),
                    ("route", "add", "default", "dev", DEVICE, "table", "100")):
        subprocess.run(["ip", *command], check=True)
    line = multiprocessing.Process(target=_forward, args=(tun, seconds), daemon=True)
    line.start()
    try:
        for enter, address in routes:
            subprocess.run([*enter, "ip", "route", "add", address, "via", netns.HUB], check=True)
        yield
    finally:
        for enter, address in routes:
            subprocess.run([*enter, "ip", "route", "del", address], check=False)
        subprocess.run(["ip", "rule", "del", *rule], check=False)
        line.kill()
        line.join()
        os.close(tun)
