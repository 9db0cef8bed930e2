"""Programs and mail servers of others send by login through a cluster of three, on both ports of the users' guide.

  ops/dev run tests/e2e/interop/submission.py [PART OF A CASE'S NAME]
"""

import contextlib
import dataclasses
import itertools
import sys
import tempfile
from collections.abc import Callable, Iterator

import cases
import cluster as cluster_module
import emails
import exim
import harness
import in_nodemailer
import postfix
import sink as sink_module
import smtp_auth
from cases import Cases, expect, expect_equal, wait_until

SENDER = "news@shop.example"
CONTENT = f"From: {SENDER}\r\nSubject: x\r\n\r\nx\r\n".encode()


class Cluster(cluster_module.Cluster):
    """With a second port on each node, for TLS from the first byte."""

    def make_node(self, options: harness.NodeOptions) -> harness.Node:
        port = harness.free_port()
        line = f'listeners {{ address: "127.0.0.1:{port}" roles: SUBMISSION tls: IMPLICIT }}\n'
        node = super().make_node(dataclasses.replace(options, node_extra=options.node_extra + line))
        node.implicit_port = port
        return node


@dataclasses.dataclass
class World:
    nodes: Cluster
    sink: sink_module.Sink
    password: str  # Of the user billing.

    def ports(self) -> dict[str, int]:
        """By the domain whose mail the two relays send there."""
        return {f"{name}{number}.test": port for number, node in enumerate(self.nodes.nodes, 1)
                for name, port in (("starttls", node.smtp_port), ("implicit", node.implicit_port))}

    def set_password(self, password: str) -> None:
        """On all nodes, when it returns."""
        self.nodes.nodes[0].cli("user", "passwd", "billing", "--password-stdin", input_text=password)
        for node in self.nodes.nodes:
            wait_until(lambda node=node: self._logs_in(node, password), 10, "the password on each node")

    @staticmethod
    def _logs_in(node: harness.Node, password: str) -> bool:
        with smtp_auth.session(node.smtp_port) as client:
            return bool(client.docmd("AUTH", f"PLAIN {smtp_auth.plain('billing', password)}")[0] == 235)


@contextlib.contextmanager
def world() -> Iterator[World]:
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as directory, sink_module.Sink() as sink, \
            Cluster(3, smtp_auth.secured_options(directory, sink, "roles: SUBMISSION")) as nodes:
        nodes.start()
        made = nodes.nodes[0].cli("user", "add", "billing", "--senders", "@shop.example,@postfix.test,@exim.test")
        at = World(nodes, sink, made.stdout.split()[-1])
        at.set_password(at.password)
        yield at


# ---- nodemailer --------------------------------------------------------------------------------


def by_nodemailer(at: World) -> str:
    ways = list(itertools.product(in_nodemailer.MECHANISMS, (False, True)))
    for (mechanism, implicit), node in zip(ways, itertools.cycle(at.nodes.nodes)):
        port = node.implicit_port if implicit else node.smtp_port
        to = f"{mechanism.lower()}-{'implicit' if implicit else 'starttls'}@nodemailer.test"
        said = in_nodemailer.send(in_nodemailer.transport(port, "billing", at.password, mechanism, implicit),
                                  {"from": SENDER, "to": to, "subject": "Grüße", "text": "."})
        expect(said["response"].startswith("250 "), f"{mechanism}, {implicit=}: {said}")
        trace = emails.trace_of(emails.arrived_for(at.sink, to)[0])
        expect("with ESMTPSA" in trace, f"RFC 3848: {trace!r}")
    return f"{len(ways)} ways"


def what_nodemailer_says(at: World) -> str:
    """In each case the user reads what to change."""
    port = at.nodes.nodes[1].smtp_port
    good = in_nodemailer.transport(port, "billing", at.password, "PLAIN")
    wrong = in_nodemailer.transport(port, "billing", "wrong", "SCRAM-SHA-256")
    in_clear = {**good, "requireTLS": False, "ignoreTLS": True}
    said = []
    for transport, sender, error, words in (
            (wrong, SENDER, "EAUTH", "535 5.7.8 Authentication failed: user or password is wrong"),
            (good, "x@other.example", "EENVELOPE", "553 5.7.1 billing may not send as x@other.example"),
            (in_clear, SENDER, "EENVELOPE", "530 5.7.0 Authentication required; send STARTTLS first")):
        answer = in_nodemailer.send(transport, {"from": sender, "to": "refused@nodemailer.test", "text": "."})
        expect_equal((answer.get("error"), answer["response"]), (error, words), "nodemailer's error")
        said.append(words[:3])
    expect(not [one for one in at.sink.records() if "refused@nodemailer.test" in one.recipients], "it arrived")
    return ", ".join(said)


# ---- relays ------------------------------------------------------------------------------------


class Relay:
    """Somebody's mail server, which has Holdfast for its smarthost."""

    def __init__(self, name: str, server: postfix.Postfix | exim.Exim) -> None:
        self.name, self._server = name, server

    def send(self, domain: str, sender: str = SENDER) -> str:
        """Returns the recipient."""
        recipient = f"{self.name}@{domain}"
        emails.send(self._server.port, [recipient], CONTENT.replace(SENDER.encode(), sender.encode()), sender)
        return recipient

    def wait_log(self, *words: str) -> None:
        """For a line that has them all."""
        def logged() -> bool:
            return any(all(word in line for word in words) for line in self._server.log_text().splitlines())
        wait_until(logged, 30, lambda: f"{words} in the log of {self.name}:\n{self._server.log_text()[-3000:]}")


@contextlib.contextmanager
def postfix_relay(at: World) -> Iterator[Relay]:
    """STARTTLS with Postfix's defaults, by which it never sends a password: SCRAM is left. PLAIN for the other port."""
    ports = at.ports()
    first = at.nodes.nodes[0].smtp_port
    accounts = ", ".join(f"{{ [127.0.0.1]:{port} = billing:{at.password} }}" for port in ports.values())
    ways = [f"{domain}={domain[:8]}:[127.0.0.1]:{port}" for domain, port in ports.items()]
    settings = f"""
smtp_sasl_auth_enable = yes
smtp_sasl_password_maps = inline:{{ {accounts} }}
smtp_tls_security_level = encrypt
transport_maps = inline:{{ {", ".join([*ways, f"clear.test=clear:[127.0.0.1]:{first}"])} }}
"""
    services = """starttls unix - - n - - smtp
clear unix - - n - - smtp -o smtp_tls_security_level=none
implicit unix - - n - - smtp -o smtp_tls_wrappermode=yes -o smtp_sasl_security_options=noanonymous
  -o smtp_sasl_mechanism_filter=plain
"""
    with postfix.Postfix(first, settings, services) as server:
        yield Relay("postfix", server)


@contextlib.contextmanager
def exim_relay(at: World) -> Iterator[Relay]:
    """As Debian's configuration has it: the login is tried, and when it fails Exim goes on without."""
    transports = "".join(f"{name}:\n  driver = smtp\n  hosts_try_auth = *\n  {more}\n" for name, more in (
        ("starttls", "hosts_require_tls = *"), ("clear", "hosts_avoid_tls = *"), ("implicit", "protocol = smtps")))
    ports = " ".join(f"{domain}={port}" for domain, port in at.ports().items())
    # Names that stand here: Exim doesn't take one that came from outside.
    transport = "${if match{$domain}{^implicit}{implicit}{${if eq{$domain}{clear.test}{clear}{starttls}}}}"
    routers = f"""smarthost:
  driver = manualroute
  domains = ! +local_domains
  transport = {transport}
  route_data = 127.0.0.1::${{extract{{$domain}}{{{ports}}}{{$value}}{{{at.nodes.nodes[0].smtp_port}}}}}
  self = send
"""
    sections = f"""begin retry
* * F,1h,1s
begin authenticators
plain:
  driver = plaintext
  public_name = PLAIN
  client_send = ^billing^{at.password}
"""
    parts = exim.Parts(sections=sections, recipient="  accept", routers=routers, transports=transports)
    with exim.Exim(parts=parts) as server:
        yield Relay("exim", server)


def by_each_port(at: World, relay: Relay) -> str:
    """Two on each node."""
    recipients = [relay.send(domain) for domain in at.ports()]
    for recipient in recipients:
        trace = emails.arrived_for(at.sink, recipient)[0].content.split(b"\r\nReceived:")[0]
        expect(b"with ESMTPSA" in trace, f"RFC 3848: {trace!r}")
    return f"{len(recipients)} ports"


def waits_for_its_password(at: World, relay: Relay) -> None:
    """Somebody has set a new password and forgotten the relay."""
    at.set_password("another one")
    recipient = relay.send("waits.test")
    relay.wait_log("535 5.7.8")
    relay.wait_log(recipient, "status=deferred" if relay.name == "postfix" else " == ")
    at.set_password(at.password)
    emails.arrived_for(at.sink, recipient)


def returned_to(at: World, sender: str, words: bytes) -> None:
    """The relay's notice came, by its own login, and says why."""
    def notices() -> list[sink_module.Record]:
        return [one for one in at.sink.records() if not one.sender and sender in one.recipients]
    text = wait_until(notices, 30, f"a notice to {sender}")[0].content
    expect(words in b" ".join(text.split()), f"{words!r} is not in the notice: {text!r}")


def returns_what_may_not_go(at: World, relay: Relay) -> None:
    sender = f"{relay.name}@other.example"
    relay.send("far.test", sender)
    returned_to(at, sender, f"553 5.7.1 billing may not send as {sender}".encode())


def returns_what_has_no_tls(at: World, relay: Relay) -> None:
    sender = f"{relay.name}@shop.example"
    relay.send("clear.test", sender)
    returned_to(at, sender, b"530 5.7.0 Authentication required; send STARTTLS first")


def run_relay(counter: Cases, at: World, name: str, reason: str,
              start: Callable[[World], contextlib.AbstractContextManager[Relay]]) -> None:
    if reason:
        counter.fail(name, reason)
        return
    with start(at) as relay:
        for case in (by_each_port, waits_for_its_password, returns_what_may_not_go, returns_what_has_no_tls):
            counter.run(f"{name} {case.__name__.replace('_', ' ')}", case, at, relay)


def main() -> int:
    counter = cases.from_arguments(__doc__)
    with world() as at:
        counter.run("nodemailer by all mechanisms", by_nodemailer, at)
        counter.run("what nodemailer says", what_nodemailer_says, at)
        run_relay(counter, at, "Postfix", postfix.available(), postfix_relay)
        run_relay(counter, at, "Exim", exim.available(), exim_relay)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
