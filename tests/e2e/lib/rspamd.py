"""A private rspamd that looks at DKIM signatures and at nothing else, on a loopback port.

`ops/dev setup` has unpacked it. None of its own configuration is read, so that it asks nobody but the machine's name
server, and keeps its files in a temporary directory.
"""

import http.client
import json
import os
import pathlib
import shutil
import subprocess
import tempfile

import cases
import harness
import unpacked

CONFIGURATION = """
options {{
  # Also what Received says a user sent, or somebody on this machine.
  check_local = true; check_authed = true;
  filters = "dkim"; disable_monitoring = true; max_message = 100Mb; task_timeout = 60s;
  dns {{ nameserver = ["127.0.0.1"]; timeout = 2s; retransmits = 3; }}
  # A short list: the real one takes seconds to read.
  url_tld = "{0}/suffixes"; disable_hyperscan = true;
  pidfile = "{0}/pid"; control_socket = "{0}/control"; tempdir = "{0}"; cache_file = "{0}/cache";
}}
logging {{ type = "console"; level = "error"; }}
worker "normal" {{ bind_socket = "127.0.0.1:{1}"; count = 1; }}
dkim {{ check_local = true; check_authed = true; }}
"""


class Rspamd:
    """with Rspamd() as rspamd: rspamd.dkim_complaint(content)"""

    def __init__(self) -> None:
        self._tree = unpacked.find("holdfast-unpacked/rspamd")
        self._directory = pathlib.Path(tempfile.mkdtemp(prefix="holdfast-rspamd-", dir="/tmp"))
        self._port = harness.free_port()
        (self._directory / "rspamd.conf").write_text(CONFIGURATION.format(self._directory, self._port))
        (self._directory / "suffixes").write_text("example\ntest\n")
        self._process: subprocess.Popen[bytes] | None = None

    def __enter__(self) -> "Rspamd":
        share = self._tree / "usr/share/rspamd"
        variables = {"SHAREDIR": share, "LUALIBDIR": share / "lualib", "RULESDIR": share / "rules",
                     "PLUGINSDIR": share / "plugins"}
        command = [self._tree / "usr/bin/rspamd", "--no-fork", "--insecure", "-c", self._directory / "rspamd.conf",
                   *(f"--var={name}={path}" for name, path in variables.items())]
        with open(self._directory / "log", "wb") as log:
            self._process = subprocess.Popen(
                list(map(str, command)), stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=self._directory,
                env={**os.environ, "LD_LIBRARY_PATH": str(self._tree / "usr/lib/rspamd")})
        cases.wait_until(self._answers, harness.READY_SECONDS, lambda: f"rspamd answers: {self.log_text()}")
        return self

    def __exit__(self, *_: object) -> None:
        if self._process is not None:
            self._process.terminate()
            self._process.wait()
        shutil.rmtree(self._directory, ignore_errors=True)

    def log_text(self) -> str:
        return (self._directory / "log").read_text(errors="replace")[-2000:]

    def _ask(self, method: str, path: str, body: bytes = b"") -> str:
        connection = http.client.HTTPConnection("127.0.0.1", self._port, timeout=60)
        try:
            connection.request(method, path, body)
            return connection.getresponse().read().decode()
        finally:
            connection.close()

    def _answers(self) -> bool:
        if self._process is None or self._process.poll() is not None:
            raise cases.CaseFailed(f"rspamd has ended: {self.log_text()}")
        try:
            return self._ask("GET", "/ping").startswith("pong")
        except OSError:
            return False

    def dkim_complaint(self, content: bytes) -> str:
        """Empty: all its signatures verify, and there is one."""
        symbols = json.loads(self._ask("POST", "/checkv2", content))["symbols"]
        results = [symbol for symbol in symbols if symbol.startswith("R_DKIM_")]
        return "" if results == ["R_DKIM_ALLOW"] else f"{results}"
