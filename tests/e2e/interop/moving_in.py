"""Moving in from Postfix: a private Postfix and a node with the policy that `holdfast import postfix` makes of it get
the same messages, from trusted clients and strangers. Each must take the same way through both, or be refused at the
same stage. What remains different stands in DIFFERENCES, with its reason, and in docs/guides/from-postfix.md.

  ops/dev run tests/e2e/interop/moving_in.py
"""

import contextlib
import dataclasses
import pathlib
import smtplib
import sys
from collections.abc import Callable

import cases
import dns_responder
import emails
import harness
import postfix
import sink as sink_module
import tools
from cases import expect, expect_equal, wait_until

TRUSTED, STRANGER = "127.0.0.1", "127.0.0.9"  # mynetworks are 127.0.0.0/29.
SENDERS = ("anna@client.test", "news@shop.test", "")

MAIN = """
mynetworks = 127.0.0.0/29, !127.0.0.6
relay_domains = inside.test, texthash:$config_directory/relay_domains
relay_recipient_maps = texthash:$config_directory/recipients
transport_maps = texthash:$config_directory/transport, regexp:$config_directory/transport.regexp
sender_dependent_relayhost_maps = inline:{{ {{ @shop.test = [127.0.0.1]:{shop} }} }}
smtpd_recipient_restrictions = permit_mynetworks, reject_unauth_destination
smtpd_relay_restrictions = permit_mynetworks, reject_unauth_destination
slow_destination_concurrency_limit = 2
notify_classes =
# Dozens of refusals are the test.
smtpd_error_sleep_time = 0
"""
MASTER = "slow unix - - n - - smtp\n"
TABLES = {
    "relay_domains": "all.test x\ntrash.test x\nrouted.test x\nrefused.test x\n",
    "recipients": "alice@inside.test x\nBob@Inside.Test x\ncarol@sub.inside.test x\n@all.test x\n@trash.test x\n"
                  "@routed.test x\n@below.routed.test x\n@refused.test x\n",
    "transport": "inside.test smtp:[127.0.0.1]:{inside}\n.inside.test smtp:[127.0.0.1]:{inside}\n"
                 "routed.test slow:[127.0.0.1]:{inside}\n.routed.test :[127.0.0.1]:{shop}\nplain.test :\n"
                 "trash.test discard:\nrefused.test error:5.1.2 closed\n",
    "transport.regexp": "/@regexp\\.test$/ smtp:[127.0.0.1]:{inside}\n",
}
RECIPIENTS = (
    "alice@inside.test", "ALICE@Inside.Test", "bob@inside.test", "unknown@inside.test", "carol@sub.inside.test",
    "unknown@sub.inside.test", "anybody@all.test", "anybody@below.all.test", "x@routed.test", "x@below.routed.test",
    "x@plain.test", "x@regexp.test", "x@trash.test", "x@refused.test", "x@far.test", "y.z+tag@far.test",
    "reject-x@far.test", "reject-x@all.test", "defer-x@far.test", "x%far.test@inside.test", "far.test!x@inside.test",
    '"x@far.test"@inside.test', "x@[127.0.0.5]", "alice@inside.test.far.test", "alice@notinside.test", "x@shop.test",
    "x@client.test", "late-x@all.test", "o'hara@all.test", "x=y@all.test", "x@sub.far.test", "x@127.far.test",
    "alice%inside.test@far.test", "unknown@inside.test.")

# What trusted clients send there takes another way through a node. The guide gives the reasons in these words.
DIFFERENCES = {
    "Recipient lists apply to untrusted clients.": (
        "unknown@inside.test", "unknown@inside.test.", "unknown@sub.inside.test", "anybody@below.all.test",
        "x%far.test@inside.test", "far.test!x@inside.test", '"x@far.test"@inside.test'),
    "Mail for a closed domain": ("x@refused.test",),
}


@dataclasses.dataclass(frozen=True)
class Message:
    number: int
    client: str
    sender: str
    recipient: str

    def identity(self, server: str) -> str:
        return f"{server}-{self.number}"


def messages() -> list[Message]:
    each = [(client, sender, recipient) for recipient in RECIPIENTS for client in (TRUSTED, STRANGER)
            for sender in SENDERS]
    return [Message(number, *one) for number, one in enumerate(each)]


def offer(port: int, server: str, message: Message) -> str:
    """"taken", or the stage of the refusal and the first digit of its code."""
    content = f"From: {message.sender or 'nobody@client.test'}\r\nTo: {message.recipient}\r\n" \
              f"X-Holdfast-Id: {message.identity(server)}\r\n\r\nx\r\n"
    with smtplib.SMTP("127.0.0.1", port, "client.test", 30, source_address=(message.client, 0)) as client:
        client.ehlo()
        for stage, command in (("MAIL", f"MAIL FROM:<{message.sender}>"), ("RCPT", f"RCPT TO:<{message.recipient}>")):
            code, _ = client.docmd(command)
            if code != 250:
                return f"{stage} {code // 100}xx"
        code, _ = client.data(content.encode())
        return "taken" if code == 250 else f"DATA {code // 100}xx"


def ways(sinks: dict[str, sink_module.Sink]) -> dict[str, set[str]]:
    """Identity -> where it came, and "returned" if the sender was told."""
    found: dict[str, set[str]] = {}
    for name, sink in sinks.items():
        copies, notices = sink.account_parts()
        for copy in copies:
            found.setdefault(copy.id, set()).add(name)
        for notice in notices:
            found.setdefault(notice.id, set()).add("returned")
    return found


def same_ways(ports: dict[str, int], sinks: dict[str, sink_module.Sink], empty: Callable[[], bool],
              waiting: Callable[[], str]) -> str:
    outcomes = {server: {message: offer(port, server, message) for message in messages()}
                for server, port in ports.items()}
    wait_until(empty, 30, lambda: f"both queues are empty: {waiting()}")
    arrived = ways(sinks)
    expected = {(TRUSTED, recipient) for recipients in DIFFERENCES.values() for recipient in recipients}
    wrong, different = [], set()
    for message in messages():
        ends = {server: (said[message], sorted(arrived.get(message.identity(server), ())))
                for server, said in outcomes.items()}
        if ends["postfix"] == ends["holdfast"]:
            continue
        key = (message.client, message.recipient)
        different.add(key)
        if key not in expected:
            wrong.append(f"{message}: {ends}")
    expect(not wrong, f"{len(wrong)} take another way:\n" + "\n".join(wrong[:20]))
    expect_equal(different, expected, "what is different")
    guide = (harness.ROOT / "docs/guides/from-postfix.md").read_text()
    expect(all(reason in guide for reason in DIFFERENCES), "the guide says what is different")
    taken = sum(said == "taken" for said in outcomes["postfix"].values())
    expect(60 < taken < len(messages()) - 60, f"only {taken} were taken: the test says little")
    return f"{len(messages())} messages, {taken} taken by Postfix"


def drains(old: postfix.Postfix, node: harness.Node, smart: sink_module.Sink) -> None:
    """What waits in Postfix goes on through the node, as the guide has it."""
    smart.close()
    offer(old.port, "drained", Message(1, TRUSTED, "anna@client.test", "x@far.test"))
    wait_until(lambda: "status=deferred" in old.log_text(), 30, "it waits in Postfix")
    old.restart_with("relayhost", f"[127.0.0.1]:{node.smtp_port}")
    smart.open()
    record = emails.arrived(smart, "drained-1")[0]
    expect(b"postfix.test" in record.content, "it came by way of Postfix")
    expect(record.content.count(b"Received: ") == 2, "it came by way of both")


def main() -> int:
    counter = cases.from_arguments(__doc__)
    reason = postfix.available()
    if reason:
        counter.fail("moving in", reason)
        return counter.finish()
    with contextlib.ExitStack() as stack, counter.story():
        sinks = {name: stack.enter_context(sink_module.Sink(sink_module.SinkOptions(defer_tries=1, late_seconds=0.01)))
                 for name in ("smart", "inside", "shop")}
        ports = {name: sink.port for name, sink in sinks.items()}
        old = postfix.Postfix(ports["smart"], MAIN.format(**ports), MASTER)
        for name, text in TABLES.items():
            (old.directory / "config" / name).write_text(text.format(**ports))
        stack.enter_context(old)
        dns = stack.enter_context(dns_responder.Responder({}))
        node = stack.enter_context(harness.Node(harness.NodeOptions(
            node_extra=f'resolver {{ forwarders: "127.0.0.1:{dns.port}" }}\n')))
        policy = node.directory / "policy.textproto"
        policy.unlink()
        said = tools.run_client([harness.find_binary("ops/cli/holdfast"), "import", "postfix",
                                 str(old.directory / "config"), "--out", str(policy), "--postmaster", "ops@all.test"])
        node.start()
        counter.run("the policy passes the node's check", node.cli, "policy", "check", str(policy))
        counter.run("each message takes the same way", same_ways,
                    {"postfix": old.port, "holdfast": node.smtp_port}, sinks,
                    lambda: old.queue_empty() and node.queue_empty(),
                    lambda: node.cli("queue", "list").stdout)
        counter.run("what waits in Postfix is drained", drains, old, node, sinks["smart"])
        if counter.failed:
            print(f"{said}\n{pathlib.Path(policy).read_text()}")
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
