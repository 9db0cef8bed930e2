"""A private Postfix: its own configuration, queue and log below a temporary directory, on loopback ports.

It shares nothing with a Postfix that the machine may run: `ops/dev setup` only unpacks the
package. It is the receiving server of interop tests and the yardstick of `ops/dev bench relay`.
Postfix's master must be started by root.
"""

import contextlib
import fcntl
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator

import cases
import harness
import unpacked

# Accounts that every Debian system has stand in for those that the package would create.
USER, GROUP = "daemon", "mail"
# Every main.cf needs these lines, also that of a single command.
ACCOUNTS = f"mail_owner = {USER}\nsetgid_group = {GROUP}\n"
QUEUE_DIRECTORIES = ("active", "bounce", "corrupt", "defer", "deferred", "flush", "hold", "incoming", "maildrop",
                     "private", "public", "saved", "trace")

MAIN = """compatibility_level = 3.6
queue_directory = {directory}/queue
data_directory = {directory}/data
maillog_file = {directory}/mail.log
maillog_file_prefixes = {directory}
command_directory = {directory}/sbin
daemon_directory = {directory}/lib/sbin
shlib_directory = {directory}/lib
meta_directory = {directory}/config
import_environment = MAIL_CONFIG TZ LANG=C POSTLOG_SERVICE POSTLOG_HOSTNAME LD_LIBRARY_PATH={directory}/lib
export_environment = MAIL_CONFIG TZ LANG LD_LIBRARY_PATH={directory}/lib
myhostname = postfix.test
mydestination =
inet_interfaces = 127.0.0.1
inet_protocols = ipv4
mynetworks = 127.0.0.0/8
relayhost = [127.0.0.1]:{relay_port}
smtp_host_lookup = native
alias_maps =
alias_database =
local_recipient_maps =
# Change nothing in what passes through.
local_header_rewrite_clients =
message_drop_headers =
smtp_line_length_limit = 0
smtpd_client_connection_count_limit = 0
message_size_limit = 104857600
mailbox_size_limit = 0
minimal_backoff_time = 2s
maximal_backoff_time = 5s
queue_run_delay = 2s
"""

# Service, type, private, unprivileged, chroot, wakeup, process limit, command.
MASTER = """127.0.0.1:{port} inet n - n - - smtpd
pickup unix n - n 60 1 pickup
cleanup unix n - n - 0 cleanup
qmgr unix n - n 300 1 qmgr
tlsmgr unix - - n 1000? 1 tlsmgr
rewrite unix - - n - - trivial-rewrite
bounce unix - - n - 0 bounce
defer unix - - n - 0 bounce
trace unix - - n - 0 bounce
verify unix - - n - 1 verify
flush unix n - n 1000? 0 flush
proxymap unix - - n - - proxymap
smtp unix - - n - - smtp
relay unix - - n - - smtp
error unix - - n - - error
retry unix - - n - - error
discard unix - - n - - discard
anvil unix - - n - 1 anvil
scache unix - - n - 1 scache
postlog unix-dgram n - n - 1 postlogd
"""


def _unpacked(path: str) -> pathlib.Path:
    return unpacked.find(f"holdfast-unpacked/postfix/usr/{path}")


def command(name: str) -> list[str]:
    """The start of a command line for one of Postfix's commands, such as smtp-source or postmap."""
    return ["env", f"LD_LIBRARY_PATH={_unpacked('lib/postfix')}", str(_unpacked(f"sbin/{name}"))]


def available():
    """Why Postfix cannot be used here, or an empty string."""
    try:
        command("postfix")
    except FileNotFoundError as error:
        return str(error)
    if os.getuid() != 0:
        return "Postfix's master must be started by root"
    return ""


def settings():
    """What main.cf says, without its paths, ports and comments; all else is Postfix's default."""
    return [line for line in MAIN.splitlines() if line and not line.startswith("#") and "{" not in line]


def _without_overridden(main: str) -> str:
    """Each daemon warns of a repeated setting. So does postlogd, which blocks forever if its own socket is full."""
    entries = re.split(r"\n(?=\S)", main.strip())
    return "".join({entry.partition("=")[0].strip(): f"{entry}\n" for entry in entries}.values())


class Postfix:
    """with Postfix(relay_port) as postfix: postfix.port"""

    def __init__(self, relay_port, extra="", services=""):
        """`extra`: more of main.cf, where the later line counts; `services`: more of master.cf."""
        reason = available()
        if reason:
            raise cases.CaseFailed(reason)
        self.port = harness.free_port()
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="holdfast-postfix-", dir="/tmp"))
        os.chmod(self.directory, 0o755)  # Postfix's own user must be able to enter.
        # Copies, because that user may not enter the home directory with the cache.
        shutil.copytree(_unpacked("lib/postfix"), self.directory / "lib", symlinks=True)
        shutil.copytree(_unpacked("sbin"), self.directory / "sbin", symlinks=True)
        for name in ("config", "queue", "queue/pid"):
            (self.directory / name).mkdir()
        for name in ("data", *(f"queue/{queue}" for queue in QUEUE_DIRECTORIES)):
            (self.directory / name).mkdir(0o700)
            shutil.chown(self.directory / name, USER, GROUP)
        (self.directory / "config" / "main.cf").write_text(
            _without_overridden(ACCOUNTS + MAIN.format(directory=self.directory, relay_port=relay_port) + extra))
        (self.directory / "config" / "master.cf").write_text(MASTER.format(port=self.port) + services)

    def __enter__(self):
        try:
            self._start_master()
        except cases.CaseFailed:
            self._remove()
            raise
        return self

    def __exit__(self, *_):
        self._end_master()
        self._remove()

    def _remove(self):
        if not os.environ.get("HOLDFAST_KEEP"):
            shutil.rmtree(self.directory, ignore_errors=True)

    def restart_with(self, name: str, value: str) -> None:
        """Changes a setting; what waits is tried anew."""
        self._end_master()
        main = self.directory / "config" / "main.cf"
        main.write_text(_without_overridden(f"{main.read_text()}{name} = {value}\n"))
        self._start_master()

    def _end_master(self) -> None:
        """Ends the master, which ends its daemons, and waits until it has released its lock."""
        with open(self.directory / "data" / "master.lock", "rb") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                os.kill(self.master_pid(), signal.SIGTERM)
                fcntl.flock(lock, fcntl.LOCK_EX)

    def _start_master(self) -> None:
        """The previous master's second lock, and the ports of its daemons, are released later than its first lock."""
        config, lib = self.directory / "config", self.directory / "lib"
        for path in config.iterdir():
            os.utime(path, (0, 0))  # Postfix waits before it reads a file that has just changed.
        master = ["env", f"LD_LIBRARY_PATH={lib}", f"{lib}/sbin/master", "-c", str(config), "-w"]
        cases.wait_until(lambda: subprocess.run(master, timeout=60, check=False).returncode == 0, 30,
                         lambda: f"Postfix starts: {self.log_text()[-2000:]}")

    @contextlib.contextmanager
    def running_with(self, files: dict[str, str]) -> Iterator[None]:
        """Runs with other configuration files, an empty queue and an empty log, and is stopped afterwards."""
        self._end_master()
        for name, text in files.items():
            (self.directory / "config" / name).write_text(text)
        for name in ("incoming", "active", "deferred", "defer", "bounce"):
            for path in (self.directory / "queue" / name).rglob("*"):
                if path.is_file():
                    path.unlink(missing_ok=True)
        (self.directory / "mail.log").write_text("")
        self._start_master()
        try:
            yield
        finally:
            self._end_master()

    def master_pid(self):
        return int((self.directory / "queue" / "pid" / "master.pid").read_text())

    def log_text(self):
        log = self.directory / "mail.log"
        return log.read_text(errors="replace") if log.exists() else ""

    def flush(self) -> None:
        """Starts a delivery attempt for all deferred mail."""
        subprocess.run([*command("postqueue"), "-c", str(self.directory / "config"), "-f"], capture_output=True,
                       timeout=60, check=True)

    def queue_empty(self, queues=("maildrop", "incoming", "active", "deferred", "hold")):
        for name in queues:
            folder = self.directory / "queue" / name
            if folder.exists() and any(path.is_file() for path in folder.rglob("*")):
                return False
        return True
