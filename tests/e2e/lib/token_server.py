"""A server that gives out tokens (OAuth 2.0), on a loopback port: oauth2-mock-server, with lifetimes of seconds."""

import contextlib
import json
import os
import pathlib
import shutil
import socket
import subprocess
import tempfile

import cases
import harness
import npm

SCRIPT = pathlib.Path(__file__).absolute().parent / "token_server.js"


def available() -> str:
    """Why it can't be used here, or an empty string."""
    try:
        npm.modules()
    except FileNotFoundError as error:
        return str(error)
    return ""


class TokenServer:
    """with TokenServer("relay@shop.test") as tokens: tokens.url; tokens.set(secret="new")"""

    def __init__(self, user: str, seconds: float = 5, secret: str = "hush", refresh_token: str = "") -> None:
        self.port = harness.free_port()
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="holdfast-tokens-", dir="/tmp"))
        self._process: subprocess.Popen[bytes] | None = None
        self._write({"user": user, "seconds": seconds, "secret": secret, "refresh_token": refresh_token})

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}/token"

    def _state(self) -> dict[str, object]:
        return json.loads((self.directory / "state.json").read_text())

    def _write(self, state: dict[str, object]) -> None:
        fresh = self.directory / "fresh.json"
        fresh.write_text(json.dumps(state))
        fresh.rename(self.directory / "state.json")

    def set(self, **values: object) -> None:
        """Another `seconds`, `secret` or `user`, from the next question on. `away`: it gives out no tokens, and still
        knows those that it gave."""
        self._write({**self._state(), **values})

    def asked(self, answer: str) -> int:
        """How many questions for a token were "given" one, or "refused"."""
        log = self.directory / "asked"
        return log.read_text().split().count(answer) if log.exists() else 0

    def start(self) -> None:
        with open(self.directory / "log", "ab") as log:
            self._process = subprocess.Popen(["node", str(SCRIPT), str(self.port), str(self.directory)],
                                             env=npm.environment(), stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        cases.wait_until(self._answers, harness.READY_SECONDS,
                         lambda: f"a token server: {(self.directory / 'log').read_text()[-2000:]}")

    def _answers(self) -> bool:
        assert self._process is not None
        if self._process.poll() is not None:
            raise cases.CaseFailed(f"the token server ended: {(self.directory / 'log').read_text()[-2000:]}")
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.port), timeout=5):
            return True
        return False

    def stop(self) -> None:
        """Nobody answers from now on, until start()."""
        if self._process is not None:
            self._process.kill()
            self._process.wait()
        self._process = None

    def __enter__(self) -> "TokenServer":
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()
        if not os.environ.get("HOLDFAST_KEEP"):
            shutil.rmtree(self.directory, ignore_errors=True)
