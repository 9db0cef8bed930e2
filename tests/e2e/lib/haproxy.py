"""A private HAProxy between clients and a node, on loopback ports; `ops/dev setup` has unpacked it."""

import pathlib
import shutil
import subprocess
import tempfile

import harness
import unpacked

CONFIGURATION = """global
  maxconn 200
defaults
  mode tcp
  timeout connect 5s
  timeout client 60s
  timeout server 60s
"""


class HAProxy:
    """with HAProxy({"v1": "server node 127.0.0.1:2525 send-proxy"}) as balancer: balancer.ports["v1"]

    Each part is what stands in a `listen` section behind its `bind`."""

    def __init__(self, sections: dict[str, str]) -> None:
        self.ports = {name: harness.free_port() for name in sections}
        self._program = unpacked.find("holdfast-unpacked/haproxy/usr/sbin/haproxy")
        self._directory = pathlib.Path(tempfile.mkdtemp(prefix="holdfast-haproxy-", dir="/tmp"))
        text = CONFIGURATION
        for name, lines in sections.items():
            text += f"listen {name}\n  bind 127.0.0.1:{self.ports[name]}\n  {lines}\n"
        (self._directory / "haproxy.cfg").write_text(text)
        self._process: subprocess.Popen[bytes] | None = None

    def __enter__(self) -> "HAProxy":
        with open(self._directory / "log", "wb") as log:
            self._process = subprocess.Popen([str(self._program), "-db", "-f", str(self._directory / "haproxy.cfg")],
                                             stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return self

    def __exit__(self, *_: object) -> None:
        if self._process is not None:
            self._process.terminate()
            self._process.wait()
        shutil.rmtree(self._directory, ignore_errors=True)

    def log_text(self) -> str:
        return (self._directory / "log").read_text(errors="replace")
