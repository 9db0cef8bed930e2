"""The rules, fallbacks and listener options of `holdfast import postfix` against a private Postfix.

Each case sends the same mail through Postfix and through a node with the imported files, and prints both results.
They must be equal. Everything runs in a network namespace of its own.

  ops/dev run tests/e2e/interop/postfix_smarthost.py [WORD]
"""

import contextlib
import dataclasses
import email
import email.utils
import re
import smtplib
import ssl
import sys
import warnings

import cases
import certs
import netns
import postfix
import postfix_world
import sasl
import scripted_smtp
import tools
from cases import expect, wait_until
from postfix_configurations import PASSWORD, Configuration

PORT, HOP_PORT, SECONDS = 2525, 2600, 60
HOPS = {"first": "198.51.100.11", "second": "198.51.100.12"}
FIRST, SECOND, DOWN = (f"[{address}]:{HOP_PORT}" for address in (*HOPS.values(), "198.51.100.13"))
CLIENT, STAGING, USER = "192.0.2.7", "192.0.2.200", "printer@corp.test"
MAIN = {"myhostname": "relay.corp.test", "mynetworks": "127.0.0.0/8 192.0.2.0/24", "relayhost": FIRST,
        "local_header_rewrite_clients": "permit_inet_interfaces"}
LOGIN = {"smtpd_sasl_auth_enable": "yes", "smtpd_sasl_type": "cyrus", "smtpd_sasl_path": "smtpd",
         "smtpd_relay_restrictions": "permit_sasl_authenticated, reject"}


@dataclasses.dataclass
class Mail:
    to: str = "jane@far.test"  # Separated by spaces.
    sender: str = "root@nas.corp.test"
    client: str = CLIENT
    login: str = ""  # "plain text" or "TLSv1".
    author: str = ""  # In From, if it is not the sender.


@dataclasses.dataclass
class Case:
    name: str
    main: dict[str, str]  # "texthash:<a b; c d>" stands for a file with these lines.
    shows: str  # In the result, so that the case cannot pass with a setting that has no effect.
    mails: tuple[Mail, ...] = (Mail(),)


CASES = (
    Case("M1 one sender for all", {"sender_canonical_maps": "static:relay@corp.test",
                                   "local_header_rewrite_clients": "static:all"}, "From NAS relay@corp.test"),
    Case("M2 generic map", {"smtp_generic_maps": "texthash:<@nas.corp.test relay@corp.test>"},
         "From NAS relay@corp.test", (Mail(), Mail("root@nas.corp.test", "app@corp.test"))),
    Case("a map takes each address on its own", {"smtp_generic_maps": "texthash:<@nas.corp.test relay@corp.test>"},
         "From NAS billing@corp.test",
         (Mail(author="billing@corp.test"), Mail(sender="app@corp.test", author="root@nas.corp.test"))),
    Case("masquerading leaves other domains alone",
         {"masquerade_domains": "corp.test", "local_header_rewrite_clients": "static:all"},
         "From NAS orders@brand.test",
         (Mail(author="orders@brand.test"), Mail(sender="app@brand.test", author="root@nas.corp.test"))),
    Case("a result with a name", {"sender_canonical_maps": 'regexp:</.*/ "Alerts" <relay@corp.test>>'},
         "MAIL FROM relay@corp.test", (Mail(), Mail(client="127.0.0.1"))),
    Case("From is replaced", {"sender_canonical_maps": "regexp:</.+/ relay@corp.test>",
                              "smtp_header_checks": "regexp:</^From:.*/ REPLACE From: Alerts <relay@corp.test>>"},
         "From Alerts relay@corp.test", (Mail(), Mail(client="127.0.0.1"))),
    Case("permitted senders",
         {"smtpd_client_restrictions": "permit_mynetworks, reject", "smtpd_relay_restrictions": "permit",
          "smtpd_recipient_restrictions": "check_sender_access texthash:<corp.test OK>, reject"},
         "at first | jane@far.test refused", (Mail(), Mail(sender="app@brand.test"), Mail(client="203.0.113.9"))),
    Case("an expression without its end", {"recipient_canonical_maps": r"regexp:</.+@nas\.lan\.test/ ops@corp.test>"},
         "ops@corp.test at", (Mail("root@nas.lan.test"), Mail())),
    Case("maps that undo each other",
         {"sender_canonical_maps": "texthash:<@nas.corp.test @corp.test>",
          "smtp_generic_maps": "texthash:<@corp.test @nas.corp.test; @nas.corp.test relay@brand.test>"},
         "From NAS relay@brand.test", (Mail(), Mail(client="127.0.0.1"))),
    Case("P1 permitted recipients",
         {"smtpd_recipient_restrictions": "check_recipient_access texthash:<corp.test OK>, reject"},
         "jane@far.test refused", (Mail("bob@corp.test jane@far.test"), Mail("bob@corp.test", client="203.0.113.9"))),
    Case("P2 redirect all", {"virtual_alias_maps": "regexp:</.+@.+/ ops@corp.test>"}, "ops@corp.test at"),
    Case("P5 local aliases", {"mydestination": "$myhostname localhost",
                              "alias_maps": "hash:<www-data: root; root: ops@corp.test; backup: root, bob@corp.test>"},
         "ops@corp.test at", (Mail("www-data@relay.corp.test"), Mail("backup@localhost"))),
    Case("S1 login without TLS", {**LOGIN, "smtpd_tls_auth_only": "no"}, "235", (Mail(login="plain text"),)),
    Case("S2 login over TLS 1.0", {**LOGIN, "smtpd_tls_protocols": ">=TLSv1"}, "235", (Mail(login="TLSv1"),)),
    Case("N1 remove fields", {"header_checks": "regexp:</^Received:/ IGNORE; /^X-Mailer:/ IGNORE>"},
         f"without X-Mailer, without inner.test, without client.test, without {CLIENT}"),
    Case("N2 add a field",
         {"smtpd_client_restrictions": "check_client_access cidr:<192.0.2.128/25 PREPEND X-Tag: staging>"},
         "X-Tag staging", (Mail(client=STAGING), Mail())),
    Case("R1 fallback", {"relayhost": DOWN, "smtp_fallback_relay": SECOND}, "at second"),
    Case("P3 archive", {"always_bcc": "archive@corp.test"}, "archive@corp.test at"),
    Case("R2 route for an address", {"transport_maps": f"texthash:<bob@corp.test smtp:{SECOND}>"},
         "bob@corp.test at second", (Mail("bob@corp.test eve@corp.test"),)),
    Case("chains of recipient maps",
         {"recipient_canonical_maps": "texthash:<@old.test @corp.test>", "recipient_delimiter": "+",
          "propagate_unmatched_extensions": "", "transport_maps": f"texthash:<eve@corp.test smtp:{SECOND}>",
          "virtual_alias_maps": "texthash:<all@corp.test bob@corp.test; bob@corp.test bob@corp.test, eve@corp.test; "
                                "@shop.test all@corp.test; own@shop.test own@shop.test>",
          "recipient_bcc_maps": "texthash:<joe@corp.test bob@corp.test>"}, "eve@corp.test at second",
         tuple(map(Mail, ("all@old.test", "ann@old.test", "joe@old.test", "x@shop.test", "own@shop.test",
                          "All+x@corp.test", "eve+x@corp.test")))),
    Case("chains of sender maps",
         {"masquerade_domains": "!lab.corp.test corp.test", "masquerade_exceptions": "cron",
          "canonical_maps": "texthash:<app shop@web.corp.test>",
          "sender_bcc_maps": "texthash:<shop@corp.test archive@corp.test>"}, "archive@corp.test at",
         (Mail(), Mail(client="127.0.0.1"), *(Mail(sender=one) for one in (
             "a@x.lab.corp.test", "cron@relay.corp.test", "app@relay.corp.test", "")))),
    Case("actions of access tables",
         {"smtpd_restriction_classes": "staging",
          "staging": r"check_recipient_access regexp:</@corp\.test$/ OK; /./ REDIRECT qa@corp.test>",
          "smtpd_client_restrictions": "cidr:<192.0.2.128/25 staging>",
          "smtpd_sender_restrictions": "texthash:<old.test REJECT; ceo@corp.test BCC archive@corp.test>",
          "smtpd_recipient_restrictions": "texthash:<all@ REJECT; shop.test OK>",
          "smtp_header_checks": "regexp:</^Subject:/ PREPEND X-Tag: out; /^X-M/ IGNORE>"}, "qa@corp.test at",
         (Mail(client=STAGING), Mail("bob@corp.test", client=STAGING), Mail("all@corp.test all@shop.test"),
          Mail(sender="a@old.test"), Mail(sender="ceo@corp.test"))),
    Case("a transport that keeps other mail back", {"transport_maps": r"regexp:<!/@corp\.test$/ discard:>"},
         "not delivered"),
)


def files_of(world, case):
    files = {}

    def table(found):
        name = f"table{len(files)}"
        files[name] = found[1].replace("; ", "\n") + "\n"
        return f":$config_directory/{name}"

    main = {name: re.sub(r":<((?:<.*?>|.)*?)>", table, value) for name, value in case.main.items()}
    return {"main.cf": Configuration(MAIN | main, {}, {}, {}, []).main_text(world.settings), **files,
            "master.cf": postfix.MASTER.replace("127.0.0.1:{port}", str(PORT)) + "local unix - n n - - local\n"}


def log_in(client, how):
    if how == "TLSv1":
        context = certs.client_context()
        context.set_ciphers("DEFAULT:@SECLEVEL=0")
        with warnings.catch_warnings(action="ignore"):
            context.minimum_version = context.maximum_version = ssl.TLSVersion.TLSv1
        client.starttls(context=context)
    client.ehlo()
    client.user, client.password = USER, PASSWORD
    return f"AUTH LOGIN over {how}: {client.auth('LOGIN', client.auth_login)[0]}"


def send(mail):
    """What the client sees, other than acceptance."""
    with smtplib.SMTP("127.0.0.1", PORT, "client.test", SECONDS, (mail.client, 0)) as client:
        said = [log_in(client, mail.login)] if mail.login else []
        try:
            refused = client.sendmail(mail.sender, mail.to.split(), (
                "Received: from inner.test by nas.test; Thu, 1 Jan 2026 00:00:00 +0000\r\nX-Mailer: NAS\r\n"
                f"From: NAS <{mail.author or mail.sender or 'daemon@far.test'}>\r\n"
                "Subject: Report\r\n\r\nHello.\r\n"))
        except (smtplib.SMTPRecipientsRefused, smtplib.SMTPSenderRefused):
            refused = mail.to.split()
        return said + [f"{to} refused" for to in refused]


def describe(mail, taken):
    """What has changed in a delivered message."""
    message, sender = email.message_from_bytes(taken.content), scripted_smtp.path_of(taken.mail)
    author = " ".join(email.utils.parseaddr(message["From"]))
    changes = [f"MAIL FROM {sender}"] * (sender != mail.sender) + [f"From {author}"] * (author != f"NAS {mail.sender}")
    changes += [f"{name} {value}" for name in ("X-Tag", "Reply-To") for value in message.get_all(name, [])]
    changes += [f"without {word}" for word in ("X-Mailer", "inner.test", "client.test", mail.client)
                if word.encode() not in taken.content]
    return "".join(f", {change}" for change in changes)


def results(case, hosts, is_settled, log):
    lines = []
    for mail in case.mails:
        for host in hosts.values():
            host.taken.clear()
        said = send(mail)
        wait_until(is_settled, SECONDS, log)
        said += sorted(f"{scripted_smtp.path_of(rcpt)} at {name}{describe(mail, taken)}"
                       for name, host in hosts.items() for taken in host.taken for rcpt in taken.rcpts)
        lines.append("; ".join(said) or "not delivered")
    return " | ".join(lines)


def compare(world, hosts, case):
    old = world.old

    def postfix_is_settled():
        log = old.log_text()
        files = [path for name in ("incoming", "active") for path in (old.directory / "queue" / name).iterdir()]
        return not files and log.count("(queue active)") <= log.count(": removed") + log.count("status=deferred")

    def node_is_settled():
        queue = node.cli("--output", "json", "queue", "list").stdout
        return "@" not in queue or "held.invalid" in queue

    with old.running_with(files_of(world, case)):
        if "alias_maps" in case.main:
            config = old.directory / "config"
            tools.run_client([*postfix.command("postalias"), "-c", str(config), f"hash:{config}/table0"])
        before = results(case, hosts, postfix_is_settled, old.log_text)
        expect(case.shows in before, f"Postfix: {before}\n{old.log_text()}")
    with postfix_world.imported_node(world, "ops@corp.test") as (node, report, files):
        lost = postfix_world.not_possible(report)
        if case.mails[0].login:
            node.cli("user", "add", USER, "--senders", "@nas.corp.test", "--password-stdin", input_text=PASSWORD + "\n")
        after = results(case, hosts, node_is_settled, lambda: files + node.cli("queue", "list").stdout)
    both = f"\n    Postfix:  {before}\n    Holdfast: {after}"
    expect(before == after, f"{both}\n{lost}\n{files}")
    return both


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    with postfix_world.private_world({}) as world, contextlib.ExitStack() as stack:
        sasl.store(world.old.directory / "config", USER, PASSWORD)
        mechanisms = world.old.directory / "config/sasl/smtpd.conf"
        mechanisms.write_text(re.sub(r"mech_list:.*", "mech_list: LOGIN", mechanisms.read_text()))
        hosts = {name: stack.enter_context(scripted_smtp.Host(address, HOP_PORT)) for name, address in HOPS.items()}
        for case in CASES:
            counter.run(case.name, compare, world, hosts, case)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
