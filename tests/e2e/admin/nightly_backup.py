"""The daemon's nightly backup. An old file in the directory makes it due at once.

In namespaces of its own, with an empty /etc/systemd/system.
"""

import json
import pathlib
import subprocess
import sys
import time

import cases
import harness
import netns
from cases import expect, expect_equal, wait_until

OLD = [f"holdfast-202012{day:02}-030000.backup" for day in range(1, 16)]
UNITS = pathlib.Path("/etc/systemd/system")
SECONDS = 40


def fill(folder):
    folder.mkdir()
    for name in OLD:
        (folder / name).touch()


def names(folder):
    return sorted(path.name for path in folder.iterdir())


def start(node, setting=""):
    node.config.write_text(harness.node_text(node.directory, node.smtp_port, node.http_port, node.options) + setting)
    node.start()


def wait_for_backup(node):
    wait_until(lambda: time.time() - node.metric("holdfast_backup_timestamp_seconds") < 600, SECONDS, node.log_tail)


def a_missed_night_is_made_up_once():
    with harness.Node(harness.NodeOptions()) as node, harness.Node(harness.NodeOptions()) as fresh:
        start(node)
        node.cli("hosted", "add", "--no-check", "shop.example", "--primary", f"[127.0.0.1]:{harness.free_port()}")
        node.terminate()
        folder = node.data / "backups"
        fill(folder)
        for expected in (1, 0):
            start(node)
            wait_for_backup(node)
            expect_equal(node.terminate(), 0, "exit code")
            expect_equal(node.said().count("event=backup_written"), expected, "backups of this run")
        *kept, newest = names(folder)
        expect_equal(kept, OLD[-13:], "the old backups that stay")
        expect_equal((folder / newest).stat().st_mode & 0o777, 0o600, "mode")
        start(fresh)
        fresh.cli("restore", str(folder / newest), "--force")
        expect("shop.example" in fresh.cli("hosted", "list").stdout, "the hosted domain was not restored")


def a_failure_is_reported_and_retried():
    with harness.Node(harness.NodeOptions()) as node:
        folder = node.directory / "disk"
        folder.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=64k", "tmpfs", folder], check=True)
        try:
            fill(folder / "backups")
            (folder / "filler").write_bytes(b"x" * 65536)
            start(node, f'backup {{ directory: "{folder}/backups" keep: 2 }}')
            wait_until(lambda: node.metric("holdfast_backup_failing") == 1, SECONDS, node.log_tail)
            expect("No space left" in json.dumps(node.status()["warnings"]), f"no warning: {node.status()}")
            expect(set(OLD) <= set(names(folder / "backups")), "an old backup was deleted")
            (folder / "filler").unlink()
            wait_for_backup(node)
            wait_until(lambda: node.metric("holdfast_backup_failing") == 0, SECONDS, "the failure has ended")
            expect_equal(names(folder / "backups")[:-1], OLD[-1:], "the old backups that stay")
        finally:
            subprocess.run(["umount", "--lazy", folder], check=True)


def it_can_be_off_or_left_to_systemd():
    def is_on(setting):
        start(node, setting)
        node.terminate()
        return "event=backup_off" not in node.said()

    with harness.Node(harness.NodeOptions()) as node:
        expect(not is_on("backup { enabled: false }"), "it is on against the node file")
        (UNITS / "holdfast-backup.service.d").mkdir()
        expect(not is_on(""), "it is on beside a customized timer")
        expect(is_on("backup {}"), "it is off against the node file")


def main():
    netns.require()
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    subprocess.run(["mount", "-t", "tmpfs", "tmpfs", UNITS], check=True)
    return cases.main(__doc__, [(case.__name__.replace("_", " "), case) for case in (
        a_missed_night_is_made_up_once, a_failure_is_reported_and_retried, it_can_be_off_or_left_to_systemd)])


if __name__ == "__main__":
    sys.exit(main())
