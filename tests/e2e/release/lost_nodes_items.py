"""Dead letters, certificates and accounts through node replacement, `cluster recover` and a restore."""

import contextlib
import pathlib
import sys
import tempfile

import cases
import cluster as cluster_module
import dns_responder
import harness
import membership
import pebble
import sink
import stored_items
import tools
import upgrades
from cases import expect, expect_equal, wait_until
from cluster import host_name
from stored_items import SECONDS, SHARED

STAGES = ("replace", "recover", "grow", "restore")
POSTMASTER = "operator@outside.test"
POLICY = f'postmaster_address: "{POSTMASTER}" dead_letters {{ digest_delay: "1s" digest_interval: "1s" }}'


class Trial:
    """Node N answers ACME challenges on 127.0.0.N."""

    def __init__(self, stack):
        self.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.sink = stack.enter_context(sink.Sink())
        self.zone, self.challenge_port = {}, harness.free_port()
        dns = f"127.0.0.1:{stack.enter_context(dns_responder.Responder(self.zone)).port}"
        ca = stack.enter_context(pebble.Pebble(self.folder, self.challenge_port, dns))
        tools.create_secrets_key(self.folder / "secrets.key")
        self.options = harness.NodeOptions(
            routes={"*": f"[127.0.0.1]:{self.sink.port}"}, policy_extra=POLICY, environment={"no_proxy": "*"},
            node_extra=f'secrets_key_file: "{self.folder}/secrets.key" tls {{ stored: true }}\n'
                       f'resolver {{ forwarders: "{dns}" }}\n', steady_leaders=False)
        self.cluster = stack.enter_context(cluster_module.Cluster(3, self.options))
        for number, node in enumerate(self.cluster.nodes, 1):
            self.publish(node, number)
        self.cluster.start()
        node = self.node = self.cluster.nodes[0]
        self.certificates = stored_items.Certificates(node, ca, self.folder)
        self.accounts = {stage: stored_items.Account(node, stage) for stage in STAGES}
        self.letters = {stage: [stored_items.DeadLetter(node, self.sink, f"{stage}-{kind}", kind)
                                for kind in ("unreported", "removed")] for stage in STAGES}

    def publish(self, node, number):
        """The shared name also leads to this node from now on."""
        address = f"127.0.0.{number}"
        node.config.write_text(f'{node.config.read_text()}acme_addresses: "{address}:{self.challenge_port}"\n')
        self.zone[SHARED] = self.zone[host_name(number)] = dns_responder.Answer(((dns_responder.A, address),))

    def join(self, number, *flags):
        new = self.cluster.add(number)
        self.publish(new, number)
        new.spawn()
        self.node.cli("cluster", "join", "--node", str(number), "--address", membership.address(self, number), *flags,
                      "--reason", "test", "--timeout", str(SECONDS), timeout=2 * SECONDS)
        wait_until(new.ready, SECONDS, new.log_tail)
        self.node = new

    def verify(self, stage, number, members):
        node = self.node
        self.accounts[stage].verify(node, same_cluster=stage != "restore")
        self.certificates.verify(node, host_name(number))
        self.certificates.renew(node)
        expect_equal({one["name"]: one["state"] for one in node.cli_json("acme", "status", "--wait", "50s")["names"]},
                     dict.fromkeys([SHARED, *map(host_name, members)], "VALID"), "the names that ACME renews")
        new = stored_items.DeadLetter(node, self.sink, f"after-{stage}")
        wait_until(lambda: any(POSTMASTER in one.recipients and new.queue_id.encode() in one.content
                               for one in self.sink.records()), SECONDS, "a digest names the new dead letter")
        for letter in (new, *self.letters.pop(stage, [])):
            letter.redeliver(node)
        wait_until(lambda: node.metric("holdfast_unreported_recipients") == len(self.letters), SECONDS,
                   "the metric counts the remaining dead letters", poll=0.5)

    def replace(self):
        self.cluster.nodes[1].kill()
        wait_until(lambda: all(int(one["leader_node_id"]) in (1, 3) for one in self.cluster.status()["groups"]),
                   SECONDS, "new leaders", poll=0.2)
        self.join(4, "--replaces", "2")
        self.verify("replace", 4, members=(1, 3, 4))

    def recover(self):
        """From the node that joined last, which has received everything from its peers."""
        wait_until(lambda: not upgrades.behind(self.cluster), SECONDS, "no replica is behind", poll=0.3)
        for node in self.cluster.running():
            node.kill()
        run = membership.recover(self.node, "--accept-loss", typed="trial\n")
        expect(run.returncode == 0, str(run))
        self.node.start()
        self.node.wait_admin_service()
        self.verify("recover", 4, members=(4,))

    def grow(self):
        self.cluster.first = (4,)
        self.join(5)
        self.verify("grow", 5, members=(4, 5))

    def restore(self):
        """To three new nodes. A backup has no mail."""
        self.node.cli("backup", str(self.folder / "backup"))
        for node in self.cluster.running():
            node.kill()
        empty = harness.NodeOptions(node_extra=self.options.node_extra, environment=self.options.environment,
                                    steady_leaders=False)
        with cluster_module.Cluster(3, empty, cluster_id="restored") as cluster:
            for number, node in enumerate(cluster.nodes, 1):
                self.publish(node, number)
            cluster.start()
            self.node, self.letters = cluster.nodes[2], {}
            self.node.wait_admin_service()
            self.node.cli("restore", str(self.folder / "backup"), "--reason", "test")
            expect_equal(stored_items.kept(self.node, "--failed"), [], "dead letters")
            self.certificates.verify(cluster.nodes[0], host_name(1))
            self.verify("restore", 3, members=(1, 2, 3))


def main():
    counter = cases.from_arguments(__doc__)
    with contextlib.ExitStack() as stack, counter.story():
        trial = Trial(stack)
        if not all(counter.run(stage, getattr(trial, stage)) for stage in STAGES):
            trial.cluster.print_logs()
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
