"""One of three nodes has a fault in DNS, on its path or in its files. Mail that is deferred waits an hour.

Each case has its own cluster. A fault on the path is a second host, to which only the resolver of node 2 points.
Stalls from MAIL on are in stalled_deliveries.py.
"""

import concurrent.futures
import contextlib
import dataclasses
import smtplib
import sys
import tempfile
import time

import cases
import certs
import cluster as cluster_module
import dns_responder
import harness
import netns
import scripted_smtp
import tools
from cases import expect, expect_equal, wait_until
from dns_responder import MX, A, Answer

SECONDS = 180  # For a busy machine. The times that it took are printed.
GOOD, BAD, CLOSED = "192.0.2.25", "192.0.2.26", "192.0.2.27"
KEYWORDS = ("PIPELINING", "8BITMIME", "SMTPUTF8", "AUTH PLAIN")
MX_RECORD = Answer(((MX, "10 mx.far.test"),))


def host_at(address):
    return {"mx.far.test": Answer(((A, address),))}


@dataclasses.dataclass
class Fault:
    zone: dict = dataclasses.field(default_factory=lambda: host_at(BAD))
    host: dict = dataclasses.field(default_factory=dict)  # Arguments of the second host.
    has_roots: bool = True


FAULTS = {
    "STARTTLS is stripped": Fault(host={"tls": None}),
    "its trusted certificates are missing": Fault({}, has_roots=False),
    "the greeting refuses": Fault(host={"answers": {"GREETING": "554 Kein Dienst"}}),
    "MAIL is deferred": Fault(host={"answers": {"MAIL": "451 4.3.0 Local problem"}}),
    "MAIL needs a login": Fault(host={"answers": {"MAIL": "530 5.7.0 Authentication required"}}),
    "the handshake is reset": Fault(host={"answers": {"HANDSHAKE": scripted_smtp.RESET}}),
    "NXDOMAIN": Fault({"far.test": Answer(rcode=dns_responder.NXDOMAIN)}),
    "no records": Fault({"far.test": Answer()}),
    "SERVFAIL": Fault({"far.test": Answer(rcode=dns_responder.SERVFAIL)}),
    "the MX host is blocked as 0.0.0.0": Fault(host_at("0.0.0.0")),
    "the port is closed": Fault(host_at(CLOSED)),
    "the greeting is 521": Fault(host={"answers": {"GREETING": "521 no mail here"}}),
    "MAIL is refused in unknown words": Fault(host={"answers": {"MAIL": "550 Zugriff verweigert"}}),
    "relaying is denied": Fault(host={"answers": {"RCPT": "554 5.7.1 Relay access denied"}}),
    "SMTPUTF8 is stripped": Fault(host={"keywords": KEYWORDS[:2]}),
    "SIZE is lowered": Fault(host={"keywords": (*KEYWORDS, "SIZE 50")}),
}


class World(cluster_module.Cluster):
    def __init__(self, stack, fault, count=3):
        self.stack, self.fault, self.zones = stack, fault, []
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        self.roots, key = certs.self_signed(folder, "mx.far.test")
        tools.create_secrets_key(f"{folder}/secrets")
        usual = {"tls": certs.server_context(self.roots, key), "keywords": KEYWORDS}
        self.host = stack.enter_context(scripted_smtp.Host(GOOD, **usual))
        self.bad_host = stack.enter_context(scripted_smtp.Host(BAD, self.host.port, **{**usual, **fault.host}))
        self.senders = stack.enter_context(scripted_smtp.Host(keywords=KEYWORDS))
        super().__init__(count, harness.NodeOptions(
            routes={"back.test": self.senders.hop}, retry_waits=("1h",), expiry="5d", steady_leaders=False,
            node_extra=f'secrets_key_file: "{folder}/secrets"\n',
            policy_extra=f'routes {{ destination: "*" next_hop: "mx" port: {self.host.port} tls: TLS_VERIFY }}'))
        stack.enter_context(self).start()

    def make_node(self, options):
        fault = self.fault if len(self.zones) == 1 else Fault({})
        self.zones.append({"far.test": MX_RECORD, **host_at(GOOD), **fault.zone})
        dns = self.stack.enter_context(dns_responder.Responder(self.zones[-1], ttl=1))
        options.node_extra += f'resolver {{ forwarders: "127.0.0.1:{dns.port}" }}\n'
        options.environment = {"SSL_CERT_FILE": str(self.roots)} if fault.has_roots else {}
        return harness.Node(options)

    def send(self, node, recipients):
        with smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", SECONDS) as client:
            for recipient in recipients:
                client.sendmail("ann@back.test", [recipient], f"Subject: {recipient}\r\n\r\nHello\r\n".encode(),
                                ["SMTPUTF8"])
        return recipients


def the_mail_moves_and_the_node_is_named(stack, fault):
    world = World(stack, fault)
    start = time.monotonic()
    sent = world.send(world.nodes[1], [f"jörg{number}@far.test" for number in range(6)])
    wait_until(lambda: world.senders.taken or sorted(world.host.delivered()) == sent, SECONDS,
               lambda: f"all mail is delivered:\n{world.nodes[1].log_tail(10)}", 0.2)
    seconds = time.monotonic() - start
    expect_equal(len(world.senders.taken), 0, "DSNs")

    def overview():
        return " ".join(world.nodes[0].cli("overview", check=False).stdout.lower().split())
    wait_until(lambda: "no outbound path to far.test" in overview().partition("node 2")[2], SECONDS, overview, 1)
    return f"delivered after {seconds:.0f} s"


def a_mistyped_domain_bounces_unless_it_has_just_accepted_mail(stack):
    world = World(stack, Fault({}))
    first, second, third = world.nodes
    for zone in world.zones:
        zone["near.test"] = MX_RECORD  # It shows that the resolvers work.
    world.send(first, ["a@far.test", "a@near.test"])
    harness.wait_empty(world.nodes)
    for zone in world.zones:
        del zone["far.test"]
    world.send(second, ["b@far.test"])
    wait_until(lambda: world.senders.taken or "event=deferred" in second.log_text(), SECONDS, "an attempt")
    expect_equal(len(world.senders.taken), 0, "DSNs")
    why = first.cli("queue", "why", first.cli_json("queue", "list")["messages"][0]["queue_id"]).stdout
    expect("outcome rule known_domain" in why and "(until " in why, why)
    third.kill()
    start = time.monotonic()
    sent = world.send(first, [f"user{number}@typo{number % 5}.test" for number in range(20)])
    wait_until(lambda: len(world.senders.taken) == len(sent), SECONDS, "DSNs, with one node down")
    return f"bounced after {time.monotonic() - start:.1f} s"


def a_refusal_that_no_other_node_overcomes_bounces(stack):
    world = World(stack, Fault({}))
    start = time.monotonic()
    denied = "554 5.7.1 Relay access denied"
    for count, answer in enumerate((denied, lambda session: None if "postmaster" in session.last["RCPT"] else denied)):
        world.host.answers["RCPT"] = answer
        world.send(world.nodes[count], ["a@far.test"])
        wait_until(lambda: len(world.senders.taken) > count, SECONDS, "a DSN")
    return f"both bounced after {time.monotonic() - start:.1f} s"


def send_with_login(world):
    """Returns the seconds until the mail of node 2 is delivered."""
    first, second, _ = world.nodes
    first.cli("secret", "set", "provider", input_text="password")
    first.apply_policy(policy_extra=f'routes {{ destination: "*" next_hop: "[mx.far.test]:{world.host.port}" '
                                    'login { user: "api-key" password_secret: "provider" } }')
    wait_until(lambda: len({node.status()["policy_version"] for node in world.nodes}) == 1, SECONDS, "the policy")
    start = time.monotonic()
    sent = world.send(second, [f"user{number}@far.test" for number in range(6)])
    wait_until(lambda: sorted(world.host.delivered()) == sent, SECONDS, second.log_tail, 0.2)
    return time.monotonic() - start


def a_path_failure_does_not_show_the_user_name(stack):
    world = World(stack, FAULTS["the port is closed"])
    send_with_login(world)
    log = world.nodes[1].log_text()
    expect("event=cannot_lead" in log and "api-key" not in log, log[-3000:])


def a_login_is_refused_from_one_node(stack):
    world = World(stack, Fault(host={"answers": {"AUTH": "535 5.7.8 Authentication failed"}}))
    seconds = send_with_login(world)
    expect_equal(len(world.bad_host.said("AUTH")), 1, "refused logins")

    def blames_only_the_node(asked):
        overview = asked.cli("overview", check=False).stdout
        return "outbound path" in overview and "secret set" not in overview
    wait_until(lambda: all(map(blames_only_the_node, world.nodes)), SECONDS, "the overview names the cause", 1)
    world.bad_host.answers = {}
    world.nodes[1].cli("route", "test", "far.test")
    world.settle()
    return f"delivered after {seconds:.0f} s"


def with_stack(case, *arguments):
    with contextlib.ExitStack() as stack:
        return case(stack, *arguments)


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    tools.must("ip", "link", "set", "lo", "up")
    tools.must("ip", "route", "add", "local", "192.0.2.0/24", "dev", "lo")
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        for name, fault in FAULTS.items():
            pool.submit(counter.run, name, with_stack, the_mail_moves_and_the_node_is_named, fault)
        for case in (a_mistyped_domain_bounces_unless_it_has_just_accepted_mail,
                     a_refusal_that_no_other_node_overcomes_bounces, a_login_is_refused_from_one_node,
                     a_path_failure_does_not_show_the_user_name):
            pool.submit(counter.run, case.__name__.replace("_", " "), with_stack, case)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
