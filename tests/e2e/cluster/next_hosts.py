"""Next hops that refuse, hang up and fall silent: what one attempt of a real holdfastd makes of them.

Retries come after an hour here, so whatever arrives did so in the first attempt.

  tests/e2e/cluster/next_hosts.py [PART OF A NAME]
"""

import dataclasses
import pathlib
import socket
import ssl
import struct
import sys
import tempfile
import threading
import typing

ROOT = pathlib.Path(__file__).absolute().parents[3]
sys.path[:0] = [str(ROOT / "ops" / "lib"), str(ROOT / "tests/e2e/interop")]

import cases  # noqa: E402
import common  # noqa: E402
import dns_responder  # noqa: E402
import harness  # noqa: E402
import sink as sink_module  # noqa: E402
from cases import expect, expect_equal, wait_until  # noqa: E402

SECONDS = 20
FIRST, SECOND = "127.0.0.11", "127.0.0.12"  # Not where the node listens: it would take them for itself.
FIRST_IPV6 = "::1"  # Of a host that has both families.

HANG_UP = "hang up"
RESET = "reset"
SILENCE = "silence"

Answer = typing.Union[str, typing.Callable[[int], str]]


@dataclasses.dataclass
class Taken:
    """A message that a host accepted."""

    connection: int
    mail: str  # The MAIL command.
    tls: bool
    content: bytes


class Host:
    """A mail server on one address that says what a case tells it to.

    `answers` are by verb, besides GREETING and CONTENT, which is said after 40 kB of a message. A function gets the
    number of the connection, from 1. HANG_UP, RESET and SILENCE are done instead of said. What is not told is polite.
    """

    KEYWORDS = ("PIPELINING", "8BITMIME", "SIZE 100000000")

    def __init__(self, address: str, port: int, answers: dict[str, Answer],
                 tls: typing.Optional[ssl.SSLContext] = None) -> None:
        self.heard: list[tuple[int, str]] = []  # (connection, command)
        self.taken: list[Taken] = []
        self.closed: list[int] = []  # Connections whose end the host has seen.
        self._answers = answers
        self._tls = tls
        family = socket.AF_INET6 if ":" in address else socket.AF_INET
        self._socket = socket.create_server((address, port), family=family)
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self) -> None:
        self._socket.close()

    def connections(self) -> int:
        return len({number for number, _ in self.heard})

    def said(self, verb: str) -> list[str]:
        return [line for _, line in self.heard if line.upper().startswith(verb)]

    def _accept(self) -> None:
        number = 0
        while True:
            try:
                connection, _ = self._socket.accept()
            except OSError:
                return
            number += 1
            threading.Thread(target=self._serve, args=(connection, number), daemon=True).start()

    def _serve(self, connection: socket.socket, number: int) -> None:
        try:
            _Session(self, connection, number).run()
        except OSError:
            pass  # The client has gone, or broke off a handshake.
        finally:
            connection.close()
            self.closed.append(number)

    def answer(self, verb: str, number: int, polite: str) -> str:
        told = self._answers.get(verb, polite)
        return told(number) if callable(told) else told

    @property
    def tls(self) -> typing.Optional[ssl.SSLContext]:
        return self._tls


class _Ended(Exception):
    """The host has hung up."""


class _Session:
    def __init__(self, host: Host, connection: socket.socket, number: int) -> None:
        self._host, self._socket, self._number = host, connection, number
        self._file = connection.makefile("rb")
        self._mail = ""

    def run(self) -> None:
        try:
            self._say("GREETING", "220 host.test ESMTP")
            while line := self._file.readline():
                text = line.decode("utf-8", "replace").strip()
                self._host.heard.append((self._number, text))
                self._command(text, text.split(" ")[0].upper())
        except _Ended:
            pass

    def _say(self, verb: str, polite: str) -> str:
        answer = self._host.answer(verb, self._number, polite)
        if answer == SILENCE:
            while self._file.read(1):
                pass
            raise _Ended
        if answer == RESET:
            self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        if answer in (HANG_UP, RESET):
            self._file.close()
            self._socket.close()
            raise _Ended
        self._socket.sendall(answer.replace("\n", "\r\n").encode() + b"\r\n")
        return answer

    def _command(self, text: str, verb: str) -> None:
        if verb == "EHLO":
            keywords = list(Host.KEYWORDS)
            if self._host.tls and not isinstance(self._socket, ssl.SSLSocket):
                keywords.append("STARTTLS")
            self._say(verb, "\n".join(["250-host.test", *(f"250-{word}" for word in keywords), "250 HELP"]))
        elif verb == "STARTTLS":
            self._say(verb, "220 go on")
            if self._host.answer("HANDSHAKE", self._number, "") == HANG_UP:
                raise _Ended
            self._socket = self._host.tls.wrap_socket(self._socket, server_side=True)
            self._file = self._socket.makefile("rb")
        elif verb == "MAIL":
            self._mail = text
            self._say(verb, "250 ok")
        elif verb == "DATA":
            if self._say(verb, "354 go on").startswith("354"):
                self._content()
        elif verb == "QUIT":
            self._say(verb, "221 bye")
            raise _Ended
        else:
            self._say(verb, "250 ok")

    def _content(self) -> None:
        refusal = self._host.answer("CONTENT", self._number, "")
        if refusal:
            self._file.read(40_000)
            self._say("CONTENT", refusal)
            raise _Ended
        lines = []
        while (line := self._file.readline()) not in (b".\r\n", b""):
            lines.append(line)
        if self._say("DOT", "250 taken").startswith("250"):
            self._host.taken.append(Taken(self._number, self._mail, isinstance(self._socket, ssl.SSLSocket),
                                          b"".join(lines)))


class World:
    """One node; each case has a destination of its own with two hosts, and the first is preferred."""

    def __init__(self, directory: pathlib.Path) -> None:
        certificate, key = common.self_signed(directory)
        self.tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        self.tls.load_cert_chain(certificate, key)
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
        common.send(self.node.smtp_port, [self.recipient], content, sender="sender@back.test", parameters=parameters)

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
    common.send(stage.node.smtp_port, [stage.recipient], b"X-Holdfast-Id: blocked\r\n\r\nx\r\n",
                sender="sender@back.test")
    notice = common.bounce_of(stage.back, "blocked")
    expect_equal(notice.status, "5.7.25", "status in the notice")
    expect_equal((len(first.said("MAIL")), len(second.said("MAIL"))), (1, 1), "MAIL at each")
    return notice.status


def unknown_recipient(stage: Stage) -> None:
    """What is about the recipient is the last word."""
    stage.host(FIRST, RCPT="550 5.1.1 no such user")
    second = stage.host(SECOND)
    common.send(stage.node.smtp_port, [stage.recipient], b"X-Holdfast-Id: unknown\r\n\r\nx\r\n",
                sender="sender@back.test")
    expect_equal(common.bounce_of(stage.back, "unknown").status, "5.1.1", "status in the notice")
    expect_equal(second.heard, [], "asked the second host")


def hangs_up_at_the_first_ehlo(stage: Stage) -> None:
    first = stage.host(FIRST, EHLO=lambda number: HANG_UP if number == 1 else "250-host.test\n250 8BITMIME")
    stage.host(SECOND, GREETING=HANG_UP)
    stage.send("Subject: x\r\n\r\ncaf\u00e9\r\n".encode(), parameters=" BODY=8BITMIME")
    taken = stage.arrives(first)
    expect(taken.mail.endswith("BODY=8BITMIME"), f"as 8-bit mail: {taken.mail!r}")


def drops_the_first_handshake(stage: Stage) -> None:
    def mail(number: int) -> str:
        return "530 5.7.0 Must issue a STARTTLS command first" if number == 1 else "250 ok"
    first = stage.host(FIRST, tls=True, HANDSHAKE=lambda number: HANG_UP if number == 1 else "", MAIL=mail)
    stage.host(SECOND, GREETING=HANG_UP)
    stage.send()
    expect(stage.arrives(first).tls, "it came in clear text")


def too_big_in_the_middle(stage: Stage) -> None:
    """It says so after 40 kB of 1 MB and hangs up with the rest unread, which resets the connection."""
    first = stage.host(FIRST, CONTENT="552 5.3.4 too big")
    common.send(stage.node.smtp_port, [stage.recipient],
                b"X-Holdfast-Id: too-big\r\n\r\n" + (b"x" * 70 + b"\r\n") * 14_000, sender="sender@back.test")
    expect_equal(common.bounce_of(stage.back, "too-big").status, "5.3.4", "status in the notice")
    expect_equal(first.connections(), 1, "connections")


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
    ("421 to MAIL: the next host", closing_at_mail),
    ("hang-up after EHLO: the next host, never HELO", hangs_up_after_ehlo),
    ("silence after MAIL: the next host", silent_at_mail),
    ("greylisted: the next host", greylists),
    ("mailbox full for now: the next host", mailbox_is_full),
    ("our address refused after the content: the next host", refuses_our_address),
    ("one family refused: the same host by the other", refuses_one_family),
    ("our address refused by all: returned with the reason", all_refuse_our_address),
    ("unknown recipient: returned, nobody else is asked", unknown_recipient),
    ("hang-up at the first EHLO: 8-bit mail arrives", hangs_up_at_the_first_ehlo),
    ("a dropped handshake: TLS again", drops_the_first_handshake),
    ("552 in the middle of the content and a reset: returned", too_big_in_the_middle),
    ("a reset in the middle of the content: the next host", resets_in_the_middle),
    ("220- and then 521: its words, and QUIT", refuses_in_the_greeting),
    ("ASCII declared as 8-bit: no BODY, and QUIT in the end", refuses_body),
)


def main() -> int:
    counter = cases.Cases(only=sys.argv[1] if len(sys.argv) > 1 else None)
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
