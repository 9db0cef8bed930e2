"""What the user commands, `apply`, `export` and `restore` do with the users that come from a directory (slapd).

  ops/dev run tests/e2e/security/directory_users.py [--only PART OF A CASE'S NAME]
"""

import pathlib
import re
import sys
import tempfile

import cases
import harness
import sink as sink_module
import slapd
import smtp_auth
import tools
from cases import expect, expect_equal
from smtp_auth import PASSWORD

LOCAL = "a local password"
DIRECTORY = """directories {{
  name: "office" urls: "{url}" bind_dn: "{reader}" password_secret: "ldap" base: "{base}" users {{ filter: "(mail=*)" }}
}}
"""


def entry(name):
    return slapd.person(name, f"{name}@shop.example", password=PASSWORD)


def log_in(node, name, password=PASSWORD):
    with smtp_auth.session(node.smtp_port) as client:
        return client.docmd("AUTH", f"PLAIN {smtp_auth.plain(name, password)}")[0]


def change_directory(node, server, ldif):
    server.change(ldif)
    node.cli("directory", "sync")


def the_directory_owns_password_and_senders(node, _):
    for command in (("passwd", "anna"), ("change", "anna", "--any-sender"),
                    ("change", "anna", "--senders", "@shop.example")):
        said = tools.refusal(node, "user", *command)
        expect("the directory `office` has the" in said and "holdfast user add anna" in said, said)
    node.cli("user", "change", "anna", "--networks", "127.0.0.1", "--rate-limit", "5/1h")
    shown = node.cli("user", "show", "anna").stdout
    expect(all(text in shown for text in ("in directory office", slapd.dn("anna"), "5/1h")), shown)
    expect("bind to the directory office" in node.cli("explain", "you@far.test", "--user", "Anna").stdout, "explain")
    said = node.cli("user", "import", "-", "--any-sender", input_text="anna:{PLAIN}other").stdout
    expect("exists already, from the directory `office`" in said, said)
    expect_equal(log_in(node, "Anna"), 235, "the login")


def the_log_describes_an_unknown_name_without_repeating_it(node, _):
    for name, detail in (("Anna@shop.example", "no such user; the name is an address of the user anna"),
                         ("anna@hunter2", "no such user; the name has a domain"), ("hunter2", "no such user")):
        expect_equal(log_in(node, name), 535, name)
        line = f'user="" mechanism=PLAIN reason="wrong user or password" detail="{detail}"'
        cases.wait_until(lambda line=line: line in node.log_text(), 10, node.log_tail)
    expect("hunter2" not in node.log_text(), "a name that may be a password was logged")


def a_user_without_a_limit_is_counted_in_the_statistics(node, _):
    with smtp_auth.session(node.smtp_port, "ben", PASSWORD) as client:
        client.sendmail("ben@shop.example", "you@far.test", "From: ben@shop.example\r\n\r\nx\r\n")
    cases.wait_until(lambda: re.search(r"^ben +1 ", node.cli("stats", "--by", "user").stdout, re.M), 30, "ben's mail")
    said = node.cli("user", "list").stderr
    expect("`holdfast stats --by user`" in said, said)
    command = re.search(r"sent to +see `holdfast (.*)`", node.cli("user", "show", "ben").stdout)
    expect(command, "user show names no command")
    node.cli(*command.group(1).split())


def doctor_warns_of_scram_once_for_all_listeners(node, _):
    said = node.cli("doctor", check=False).stdout
    expect(said.count(" SCRAM, which") == 1 and f":{node.smtp_port}, 127.0.0.1:" in said, said)


def a_pause_outlasts_an_absence(node, server):
    change_directory(node, server, f"dn: {slapd.dn('ben')}\nchangetype: modify\ndelete: mail\n")
    expect("does not list it" in tools.refusal(node, "user", "resume", "ben"), "resuming an absent user")
    expect_equal(log_in(node, "ben"), 535, "while absent")
    node.cli("user", "pause", "ben", "--reason", "phished")
    change_directory(node, server, f"dn: {slapd.dn('ben')}\nchangetype: modify\nadd: mail\nmail: ben@shop.example\n")
    expect_equal(log_in(node, "ben"), 454, "while paused")
    node.cli("user", "resume", "ben")
    expect_equal(log_in(node, "ben"), 235, "after `user resume`")


def a_local_user_replaces_one_and_inherits_nothing(node, _):
    node.cli("user", "key", "add", "cleo")
    said = node.cli("user", "add", "Cleo", "--if-missing", "--password-stdin", input_text=LOCAL).stderr
    expect("replaces the user of that name" in said, said)
    node.cli("directory", "sync")
    expect_equal((log_in(node, "cleo"), log_in(node, "CLEO", LOCAL)), (535, 235), "the two passwords")
    expect_equal(node.cli_json("user", "key", "list", "cleo")["keys"], [], "its API keys")
    node.cli("user", "remove", "cleo")
    node.cli("directory", "sync")
    expect_equal(log_in(node, "cleo"), 235, "the directory's user is back")


def apply_leaves_them_unless_the_file_has_the_name(node, _):
    exported = node.cli("export").stdout
    expect("anna" not in exported and "directories {" in exported, exported)
    (node.directory / "password").write_text(LOCAL)
    (node.directory / "hook").write_text("whsec_" + "a" * 32)
    more = (f'users {{ name: "dora" password {{ file: "{node.directory}/password" }} }}\n'
            f'webhooks {{ name: "hook" url: "http://127.0.0.1:{harness.free_port()}/" allow_http: true user: "anna" '
            f'secret {{ file: "{node.directory}/hook" }} }}\n')
    said = node.cli("apply", "-", "--prune", "--yes", input_text=more + exported).stdout
    expect("directory: office -> none" in said, said)
    expect_equal((log_in(node, "anna"), log_in(node, "dora", LOCAL)), (235, 235), "the logins")
    node.cli("user", "remove", "ben")


def a_new_one_is_no_conflict_for_a_restore(node, server):
    backup = str(node.directory / "backup")
    node.cli("backup", backup)
    change_directory(node, server, entry("emil").replace(f"memberOf: {slapd.SENDERS}\n", ""))
    node.cli("restore", backup)
    expect_equal(log_in(node, "emil"), 235, "the login")


def they_cannot_log_in_without_their_directory(node, _):
    node.apply_policy()
    expect("the policy has no directory `office`" in node.cli("user", "show", "anna").stdout, "user show")
    expect_equal(log_in(node, "anna"), 535, "the login")


def options_with_two_listeners(directory, sink):
    options = smtp_auth.secured_options(directory, sink, "roles: SUBMISSION")
    options.node_extra += f'listeners {{ address: "127.0.0.1:{harness.free_port()}" roles: SUBMISSION }}\n'
    return options


def main():
    counter = cases.from_arguments(__doc__)
    entries = "".join(map(entry, ("anna", "ben", "cleo", "dora")))
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as directory, sink_module.Sink() as sink, \
            slapd.Slapd(pathlib.Path(directory, "slapd"), entries) as server, \
            harness.Node(options_with_two_listeners(directory, sink)) as node:
        node.start()
        node.cli("secret", "set", "ldap", input_text=slapd.READER_PASSWORD)
        node.apply_policy(policy_extra=node.options.policy_extra + "\n"
                          + DIRECTORY.format(url=server.url, reader=slapd.READER, base=slapd.BASE))
        node.cli("directory", "sync")
        for case in (the_directory_owns_password_and_senders, the_log_describes_an_unknown_name_without_repeating_it,
                     a_user_without_a_limit_is_counted_in_the_statistics,
                     doctor_warns_of_scram_once_for_all_listeners, a_pause_outlasts_an_absence,
                     a_local_user_replaces_one_and_inherits_nothing, apply_leaves_them_unless_the_file_has_the_name,
                     a_new_one_is_no_conflict_for_a_restore, they_cannot_log_in_without_their_directory):
            counter.run(case.__name__.replace("_", " "), case, node, server)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
