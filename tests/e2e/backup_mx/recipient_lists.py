"""`holdfast hosted` and `holdfast recipients` with files, against a real node. Postfix is the reference for recipient
maps (`postmap -q`) and for the expansion of a virtual map.

  ops/dev run tests/e2e/backup_mx/recipient_lists.py [--only PART]
"""

import contextlib
import json
import os
import random
import smtplib
import sys

import cases
import dns_responder
import emails
import harness
import postfix
import sink as sink_module
import tools
from cases import expect, expect_equal, wait_until

TRUSTED = 'trusted_networks: "127.0.0.1"\n'
UNTRUSTED = ("127.0.0.9", 0)
NO_PRIMARY = "[primary.invalid]"  # For cases that send no mail.


@contextlib.contextmanager
def started_node(policy=""):
    """A node whose DNS lookups stay on loopback. `policy` replaces the default one."""
    with dns_responder.Responder({}) as dns, harness.Node(harness.NodeOptions(
            node_extra=f'resolver {{ forwarders: "127.0.0.1:{dns.port}" }}\n',
            policy_extra=TRUSTED + 'recipient_delimiter: "+"\n')) as node:
        if policy:
            (node.directory / "policy.textproto").write_text(policy)
        node.start()
        yield node


def host(node, domains, primary=NO_PRIMARY):
    node.cli("hosted", "load", "-", "--primary", primary, input_text="\n".join(domains))


def load(node, text, *options, check=True):
    return node.cli("recipients", "load", "-", *options, input_text=text, check=check)


def expect_refused(run, *parts):
    expect(run.returncode == 1 and all(part in run.stderr for part in (*parts, "nothing was changed")),
           f"expected {parts}, got exit code {run.returncode}: {run.stdout}{run.stderr}")


def rcpt_codes(port, addresses):
    """The reply codes for an untrusted client, which reconnects before it has made too many errors."""
    codes = {}
    for start in range(0, len(addresses), 8):
        with smtplib.SMTP("127.0.0.1", port, "client.test", 60, source_address=UNTRUSTED) as client:
            client.ehlo()
            client.mail("sender@client.test")
            for address in addresses[start:start + 8]:
                codes[address] = client.docmd(f"RCPT TO:<{address}>")[0]
    return codes


def samples_agree_with_postmap():
    rng = random.Random(1)
    domains = [f"d{number}.test" for number in range(20)]
    names = [f"{rng.choice(('user', 'First.Last', 'o-neil', 'A_B'))}{number}" for number in range(1500)]
    addresses = [f"{name}@{domain}" for domain in domains for name in names]
    forms = ("{} OK", "{}\tx", "{}   # OK", "# {} OK", "  #{} OK", "{}\n   OK", "filler@d0.test x,\n\t{}", "")
    lines = [rng.choice(forms).format(rng.choice((address, address.upper()))) for address in addresses]
    samples = [rng.choice((address, address.upper(), address.lower())) for address in rng.sample(addresses, 400)]
    with started_node() as node:
        source = node.directory / "relay_recipients"
        source.write_text("\n".join(lines) + "\n")
        (node.directory / "main.cf").write_text("")
        os.utime(node.directory / "main.cf", (0, 0))  # Postfix waits before it reads a file that has just changed.
        postmap = ["/usr/sbin/postmap", "-c", str(node.directory)]
        tools.run_client([*postmap, f"hash:{source}"])
        found = tools.run_client([*postmap, "-q", "-", f"hash:{source}"], "\n".join(samples).encode() + b"\n")
        known = {line.split("\t")[0] for line in found.splitlines()}
        expect(100 < len(known) < 300, f"postmap knows {len(known)} of 400 samples")
        host(node, domains)
        node.cli("recipients", "load", str(source), timeout=300)
        wrong = {address: code for address, code in rcpt_codes(node.smtp_port, samples).items()
                 if code != (250 if address in known else 550)}
        expect_equal(wrong, {}, "replies that differ from postmap")
        keys = {line.split("\t")[0] for line in tools.run_client([*postmap, "-s", f"hash:{source}"]).splitlines()}
        expect_equal(set(node.cli("recipients", "export").stdout.split()) ^ keys, set(), "differences in the keys")
        expect_refused(node.cli("recipients", "load", f"{source}.db", check=False), "not a text file")
        return f"{len(keys)} addresses"


def a_refused_load_changes_nothing():
    people = "".join(f"user{number:02}@a.test\n" for number in range(60))
    with started_node() as node:
        domains = f"a.test {NO_PRIMARY}\n\nb.test {NO_PRIMARY} nosuch\n"
        expect_refused(node.cli("hosted", "load", "-", check=False, input_text=domains), "input:3:", "nosuch")
        expect_equal(node.cli_json("hosted", "list")["total"], 0, "domains after the refused load")
        host(node, ["a.test", "b.test"])
        load(node, people)
        expect_refused(load(node, "new@b.test\n" + people + "broken\n", check=False), "input:62:", "`broken`")
        expect_refused(load(node, "new@b.test\n" + people + "x@foreign.test\n", check=False), "input:62:", "foreign")
        expect_refused(load(node, "new@b.test\nuser00@a.test\n", check=False), "from 60 to 1", "--force")
        expect_refused(load(node, "", check=False), "no addresses")
        expect_refused(load(node, "", "--domain", "a.test", check=False), "--force")
        report = json.loads(load(node, "a@a.test\nb\n", "--output", "json", check=False).stdout)
        expect_equal(report["problem_count"], 1, f"problems in {report}")
        dry = load(node, people.replace("user00", "anna") + "new@b.test\n", "--dry-run")
        expect("2 domains, +2 -1" in dry.stdout, dry.stdout)
        expect_equal(node.cli("recipients", "export").stdout, people, "the lists")

        load(node, "user00@a.test\nx@foreign.test\n", "--force", "--skip-unhosted")
        expect_equal(rcpt_codes(node.smtp_port, ["user00@a.test", "user01@a.test"]),
                     {"user00@a.test": 250, "user01@a.test": 550}, "after --force")
        load(node, "@a.test OK\n", "--force")
        expect_equal(rcpt_codes(node.smtp_port, ["user01@a.test"]), {"user01@a.test": 250}, "after a wildcard")


def mailboxes_are_not_lost_by_mistake():
    virtual = "ben@a.test OK\ninfo@a.test anna@a.test\n"
    with started_node() as node:
        host(node, ["a.test"])
        load(node, "anna@a.test\nben@a.test\n")
        expect_refused(load(node, virtual, check=False), "input:2:", "anna@a.test", "--aliases")
        expect_refused(load(node, "x@a.test ben@a.test\ny@a.test ana@a.test\n", "--aliases", check=False),
                       "input:2:", "ana@a.test", "--force")
        said = node.cli("recipients", "remove", "ana@a.test").stderr
        expect("ana@a.test was not in the recipient list" in said, said)
        expect("+1 -1" in load(node, virtual, "--force").stdout, "the forced load")
        expect("+0 -0" in load(node, virtual).stdout, "a map that removes no target needs no --force")


def missing_columns_keep_their_values():
    with started_node() as node:
        node.cli("hosted", "add", "a.test", "--primary", NO_PRIMARY, "--profile", "backup", "--contact", "it@b.test")
        for text, options, row in (
                ("a.test smtp:[new.invalid]", (), "[new.invalid],backup,it@b.test"),
                ("a.test OK", (), "[new.invalid],backup,it@b.test"),
                ("a.test OK", ("--primary", NO_PRIMARY, "--contact", "x@b.test"), f"{NO_PRIMARY},backup,x@b.test"),
                ("domain,contact\na.test,", (), f"{NO_PRIMARY},backup,"),
                ("a.test", ("--profile", "default"), f"{NO_PRIMARY},default,")):
            node.cli("hosted", "load", "-", *options, input_text=text)
            expect_equal(node.cli("hosted", "export").stdout.split()[1:], [f"a.test,{row}"], f"after {text} {options}")
        expect_refused(node.cli("hosted", "load", "-", input_text="b.test OK", check=False), "b.test has no primary")


def exports_can_be_loaded_again():
    exchange = ('#TYPE Selected.Mailbox\r\n"Name";"EmailAddresses";"Password"\r\n'
                '"Jörg";"SMTP:Jörg@bücher.test X500:/o=A/ou=B C smtp:#team@a.test";"hunter2"\r\n')
    with started_node() as node:
        node.cli("hosted", "add", "a.test", "--primary", "lmtp:[store.invalid]:24", "--contact", "it@other.test")
        host(node, ["bücher.test"])
        file = node.directory / "exchange.csv"
        file.write_bytes(exchange.encode("utf-16"))
        node.cli("recipients", "load", str(file))
        node.cli("recipients", "add", '"a b"@a.test')
        load(node, "Info@a.test Ben@a.test,\n  carl@a.test\n@bücher.test @a.test\n", "--aliases", "--force")
        recipients = node.cli("recipients", "export").stdout
        expect_equal(recipients, '"#team"@a.test\n"a b"@a.test\njörg@xn--bcher-kva.test\n', "the export")
        expect("+0 -0" in load(node, recipients).stdout, "the recipients are unchanged")
        aliases = node.cli("recipients", "export", "--aliases").stdout
        expect("2 domains, +0 -0, 2 aliases" in load(node, aliases, "--aliases", "--force").stdout, aliases)
        again = node.cli("hosted", "load", "-", input_text=node.cli("hosted", "export").stdout).stdout
        expect("0 added, 0 changed, 2 unchanged" in again, again)
        expect_equal(node.cli_json("hosted", "show", "a.test")["state"]["recipients"], "2", "recipients of a.test")
        expect_equal(node.cli_json("recipients", "check", "info@a.test")["targets"], ["Ben@a.test", "carl@a.test"],
                     "targets")


def bad_aliases_are_refused_by_line():
    halves = "".join(f"{half}@a.test " + ", ".join(f"{half}{number}@a.test" for number in range(501)) + "\n"
                     for half in ("x", "y"))
    with started_node() as node:
        host(node, ["a.test"])
        for text, *parts in (("ok@a.test b@a.test\nx@a.test y@a.test\ny@a.test x@a.test\n", "input:2:", "loop"),
                             ("ok@a.test b@a.test\nx@a.test \"|/bin/true\"\n", "input:2:", "pipe"),
                             ("ok@a.test b@a.test\nx@a.test /var/mail/x\n", "input:2:", "file"),
                             ("ok@a.test b@a.test\nx@a.test x@foreign.test\n", "input:2:", "hosted domain"),
                             (halves + "z@a.test x@a.test, y@a.test\n", "input:3:", "1000")):
            expect_refused(load(node, text, "--aliases", check=False), *parts)
        expect_equal(node.cli("recipients", "export", "--aliases").stdout, "", "aliases")


VIRTUAL = """
info@a.test     anna@a.test, Ben@b.test
anna@a.test     anna@a.test, archive@b.test
all@a.test      info@a.test,
                team@b.test carl@a.test
team@b.test     anna@a.test, dora@b.test
chain@a.test    link@b.test
link@b.test     all@a.test
info+vip@a.test dora@b.test
@catch.test     info@a.test
own@catch.test  own@catch.test
@old.test       @a.test
moved@old.test  @b.test
"""
ALIASED = ("info@a.test", "INFO@A.test", "anna@a.test", "all@a.test", "chain@a.test", "carl@a.test", "info+x@a.test",
           "info+vip@a.test", "anna+x@a.test", "any@catch.test", "any+x@catch.test", "own@catch.test", "info@old.test",
           "carl@old.test", "carl+x@old.test", "all+x@old.test", "moved@old.test")


def expansions_equal_those_of_postfix():
    domains = ["a.test", "b.test", "catch.test", "old.test"]
    with sink_module.Sink() as sink, started_node() as node:
        reference = postfix.Postfix(sink.port, f"relay_domains = {' '.join(domains)}\nrecipient_delimiter = +\n"
                                               "virtual_alias_maps = texthash:$config_directory/virtual\n")
        (reference.directory / "config/virtual").write_text(VIRTUAL)
        host(node, domains, f"[127.0.0.1]:{sink.port}")
        load(node, VIRTUAL, "--aliases")
        with reference:
            for server, port in (("postfix", reference.port), ("holdfast", node.smtp_port)):
                with smtplib.SMTP("127.0.0.1", port, "client.test", 60, source_address=UNTRUSTED) as client:
                    for number, address in enumerate(ALIASED):
                        client.sendmail(f"{server}{number}@client.test", [address], "Subject: alias\r\n\r\nx\r\n")
            wait_until(lambda: reference.log_text().count(": removed") == len(ALIASED), 120, "Postfix has delivered")
            harness.wait_empty([node])

        def targets(sender):
            return sorted({recipient.lower() for record in sink.records() if record.sender == sender
                           for recipient in record.recipients})

        expect_equal(len(targets(f"postfix{ALIASED.index('chain@a.test')}@client.test")), 5, "targets of the chain")
        for number, address in enumerate(ALIASED):
            expect_equal(targets(f"holdfast{number}@client.test"), targets(f"postfix{number}@client.test"), address)


def large_postfix_maps_are_imported_as_files():
    with sink_module.Sink() as sink, harness.Node(harness.NodeOptions()) as scratch:
        config = scratch.directory / "postfix"
        config.mkdir()
        (config / "main.cf").write_text(
            "compatibility_level = 3.6\nmyhostname = mx.test\nmydestination =\nmynetworks = 127.0.0.1\n"
            "relay_domains = a.test b.test empty.test\nrelay_recipient_maps = hash:$config_directory/recipients\n"
            f"relay_transport = relay:[127.0.0.1]:{sink.port}\n")
        (config / "recipients").write_text("".join(f"a.long.name{number}@a.test OK\n" for number in range(30000)) +
                                           "@b.test OK\n")
        policy = config / "policy.textproto"
        report = scratch.cli_json("import", "postfix", str(config), "--out", str(policy), "--postmaster", "ops@b.test")
        with started_node(policy.read_text()) as node:
            expect_equal(rcpt_codes(node.smtp_port, ["x@a.test"]), {"x@a.test": 550}, "before the loads")
            for command in report["commands"]:
                node.cli(*command.split()[1:], timeout=300)
            wanted = {"a.long.name29999@a.test": 250, "x@a.test": 550, "x@b.test": 250, "x@empty.test": 550,
                      "x@sub.a.test": 550, "x@foreign.test": 550}
            expect_equal(rcpt_codes(node.smtp_port, list(wanted)), wanted, "after the loads")
            with smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", 60, source_address=UNTRUSTED) as client:
                client.sendmail("sender@client.test", ["a.long.name7@a.test"], "Subject: imported\r\n\r\nx\r\n")
            emails.arrived_for(sink, "a.long.name7@a.test")


if __name__ == "__main__":
    sys.exit(cases.main(__doc__, [(function.__name__.replace("_", " "), function) for function in (
        samples_agree_with_postmap, a_refused_load_changes_nothing, mailboxes_are_not_lost_by_mistake,
        missing_columns_keep_their_values, exports_can_be_loaded_again, bad_aliases_are_refused_by_line,
        expansions_equal_those_of_postfix, large_postfix_maps_are_imported_as_files)]))
