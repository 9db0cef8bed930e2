"""Next hops that refuse, hang up and fall silent: what one attempt of a real holdfastd makes of them.

Retries come after an hour here, so whatever arrives did so in the first attempt.

  ops/dev run tests/e2e/outbound/next_hosts.py [PART OF A NAME]
"""

import dataclasses
import pathlib
import ssl
import sys
import tempfile
import typing

import cases
import certs
import dns_responder
import emails
import harness
import sink as sink_module
from cases import expect, expect_equal, wait_until
from scripted_smtp import FIRST, HANG_UP, RESET, SECOND, SILENCE, Answer, Host, Session, Taken

SECONDS = 20
FIRST_IPV6 = "::1"  # Of a host that has both families.


class World:
    """One node; each case has a destination of its own with two hosts, and the first is preferred."""

    def __init__(self, directory: pathlib.Path) -> None:
        certificate, key = certs.self_signed(directory)
        self.tls = certs.server_context(certificate, key)
        self.ports = {name: harness.free_port() for name, _ in CASES}
        self.back = sink_module.Sink()  # Gets the notices.

    def answers(self) -> dict[str, dns_responder.Answer]:
        zone = {"first.test": dns_responder.Answer(((dns_responder.A, FIRST),)),
                "second.test": dns_responder.Answer(((dns_responder.A, SECOND),)),
                "both.test": dns_responder.Answer(((dns_responder.AAAA, FIRST_IPV6), (dns_responder.A, FIRST)))}
        for number, (_, function) in enumerate(CASES):
            hosts = ("10 both.test",) if function is refuses_one_family else ("10 first.test", "20 second.test")
            zone[f"site{number}.test"] = dns_responder.Answer(tuple((dns_responder.MX, host) for host in hosts))
        return zone

    def routes(self) -> str:
        # A route that somebody wrote may lead to loopback; what DNS says of strangers may not.
        return "\n".join(f'routes {{ destination: "case{number}.test" next_hop: "site{number}.test" port: {port} }}'
                         for number, port in enumerate(self.ports.values()))


@dataclasses.dataclass
class Stage:
    """What a case plays on: two hosts, and the node that sends to them."""

    node: harness.Node
    back: sink_module.Sink
    tls: ssl.SSLContext
    port: int
    recipient: str
    hosts: list[Host] = dataclasses.field(default_factory=list)

    def host(self, address: str, tls: bool = False, **answers: Answer) -> Host:
        host = Host(address, self.port, answers, self.tls if tls else None)
        self.hosts.append(host)
        return host

    def send(self, content: bytes = b"Subject: x\r\n\r\nx\r\n", parameters: str = "") -> None:
        emails.send(self.node.smtp_port, [self.recipient], content, sender="sender@back.test", parameters=parameters)

    def arrives(self, host: Host) -> Taken:
        wait_until(lambda: host.taken, SECONDS, lambda: f"the mail arrives; heard {[h.heard for h in self.hosts]}, "
                   f"log:\n{self.node.log_tail(5)}")
        return host.taken[0]

    def status(self) -> str:
        """Why the message waits."""
        def waits() -> typing.Optional[str]:
            for entry in self.node.cli_json("queue", "list").get("messages", []):
                if entry["destination"] == self.recipient.split("@")[1] and entry.get("last_status"):
                    return self.node.cli_json("queue", "show", entry["queue_id"])["recipients"][0]["last_status"]
            return None
        return wait_until(waits, SECONDS, lambda: f"it is deferred: {self.node.log_tail(5)}")


def deferred_at_mail(stage: Stage) -> None:
    first = stage.host(FIRST, MAIL="451 4.3.0 not now")
    second = stage.host(SECOND)
    stage.send()
    stage.arrives(second)
    expect_equal(len(first.said("MAIL")), 1, "MAIL at the first host")
    expect(first.said("QUIT"), f"QUIT at the first host: {first.heard}")
    expect("event=next_host" in stage.node.log_text(), "the log says why the first host was left")


def second_host_is_paused(stage: Stage) -> None:
    """The first is down."""
    second = stage.host(SECOND)
    stage.node.cli("destination", "pause", "--next-hop", "second.test", "--for", "1h")
    try:
        stage.send()
        deferred = ("queue", "list", "--to", stage.recipient, "--state", "deferred")
        wait_until(lambda: second.heard or stage.node.cli_json(*deferred)["messages"], SECONDS, "an attempt")
        expect_equal(second.heard, [], "commands at the paused host")
    finally:
        stage.node.cli("destination", "resume", "--next-hop", "second.test")
    stage.node.cli("queue", "retry", "--to", stage.recipient)
    stage.arrives(second)


def closing_at_mail(stage: Stage) -> None:
    stage.host(FIRST, MAIL="421 4.3.2 shutting down")
    stage.send()
    stage.arrives(stage.host(SECOND))


def hangs_up_after_ehlo(stage: Stage) -> None:
    first, second = stage.host(FIRST, EHLO=HANG_UP), stage.host(SECOND)
    stage.send()
    stage.arrives(second)
    expect_equal(first.said("HELO"), [], "HELO to a host that never refused EHLO")


def silent_at_mail(stage: Stage) -> None:
    stage.host(FIRST, MAIL=SILENCE)
    second = stage.host(SECOND)
    stage.send()
    stage.arrives(second)


def greylists(stage: Stage) -> None:
    stage.host(FIRST, RCPT="450 4.2.0 greylisted, come back later")
    second = stage.host(SECOND)
    stage.send()
    stage.arrives(second)


def mailbox_is_full(stage: Stage) -> None:
    stage.host(FIRST, RCPT="452 4.2.2 over quota")
    second = stage.host(SECOND)
    stage.send()
    stage.arrives(second)


def refuses_our_address(stage: Stage) -> None:
    """In the words of a large provider, and after the content, as it does."""
    stage.host(FIRST, DOT="550-5.7.1 [2001:db8::1] does not meet our guidelines\n550 5.7.1 regarding PTR records")
    second = stage.host(SECOND)
    stage.send()
    stage.arrives(second)


def refuses_one_family(stage: Stage) -> None:
    """Our IPv6 address has no reverse name. The same host takes the mail from our IPv4 address."""
    by_ipv6 = stage.host(FIRST_IPV6, MAIL="550 5.7.25 no reverse name for your address")
    by_ipv4 = stage.host(FIRST)
    stage.send()
    stage.arrives(by_ipv4)
    expect_equal(len(by_ipv6.said("MAIL")), 1, "MAIL by IPv6, which is tried first")


def all_refuse_our_address(stage: Stage) -> str:
    first = stage.host(FIRST, MAIL="554 5.7.1 client host [192.0.2.1] blocked using list.test")
    second = stage.host(SECOND, MAIL="550 5.7.25 no reverse name for 192.0.2.1")
    stage.send()
    status = stage.status()
    expect_equal(status.split()[:2], ["550", "5.7.25"], "the last reply")
    expect_equal((len(first.said("MAIL")), len(second.said("MAIL"))), (1, 1), "MAIL at each")
    return status


def unknown_recipient(stage: Stage) -> None:
    """What is about the recipient is the last word."""
    stage.host(FIRST, RCPT="550 5.1.1 no such user")
    second = stage.host(SECOND)
    emails.send(stage.node.smtp_port, [stage.recipient], b"X-Holdfast-Id: unknown\r\n\r\nx\r\n",
                sender="sender@back.test")
    expect_equal(emails.bounce_of(stage.back, "unknown").status, "5.1.1", "status in the notice")
    expect_equal(second.heard, [], "asked the second host")


def hangs_up_at_the_first_ehlo(stage: Stage) -> None:
    first = stage.host(FIRST, EHLO=lambda session: HANG_UP if session.number == 1 else "250-host.test\n250 8BITMIME")
    stage.host(SECOND, GREETING=HANG_UP)
    stage.send("Subject: x\r\n\r\ncaf\u00e9\r\n".encode(), parameters=" BODY=8BITMIME")
    taken = stage.arrives(first)
    expect(taken.mail.endswith("BODY=8BITMIME"), f"as 8-bit mail: {taken.mail!r}")


def drops_the_first_handshake(stage: Stage) -> None:
    def mail(session: Session) -> str:
        return "530 5.7.0 Must issue a STARTTLS command first" if session.number == 1 else "250 ok"
    first = stage.host(FIRST, tls=True, HANDSHAKE=lambda session: HANG_UP if session.number == 1 else "", MAIL=mail)
    stage.host(SECOND, GREETING=HANG_UP)
    stage.send()
    expect(stage.arrives(first).tls, "it came in clear text")


def too_big_in_the_middle(stage: Stage) -> None:
    """It says so after 40 kB of 1 MB and hangs up with the rest unread, which resets the connection."""
    first = stage.host(FIRST, CONTENT="552 5.3.4 too big")
    emails.send(stage.node.smtp_port, [stage.recipient],
                b"X-Holdfast-Id: too-big\r\n\r\n" + (b"x" * 70 + b"\r\n") * 14_000, sender="sender@back.test")
    expect_equal(emails.bounce_of(stage.back, "too-big").status, "5.3.4", "status in the notice")
    expect_equal(first.connections, 1, "connections")


def resets_in_the_middle(stage: Stage) -> None:
    stage.host(FIRST, CONTENT=RESET)
    second = stage.host(SECOND)
    stage.send(b"Subject: x\r\n\r\n" + (b"x" * 70 + b"\r\n") * 8_500)
    stage.arrives(second)


def refuses_in_the_greeting(stage: Stage) -> str:
    answer = "220-host.test ESMTP\n521 5.7.1 blocked using list.test"
    first, second = stage.host(FIRST, GREETING=answer), stage.host(SECOND, GREETING=answer)
    stage.send()
    status = stage.status()
    expect("521 5.7.1 blocked using list.test" in status, f"its words: {status!r}")
    wait_until(lambda: first.said("QUIT") and second.said("QUIT"), SECONDS, lambda: f"QUIT: {first.heard}")
    return status


def refuses_body(stage: Stage) -> None:
    """It offers 8BITMIME and refuses the parameter; what is pure ASCII needs none."""
    first = stage.host(FIRST, MAIL="250 ok")
    stage.send(parameters=" BODY=8BITMIME")
    taken = stage.arrives(first)
    expect("BODY" not in taken.mail, f"BODY for ASCII: {taken.mail!r}")
    wait_until(lambda: first.said("QUIT"), SECONDS, lambda: f"QUIT after the last message: {first.heard}")


CASES: tuple[tuple[str, typing.Callable[[Stage], typing.Optional[str]]], ...] = (
    ("451 to MAIL: the next host", deferred_at_mail),
    ("a paused second host gets no mail", second_host_is_paused),
    ("421 to MAIL: the next host", closing_at_mail),
    ("hang-up after EHLO: the next host, never HELO", hangs_up_after_ehlo),
    ("silence after MAIL: the next host", silent_at_mail),
    ("greylisted: the next host", greylists),
    ("mailbox full for now: the next host", mailbox_is_full),
    ("our address refused after the content: the next host", refuses_our_address),
    ("one family refused: the same host by the other", refuses_one_family),
    ("all hosts of a route refuse our address: the mail waits", all_refuse_our_address),
    ("unknown recipient: returned, nobody else is asked", unknown_recipient),
    ("hang-up at the first EHLO: 8-bit mail arrives", hangs_up_at_the_first_ehlo),
    ("a dropped handshake: TLS again", drops_the_first_handshake),
    ("552 in the middle of the content and a reset: returned", too_big_in_the_middle),
    ("a reset in the middle of the content: the next host", resets_in_the_middle),
    ("220- and then 521: its words, and QUIT", refuses_in_the_greeting),
    ("ASCII declared as 8-bit: no BODY, and QUIT in the end", refuses_body),
)


def main() -> int:
    counter = cases.from_arguments(__doc__)
    with tempfile.TemporaryDirectory() as directory:
        world = World(pathlib.Path(directory))
        with dns_responder.Responder(world.answers()) as responder, world.back as back:
            options = harness.NodeOptions(
                routes={"back.test": f"[127.0.0.1]:{back.port}"}, retry_waits=("1h",), expiry="2h",
                policy_extra=world.routes(),
                node_extra=f'resolver {{ forwarders: "127.0.0.1:{responder.port}" }}\n'
                           'attempts { command_timeout: "2s" idle_connection_timeout: "200ms" }')
            with harness.Node(options) as node:
                node.start()
                for number, (name, function) in enumerate(CASES):
                    stage = Stage(node, back, world.tls, world.ports[name], f"user@case{number}.test")
                    counter.run(name, function, stage)
                    for host in stage.hosts:
                        host.close()
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
