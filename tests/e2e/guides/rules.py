"""Follows the recipes for rules in docs/guides/rules.md, with 127.0.0.0/24 in place of its network."""

import email
import os
import re
import smtplib
import ssl
import subprocess
import sys
import warnings

import dkim

import bulk_world
import cases
import certs
import guide
import harness
import installed
import mailings
import netns
import scripted_smtp
from bulk_world import PASSWORD, SECONDS, SENDER, TRUSTED, USER
from cases import expect, expect_equal, wait_until

PAGE = harness.ROOT / "docs/guides/rules.md"
PRINTER, STAGING, UNTRUSTED = "127.0.0.20", "127.0.0.130", "127.0.0.99"
RELAY, QA = "relay@shop.example", "qa@shop.example"
JOURNAL, POSTMASTER = "journal@archive.example", "operator@outside.test"
COMMON = (f'trusted_networks: ["{PRINTER}", "{STAGING}", "127.0.0.1"] relay_domains {{ domain: "in.example" }}\n'
          'root_to_postmaster: true dead_letters { digest_delay: "0s" digest_interval: "1s" }\n')
REST = (b"Date: Thu, 31 Dec 2026 10:00:00 +0000\r\nMessage-ID: <scan@printer>\r\n"
        b"subject:\t odd \r\n  fold\r\n\r\nX-Mailer: x\r\n")
OLD_PORT = harness.free_port()


class World(bulk_world.World):
    """With the node that `holdfast setup` makes."""

    def __init__(self, site):
        super().__init__(policy=COMMON)
        self._site = site

    def _start_nodes(self, _stack):
        site = self._site
        node = site.setup(*site.tls, "--submission", "--api-address", "127.0.0.1:7025", name=site.shared_name)
        node.api_port, node.options.routes = 7025, {"*": f"[127.0.0.1]:{self.sink.port}"}
        node.options.policy_extra = self._options.policy_extra
        node.apply_policy()
        self.nodes, self.zone = [node], site.zone

    def smtp_port(self, _node, user):
        return 587 if user else 25


def recipe(*words):
    return "".join(guide.block(PAGE, one) for one in words).replace("192.0.2.", "127.0.0.")


def send(world, source, sender, recipients, content=b"Subject: x\r\n\r\nx\r\n", user=None):
    with world.smtp(user, source=source) as client:
        return client.sendmail(sender, recipients, content)


def run_sendmail(world, sender, recipient):
    socket, settings = world.folder / "sendmail.sock", world.folder / "sendmail.conf"
    settings.write_text(f'node: "127.0.0.1:{world.node.smtp_port}"')
    with subprocess.Popen([harness.find_binary("ops/sendmail/mail-keeper"), "--outbox", world.folder / "outbox",
                           "--settings", settings, "--node-file", world.node.config, "--socket", socket],
                          stderr=subprocess.DEVNULL) as spooler:
        try:
            wait_until(lambda: cases.is_listening(socket), SECONDS, "the spooler")
            subprocess.run([harness.find_binary("ops/sendmail/sendmail"), "-f", sender, recipient], input=b"x\n",
                           env={**os.environ, "HOLDFAST_SENDMAIL_SOCKET": str(socket)}, check=True)
            world.wait_for(recipient)
        finally:
            spooler.terminate()


def drain(world):
    harness.wait_empty(world.nodes)


def expect_traced(world, option, address, text):
    def trace():
        return " ".join(world.node.cli("trace", option, address, check=False).stdout.split())
    wait_until(lambda: text in trace(), SECONDS, trace, poll=0.2)


def a_printers_mail_leaves_as_the_mailbox(world):
    world.set_policy(COMMON + recipe("as-relay"))
    keys = world.add_dkim()
    explained = " ".join(world.node.cli(*recipe("holdfast explain").split()[1:]).stdout.split())
    for text in (f"rewrites the sender to {RELAY}", "hides the client", "signed for shop.example"):
        expect(text in explained, explained)
    name = b"=?utf-8?q?B=C3=BCro?=\r\n =?utf-8?q?_3?="
    send(world, PRINTER, "scan@printer.lan", ["scan@far.example"],
         b"X-Mailer: P\r\n 3\r\nFrom: " + name + b" <scan@printer.lan>\r\n" + REST)
    got = world.wait_for("scan@far.example")[0]
    expect_equal(got.sender, RELAY, "MAIL FROM")
    expect(got.content.endswith(b"+0000\r\nFrom: %s <%s>\r\nReply-To: %s <scan@printer.lan>\r\n%s" %
                                (name, RELAY.encode(), name, REST)), got.content)
    expect(PRINTER.encode() not in got.content and b"client.test" not in got.content, got.content)
    expect(dkim.verify(got.content, dnsfunc=lambda name, **_: keys[name.decode().rstrip(".")].encode()), "DKIM")
    for address in ("scan@printer.lan", RELAY):
        expect_traced(world, "--from", address, "as-relay, printers")
    send(world, PRINTER, "", ["null@far.example"])
    expect(world.wait_for("null@far.example")[0].sender in ("", "<>"), "the null sender stays")


def every_way_in_is_rewritten_but_no_untrusted_mail(world):
    world.set_policy(COMMON + recipe("as-relay", '"archive"'))
    foreign = "app@elsewhere.example"  # The user may not send as that.
    send(world, UNTRUSTED, foreign, ["smtp@far.example"], user=USER)
    mail = {"from": foreign, "subject": "x", "text": "y"}
    for path, body in (("/v1/messages", {**mail, "to": ["api@far.example"]}),
                       ("/v1/mailings", {**mail, "recipients": [{"email": "mailing@far.example"}]}),
                       ("/v3/mail/send", {"from": {"email": foreign}, "subject": "x",
                                          "content": [{"type": "text/plain", "value": "y"}],
                                          "personalizations": [{"to": [{"email": "sendgrid@far.example"}]}]})):
        answer = world.request("POST", path, body)
        expect(answer.status < 300, f"{path}: {answer.body}")
    run_sendmail(world, foreign, "sendmail@far.example")
    for way in ("smtp", "api", "mailing", "sendgrid", "sendmail"):
        got = world.wait_for(f"{way}@far.example")[0]
        fields = email.message_from_bytes(got.content)
        expect(got.sender == RELAY and RELAY in fields["From"] and foreign in fields["Reply-To"], got.content)
    send(world, UNTRUSTED, foreign, ["a@in.example"])
    expect_equal(world.wait_for("a@in.example")[0].sender, foreign, "an untrusted sender")
    world.wait_for(RELAY)  # The mailing's summary.
    drain(world)
    expect_equal(len(world.arrived(JOURNAL)), 5, "copies")


def staging_reaches_no_customer(world):
    world.set_policy(COMMON + recipe('"staging"', "internal-only"))
    send(world, STAGING, SENDER, ["one@customer.example", "Two@customer.example", "dev@shop.example"])
    got = world.wait_for(QA)[0]
    expect_equal(sorted(got.recipients), ["dev@shop.example", QA], "recipients")
    expect(b"\r\nX-Environment: staging\r\n" in got.content, got.content)
    for address in ("one@customer.example", "two@customer.example", QA):
        expect_traced(world, "--to", address, "Two@customer.example")
    send(world, STAGING, "one@customer.example", ["reject@shop.example"])
    expect(b"delivery-status" in world.wait_for(QA, 2)[1].content, "the bounce is redirected")
    world.add_user("intranet")
    refused = send(world, TRUSTED, SENDER, ["one@customer.example", "desk@shop.example"], user="intranet")
    expect_equal(refused, {"one@customer.example": (550, b"5.7.1 Only internal recipients (rule internal-only)")},
                 "RCPT")
    drain(world)
    expect(not world.arrived("one@customer.example"), "a customer got mail")


def a_repeat_is_recognized_by_its_original_addresses(world):
    world.set_policy(COMMON + recipe('"staging"', "as-relay"))
    replies = []
    for recipient in ("a@customer.example", "a@customer.example", "b@customer.example"):
        client = world.smtp(None, source=STAGING)
        client.mail("app@staging.lan")
        client.rcpt(recipient)
        replies.append(client.data(b"From: app@staging.lan\r\n" + REST)[1])
        client.sock.shutdown(1)  # Without QUIT, the client may have missed the reply.
        while client.sock.recv(1000):
            pass
        client.close()
    expect(replies[0] == replies[1] != replies[2], replies)


def a_failed_copy_is_a_dead_letter_and_no_bounce(world):
    world.set_policy(COMMON + recipe('"archive"').replace("journal", "reject"))
    send(world, TRUSTED, "writer@shop.example", ["reader@far.example"])
    wait_until(lambda: "reject@archive.example" in world.node.cli("kept", "list", "--failed", "--unreported").stdout,
               SECONDS, "the dead letter")
    wait_until(lambda: any(b"archive.example" in one.content for one in world.arrived(POSTMASTER)), SECONDS, "a digest")
    drain(world)
    expect(world.arrived("reader@far.example") and not world.arrived("writer@shop.example"), "delivered, and no DSN")


def links_in_copies_do_not_unsubscribe_the_recipient(world):
    stream = f'streams {{ name: "bulk" kind: BULK unsubscribe_url: "{world.url()}" }}\n'
    world.set_policy(COMMON + stream + 'rules { name: "r" recipients: "moved@" redirect_to: "new@far.example" }\n'
                     'rules { name: "c" copy_to: "links@far.example" }\n'
                     'rules { name: "x" recipients: "no@" reject: true }')
    rows = mailings.list_of(["moved@far.example", "stays@far.example"])
    refused = world.node.cli(*mailings.arguments(world, rows + "no@far.example\n", "x"), check=False)
    expect(refused.returncode != 0 and "rule x" in refused.stdout + refused.stderr, refused)
    mailings.send(world, rows, "first")
    redirected = world.wait_for("new@far.example")
    expect_equal(email.message_from_bytes(redirected[0].content)["To"], "moved@far.example", "To")
    for got in redirected + world.wait_for("links@far.example", 2):
        path = re.search(r"<http://[^/]+(.*?)>", email.message_from_bytes(got.content)["List-Unsubscribe"]).group(1)
        answer = world.request("POST", path, b"List-Unsubscribe=One-Click", key="",
                               headers={"Content-Type": "application/x-www-form-urlencoded"})
        expect_equal(answer.status, 200, "the click")
    world.set_policy(COMMON + stream + 'rules { name: "c" copy_to: "links@far.example" }')
    second = mailings.send(world, rows + "new@far.example\n", "second")["mailing"]["id"]
    wait_until(lambda: mailings.status(world.node, second)["counts"]["waiting"] == 0, SECONDS, "the mailing ends")
    expect_equal([len(world.arrived(f"{name}@far.example")) for name in ("moved", "stays", "new", "links")],
                 [1, 2, 1, 5], "messages")
    expect_traced(world, "--to", "moved@far.example", "new@far.example")


def mail_and_dsns_for_local_accounts_reach_the_postmaster(world):
    world.set_policy(COMMON)
    send(world, TRUSTED, SENDER, ["www-data@relay.shop.example"], b"Subject: from cron\r\n\r\nx\r\n")
    send(world, TRUSTED, "root@relay.shop.example", ["reject-typo@far.example"])
    for text in (b"from cron", b"Final-Recipient: rfc822; reject-typo@far.example"):
        wait_until(lambda text=text: any(text in one.content for one in world.arrived(POSTMASTER)), SECONDS, str(text))


def reports_pass_a_provider_that_refuses_the_null_sender(world):
    answers = {"MAIL": lambda session: "501 Invalid MAIL FROM address" if "<>" in session.last["MAIL"] else None,
               "RCPT": lambda session: "550 5.1.1 No such user" if "gone" in session.last["RCPT"] else None}
    with scripted_smtp.Host(answers=answers) as provider:
        world.node.apply_policy(routes={"*": provider.hop},
                                policy_extra=world.node.options.policy_extra + 'retry { waits: ["1s", "2s"] }')

        def expect_from_postmaster(recipient, text, what):
            taken = wait_until(
                lambda: [one for one in provider.taken if recipient in str(one.rcpts) and text in one.content], SECONDS,
                lambda: f"{what}:\n{world.node.log_tail()}")[0]
            expect(POSTMASTER in taken.mail and POSTMASTER in email.message_from_bytes(taken.content)["From"], taken)

        send(world, TRUSTED, SENDER, ["gone@far.example"])
        expect_from_postmaster(SENDER, b"delivery-status", "the DSN")
        expect_equal(len(provider.said("MAIL FROM:<>")), 1, "attempts with the null sender")
        send(world, TRUSTED, "gone@shop.example", ["gone-too@far.example"])  # Its DSN fails too.
        expect_from_postmaster(POSTMASTER, b"gone-too@far.example", "a digest")
        send(world, TRUSTED, "root@relay.shop.example", ["gone@far.example"])
        expect_from_postmaster(POSTMASTER, b"delivery-status", "root's DSN")
        drain(world)


def one_address_has_its_own_route(world):
    with scripted_smtp.Host() as helpdesk:
        world.set_policy(COMMON + recipe("tickets@").replace("[helpdesk.shop.example]", helpdesk.hop))
        world.node.cli("destination", "pause", "shop.example", "--for", "1h", "--reason", "test")
        send(world, TRUSTED, SENDER, ["Tickets@shop.example", "anna@shop.example"])
        send(world, TRUSTED, SENDER, ["tickets@shop.example"])
        expect_equal(len(world.node.cli_json("queue", "list", "--destination", "shop.example")["messages"]), 2, "list")
        explained = world.node.cli("explain", "tickets@shop.example").stdout
        expect(str(helpdesk.port) in explained and "the pause" in explained and not helpdesk.taken, explained)
        world.node.cli("destination", "resume", "shop.example")
        drain(world)
        expect_equal((sorted(helpdesk.delivered()), list(world.wait_for("anna@shop.example")[0].recipients)),
                     (["Tickets@shop.example", "tickets@shop.example"], ["anna@shop.example"]), "recipients")


def old_devices_log_in_only_where_allowed(world):
    listener = re.sub(r'"\S+:2587"', f'"127.0.0.1:{OLD_PORT}"', recipe("plaintext_auth_from"))
    exported = world.node.cli("export").stdout
    world.node.cli("apply", "-", input_text=exported.replace("\nservices {", f"\nservices {{\n{listener}"))
    expect("127.0.0.1:25" in world.node.listening(), "port 25 was closed")
    warnings.filterwarnings("ignore", category=DeprecationWarning)
    old = certs.client_context()
    old.minimum_version = old.maximum_version = ssl.TLSVersion.TLSv1
    old.set_ciphers("DEFAULT:@SECLEVEL=0")

    def logs_in(port, source, context):
        client = smtplib.SMTP("127.0.0.1", port, "printer", SECONDS, (source, 0))
        try:
            if context:
                client.starttls(context=context)
            client.ehlo()
            client.user, client.password = USER, PASSWORD
            return client.auth("LOGIN", client.auth_login)[0] == 235 and client.has_extn("auth")
        except OSError:
            return False
        finally:
            client.close()
    tries = [(OLD_PORT, PRINTER, None), (OLD_PORT, PRINTER, old), (OLD_PORT, UNTRUSTED, None),
             (587, PRINTER, None), (587, PRINTER, old)]
    expect_equal([logs_in(*one) for one in tries], [True, True, False, False, False], "logins")
    findings = world.node.cli("doctor", check=False).stdout
    expect("plaintext_auth_from" in findings and "allow_legacy_tls" in findings, findings)


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    with installed.Site(local=True, domain=bulk_world.DOMAIN) as site, World(site) as world:
        for case in (a_printers_mail_leaves_as_the_mailbox, every_way_in_is_rewritten_but_no_untrusted_mail,
                     staging_reaches_no_customer, a_repeat_is_recognized_by_its_original_addresses,
                     a_failed_copy_is_a_dead_letter_and_no_bounce, links_in_copies_do_not_unsubscribe_the_recipient,
                     mail_and_dsns_for_local_accounts_reach_the_postmaster,
                     reports_pass_a_provider_that_refuses_the_null_sender, one_address_has_its_own_route,
                     old_devices_log_in_only_where_allowed):
            counter.run(case.__name__.replace("_", " "), case, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
