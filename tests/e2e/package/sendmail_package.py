"""The package holdfast-sendmail in a Debian of its own (clean_tree.py), which has no systemd running."""

import pathlib
import re
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager

from cases import expect, expect_equal, is_listening, wait_until
from clean_tree import ROOT, CleanTree

DOOR = "run/holdfast-sendmail/socket"
OUTBOX = "var/lib/private/holdfast-sendmail"
OTHER = """\
Package: other-mail-server
Version: 1
Architecture: all
Maintainer: Nobody <nobody@example.org>
Description: stands for Postfix and others
Provides: mail-transport-agent
Conflicts: mail-transport-agent
Replaces: mail-transport-agent
"""
SECONDS = 30


def must(tree: CleanTree, *words: str) -> str:
    run = tree.run(*words)
    expect_equal(run.returncode, 0, f"{' '.join(words)}: {run.stdout}{run.stderr}")
    return run.stdout


def install(tree: CleanTree, package: pathlib.Path) -> None:
    (ROOT / "asked").write_text("")
    (ROOT / "tmp/sendmail.deb").write_bytes(package.read_bytes())
    must(tree, "dpkg", "--install", "/tmp/sendmail.deb")
    asked = (ROOT / "asked").read_text()
    expect("preset holdfast-sendmail.socket" in asked, f"it begins by itself: {asked}")
    expect("holdfastd" not in asked, f"the node is left alone: {asked}")
    rights = must(tree, "find", "/usr/sbin/sendmail", "/usr/lib/holdfast/mail-keeper", "-perm", "/6000")
    expect_equal(rights, "", "programs with rights of their own")


@contextmanager
def keeper(tree: CleanTree) -> Iterator[None]:
    """As the unit has it, with what systemd would give it."""
    unit = (ROOT / "lib/systemd/system/holdfast-sendmail.service").read_text()
    command = re.search(r"^ExecStart=(.*)$", unit, re.M)
    assert command
    for place in (DOOR, f"{OUTBOX}/."):
        (ROOT / place).parent.mkdir(parents=True, exist_ok=True)
    words = command[1].replace("${STATE_DIRECTORY}", f"/{OUTBOX}").replace("${CREDENTIALS_DIRECTORY}", "/etc/holdfast")
    process = subprocess.Popen(tree.command(*words.split(), "--socket", f"/{DOOR}"), stdin=subprocess.DEVNULL,
                               stderr=subprocess.DEVNULL)
    try:
        wait_until(lambda: is_listening(ROOT / DOOR), SECONDS, "the keeper's socket")
        yield
    finally:
        process.terminate()
        process.wait(SECONDS)


def replace(tree: CleanTree) -> None:
    """By a package that provides the same, in the steps of apt."""
    control = ROOT / "tmp/other/DEBIAN/control"
    control.parent.mkdir(parents=True)
    control.write_text(OTHER)
    must(tree, "dpkg-deb", "--build", "/tmp/other", "/tmp/other.deb")
    said = tree.run("dpkg", "--install", "/tmp/other.deb").stderr
    expect("conflicts with mail-transport-agent" in said, said)
    must(tree, "dpkg", "--remove", "holdfast-sendmail")
    must(tree, "dpkg", "--install", "/tmp/other.deb")
    status = tree.run("dpkg-query", "-W", "-f", "${db:Status-Status}", "holdfast-sendmail").stdout
    expect(status in ("config-files", "not-installed", ""), f"holdfast-sendmail is {status}")
    expect(not (ROOT / "usr/sbin/sendmail").exists(), "the program is gone")
    expect((ROOT / "usr/sbin/holdfastd").exists(), "the node stays")
    must(tree, "dpkg", "--purge", "holdfast-sendmail")
    expect(not (ROOT / OUTBOX).exists(), "an empty outbox goes")
