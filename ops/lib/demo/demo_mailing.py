"""The mailing of `ops/dev demo`: one template for a list in a CSV file, in progress while a node is killed."""

import collections
import json

import cases
import harness
import sink as sink_module

DOMAIN = "readers.test"
# Without a rate limit the mailing would be over before the kill.
POLICY = 'streams { name: "bulk" message_rate: "100/1s" }'
SECONDS = 60


class DemoMailing:
    """`sink` receives the mail for DOMAIN."""

    def __init__(self, sink: sink_module.Sink, recipients: int) -> None:
        self._sink = sink
        self.addresses = [f"reader{number}@{DOMAIN}" for number in range(recipients)]
        self.id = ""

    def start(self, node: harness.Node) -> None:
        """Returns when the first recipient has the mailing."""
        people, text = node.directory / "people.csv", node.directory / "news.txt"
        people.write_text("email,name\n" + "".join(f"{one},{one.split('@')[0]}\n" for one in self.addresses))
        text.write_text("Dear {{name}},\nthis mailing continues when a node dies.\n")
        run = node.cli("--output", "json", "mailing", "send", "--list", str(people), "--text", str(text),
                       "--subject", "Hello {{name}}", "--from", f"news@{DOMAIN}", "--no-wait")
        self.id = json.loads(run.stdout)["mailing"]["id"]
        cases.wait_until(self.received, SECONDS, "the mailing's first delivery")

    def received(self) -> collections.Counter[str]:
        """How often each recipient has got it."""
        return collections.Counter(address for record in self._sink.records() for address in record.recipients
                                   if address.startswith("reader"))

    def is_complete(self) -> bool:
        return len(self.received()) == len(self.addresses)

    def report(self, node: harness.Node) -> bool:
        """Prints the mailing's status and the receiver's record. True if both have every recipient."""
        print(f"$ holdfast mailing status {self.id}\n{node.cli('mailing', 'status', self.id).stdout.rstrip()}")
        counted = int(node.cli_json("mailing", "status", self.id)["mailing"]["counts"]["delivered"])
        received = self.received()
        print(f"mailing: {len(self.addresses)} recipients, received by {len(received)}, "
              f"twice by {sum(count > 1 for count in received.values())}", flush=True)
        return self.is_complete() and counted == len(self.addresses)
