"""The CLI against a real node: `setup` run again, policy files, secrets, and behaviour on a terminal.

  ops/dev run tests/e2e/admin/command_line.py
"""

import os
import pty
import re
import smtplib
import subprocess
import sys

import cases
import harness
import plain_mail
import sink as sink_module
from cases import expect, expect_equal, wait_until

SECONDS = 60


def on_terminal(node, *arguments, typed="", when_asked=None, piped=None):
    """Returns the exit code, and all that the terminal showed. `piped` comes through a pipe, as from a shell."""
    ours, theirs = pty.openpty()
    command = [harness.find_binary(node.client), "--socket", str(node.socket), *arguments]
    if piped is not None:
        command = ["setsid", "--ctty", "--wait", "sh", "-c", 'printf %s "$0" | "$@"', piped, *command]
    with subprocess.Popen(command, stdin=theirs, stdout=theirs, stderr=theirs) as process:
        os.close(theirs)
        shown = b""
        if when_asked:
            while b"[y/N]" not in shown:
                shown += os.read(ours, 4096)
            when_asked()
        os.write(ours, typed.encode() + b"\n")
        try:
            while part := os.read(ours, 4096):
                shown += part
        except OSError:
            pass  # The other side was closed.
        os.close(ours)
        return process.wait(SECONDS), shown.decode()


def setup(node, *arguments, check=True):
    return node.cli("setup", "--directory", str(node.directory), "--yes", *arguments, check=check, timeout=2 * SECONDS)


def policy(node):
    return node.cli("policy", "show").stdout


def start_by_setup(node, sink):
    node.config.unlink()
    (node.directory / "policy.textproto").unlink()
    setup(node, "--role", "smarthost", "--hostname", "relay.invalid", "--postmaster", "ops@example.org",
          "--next-hop", f"127.0.0.1:{sink.port}", "--listen", f"127.0.0.1:{node.smtp_port}", "--data", str(node.data))
    # The node runs with a copy that suits a test, so that the generated file stays unedited.
    text = re.sub(r"^user: .*\n", "", node.config.read_text(), flags=re.M)
    node.config = node.directory / "running.textproto"
    services = (node.directory / "node.services").read_text()
    node.config.with_suffix(".services").write_text(f'{services}http_address: "127.0.0.1:{node.http_port}"\n')
    node.config.write_text(f"{text}{node.options.overload}"
                           f"storage {{ disk_reserve_bytes: {node.options.disk_reserve_bytes} }}\n")
    node.start()


def a_new_cluster_has_a_recipient_delimiter(node, _):
    wait_until(lambda: 'recipient_delimiter: "+"' in policy(node), SECONDS, lambda: policy(node))
    node.cli("policy", "check", str(node.directory / "policy.textproto"))


def the_test_mail_is_delivered(node, sink):
    said = setup(node, "--test-mail").stdout
    expect("delivered in " in said, said)
    expect(any(record.recipients == ("ops@example.org",) for record in sink.records()), "the test mail")


def a_new_option_takes_effect(node, _):
    said = setup(node, "--trust", "192.0.2.0/24").stdout
    expect("192.0.2.0/24" in policy(node), said)
    expect("next start" not in said, said)
    said = setup(node, "--hostname", "other.invalid").stdout
    expect(said.endswith("stored for its next start; restart holdfastd\n"), said)


def setup_keeps_an_edited_node_file(node, _):
    file = node.directory / "node.textproto"
    before = file.read_text()
    file.write_text("# edited\n" + before)
    setup(node, "--trust", "198.51.100.0/24")
    expect_equal(file.read_text(), "# edited\n" + before, "the node file")
    file.write_text(before)
    expect("198.51.100.0/24" in policy(node) and "192.0.2.0/24" not in policy(node), policy(node))


def setup_does_not_revert_later_changes(node, _):
    node.cli("policy", "apply", "-", input_text=policy(node) + 'mail_name: "kept.example"\n')
    for _ in range(2):
        setup(node, "--trust", "192.0.2.0/24")
        now = policy(node)
        expect("kept.example" in now and "192.0.2.0/24" in now and "198.51.100.0/24" not in now, now)


def apply_asks_before_a_removal(node, _):
    def trust(network):
        node.cli("policy", "apply", "-", input_text=f'{policy(node)}trusted_networks: "{network}"\n')
    file = node.directory / "cluster.textproto"
    file.write_text(node.cli("export").stdout)
    trust("10.71.0.0/16")
    code, shown = on_terminal(node, "apply", str(file), typed="n")
    expect(code == 1 and shown.index("10.71.") < shown.index("[y/N]") and "10.71." in policy(node), shown)
    code, shown = on_terminal(node, "apply", str(file), typed="y\nn", when_asked=lambda: trust("10.72.0.0/16"))
    expect(code == 1 and "changed meanwhile" in shown and "10.72." in policy(node), shown)
    code, shown = on_terminal(node, "apply", str(file), typed="y")
    expect(code == 0 and "10.71." not in policy(node), shown)
    more = node.directory / "more.textproto"
    more.write_text(file.read_text().replace("policy {", 'policy { trusted_networks: "10.73.0.0/16"'))
    for arguments in ([str(more)], [str(file), "--yes"]):
        code, shown = on_terminal(node, "apply", *arguments)
        expect(code == 0 and "1 change made" in shown and "[y/N]" not in shown, shown)


def a_fragment_closes_no_port_unasked(node, _):
    before, fragment = node.cli("export").stdout, f'services {{ api {{ address: "127.0.0.1:{harness.free_port()}" }} }}'
    port = f'address: "127.0.0.1:{node.smtp_port}"'
    code, shown = on_terminal(node, "apply", "-", piped=fragment, typed="n")
    expect(code == 1 and re.search(rf"- listeners .*{port}.*\[y/N\]", shown, re.S), shown)
    expect_equal(node.cli("export").stdout, before, "the cluster")
    for arguments, typed in (([], "y"), (["--yes"], "")):
        code, shown = on_terminal(node, "apply", "-", *arguments, piped=fragment, typed=typed)
        expect(code == 0 and ("[y/N]" in shown) == bool(typed) and "warning" not in shown, shown)
        expect(port not in node.cli("export").stdout, "the port is open")
        node.cli("apply", "-", input_text=before)
    said = node.cli("apply", "-", input_text=fragment).stderr
    expect("warning: " in said and "holdfast export" in said and port not in node.cli("export").stdout, said)
    node.cli("apply", "-", input_text=before)


def a_fragment_removes_no_route_unasked(node, _):
    before, fragment = policy(node), 'streams { name: "bulk" }\n'
    file = node.directory / "fragment.textproto"
    file.write_text(fragment)
    for name in ("-", "/dev/stdin", str(file)):
        code, shown = on_terminal(node, "policy", "apply", name, piped=None if name == str(file) else fragment)
        expect(code == 1 and re.search(r"policy edit.*routes \{.*\[y/N\]", shown, re.S), shown)
        expect_equal(policy(node), before, "the policy")
    code, shown = on_terminal(node, "policy", "apply", "-", piped=before + fragment)
    expect(code == 0 and "[y/N]" not in shown and policy(node) == before + fragment, shown)
    code, shown = on_terminal(node, "policy", "apply", "-", piped=fragment, typed="y")
    expect(code == 0 and policy(node) == fragment, shown)
    node.cli("policy", "apply", "-", input_text=before)
    said = node.cli("policy", "apply", "-", input_text=fragment).stderr
    expect(said.startswith("warning: ") and "routes {" in said and policy(node) == fragment, said)
    node.cli("policy", "apply", "-", input_text=before)


def the_help_names_the_exit_code_of_a_kept_secret(node, _):
    node.cli("secret", "set", "kept", input_text="old\n")
    (node.directory / "value").write_text("new\n")
    text = f'secrets {{ name: "kept" value {{ file: "{node.directory}/value" }} }}'
    expect_equal(node.cli("apply", "-", input_text=text, check=False).returncode, 4, "the exit code")
    expect("--set-secrets" in node.cli("help").stdout.partition("Exit codes:")[2], "the help omits it")
    node.cli("secret", "remove", "kept")


def an_empty_policy_file_needs_force(node, _):
    before = policy(node)
    for text in ("", "\ufeff# nothing\r\n"):
        run = node.cli("policy", "apply", "-", input_text=text, check=False)
        expect(run.returncode == 1 and "--force" in run.stderr and policy(node) == before, f"{run}")
    node.cli("policy", "apply", "-", "--force", input_text="")
    expect_equal(policy(node), "", "the policy")
    node.cli("policy", "apply", "-", input_text=before)


def setup_keeps_an_edited_policy_file(node, _):
    file, text = node.directory / "policy.textproto", "# edited\n" + policy(node)
    file.write_text(text)
    setup(node, "--trust", "203.0.113.0/24")
    expect("203.0.113.0/24" in policy(node), policy(node))
    expect_equal(file.read_text(), text, "the policy file")


def a_stale_policy_file_needs_confirmation(node, _):
    file = node.directory / "copy.textproto"
    file.write_text(policy(node) + 'routes { destination: "a.example" next_hop: "[127.0.0.1]:1" }\n')
    added = 'trusted_networks: "10.9.0.0/16"'
    node.cli("policy", "apply", "-", "--comment", "new office", input_text=f"{policy(node)}{added}\n")
    code, shown = on_terminal(node, "policy", "apply", str(file))
    expect(code == 1 and "new office" in shown and added in shown and added in policy(node), shown)
    code, shown = on_terminal(node, "policy", "apply", str(file), typed="y")
    expect(code == 0 and added not in policy(node), shown)
    # Removing an older setting from a fresh copy is deliberate.
    file.write_text(policy(node).replace('mail_name: "kept.example"', ""))
    code, shown = on_terminal(node, "policy", "apply", str(file))
    expect(code == 0 and "[y/N]" not in shown and "kept.example" in shown, shown)


def queue_cat_keeps_tabs_on_a_terminal(node, sink):
    hold = f'routes {{ destination: "down.example" next_hop: "[127.0.0.1]:{harness.free_port()}" }}\n'
    node.cli("policy", "apply", "-", input_text=policy(node) + hold)
    with smtplib.SMTP("127.0.0.1", node.smtp_port, timeout=SECONDS) as client:
        client.sendmail("a@example.org", ["b@down.example"], "Subject: s\r\n\r\none\ttwo\x1b[2J\r\n")
    [message] = node.cli_json("queue", "list", "--destination", "down.example")["messages"]
    code, shown = on_terminal(node, "queue", "cat", message["queue_id"], "--body")
    expect(code == 0 and "\n\tby " in shown and "one\ttwo?[2J" in shown, repr(shown))


def queue_mail(node, *recipients):
    with smtplib.SMTP("127.0.0.1", node.smtp_port, timeout=SECONDS) as client:
        for recipient in recipients:
            client.sendmail("a@example.org", [recipient], "Subject: s\r\n\r\nx\r\n")


def queued_for(node, recipient, *more):
    return [one["queue_id"] for one in node.cli_json("queue", "list", "--to", recipient, *more)["messages"]]


def regular_spellings_are_accepted(node, _):
    node.cli("destination", "pause", "words.example", "--for", "1h")
    queue_mail(node, "a@words.example", "b@words.example")
    [first] = queued_for(node, "a@words.example", "--from", "@example.org", "--timeout", "1m30s")
    expect_equal(queued_for(node, "a@words.example", "--older-than", "2d"), [], "old mail")
    wait_until(lambda: first in node.cli("trace", "a@words.example", "--limit", "1").stdout, SECONDS, "the trace")
    for name in "ab":
        node.cli("suppression", "add", f"{name}@words.example", "--cause", "complaint")
    for command, says in (("status -o json", '{"node_id"'), ("node list", "1 *"), ("queue flush", "due now"),
                          ("queue flush --to x@words.example", " 0 messages"), (f"queue hold {first}", "held 1"),
                          ("suppression list", "b@words.example"), ("suppression list --limit 1", "more than 1"),
                          ("suppression list --cause manual", "no suppressions"),
                          ("user add delete --rate-limit 9/1h", "delete"), ("user pause delete", "is stopped"),
                          ("user resume delete", "may send again"), ("user delete delete", "was removed")):
        run = node.cli(*command.split())
        expect(says in run.stdout + run.stderr, f"{run}")
    audit = node.cli("audit", "list", "--verb", "user pause", "--since", "2020-01-01").stdout
    expect("no reason given" in audit, audit)


def ending_mail_by_a_selection_needs_confirmation(node, _):
    node.cli("destination", "pause", "ask.example", "--for", "1h", "--reason", "test")
    for verb in ("remove", "bounce"):
        command = ("queue", verb, "--destination", "ask.example", "--reason", "test")
        queue_mail(node, "a@ask.example", "b@ask.example")
        for typed, wanted, left in (("", 1, 2), ("y", 0, 0)):
            code, shown = on_terminal(node, *command, typed=typed)
            expect(code == wanted and f"{verb.title()} 2 messages (2 recipients)?" in shown, shown)
            expect_equal(len(queued_for(node, "@ask.example")), left, "queued")
        queue_mail(node, "a@ask.example")
        for more, says in ((["--dry-run"], "would"), (["--yes"], "1 message"), ([], "0 messages")):
            code, shown = on_terminal(node, *command, *more)
            expect(code == 0 and says in shown and "[y/N]" not in shown, shown)


def mail_that_arrives_during_the_question_is_spared(node, _):
    def meanwhile():
        queue_mail(node, "clock@late.example")
        wait_until(lambda: queued_for(node, "clock@late.example", "--older-than", "2s"), SECONDS, "time passes")
        queue_mail(node, "a@late.example")
    node.cli("destination", "pause", "late.example", "--for", "1h")
    queue_mail(node, "a@late.example")
    _, shown = on_terminal(node, "queue", "remove", "--to", "a@late.example", typed="y", when_asked=meanwhile)
    expect("removed 1 message" in shown and queued_for(node, "a@late.example"), shown)


def mail_that_begins_to_match_during_the_question_is_spared(node, _):
    """The count takes two calls."""
    node.cli("destination", "pause", "counted.example", "--for", "1h")
    plain_mail.send_many(node, "counted.example", 1010)
    node.cli("queue", "hold", "--destination", "counted.example")
    queue_mail(node, "late@counted.example")
    [late] = queued_for(node, "late@counted.example")
    _, shown = on_terminal(node, "queue", "remove", "--destination", "counted.example", "--state", "held", "--purge",
                           typed="y", when_asked=lambda: node.cli("queue", "hold", late))
    expect_equal(queued_for(node, "@counted.example"), [late], shown)
    audit = node.cli("audit", "list", "--verb", "queue remove").stdout
    expect("--state held --purge: 1010 messages" in audit, audit)


def other_irreversible_commands_ask(node, sink):
    file = node.directory / "list.csv"
    file.write_text("email\na@list.example\nb@list.example\n")
    text = node.directory / "text"
    text.write_text("Hello\n")
    mailing = node.cli_json("mailing", "send", "--list", str(file), "--text", str(text), "--sender", "a@shop.invalid",
                            "--subject", "s", "--at", "2h")["mailing"]["id"]
    for command, says in ((f"mailing cancel {mailing}", "2 waiting recipients?"), ("cluster raise-level", "level?"),
                          ("cluster remove --node 2", "node 2?")):
        code, shown = on_terminal(node, *command.split(), typed="n")
        expect(code == 1 and says in shown and "not confirmed" in shown, shown)
    expect(": cancelled" in on_terminal(node, "mailing", "cancel", mailing, typed="y")[1], "cancelled")

    node.cli("policy", "apply", "-", input_text=policy(node) + 'domain_profiles { name: "k" keep_delivered: "1d" }\n')
    node.cli("hosted", "add", "--no-check", "kept.test", "--primary", f"[127.0.0.1]:{sink.port}", "--profile", "k")
    node.cli("kept", "purge", "--failed", "--removed", "--yes")
    queue_mail(node, "a@kept.test")
    wait_until(lambda: "1 copy" in node.cli("kept", "show").stdout, SECONDS, "a kept copy")
    expect_equal(node.cli("kept", "purge", "--all", check=False).returncode, 1, "a script without --yes")
    for typed, says in (("n", "not confirmed"), ("y", "erased 1 copy")):
        _, shown = on_terminal(node, "kept", "purge", "--all", typed=typed)
        expect("Erase 1 copy?" in shown and says in shown, shown)


def blank_lines_after_a_secret_are_ignored(node, _):
    expect("space" not in node.cli("secret", "set", "one", input_text="hush\r\n  \t\r\n\r\n").stderr, "a note")
    expect("ends with a space" in node.cli("secret", "set", "two", input_text="hush \n \n").stderr, "no note")
    expect_equal(node.cli("secret", "set", "three", input_text="a\nb\n", check=False).returncode, 1, "two lines")


def main():
    counter = cases.from_arguments(__doc__)
    with sink_module.Sink() as sink, harness.Node(harness.NodeOptions()) as node, counter.story():
        start_by_setup(node, sink)
        for case in (a_new_cluster_has_a_recipient_delimiter, the_test_mail_is_delivered, a_new_option_takes_effect,
                     setup_keeps_an_edited_node_file,
                     setup_does_not_revert_later_changes, setup_keeps_an_edited_policy_file,
                     a_stale_policy_file_needs_confirmation, queue_cat_keeps_tabs_on_a_terminal,
                     blank_lines_after_a_secret_are_ignored, an_empty_policy_file_needs_force,
                     apply_asks_before_a_removal, a_fragment_closes_no_port_unasked,
                     a_fragment_removes_no_route_unasked, the_help_names_the_exit_code_of_a_kept_secret,
                     regular_spellings_are_accepted, ending_mail_by_a_selection_needs_confirmation,
                     mail_that_arrives_during_the_question_is_spared,
                     mail_that_begins_to_match_during_the_question_is_spared, other_irreversible_commands_ask):
            counter.run(case.__name__.replace("_", " "), case, node, sink)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
