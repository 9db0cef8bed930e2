"""A machine whose sendmail and mailq are ours, with a spooler and three nodes. It needs its own mount namespace."""

import contextlib
import dataclasses
import os
import pathlib
import pwd
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator

import cluster as cluster_module
import emails
import harness
import sink as sink_module
from cases import CaseFailed, expect_equal, wait_until

SECONDS = emails.SECONDS
DOMAIN = "node1.test"  # That of the node whose file the spooler reads.
DOOR = "/run/holdfast-sendmail/socket"
WEB = pwd.getpwnam("www-data")


class Spooler:
    """Without systemd: it makes its socket itself."""

    def __init__(self, folder: pathlib.Path, node_file: pathlib.Path) -> None:
        self.outbox, self.log, self.settings = folder / "outbox", folder / "spooler.log", folder / "sendmail.conf"
        self._node_file = node_file
        self._process: subprocess.Popen[bytes] | None = None

    def start(self, settings: str = "", *more: str) -> None:
        self.settings.write_text(settings)
        pathlib.Path(DOOR).parent.mkdir(exist_ok=True)
        pathlib.Path(DOOR).unlink(missing_ok=True)
        with open(self.log, "ab") as log:
            self._process = subprocess.Popen(
                [harness.find_binary("ops/sendmail/mail-keeper"), "--outbox", self.outbox, "--settings", self.settings,
                 "--node-file", self._node_file, "--socket", DOOR, *more],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        wait_until(lambda: os.path.exists(DOOR), SECONDS, self.log.read_text)

    def end(self, how: signal.Signals = signal.SIGTERM) -> None:
        if self._process and self._process.poll() is None:
            self._process.send_signal(how)
            self._process.wait(SECONDS)

    def waiting(self) -> list[pathlib.Path]:
        return sorted(self.outbox.glob("*.mail"))


@dataclasses.dataclass
class World:
    nodes: cluster_module.Cluster
    sink: sink_module.Sink
    spooler: Spooler
    folder: pathlib.Path

    def arrived(self, word: str) -> sink_module.Record:
        """The message with the word in it: once, and complete."""
        def found() -> list[sink_module.Record]:
            return [record for record in self.sink.records() if word.encode() in record.content and record.sender]
        records = wait_until(found, SECONDS, lambda: f"{word}: {self.spooler.log.read_text()[-2000:]}")
        expect_equal(len(records), 1, f"messages with {word}")
        return records[0]


def run(*command: str, text: str = "", user: int = 0, codes: tuple[int, ...] = (0,),
        environment: dict[str, str] | None = None) -> str:
    done = subprocess.run(command, input=text.encode(), capture_output=True, timeout=60, check=False, user=user,
                          cwd="/", env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/tmp", **(environment or {})})
    said = (done.stdout + done.stderr).decode(errors="replace")
    if done.returncode not in codes:
        raise CaseFailed(f"{command} ended with {done.returncode}: {said}")
    return said


def prepare_machine() -> None:
    """Mounts that only this process and its children see."""
    def mount(*arguments: str) -> None:
        subprocess.run(["mount", *arguments], check=True)
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for place in ("/run", "/var/spool", "/etc/cron.d"):  # No job of this machine runs.
        if os.path.isdir(place):
            mount("-t", "tmpfs", "tmpfs", place)
    if os.path.exists("/etc/crontab"):
        mount("--bind", "/dev/null", "/etc/crontab")
    if os.path.exists("/etc/mailname"):
        mount("--bind", "/dev/null", "/etc/mailname")
    # The machine may have no sendmail to mount over, or links to another mail server.
    for place, names in (("/usr/sbin", ["sendmail"]), ("/usr/bin", ["mailq", "newaliases"])):
        os.makedirs(f"/run{place}")
        for name in names:
            shutil.copy(harness.find_binary("ops/sendmail/sendmail"), f"/run{place}/{name}")
        os.symlink(harness.find_binary("ops/cli/holdfast"), f"/run{place}/holdfast")  # For mailq.
        mount("-t", "overlay", "overlay", "-o", f"lowerdir=/run{place}:{place}", place)


@contextlib.contextmanager
def world() -> Iterator[World]:
    options = harness.NodeOptions(
        policy_extra='postmaster_address: "ops@example.org"\nroot_to_postmaster: true\n'
                     'clients { name: "here" networks: "127.0.0.0/8" senders: "@example.com" senders: "@example.org" '
                     f'senders: "@shop.example" senders: "@{DOMAIN}" message_bytes_max: 2000000 }}\n',
        steady_leaders=False)
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as name, sink_module.Sink() as sink:
        options.routes = {"*": f"[127.0.0.1]:{sink.port}"}
        folder = pathlib.Path(name)
        folder.chmod(0o755)
        with cluster_module.Cluster(3, options) as nodes:
            nodes.start()
            spooler = Spooler(folder, nodes.nodes[0].config)
            spooler.start()
            try:
                yield World(nodes, sink, spooler, folder)
            finally:
                spooler.end()
