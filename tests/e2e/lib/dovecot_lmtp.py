"""A private Dovecot as a mailbox store: LMTP on a loopback port, and one maildir for each user.

It runs as dovecot.py describes, and needs root for the same reason.
"""

import email
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile

import cases
import dovecot
import harness
import talk
import unpacked

CONFIGURATION = """protocols = lmtp
base_dir = {directory}/run
state_dir = {directory}/state
log_path = {directory}/log
hostname = store.test
postmaster_address = postmaster@store.test
listen = 127.0.0.1
default_internal_user = mail
default_internal_group = mail
default_login_user = nobody
first_valid_uid = 0
ssl = no
mail_location = maildir:{directory}/mail/%u
mail_fsync = never
mail_plugins = quota
plugin {{
  quota = maildir
  quota_grace = 0
}}
passdb {{
  driver = passwd-file
  args = {directory}/users
}}
userdb {{
  driver = passwd-file
  args = {directory}/users
  default_fields = uid=mail gid=mail home={directory}/mail/%u
}}
service lmtp {{
  inet_listener lmtp {{
    port = {port}
  }}
}}
"""


def available():
    """Why this Dovecot cannot be used here, or an empty string."""
    if reason := dovecot.available():
        return reason
    try:
        unpacked.find("holdfast-unpacked/dovecot/usr/lib/dovecot/lmtp")
    except FileNotFoundError as error:
        return str(error)
    return ""


class DovecotLmtp:
    """with DovecotLmtp(["ann@one.test"]) as store: store.primary, store.messages("ann@one.test")"""

    def __init__(self, users, quotas=None, extra=""):
        """`users`: the addresses that exist. `quotas`: bytes by address. `extra`: more of dovecot.conf."""
        if reason := available():
            raise cases.CaseFailed(reason)
        self.port = harness.free_port()
        self.primary = f"lmtp:[127.0.0.1]:{self.port}"
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="holdfast-dovecot-", dir="/tmp"))
        self.directory.chmod(0o755)
        for name in ("run", "state", "mail"):
            (self.directory / name).mkdir()
        shutil.chown(self.directory / "mail", "mail", "mail")
        self.set_users(users, quotas)
        (self.directory / "dovecot.conf").write_text(
            CONFIGURATION.format(directory=self.directory, port=self.port) + extra)
        self._process = None

    def set_users(self, users, quotas=None):
        """Takes effect at the next start, and within a second or two while Dovecot runs."""
        rules = {user: f"userdb_quota_rule=*:bytes={size}" for user, size in (quotas or {}).items()}
        (self.directory / "users").write_text("".join(f"{user}:x::::::{rules.get(user, '')}\n" for user in users))

    def start(self):
        """Also after stop(), on the same port and with the same mailboxes."""
        tree = unpacked.find(dovecot.PROGRAM).parent.parent.parent
        with open(self.directory / "stderr", "ab") as log:
            self._process = subprocess.Popen(
                ["unshare", "-m", "--propagation", "private", "/bin/sh", "-c", dovecot.START, "sh", str(tree),
                 str(self.directory)], stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        cases.wait_until(self._answers, harness.READY_SECONDS, lambda: f"Dovecot answers: {self.log_text()}")

    def stop(self):
        if self._process is None:
            return
        self._process.terminate()
        try:
            self._process.wait(dovecot.STOP_SECONDS)
        except subprocess.TimeoutExpired:
            pass
        try:
            os.killpg(self._process.pid, signal.SIGKILL)  # Sessions that are still open; the group is its own.
        except ProcessLookupError:
            pass
        self._process.wait()
        self._process = None

    def _answers(self):
        if self._process.poll() is not None:
            raise cases.CaseFailed(f"Dovecot ended with {self._process.returncode}: {self.log_text()}")
        return talk.greets(self.port)

    def __enter__(self):
        try:
            self.start()
        except cases.CaseFailed:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.stop()
        if not os.environ.get("HOLDFAST_KEEP"):
            shutil.rmtree(self.directory, ignore_errors=True)

    def maildir(self, user):
        """Exists from the user's first message on. Its files belong to the system user `mail`."""
        return self.directory / "mail" / user

    def messages(self, user):
        """The user's messages by file name. Dovecot stores them with LF line ends, below its own trace fields."""
        return {path.name: path.read_bytes() for folder in ("new", "cur")
                for path in (self.maildir(user) / folder).glob("*")}

    def message_ids(self, user):
        """Sorted, with repetitions."""
        return sorted(email.message_from_bytes(content)["Message-ID"] for content in self.messages(user).values())

    def log_text(self):
        logs = [self.directory / "stderr", self.directory / "log"]
        return "\n".join(log.read_text(errors="replace") for log in logs if log.exists())
