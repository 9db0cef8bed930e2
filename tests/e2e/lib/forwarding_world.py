"""A cluster that forwards as docs/guides/forwarding.md says, with default settings and scripted MX hosts.

It needs a network namespace: call prepare_network() first. Clients on loopback are trusted.
"""

import base64
import contextlib
import os
import shlex
import smtplib

import dns_responder
import guide
import harness
import netns
import refusal_world
import scripted_smtp
import tools
from cases import expect_equal, wait_until
from dns_responder import MX, TXT, A, Answer

PAGE = harness.ROOT / "docs/guides/forwarding.md"
SECONDS = 90
SRS_DOMAIN = "fwd.example.net"
AUTHOR, CHAIR, ANNA = "joe@author.example", "chair@club.example", "anna@mail.example"
# SPF allows only the first for the author and for example.net.
GENUINE, FORGER, TRUSTED = "198.51.100.7", "198.51.100.66", "127.0.0.1"
DOMAINS = ("mail.example", "post.example", "author.example", "corp.example", "example.net", "spam.example")


def prepare_network():
    netns.require()
    tools.must("ip", "link", "set", "lo", "up")
    for network in ("192.0.2.0/24", "198.51.100.0/24", "198.18.0.0/16"):
        tools.must("ip", "route", "add", "local", network, "dev", "lo")


def make_zone():
    zone = {SRS_DOMAIN: Answer(((TXT, "v=spf1 ip4:192.0.2.0/24 -all"),))}
    for number, domain in enumerate(DOMAINS):
        zone[domain] = Answer(((MX, f"10 mx.{domain}"), (TXT, f"v=spf1 ip4:{GENUINE} -all")))
        zone[f"mx.{domain}"] = Answer(((A, f"198.18.{number}.25"),))
    return zone


def message(subject, author=AUTHOR):
    return f"From: <{author}>\r\nSubject: {subject}\r\n\r\nHello\r\n".encode()


@contextlib.contextmanager
def answering(world, verb, answer):
    world.hosts.answers[verb] = answer
    try:
        yield
    finally:
        del world.hosts.answers[verb]


class World:
    def __init__(self, stack, folder, nodes=3, policy="", program="node/holdfastd"):
        """`program` is that of a single node."""
        self.folder, self.zone = folder, make_zone()
        self.hosts = stack.enter_context(scripted_smtp.Host("0.0.0.0"))
        self.hosts.keywords += ("DSN",)
        self.dns = stack.enter_context(dns_responder.Responder(self.zone))
        if not (folder / "secrets.key").exists():
            tools.create_secrets_key(folder / "secrets.key")
        options = harness.NodeOptions(
            defaults=True,
            node_extra=f'resolver {{ forwarders: "127.0.0.1:{self.dns.port}" }}\n'
                       f'secrets_key_file: "{folder}/secrets.key"\n',
            policy_extra=f'routes {{ destination: "*" next_hop: "mx" port: {self.hosts.port} }}\n'
                         f'postmaster_address: "operator@corp.example"\nrecipient_delimiter: "+"\n{policy}')
        if nodes == 1:
            self.nodes = [stack.enter_context(harness.Node(options))]
            self.nodes[0].program = program
            self.nodes[0].start()
        else:
            self.cluster = stack.enter_context(refusal_world.Nodes(options))
            self.cluster.start()
            self.nodes = self.cluster.nodes
        for node in self.nodes:
            node.wait_admin_service()

    @property
    def node(self):
        return next(node for node in self.nodes if node.process.poll() is None)

    def follow_guide(self, secret=""):
        """Returns what its last commands print."""
        self.set_secret(secret or base64.b64encode(os.urandom(24)).decode())
        self.change_policy(lambda text: text + guide.block(PAGE, "forwarding {"))
        (self.folder / "aliases.txt").write_text(guide.block(PAGE, f"{CHAIR} "))
        lines = guide.block(PAGE, "hosted add").replace("aliases.txt", str(self.folder / "aliases.txt")).splitlines()
        return "".join(self.node.cli(*shlex.split(line)[1:]).stdout for line in lines)

    def set_secret(self, value):
        self.node.cli("secret", "set", "srs", input_text=value + "\n")

    def change_policy(self, change):
        text = change(self.node.cli("policy", "show").stdout)
        self.node.cli("policy", "apply", "-", "--reason", "test", input_text=text)
        self.await_all()

    def load_aliases(self, text, check=True):
        (self.folder / "aliases.txt").write_text(guide.block(PAGE, f"{CHAIR} ") + text)
        return self.node.cli("recipients", "import", str(self.folder / "aliases.txt"), "--aliases", "--force",
                             check=check)

    def await_all(self):
        running = [node for node in self.nodes if node.process.poll() is None]
        wait_until(lambda: len({node.cli_json("status")["policy_version"] for node in running}) == 1, SECONDS,
                   "all nodes have the policy")

    @contextlib.contextmanager
    def transaction(self, sender, node=None, source=GENUINE, options=()):
        with smtplib.SMTP("127.0.0.1", (node or self.node).smtp_port, "client.test", SECONDS, (source, 0)) as client:
            client.ehlo()
            # MAIL is deferred for a moment after a node has failed.
            wait_until(lambda: client.mail(sender, options)[0] == 250, SECONDS, "MAIL is accepted", 0.5)
            yield client

    def offer(self, recipients, content=None, sender=AUTHOR, **where):
        """The first refusal of a recipient, or the reply to the content. Without content, to the last RCPT."""
        with self.transaction(sender, **where) as client:
            for recipient in recipients:
                code, text = client.docmd(f"RCPT TO:<{recipient}>")
                if code != 250:
                    break
            if code == 250 and content is not None:
                code, text = client.data(content)
            return f"{code} {text.decode()}"

    def send(self, recipients, content, **more):
        """Returns the queue id."""
        reply = self.offer(recipients, content, **more)
        expect_equal(reply[:3], "250", reply)
        return reply.split()[-1]

    def arrivals(self, subject):
        """(sender, recipient, content), but no DSNs that quote it."""
        return [(scripted_smtp.path_of(one.mail), scripted_smtp.path_of(rcpt), one.content)
                for one in self.hosts.taken for rcpt in one.rcpts
                if f"Subject: {subject}\r\n".encode() in one.content.partition(b"\r\n\r\n")[0] + b"\r\n"]

    def arrived(self, subject, count=1):
        wait_until(lambda: len(self.arrivals(subject)) >= count, SECONDS,
                   lambda: f"`{subject}` arrives:\n{self.node.cli('queue', 'list').stdout}")
        return sorted(self.arrivals(subject), key=lambda one: one[1])

    def srs_address(self, subject, sender=AUTHOR, **where):
        self.send([CHAIR], message(subject), sender=sender, **where)
        return self.arrived(subject)[0][0]

    def wait_idle(self):
        harness.wait_empty([node for node in self.nodes if node.process.poll() is None])
