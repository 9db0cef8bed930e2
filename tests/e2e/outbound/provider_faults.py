"""A provider fails or refuses SMTP AUTH: where mail with its control fields goes, and what the operator is told."""

import contextlib
import smtplib
import subprocess
import sys
import tempfile
from collections.abc import Callable

import bulk_world
import cases
import certs
import harness
import netns
import scripted_smtp
import statements
from bulk_world import SECONDS, SENDER
from cases import expect, expect_equal, wait_until

LIST = ("X-SMTPAPI", '{"to": ["a@customers.test", "b@customers.test"]}')
LABEL = ("X-SMTPAPI", '{"category": "receipt"}')
BINDING = (LIST, ("X-Mailgun-Recipient-Variables", '{"a@far.test": {"code": 1}}'), ("X-Mailgun-Drop-Message", "yes"))
POOL = ("127.0.0.41", "127.0.0.42", "127.0.0.43")
REFUSED = "535 5.7.8 Authentication failed"


class Site:
    """SENDER's mail goes to `provider`. Its second retry comes after an hour."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        certificate, key = certs.self_signed(stack.enter_context(tempfile.TemporaryDirectory()))
        self.provider = stack.enter_context(scripted_smtp.Host(
            tls=certs.server_context(certificate, key), keywords=("AUTH PLAIN",)))
        self.other = stack.enter_context(scripted_smtp.Host())
        self.world = stack.enter_context(bulk_world.World(
            retry_waits=("3s", "1h"), expiry="5d", environment={"SSL_CERT_FILE": str(certificate)}))
        self.node = self.world.node
        self.node.cli("secret", "set", "first", input_text="password")
        self.route(f'fallback {{ next_hop: "{self.other.hop}" }}')

    def route(self, fallback: str = "", more: str = "") -> None:
        self.world.set_policy(
            f'routes {{ destination: "*" sender: "{SENDER}" next_hop: "{self.provider.hop}" {fallback} '
            f'keep_provider_fields: true login {{ user: "u" password_secret: "first" }} }} {more} '
            'streams { name: "news" kind: BULK }')

    def send(self, name: str, field: tuple[str, str]) -> int:
        with self.world.smtp() as client:
            try:
                client.sendmail(SENDER, f"{name}@far.test", f"{': '.join(field)}\r\nFrom: {SENDER}\r\n\r\nx\r\n")
            except smtplib.SMTPDataError as error:
                return error.smtp_code
        return 250

    def mailing(self, name: str, common: tuple[str, str], own: tuple[str, str] = ("X-Own", "1")) -> int:
        """Two messages, by SendGrid's API, which has header fields for each recipient."""
        answer = self.world.request("POST", "/v3/mail/send", {
            "from": {"email": SENDER}, "subject": "x", "content": [{"type": "text/plain", "value": "x"}],
            "headers": dict([common]), "personalizations": [
                {"to": [{"email": f"{name}@far.test"}], "headers": dict([own])}] * 2})
        expect(answer.status == 202 or b"the rule staging" in answer.body, answer.body)
        return int(answer.status)

    def expect_at(self, host: scripted_smtp.Host, *names: str) -> None:
        wait_until(lambda: len(host.delivered()) >= len(names), SECONDS,
                   lambda: f"{names}, not {host.delivered()}:\n{self.node.log_tail(15)}")
        expect_equal(sorted(host.delivered()), sorted(f"{name}@far.test" for name in names), host.hop)

    def expect_only_warning(self, kind: str, words: str) -> None:
        statements.wait_for(self.node, kind)
        found = [one for one in statements.concerns(self.node) if one["kind"] != "doctor_finding"]
        expect_equal([(one["kind"], one["mood"], words in one["text"]) for one in found],
                     [(kind, "ATTENTION", True)], f"the problems {found}")


def only_labels_take_the_fallback(site: Site) -> None:
    site.provider.answers = {"GREETING": "421 4.3.2 Unavailable"}
    for field in BINDING:
        expect_equal(site.send("before", field), 250, field[0])
    site.send("label", LABEL)
    site.expect_at(site.other, "label")
    for field in BINDING:
        expect_equal(site.send("during", field), 250, field[0])
    expect_equal([site.mailing("common", LIST), site.mailing("own", LABEL, BINDING[2]), site.mailing("plain", LABEL)],
                 [202] * 3, "mailings")
    site.expect_at(site.other, "label", "plain", "plain")
    wait_until(lambda: site.node.cli("--output", "json", "queue", "list").stdout.count("its control fields") == 10,
               SECONDS, lambda: site.node.cli("queue", "list").stdout, 0.5)
    site.provider.answers = {}
    site.expect_at(site.provider, *["common", "own"] * 2, *["before", "during"] * len(BINDING))
    site.expect_at(site.other, "label", "plain", "plain")


def another_route_holds_the_mail_and_its_dead_letter(site: Site) -> None:
    site.node.cli("destination", "pause", "far.test", "--for", "1h", "--reason", "test")
    site.send("dead", LIST)
    site.node.cli("queue", "bounce", "--destination", "far.test", "--reason", "test", "--yes")
    site.send("list", LIST)
    site.send("label", LABEL)
    site.world.set_policy(f'routes {{ destination: "far.test" next_hop: "{site.other.hop}" }}')
    site.node.cli("destination", "resume", "far.test")
    site.node.cli("redeliver", "--failed", "--domain", "far.test", "--since", "1h")
    site.expect_at(site.other, "label")
    wait_until(lambda: "2 recipients" in statements.wait_for(site.node, "provider_mail_held")["text"], SECONDS,
               "both are held", 0.5)
    site.route()
    site.node.cli("queue", "release", "--all")
    site.expect_at(site.provider, "dead", "list")
    statements.wait_gone(site.node, "provider_mail_held")


def no_list_evades_a_rule(site: Site) -> None:
    for action in ('reject: true', 'redirect_to: "qa@far.test" } rules { name: "tidy" remove_headers: "X-*"'):
        site.route(more=f'rules {{ name: "staging" recipients: "!far.test" {action} }}')
        expect_equal([site.send("a", LIST), site.mailing("a", LIST), site.mailing("a", LABEL, LIST),
                      site.send("label", LABEL), site.mailing("label", LABEL)], [550, 400, 400, 250, 202], action)
    site.expect_at(site.provider, *["label"] * 6)


def a_refused_login_with_a_fallback_is_one_warning(site: Site) -> None:
    site.provider.answers = {"AUTH": REFUSED}
    site.send("label", LABEL)
    site.expect_at(site.other, "label")
    site.expect_only_warning("fallback_in_use", REFUSED)
    expect("mail is deferred" not in str(site.node.status()), site.node.status())


def a_pool_goes_on_without_a_refused_address(site: Site) -> None:
    refused = []

    def answer(session: scripted_smtp.Session) -> str | None:
        if session.socket.getpeername()[0] != POOL[0]:
            return None
        refused.append(session.number)
        return REFUSED
    site.provider.answers = {"AUTH": answer}
    addresses = " ".join(f'addresses {{ ip: "{ip}" ehlo_name: "m.shop.example" }}' for ip in POOL)
    site.route(more=f'pools {{ name: "p" {addresses} }} streams {{ name: "s" kind: TRANSACTIONAL pool: "p" }}')
    for _ in range(12):
        site.send("pooled", ("X-Holdfast-Stream", "s"))
    site.expect_only_warning("address_login_refused", POOL[0])
    site.expect_at(site.provider, *["pooled"] * 12)
    expect_equal(len(refused), 1, "failed logins")
    site.provider.answers = {"AUTH": REFUSED}
    harness.wait_empty([site.node])
    site.provider.close()
    site.provider.open()
    site.send("last", ("X-Holdfast-Stream", "s"))
    statements.wait_for(site.node, "login_refused")
    site.provider.answers = {}
    site.node.cli("secret", "set", "first", input_text="another")
    site.expect_at(site.provider, "last", *["pooled"] * 12)


def a_reply_is_quoted_as_it_was_received(site: Site) -> None:
    site.provider.answers = {"RCPT": lambda session: "550 No such user" if "gone" in session.last["RCPT"] else None,
                             "DOT": "554 Transaction failed"}
    site.send("gone", LABEL)
    expect(b"smtp; 550 No such user" in site.world.wait_for(SENDER)[0].content, "the DSN's Diagnostic-Code")
    letters = site.node.cli("--output", "json", "kept", "list", "--failed").stdout
    expect("550 No such user" in letters, letters)
    harness.wait_empty([site.node])
    site.send("a", LABEL)
    queue_id = site.node.cli_json("queue", "list")["messages"][0]["queue_id"]
    for command in (("queue", "why"), ("queue", "show"), ("trace",)):
        text = wait_until(lambda: "Transaction" in (shown := site.node.cli(*command, queue_id).stdout) and shown,
                          SECONDS, str(command))
        expect("554 Transaction failed" in text and "0.0 Transaction" not in text, text)


def run(case: Callable[[Site], None]) -> None:
    with contextlib.ExitStack() as stack:
        case(Site(stack))


def main() -> int:
    counter = cases.from_arguments(__doc__)
    netns.require()
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for address in POOL:
        subprocess.run(["ip", "address", "add", f"{address}/32", "dev", "lo"], check=True)
    for case in (only_labels_take_the_fallback, another_route_holds_the_mail_and_its_dead_letter, no_list_evades_a_rule,
                 a_refused_login_with_a_fallback_is_one_warning, a_pool_goes_on_without_a_refused_address,
                 a_reply_is_quoted_as_it_was_received):
        counter.run(case.__name__.replace("_", " "), run, case)
    return int(counter.finish())


if __name__ == "__main__":
    sys.exit(main())
