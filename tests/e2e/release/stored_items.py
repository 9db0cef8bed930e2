"""Creates dead letters, certificates and an account, and verifies each by using it."""

import contextlib
import json
import secrets
import smtplib
import ssl

import damage_world
import smtp_client
import visitor
from cases import expect, expect_equal, wait_until
from issuing_ca import IssuingCa

SECONDS = 90
SHARED, IMPORTED = "relay.test", "mail.shop.test"


def kept(node, *selection):
    pages = node.cli("--output", "json", "kept", "list", *selection).stdout.splitlines()
    return [copy for page in pages for copy in json.loads(page).get("copies", [])]


class DeadLetter:
    """A message to a domain of its own. `kind` is "unreported" (refused, with a null sender) or "removed"."""

    def __init__(self, node, sink, name, kind="unreported", source="", size=2000):
        self.sink, self.name, domain = sink, name, f"{name}.test"
        self.selection = (f"--{kind}", "--domain", domain)
        self.content = smtp_client.make_message(name, "a@shop.test", f"user@{domain}", 500) + b"".join(
            line + b"\r\n" for line in (damage_world.mark_of(name),
                                        *(secrets.token_urlsafe(73).encode() for _ in range(size // 100))))
        sink.refuse(domain, "554 5.3.4 Message too big" if kind == "unreported" else "451 4.2.0 Later")
        with smtplib.SMTP(node.options.address, node.smtp_port, "client.test", SECONDS, (source, 0)) as client:
            client.sendmail("", [f"user@{domain}"], self.content)

        def is_dead():
            if kind == "removed":
                node.cli("queue", "remove", "--destination", domain, "--reason", "test", check=False)
            return kept(node, *self.selection)
        self.queue_id = wait_until(is_dead, SECONDS, f"{name} is a dead letter", poll=0.2)[0]["queue_id"]
        sink.refuse(domain, None)

    def redeliver(self, node):
        def arrived():
            return [copy.digest for copy in self.sink.account_parts()[0] if copy.id == self.name]
        expect_equal(arrived(), [], f"{self.name} before its redelivery")
        expect_equal(node.cli_json("redeliver", *self.selection)["messages"], "1", f"redelivered {self.name}")
        wait_until(lambda: arrived() and node.queue_empty(), SECONDS, f"{self.name} is delivered", poll=0.2)
        expect_equal(arrived(), [smtp_client.digest(self.content)], f"copies of {self.name}")
        expect_equal(kept(node, *self.selection), [], f"dead letters of {self.name}")


def presented(node, name, root):
    """The certificate, if an SMTP client that trusts `root` accepts it for this name."""
    context = ssl.create_default_context(cafile=root)
    with contextlib.closing(smtplib.SMTP(node.options.address, node.smtp_port, "client.test", SECONDS)) as client:
        client.ehlo()
        if client.docmd("STARTTLS")[0] == 220:
            with contextlib.suppress(ssl.SSLError), context.wrap_socket(client.sock, server_hostname=name) as tls:
                return tls.getpeercert(True)
    return None


class Certificates:
    """SHARED and the nodes' names come from `pebble`; IMPORTED is imported."""

    def __init__(self, node, pebble, folder):
        self.pebble, self.ca = pebble, IssuingCa(folder)
        files = [str(path) for path in self.ca.issue(IMPORTED)]
        wait_until(lambda: node.cli("tls", "import", *files, check=False).returncode == 0, SECONDS,
                   "all nodes report the secrets key", poll=0.5)
        node.cli("acme", "enable", "--accept-terms", "--acme-directory", pebble.directory, "--acme-authority",
                 str(pebble.authority), "--shared-name", SHARED, "--wait", "5m", timeout=330)
        self.shared = self.served(node, SHARED)

    def served(self, node, name, other_than=None):
        def fetch():
            certificate = presented(node, name, self.ca.root if name == IMPORTED else self.pebble.root())
            return certificate != other_than and certificate
        return wait_until(fetch, SECONDS, lambda: f"{name}: {node.cli('acme', 'status', check=False)}", poll=0.3)

    def verify(self, node, host):
        expect(self.served(node, SHARED) == self.shared, f"{host} serves another certificate for {SHARED}")
        self.served(node, IMPORTED)
        self.served(node, host)

    def renew(self, node):
        node.cli("acme", "renew", SHARED)
        self.shared = self.served(node, SHARED, other_than=self.shared)


def visit(node, **headers):
    return visitor.Visitor(f"http://127.0.0.1:{node.http_port}/", headers=headers)


class Account:
    """With TOTP, a session, a token and a revoked token."""

    def __init__(self, node, name):
        self.name, self.browser = name, visit(node)
        self.secret = self.browser.accept(visitor.invite(node, name, "helpdesk"), with_totp=True)
        self.tokens = [node.cli_json("admin", "token", name) for _ in range(2)]
        node.cli("admin", "token", name, "--revoke", self.tokens[1]["id"])

    def verify(self, node, same_cluster=True):
        """Only once, because it uses up the next TOTP code."""
        browser = visit(node)
        expect_equal(self.browser.copy(browser.url).role(), "HELPDESK" if same_cluster else None, "the old session")
        expect_equal([visit(node, Authorization=f"Bearer {one['token']}").role() for one in self.tokens],
                     ["HELPDESK", None], "the tokens")
        browser.refused_login(self.name)
        browser.log_in(self.name, code=visitor.totp(self.secret, 30))
        expect_equal(browser.role(), "HELPDESK", "the new session")
