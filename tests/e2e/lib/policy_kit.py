"""Policy servers for tests: one that records and follows a script, and the real postgrey and postfwd."""

import contextlib
import os
import pathlib
import shutil
import signal
import socket
import socketserver
import subprocess
import threading

import cases
import harness
import unpacked
from milter_kit import SECONDS, accepts_connections

USER, GROUP = "daemon", "mail"


def server_line(name, address, more=""):
    return f'policy_servers {{ name: "{name}" address: "{address}" {more} }}\n'


class _Conversation(socketserver.StreamRequestHandler):
    def handle(self):
        script, lines = self.server.script, []
        with contextlib.suppress(OSError):
            for line in self.rfile:
                if line != b"\n":
                    lines.append(line.decode().removesuffix("\n"))
                    continue
                request = dict(one.split("=", 1) for one in lines)
                script.requests.append({**request, "lines": len(lines), "connection": self})
                lines = []
                answer = script.answers.get(request["recipient"].rpartition("@")[0], "DUNNO")
                if callable(answer):
                    if not answer(self):
                        return
                else:
                    self.wfile.write(answer if isinstance(answer, bytes) else f"action={answer}\n\n".encode())

    def finish(self):
        self.server.script.ended.append(self)
        super().finish()


class Scripted:
    """`answers` has, by the recipient's local part, an action, raw bytes, or a function that gets the connection and
    returns whether to keep it."""

    def __init__(self, path=None, port=0):
        self.answers, self.requests, self.ended = {}, [], []
        self._place = str(path) if path else ("127.0.0.1", port or harness.free_port())
        self.address = f"unix:{path}" if path else f"127.0.0.1:{self._place[1]}"
        self.in_postfix = self.address if path else f"inet:{self.address}"
        self._server = None

    def __enter__(self):
        is_unix = isinstance(self._place, str)
        kind = socketserver.ThreadingUnixStreamServer if is_unix else socketserver.ThreadingTCPServer
        if is_unix:
            pathlib.Path(self._place).unlink(missing_ok=True)
        self._server = type("Server", (kind,), {"allow_reuse_address": True, "daemon_threads": True,
                                                "request_queue_size": 100, "script": self})(self._place, _Conversation)
        if is_unix:
            pathlib.Path(self._place).chmod(0o666)
        threading.Thread(target=self._server.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self._server.shutdown()
        self._server.server_close()

    def reset(self, **answers):
        self.answers, self.requests = answers, []


@contextlib.contextmanager
def _daemon(program, folder, port, arguments):
    """Yields the address. Both programs leave their parent, and write their process id into a file."""
    pid = folder / "pid"
    with (folder / "log").open("wb") as log:
        subprocess.run(["perl", "-T", unpacked.find(f"holdfast-unpacked/{program}"), f"--user={USER}",
                        f"--group={GROUP}", f"--pidfile={pid}", *arguments],
                       stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=folder, timeout=SECONDS, check=False)
    cases.wait_until(lambda: pid.exists() and pid.read_text().endswith("\n"), SECONDS,
                     lambda: f"{program} starts: {(folder / 'log').read_text()}")
    process = int(pid.read_text())
    try:
        cases.wait_until(lambda: accepts_connections(socket.AF_INET, ("127.0.0.1", port)), SECONDS,
                         f"{program} listens")
        yield f"127.0.0.1:{port}"
    finally:
        os.kill(process, signal.SIGKILL)


def _own_folder(folder):
    folder.mkdir()
    shutil.chown(folder, USER, GROUP)
    return folder


def postgrey(folder, delay):
    """`folder` is created."""
    port = harness.free_port()
    return _daemon("postgrey/usr/sbin/postgrey", _own_folder(folder), port, [
        "--daemonize", f"--inet=127.0.0.1:{port}", f"--dbdir={folder}", f"--delay={delay}",
        "--auto-whitelist-clients=0", "--whitelist-clients=/dev/null", "--whitelist-recipients=/dev/null"])


def postfwd(folder, rules):
    """`folder` is created."""
    port = harness.free_port()
    (_own_folder(folder) / "rules").write_text(rules)
    return _daemon("postfwd/usr/sbin/postfwd1", folder, port, [
        "--daemon", "--nodns", "--cache=0", "--interface=127.0.0.1", f"--port={port}",
        f"--file={folder}/rules"])
