"""The sample RELEASE-ports: a node that `setup` has installed, and has given another port while it was stopped.

So it has `node.services` beside its node file, and `member.pending`. The ports need sample.enter_network().
"""

import contextlib
import pathlib
import shutil
import socket
import tempfile
import time
from collections.abc import Iterator

import harness
import released
import sample
from cases import HANG_SECONDS, expect, wait_until

OLD_PORT, NEW_PORT = 2541, 2542
FILES = ("node.textproto", "node.services", "policy.textproto", "secrets.key")
DIRECTORY = "@DIRECTORY@"  # In the archive's node file.


def _setup(node: harness.Node, *options: str) -> None:
    node.cli("setup", "--yes", "--directory", str(node.directory), *options, timeout=HANG_SECONDS)


@contextlib.contextmanager
def _machine() -> Iterator[harness.Node]:
    with harness.Node(harness.NodeOptions()) as node:
        node.smtp_port, node.http_port = NEW_PORT, 7080
        node.config.unlink()
        (node.directory / "policy.textproto").unlink()
        yield node


def make(release: str) -> None:
    """With the programs that HOLDFAST_BIN names."""
    with _machine() as node, tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        _setup(node, "--role", "smarthost", "--hostname", "relay.test", "--postmaster", "ops@example.org",
               "--listen", f"127.0.0.1:{OLD_PORT}", "--data", str(node.data))
        text = node.config.read_text().replace('user: "holdfast"\n', "")
        node.config.write_text(f"{text}{node.options.overload}storage {{ disk_reserve_bytes: {16 << 20} }}\n")
        node.start()
        _setup(node, "--dkim", "example.com")
        wait_until((node.data / "member").exists, HANG_SECONDS, "the cluster has the ports")
        node.terminate()
        _setup(node, "--listen", f"127.0.0.1:{NEW_PORT}")
        expect((node.data / "member.pending").exists(), "no ports are pending")
        shutil.copytree(node.data, folder / "node1", ignore=shutil.ignore_patterns(node.socket.name))
        (folder / sample.FILES).mkdir()
        node.config.write_text(node.config.read_text().replace(str(node.directory), DIRECTORY))
        for file in FILES:
            shutil.copy(node.directory / file, folder / sample.FILES)
        made = sample.Sample(release, time.time(), 1, [], [], [], released.RELEASES[release].level)
        sample.write(f"{release}-ports", made, folder)


@contextlib.contextmanager
def opened(name: str, later_seconds: float) -> Iterator[tuple[harness.Node, str]]:
    with sample.clock_at(sample.read(name).made + later_seconds), _machine() as node:
        sample.unpack(name, sample.FILES, node.directory)
        sample.unpack(name, "node1", node.data)
        node.config.write_text(node.config.read_text().replace(DIRECTORY, str(node.directory)))
        yield node, name


def setup_finds_its_key_in_the_stopped_node(world: tuple[harness.Node, str]) -> None:
    _setup(world[0], "--dkim", "example.com")


def the_pending_port_replaces_the_old_one(world: tuple[harness.Node, str]) -> None:
    node = world[0]
    node.start()
    socket.create_connection(("127.0.0.1", NEW_PORT), HANG_SECONDS).close()
    wait_until(lambda: not (node.data / "member.pending").exists(), HANG_SECONDS, "the cluster has the port")
    exported = node.cli("export").stdout
    expect(f':{NEW_PORT}"' in exported and f':{OLD_PORT}"' not in exported, exported)


def the_copy_gives_an_empty_node_its_port(world: tuple[harness.Node, str]) -> None:
    node, name = world
    node.kill()
    shutil.rmtree(node.data)
    sample.unpack(name, sample.FILES, node.directory / "original")
    shutil.copy(node.directory / "original/node.services", node.directory)
    node.start()
    socket.create_connection(("127.0.0.1", NEW_PORT), HANG_SECONDS).close()


CASES = (setup_finds_its_key_in_the_stopped_node, the_pending_port_replaces_the_old_one,
         the_copy_gives_an_empty_node_its_port)
