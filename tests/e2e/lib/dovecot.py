"""A private Dovecot: its submission service, which hands mail on to another server, on a loopback port.

Debian's packages are only unpacked by `ops/dev setup`. Dovecot looks for its parts in /usr, so it runs in a mount
namespace of its own where the unpacked tree lies over that. That needs root.
"""

import os
import pathlib
import shutil
import signal
import subprocess
import tempfile

import cases
import harness
import talk
import unpacked

PROGRAM = "holdfast-unpacked/dovecot/usr/sbin/dovecot"
STOP_SECONDS = 10.0

CONFIGURATION = """protocols = submission
base_dir = {directory}/run
state_dir = {directory}/state
log_path = {directory}/log
hostname = dovecot.test
listen = 127.0.0.1
default_internal_user = mail
default_internal_group = mail
default_login_user = nobody
first_valid_uid = 0
ssl = required
ssl_cert = <{directory}/cert.pem
ssl_key = <{directory}/key.pem
submission_relay_host = 127.0.0.1
submission_relay_port = {relay_port}
submission_max_mail_size = 100M
mail_max_userip_connections = 0
auth_verbose = yes
# A refusal comes at once.
auth_failure_delay = 0
auth_mechanisms = {mechanisms}
mail_location = maildir:{directory}/mail
userdb {{
  driver = static
  args = uid=mail gid=mail home={directory}/mail
}}
passdb {{
  {passdb}
}}
# Otherwise failed logins delay all later ones by up to 15 seconds, in which a short-lived token expires.
service anvil {{
  unix_listener anvil-auth-penalty {{
    mode = 0
  }}
}}
service submission-login {{
  inet_listener submission {{
    port = {port}
  }}
}}
"""

START = 'mount -t overlay overlay -o "lowerdir=$1/usr:/usr" /usr && exec /usr/sbin/dovecot -F -c "$2/dovecot.conf"'


def available() -> str:
    """Why Dovecot can't be used here, or an empty string."""
    if os.getuid() != 0:
        return "Dovecot's private /usr needs a mount namespace, which needs root"
    try:
        unpacked.find(PROGRAM)
    except FileNotFoundError as error:
        return str(error)
    return ""


class Dovecot:
    """with Dovecot(relay_port, certificate, key, password=("user", "secret")) as dovecot: dovecot.port"""

    def __init__(self, relay_port: int, certificate: pathlib.Path, key: pathlib.Path,
                 password: tuple[str, str] | None = None, whose_token: str = "", mechanisms: str = "") -> None:
        """Who logs in has either this password, or a token about which `whose_token` knows, a URL that ends in "="."""
        reason = available()
        if reason:
            raise cases.CaseFailed(reason)
        self.port = harness.free_port()
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="holdfast-dovecot-", dir="/tmp"))
        self.directory.chmod(0o755)
        for name in ("run", "state", "mail"):
            (self.directory / name).mkdir()
        shutil.chown(self.directory / "mail", "mail", "mail")
        shutil.copy(certificate, self.directory / "cert.pem")
        shutil.copy(key, self.directory / "key.pem")
        if password:
            (self.directory / "users").write_text(f"{password[0]}:{{PLAIN}}{password[1]}\n")
            passdb = f"driver = passwd-file\n  args = username_format=%u {self.directory}/users"
        else:
            (self.directory / "oauth2").write_text(f"tokeninfo_url = {whose_token}\nusername_attribute = email\n")
            passdb = f"driver = oauth2\n  args = {self.directory}/oauth2\n  mechanisms = xoauth2 oauthbearer"
        (self.directory / "dovecot.conf").write_text(CONFIGURATION.format(
            directory=self.directory, port=self.port, relay_port=relay_port, passdb=passdb,
            mechanisms=mechanisms or ("plain" if password else "xoauth2")))
        self._process: subprocess.Popen[bytes] | None = None

    def __enter__(self) -> "Dovecot":
        tree = unpacked.find(PROGRAM).parent.parent.parent
        with open(self.directory / "stderr", "wb") as log:
            self._process = subprocess.Popen(
                ["unshare", "-m", "--propagation", "private", "/bin/sh", "-c", START, "sh", str(tree),
                 str(self.directory)], stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        try:
            cases.wait_until(self._answers, harness.READY_SECONDS, lambda: f"Dovecot answers: {self.log_text()}")
        except cases.CaseFailed:
            self.__exit__()
            raise
        return self

    def _answers(self) -> bool:
        assert self._process is not None
        if self._process.poll() is not None:
            raise cases.CaseFailed(f"Dovecot ended with {self._process.returncode}: {self.log_text()}")
        return talk.greets(self.port)

    def __exit__(self, *_: object) -> None:
        assert self._process is not None
        if self._process.poll() is None:
            self._process.terminate()
            try:
                self._process.wait(STOP_SECONDS)
            except subprocess.TimeoutExpired:
                os.killpg(self._process.pid, signal.SIGKILL)  # The group is its own.
                self._process.wait()
        if not os.environ.get("HOLDFAST_KEEP"):
            shutil.rmtree(self.directory, ignore_errors=True)

    def log_text(self) -> str:
        logs = [self.directory / "stderr", self.directory / "log"]
        return "\n".join(log.read_text(errors="replace") for log in logs if log.exists())
