"""A cluster with hosted domains, and a private Postfix as their primary, for the tests of the backup MX.

with World(nodes=3, profile="verify: ASK_PRIMARY") as world:     # hosts customer.test with the profile "test"
    world.load_recipients(["alice@customer.test"])
    world.primary.stop()
    code, text = world.send(["alice@customer.test"], "id-1")
    world.primary.start()
    world.wait_delivered("id-1")

The primary hands the mail that it accepts to `world.mailboxes`, a sink.Sink. All other mail of the cluster, such as
DSNs and warnings, goes to the sink `world.outside`. Clients are untrusted unless they connect from TRUSTED.
"""

import contextlib
import dataclasses
import os
import smtplib

import cases
import cluster
import dns_responder
import emails
import harness
import postfix
import sink

DOMAIN = "customer.test"
USERS = (f"alice@{DOMAIN}", f"bob@{DOMAIN}")
SENDER = "sender@outside.test"
TRUSTED = "127.0.0.9"
SECONDS = 60
# For `dns`: SENDER fails SPF, so its DSNs are withheld.
FORGED = {"outside.test": dns_responder.Answer(((dns_responder.TXT, "v=spf1 -all"),))}

PRIMARY_MAIN = """relay_domains = texthash:$config_directory/domains
relay_recipient_maps = texthash:$config_directory/users
mynetworks = 192.0.2.0/24
recipient_delimiter = +
smtpd_error_sleep_time = 0
smtpd_hard_error_limit = 100000
"""


class Primary(postfix.Postfix):
    """Accepts the addresses of its user table, and refuses the others of its domains with 550 5.1.1."""

    def __init__(self, mailbox_port, users=USERS, domains=(DOMAIN,), extra=""):
        super().__init__(mailbox_port, PRIMARY_MAIN + extra)
        self.address = f"[127.0.0.1]:{self.port}"  # For `hosted add --primary`.
        self.users = list(users)
        self.running = False
        self._write_map("domains", domains)
        self._write_map("users", users)

    def __enter__(self):
        super().__enter__()
        self.running = True
        return self

    def _write_map(self, name, keys):
        path = self.directory / "config" / name
        path.write_text("".join(f"{key} OK\n" for key in keys))
        os.utime(path, (0, 0))  # Postfix waits before it reads a file that has just changed.

    def stop(self):
        """Afterwards connections are refused. Mail that it has accepted stays in its queue."""
        self._end_master()
        self.running = False
        cases.wait_until(lambda: not self._listens(), SECONDS, "the primary's port is closed")

    def _listens(self):
        # The daemons share the listening socket and end after the master. A connection would keep one alive.
        with open("/proc/net/tcp", encoding="ascii") as table:
            return any(row[1] == f"0100007F:{self.port:04X}" and row[3] == "0A" for row in map(str.split, table))

    def start(self):
        self._start_master()
        self.running = True

    def set_users(self, users):
        """Replaces the user table. A running primary is restarted; a stopped one stays stopped."""
        self._replace_map("users", users)

    def set_domains(self, domains):
        self._replace_map("domains", domains)

    def _replace_map(self, name, keys):
        was_running = self.running
        if was_running:
            self.stop()
        self._write_map(name, keys)
        if was_running:
            self.start()

    def empty(self):
        """Like a reinstalled server, it refuses every recipient."""
        self.set_users([])

    def repair(self):
        self.set_users(self.users)


def message(identity, body="text\r\n"):
    return (f"X-Holdfast-Id: {identity}\r\nFrom: <{SENDER}>\r\nMessage-ID: <{identity}@outside.test>\r\n"
            f"Subject: {identity}\r\n\r\n{body}").encode()


class World:
    """`profile`: the fields of the profile "test". `policy`: more lines of the policy. `options`: harness.NodeOptions.

    `domains` are hosted at the start. With postfix_primary=False, the sink `mailboxes` itself is the primary.
    `dns`: the answers of the nodes' resolver (dns_responder.Answer by name). `via`: see cluster.Cluster.
    """

    def __init__(self, nodes=1, profile="", policy="", domains=(DOMAIN,), users=USERS, contact="",
                 postfix_primary=True, dns=None, via=cluster.direct, **options):
        self._count, self._domains, self._users, self._contact = nodes, domains, users, contact
        self._postfix_primary, self._dns, self._via = postfix_primary, dns, via
        self._options = harness.NodeOptions(**options, policy_extra=(
            f'trusted_networks: "{TRUSTED}"\npostmaster_address: "operator@outside.test"\nrecipient_delimiter: "+"\n'
            f'domain_profiles {{ name: "test" {profile} }}\n{policy}'))
        self.primary = self.cluster = None

    def __enter__(self):
        with contextlib.ExitStack() as stack:
            self.mailboxes = stack.enter_context(sink.Sink())
            self.outside = stack.enter_context(sink.Sink())
            self.primary_address = f"[127.0.0.1]:{self.mailboxes.port}"
            if self._postfix_primary:
                self.primary = stack.enter_context(Primary(self.mailboxes.port, self._users, self._domains))
                self.primary_address = self.primary.address
            routes = {"*": f"[127.0.0.1]:{self.outside.port}", **self._options.routes}
            self.dns = stack.enter_context(dns_responder.Responder({} if self._dns is None else self._dns))
            extra = f'{self._options.node_extra}\nresolver {{ forwarders: "127.0.0.1:{self.dns.port}" }}\n'
            self._start_nodes(stack, dataclasses.replace(self._options, routes=routes, node_extra=extra))
            for domain in self._domains:
                self.host(domain, *(["--contact", self._contact] if self._contact else []))
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *reason):
        return self._stack.__exit__(*reason)

    def _start_nodes(self, stack, options):
        if self._count == 1:
            self.nodes = [stack.enter_context(harness.Node(options))]
            self.nodes[0].start()
        else:
            self.cluster = stack.enter_context(cluster.Cluster(self._count, options, via=self._via))
            self.nodes = self.cluster.nodes
            self.cluster.start()
        for node in self.nodes:
            node.wait_admin_service()

    @property
    def node(self):
        """The first node that is running."""
        return next(node for node in self.nodes if node.process.poll() is None)

    def host(self, domain, *flags, primary=None, profile="test"):
        self.node.cli("hosted", "add", "--no-check", domain, "--primary", primary or self.primary_address,
                      "--profile", profile, "--replace", *flags)

    def load_recipients(self, lines, *flags, check=True):
        """Runs `holdfast recipients load` on a file with these lines."""
        path = self.node.directory / "recipients.txt"
        path.write_text("".join(f"{line}\n" for line in lines))
        return self.node.cli("recipients", "load", str(path), *flags, check=check, timeout=10 * SECONDS)

    def connect(self, node=None, source="127.0.0.1"):
        client = smtplib.SMTP("127.0.0.1", (node or self.node).smtp_port, local_hostname="client.test",
                              timeout=SECONDS, source_address=(source, 0))
        client.ehlo()
        return client

    def _begin(self, client, sender):
        """MAIL is deferred for a moment after a node has failed."""
        replies = []

        def accepted():
            replies.append(client.mail(sender))
            return replies[-1][0] == 250
        cases.wait_until(accepted, SECONDS, lambda: f"MAIL is accepted: {replies[-1]}", poll=0.5)

    def rcpt(self, address, node=None, source="127.0.0.1"):
        """The code and the text of the reply to RCPT."""
        with self.connect(node, source) as client:
            self._begin(client, SENDER)
            code, text = client.rcpt(address)
            return code, text.decode()

    def send(self, recipients, identity, node=None, sender=SENDER, content=None, source="127.0.0.1"):
        """The code and the text of the first refusal of a recipient, or else of the reply to the final dot."""
        with self.connect(node, source) as client:
            self._begin(client, sender)
            for recipient in recipients:
                code, text = client.rcpt(recipient)
                if code != 250:
                    return code, text.decode()
            code, text = client.data(content or message(identity))
            return code, text.decode()

    def wait_delivered(self, identity, recipients=1):
        """Waits until the message is in that many mailboxes, and returns their addresses, sorted."""
        def delivered():
            found = sorted(address for record in self.mailboxes.find(identity) for address in record.recipients)
            return found if len(found) >= recipients else None
        return cases.wait_until(delivered, emails.SECONDS * 2,
                                lambda: f"{identity} in {recipients} mailboxes:\n{self.node.log_tail(10)}")
