"""The node file and the policy file as a process meets them: saved by other systems' programs, with mistakes that an
earlier build did not know of.

  ops/dev run tests/e2e/config/config_files.py [--only NAME]
"""

import signal
import sys

import cases
import cluster as cluster_module
import harness

LATE = 'hostname: "192.0.2.1"\n'
LATE_TEXT = "`192.0.2.1` is an IP address; expected a host name, or \"[192.0.2.1]\""


def files_of_other_systems() -> str:
    """A node file in UTF-16 and a policy with a byte order mark; what is replicated has neither."""
    with harness.Node(harness.NodeOptions(routes={"*": "[127.0.0.1]:9"})) as node:
        policy = node.directory / "policy.textproto"
        text = policy.read_text()
        node.config.write_bytes(node.config.read_text().replace("\n", "\r\n").encode("utf-16"))
        policy.write_bytes(text.replace(': "', ": “").replace('" ', "” ").encode("utf-8-sig"))
        node.start()
        cases.expect_equal(node.cli("policy", "show").stdout.strip(), text.strip(), "the policy in effect")
        policy.write_bytes(("# für uns\r\n" + text).encode("latin-1"))
        cases.expect("no difference" in node.cli("policy", "diff", str(policy)).stdout, "a comment in Latin-1")
        policy.write_bytes(b'mail_name: "m\xfcller.example"\n')
        refused = node.cli("policy", "apply", str(policy), check=False)
        cases.expect(refused.returncode == 1 and ":1:14: the byte 0xFC is not valid UTF-8" in refused.stderr,
                     f"{refused}")
        return refused.stderr.splitlines()[0]


def a_node_in_use_runs_on() -> str:
    with harness.Node(harness.NodeOptions()) as node:
        fine = node.config.read_text()
        node.config.write_text(fine + LATE)
        for arguments in ([], ["--check"]):
            node.spawn(*arguments)
            cases.expect_equal(node.wait(30), 2, "exit code with an empty data directory")
            cases.expect(LATE_TEXT in node.said(), node.said())
        node.config.write_text(fine)
        node.start()
        cases.expect_equal(node.terminate(), 0, "exit code of the stop")
        node.config.write_text(fine + LATE)
        mark = len(node.log_text())
        node.start()
        cases.expect("event=node_file_warning" in node.log_text()[mark:], f"no warning:\n{node.log_tail()}")
        mark = len(node.log_text())
        node.process.send_signal(signal.SIGHUP)
        cases.wait_until(lambda: "event=reloaded" in node.log_text()[mark:], 20, lambda: f"reload:\n{node.log_tail()}")
        cases.expect("event=node_file_warning" in node.log_text()[mark:], f"no warning at SIGHUP:\n{node.log_tail()}")
        return node.log_text()[mark:].splitlines()[0]


def needs_restart(node: harness.Node, text: str) -> str:
    """What the node says needs a restart when it reloads a node file with this text."""
    node.config.write_text(text)
    mark = len(node.log_text())
    node.process.send_signal(signal.SIGHUP)
    cases.wait_until(lambda: "event=reloaded" in node.log_text()[mark:], 20, lambda: f"reload:\n{node.log_tail()}")
    return node.log_text()[mark:].split("needs_restart=")[1].splitlines()[0].strip('"')


def reload_names_changed_sections() -> None:
    with cluster_module.Cluster(3, harness.NodeOptions(routes={"*": "[127.0.0.1]:9"})) as cluster:
        cluster.start()
        node = cluster.nodes[0]
        text = node.config.read_text()
        for what, changed, expected in (
                ("a peer's address", text.replace(f"127.0.0.1:{cluster.ports[2]}", "127.0.0.1:9"), "cluster"),
                ("the own address", text.replace(f"127.0.0.1:{cluster.ports[1]}", "127.0.0.1:9"), "cluster"),
                ("a comment and the log level", text + "# A comment.\nlog { level: INFO }\n", "nothing"),
                ("two sections", text + "backup { keep: 3 }\nhistory { keep: false }\n", "history, backup")):
            cases.expect_equal(needs_restart(node, changed), expected, what)


def main() -> int:
    counter = cases.from_arguments(__doc__)
    counter.run("files of other systems mean the same", files_of_other_systems)
    counter.run("a node in use runs on with what is found wrong later", a_node_in_use_runs_on)
    counter.run("SIGHUP names the changed sections", reload_names_changed_sections)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
