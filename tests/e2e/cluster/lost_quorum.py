"""What running nodes say when members are out: the cause, whether mail has stopped, and a runbook that works."""

import contextlib
import json
import pathlib
import shutil
import sys
import tempfile

import grpc

import bench_links
import cases
import chaos_world
import harness
import membership
import netns
import rebuilds
import statements
import tools
from cases import expect, expect_equal, wait_until
from rebuilds import SECONDS

RUNBOOK = "docs/runbooks/lost-majority.md"


@contextlib.contextmanager
def three_nodes(links):
    options = harness.NodeOptions(routes={"*": f"[{netns.HUB}]:25"}, retry_waits=("1h",), expiry="5d",
                                  policy_extra=f'trusted_networks: "{netns.HUB}" postmaster_address: "admin@back.test"',
                                  environment={"HOLDFAST_SUPERVISED": "1"}, steady_leaders=False)
    links.heal()
    with tempfile.TemporaryDirectory() as folder, \
            chaos_world.Cluster(3, options, links, pathlib.Path(folder)) as cluster:
        cluster.start()
        yield cluster


def ask(node, command):
    return json.loads(node.cli("--output", "json", command, check=False).stdout)


def send(node, name, size):
    content = bench_links.incompressible(name, size)
    wait_until(lambda: bench_links.offer(node, content).reply.startswith("250"), SECONDS, f"250 for {name}")


def wipe(node):
    node.kill()
    shutil.rmtree(node.data, ignore_errors=True)  # A mount point stays.
    node.spawn()


def wait_one_advice(node):
    def is_given():
        overview = ask(node, "overview")
        return (overview["headline"].startswith(("No quorum", "Mail has stopped"))
                and overview["concerns"] and RUNBOOK in overview["concerns"][0]["text"] and overview["concerns"])
    concerns = wait_until(is_given, SECONDS, lambda: node.cli("overview", check=False).stdout, 0.3)
    expect_equal(concerns[0]["kind"], "no_quorum", "the first concern")
    for one in concerns:
        expect(one["kind"] != "rebuilding" or (not one["advice"] and "for a quorum" in one["text"]), f"{one}")
        expect("replace" not in one["advice"] + one["command"], f"{one}")
    wait_until(lambda: RUNBOOK in str(ask(node, "status")["warnings"]), SECONDS, "the runbook in `status`", 0.3)
    return concerns[0]["text"]


def a_silent_node_is_shown_with_the_error_of_its_connection(links):
    with three_nodes(links) as cluster:
        first, second, _ = cluster.nodes

        def wait_shown(error):
            return wait_until(lambda: error in str(ask(first, "status")["warnings"]) and [
                one["text"] for one in statements.of_kind(first, "node_silent") if error in one["text"]],
                SECONDS, lambda: f"{error} in {statements.concerns(first)}", 0.3)[0]
        second.kill()
        wait_shown("Connection refused")
        certificate, authority = cluster.directory / "tls2/node2.pem", cluster.directory / "ca"
        valid = shutil.copy(certificate, cluster.directory)
        tools.must("openssl", "x509", "-x509toreq", "-in", valid, "-key", str(certificate.with_suffix(".key")),
                   "-copy_extensions", "copy", "-out", f"{valid}.csr")
        tools.must("openssl", "x509", "-req", "-in", f"{valid}.csr", "-copy_extensions", "copy", "-days", "0",
                   "-CA", f"{authority}/ca.pem", "-CAkey", f"{authority}/ca.key", "-out", str(certificate))
        second.spawn()
        text = wait_shown("certificate has expired")
        expect_equal(statements.of_kind(first, "no_quorum"), [], "two of three nodes")
        second.kill()
        shutil.copy(valid, certificate)
        second.start()
        wait_until(lambda: not cluster.status(first)["nodes"][1]["connection_error"], SECONDS, "the error ends")
        return text


def a_working_node_is_replaced_before_a_dead_one_only_by_force(links):
    with three_nodes(links) as cluster:
        first, _, third = cluster.nodes
        third.kill()
        statements.wait_for(first, "node_silent")
        cluster.settle()
        cluster.add(4).spawn()
        join = ("cluster", "join", "--node", "4", "--peer-address", cluster.address(4), "--replaces", "2",
                "--timeout", str(SECONDS))
        replace = ("cluster", "replace", "--node", "2", "--new-node", links.host(4).address, "--config",
                   str(first.config), "--ca", f"{cluster.directory}/ca", "--out", str(cluster.directory))
        for command in (join, replace):
            refused = first.cli(*command, check=False, timeout=2 * SECONDS)
            expect(refused.returncode == 1
                   and "node 2 (node2.test) works, but node 3 (node3.test) does not" in refused.stderr, f"{refused}")
        expect_equal(list(cluster.directory.glob("*.bundle")), [], "bundles")
        first.cli(*join, "--force", timeout=2 * SECONDS)
        expect_equal([int(one["node_id"]) for one in cluster.status(first)["nodes"]], [1, 3, 4], "the members, at once")
        return refused.stderr.strip()


def a_second_disk_is_lost_when_a_rebuild_begins(links):
    with three_nodes(links) as cluster:
        first, second, third = cluster.nodes
        send(first, "queued", 5000)
        cluster.settle()
        wipe(second)
        wait_until(lambda: cluster.status(third)["nodes"][1]["rebuild_steps_left"], SECONDS, second.log_tail)
        wipe(first)
        text = wait_one_advice(third)
        for node in cluster.nodes:
            node.kill()
        recovered = membership.recover(third, "--accept-loss", typed=f"{chaos_world.CLUSTER_ID}\n")
        expect_equal(recovered.returncode, 0, recovered.stdout + recovered.stderr)
        third.start()
        statements.wait_gone(third, "no_quorum")
        expect(third.queue()["messages"] > 0, "the queue is lost")
        send(third, "later", 5000)
        return text


def a_node_dies_while_another_copies_its_store(links):
    with three_nodes(links) as cluster:
        first, second, third = cluster.nodes
        for number in range(24):
            send(cluster.nodes[number % 3], f"queued{number}", 200_000)
        for number in (1, 3):
            links.slow(number, 1500)
        wipe(second)
        wait_until(lambda: rebuilds.supervise(second) or second.http("/readyz")[0] == 200, SECONDS, second.log_tail)
        third.kill()
        text = wait_one_advice(first)
        wait_one_advice(second)

        def is_truthful():
            """A group in which node 2 already votes still has a quorum."""
            is_led = any(one["leading"] for node in (first, second) for one in ask(node, "status")["groups"][1:])
            return second.http("/readyz")[0] == (200 if is_led else 503)
        wait_until(is_truthful, SECONDS, lambda: f"/readyz of node 2: {second.http('/readyz')}", 0.3)
        readiness = second.http("/readyz")[0]
        links.heal()
        third.spawn()
        rebuilds.wait_rebuilt(second, first, 1)
        statements.wait_gone(first, "no_quorum")
        return f"/readyz {readiness}; {text}"


def a_learner_is_not_ready_without_a_quorum(links):
    with three_nodes(links) as cluster:
        first, second, third = cluster.nodes
        learner, address = cluster.add(4), cluster.address(4).encode()
        # ClusterJoinRequest { node_id: 4 address: ... reason: "test" odd_voters: true }, so it stays a learner.
        request = b"\x08\x04\x12%c%s\x22\x04test\x28\x01" % (len(address), address)
        with grpc.insecure_channel(f"unix:{second.socket}") as channel:
            channel.unary_unary("/holdfast.admin.Admin/ClusterJoin")(request, timeout=SECONDS)
        expect_equal(cluster.status(second)["nodes"][-1]["address"], address.decode(), "the last member, at once")
        learner.start()
        send(learner, "queued", 5000)
        for node in (second, third):
            node.kill()
        wait_until(lambda: learner.http("/readyz")[0] == 503, SECONDS, "the learner is not ready")
        wait_one_advice(learner)
        second.start()
        send(learner, "later", 5000)
        statements.wait_gone(first, "no_quorum")


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    with netns.Links() as links:
        for case in (a_silent_node_is_shown_with_the_error_of_its_connection,
                     a_working_node_is_replaced_before_a_dead_one_only_by_force,
                     a_second_disk_is_lost_when_a_rebuild_begins, a_node_dies_while_another_copies_its_store,
                     a_learner_is_not_ready_without_a_quorum):
            counter.run(case.__name__.replace("_", " "), case, links)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
