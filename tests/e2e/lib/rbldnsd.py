"""A private rbldnsd, which serves DNS blocklists as the name server at ADDRESS. Use it in a network namespace.

    with Rbldnsd({"bl.test": "192.0.2.7 :127.0.0.2:listed\\n"}) as server: server.log_text()
"""

import os
import pathlib
import shutil
import signal
import subprocess
import tempfile

import cases
import unpacked

PROGRAM = "holdfast-unpacked/rbldnsd/usr/sbin/rbldnsd"
ADDRESS = "127.0.0.53"


class Rbldnsd:
    """`zones`: the text of an ip4trie dataset for each zone. No answer is cached for longer than a second."""

    def __init__(self, zones: dict[str, str]) -> None:
        self._directory = pathlib.Path(tempfile.mkdtemp(prefix="holdfast-rbldnsd-", dir="/tmp"))
        self._directory.chmod(0o755)  # It gives up root.
        self._log = self._directory / "log"
        for zone, text in zones.items():
            (self._directory / zone).write_text(text)
            (self._directory / zone).chmod(0o644)
        user = ["-u", "nobody"] if os.getuid() == 0 else []
        with open(self._log, "wb") as log:
            self._process = subprocess.Popen(
                [str(unpacked.find(PROGRAM)), "-n", *user, "-w", str(self._directory), "-b", ADDRESS,
                 "-t", "1", "-l", "+-", *(f"{zone}:ip4trie:{zone}" for zone in zones)],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def __enter__(self) -> "Rbldnsd":
        try:
            cases.wait_until(lambda: "started" in self.log_text(), 30, lambda: f"rbldnsd starts: {self.log_text()}")
        except cases.CaseFailed:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self._process.kill()
        self._process.wait()
        shutil.rmtree(self._directory, ignore_errors=True)

    def freeze(self) -> None:
        """From now on it answers nothing."""
        self._process.send_signal(signal.SIGSTOP)

    def log_text(self) -> str:
        """Has a line for each query."""
        return self._log.read_text(errors="replace")
