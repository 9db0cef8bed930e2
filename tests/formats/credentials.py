"""The credentials of feature level 2 in a sample: a user, a secret for a provider, and DKIM keys.

One message proves all of them: the user authenticates, the node signs the message, and the provider accepts it only
after SMTP AUTH with the secret.
"""

import contextlib
import dataclasses
import pathlib
import re
import smtplib
import tempfile
import types
import typing
import unittest.mock
from collections.abc import Iterator

import dkim

import cases
import certs
import cluster as cluster_module
import dns_responder
import emails
import harness
import sample
import sink as sink_module
import smtp_client

USER = "billing"
DOMAIN = "shop.example"
SENDER = f"news@{DOMAIN}"
PROVIDER_DOMAIN = "provider.test"
PROVIDER_ACCOUNT, PROVIDER_PASSWORD = "apikey", "only-for-a-sample"
SECRET = "provider"
SECRETS_KEY = "secrets.key"
SIGNATURES = re.compile(rb"(?:DKIM-Signature:.*\r\n(?:[ \t].*\r\n)*)*")


@dataclasses.dataclass
class Site:
    """What is around the nodes: DNS, a provider, a certificate for SMTP, and the sample's folder `files`."""

    folder: pathlib.Path
    zone: dict[str, dns_responder.Answer]
    dns_port: int
    provider: sink_module.Sink

    @property
    def files(self) -> pathlib.Path:
        return self.folder / sample.FILES

    def options(self, **more: typing.Any) -> harness.NodeOptions:
        options = harness.NodeOptions(node_extra=f'resolver {{ forwarders: "127.0.0.1:{self.dns_port}" }}\n',
                                      steady_leaders=False, **more)
        options.listener_extra = "roles: MX roles: SUBMISSION"
        options.environment = {"SSL_CERT_FILE": str(self.folder / "cert.pem")}
        options.node_extra += (
            f'tls {{ certificate_file: "{self.folder}/cert.pem" key_file: "{self.folder}/key.pem" }}\n'
            f'secrets_key_file: "{self.files / SECRETS_KEY}"\n')
        return options

    def publish(self, records: dict[str, str]) -> None:
        for name, text in records.items():
            self.zone[name] = dns_responder.Answer(((dns_responder.TXT, text),))


@contextlib.contextmanager
def site() -> Iterator[Site]:
    zone: dict[str, dns_responder.Answer] = {}
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as name, \
            dns_responder.Responder(zone, ttl=1) as dns:
        context = certs.server_context(*certs.self_signed(name))
        options = sink_module.SinkOptions(defer_tries=0, tls=context, accounts={PROVIDER_ACCOUNT: PROVIDER_PASSWORD})
        with sink_module.Sink(options) as provider:
            made = Site(pathlib.Path(name), zone, dns.port, provider)
            made.files.mkdir()
            yield made


def provider_route(port: int) -> str:
    return (f'routes {{ destination: "{PROVIDER_DOMAIN}" next_hop: "[127.0.0.1]:{port}" '
            f'login {{ user: "{PROVIDER_ACCOUNT}" password_secret: "{SECRET}" }} }}\n')


def create(at: Site, cluster: cluster_module.Cluster) -> tuple[str, dict[str, str]]:
    """Returns the user's password, and the DNS records of an RSA and an Ed25519 key, both of which sign."""
    first, last = cluster.nodes[0], cluster.nodes[-1]
    first.cli("secret", "key", "create", "--file", str(at.files / SECRETS_KEY))
    for node in cluster.nodes:
        cases.wait_until(lambda: node.cli("secret", "set", SECRET, input_text=PROVIDER_PASSWORD,
                                          check=False).returncode == 0, 30, "each node has read the secrets key")
    password = first.cli("user", "add", USER, "--senders", f"@{DOMAIN}").stdout.split()[-1]
    records = {}
    for kind in ((), ("--ed25519",)):
        record = last.cli_json("dkim", "add", DOMAIN, *kind)["key"]["records"][0]
        records[record["name"]] = record["value"]
    at.publish(records)

    def states(node: harness.Node, verb: str) -> list[str]:
        return [key["state"] for key in node.cli_json("dkim", verb, DOMAIN)["keys"]]

    for node, verb in ((last, "check"), *((node, "list") for node in cluster.nodes)):
        cases.wait_until(lambda: states(node, verb) == ["signing"] * len(records), 30,
                         lambda: f"the keys sign: {node.cli('dkim', 'list').stdout}", poll=0.3)
    return password, records


def send(node: harness.Node, password: str, identity: str, recipient: str) -> tuple[str, bytes]:
    """As the user. Returns the queue id and the content."""
    content = smtp_client.make_message(identity, SENDER, recipient, 300)
    context = certs.client_context()
    with smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", timeout=emails.SECONDS) as client:
        client.starttls(context=context)
        client.login(USER, password)
        client.mail(SENDER)
        client.rcpt(recipient)
        code, text = client.data(content)
    cases.expect_equal(code, 250, f"the reply to the user's message ({text!r})")
    return text.split()[-1].decode(), content


def without_signatures(content: bytes) -> bytes:
    return SIGNATURES.sub(b"", content, count=1)


def expect_signed(at: Site, identity: str, records: dict[str, str]) -> None:
    """The provider has the message, with a valid signature of each key."""
    mail = dkim.DKIM(emails.arrived(at.provider, identity)[0].content)
    asked = []

    def look_up(name: bytes, timeout: int = 5) -> bytes:
        asked.append(name.decode().rstrip("."))
        return records[asked[-1]].encode()

    # dkimpy refuses a signature from the future, and the node's clock is the sample's, not this machine's.
    with unittest.mock.patch.object(dkim, "time", types.SimpleNamespace(time=lambda: 2 ** 33)):
        for number in range(len(records)):
            cases.expect(mail.verify(number, dnsfunc=look_up), f"signature {number} of {identity} does not verify")
    cases.expect_equal(sorted(asked), sorted(records), "the keys that signed")


def expect_relayed(at: Site, node: harness.Node, password: str, records: dict[str, str], identity: str) -> None:
    """The policy must have provider_route()."""
    send(node, password, identity, f"user@{PROVIDER_DOMAIN}")
    expect_signed(at, identity, records)
