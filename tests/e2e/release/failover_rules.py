"""Rules apply once, and a route switches to its fallback and back, while the control group's leader is killed."""

import collections
import email
import itertools
import sys

import bulk_world
import cases
import harness
import scripted_smtp
import smtp_client
from cases import expect_equal, wait_until
from scripted_smtp import path_of

SECONDS = 150
RELAY, QA, ARCHIVE = "relay@outside.test", "qa@far.example", "journal@far.example"
RULES = f"""rules {{ name: "mark" rewrite_sender: "{RELAY}" add_headers: "X-Site: one" }}
rules {{ name: "staging" recipients: "staging.example" redirect_to: "{QA}" }}
rules {{ name: "internal" recipients: "secret.example" reject: true }}
rules {{ name: "archive" copy_to: "{ARCHIVE}" }}
"""


class Trial:
    def __init__(self, world, first, second):
        self.world, self.first, self.second, self.numbers = world, first, second, itertools.count()

    def send(self):
        """Returns the expected copies, as (message, recipient)."""
        names = [f"m{next(self.numbers)}" for _ in range(12)]
        for name, node in zip(names, itertools.cycle(self.world.running())):
            with self.world.smtp(None, node, bulk_world.TRUSTED) as client:
                refused = client.sendmail("scan@lan.test", ["a@far.example", "b@staging.example", "c@secret.example"],
                                          smtp_client.make_message(name, "scan@lan.test", "a@far.example", 100))
            expect_equal(list(refused), ["c@secret.example"], "refused")
        return set(itertools.product(names, ("a@far.example", QA, ARCHIVE)))

    def copies(self, *hosts):
        found = collections.Counter()
        for taken in [one for host in hosts for one in host.taken if one.rcpts]:
            message = email.message_from_bytes(taken.content)
            expect_equal((path_of(taken.mail), message["From"].strip("<>"), message.get_all("X-Site")),
                         (RELAY, RELAY, ["one"]), "the rules' changes")
            found.update((message["Subject"].split()[1], path_of(rcpt)) for rcpt in taken.rcpts)
        return found

    def arrive(self, host, wanted):
        wait_until(lambda: wanted <= set(self.copies(host)), SECONDS,
                   lambda: f"{wanted - set(self.copies(host))} at {host.hop}", poll=0.2)
        harness.wait_empty(self.world.running())

    def fail_over(self):
        """The fallback defers meanwhile, because a kill during a delivery may cause a duplicate."""
        cluster = self.world.cluster
        self.second.answers = {"RCPT": "451 4.2.0 Later"}
        for node in set(cluster.nodes) - set(cluster.running()):
            node.start()
            node.wait_admin_service()
        cluster.settle()
        leader = wait_until(cluster.control_leader, SECONDS, "a leader")
        queued = self.send()
        cluster.nodes[leader - 1].kill()
        wait_until(lambda: all(not {0, leader} & {int(one["leader_node_id"]) for one in cluster.status(node)["groups"]}
                               and node.ready() for node in cluster.running()), SECONDS, "new leaders", poll=0.2)
        return queued

    def switches(self):
        return [sum(one["kind"] == "fallback" for one in node.cli_json("action", "list")["actions"])
                for node in self.world.running()]

    def before_the_switch(self):
        self.first.close()
        queued = self.fail_over()
        self.second.answers = {}
        self.arrive(self.second, queued | self.send())

    def while_the_fallback_is_in_use(self):
        queued = self.fail_over()
        expect_equal(self.switches(), [1, 1], "switches that the survivors know")
        self.second.answers = {}
        self.arrive(self.second, queued | self.send())

    def the_survivors_return_to_the_first(self):
        self.first.open()
        wait_until(lambda: not any(self.switches()), SECONDS, "the return", poll=0.5)
        self.arrive(self.first, self.send())
        copies, messages = self.copies(self.first, self.second), next(self.numbers)
        expect_equal((len(copies), copies.total()), (3 * messages,) * 2, "different copies, and all copies")
        expect_equal([one.recipients for one in self.world.sink.records()
                      if one.recipients != ("operator@outside.test",)], [], "DSNs and stray mail")
        return f"{messages} messages, {len(copies)} copies"


def main():
    counter = cases.from_arguments(__doc__)
    with scripted_smtp.Host() as first, scripted_smtp.Host() as second, bulk_world.World(nodes=3, policy=(
            f'{RULES}routes {{ destination: "far.example" next_hop: "{first.hop}" '
            f'fallback {{ next_hop: "{second.hop}" }} }}'), steady_leaders=False) as world, counter.story():
        trial = Trial(world, first, second)
        if not all(counter.run(case.__name__.replace("_", " "), case) for case in (
                trial.before_the_switch, trial.while_the_fallback_is_in_use, trial.the_survivors_return_to_the_first)):
            world.cluster.print_logs()
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
