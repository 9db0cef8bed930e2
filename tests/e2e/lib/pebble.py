"""A private Pebble, the ACME test CA. It validates HTTP-01 challenges for real, and rejects a share of good nonces.

    with Pebble(folder, http_port=80, dns="127.0.0.1:5353") as ca:
        holdfast acme enable --accept-terms --acme-directory ca.directory --acme-authority ca.authority
"""

import json
import os
import pathlib
import ssl
import subprocess
import urllib.request

import cases
import certs
import harness


class Pebble:
    """Listens on the address `host`, resolves names at `dns` only, and fetches challenges from `http_port`.
    `environment` adds to Pebble's variables."""

    def __init__(self, folder: pathlib.Path | str, http_port: int, dns: str, host: str = "127.0.0.1",
                 environment: dict[str, str] | None = None, lifetime_seconds: int = 90 * 86400) -> None:
        self._folder = pathlib.Path(folder) / "pebble"
        self._folder.mkdir(parents=True)
        self.authority, self.key = certs.self_signed(self._folder, "pebble.test", host)
        self.address = f"{host}:{harness.free_port()}"
        self.directory = f"https://{self.address}/dir"
        self._management = f"{host}:{harness.free_port()}"
        # Pebble keeps the real clock under `ops/dev test --years-ahead`. Half of the lifetime is left then.
        lifetime_seconds += 2 * int(os.environ.get("HOLDFAST_SECONDS_AHEAD", 0))
        config = self._folder / "config.json"
        config.write_text(json.dumps({"pebble": {
            "listenAddress": self.address, "managementListenAddress": self._management, "httpPort": http_port,
            "tlsPort": harness.free_port(), "certificate": str(self.authority), "privateKey": str(self.key),
            "certificateValidityPeriod": lifetime_seconds}}))
        with open(self._folder / "log", "wb") as log:
            self._process = subprocess.Popen(
                ["pebble", "-strict", "-config", str(config), "-dnsserver", dns],
                env={"PATH": os.environ["PATH"], "PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "20",
                     "PEBBLE_AUTHZREUSE": "0", **(environment or {})},
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def __enter__(self) -> "Pebble":
        try:
            cases.wait_until(lambda: self._get(self.directory), 60, lambda: f"Pebble starts: {self.log()}")
        except cases.CaseFailed:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self._process.kill()
        self._process.wait()

    def _get(self, url: str) -> bytes:
        https = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=self.authority))
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({}), https).open(url, timeout=10) as answer:
                return answer.read()
        except OSError:
            return b""

    def root(self) -> pathlib.Path:
        """The file that verifies the issued certificates. `authority` verifies only Pebble's own server."""
        path = self._folder / "root.pem"
        if not path.exists():
            path.write_bytes(cases.wait_until(lambda: self._get(f"https://{self._management}/roots/0"), 30,
                                              "Pebble's root certificate"))
        return path

    def log(self) -> str:
        return (self._folder / "log").read_text(errors="replace")
