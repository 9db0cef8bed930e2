"""`holdfast hosted` and `holdfast recipients` with files, against a real node. Postfix is the reference for recipient
maps (`postmap -q`) and for the expansion of a virtual map.

  ops/dev run tests/e2e/backup_mx/recipient_lists.py [--only PART]
"""

import concurrent.futures
import contextlib
import json
import os
import random
import smtplib
import sys
import threading

import cases
import dns_responder
import emails
import harness
import hosted_world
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
        (node.directory / "main.cf").write_text(postfix.ACCOUNTS)
        os.utime(node.directory / "main.cf", (0, 0))  # Postfix waits before it reads a file that has just changed.
        postmap = [*postfix.command("postmap"), "-c", str(node.directory)]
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
        node.cli("hosted", "add", "--no-check", "a.test", "--primary", NO_PRIMARY, "--profile", "backup",
                 "--contact", "it@b.test")
        for text, options, row in (
                ("a.test smtp:[new.invalid]", (), "[new.invalid],backup,it@b.test"),
                ("a.test OK", (), "[new.invalid],backup,it@b.test"),
                ("a.test OK", ("--primary", NO_PRIMARY, "--contact", "x@b.test"), f"{NO_PRIMARY},backup,x@b.test"),
                ("domain,contact\na.test,", (), f"{NO_PRIMARY},backup,"),
                ("a.test", ("--profile", "default"), f"{NO_PRIMARY},default,")):
            node.cli("hosted", "load", "-", *options, input_text=text)
            expect_equal(node.cli("hosted", "export").stdout.split()[1:], [f"a.test,{row}"], f"after {text} {options}")
        expect_refused(node.cli("hosted", "load", "-", input_text="b.test OK", check=False), "b.test has no primary")


def expect_said(run, code, *parts):
    expect(run.returncode == code and all(part in run.stdout + run.stderr for part in parts),
           f"expected {parts}, got exit code {run.returncode}: {run.stdout}{run.stderr}")


def a_complete_export_of_recipients_skips_only_domains_with_problems():
    many = [f"user{number:02}@c.test" for number in range(20)]
    with started_node() as node:
        host(node, [f"{letter}.test" for letter in "abcde"])
        load(node, "\n".join(["ann@a.test", "eve@b.test", *many, "x@d.test", "x@e.test"]))
        expect_said(load(node, "ann@a.test\neva@b.test\n"), 0, "+1 -1", "c.test, d.test, e.test")
        export = "new@a.test\neva@b.test\nuser00@c.test\ny@d.test\n(y@d.test\nx@foreign.test\n"
        expect_refused(load(node, export + "cut", "--complete", check=False), "input:7:")
        expect_refused(load(node, "", "--complete", check=False), "no addresses")
        dry = json.loads(load(node, export, "--complete", "--dry-run", "--output", "json", check=False).stdout)
        expect_equal({one["domain"]: one["needs_force"] for one in dry["skipped"]},
                     {"c.test": True, "d.test": False, "e.test": True, "foreign.test": False}, "skipped")
        expect_said(load(node, export, "--complete", check=False), 1, "+1 -1", "from 20 to 1", "input:5: d.test")
        expect_equal(node.cli("recipients", "export").stdout.split(),
                     ["new@a.test", "eva@b.test", *many, "x@d.test", "x@e.test"], "the lists")
        load(node, export, "--complete", "--domain", "c.test,e.test", "--force")
        export = "new@a.test\neva@b.test\nuser00@c.test\nx@d.test\n"
        expect_said(load(node, export, "--complete"), 0, "+0 -0")
        expect_equal(rcpt_codes(node.smtp_port, ["x@e.test"]), {"x@e.test": 550}, "the emptied list")
        run = load(node, "dn: x\nmail: new@a.test\notherMailbox: o@a.test\nforward: o@foreign.test\n")
        expect("`otherMailbox` were not read (see line 3)" in run.stderr and "forward" not in run.stderr, run.stderr)


def a_truncated_export_changes_nothing():
    with started_node() as node:
        host(node, ["a.test", "b.test"])
        load(node, "ann@a.test\nbob@a.test\n")
        for cut in ("bob@a.", "bob@a.te", "bob@other.te"):
            expect_refused(load(node, "ann@a.test\n" + cut, "--complete", check=False), "truncated")
        expect_refused(load(node, "x@a.test ann@a.test\nx@b.test y@b.te", "--aliases", "--complete", check=False),
                       "truncated")
        expect_refused(node.cli("hosted", "import", "-", "--complete", input_text="a.test [x.invalid] back",
                                check=False), "truncated")
        node.cli("hosted", "show", "b.test")
        expect_said(load(node, "ann@a.test\nx@other.test\nbob@a.test", "--complete", check=False), 1, "+0 -0")
        # A valid address is no sign of truncation, even if a hosted domain begins with its domain.
        expect_said(load(node, "ann@a.test\nbob@a.test\nc@b.te", "--complete", "--skip-unhosted"), 0, "b.te")


def a_complete_export_removes_deleted_aliases():
    def exported():
        return node.cli("recipients", "export", "--aliases").stdout

    kept = "x@b.test y@b.test\n"
    many = "".join(f"u{number:02}@c.test y@c.test\n" for number in range(11))
    with started_node() as node:
        host(node, ["a.test", "b.test", "c.test"])
        load(node, "ann@a.test bob@a.test\n" + kept + many, "--aliases")
        expect_said(load(node, kept + many, "--aliases"), 0, "+0 -0", "without --complete: the lists of a.test")
        expect_said(load(node, kept, "--aliases", "--complete", check=False), 1, "+0 -0", "--domain a.test --force")
        expect_said(load(node, kept + many, "--aliases", "--complete"), 0, "+0 -1")
        expect_equal(exported(), kept + many, "the aliases")
        for number, bad in enumerate(("x@b.test x@foreign.test\n", "x@b.test |run\n")):
            new = f"new{number}@a.test bob@a.test\n"
            expect_said(load(node, new + bad + many, "--aliases", "--complete", check=False), 1, "input:2: b.test")
            expect_equal(exported(), new + kept + many, "the aliases beside a refused one")


def a_complete_export_removes_deleted_domains():
    with started_node() as node:
        def run(text, *options):
            return node.cli("hosted", "import", "-", "--primary", "mx", *options, input_text=text, check=False)

        def hosted():
            return [row.split(",")[:2] for row in node.cli("hosted", "export").stdout.split()[1:]]

        expect_refused(run("a.test, b.test\n"), "input:1:", "--format list")
        expect_said(run("a.test, b.test c.test\n", "--format", "list"), 0, "3 added")
        expect_said(run("a.test: alice\n*: nobody\n"), 0, "1 unchanged", "line 2", "b.test, c.test")
        export = "a.test [x.invalid] nosuch\nb.test\nd.test\n"
        expect_said(run(export, "--complete", "--dry-run"), 1, "1 removed")
        expect_said(run(export, "--complete"), 1, "input:1: a.test was skipped", "1 added", "1 removed")
        expect_equal(hosted(), [[name, name] for name in ("a.test", "b.test", "d.test")], "domains and primaries")
        host(node, [f"d{number}.test" for number in range(10)])
        expect_said(run("a.test\n", "--complete"), 1, "lacks 12 of 13 domains", "0 removed")
        expect_said(run("a.test\n", "--complete", "--force"), 0, "12 removed")
        host(node, ["queued.test"], f"[127.0.0.1]:{harness.free_port()}")
        with smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", 60) as client:
            client.sendmail("sender@client.test", ["x@queued.test"], "Subject: waits\r\n\r\nx\r\n")
        wait_until(lambda: node.cli_json("hosted", "show", "queued.test")["state"]["waiting_messages"] == "1", 60,
                   "the message is counted", 0.5)
        expect_said(run("a.test\n", "--complete"), 1, "queued mail", "0 removed")


def the_primary_decides_on_bounces_to_srs_and_batv_addresses():
    signed = ["SRS0=ab12=cd=far.test=joe@customer.test", "prvs=1234abcdef=bob@customer.test"]
    unlisted = ["carl@customer.test", "prvs=1234abcdef=carl@customer.test"]
    with hosted_world.World(users=[*hosted_world.USERS, *signed, *unlisted]) as world:
        def reply(address, sender=""):
            def final():
                code = world.send([address], address[:4], sender=sender)[0]
                return code if code // 100 != 4 else None
            return wait_until(final, 60, f"a final reply for {address}", 0.3)

        world.load_recipients(hosted_world.USERS)
        for address in signed:
            expect_equal((reply(address), reply(address, hosted_world.SENDER)), (250, 550), address)
            expect_equal(world.wait_delivered(address[:4]), [address], "the mailbox")
        for address in [*unlisted, signed[0].replace("ab12", "fake")]:
            expect_equal(reply(address), 550, address)


def a_relay_domain_is_converted_without_a_refusal():
    with sink_module.Sink() as primary, hosted_world.World(3, domains=(), postfix_primary=False, policy=(
            '# Customers\nrelay_domains { domain: "a.test" recipients: "ann" }\n'
            f'routes {{ destination: "a.test" next_hop: "[127.0.0.1]:{primary.port}" '
            'ehlo_name: "x.test" }\n')) as world:
        replies = {node.smtp_port: [] for node in world.nodes}
        done = threading.Event()

        def client(node):
            while not done.is_set():
                identity = f"{node.smtp_port}-{len(replies[node.smtp_port])}"
                replies[node.smtp_port].append((world.send(["ann@a.test"], identity, node)[0],
                                                world.rcpt("bob@a.test", node)[0]))

        def wait_for_more():
            before = {port: len(codes) for port, codes in replies.items()}
            wait_until(lambda: all((250, 550) in replies[port][count + 1:] for port, count in before.items()), 60,
                       "every node has answered again")

        cli = world.nodes[1].cli
        expect_said(cli("hosted", "add", "--no-check", "a.test", "--primary", "mx", check=False), 1, "hosted convert")
        expect_refused(cli("hosted", "convert", "a.test", check=False), "ehlo_name", "--force")
        cli("hosted", "convert", "a.test", "--force", "--dry-run")
        expect_equal(world.node.cli_json("hosted", "list")["total"], 0, "domains before the conversion")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            clients = [pool.submit(client, node) for node in world.nodes]
            try:
                wait_for_more()
                expect_said(cli("hosted", "convert", "a.test", "--force"), 0, "is now hosted", "1 recipient")
                wait_for_more()
            finally:
                done.set()
            for one in clients:
                one.result()
        pairs = sum(replies.values(), [])
        expect_equal([pair for pair in pairs if pair[0] >= 500 or pair[1] == 250], [], "wrong replies")
        wait_until(lambda: len(primary.records()) >= sum(pair[0] == 250 for pair in pairs), 60, "all mail arrives")
        policy = cli("policy", "show").stdout
        expect("# Customers" in policy and '"a.test"' not in policy, policy)
        expect_equal(cli("recipients", "export").stdout, "ann@a.test\n", "the list")
        return f"{len(pairs)} messages"


def exports_can_be_loaded_again():
    exchange = ('#TYPE Selected.Mailbox\r\n"Name";"EmailAddresses";"Password"\r\n'
                '"Jörg";"SMTP:Jörg@bücher.test X500:/o=A/ou=B C smtp:#team@a.test";"hunter2"\r\n')
    with started_node() as node:
        node.cli("hosted", "add", "--no-check", "a.test", "--primary", "lmtp:[store.invalid]:24",
                 "--contact", "it@other.test")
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
            expect_equal(rcpt_codes(node.smtp_port, ["x@a.test"]), {"x@a.test": 454}, "before the loads")
            for command in report["commands"]:
                node.cli(*command.split()[1:], timeout=300)
            wanted = {"a.long.name29999@a.test": 250, "x@a.test": 550, "x@b.test": 250, "x@empty.test": 550,
                      "x@sub.a.test": 454, "x@foreign.test": 454}
            expect_equal(rcpt_codes(node.smtp_port, list(wanted)), wanted, "after the loads")
            with smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", 60, source_address=UNTRUSTED) as client:
                client.sendmail("sender@client.test", ["a.long.name7@a.test"], "Subject: imported\r\n\r\nx\r\n")
            emails.arrived_for(sink, "a.long.name7@a.test")


if __name__ == "__main__":
    sys.exit(cases.main(__doc__, [(function.__name__.replace("_", " "), function) for function in (
        samples_agree_with_postmap, a_refused_load_changes_nothing, mailboxes_are_not_lost_by_mistake,
        missing_columns_keep_their_values, exports_can_be_loaded_again, bad_aliases_are_refused_by_line,
        a_complete_export_of_recipients_skips_only_domains_with_problems, a_complete_export_removes_deleted_aliases,
        a_complete_export_removes_deleted_domains, the_primary_decides_on_bounces_to_srs_and_batv_addresses,
        a_relay_domain_is_converted_without_a_refusal,
        a_truncated_export_changes_nothing,
        expansions_equal_those_of_postfix, large_postfix_maps_are_imported_as_files)]))
