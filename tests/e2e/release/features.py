"""Sets up a hosted domain, kept mail, a suppression and a mailing, and verifies each by its behaviour."""

import collections

import mailings
from bulk_world import SECONDS
from cases import expect, expect_equal, wait_until

POLICY = """domain_profiles { name: "listed" verify: LIST_ONLY keep_delivered: "7d" }
streams { name: "news" kind: BULK message_rate: "100/1s" }
"""
DOMAIN = "customer.test"
ALICE = f"alice@{DOMAIN}"
SUPPRESSED = "gone@d0.example"


def configure(world):
    world.node.cli("hosted", "add", DOMAIN, "--primary", f"[127.0.0.1]:{world.sink.port}", "--profile", "listed")
    (world.folder / "recipients").write_text(f"{ALICE}\n")
    world.node.cli("recipients", "load", str(world.folder / "recipients"))
    world.node.cli("suppression", "add", SUPPRESSED, "--user", "shop")


def receive(world):
    """Mail for the listed recipient arrives and is kept; another recipient is refused."""
    before, kept_before = len(world.arrived(ALICE)), kept(world)
    with world.smtp(user=None) as client:
        refused = client.sendmail("a@outside.test", [ALICE, f"nobody@{DOMAIN}"], f"Subject: {before}\r\n\r\nx\r\n")
    expect_equal([code for code, _ in refused.values()], [550], "refusals")
    world.wait_for(ALICE, before + 1)
    wait_until(lambda: kept(world) > kept_before, SECONDS, "a copy is kept", poll=0.1)


def kept(world):
    return int(world.node.cli_json("kept", "show").get("copies", 0))


def redeliver(world, count):
    """The last `count` different messages arrive again with the same bytes."""
    before = [record.content for record in world.arrived(ALICE)]
    world.node.cli("redeliver", "--domain", DOMAIN, "--since", "1h", "--partial", "--reason", "test")
    again = [record.content for record in world.wait_for(ALICE, len(before) + count)[len(before):]]
    expect_equal(sorted(again), sorted(list(dict.fromkeys(before))[-count:]), "redelivered mail")


class Mailing:
    def __init__(self, world, prefix, count):
        self.world, self.prefix, self.people = world, prefix, mailings.addresses(prefix, count)
        self.id = mailings.send(world, mailings.list_of([*self.people, SUPPRESSED]), prefix, "--user", "shop",
                                "--stream", "news", "--no-wait")["mailing"]["id"]
        wait_until(self.copies, SECONDS, "the mailing has begun")

    def copies(self):
        return mailings.copies(self.world, self.prefix)

    def status(self):
        return mailings.status(self.world.node, self.id)

    def pause(self):
        self.world.node.cli("mailing", "pause", self.id)
        wait_until(lambda: self.status()["counts"]["delivered"] == len(self.copies()), SECONDS, "outcomes", poll=0.2)
        expect(len(self.copies()) < len(self.people), "the mailing ended before the pause")

    def finish(self):
        wait_until(lambda: self.status()["state"] == "finished", SECONDS, lambda: str(self.status()), poll=0.3)
        counts, copies = self.status()["counts"], self.copies()
        expect_equal((set(copies), self.world.arrived(SUPPRESSED)), (set(self.people), []), "recipients")
        expect_equal((counts["delivered"], counts["suppressed"]), (len(self.people), 1), "counters")
        repeated = (copies - collections.Counter(self.people)).total()
        expect(repeated <= counts["in_doubt"], f"{repeated} repeated: {counts}")
        return f"{len(copies)} delivered, {repeated} repeated"
