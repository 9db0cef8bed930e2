"""Nodes with the HTTP API, a user with an API key, and a receiver, for the tests of bulk sending.

with World(nodes=3, policy='streams { name: "news" kind: BULK users: "shop" }') as world:
    world.request("POST", "/v1/messages", {"from": SENDER, "to": ["a@people.test"], "subject": "x", "text": "y"})
    world.wait_for("a@people.test")

All mail goes to `world.sink`, a sink.Sink. Each node has one SMTP port, for submission and as MX. Clients are untrusted
unless they log in or connect from TRUSTED. `world.zone` holds the answers of the nodes' resolver.
"""

import contextlib
import dataclasses
import http.client
import json
import pathlib
import smtplib
import tempfile

import cases
import certs
import cluster
import dns_responder
import harness
import sink
import tools

USER = "shop"
PASSWORD = "correct horse"
DOMAIN = "shop.example"
SENDER = f"news@{DOMAIN}"
TRUSTED = "127.0.0.9"
SCOPES = "send,events,suppressions"
SECONDS = 60


@dataclasses.dataclass(frozen=True)
class Answer:
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    def json(self):
        return json.loads(self.body)


class World:
    """`policy`: more lines of the policy. `options`: harness.NodeOptions. `https`: the API uses `world.certificate`."""

    def __init__(self, nodes=1, policy="", sink_options=sink.SinkOptions(), https=False, **options):
        self._count, self._sink_options, self._https = nodes, sink_options, https
        self._options = harness.NodeOptions(**{
            "listener_extra": "roles: MX roles: SUBMISSION", **options,
            "policy_extra": f'trusted_networks: "{TRUSTED}"\npostmaster_address: "operator@outside.test"\n{policy}'})
        self.zone = {}
        self.cluster = None

    def __enter__(self):
        with contextlib.ExitStack() as stack:
            self.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp")))
            self.sink = stack.enter_context(sink.Sink(self._sink_options))
            self.dns = stack.enter_context(dns_responder.Responder(self.zone, ttl=1))
            self._start_nodes(stack)
            self.key = self.add_user(USER)
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *reason):
        return self._stack.__exit__(*reason)

    def _start_nodes(self, stack):
        self.certificate, key = certs.self_signed(self.folder)
        self._tls = f'tls {{ certificate_file: "{self.certificate}" key_file: "{key}" }}'
        secrets = self.folder / "secrets.key"
        tools.create_secrets_key(secrets)
        options = dataclasses.replace(
            self._options, routes={"*": f"[127.0.0.1]:{self.sink.port}", **self._options.routes},
            node_extra=f'{self._options.node_extra}\n{self._tls}\nsecrets_key_file: "{secrets}"\n'
                       f'resolver {{ forwarders: "127.0.0.1:{self.dns.port}" }}\n')
        if self._count == 1:
            self.nodes = [stack.enter_context(harness.Node(options))]
        else:
            self.cluster = stack.enter_context(cluster.Cluster(self._count, options))
            self.nodes = self.cluster.nodes
        for node in self.nodes:
            self.add_api(node)
        (self.cluster or self.nodes[0]).start()
        for node in self.nodes:
            node.wait_admin_service()

    def add_api(self, node):
        """For a node that has not started yet, such as one from cluster.add()."""
        node.api_port = harness.free_port()
        with open(node.config, "a", encoding="utf-8") as config:
            config.write(f'api {{ address: "127.0.0.1:{node.api_port}" {self._tls if self._https else ""} }}\n')

    @property
    def node(self):
        """The first node that is running."""
        return self.running()[0]

    def running(self):
        return [node for node in self.nodes if node.process is not None and node.process.poll() is None]

    def add_user(self, name, *flags, senders=f"@{DOMAIN}", scopes=SCOPES):
        """Returns the user's API key, once every running node knows it."""
        self.node.cli("user", "add", name, "--senders", senders, "--password-stdin", *flags, input_text=PASSWORD)
        key = self.node.cli_json("user", "key", "add", name, "--scopes", scopes)["key"]
        for node in self.running():
            cases.wait_until(lambda node=node: self.request("POST", "/v1/messages", {}, key, node).status != 401,
                             SECONDS, "the key is known")
        return key

    def set_policy(self, lines):
        """Replaces the lines that `policy` gave."""
        base = self._options.policy_extra.split("\n")[:2]
        self.node.apply_policy(policy_extra="\n".join([*base, lines]))
        version = self.node.status()["policy_version"]
        for node in self.running():
            cases.wait_until(lambda node=node: node.status()["policy_version"] == version, SECONDS, "the new policy")

    def add_dkim(self, domain=DOMAIN):
        """Returns {DNS name: TXT value} of a key that signs, as dkim_oracles.verify() takes it."""
        record = self.node.cli_json("dkim", "add", domain)["key"]["records"][0]
        self.zone[record["name"]] = dns_responder.Answer(records=((dns_responder.TXT, record["value"]),))
        cases.wait_until(lambda: self.node.dkim_check(domain)[0]["state"] == "signing", SECONDS, "it signs", poll=0.3)
        return {record["name"]: record["value"]}

    def address(self, node):
        return node.options.address

    def url(self, node=None):
        return f"{'https' if self._https else 'http'}://127.0.0.1:{(node or self.node).api_port}"

    def request(self, method, path, body=None, key=None, node=None, headers=None):
        """`body`: bytes, or else sent as JSON. `key`: USER's by default; "" sends none."""
        key = self.key if key is None else key
        fields = {"Authorization": f"Bearer {key}"} if key else {}
        if body is not None and not isinstance(body, bytes):
            body, fields["Content-Type"] = json.dumps(body).encode(), "application/json"
        host, port = self.address(node or self.node), (node or self.node).api_port
        connection = (http.client.HTTPSConnection(host, port, timeout=SECONDS, context=certs.client_context())
                      if self._https else http.client.HTTPConnection(host, port, timeout=SECONDS))
        with contextlib.closing(connection):
            connection.request(method, path, body, {**fields, **(headers or {})})
            response = connection.getresponse()
            return Answer(response.status, response.headers, response.read())

    def smtp_port(self, node, _user):
        return node.smtp_port

    def smtp(self, user=USER, node=None, source=""):
        """An smtplib client after STARTTLS, logged in unless `user` is None."""
        node = node or self.node
        client = smtplib.SMTP(self.address(node), self.smtp_port(node, user), local_hostname="client.test",
                              timeout=SECONDS, source_address=(source, 0))
        client.starttls(context=certs.client_context())
        client.ehlo()
        if user:
            client.login(user, PASSWORD)
        return client

    def arrived(self, address):
        """The sink's records for this recipient so far."""
        return [record for record in self.sink.records() if address in record.recipients]

    def wait_for(self, address, count=1):
        """Waits until the sink has that many records for the recipient, and returns them."""
        cases.wait_until(lambda: len(self.arrived(address)) >= count, SECONDS,
                         lambda: f"{count} messages for {address}:\n{self.node.log_tail(10)}")
        return self.arrived(address)
