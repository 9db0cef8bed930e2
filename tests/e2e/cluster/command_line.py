"""The CLI against a real node: `setup` run again, policy files, secrets, and behaviour on a terminal.

  ops/dev run tests/e2e/cluster/command_line.py
"""

import os
import pty
import re
import smtplib
import subprocess
import sys

import cases
import harness
import sink as sink_module
from cases import expect, expect_equal, wait_until

SECONDS = 60


def on_terminal(node, *arguments, typed=""):
    """Returns the exit code, and all that the terminal showed."""
    ours, theirs = pty.openpty()
    command = [harness.find_binary(node.client), "--socket", str(node.socket), *arguments]
    with subprocess.Popen(command, stdin=theirs, stdout=theirs, stderr=theirs) as process:
        os.close(theirs)
        os.write(ours, typed.encode() + b"\n")
        shown = b""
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
    node.config.write_text(f'{text}http_address: "127.0.0.1:{node.http_port}"\n{node.options.overload}'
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
    expect("Not in effect" not in said, said)
    said = setup(node, "--hostname", "other.invalid").stdout
    expect(said.endswith("Not in effect yet. Run `holdfast node restart`.\n"), said)


def setup_applies_nothing_once_the_node_file_is_edited(node, _):
    """As `cluster grow` does. The file then no longer records the latest options."""
    node_file = node.directory / "node.textproto"
    files = {path: path.read_text() for path in (node_file, node.directory / "policy.textproto")}
    before = policy(node)
    node_file.write_text(files[node_file] + "# edited\n")
    run = setup(node, "--trust", "198.51.100.0/24", check=False)
    for path, text in files.items():
        path.write_text(text)
    expect(run.returncode == 1 and "198.51.100.0/24" in run.stderr and policy(node) == before, f"{run}")


def setup_does_not_revert_later_changes(node, _):
    node.cli("policy", "apply", "-", input_text=policy(node) + 'mail_name: "kept.example"\n')
    for _ in range(2):
        run = setup(node, "--trust", "198.51.100.0/24", check=False)
        expect(run.returncode == 1 and '\n  trusted_networks: "198.51.100.0/24"\n' in run.stderr, f"{run}")
    expect("kept.example" in policy(node), policy(node))
    node.cli("policy", "apply", "-", input_text=policy(node) + 'trusted_networks: "198.51.100.0/24"\n')
    run = setup(node, "--trust", "192.0.2.0/24", check=False)
    expect(run.returncode == 1 and "remove these" in run.stderr and "198.51.100.0/24" in run.stderr, f"{run}")


def an_option_for_an_edited_file_fails(node, _):
    file = node.directory / "policy.textproto"
    file.write_text(policy(node))
    run = setup(node, "--trust", "203.0.113.0/24", check=False)
    expect(run.returncode == 1 and run.stderr.endswith(':\n  trusted_networks: "203.0.113.0/24"\n'), f"{run}")
    file.write_text(policy(node) + 'trusted_networks: "203.0.113.0/24"\n')
    node.cli("policy", "apply", str(file))
    setup(node, "--trust", "203.0.113.0/24")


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


def blank_lines_after_a_secret_are_ignored(node, _):
    expect("space" not in node.cli("secret", "set", "one", input_text="hush\r\n  \t\r\n\r\n").stderr, "a note")
    expect("ends with a space" in node.cli("secret", "set", "two", input_text="hush \n \n").stderr, "no note")
    expect_equal(node.cli("secret", "set", "three", input_text="a\nb\n", check=False).returncode, 1, "two lines")


def main():
    counter = cases.from_arguments(__doc__)
    with sink_module.Sink() as sink, harness.Node(harness.NodeOptions()) as node:
        start_by_setup(node, sink)
        for case in (a_new_cluster_has_a_recipient_delimiter, the_test_mail_is_delivered, a_new_option_takes_effect,
                     setup_applies_nothing_once_the_node_file_is_edited,
                     setup_does_not_revert_later_changes, an_option_for_an_edited_file_fails,
                     a_stale_policy_file_needs_confirmation, queue_cat_keeps_tabs_on_a_terminal,
                     blank_lines_after_a_secret_are_ignored):
            counter.run(case.__name__.replace("_", " "), case, node, sink)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
