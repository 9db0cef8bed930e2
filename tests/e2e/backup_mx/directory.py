"""docs/guides/directory.md with slapd: the copy, what may not change it, TLS, logins and failures of nodes."""

import concurrent.futures
import contextlib
import pathlib
import random
import shlex
import sys
import tempfile

import cases
import certs
import directory_world
import guide
import netns
import slapd
import statements
import tools
from cases import expect, expect_equal, wait_until
from directory_world import DOMAIN, FIRST, PAGE, SECOND, SECONDS, Wire, World
from slapd import alias, dn, person, values

EXAMPLE = "nisMailAlias"
PASSWORD = "Grüße (aus) *Köln*"
STAFF = [f"staff{number}" for number in range(1100)]  # Three pages.
ENTRIES = "".join([
    person("anna", "Anna@Shop.Example", "anna@elsewhere.example", password=PASSWORD,
           more=values("proxyAddresses", "SMTP:a.berg@shop.example", "X500:/o=Shop/cn=anna", "sip:call@shop.example")),
    person("ben", "ben@shop.example", "not an address", "*@shop.example", password=PASSWORD),
    person("cleo", "cleo@shop.example", password=PASSWORD), person("dora", "dora@shop.example", password=PASSWORD),
    person("robot", password=PASSWORD), person("printer", "printer@shop.example", password=PASSWORD),
    alias("sales", "anna", "ben@shop.example", "|/bin/sh"), alias("ping", "pong"), alias("pong", "ping"),
    alias("gone", "left"),
    *(person(name, f"{name}@{DOMAIN}") for name in STAFF)])


class Site:
    def __init__(self, stack, folder, tls, nodes=1, **more):
        folder.mkdir()
        self.folder = folder
        self.server = stack.enter_context(slapd.Slapd(folder / "slapd", ENTRIES, tls))
        self.wires = [stack.enter_context(Wire(address, 389, self.server.port)) for address in (FIRST, SECOND)]
        self.world = stack.enter_context(World(folder, tls[0], nodes, **more))
        self.example = self.world.example(EXAMPLE)

    def cli(self, line, **more):
        return self.world.node.cli(*shlex.split(line), timeout=SECONDS, **more)

    def failed_sync(self, *words):
        """Expects a read that fails with these words, and changes nothing."""
        before = self.world.copy()
        said = tools.refusal(self.world.node, "directory", "sync")
        expect(all(one in said for one in words), said)
        expect_equal(self.world.copy(), before, "the copy")

    def modify(self, name, change):
        self.server.change(f"dn: {dn(name)}\nchangetype: modify\n{change}\n")

    def remove(self, names):
        self.server.change("".join(f"dn: {dn(name)}\nchangetype: delete\n\n" for name in names))

    def binds(self, name):
        return self.server.log_text().count(f'BIND dn="{name}" method')


def the_guide_copies_recipients_and_aliases(site):
    world = site.world
    site.cli("user add printer --password-stdin", input_text="a local password\n")
    expect(slapd.UNLIMITED.split(maxsplit=1)[1] in guide.block(PAGE, "olcLimits"), "the guide has the tested limit")
    said = world.follow_guide(EXAMPLE, slapd.READER_PASSWORD)
    for text in ("1,106 from 1,106 entries", "`not an address` of uid=ben", "no address, so no login: uid=robot",
                 "`|/bin/sh` of cn=sales", "deferred: ping@shop.example", "deferred: pong@shop.example",
                 "may bounce: left@shop.example of gone@shop.example", "has the name, so no login: printer"):
        expect(text in said, f"no `{text}` in:\n{said}")
    connections = site.wires[0].connections
    want = {"ANNA": 250, "a.berg+news": 250, STAFF[-1]: 250, "call": 550, "nobody": 550, "ping": 451}
    expect_equal({name: world.code(name) for name in want}, want, "replies to RCPT")
    world.send([f"sales@{DOMAIN}"], "to-sales")
    expect_equal(world.wait_delivered("to-sales", 2), [f"anna@{DOMAIN}", f"ben@{DOMAIN}"], "the alias's targets")
    expect_equal((site.wires[0].connections, site.wires[1].connections), (connections, 0), "connections to LDAP")
    expect("a copy; directory office was last read" in site.cli(f"hosted show {DOMAIN}").stdout, "hosted show")
    expect("directory office" in site.cli("secret list").stdout, "the secret is in use")


def changes_arrive_and_an_unchanged_directory_is_not_audited(site):
    site.server.change(person("erik", "erik@shop.example") + f"dn: cn=ping,{slapd.BASE}\nchangetype: delete\n")
    site.remove(STAFF[:1])
    said = site.cli("directory sync office --dry-run").stdout
    for line in ("+ recipient erik@shop.example", "- recipient staff0@shop.example", "- alias ping@shop.example"):
        expect(line in said, said)
    expect_equal(site.world.code("erik"), 550, "after the dry run")
    expect(said.startswith(site.cli("directory sync --reason hired").stdout), "the dry run has predicted the counts")
    expect_equal([site.world.code(name) for name in ("erik", "staff0", "ping")], [250, 550, 550], "after the read")
    audit = site.cli("audit list").stdout
    expect("directory sync" in audit and "hired" in audit, audit)
    site.cli("directory sync")
    expect_equal(site.cli("audit list").stdout, audit, "the audit log")


def a_failed_or_partial_read_changes_nothing(site):
    site.server.change(person("fred", "fred@shop.example"))
    site.server.start(extra="")
    site.failed_sync("Size limit exceeded", "olcLimits", "ldap2.shop.example")
    site.server.start()
    draw = random.Random(107)
    for size in (draw.randrange(1, 14), draw.randrange(20, 500), *draw.sample(range(2000, 100_000), 3)):
        for wire in site.wires:
            wire.stall_after(size)
            wire.release()
        site.failed_sync("ldap1.shop.example", "ldap2.shop.example")
    site.wires[1].bytes_max = None
    expect("read from ldap://ldap2" in site.cli("directory sync").stdout, "the second server is used")
    site.wires[0].bytes_max = None
    expect_equal(site.world.code("fred"), 250, "the new address")


def an_implausible_read_needs_force(site):
    site.server.start(slapd.UNLIMITED + "\naccess to attrs=rfc822MailMember by * none")
    site.failed_sync("all 3 aliases would be removed")
    site.server.start(slapd.UNLIMITED + "\naccess to attrs=mail,proxyAddresses by * none")
    site.failed_sync("would shrink from 1107 to 0", "4 of 4 users would be suspended", "--force")
    site.server.start()
    site.remove(STAFF[1:300])
    site.modify("dora", "delete: mail")
    site.failed_sync("would shrink from 1107 to 807")
    expect_equal((site.world.code(STAFF[1]), site.world.code("nobody")), (250, 451), "a missing and an unknown address")
    expect("holdfast directory sync office --dry-run" in site.cli("status", check=False).stdout, "the problem")
    for line in guide.block(PAGE, "--force").splitlines():
        site.cli(line.removeprefix("holdfast"), check="--force" in line)
    expect_equal(site.world.code(STAFF[1]), 550, "after --force")
    expect("failure" not in site.world.state(), "the failure has ended")


def a_wrong_password_is_tried_once(site):
    site.cli("secret set ldap", input_text="wrong\n")
    wait_until(lambda: "failure" in site.world.state(), SECONDS, "the new secret is tried")
    before = site.binds(slapd.READER)
    site.failed_sync("Invalid credentials", "check bind_dn")
    site.cli("doctor", check=False)
    expect_equal(site.binds(slapd.READER) - before, 1, "binds")
    site.cli("secret set ldap", input_text=slapd.READER_PASSWORD + "\n")
    wait_until(lambda: "failure" not in site.world.state(), SECONDS, "the right one is tried")


def a_misspelt_domain_is_reported(site):
    run = site.world.set_directories(site.example.replace(f'domains: "{DOMAIN}"', 'domains: "shpo.example"'))
    for said in (run.stdout + run.stderr, site.cli("doctor", check=False).stdout):
        expect_equal(said.count("names shpo.example, which is not a hosted domain"), 1, f"warnings in:\n{said}")
    run = site.world.set_directories(site.example)
    expect("not a hosted domain" not in run.stdout + run.stderr, f"a warning without a cause: {run}")


def passwords_travel_only_over_verified_tls(site):
    (site.folder / "other").mkdir()
    other, _ = certs.self_signed(site.folder / "other", "ldap1.shop.example")
    before = site.binds(slapd.READER)
    both = '"ldap://ldap1.shop.example", "ldap://ldap2.shop.example"'
    for old, new, words in ((str(site.world.authority), str(other), f"to a certificate authority in {other}"),
                            (str(site.world.authority), "/no/such/file", "cannot read certificate authorities"),
                            (both, f'"ldap://{FIRST}"', f"has no certificate for {FIRST}"),
                            (both, '"ldaps://ldap1.shop.example:389"', "TLS 1.2 or later on this port"),
                            ("ldap1.shop.example\", \"ldap://ldap2.shop.example", "ldap1.shop.example:636",
                             "this port needs ldaps://")):
        site.world.set_directories(site.example.replace(old, new))
        site.failed_sync(words)
    expect("its logins get 454" in site.cli("doctor", check=False).stdout, "doctor")
    tls, site.server.tls = site.server.tls, None
    site.server.start()
    site.world.set_directories(site.example)
    site.failed_sync("TLS is required")
    site.server.tls = certs.expired(site.folder / "other", *tls)
    site.server.start()
    site.failed_sync("certificate has expired")
    site.server.tls = tls
    site.server.start(slapd.ONLY_TLS_1_1)
    site.failed_sync("uses TLS1.1")
    expect_equal(site.binds(slapd.READER), before, "binds")
    site.server.start()
    for url in (site.server.url, f"LDAPS://127.0.0.1:{site.server.tls_port}/"):
        site.world.set_directories(site.example.replace("ldap://ldap1.shop.example", url))
        expect_equal(site.world.state()["read"]["url"], url.lower().rstrip("/"), "the server")
    site.world.set_directories(site.example)
    expect(slapd.READER_PASSWORD.encode() not in site.wires[0].sent, "the password is on the wire")


def users_log_in_with_their_directory_password(site):
    world = site.world
    with world.login("ANNA", PASSWORD) as (client, code):
        expect_equal(code, 235, "the login")
        for sender, want in (("ben@shop.example", 5), ("a.berg@shop.example", 2), ("anna@elsewhere.example", 2)):
            client.rset()
            code = client.mail(sender)[0]
            expect_equal((code if code != 250 else client.rcpt("friend@outside.test")[0]) // 100, want, sender)
    refused = (("anna", "wrong"), ("anna", ""), ("robot", PASSWORD), ("dora", PASSWORD), ("printer", PASSWORD),
               ("*", PASSWORD), (dn("anna"), PASSWORD), (STAFF[-1], PASSWORD))
    for number, login in enumerate(refused):
        expect(world.login_code(*login, source=f"127.0.1.{number + 1}") in (501, 535), f"{login} is refused")
    expect_equal(site.binds(dn("anna")), 2, "binds as anna")
    expect_equal(world.login_code("printer", "a local password"), 235, "the local user of that name")
    stored = b"".join(path.read_bytes() for path in world.node.directory.rglob("*") if path.is_file())
    expect(PASSWORD.encode() not in stored + site.wires[0].sent, "the password is stored, logged or sent in clear")
    expect("disabled_auth_mechanisms" in site.cli("doctor", check=False).stdout, "doctor names the listener")


def a_disabled_or_removed_account_stops_sending(site):
    world = site.world
    site.cli("user change ben --limit 5/1h")
    with world.login("ben", PASSWORD) as (ben, _), world.login("cleo", PASSWORD) as (cleo, _):
        site.modify("ben", "add: pwdAccountLockedTime\npwdAccountLockedTime: 000001010000Z")
        site.remove(["cleo"])
        site.cli("directory sync")
        for name, client in (("ben", ben), ("cleo", cleo)):
            expect(client.mail(f"{name}@{DOMAIN}")[0] >= 400, f"{name} sends in an open session")
    expect_equal(world.code("ben"), 250, "mail to the disabled account")
    site.modify("ben", "delete: pwdAccountLockedTime")
    site.cli("directory sync")
    expect_equal(world.login_code("ben", PASSWORD), 235, "the login after the entry's return")
    expect("5/1h" in site.cli("user show ben").stdout, "the limit is kept")


def a_silent_directory_gives_454_and_delays_nobody_else(site):
    world = site.world
    site.wires[0].stall_after(100)  # In the TLS handshake.
    site.wires[1].bytes_max = 0
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiting = pool.submit(world.login_code, "anna", PASSWORD)
        wait_until(lambda: site.wires[0].stalled_pids, SECONDS, "the bind waits")
        expect_equal((world.login_code("printer", "a local password"), world.code("anna")), (235, 250), "others")
        expect_equal(waiting.result(), 454, "the login")
    site.wires[0].release()
    expect_equal({world.login_code("anna", PASSWORD) for _ in range(12)}, {454}, "further logins")
    text = statements.wait_for(world.node, "directory_logins_fail")["text"]
    expect("directory office" in text and "ldap2.shop.example" in text, text)
    site.wires[1].bytes_max = None
    expect_equal(world.login_code("anna", PASSWORD), 235, "the login at the second server")
    statements.wait_gone(world.node, "directory_logins_fail")
    site.wires[0].bytes_max = None


def an_outdated_second_server_takes_nothing_away(site):
    """One slapd plays both servers, and goes back in time while the first is unreachable."""
    world = site.world
    site.server.change(person("hanna", "hanna@shop.example"))
    site.modify("ben", "add: pwdAccountLockedTime\npwdAccountLockedTime: 000001010000Z")
    site.cli("directory sync")
    site.wires[0].bytes_max = 0
    site.remove(["hanna"])
    site.failed_sync("ldap2.shop.example", "may be out of date")
    expect_equal(world.code("hanna"), 250, "the newer mailbox")
    site.server.change(person("hanna", "hanna@shop.example"))
    site.modify("ben", "delete: pwdAccountLockedTime")
    site.failed_sync("may be out of date")
    expect(world.login_code("ben", PASSWORD) != 235, "the dismissed user logs in")
    site.remove(["hanna"])
    site.wires[0].bytes_max = None
    site.cli("directory sync")
    expect_equal(world.code("hanna"), 550, "the mailbox that the first server no longer has")


def a_stale_copy_defers_unknown_recipients(site):
    world = site.world
    world.set_directories(site.example.replace('name: "office"', 'name: "office" interval: "1s"'))
    site.server.change(person("gina", "gina@shop.example"))
    wait_until(lambda: world.code("gina") == 250, SECONDS, "a periodic read")
    site.server.stop()
    wait_until(lambda: world.code("nobody") == 451 and "failure" in world.state(), SECONDS, "the copy is stale")
    expect_equal(world.code("gina"), 250, "a known recipient")
    for command in ("status", "doctor", "overview"):
        wait_until(lambda: "holdfast directory sync office" in site.cli(command, check=False).stdout, SECONDS,
                   f"the remedy in {command}")
    expect_equal(world.node.metric("holdfast_directories_stale"), 1, "the gauge")
    for command in ("recipients check", "explain"):
        said = site.cli(f"{command} nobody@{DOMAIN}", check=False).stdout
        expect("directory office is stale" in " ".join(said.split()), said)
    site.server.start()
    world.set_directories(site.example)
    site.cli("directory sync office")
    expect_equal((world.code("nobody"), world.node.metric("holdfast_directories_stale")), (550, 0), "after the remedy")


def export_apply_and_backups_know_the_directory(site):
    (site.folder / "cluster.textproto").write_text(site.cli("export").stdout)
    expect("directories {" in (site.folder / "cluster.textproto").read_text(), "the export")
    copy = site.world.copy()
    site.cli(f"apply {site.folder}/cluster.textproto --prune --yes")
    expect_equal(site.world.copy(), copy, "the copy after apply")
    site.cli(f"backup {site.folder}/backup")
    site.server.stop()
    with World(site.folder, site.world.authority, postfix_primary=False) as restored:
        restored.node.cli("restore", str(site.folder / "backup"), "--force")
        expect_equal(restored.copy(), copy, "the restored copy")
        expect_equal((restored.code("anna"), restored.code("nobody")), (250, 451), "replies before the first read")
        site.server.start()
        restored.node.cli("directory", "sync")
        expect_equal((restored.login_code("anna", PASSWORD), restored.code("nobody")), (235, 550), "after it")


def the_lists_are_editable_only_without_the_directory(site):
    site.cli(f"hosted remove {DOMAIN} --force --reason moved")
    site.world.host(DOMAIN)
    wait_until(lambda: site.world.code("nobody") == 550, SECONDS, "a domain that is added again gets its list")
    (site.folder / "list").write_text(f"team@{DOMAIN} anna@{DOMAIN}\n")
    for line in (f"add hans@{DOMAIN}", f"remove anna@{DOMAIN}", f"import {site.folder}/list --force",
                 f"import {site.folder}/list --aliases --force"):
        run = site.cli(f"recipients {line}", check=False)
        expect(run.returncode == 1 and "a copy of directory office" in run.stderr, f"{line}: {run.stderr}")
    lists = site.world.copy()[0]
    site.world.set_directories("")
    expect_equal(site.world.copy()[0], lists, "the lists")
    site.cli(f"recipients add hans@{DOMAIN}")
    expect_equal([site.world.code(name) for name in ("hans", "anna", "nobody")], [250, 250, 550], "replies")
    expect_equal(site.world.login_code("anna", PASSWORD), 535, "a login")


def another_node_reads_what_one_cannot_reach(site):
    world = site.world
    world.follow_guide(EXAMPLE, slapd.READER_PASSWORD)
    able = next(node for number, node in enumerate(world.nodes, 1) if number != int(world.state()["read"]["node_id"]))
    for wire in site.wires:
        wire.refused_pids = {node.process.pid for node in world.nodes if node is not able}
    site.server.change(person("erik", "erik@shop.example"))
    site.cli("directory sync")
    expect_equal([world.code("erik", node) for node in world.nodes], [250] * 3, "the new address at each node")
    said = " ".join(site.cli("doctor", check=False).stdout.split())
    expect_equal((said.count("it reaches directory office"), said.count("its logins get 454")), (2, 4), said)
    for wire in site.wires:
        wire.refused_pids = set()


def a_node_is_killed_in_a_read_while_directory_and_primary_stop(site):
    world = site.world
    valid = ["anna", "a.berg", "sales", *STAFF]
    site.wires[0].stall_after(70_000)  # In the second page.
    site.cli("secret set ldap", input_text=slapd.READER_PASSWORD + "\n")
    pid = wait_until(lambda: site.wires[0].stalled_pids, SECONDS, "a read is under way")[0]
    reader = next(node for node in world.nodes if node.process.pid == pid)
    site.server.stop()
    world.primary.stop()
    reader.kill()
    site.wires[0].release()
    survivors = [node for node in world.nodes if node is not reader]
    for node in survivors:
        wait_until(lambda: "failure" in world.state(node) and world.code("nobody", node) == 550, SECONDS,
                   "the others have tried")
        with world.connect(node) as client:
            for start in range(0, len(valid), 100):
                client.rset()
                client.mail("joe@outside.test")
                codes = {client.rcpt(f"{name}@{DOMAIN}")[0] for name in valid[start:start + 100]}
                expect_equal(codes, {250}, "replies to valid recipients")
        expect_equal({world.code(f"guess{number}", node) for number in range(20)}, {550}, "replies to invalid ones")
    expect_equal(world.send([f"anna@{DOMAIN}"], "in-the-outage")[0], 250, "a message")
    site.wires[0].bytes_max = None
    site.server.start()
    site.cli("directory sync")
    return (f"node {world.nodes.index(reader) + 1} was killed; each other node accepted {len(valid)} valid recipients, "
            "and refused 20 invalid ones")


def run_story(counter, make_site, *story):
    if not any(counter.selects(case.__name__.replace("_", " ")) for case in story):
        return
    with contextlib.ExitStack() as stack, counter.story():
        site = make_site(stack)
        for case in story:
            counter.run(case.__name__.replace("_", " "), case, site)


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    with tempfile.TemporaryDirectory(prefix="holdfast-") as name:
        folder = pathlib.Path(name)
        tls = directory_world.prepare_network(folder)
        # The variable would turn off libldap's check of certificates.
        run_story(counter, lambda stack: Site(stack, folder / "one", tls, postfix_primary=False,
                                              environment={"LDAPTLS_REQCERT": "never"}),
                  the_guide_copies_recipients_and_aliases, changes_arrive_and_an_unchanged_directory_is_not_audited,
                  a_failed_or_partial_read_changes_nothing, an_implausible_read_needs_force,
                  a_wrong_password_is_tried_once, a_misspelt_domain_is_reported,
                  passwords_travel_only_over_verified_tls,
                  users_log_in_with_their_directory_password, a_disabled_or_removed_account_stops_sending,
                  a_silent_directory_gives_454_and_delays_nobody_else, an_outdated_second_server_takes_nothing_away,
                  a_stale_copy_defers_unknown_recipients,
                  export_apply_and_backups_know_the_directory, the_lists_are_editable_only_without_the_directory)
        run_story(counter, lambda stack: Site(stack, folder / "three", tls, nodes=3),
                  another_node_reads_what_one_cannot_reach, a_node_is_killed_in_a_read_while_directory_and_primary_stop)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
