"""A private Postfix: its own configuration, queue and log below a temporary directory, on loopback ports.

It shares nothing with a Postfix that the machine may run: `ops/dev setup` installs the package without
configuration. It is the receiving server of interop tests and the yardstick of `ops/dev bench relay`.
Postfix's master must be started by root.
"""

import contextlib
import fcntl
import os
import pathlib
import pwd
import re
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator

import cases
import harness

DAEMONS = "/usr/lib/postfix/sbin"

MAIN = """compatibility_level = 3.6
queue_directory = {directory}/queue
data_directory = {directory}/data
maillog_file = {directory}/mail.log
maillog_file_prefixes = {directory}
command_directory = /usr/sbin
daemon_directory = {daemons}
mail_owner = postfix
setgid_group = postdrop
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


def available():
    """Why Postfix cannot be used here, or an empty string."""
    if not pathlib.Path("/usr/sbin/postfix").exists():
        return "Postfix is not installed: run ops/dev setup test"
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
        for name in ("config", "queue", "data"):
            (self.directory / name).mkdir()
        owner = pwd.getpwnam("postfix")
        os.chown(self.directory / "data", owner.pw_uid, owner.pw_gid)
        (self.directory / "config" / "main.cf").write_text(
            _without_overridden(MAIN.format(directory=self.directory, daemons=DAEMONS, relay_port=relay_port) + extra))
        (self.directory / "config" / "master.cf").write_text(MASTER.format(port=self.port) + services)

    def _control(self, verb):
        return subprocess.run(["/usr/sbin/postfix", "-c", str(self.directory / "config"), verb],
                              capture_output=True, text=True, timeout=60, check=False)

    def __enter__(self):
        run = self._control("start")
        if run.returncode != 0:
            log = self.log_text()
            self._remove()
            raise cases.CaseFailed(f"Postfix does not start: {run.stdout}{run.stderr}{log[-2000:]}")
        return self

    def __exit__(self, *_):
        self._control("stop")
        self._remove()

    def _remove(self):
        if not os.environ.get("HOLDFAST_KEEP"):
            shutil.rmtree(self.directory, ignore_errors=True)

    def restart_with(self, name: str, value: str) -> None:
        """Changes a setting; what waits is tried anew."""
        self._control("stop")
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
        command = [f"{DAEMONS}/master", "-c", str(self.directory / "config"), "-w"]
        cases.wait_until(lambda: subprocess.run(command, timeout=60, check=False).returncode == 0, 30,
                         lambda: f"Postfix starts: {self.log_text()[-2000:]}")

    @contextlib.contextmanager
    def running_with(self, files: dict[str, str]) -> Iterator[None]:
        """Runs with other configuration files, an empty queue and an empty log, and is stopped afterwards.

        It starts the master directly: the checks of `postfix start` take longer than a short test."""
        self._end_master()
        for name, text in files.items():
            path = self.directory / "config" / name
            path.write_text(text)
            os.utime(path, (0, 0))  # Postfix waits before it reads a file that has just changed.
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
        subprocess.run(["/usr/sbin/postqueue", "-c", str(self.directory / "config"), "-f"], capture_output=True,
                       timeout=60, check=True)

    def queue_empty(self, queues=("maildrop", "incoming", "active", "deferred", "hold")):
        for name in queues:
            folder = self.directory / "queue" / name
            if folder.exists() and any(path.is_file() for path in folder.rglob("*")):
                return False
        return True
