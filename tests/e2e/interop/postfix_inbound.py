"""The inbound checks of `holdfast import postfix` against a private Postfix, in a network namespace.

With random restrictions and access tables, both must give an untrusted client's RCPT the same class of reply, except
as docs/guides/from-postfix.md says. One more configuration has verification, LMTP and no SMTPUTF8.

  ops/dev run tests/e2e/interop/postfix_inbound.py [--count N] [--seed FIRST]
"""

import collections
import contextlib
import ipaddress
import random
import re
import smtplib
import sys

import cases
import harness
import netns
import postfix
import postfix_world
import scripted_smtp
from cases import Cases, expect, expect_equal, wait_until
from dns_responder import A, MX, PTR, SERVFAIL, TXT, Answer
from postfix_configurations import Configuration

PORT = 2525
# The last two have a name that is not theirs, and one that cannot be confirmed.
NAMES = {"10.1.0.1": "mx.one.test", "10.1.0.2": "a.b.one.test", "10.2.0.1": "two.test", "10.2.0.2": "mx.one.test",
         "10.3.0.1": "broken.test"}
NAMELESS, BROKEN = "10.1.1.1", "10.3.0.2"
ZONE = {**{ipaddress.ip_address(one).reverse_pointer: Answer(((PTR, name),)) for one, name in NAMES.items()},
        **{name: Answer(((A, one),)) for one, name in list(NAMES.items())[:3]},
        ipaddress.ip_address(BROKEN).reverse_pointer: Answer(rcode=SERVFAIL), "broken.test": Answer(rcode=SERVFAIL),
        "one.test": Answer(((MX, "10 mx.one.test"),)), "null.test": Answer(((MX, "0 ."),)),
        "text.test": Answer(((TXT, "x"),))}
CLIENTS = (*NAMES, *list(NAMES)[:3], NAMELESS, BROKEN)
HELOS = (*("mx.one.test", "One.Test", "two.test") * 4, "pc", "no_where.test", "broken.test", "null.test", "[10.1.0.1]",
         "[10.1]", "10.1.0.1", "a..test", "-a.test", "a!b.test", "123")
SENDERS = (*("anna@one.test", "Anna+x@one.test", "ben@one.test", "ben@mx.one.test", "anna@two.test", "") * 2,
           "a@nowhere.test", "a@null.test", "a@text.test", "a@broken.test", "a@pc", "a@[10.1.0.1]")
RECIPIENTS = ("user@corp.test", "user+x@corp.test", "all@corp.test", "user@sales.corp.test", "all@partner.test",
              "user@far.test")
REQUIREMENTS = [f"reject_{name}" for name in (
    "invalid_helo_hostname", "non_fqdn_helo_hostname", "unknown_helo_hostname", "non_fqdn_sender",
    "unknown_sender_domain", "unknown_reverse_client_hostname", "unknown_client_hostname")]
TABLES = (("client", "texthash", ("10", "10.1", "10.1.0.1", "one.test", ".one.test", "mx.one.test", "two.test")),
          ("client", "cidr", ("10.0.0.0/8", "10.1.0.0/16", "10.1.0.2", "10.2.0.0/24")),
          ("helo", "texthash", ("one.test", ".one.test", "mx.one.test", "pc", "10.1.0.1", "[10.1.0.1]")),
          ("sender", "texthash", ("anna@one.test", "anna+x@one.test", "one.test", ".one.test", "anna@", "<>")),
          ("sender", "regexp", (r"/^ben@one\.test$/", r"/@one\.test$/", r"/\.one\.test$/", r"/\.test$/")),
          ("recipient", "texthash", ("user@corp.test", "all@", "corp.test", "sales.corp.test", "far.test")))
ACTIONS = ("OK", "OK", "DUNNO", "REJECT", "550 5.7.1 Go away", "450 Later", "strict")
MAIN = {"mynetworks": "127.0.0.1", "relay_domains": "corp.test sales.corp.test partner.test",
        "smtpd_relay_restrictions": "permit_mynetworks reject_unauth_destination", "smtpd_peername_lookup": "yes",
        "smtpd_soft_error_limit": "1000", "smtpd_junk_command_limit": "1000", "smtpd_tls_security_level": "none"}


def generate(dice):
    """(settings, tables)"""
    tables = {}

    def table(kind, form, keys, actions):
        name = f"access{len(tables)}"
        tables[name] = "".join(f"{key} {dice.choice(actions)}\n" for key in dice.sample(keys, dice.randint(1, 4)))
        return f"check_{kind}_access {form}:$config_directory/{name}"

    def restriction():
        kind, form, keys = dice.choice(TABLES)
        word = (dice.choice(REQUIREMENTS) if dice.random() < 0.5 else
                table(kind, form, keys, (*ACTIONS, "by_sender") if kind != "sender" else ACTIONS))
        return f"warn_if_reject {word}" if dice.random() < 0.1 else word

    main = {f"smtpd_{stage}_restrictions": " ".join(restriction() for _ in range(dice.randint(1, 4)))
            for stage in dice.sample(("client", "helo", "sender", "recipient"), 2)}
    main.update({f"unknown_{name}_reject_code": "550" for name in dice.sample(("address", "client", "hostname"), 2)})
    main.update(smtpd_restriction_classes="strict by_sender", strict=" ".join(dice.sample(REQUIREMENTS, 2)),
                by_sender=f"{table(*TABLES[3], ACTIONS)} reject", recipient_delimiter=dice.choice(("", "+")),
                parent_domain_matches_subdomains=dice.choice(("", "smtpd_access_maps")))
    return main, tables


@contextlib.contextmanager
def configured(world, node, main, tables, *options):
    """Runs Postfix with these settings, imports them into the node, and runs the commands for hosted domains."""
    configuration = Configuration({**MAIN, **main}, {}, {}, tables, [])
    files = {"main.cf": configuration.main_text(world.settings), **tables,
             "master.cf": postfix.MASTER.replace("127.0.0.1:{port}", str(PORT)) + "lmtp unix - - n - - lmtp\n"}
    with world.old.running_with(files):
        policy = node.directory / "imported"
        policy.unlink(missing_ok=True)
        report = node.cli("import", "postfix", str(world.old.directory / "config"), "--out", str(policy),
                          "--postmaster", "ops@client.test", *options)
        node.cli("policy", "apply", str(policy))
        for command in re.findall(r"^ *holdfast (hosted (?:convert|import) .*)", report.stdout, re.M):
            node.cli(*command.split())
        yield policy.read_text()


def connect(port, client):
    return smtplib.SMTP("127.0.0.1", port, "client.test", 60, (client, 0))


def replies(port, client, offers):
    with connect(port, client) as session:
        for helo, sender, recipient in offers:
            session.ehlo(helo)
            expect_equal(session.docmd(f"MAIL FROM:<{sender}>")[0], 250, sender)
            code, text = session.rcpt(recipient)
            yield f"{code} {text.decode()}"


def judge(client, offer, old, new):
    if old[0] == new[0]:
        return f"both {old[0]}xx"
    if "Relay access denied" in old and new[0] == "4":
        return "a check before relay control"
    if "nullMX" in old and new.startswith("450 4.7.27"):
        return "null MX deferred"
    if "invalid ip address" in old and new.startswith("450") and "resolvable_helo" in new:
        return "malformed literal deferred"
    name_fails = client == BROKEN or NAMES.get(client) == "broken.test"
    if new.startswith("451 4.4.3") and (name_fails and "client's name" in new or
                                        old[0] == "5" and "broken.test" in str(offer)):
        return "DNS failure"
    return ""


def compare(world, node, seed):
    dice = random.Random(seed)
    main, tables = generate(dice)
    wrong = []
    with configured(world, node, main, tables) as policy:
        for client in CLIENTS:
            offers = [tuple(map(dice.choice, (HELOS, SENDERS, RECIPIENTS))) for _ in range(10)]
            for row in zip(offers, *(list(replies(port, client, offers)) for port in (PORT, node.smtp_port))):
                verdict = judge(client, *row)
                world.totals[verdict] += 1
                if not verdict:
                    wrong.append(f"{client} {row}")
    expect(not wrong, "\n".join([f"repeat with --seed {seed} --count 1", *wrong[:5], str(main), str(tables), policy]))


def all_replies_occur(totals: collections.Counter[str]) -> str:
    figures = ", ".join(f"{count} {verdict}" for verdict, count in totals.most_common())
    expect(all(totals[f"both {digit}xx"] > totals.total() / 30 for digit in "245"), figures)
    return figures


def verification_lmtp_and_smtputf8(world, node, domain, *options):
    answers = {"RCPT": lambda session: None if "<user@" in session.last["RCPT"] else "550 5.1.1 User unknown"}
    main = {"relay_transport": "lmtp:inet:hop.plain.test:24", "smtputf8_enable": "no", "relay_domains": domain,
            "smtpd_recipient_restrictions": "reject_unverified_recipient", "unverified_recipient_reject_code": "550",
            "address_verify_poll_delay": "1s", "address_verify_poll_count": "30"}
    with scripted_smtp.Host("0.0.0.0", 24, answers) as store, configured(world, node, main, {}, *options):
        for port in (PORT, node.smtp_port):
            with connect(port, NAMELESS) as session:
                refused = session.sendmail("anna@one.test", [f"user@{domain}", f"nobody@{domain}"], "\r\nHello.\r\n")
                expect_equal({to: code for to, (code, _) in refused.items()}, {f"nobody@{domain}": 550}, f"port {port}")
                expect(not session.has_extn("smtputf8"), f"port {port} offers SMTPUTF8")
                expect_equal(session.docmd("MAIL FROM:<> SMTPUTF8")[0], 555, f"port {port}")
        wait_until(lambda: store.delivered() == [f"user@{domain}"] * 2, 60, node.log_tail)
        expect(store.said("LHLO") and not store.said("EHLO"), store.heard)


def main():
    parser = cases.make_parser(__doc__)
    parser.add_argument("--count", type=int, default=20, help="of configurations")
    parser.add_argument("--seed", type=int, default=1, help="of the first configuration")
    options = parser.parse_args()
    counter = Cases(options.only)
    netns.require()
    settings = harness.NodeOptions(listener_extra="roles: MX", node_extra='resolver { trust_anchor_file: "off" }')
    with postfix_world.private_world(ZONE) as world, harness.Node(settings) as node:
        node.start()
        for seed in range(options.seed, options.seed + options.count):
            counter.run(f"configuration {seed}", compare, world, node, seed)
        if options.count >= 20:
            counter.run("mail is accepted, deferred and refused", all_replies_occur, world.totals)
        counter.run("verification, LMTP and SMTPUTF8", verification_lmtp_and_smtputf8, world, node, "corp.test")
        counter.run("the same with --hosted", verification_lmtp_and_smtputf8, world, node, "partner.test",
                    "--hosted", str(node.directory / "hosted"))
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
