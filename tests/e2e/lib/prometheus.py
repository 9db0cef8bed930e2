"""A private Prometheus on loopback that scrapes nodes and judges alerts; `ops/dev setup` has unpacked it."""

import json
import pathlib
import shutil
import subprocess
import tempfile
import urllib.parse
import urllib.request
from typing import Any

import cases
import harness
import unpacked

PROGRAMS = "holdfast-unpacked/prometheus/usr/bin"
START_SECONDS = 30
CONFIGURATION = """\
global: {{ scrape_interval: 1s, evaluation_interval: 1s }}
rule_files: ["rules.yml"]
scrape_configs:
  - job_name: {job}
    static_configs: [{{ targets: {targets} }}]
"""


def program(name: str) -> str:
    """"prometheus" or "promtool"."""
    return str(unpacked.find(f"{PROGRAMS}/{name}"))


class Prometheus:
    """with Prometheus(["127.0.0.1:7080"], rules_text) as monitor: monitor.query("up"), monitor.firing()"""

    def __init__(self, targets: list[str], rules: str, job: str = "holdfast") -> None:
        self._directory = pathlib.Path(tempfile.mkdtemp(prefix="holdfast-prometheus-", dir="/tmp"))
        self._port = harness.free_port()
        self._process: subprocess.Popen[bytes] | None = None
        (self._directory / "rules.yml").write_text(rules)
        (self._directory / "prometheus.yml").write_text(
            CONFIGURATION.format(job=job, targets=json.dumps(targets)))

    def __enter__(self) -> "Prometheus":
        with open(self._directory / "log", "wb") as log:
            self._process = subprocess.Popen(
                [program("prometheus"), f"--config.file={self._directory}/prometheus.yml",
                 f"--storage.tsdb.path={self._directory}/data", f"--web.listen-address=127.0.0.1:{self._port}",
                 f"--web.console.templates={self._directory}", f"--web.console.libraries={self._directory}"],
                cwd=self._directory, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        cases.wait_until(self._ready, START_SECONDS, lambda: f"Prometheus is ready: {self.log_text()[-2000:]}")
        return self

    def __exit__(self, *_: object) -> None:
        if self._process is not None:
            self._process.kill()
            self._process.wait()
        shutil.rmtree(self._directory, ignore_errors=True)

    def _ready(self) -> bool:
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{self._port}/-/ready", timeout=5) as answer:
                return bool(answer.status == 200)
        except OSError:
            return False

    def _ask(self, path: str) -> Any:
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{self._port}/api/v1/{path}", timeout=10) as answer:
                return json.load(answer)["data"]
        except urllib.error.HTTPError as error:
            raise cases.CaseFailed(f"{urllib.parse.unquote_plus(path)}: {error.read().decode()}") from error

    def query(self, expression: str) -> list[dict[str, Any]]:
        """[{"metric": labels, "value": [time, text]}, ...] as of now. CaseFailed: it is no valid query."""
        answer = self._ask("query?" + urllib.parse.urlencode({"query": expression}))
        return list(answer["result"])

    def firing(self) -> dict[str, list[dict[str, Any]]]:
        """Alert name -> those that fire now, with `labels` and `annotations`."""
        found: dict[str, list[dict[str, Any]]] = {}
        for alert in self._ask("alerts")["alerts"]:
            if alert["state"] == "firing":
                found.setdefault(alert["labels"]["alertname"], []).append(alert)
        return found

    def log_text(self) -> str:
        return (self._directory / "log").read_text(errors="replace")
