"""A node shows a change as soon as it has answered it. So no read here is repeated or delayed."""

import importlib
import json
import pathlib
import sys
import tempfile

import grpc

import admin_protos
import bulk_world
import cases
import cluster as cluster_module
import harness
import mailings
from cases import expect, expect_equal
from faulty_cluster import FaultyCluster, SlowSyncs

SYNC_SECONDS = 5


def a_follower_with_a_slow_disk() -> None:
    with FaultyCluster(3, harness.NodeOptions()) as cluster:
        cluster.start()
        number = cluster.control_leader() % 3 + 1
        node = cluster.nodes[number - 1]
        before = node.metric("holdfast_policy_version")
        with SlowSyncs(cluster.faults[number], SYNC_SECONDS):
            node.apply_policy(expiry="11m")
            expect_equal(node.metric("holdfast_policy_version"), before + 1, "the policy's version")


def the_dashboard() -> None:
    with bulk_world.World() as world:
        def states() -> list[str]:
            return [one["state"] for one in json.loads(world.node.http("/overview.json")[1])["mailings"]]

        expect_equal(states(), [], "mailings at first")
        sent = mailings.send(world, mailings.list_of(["a@people.test"]), "later", "--at", "2h",
                             "--user", bulk_world.USER)
        expect_equal(states(), ["scheduled"], "after a command")
        paused = world.request("POST", f"/v1/mailings/{sent['mailing']['id']}/pause", {})
        expect(paused.status == 200, f"{paused}")
        expect_equal(states(), ["paused"], "after a request to the HTTP API")


def a_peer_address() -> None:
    with tempfile.TemporaryDirectory() as folder, cluster_module.Cluster(3, harness.NodeOptions()) as cluster:
        admin_protos.generate(pathlib.Path(folder))
        messages, stubs = (importlib.import_module(f"proto.members_{name}") for name in ("pb2", "pb2_grpc"))
        cluster.start()
        leader = cluster.control_leader()
        node, moved = cluster.nodes[leader - 1], leader % 3 + 1
        with grpc.insecure_channel(f"unix:{node.socket}") as channel:
            for revision in (1, 2, 3):
                address = f"127.0.0.1:{harness.free_port()}"
                settings = {"node_id": moved, "revision": revision, "peer_address": address}
                stubs.MembersStub(channel).MemberSet(messages.MemberSetRequest(settings=[settings]))
                expect_equal(cluster.status(node)["nodes"][moved - 1]["address"], address, "the address")


if __name__ == "__main__":
    sys.exit(cases.main(__doc__, [(case.__name__.replace("_", " "), case) for case in (
        a_follower_with_a_slow_disk, the_dashboard, a_peer_address)]))
