"""Aliases with outside targets: the guide, SRS bounces, loops, and what forwarding must not do to other mail.

  ops/dev run tests/e2e/backup_mx/forwarding.py [--only NAME] [--verbose]
"""

import contextlib
import pathlib
import re
import sys
import tempfile

import cases
import forwarding_world
import milter_kit
import scripted_smtp
from cases import expect, expect_equal, wait_until
from forwarding_world import ANNA, AUTHOR, CHAIR, FORGER, SECONDS, SRS_DOMAIN, TRUSTED, World, answering, message

SRS = re.compile(r"SRS0=[A-Za-z0-9_-]{8}=[A-Z2-7]{2}=(.+)@" + re.escape(SRS_DOMAIN))
SPAM = "550 5.7.1 Message rejected as spam"


def bounce(subject):
    """An automatic reply, which keeps its subject. forwarding_delivery.py has the DSNs."""
    return message(subject, ANNA)


def expect_reply(reply, start):
    expect(reply.startswith(start), f"{reply}, instead of {start}")


def the_guide_works(world):
    said = world.follow_guide()
    for words in ("ben@post.example", f"leads to {ANNA}", f"SRS sender at {SRS_DOMAIN}"):
        expect(words in said, f"`{words}` in {said}")
    queue_id = world.send(["board+x@club.example"], message("guide"), node=world.nodes[1])
    arrivals = world.arrived("guide", 2)
    expect_equal([to for _, to, _ in arrivals], [ANNA, "ben@post.example"], "the targets")
    for sender, _, content in arrivals:
        expect_equal(SRS.fullmatch(sender)[1], "author.example=joe", "the sender")
        expect_equal(re.sub(rb"\AReceived:.*?\r\n(?!\t)", b"", content, flags=re.S), message("guide"), "the content")
    wait_until(lambda: f"SRS sender {arrivals[0][0]}" in world.node.cli("trace", queue_id, check=False).stdout, SECONDS,
               lambda: world.node.cli("trace", queue_id, check=False).stdout)
    world.send(["postmaster@club.example", f"abuse@{SRS_DOMAIN}"], message("roles"))
    expect_equal(world.arrived("roles")[0][1], "operator@corp.example", "the postmaster")
    expect("none" in world.node.cli("hosted", "list").stdout, "the primary in `hosted list`")
    expect("club.example" not in world.node.cli("overview").stdout.partition("PRIMARY")[2], "a primary in the overview")
    doctor = world.node.cli("doctor", "--problems", check=False).stdout
    for words in ("no milter filters incoming mail", f"SRS domain {SRS_DOMAIN}: no MX host"):
        expect(words in doctor, f"`{words}` in {doctor}")


def nothing_else_is_relayed(world):
    for recipient in (ANNA, "nobody@club.example", f"x@{SRS_DOMAIN}", "chair%mail.example@club.example"):
        expect_reply(world.offer([recipient]), "550")
    expect_reply(world.offer(["nobody@club.example"], source=TRUSTED), "550 5.1.1")
    world.node.cli("hosted", "add", "plain.example", "--primary", "none", "--no-check")
    for line, why in (("a@plain.example anna@mail.example", "forward: true"),
                      ("@club.example @mail.example", "not in a hosted domain"),
                      ("a@club.example nobody@club.example", "has no primary")):
        refused = world.load_aliases(line, check=False)
        expect(refused.returncode == 1 and why in refused.stderr + refused.stdout, f"{line}: {refused}")


def own_mail_keeps_its_sender(world):
    world.send([CHAIR], message("own"), sender="app@corp.example", source=TRUSTED)
    expect_equal(world.arrived("own")[0][:2], ("app@corp.example", ANNA), "mail of a trusted client")
    world.send([CHAIR], message("null"), sender="")
    expect_equal(world.arrived("null")[0][:2], ("", ANNA), "the null sender")
    with answering(world, "RCPT", lambda session: "550 5.1.1 No" if "gone@" in session.last["RCPT"] else None):
        world.send(["gone@post.example"], message("from an alias"), sender=CHAIR, source=TRUSTED)
        expect_equal(dsn_about(world, "from an alias").rcpts[0].split()[1], f"TO:<{ANNA}>", "the DSN to an alias")


def dsn_about(world, subject):
    return wait_until(lambda: [one for one in world.hosts.taken if b"Action: failed" in one.content
                               and f"Subject: {subject}\r\n".encode() in one.content], SECONDS, "the DSN")[0]


def bounces_are_checked(world):
    address = world.srs_address("checked")
    for number, (node, spelling) in enumerate(zip(world.nodes, (address, address.lower(), address.upper()))):
        world.send([spelling], bounce(f"bounce {number}"), sender="", node=node)
        sender, to, _ = world.arrived(f"bounce {number}")[0]
        expect_equal((sender, to.lower()), ("", AUTHOR), "the bounce")
    for forged in (address.replace("=joe", "=bob"), address[:9] + address[13:], "SRS0=" + address[13:],
                   "SRS1=@" + SRS_DOMAIN):
        expect_reply(world.offer([forged], sender=""), "550 5.1.1")
    for one in (address, address.replace("=joe", "=bob"), f"abuse@{SRS_DOMAIN}", f"x@{SRS_DOMAIN}"):
        said = world.node.cli("recipients", "check", one, check=False).stdout
        expect(world.offer([one], sender="")[:9] in said, f"`recipients check` differs from RCPT: {said}")
    expect_reply(world.offer([address], sender="double-bounce@mail.example"), "250")
    with world.transaction(AUTHOR) as client:
        client.rcpt(address)
        expect_equal(client.docmd("DATA")[0], 550, "mail to an SRS address that is no bounce")
    with answering(world, "RCPT", lambda session: "550 5.1.1 No" if "gone@" in session.last["RCPT"] else None):
        world.send(["gone@post.example"], message("relayed again"), sender=address, source=TRUSTED)
        expect_equal(dsn_about(world, "relayed again").rcpts[0].split()[1], f"TO:<{AUTHOR}>", "our own DSN")
    expect_reply(world.offer([address.replace(SRS_DOMAIN, "club.example")], sender=""), "550 5.1.1")
    for both in ([address, CHAIR], [CHAIR, address]):
        expect_reply(world.offer(both, sender=""), "452")
    world.send([world.srs_address("by an alias", sender="board@club.example")], bounce("to an alias"), sender="")
    expect_equal([to for _, to, _ in world.arrived("to an alias", 2)], [ANNA, "ben@post.example"], "a sender's targets")
    flooded = world.srs_address("flooded", sender="flood@author.example")
    replies = [world.offer([flooded], sender="")[:3] for _ in range(201)]
    expect(replies[0] == "250" and replies[-1] == "451", f"{replies.count('250')} bounces in a row")


def aliases_are_expanded_wherever_they_are_named(world):
    before = world.node.cli("policy", "show").stdout
    rules = (f'rules {{ name: "a" recipients: "old@post.example" redirect_to: "{CHAIR}" }}\n'
             f'rules {{ name: "b" recipients: "copied@post.example" copy_to: "{CHAIR}" }}\n')
    with milter_kit.PyMilter("one") as milter:
        world.change_policy(lambda text: text.replace("operator@corp.example", CHAIR) + rules
                            + milter_kit.milter_line("one", milter.address))
        for role in ("postmaster", f"abuse@{SRS_DOMAIN}"):
            world.send([role], message(role))
            sender, to, _ = world.arrived(role)[0]
            expect(SRS.fullmatch(sender) and to == ANNA, f"{role}: from {sender} to {to}")
        for name, others in (("old", []), ("copied", ["copied@post.example"])):
            world.send([f"{name}@post.example"], message(name), sender="app@corp.example", source=TRUSTED)
            expect_equal([to for _, to, _ in world.arrived(name, 1 + len(others))], [ANNA, *others], "a rule's targets")
        world.send([CHAIR], b"X-Do: one redirect\r\n" + message("filtered"))
        arrivals = world.arrived("filtered", 3)
        expect_equal([(bool(SRS.fullmatch(sender)), to) for sender, to, _ in arrivals],
                     [(True, ANNA), (True, "ben@post.example"), (True, "junk@post.example")], "a milter's targets")
        world.change_policy(lambda _: before)
    refused = world.node.cli("redeliver", "--failed", "--all", "--deliver-to", "nobody@club.example", check=False)
    expect("has no mailboxes" in refused.stderr, refused.stderr)
    expect("accepts only its aliases" in world.node.cli("explain", "nobody@club.example").stdout, "an unknown address")


def a_loop_ends_at_its_first_return(world):
    world.send(["board@club.example"], message("loop"))
    sender, _, content = world.arrived("loop", 2)[0]
    returned = b"Received: by mx.mail.example; now\r\n" + content
    for alias in ("board@club.example", "Board+again@club.example", CHAIR):
        expect_reply(world.offer([alias], returned, sender=sender), "554 5.4.6")
    world.load_aliases("other@club.example carl@post.example\n")
    world.send([CHAIR, "other@club.example"], returned, sender=sender)
    world.wait_idle()
    arrivals = world.arrived("loop", 3)
    expect_equal([to for _, to, _ in arrivals], [ANNA, "ben@post.example", "carl@post.example"], "the copies")
    world.send([arrivals[2][0]], bounce("twice forwarded"), sender="")
    expect_equal(world.arrived("twice forwarded")[0][1], AUTHOR, "a bounce to our own SRS1 address")


def the_quota_counts_forwarded_mail(world):
    world.change_policy(lambda text: text.replace("forward: true", "forward: true queue_bytes_max: 2000"))
    world.node.cli("destination", "pause", "--sender", f"@{SRS_DOMAIN}", "--for", "1h", "--reason", "test")
    world.await_all()
    queue_id = world.send([CHAIR], message("quota") + b"x" * 900 + b"\r\n" + (b"y" * 900 + b"\r\n") * 2)
    wait_until(lambda: world.offer([CHAIR]).startswith("452 4.2.2"), SECONDS, "the quota")
    expect(f"(for {CHAIR})" in world.node.cli("queue", "show", queue_id).stdout, "the alias in `queue show`")
    expect("the pause of sender" in world.node.cli("queue", "why", queue_id).stdout, "the pause in `queue why`")
    world.send([CHAIR], message("not paused"), sender="app@corp.example", source=TRUSTED)
    world.arrived("not paused")
    expect_equal(world.arrivals("quota"), [], "paused mail")
    world.node.cli("destination", "resume", "--sender", f"@{SRS_DOMAIN}")
    world.arrived("quota")
    wait_until(lambda: world.offer([CHAIR]).startswith("250"), SECONDS, "the end of the quota")
    world.change_policy(lambda text: text.replace(" queue_bytes_max: 2000", ""))


def dsns_name_the_alias_and_need_spf(world):
    def refuse(session):
        reply = f"550 5.1.1 <{ANNA}>: no such user at Mail.Example, nor is <zoe@mail.example>"
        return reply if ANNA in session.last["RCPT"] else None
    with answering(world, "RCPT", refuse):
        world.send([CHAIR], message("forged"), source=FORGER)
        world.send([CHAIR], message("genuine"))
        dsn = dsn_about(world, "genuine").content.decode()
        world.send([CHAIR], message("without SPF"), sender="joe@mx.author.example", source=FORGER)
        dsn_about(world, "without SPF")
        world.wait_idle()
    expect(f"Final-Recipient: rfc822; {CHAIR}" in dsn and "no such user" in dsn, dsn)
    expect("anna" not in dsn and "mail.example" not in dsn.lower(), f"the target is private: {dsn}")
    expect("zoe" not in dsn, f"another target at that domain is private too: {dsn}")
    expect("is an alias" in dsn and "at club.example" not in dsn, f"the alias's own domain is blamed: {dsn}")
    expect(not any(b"Subject: forged" in one.content for one in world.hosts.taken), "backscatter")
    world.node.cli("redeliver", "--unreported", "--include", "never-known")
    expect(SRS.fullmatch(world.arrived("forged")[0][0]), "a dead letter is forwarded again")


def the_sender_selects_no_route(world):
    with scripted_smtp.Host("198.18.99.1") as provider:
        routes = "".join(f'routes {{ destination: "*" sender: "{one}" next_hop: "{provider.hop}" }}\n'
                         for one in ("@corp.example", "<>"))
        world.change_policy(lambda text: text + routes)
        for sender in ("app@corp.example", ""):
            world.send([CHAIR], message(f"route {sender}."), sender=sender, source=FORGER)
            world.arrived(f"route {sender}.")
        world.send([CHAIR], message("own route"), sender="app@corp.example", source=TRUSTED)
        expect_equal(wait_until(provider.delivered, SECONDS, "the provider's mail"), [ANNA], "the provider's mail")
        world.change_policy(lambda text: text.replace(routes, ""))


def our_senders_are_rewritten_and_not_signed(world):
    record = world.node.cli_json("dkim", "add", "corp.example")["key"]["records"][0]
    world.zone[record["name"]] = forwarding_world.Answer(((forwarding_world.TXT, record["value"]),))
    world.node.dkim_check("corp.example")

    def is_signed(subject, source):
        world.send([CHAIR], message(subject, "ceo@corp.example"), sender="ceo@corp.example", source=source)
        return b"DKIM-Signature" in world.arrived(subject)[0][2]
    numbers = iter(range(1000))
    wait_until(lambda: is_signed(f"signed {next(numbers)}", TRUSTED), SECONDS, "our own mail is signed", 1)
    expect(not is_signed("unsigned", FORGER), "a forgery is signed")
    expect_equal(SRS.fullmatch(world.arrived("unsigned")[0][0])[1], "corp.example=ceo", "its sender")


def forgeries_of_the_srs_domain_are_quarantined(world):
    world.send([CHAIR], message("aligned", "ceo@example.net"), sender="ceo@example.net")
    world.arrived("aligned")
    queue_id = world.send([CHAIR], message("sibling", "ceo@example.net"), sender="ceo@example.net", source=FORGER)
    shown = world.node.cli("queue", "show", queue_id).stdout
    expect("would make it pass DMARC" in shown, shown)
    expect_equal(world.arrivals("sibling"), [], "quarantined mail")
    world.node.cli("queue", "release", queue_id)
    world.arrived("sibling")


def refusals_harm_no_other_mail(world):
    world.load_aliases("".join(f"a{number}@club.example user{number}@spam.example\n" for number in range(12)))
    refused = []

    def refuse(session):
        if "spam.example" not in session.last["RCPT"] or "SRS0" not in session.last["MAIL"]:
            return None
        refused.append(session.last["RCPT"])
        return SPAM
    with answering(world, "DOT", refuse):
        for number in range(12):
            world.send([f"a{number}@club.example"], message("spam"), source=FORGER, node=world.nodes[number % 3])
        world.wait_idle()
        expect_equal((len(refused), len(set(refused))), (12, 12), "transmissions, and their recipients")
        world.send(["user0@spam.example"], message("after spam"), sender="app@corp.example", source=TRUSTED)
        world.arrived("after spam")
    closed = []

    def close(session):
        if "SRS0" not in session.last["MAIL"]:
            return None
        closed.append(session.last["RCPT"])
        return "421 4.7.0 This message is suspicious due to the nature of the content"
    with answering(world, "DOT", close):
        for number in range(12):
            world.send([f"a{number}@club.example"], message("suspicious"), source=FORGER)
            wait_until(lambda count=number: len(set(closed)) > count, 30, "the destination does not back off")
        world.node.cli("queue", "remove", "--destination", "spam.example", "--reason", "test", "--yes")
    for listed, words in ((("action", "list"), "spam.example"), (("suppression", "list"), "user0")):
        expect(words not in world.node.cli(*listed).stdout, f"{words} in {listed}")


def emergency_copies_pass_spf(world):
    world.node.cli("hosted", "add", "down.example", "--primary", "[198.18.98.1]:1", "--no-check")
    world.send(["boss@down.example"], message("emergency"))
    world.node.cli("redeliver", "--recipient", "boss@down.example", "--waiting", "--deliver-to", ANNA)
    expect_equal(SRS.fullmatch(world.arrived("emergency")[0][0])[1], "author.example=joe", "the sender")
    world.node.cli("queue", "remove", "--destination", "down.example", "--reason", "test", "--yes")


def the_end_of_verification_is_noted(world):
    add = ("hosted", "add", "mixed.example", "--primary", "[198.18.97.2]", "--no-check", "--force", "--profile")
    world.node.cli(*add, "backup")
    world.node.cli("recipients", "add", "ann@mixed.example")
    for profile, is_noted in (("members", True), ("default", False), ("backup", False)):
        said = world.node.cli(*add, profile)
        expect_equal("no longer verified" in said.stdout + said.stderr, is_noted, f"the note for {profile}")
    world.node.cli("hosted", "remove", "mixed.example", "--reason", "test")


def an_srs_domain_with_a_primary_keeps_its_own_addresses(world):
    with scripted_smtp.Host("198.18.97.1") as primary:
        world.node.cli("hosted", "add", SRS_DOMAIN, "--primary", primary.hop, "--no-check")
        world.send([world.srs_address("shared")], bounce("ours"), sender="")
        expect_equal(world.arrived("ours")[0][1], AUTHOR, "a bounce to our address")
        its_own = f"SRS0=abcd=AB=far.example=joe@{SRS_DOMAIN}"
        world.send([its_own], bounce("the primary's"), sender="")
        expect_equal(wait_until(primary.delivered, SECONDS, "the primary's bounce"), [its_own], "the primary's bounce")
        world.wait_idle()
        world.node.cli("hosted", "remove", SRS_DOMAIN, "--reason", "test")


def a_bounce_survives_a_crash_a_rotation_and_a_restore(world):
    address = world.srs_address("crash", node=world.nodes[0])
    world.wait_idle()
    world.nodes[0].kill()
    print(f"node 1 forwarded the message from {address}, and was killed")
    wait_until(lambda: world.node.cli("secret", "set", "srs", input_text="second\n", check=False).returncode == 0,
               SECONDS, "the rotation")
    wait_until(lambda: world.offer([address], bounce("late"), sender="", node=world.nodes[2]).startswith("250"),
               SECONDS, "the bounce is accepted")
    expect_equal(world.arrived("late")[0][:2], ("", AUTHOR), "the late bounce")
    print(f"node 3 accepted the bounce, and it reached {AUTHOR}")
    expect(world.srs_address("rotated") != address, "the new secret is used")
    world.node.cli("backup", str(world.folder / "backup"))
    with contextlib.ExitStack() as stack:
        restored = World(stack, world.folder, nodes=1)
        restored.node.cli("restore", str(world.folder / "backup"), "--reason", "test", "--force")
        expect_reply(restored.offer([address], sender=""), "250")
        restored.set_secret("third")
        expect_reply(restored.offer([address], sender=""), "550 5.1.1")


def main():
    counter = cases.from_arguments(__doc__)
    forwarding_world.prepare_network()
    with tempfile.TemporaryDirectory(prefix="holdfast-") as folder, contextlib.ExitStack() as stack:
        world = World(stack, pathlib.Path(folder))
        if not counter.selects("the guide works"):
            world.follow_guide()
        for case in (the_guide_works, nothing_else_is_relayed, own_mail_keeps_its_sender, bounces_are_checked,
                     aliases_are_expanded_wherever_they_are_named,
                     a_loop_ends_at_its_first_return, the_quota_counts_forwarded_mail, dsns_name_the_alias_and_need_spf,
                     the_sender_selects_no_route, our_senders_are_rewritten_and_not_signed,
                     forgeries_of_the_srs_domain_are_quarantined, refusals_harm_no_other_mail,
                     emergency_copies_pass_spf, the_end_of_verification_is_noted,
                     an_srs_domain_with_a_primary_keeps_its_own_addresses,
                     a_bounce_survives_a_crash_a_rotation_and_a_restore):
            counter.run(case.__name__.replace("_", " "), case, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
