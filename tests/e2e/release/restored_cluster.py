"""A backup alone takes three new nodes to the old cluster's export, and to its behaviour, by docs/guides/backup.md."""

import concurrent.futures
import re
import sys

import bulk_world
import cases
import cluster
import dkim_oracles
import features
import harness
import rebuilds
import reports_world
from bulk_world import SECONDS, SENDER
from cases import expect, expect_equal, wait_until

SUPERVISED = {"HOLDFAST_SUPERVISED": "1", "no_proxy": "*"}
POLICY = features.POLICY.replace("BULK", 'BULK unsubscribe_url: "https://mail.shop.example"') + """
rules { name: "mark" add_headers: "X-Site: one" }  # A comment.
"""
SECRET = "whsec_" + "S3cr" * 8
OBJECTS = """secrets { name: "provider" value { file: "secret" } expires: "2999-01-31" }
users { name: "billing" password { file: "secret" } networks: "127.0.0.0/8" rate_limit: "10/1h" contact: "Anna" }
dkim { domain: "other.example" selector: "own" bits: 1024 ed25519: true }
webhooks { name: "crm" url: "URL/token" secret { file: "secret" } types: "delivered" }
administrators { name: "anna" role: "operator" }
members { hostname: "node2.test" source_addresses: "192.0.2.2" }
"""


class Trial:
    def __init__(self, world, receiver):
        self.world, self.receiver, self.backup = world, receiver, str(world.folder / "backup")
        features.configure(world)
        self.dns_records = world.add_dkim()
        (world.folder / "secret").write_text(SECRET)
        self.apply(OBJECTS.replace("URL", receiver.url))
        features.Mailing(world, "reader", 1).finish()
        self.export, self.unexported = world.node.cli("export").stdout, self.read_unexported()
        world.node.cli("backup", self.backup)

    def apply(self, text, *options, check=True):
        (self.world.folder / "file").write_text(text)
        return self.world.node.cli("apply", str(self.world.folder / "file"), *options, check=check, timeout=300)

    def read_unexported(self):
        node = self.world.node
        return ([key["records"] for key in node.cli_json("dkim", "list", "other.example")["keys"]],
                node.cli("suppression", "export").stdout)

    def restore(self, new):
        old, self.world.nodes = self.world.nodes, new.nodes
        for node in old:
            node.kill()
        new.start()
        node = self.world.node
        node.wait_admin_service()
        said = node.cli("restore", self.backup).stdout
        expect("--members" in said, said)
        members = node.cli("backup", "show", self.backup, "--members").stdout
        expect("may be truncated" in self.apply(members, "--prune", check=False).stderr, "--prune was accepted")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            run = pool.submit(self.apply, members, "--adopt")
            wait_until(lambda: any(map(rebuilds.supervise, new.nodes)) or run.done(), 300, "the restarts")
            run.result()
        for node, former in zip(new.nodes, old):
            node.smtp_port, node.http_port, node.api_port = former.smtp_port, former.http_port, former.api_port

    def nothing_differs(self):
        for node in self.world.nodes:
            expect_equal(node.cli("export").stdout, self.export, "the export")
        expect_equal(self.apply(self.export, "--prune", "--dry-run").stdout, "no difference\n", "the old export")
        expect_equal(self.read_unexported(), self.unexported, "what an export lacks")

    def old_ports_keys_and_links_work(self):
        world, people = self.world, []
        for node in world.nodes:
            people += [f"new{len(people) + one}@people.test" for one in (0, 1)]
            with world.smtp(node=node) as client:
                client.sendmail(SENDER, people[-2], f"From: {SENDER}\r\nSubject: x\r\n\r\nx\r\n")
            answer = world.request("POST", "/v1/messages",
                                   {"from": SENDER, "to": people[-1:], "subject": "x", "text": "x"}, node=node)
            expect_equal(answer.status, 202, "the old API key")
        messages = {one: world.wait_for(one)[0].content for one in people}
        expect(all(b"X-Site: one" in one for one in messages.values()), "the rule was not applied")
        dkim_oracles.verify(self.dns_records, messages)
        wait_until(lambda: set(people) <= {one["recipients"][0] for one in self.receiver.events("/token")}, SECONDS,
                   "the events")
        expect_equal(reports_world.verify(SECRET, self.receiver.taken()), {"ok"}, "the webhook's signatures")
        link = re.search(rb"/unsubscribe/\w+", world.arrived("reader0@d0.example")[0].content)[0].decode()
        world.request("POST", link, b"List-Unsubscribe=One-Click", key="",
                      headers={"Content-Type": "application/x-www-form-urlencoded"})
        reports_world.wait_suppressed(world, "reader0@d0.example")
        features.receive(world)
        harness.wait_empty(world.nodes)
        expect_equal([len(world.arrived(one)) for one in people], [1] * 6, "copies")


def main():
    counter = cases.Cases()
    with reports_world.Receiver() as receiver, bulk_world.World(3, POLICY, environment=SUPERVISED,
                                                                steady_leaders=False) as world, \
            cluster.Cluster(3, harness.NodeOptions(node_extra=world.cluster.options.node_extra,
                                                   environment=SUPERVISED,
                                                   steady_leaders=False), cluster_id="new") as new:
        trial = Trial(world, receiver)
        if counter.run("restore", trial.restore, new):
            counter.run("nothing differs", trial.nothing_differs)
            counter.run("old ports, keys and links work", trial.old_ports_keys_and_links_work)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
