"""The sample RELEASE-kept: three nodes, of which the first has kept its old store after a rebuild.

The other two were restored from images, so that store and its export have the only copy of some mail.
"""

import contextlib
import dataclasses
import pathlib
import shutil
import tempfile
import time
from collections.abc import Iterator

import damage_world
import harness
import level_5
import rebuilds
import released
import sample
import sink
import statements
from cases import expect, expect_equal, wait_until
from rebuilds import SECONDS

PORT = 2543
STORE = "kept-before-rebuild-1"
SHARED, ONLY_THERE = 2, 3  # Numbers of messages.


@contextlib.contextmanager
def _prepared() -> Iterator[damage_world.World]:
    options = harness.NodeOptions(routes={"*": f"[127.0.0.1]:{PORT}"}, environment={"HOLDFAST_SUPERVISED": "1"})
    with sink.Sink(port=PORT) as receiver, level_5.FixedCluster(3, options, sample.CLUSTER_ID) as cluster:
        yield damage_world.World(cluster.nodes, receiver)


def _copy(node: harness.Node, place: pathlib.Path) -> None:
    shutil.copytree(node.data, place, ignore=shutil.ignore_patterns(node.socket.name))


def _kill(world: damage_world.World) -> None:
    for node in world.nodes:
        node.kill()


def make(release: str) -> None:
    """With the programs that HOLDFAST_BIN names."""
    with _prepared() as world, tempfile.TemporaryDirectory() as name:
        first, second, third = world.nodes
        world.start()
        first.cli("destination", "pause", damage_world.DESTINATION, "--for", "12h", "--reason", "sample")
        world.send(SHARED)
        _kill(world)
        for node in (second, third):
            _copy(node, node.directory / "image")
        world.start()
        world.send(ONLY_THERE)
        _kill(world)
        (first.data / "amnesiac").write_text("for a sample")
        for node in (second, third):
            shutil.rmtree(node.data)
            (node.directory / "image").rename(node.data)
            node.spawn()
        wait_until(second.ready, SECONDS, second.log_tail)
        rebuilds.wait_rebuilt(first, second, 1)
        statements.wait_for(second, "old_store")
        _kill(world)
        expect_equal(len(list(first.data.glob(f"{STORE}/unconfirmed/messages/*.eml"))), ONLY_THERE, "exported messages")
        for number, node in enumerate(world.nodes, 1):
            _copy(node, pathlib.Path(name, f"node{number}"))
        made = sample.Sample(release, time.time(), 3, [], [], [], released.RELEASES[release].level)
        sample.write(f"{release}-kept", dataclasses.replace(made, level_6={"sent": world.sent}), pathlib.Path(name))


@contextlib.contextmanager
def opened(name: str, later_seconds: float) -> Iterator[damage_world.World]:
    old = sample.read(name)
    with sample.clock_at(old.made + later_seconds), _prepared() as world:
        for number, node in enumerate(world.nodes, 1):
            sample.unpack(name, f"node{number}", node.data)
        world.sent = old.level_6["sent"]
        world.start()
        yield world


def the_kept_store_is_reported_and_its_mail_is_delivered(world: damage_world.World) -> None:
    first = world.nodes[0]
    concern = statements.wait_for(world.nodes[1], "old_store")
    expect(f"(messages: {ONLY_THERE}," in concern["text"], concern["text"])
    statements.paste(first, concern)
    wait_until(lambda: first.queue()["held_messages"] == ONLY_THERE, SECONDS, lambda: f"held: {first.queue()}")
    first.cli("queue", "release", "--all")
    world.deliver(first)


def the_kept_store_is_deleted_on_request(world: damage_world.World) -> None:
    first = world.nodes[0]
    expect((first.data / STORE / "store").is_dir(), "it is gone already")
    first.cli("node", "delete-store", STORE, "--reason", "imported")
    statements.wait_gone(world.nodes[1], "old_store")


CASES = (the_kept_store_is_reported_and_its_mail_is_delivered, the_kept_store_is_deleted_on_request)
