"""Nodes on small file systems, which another program can fill."""

import contextlib
import os
import shutil

import bulk_world
import cases
import disks


class World(bulk_world.World):
    def _start_nodes(self, stack):
        self._mounts = stack
        super()._start_nodes(stack)

    def add_api(self, node):
        super().add_api(node)
        self._mounts.enter_context(disks.small_disk(node.data))
        self._mounts.callback(lambda: node in self.running() and node.kill())


def fill_disk(node, left):
    with open(node.data / "filler", "wb") as file, contextlib.suppress(OSError):
        os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(node.data).free - left)


@contextlib.contextmanager
def filled(nodes, left=disks.RESERVE_BYTES * 3 // 4):
    try:
        for node in nodes:
            fill_disk(node, left)
        cases.wait_until(lambda: not any(node.ready() for node in nodes), bulk_world.SECONDS, "the disks are full")
        yield
    finally:
        for node in nodes:
            (node.data / "filler").unlink()
    cases.wait_until(lambda: all(node.ready() for node in nodes), bulk_world.SECONDS, "mail is accepted again")
