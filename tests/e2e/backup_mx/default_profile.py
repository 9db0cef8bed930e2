"""Hosted domains with the default profile: accepted mail arrives, or its sender is told.

  ops/dev run tests/e2e/backup_mx/default_profile.py [--only NAME]
"""

import contextlib
import re
import shutil
import sys

import cases
import harness
import scripted_smtp
from cases import expect, expect_equal, wait_until
from dns_responder import SERVFAIL, TXT, Answer
from hosted_world import DOMAIN, SECONDS, World, message

BODY = "the text of the message"
TOO_BIG, SPAM, UNKNOWN = "552 5.3.4 Message too big", "554 5.7.1 Spam message rejected", "550 5.1.1 User unknown"
ZONE = {"pass.test": Answer(((TXT, "v=spf1 +all"),)), "neutral.test": Answer(((TXT, "v=spf1 ?all"),)),
        "fail.test": Answer(((TXT, "v=spf1 -all"),)), "softfail.test": Answer(((TXT, "v=spf1 ~all"),)),
        "servfail.test": Answer(rcode=SERVFAIL), "slow.test": Answer(silent=True)}
# The primary's reply to the content, by mailbox. It knows no others.
MAILBOXES = {"ann": None, "small": TOO_BIG, "strict": "552 5.7.0 Attachment type not allowed", "filtered": SPAM,
             "busy": "452 4.2.2 Over quota"}


def mailbox_of(session):
    return scripted_smtp.path_of(session.last["RCPT"]).partition("@")[0]


@contextlib.contextmanager
def hosting(policy=""):
    """Yields the world and the primary of DOMAIN."""
    answers = {"RCPT": lambda session: None if mailbox_of(session) in MAILBOXES else UNKNOWN,
               "DOT": lambda session: MAILBOXES.get(mailbox_of(session))}
    with scripted_smtp.Host(answers=answers) as primary, \
            World(policy=policy, domains=(), postfix_primary=False, dns=ZONE) as world:
        add(world, DOMAIN, "--primary", primary.hop)
        yield world, primary


def add(world, *arguments, check=True):
    return world.node.cli("hosted", "add", "--no-check", *arguments, check=check)


def send(world, sender, mailbox, *parameters):
    """Returns the queue id."""
    with world.connect() as client:
        expect_equal(client.mail(sender, ["RET=FULL"])[0], 250, "MAIL")
        expect_equal(client.rcpt(f"{mailbox}@{DOMAIN}", parameters)[0], 250, f"RCPT for {mailbox}")
        code, text = client.data(message("hello", BODY + "\r\n"))
    expect_equal(code, 250, text)
    return text.decode().split()[-1]


def dsns(world):
    return [one for one in world.outside.records() if not one.sender and b"delivery-status" in one.content]


def expect_told(world, senders):
    harness.wait_empty([world.node])  # A DSN is queued by the command that ends its message.
    expect_equal(sorted(one.recipients[0] for one in dsns(world)), sorted(senders), "senders who got a DSN")
    for one in dsns(world):
        expect(b"Subject: hello" in one.content and BODY.encode() not in one.content, f"not the header: {one.content}")


def senders_are_told(*domains):
    with hosting() as (world, _):
        senders = [f"{mailbox}@{domain}" for domain in domains for mailbox in ("small", "strict")]
        for sender in senders:
            send(world, sender, sender.partition("@")[0])
        expect_told(world, senders)


def forgery_and_spam_cause_no_dsn():
    with hosting() as (world, _):
        for sender, mailbox in (("a@fail.test", "small"), ("a@softfail.test", "small"), ("a@none.test", "filtered"),
                                ("a@pass.test", "filtered"), ("genuine@pass.test", "small")):
            send(world, sender, mailbox)
        expect_told(world, ["genuine@pass.test"])


def only_guessed_addresses_are_evidence():
    with hosting('domain_profiles { name: "open" verify: LIST_ONLY }') as (world, primary):
        add(world, DOMAIN, "--primary", primary.hop, "--profile", "open", "--force")
        world.load_recipients([f"sales@{DOMAIN} left@{DOMAIN}"], "--aliases")
        send(world, "guess@none.test", "nobody")
        send(world, "pretence@none.test", "nobody", f"ORCPT=rfc822;sales@{DOMAIN}")
        send(world, "typo@pass.test", "nobody")
        send(world, "alias@none.test", "sales")
        expect_told(world, ["typo@pass.test", "alias@none.test"])


def a_deleted_mailbox_was_known():
    with hosting() as (world, _):
        world.load_recipients([f"ann@{DOMAIN}", f"left@{DOMAIN}"])
        world.node.cli("destination", "pause", DOMAIN, "--for", "1h", "--reason", "a test")
        send(world, "friend@none.test", "left")
        world.node.cli("recipients", "remove", f"left@{DOMAIN}", "--force")
        world.node.cli("destination", "resume", DOMAIN)
        expect_told(world, ["friend@none.test"])


def every_kind_of_dsn_is_sent():
    with hosting(f'destinations {{ destination: "{DOMAIN}" retry {{ delay_notice_after: "1s" }} }}') as (world, _):
        for domain in ("fail.test", "none.test"):
            send(world, f"success@{domain}", "ann", "NOTIFY=SUCCESS")
        # The forged one is older, so its delay DSN would be due first.
        waiting = [send(world, f"late@{domain}", "busy", "NOTIFY=DELAY,FAILURE")
                   for domain in ("fail.test", "none.test")]
        wait_until(lambda: any(b"Action: delayed" in one.content for one in dsns(world)), SECONDS, "a delay DSN")
        for queue_id in waiting:  # The command is refused during an attempt.
            wait_until(lambda one=queue_id: world.node.cli("queue", "bounce", one, "--reason", "a test",
                                                           check=False).returncode == 0, SECONDS, "queue bounce")
        expect_told(world, ["success@none.test", "late@none.test", "late@none.test"])


def replies(world, domain):
    def final(mailbox):
        code = world.rcpt(f"{mailbox}@{domain}")[0]
        return code != 451 and code  # Beyond five probes a second, a client must try again.
    return [wait_until(lambda one=one: final(one), SECONDS, f"a final reply for {one}", poll=0.2)
            for one in ("ann", "small", "typo")]


def a_domain_without_a_list_is_verified():
    with hosting('relay_domains { domain: "converted.test" }') as (world, primary):
        node = world.node
        node.apply_policy(routes={**node.options.routes, "converted.test": primary.hop})
        node.cli("hosted", "convert", "converted.test")
        node.cli("hosted", "import", "-", input_text=f"imported.test {primary.hop}\n")
        world.host("profile.test", primary=primary.hop)  # A profile that does not mention `verify`.
        for domain in (DOMAIN, "converted.test", "imported.test", "profile.test"):
            expect_equal(replies(world, domain), [250, 250, 550], domain)
        wait_until(lambda: node.cli_json("hosted", "show", DOMAIN)["state"]["verified_recipients"] == "2", SECONDS,
                   "the confirmations are stored", poll=0.2)

        world.load_recipients([f"ann@{DOMAIN}"])
        expect_equal(replies(world, DOMAIN), [250, 550, 550], "with a list")
        expect_equal([node.cli_json("hosted", "show", domain)["profile"]["verify"]
                      for domain in (DOMAIN, "imported.test")], ["LIST_ONLY", "ASK_PRIMARY"], "hosted show")


def settings(world):
    shown = world.node.cli_json("hosted", "show", DOMAIN)["state"]["settings"]
    return [shown.get(name, "") for name in ("primary", "profile", "contact")]


def a_moved_domain_keeps_its_settings():
    with hosting() as (world, primary):
        add(world, DOMAIN, "--primary", world.primary_address, "--profile", "backup", "--contact", "it@far.test",
            "--force")
        add(world, DOMAIN, "--primary", primary.hop, "--force")
        expect_equal(replies(world, DOMAIN), [250, 250, 550], "after the move")
        expect_equal(settings(world), [primary.hop, "backup", "it@far.test"], "settings")


def a_change_needs_no_primary():
    with hosting() as (world, primary):
        for option, value, expected in (("--contact", "it@far.test", ["default", "it@far.test"]),
                                        ("--profile", "backup", ["backup", "it@far.test"]),
                                        ("--contact", "", ["backup", ""])):
            add(world, DOMAIN.upper(), option, value, "--force")
            expect_equal(settings(world), [primary.hop, *expected], f"after {option} '{value}'")
        expect("is unchanged" in add(world, DOMAIN, "--primary", primary.hop).stdout, "a repetition")
        for arguments in ((DOMAIN, "--profile", "default"), ("new.test",), ("new.test", "--force")):
            run = add(world, *arguments, check=False)
            expect(run.returncode == 2 and "--primary" in run.stderr, str(run))


def a_full_disk_evicts_no_unreported_mail():
    with hosting() as (world, _):
        node = world.node
        unreported, spam = send(world, "a@fail.test", "small"), send(world, "a@fail.test", "filtered")
        harness.wait_empty([node])
        node.terminate()
        reserve = shutil.disk_usage(node.data).total  # Other programs change the free space.
        node.config.write_text(re.sub(r"(disk_reserve_bytes:) \d+", rf"\1 {reserve}", node.config.read_text()))
        node.spawn()
        node.wait_admin_service()
        # One round of eviction has room for both.
        wait_until(lambda: spam not in node.cli("kept", "list", "--failed").stdout, SECONDS, "spam is evicted", 0.2)
        expect(unreported in node.cli("kept", "list", "--unreported").stdout, "the only copy was erased")


if __name__ == "__main__":
    sys.exit(cases.main(__doc__, [
        ("a sender without an SPF verdict is told", lambda: senders_are_told("none.test", "neutral.test")),
        ("a sender whose DNS is slow or fails is told", lambda: senders_are_told("slow.test", "servfail.test")),
        ("forgery and spam cause no DSN", forgery_and_spam_cause_no_dsn),
        ("only guessed addresses are evidence", only_guessed_addresses_are_evidence),
        ("a deleted mailbox was known", a_deleted_mailbox_was_known),
        ("success, delay and operator DSNs are sent too", every_kind_of_dsn_is_sent),
        ("a domain without a list is verified", a_domain_without_a_list_is_verified),
        ("a moved domain keeps its settings", a_moved_domain_keeps_its_settings),
        ("a change needs no --primary", a_change_needs_no_primary),
        ("a full disk evicts no unreported mail", a_full_disk_evicts_no_unreported_mail)]))
