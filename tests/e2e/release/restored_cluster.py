"""A backup alone takes three new nodes to the old cluster's export, and to its behaviour, by docs/guides/backup.md."""

import re
import shutil
import sys

import cases
import dkim_oracles
import features
import harness
import installed_world
import netns
import reports_world
from bulk_world import SECONDS, SENDER
from cases import expect, expect_equal, wait_until

POLICY = features.POLICY.replace("BULK", 'BULK unsubscribe_url: "https://mail.shop.example"') + """
rules { name: "mark" add_headers: "X-Site: one" }  # A comment.
"""
SECRET = "whsec_" + "S3cr" * 8
OBJECTS = """secrets { name: "provider" value { file: "secret" } expires: "2999-01-31" }
users { name: "billing" password { file: "secret" } networks: "127.0.0.0/8" rate_limit: "10/1h" contact: "Anna" }
dkim { domain: "other.example" selector: "own" bits: 1024 ed25519: true }
webhooks { name: "crm" url: "URL/token" secret { file: "secret" } types: "delivered" }
administrators { name: "anna" role: "operator" }
members { hostname: "relay2.shop.example" source_addresses: "192.0.2.2" }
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

    def restore(self):
        """Without the options for TLS and ports, which the backup's members bring back."""
        site = self.world.site
        key = shutil.copy(self.world.node.etc / "secrets.key", self.world.folder)
        site.lose_machines()
        node = site.add_machine()
        said = node.cli("setup", "--restore", self.backup, "--secrets-key", key, "--role", "bulk", "--hostname",
                        node.name, "--yes").stdout
        expect("--members" in said, said)
        site.grow()
        members = node.cli("backup", "show", self.backup, "--members").stdout
        expect("may be truncated" in self.apply(members, "--prune", check=False).stderr, "--prune was accepted")
        self.apply(members)
        site.wait_healthy()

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
    counter = cases.from_arguments(__doc__)
    netns.require()
    with installed_world.World(3, POLICY) as world, reports_world.Receiver() as receiver, counter.story():
        trial = Trial(world, receiver)
        if counter.run("restore", trial.restore):
            counter.run("nothing differs", trial.nothing_differs)
            counter.run("old ports, keys and links work", trial.old_ports_keys_and_links_work)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
