"""Forwarded mail arrives: at hosts that refuse our address, account or SRS sender, and through trusted clients.

  ops/dev run tests/e2e/backup_mx/forwarding_delivery.py [--only NAME] [--verbose]
"""

import base64
import contextlib
import hmac
import pathlib
import sys
import tempfile

import cases
import forwarding_world
import scripted_smtp
import upgrades
from cases import expect, expect_equal, wait_until
from forwarding_world import (ANNA, AUTHOR, CHAIR, FORGER, GENUINE, SECONDS, SRS_DOMAIN, TRUSTED, World, answering,
                              message)
from scripted_smtp import path_of

SECRET = "shared with PostSRSd"
LISTED = "554 5.7.1 Service unavailable; Client host blocked using zen.spamhaus.org"
NETWORK = ("550 5.7.1 Unfortunately, messages from [192.0.2.1] weren't sent. Please contact your Internet service "
           "provider since part of their network is on our block list (S3150).")
SUSPENDED = "554 5.7.1 Your account has been suspended"


def is_srs(address):
    return address.startswith("SRS0=") and address.endswith("@" + SRS_DOMAIN)


def expect_no_pause(world):
    expect_equal(world.node.cli_json("action", "list").get("actions", []), [], "automatic actions")


def expect_bounce_returns(world, address, subject, sender):
    world.send([address], message(subject, ANNA), sender="")
    expect_equal(world.arrived(subject)[0][:2], ("", sender), f"the bounce to {address}")


def expect_waits_and_arrives(world, host, verb, reply, name):
    """Six messages, which is enough for a pause of other mail."""
    def is_deferred(queue_id):
        trace = world.node.cli("trace", queue_id, check=False).stdout
        expect("bounced" not in trace, trace)
        return "deferred" in trace
    host.answers[verb] = reply
    try:
        ids = [world.send([f"a{number}@club.example"], message(f"{name} {number}")) for number in range(6)]
        for queue_id in ids:
            wait_until(lambda one=queue_id: is_deferred(one), SECONDS, "the refusal is recorded")
        expect_no_pause(world)
    finally:
        del host.answers[verb]
    world.node.cli("queue", "retry", *ids, check=False)
    wait_until(lambda: sum(f"Subject: {name} ".encode() in one.content and is_srs(path_of(one.mail))
                           for one in host.taken) == len(ids),
               SECONDS, lambda: world.node.cli("queue", "list").stdout)


def mail_waits_while_all_addresses_are_listed(world):
    expect_waits_and_arrives(world, world.hosts, "RCPT", LISTED, "listed")


def refusing_the_first_addresses(count, reply):
    """Whichever nodes lead, mail meets a listed address first."""
    seen = []

    def answer(session):
        address = session.socket.getpeername()[0]
        seen.append(address)
        return reply if address in list(dict.fromkeys(seen))[:count] else None
    return answer


def mail_leaves_from_a_node_that_is_not_listed(world):
    for count, verb, reply in ((1, "MAIL", NETWORK), (2, "RCPT", LISTED), (1, "DOT", LISTED)):
        with answering(world, verb, refusing_the_first_addresses(count, reply)):
            for number in range(18):
                world.send([f"a{number % 6}@club.example"], message(f"{verb} {number}"), node=world.nodes[number % 3])
            for number in range(18):
                world.arrived(f"{verb} {number}")
        expect_no_pause(world)


@contextlib.contextmanager
def provider_for(world, sender):
    with scripted_smtp.Host("198.18.99.1") as provider:
        route = f'routes {{ destination: "*" sender: "{sender}" next_hop: "{provider.hop}" }}\n'
        world.change_policy(lambda text: text + route)
        try:
            yield provider
        finally:
            world.change_policy(lambda text: text.replace(route, ""))


def mail_waits_while_the_account_is_suspended(world):
    with provider_for(world, "@" + SRS_DOMAIN) as provider:
        for verb in ("MAIL", "RCPT", "DOT"):
            expect_waits_and_arrives(world, provider, verb, SUSPENDED, f"suspended at {verb}")


def srs_senders(world, name, count=60):
    """Twelve in a hundred hashes in base64 have a "/", and as many a "+"."""
    senders = [f"{name}{number}@author.example" for number in range(count)]
    for sender in senders:
        world.send([CHAIR], message(sender), sender=sender)
    return {sender: world.arrived(sender)[0][0] for sender in senders}


def hashes_are_written_in_base64url(world):
    addresses = srs_senders(world, "url")
    expect_equal([one for one in addresses.values() if set(one) & set("+/")], [], "addresses in base64")
    sender = next(sender for sender, address in addresses.items() if set(address) & set("-_"))
    expect_bounce_returns(world, addresses[sender], "base64url", sender)


def signed(day, domain, local_part, alphabet, characters):
    mac = hmac.digest(SECRET.encode(), (day + domain + local_part).lower().encode(), "sha1")
    return f"SRS0={base64.b64encode(mac, alphabet).decode()[:characters]}={day}={domain}={local_part}@{SRS_DOMAIN}"


def both_alphabets_are_accepted(world):
    day = world.srs_address("alphabets").split("=")[2]
    for alphabet in (b"+/", b"-_"):
        for characters in (4, 8):
            made = (signed(day, "author.example", f"joe{number}", alphabet, characters) for number in range(100))
            for address in (one for one in made if set(one.encode()) & set(alphabet)):
                expect_equal(world.offer([address], sender="")[:3], "250", address)


def a_key_of_postsrsds_database_is_refused(world):
    day = world.srs_address("database").split("=")[2]
    expect_equal(world.offer([signed(day, "1", "KEY", b"+/", 4)], sender="")[:9], "550 5.1.1", "the reply")


def a_strict_host_gets_a_short_sender(world):
    sender = "bounce-" + "1234567890" * 5 + "@author.example"
    for verb, reply in (("MAIL", "501 5.1.7 Bad sender address syntax"), ("RCPT", "550 Local part too long")):
        def refuse(session, reply=reply):
            return reply if path_of(session.last["MAIL"]).find("@") > 64 else None
        with answering(world, verb, refuse):
            world.send(["board@club.example"], message(f"long {verb}"), sender=sender)
            expect_equal([one[0] for one in world.arrived(f"long {verb}", 2)], 2 * [f"postmaster@{SRS_DOMAIN}"],
                         "the senders")
    expect(is_srs(world.srs_address("long", sender=sender)), "another host gets the SRS address")
    with answering(world, "RCPT", lambda session: "550 Sender refused" if ANNA in session.last["RCPT"] else None):
        world.send([CHAIR], message("both refused"), sender=sender)
        wait_until(lambda: sender in world.hosts.delivered(), SECONDS, "the DSN")


def every_address_that_was_made_takes_bounces(world):
    for number, sender in enumerate(("joe%b.example@author.example", "b!joe@author.example", '"a@b"@author.example',
                                     "x" * 237 + "@author.example", "y" * 256 + "@author.example")):
        address = world.srs_address(f"odd {number}", sender=sender)
        expect_bounce_returns(world, address, f"odd bounce {number}", sender)
        expect_equal(world.offer([address.replace("=author.", "=post.")], sender="")[:3], "550", "an altered address")
    with scripted_smtp.Host("198.18.97.1") as primary:
        world.node.cli("hosted", "add", SRS_DOMAIN, "--primary", primary.hop, "--no-check")
        try:
            for sender in ("", AUTHOR):
                expect_equal(world.offer([f"SRS0=anna%mail.example@{SRS_DOMAIN}"], sender=sender)[:9], "550 5.7.1",
                             "a route through the primary")
        finally:
            world.node.cli("hosted", "remove", SRS_DOMAIN, "--reason", "test")


def a_late_dsn_names_the_alias(world):
    world.send([CHAIR], message("late DSN"))
    address, _, content = world.arrived("late DSN")[0]
    dsn = (f"From: MAILER-DAEMON@mail.example\r\nSubject: Undelivered: {ANNA}\r\n"
           "Content-Type: multipart/report; report-type=delivery-status; boundary=b\r\n\r\n"
           f"--b\r\n\r\n<{ANNA}>: mailbox full\r\n--b\r\nContent-Type: message/delivery-status\r\n\r\n"
           f"Reporting-MTA: dns; mx.mail.example\r\n\r\nFinal-Recipient: rfc822; {ANNA}\r\nAction: failed\r\n"
           f"Status: 5.2.2\r\nDiagnostic-Code: smtp; 552 5.2.2 <{ANNA}>: mailbox full\r\n\r\n"
           f"--b\r\nContent-Type: message/rfc822\r\n\r\nDelivered-To: {ANNA}\r\n").encode() + content
    # Also one that arrives in several pieces.
    for padding in (b"", 30000 * (70 * b"x" + b"\r\n")):
        queue_id = world.send([address], dsn + padding + b"--b--\r\n", sender="")
        taken = wait_until(lambda own=queue_id.encode(): [one for one in world.hosts.taken if own in one.content],
                           SECONDS, lambda: world.node.cli("queue", "list").stdout)[0]
        report = taken.content.decode()
        expect_equal((path_of(taken.mail), path_of(taken.rcpts[0])), ("", AUTHOR), "the envelope")
        expect("anna" not in report and "mail.example" not in report and GENUINE not in report,
               f"the target is private: {report}")
        for line in (f"Final-Recipient: rfc822; {CHAIR}", "Status: 5.2.2", "Subject: late DSN"):
            expect(line + "\r\n" in report, f"`{line}` in {report}")
    wait_until(lambda: any("forwarding_dsn" in line and ANNA in line for line in world.node.log_text().splitlines()),
               SECONDS, "the log has the target")


def the_target_is_asked_for_no_success_dsn(world):
    def reports(subject):
        return [one.content.decode() for one in world.hosts.taken
                if b"Action: relayed" in one.content and f"Subject: {subject}\r\n".encode() in one.content]
    for source, ret, notify in ((FORGER, "HDRS", "NEVER"), (GENUINE, "FULL", "FAILURE")):
        with world.transaction(AUTHOR, source=source, options=["RET=FULL"]) as client:
            client.rcpt(CHAIR, ["NOTIFY=SUCCESS,FAILURE"])
            client.data(message(f"asks {source}"))
        content = world.arrived(f"asks {source}")[0][2]
        taken = next(one for one in world.hosts.taken if one.content == content)
        expect(f"RET={ret}" in taken.mail.split() and f"NOTIFY={notify}" in taken.rcpts[0].split(),
               f"{taken.mail}, {taken.rcpts}")
    report = wait_until(lambda: reports(f"asks {GENUINE}"), SECONDS, "the success DSN")[0]
    expect(CHAIR in report and "mail.example" not in report, f"the target is private: {report}")
    expect_equal(reports(f"asks {FORGER}"), [], "backscatter")


def an_aligned_from_field_keeps_the_sender(world):
    with scripted_smtp.Host("198.18.97.3") as primary:
        world.node.cli("hosted", "add", "example.net", "--primary", primary.hop, "--no-check")
        for source in (GENUINE, FORGER):
            world.send(["ben@example.net", CHAIR], message(f"list {source}", "news@example.net"), source=source)
            expect_equal(world.arrived(f"list {source}")[0][:2], (AUTHOR, ANNA), "the forwarded copy")
        wait_until(lambda: len(primary.taken) == 2, SECONDS, "the mailbox's copies")
        wait_until(lambda: world.node.cli("hosted", "remove", "example.net", "--reason", "test", check=False).returncode
                   == 0, SECONDS, "the domain's queue is empty")


def a_kept_sender_selects_no_route(world):
    with provider_for(world, "@corp.example") as provider:
        world.send([CHAIR], message("kept", "news@example.net"), sender="app@corp.example", source=FORGER)
        expect_equal((world.arrived("kept")[0][0], provider.taken), ("app@corp.example", []), "the sender")


def a_trusted_filter_forwards_foreign_senders(world):
    address = world.srs_address("filtered", source=TRUSTED)
    expect(is_srs(address), f"the sender is {address}")
    expect_bounce_returns(world, address, "filtered bounce", AUTHOR)
    for sender in ("app@corp.example", "ben@club.example", "cron@host.example.net", ""):
        expect_equal(world.srs_address(f"own {sender}.", sender=sender, source=TRUSTED), sender, "an own sender")
    for subject, recipient, author in (("direct", ANNA, AUTHOR), ("aligned", CHAIR, "ceo@example.net")):
        world.send([recipient], message(subject, author), source=TRUSTED)
        expect_equal(world.arrived(subject)[0][0], AUTHOR, f"the sender of the {subject} mail")


def import_postsrsd(world, settings):
    folder = pathlib.Path(tempfile.mkdtemp(dir=world.folder)) / "etc/postfix"
    folder.mkdir(parents=True)
    (folder / "main.cf").write_text("myhostname = relay.corp.example\n"
                                    "sender_canonical_maps = socketmap:unix:srs:forward\n")
    (folder.parent / "postsrsd.secret").write_text(SECRET + "\n")
    (folder.parent / "postsrsd.conf").write_text(f'srs-domain = "{SRS_DOMAIN}"\n{settings}\n')
    run = world.node.cli("import", "postfix", str(folder), "--out", str(folder / "policy"), check=False)
    return " ".join((run.stdout + run.stderr).split()), (folder / "policy").read_text()


def the_import_reports_postsrsds_database(world):
    report, _ = import_postsrsd(world, "original-envelope = database")
    expect("original-envelope = database" in report, report)


def after_the_import_every_foreign_sender_is_rewritten(world):
    _, policy = import_postsrsd(world, 'domains = { "post.example", ".post.example" }')
    block = next(line for line in policy.splitlines() if line.startswith("forwarding {"))
    before = world.node.cli("policy", "show").stdout
    world.change_policy(lambda text: "\n".join(block if line.startswith("forwarding {") else line
                                               for line in text.splitlines()))
    try:
        for sender in (AUTHOR, "ben@post.example", "ben@shop.post.example"):
            world.send([ANNA], message(f"imported {sender}", sender), sender=sender, source=TRUSTED)
            expect_equal(is_srs(world.arrived(f"imported {sender}")[0][0]), sender == AUTHOR, f"{sender} is rewritten")
        with answering(world, "RCPT", lambda session: "550 5.1.1 No" if "gone@" in session.last["RCPT"] else None):
            world.send(["gone@mail.example"], message("imported failure"), source=TRUSTED)
            dsn = wait_until(lambda: [one.content.decode() for one in world.hosts.taken
                                      if b"imported failure" in one.content], SECONDS, "the DSN")[0]
        expect("gone@mail.example" in dsn and "is an alias" not in dsn, dsn)
    finally:
        world.change_policy(lambda _: before)


def set_up(stack, folder, **more):
    world = World(stack, folder, **more)
    world.follow_guide(SECRET)
    world.change_policy(lambda text: text.replace('secret: "srs"', 'secret: "srs" imported_secrets: "srs"'))
    world.load_aliases("".join(f"a{number}@club.example user{number}@spam.example\n" for number in range(6)))
    return world


def level_7_writes_only_what_the_previous_release_reads(world):
    with contextlib.ExitStack() as stack:
        old = set_up(stack, world.folder, nodes=1, program=upgrades.PREVIOUS)
        with answering(old, "MAIL", lambda one: "550 Invalid sender address" if "/" in one.last["MAIL"] else None):
            addresses = srs_senders(old, "plain")
        expect_equal([one for one in addresses.values() if set(one) & set("-_")], [], "addresses in base64url")
        both_alphabets_are_accepted(old)
        an_aligned_from_field_keeps_the_sender(old)
        with provider_for(old, "@corp.example"):
            queue_id = old.send([CHAIR], message("routed", "news@example.net"), sender="app@corp.example")
            expect("would make it pass DMARC" in old.node.cli("queue", "show", queue_id).stdout, "the quarantine")


def main():
    counter = cases.from_arguments(__doc__)
    forwarding_world.prepare_network()
    with tempfile.TemporaryDirectory(prefix="holdfast-") as folder, contextlib.ExitStack() as stack:
        world = set_up(stack, pathlib.Path(folder))
        for case in (mail_waits_while_all_addresses_are_listed, mail_leaves_from_a_node_that_is_not_listed,
                     mail_waits_while_the_account_is_suspended, hashes_are_written_in_base64url,
                     both_alphabets_are_accepted, a_key_of_postsrsds_database_is_refused,
                     a_strict_host_gets_a_short_sender, every_address_that_was_made_takes_bounces,
                     a_late_dsn_names_the_alias, the_target_is_asked_for_no_success_dsn,
                     an_aligned_from_field_keeps_the_sender,
                     a_kept_sender_selects_no_route, a_trusted_filter_forwards_foreign_senders,
                     the_import_reports_postsrsds_database, after_the_import_every_foreign_sender_is_rewritten,
                     level_7_writes_only_what_the_previous_release_reads):
            counter.run(case.__name__.replace("_", " "), case, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
