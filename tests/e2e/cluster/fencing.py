"""No node accepts or delivers mail on outdated knowledge: after a recovery, behind a broken link, or after an absence.

  ops/dev run tests/e2e/cluster/fencing.py [--only NAME]
"""

import collections
import contextlib
import signal
import smtplib
import subprocess
import sys

import cases
import cluster as cluster_module
import cluster_world
import harness
import plain_mail
import proxy
import sink as sink_module
import statements
from cases import Tier, expect, expect_equal, wait_until
from membership import recover

SECONDS = 60
RUNBOOK = harness.ROOT / "docs/runbooks/lost-majority.md"
CLIENT = "127.0.0.9"
OWN_NETWORK = 'trusted_networks: "127.0.0.1/32"\n'
WITH_CLIENT = OWN_NETWORK + f'trusted_networks: "{CLIENT}/32"\n'


@contextlib.contextmanager
def three_nodes(store_only=False):
    with proxy.Network() as network, sink_module.Sink(sink_module.SinkOptions(keep_content=False)) as sink:
        options = harness.NodeOptions(routes={"*": f"[127.0.0.1]:{sink.port}"}, policy_extra=WITH_CLIENT,
                                      steady_leaders=False)
        with cluster_module.Cluster(3, options, via=network.via) as cluster:
            world = cluster_world.World(cluster, sink)
            world.network = network
            if store_only:
                world.node(3).config.write_text(world.node(3).config.read_text() + "store_only: true\n")
            for node in cluster.nodes:
                node.spawn()
            for node in cluster.nodes[:2 if store_only else 3]:
                wait_until(node.ready, SECONDS, node.log_tail)
            try:
                yield world
            except cases.CaseFailed:
                cluster.print_logs()
                raise


def relay_reply(node):
    """The code with which the node answers the client's MAIL or RCPT; 0 if it does not listen."""
    try:
        with smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", SECONDS, (CLIENT, 0)) as client:
            client.ehlo()
            code = client.mail("a@client.test")[0]
            return client.rcpt("b@far.test")[0] if code == 250 else code
    except smtplib.SMTPResponseException as refusal:
        return refusal.smtp_code
    except OSError:
        return 0


def distrust_client(node):
    policy = harness.policy_text(node.options).replace(WITH_CLIENT, OWN_NETWORK)
    wait_until(lambda: node.cli("policy", "apply", "-", input_text=policy, check=False).returncode == 0, SECONDS,
               "the policy is applied", poll=0.5)


def expect_no_relaying(node):
    """Until its refusal is final."""
    def is_final():
        code = relay_reply(node)
        expect(code != 250, "the node relays for a client that the policy has dropped")
        return code >= 500
    wait_until(is_final, SECONDS, node.log_tail, poll=0.005)


def send(node, prefix, count):
    identities = [f"{prefix}-{number}" for number in range(count)]
    for identity in identities:
        plain_mail.send(node, "user@far.test", identity)
    return identities


def copies(world):
    return collections.Counter(copy.id for copy in world.sink.account_parts()[0])


def wait_delivered_once(world, node, identities):
    wait_until(lambda: node.cli("queue", "retry", "--all", check=False) and node.queue_empty(), SECONDS,
               lambda: f"an empty queue: {node.queue()}", poll=0.5)
    expect_equal(copies(world), collections.Counter(identities), "the copies of each message")


def salvage(world, number):
    node = world.node(number)
    node.terminate()
    subprocess.run([harness.find_binary("node/holdfastd"), "salvage", "--config", node.config, "--into",
                    world.node(1).directory / f"node{number}-mail"], check=True, capture_output=True)


def follow_runbook(world, node, words, code=0):
    """Runs the runbook's commands that contain `words` against the node."""
    script = next(block for block in RUNBOOK.read_text().split("```")[1::2] if words in block)
    script = script.replace("/srv/", f"{world.node(1).directory}/")
    script = script.replace("holdfast ", f"{harness.find_binary('ops/cli/holdfast')} --socket {node.socket} ")
    run = subprocess.run(["bash", "-ec", script], stdin=subprocess.DEVNULL, capture_output=True, text=True)
    expect_equal(run.returncode, code, f"{script}\n{run.stdout}{run.stderr}")


def expect_fenced(node):
    wait_until(lambda: "the cluster was recovered on node 3" in node.http("/readyz")[1], SECONDS, node.log_tail)
    node.wait_admin_service()
    expect_equal(relay_reply(node), 451, "the reply of an old node")
    expect("holdfastd salvage" in statements.wait_for(node, "cluster_split")["text"], "the problem names salvage")
    expect("starts no attempt" in node.cli("explain", "user@far.test", check=False).stdout, "explain names the cause")


def start_old_nodes(world):
    """They elect leaders, and have mail that is due."""
    for number in (1, 2):
        world.node(number).spawn()
    for number in (1, 2):
        expect_fenced(world.node(number))
    wait_until(lambda: world.node(1).cli("queue", "retry", "--all", check=False).returncode == 0, SECONDS,
               "the old nodes have a quorum")


def split(world):
    """Node 3 is recovered, and delivers 30 messages that the old nodes have too. Each side has five more."""
    world.sink.refuse("far.test", "451 4.3.0 not yet")
    shared = [identity for number in (1, 2, 3) for identity in send(world.node(number), f"shared{number}", 10)]
    wait_until(lambda: world.node(3).queue()["messages"] == 30, SECONDS, "node 3 has the mail")
    world.node(3).terminate()
    only_old = send(world.node(1), "old", 5)
    for number in (1, 2):
        world.node(number).kill()
    done = recover(world.node(3), "--accept-loss", typed="trial\n")
    expect(done.returncode == 0 and "empty" not in done.stdout, done.stdout + done.stderr)
    world.sink.refuse("far.test", None)
    world.node(3).start()
    wait_delivered_once(world, world.node(3), shared)
    # Node 2 can learn of the recovery only from node 1.
    world.network.block(2, 3)
    start_old_nodes(world)
    expect("holdfastd salvage" in statements.wait_for(world.node(3), "cluster_split")["text"], "it names salvage")
    expect(world.node(3).ready(), "the recovered node continues")
    expect(all(world.node(number).cli("doctor", check=False).returncode != 0 for number in (1, 3)), "doctor fails")
    expect("empty directory" not in world.node(1).said(), "no advice to erase the store")
    return shared, only_old


def the_recovered_side_is_kept():
    with three_nodes() as world:
        shared, only_old = split(world)
        world.network.cut(3)
        for number in (1, 2):
            world.node(number).kill()
        start_old_nodes(world)
        new = send(world.node(3), "new", 5)
        wait_delivered_once(world, world.node(3), shared + new)
        for number in (1, 2):
            salvage(world, number)
            expect(" event=attempt " not in world.node(number).said(), "an old node has attempted mail")
        follow_runbook(world, world.node(3), "old nodes returned")
        wait_delivered_once(world, world.node(3), shared + new + only_old)


def the_old_side_is_kept():
    with three_nodes() as world:
        shared, only_old = split(world)
        # The old side has never had these.
        shared += send(world.node(3), "delivered", 2)
        wait_delivered_once(world, world.node(3), shared)
        world.sink.refuse("far.test", "451 4.3.0 not yet")
        new = send(world.node(3), "new", 5)
        salvage(world, 3)
        world.sink.refuse("far.test", None)
        old = world.node(1)
        follow_runbook(world, old, "finished by node 3", code=123)  # xargs passes on the errors for two IDs.
        expect_equal(copies(world), collections.Counter(shared), "the copies while the old side is fenced")
        follow_runbook(world, old, "keeping the old side")
        for number in (1, 2):
            wait_until(world.node(number).ready, SECONDS, world.node(number).log_tail)
        follow_runbook(world, old, '"recovered side"')
        wait_delivered_once(world, old, shared + new + only_old)
        statements.wait_gone(old, "cluster_split", SECONDS)


def cut_node_1_from_the_control_leader(world):
    world.cluster.transfer(0, 2)
    world.network.block(1, 2)
    world.network.block(2, 1)


def both_sites_follow_the_policy_while_their_link_is_cut():
    with three_nodes(store_only=True) as world:
        first, second = world.node(1), world.node(2)
        expect_equal(relay_reply(first), 250, "the reply to a trusted client")
        # As after a restart of node 1, the other site leads everything.
        first.cli("node", "drain")
        cut_node_1_from_the_control_leader(world)
        first.cli("node", "undrain")
        distrust_client(second)
        wait_until(lambda: relay_reply(first) >= 500, SECONDS, first.log_tail)
        statements.wait_for(first, "link_broken")
        wait_until(lambda: world.cluster.all_led(first), SECONDS, lambda: f"leaders: {world.cluster.led(first)}")
        first.cli("destination", "pause", "paused.test", "--for", "1h", "--reason", "a test")
        statements.wait_for(second, "operator_pause")
        wait_until(first.ready, SECONDS, first.log_tail)
        sent = send(first, "first", 5) + send(second, "second", 5)
        wait_until(lambda: copies(world) == collections.Counter(sent), SECONDS, "the mail of both sites arrives")
        expect_equal(statements.of_kind(first, "no_leader"), [], "problems about leaders")
        world.network.heal()
        wait_until(lambda: world.cluster.control_leader() in (1, 2), SECONDS, "a site leads the control group again")


def a_node_without_the_control_log_steps_back():
    with three_nodes() as world:
        world.node(3).cli("node", "drain")
        world.cluster.transfer(1, 1)
        cut_node_1_from_the_control_leader(world)
        wait_until(lambda: "may be out of date" in world.node(1).http("/readyz")[1], SECONDS, world.node(1).log_tail)
        expect_equal(relay_reply(world.node(1)), 451, "the reply of the outdated node")
        expect_equal(relay_reply(world.node(2)), 250, "the reply of the control group's leader")
        world.node(3).cli("node", "undrain")
        wait_until(world.node(1).ready, SECONDS, world.node(1).log_tail)


def a_returning_node_catches_up_first():
    with three_nodes() as world:
        absent = world.node(3)
        for leave, come_back in ((absent.kill, absent.spawn), (lambda: absent.process.send_signal(signal.SIGSTOP),
                                                               lambda: absent.process.send_signal(signal.SIGCONT))):
            wait_until(lambda: relay_reply(absent) == 250, SECONDS, absent.log_tail)
            leave()
            statements.wait_for(world.node(1), "node_silent")
            distrust_client(world.node(1))
            come_back()
            expect_no_relaying(absent)
            statements.wait_gone(world.node(1), "node_silent")
            world.node(1).apply_policy()


def main():
    counter = cases.from_arguments(__doc__)
    counter.run("the recovered side is kept", the_recovered_side_is_kept)
    counter.run("the old side is kept", the_old_side_is_kept)
    counter.run("both sites follow the policy while their link is cut",
                both_sites_follow_the_policy_while_their_link_is_cut)
    counter.run("a returning node catches up first", a_returning_node_catches_up_first)
    counter.run("a node without the control log steps back", a_node_without_the_control_log_steps_back, tier=Tier.ALL)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
