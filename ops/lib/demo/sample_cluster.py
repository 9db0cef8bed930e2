"""Sample data for every page of the console, and three nodes with it that need no root, for `ops/dev demo --keep`.

    with sample_cluster.running() as sample:
        sample.nodes[0].cli("queue", "list")
        sample.send_one()

The mail is real, and stays on loopback: every route and the resolver lead to sample_servers.py. Only the statistics of
the time before the start are invented. Clients at 127.0.0.1 may relay.
The browser tests put the same data on installed nodes: see tests/e2e/console/sample_site.py.
"""

import contextlib
import pathlib
import random
import secrets
import smtplib
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence

import cases
import cluster as cluster_module
import dns_responder
import harness
import sample_mail
import sample_servers
import sample_statistics
from sample_mail import SHOP

SECONDS = 60
DNS_TTL = 5  # A node asks for a DKIM record before it is published.
RESTART_EXIT_CODE = 75  # The caller must then spawn the node again, as its supervisor.
UNTRUSTED_ADDRESS = "127.0.9.9"
THROTTLED = "slowmail.example"  # Defers all mail.
PAUSED = "oldmail.example"  # By an operator.
BLOCKING = "strict.example"  # Refuses this relay, which causes an automatic pause.
HOSTED = ("lawfirm.example", "architects.example", "clinic.example")  # Delivered mail is kept.
HOSTED_DOWN = "bakery.example"  # Its primary is unreachable.
# Nodes on loopback cannot be its MX hosts, which causes a warning. Below SHOP, that domain would have it too.
RETURNS = "bounce.fernway-news.example"
MAILBOXES = ("info", "jane", "paul", "accounts", "former.partner")

# In place of what `holdfast setup` writes.
LOOPBACK_POLICY = f"""
postmaster_address: "postmaster@{SHOP}"
trusted_networks: "127.0.0.1"
recipient_delimiter: "+"
"""
POLICY = f"""
mail_name: "relay.{SHOP}"
keep_subjects: true
own_hosts: "backup.{SHOP}"

domain_profiles {{ name: "partners" keep_delivered: "7d" down_after: "5s" return_guard: "1s" }}
streams {{ name: "receipts" default_for: "shop" }}
streams {{ name: "news" kind: BULK return_domain: "{RETURNS}" }}
# No stream uses this pool: nodes on one machine cannot have addresses of their own.
pools {{ name: "marketing" addresses {{ ip: "198.51.100.41" ehlo_name: "out1.{SHOP}" warm_up {{}} }} }}
"""


def make_certificate(folder: pathlib.Path) -> str:
    """A file with a self-signed certificate and its key. SMTP AUTH needs TLS."""
    path = folder / "tls.pem"
    path.touch(mode=0o600)
    path.write_bytes(subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "90",
         "-subj", f"/CN=relay.{SHOP}", "-addext", f"subjectAltName=DNS:*.{SHOP},IP:127.0.0.1", "-keyout", "-"],
        check=True, capture_output=True).stdout)
    return str(path)


class Sample:
    """A subclass provides `nodes`, with `policy` and the default route `next_hop`. fill() adds the rest by commands."""

    nodes: Sequence[harness.Node]
    network = "127.0.0.0/8"  # Of the nodes.
    untrusted_address = UNTRUSTED_ADDRESS
    submission_port = 0  # 0: a node's smtp_port.

    def __init__(self, folder: pathlib.Path, servers: sample_servers.Servers) -> None:
        self._chance = random.Random(7)
        self._folder = folder
        self.password = secrets.token_urlsafe()  # Of all SMTP users.
        self.servers = servers
        servers.refusals[THROTTLED] = "451 4.7.28 Too many messages from your address; try again later"
        servers.refusals[BLOCKING] = "554 5.7.1 Service unavailable; client host blocked using zen.spamhaus.org"
        self.next_hop = servers.add_host("mx.mailhost.example")
        self.policy = POLICY
        for domain in (*list(sample_mail.DESTINATIONS)[:3], THROTTLED, BLOCKING):
            self.policy += f'routes {{ destination: "{domain}" next_hop: "{servers.add_host(f"mx1.{domain}")}" }}\n'
        self.policy += f'milters {{ name: "spam" address: "{servers.address}:{servers.milter_port}" for: UNTRUSTED }}\n'

    def _cli(self, *arguments: str, text: str | None = None) -> str:
        return str(self.nodes[0].cli(*arguments, input_text=text).stdout)

    def _extend_policy(self, lines: str, reason: str) -> None:
        text = self.nodes[0].cli_json("policy", "show")["policy_text"]
        self._cli("policy", "apply", "-", "--reason", reason, text=text + lines)

    def _connect(self, node: harness.Node, port: int = 0) -> smtplib.SMTP:
        return smtplib.SMTP(node.options.address, port or node.smtp_port, "client.example", SECONDS,
                            (self.untrusted_address, 0))

    def send(self, user: str, recipient: str, subject: str = "", sender: str = "",
             node: harness.Node | None = None) -> None:
        """As an SMTP user, or from outside if that is empty; by default to node 1. Raises smtplib's errors."""
        with self._connect(node or self.nodes[0], self.submission_port if user else 0) as client:
            if user:
                client.starttls()
                client.login(user, self.password)
            client.send_message(sample_mail.compose(self._chance, user, recipient, subject, sender))

    def send_one(self) -> None:
        """An everyday message to any running node, which may refuse it."""
        chance = self._chance
        node = chance.choice([one for one in self.nodes if one.process.poll() is None] or self.nodes)
        with contextlib.suppress(OSError):
            if chance.random() < 0.15:
                self.send("", f"{chance.choice((*MAILBOXES[:4], 'sales'))}@{chance.choice(HOSTED)}", node=node)
            else:
                self.send(sample_mail.weighted(chance, sample_mail.USERS), sample_mail.customer(chance), node=node)

    def fill(self, announce: Callable[[str], None] = lambda _: None) -> None:
        """`announce` gets the name of each step before it begins."""
        for name, step in (("users and DKIM keys", self._add_senders), ("hosted domains", self._add_hosted_domains),
                           ("limits, a webhook and suppressions", self._add_settings),
                           ("mailings", self._send_mailings), ("mail that is deferred or bounces", self._send_problems),
                           ("everyday mail", self._send_everyday_mail), ("a complaint", self._send_complaint)):
            announce(name)
            step()

    def _send_everyday_mail(self) -> None:
        for _ in range(40):
            self.send_one()

    def _send_complaint(self) -> None:
        newsletter = cases.wait_until(lambda: self.servers.last_newsletter, SECONDS, "a newsletter is delivered")
        with self._connect(self.nodes[0]) as client:
            client.sendmail("", [f"fbl@{RETURNS}"], sample_mail.complaint(newsletter))
        cases.wait_until(lambda: "former.partner" in self._cli("kept", "list", "--failed"), SECONDS,
                         "a dead letter", poll=0.3)

    def _add_senders(self) -> None:
        for user in (*sample_mail.USERS, "marketing"):
            self._cli("user", "add", user, "--senders", f"@{SHOP}", "--contact", f"it@{SHOP}",
                      "--rate-limit", "20000/1h", "--password-stdin", text=self.password)
        self._cli("user", "key", "add", "shop")
        for domain in (SHOP, RETURNS):
            self.servers.publish(domain, dns_responder.TXT, f"v=spf1 ip4:{self.network} -all")
            self.servers.publish(domain, dns_responder.MX, f"10 mx.{SHOP}")
        self.servers.publish(f"mx.{SHOP}", dns_responder.A, "127.0.9.1")
        self.servers.publish(f"_dmarc.{SHOP}", dns_responder.TXT, f"v=DMARC1; p=quarantine; rua=mailto:dmarc@{SHOP}")
        for record in self.nodes[0].cli_json("dkim", "add", SHOP)["key"]["records"]:
            self.servers.publish(record["name"], dns_responder.TXT, record["value"])
        self._cli("dkim", "add", "fernway-outlet.example")  # Its records are not published.
        cases.wait_until(lambda: self.nodes[0].dkim_check(SHOP)[0]["published"], SECONDS, "the DKIM record is found", 1)

    def _add_hosted_domains(self) -> None:
        primaries = {domain: self.servers.add_host(f"mail.{domain}") for domain in HOSTED}
        primaries[HOSTED_DOWN] = f"[mail.{HOSTED_DOWN}]:{harness.free_port(self.servers.address)}"
        self.servers.publish(f"mail.{HOSTED_DOWN}", dns_responder.A, self.servers.address)
        self.servers.publish(f"backup.{SHOP}", dns_responder.A, "127.0.9.2")
        for domain in primaries:
            for record in (f"10 mail.{domain}", f"20 backup.{SHOP}"):
                self.servers.publish(domain, dns_responder.MX, record)
        rows = "".join(f"{domain},{primary},partners,it@{SHOP}\n" for domain, primary in primaries.items())
        self._cli("hosted", "import", "-", "--reason", "backup MX for our partners",
                  text=f"domain,primary,profile,contact\n{rows}")
        self._cli("recipients", "add", "--force", *(f"{name}@{domain}" for domain in primaries for name in MAILBOXES))

    def _add_settings(self) -> None:
        limit = 'destinations { destination: "telco.example" connections_max: 4 message_rate: "600/1m" }\n'
        self._extend_policy(limit, "limit requested by telco.example")
        self._cli("secret", "set", "fallback-smarthost", text=secrets.token_urlsafe())
        self._cli("webhook", "add", "crm", f"http://{self.servers.address}:{self.servers.webhook_port}/mail-events",
                  "--allow-http", "--types", "bounced,complained,unsubscribed")
        self._cli("suppression", "add", "rita.moreau@postbox.example", "--note", "asked by phone")
        self._cli("suppression", "add", "sam.taylor@bigmail.example", "--cause", "unsubscribe")
        self._cli("destination", "pause", PAUSED, "--for", "12h", "--reason", "their migration, ticket 4182")

    def _send_mailings(self) -> None:
        page = self._folder / "news.html"
        page.write_text(sample_mail.NEWSLETTER)
        # The throttled recipients keep one mailing in progress.
        delayed = [sample_mail.customer(self._chance, THROTTLED) for _ in range(12)]
        failing = ["former.reader@inbox.example", "former.member@bigmail.example", "sam.taylor@bigmail.example"]
        mailings: list[tuple[str, int, list[str], list[str]]] = [
            ("Club members' preview", 20, [], []),
            ("Winter sale", 50, delayed + failing, []),
            ("Spring catalogue", 200, [], ["--at", "3d"])]
        for name, size, more, options in mailings:
            addresses = sorted({*more, *(sample_mail.customer(self._chance) for _ in range(size))})
            rows = "".join(f"{one},{one.split('.')[0].title()}\n" for one in addresses)
            self._cli("mailing", "send", "--list", "-", "--html", str(page), "--name", name, "--user", "marketing",
                      "--subject", name + " for you, {{name}}", "--from", f"Fernway Outdoor <news@{SHOP}>",
                      "--stream", "news", "--no-wait", *options, text=f"email,name\n{rows}")

    def _send_problems(self) -> None:
        for domain, count in ((THROTTLED, 14), (PAUSED, 4), (BLOCKING, 6)):
            for _ in range(count):
                user = sample_mail.weighted(self._chance, sample_mail.USERS)
                self.send(user, sample_mail.customer(self._chance, domain))
        for name in ("former.customer@bigmail", "full.inbox@postbox", "new.client@university"):
            self.send("billing", f"{name}.example")
        self.send("shop", "rita.moreau@postbox.example")
        for name in MAILBOXES[:4]:
            self.send("", f"{name}@{HOSTED[0]}")
            self.send("", f"{name}@{HOSTED_DOWN}")
        self.send("", f"former.partner@{HOSTED[0]}", "Signed contract")
        self.send("", f"accounts@{HOSTED[0]}", "Urgent wire transfer", "ceo@lawf1rm.example")
        for refused in (f"jnae@{HOSTED[0]}", "anybody@bigmail.example"):
            with contextlib.suppress(smtplib.SMTPRecipientsRefused):
                self.send("", refused)
        with self._connect(self.nodes[0], self.submission_port) as client, \
                contextlib.suppress(smtplib.SMTPAuthenticationError):
            client.starttls()
            client.ehlo()
            client.auth("PLAIN", lambda _=None: "\0scanner\0outdated")


class SampleCluster(Sample):
    """On loopback, with ports from the kernel."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="holdfast-")))
        self._pem = make_certificate(folder)
        super().__init__(folder, sample_servers.Servers(stack, self._pem))
        dns = stack.enter_context(dns_responder.Responder(self.servers.zone, ttl=DNS_TTL))
        self.cluster = stack.enter_context(cluster_module.Cluster(3, self._options(dns.port), cluster_id="fernway"))
        self.nodes = self.cluster.nodes
        statistics = sample_statistics.saved_figures(time.time())
        for number, node in enumerate(self.nodes, 1):
            name = f"relay{number}.{SHOP}"
            node.config.write_text(node.config.read_text().replace(cluster_module.host_name(number), name))
            self.servers.publish(name, dns_responder.A, "127.0.0.1")
            node.data.mkdir(mode=0o700)
            (node.data / "statistics").write_bytes(statistics)

    def _options(self, dns_port: int) -> harness.NodeOptions:
        key = self._folder / "secrets.key"
        subprocess.run([harness.find_binary("ops/cli/holdfast"), "secret", "key", "create", "--file", key],
                       check=True, capture_output=True)
        resolver = f'resolver {{ forwarders: "127.0.0.1:{dns_port}" trust_anchor_file: "off" }}\n'
        tls = f'tls {{ certificate_file: "{self._pem}" key_file: "{self._pem}" }}\n'
        return harness.NodeOptions(routes={"*": self.next_hop}, retry_waits=("3s", "1m", "10m"), expiry="5d",
                                   policy_extra=LOOPBACK_POLICY + self.policy,
                                   environment={"SSL_CERT_FILE": self._pem, "HOLDFAST_SUPERVISED": "1"},
                                   node_extra=f'secrets_key_file: "{key}"\n{resolver}{tls}', steady_leaders=False)


@contextlib.contextmanager
def running(announce: Callable[[str], None] = lambda _: None) -> Iterator[SampleCluster]:
    with contextlib.ExitStack() as stack:
        sample = SampleCluster(stack)
        sample.cluster.start()
        sample.fill(announce)
        yield sample
