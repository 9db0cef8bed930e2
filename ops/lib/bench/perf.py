"""Runs Linux' perf on processes from outside: their stacks while they use CPU, and how often they make system calls.

with Stacks(pids) as stacks, SystemCalls(pids) as calls:
    ...
stacks.text                            # For cpu_parts.read_samples(). To get it takes some time, after the block.
calls.counts                           # {"futex": 8412, ..., ALL_CALLS: 13200}

Samples come from the CPU clock, which virtual machines have too. Debian's libraries keep no frame pointers, so perf
copies the top of each stack and unwinds it afterwards.
"""

import collections
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterable
from typing import Any, TypeVar

import cases
import cpu

SAMPLES_A_SECOND = 499
STACK_BYTES = 16384
STOP_SECONDS = 60
SCRIPT_SECONDS = 900
SYNCS = ("fsync", "fdatasync", "sync_file_range")
# Those that show how a message's work is cut up.
NAMED_CALLS = ("futex", "read", "readv", "recvfrom", "recvmsg", "write", "writev", "pwrite64", "sendto", "sendmsg",
               "epoll_wait", "epoll_ctl", "poll", *SYNCS)
ALL_CALLS = "all"
# Events.
STACKS = "cpu-clock"
CALLS = "raw_syscalls:sys_enter"
_RECORD = ["record", "--no-buildid", "--no-buildid-cache", "-e", STACKS, "-F", str(SAMPLES_A_SECOND)]
_CALL_GRAPH = ["--call-graph", f"dwarf,{STACK_BYTES}"]


def missing(event: str) -> str:
    """Why perf can't watch for STACKS or for CALLS here, or an empty string."""
    if shutil.which("perf") is None:
        return "perf is not installed: run ops/dev setup profile"
    if os.getuid() != 0:
        return "perf must be started by root, to see the kernel's part"
    # A container may have perf and not the right, a kernel no tracepoints.
    trial = subprocess.run(["perf", "stat", "-e", event, "true"], capture_output=True, text=True, timeout=STOP_SECONDS,
                           check=False)
    return "" if trial.returncode == 0 else f"perf can't watch {event}: {' '.join(trial.stderr.split())[:300]}"


class _Watch:
    """perf beside processes that run already; it looks at them from the block's first line to its last."""

    def __init__(self, pids: Iterable[int], command: list[str]) -> None:
        self._folder = pathlib.Path(tempfile.mkdtemp(prefix="holdfast-perf-", dir="/tmp"))
        self.output = self._folder / "output"
        self._command = ["perf", *command, "-o", str(self.output), "-p", ",".join(map(str, pids))]

    def __enter__(self: "_Self") -> "_Self":
        # It takes a while to attach to some hundred threads: it begins when told, and says that it has.
        told, self._tell = os.pipe()
        self._heard, hear = os.pipe()
        with open(self._folder / "log", "wb") as log:
            self._process = subprocess.Popen([*self._command, "--delay=-1", f"--control=fd:{told},{hear}"],
                                             stdin=subprocess.DEVNULL, stdout=log, stderr=log, pass_fds=(told, hear))
        os.close(told)
        os.close(hear)
        os.write(self._tell, b"enable\n")
        if not os.read(self._heard, 16).startswith(b"ack"):
            log_text = self.log()
            self.__exit__(cases.CaseFailed)
            raise cases.CaseFailed(f"perf does not begin: {log_text}")
        return self

    def __exit__(self, kind: Any, *_: Any) -> None:
        try:
            if self._process.poll() is None:
                self._process.send_signal(signal.SIGINT)
            self._process.wait(STOP_SECONDS)
            if kind is None:
                self.read()
        finally:
            # It fails if these go before it.
            os.close(self._tell)
            os.close(self._heard)
            shutil.rmtree(self._folder, ignore_errors=True)

    def read(self) -> None:
        """Takes what is wanted from self.output, which then goes."""
        raise NotImplementedError

    def script(self, *arguments: str) -> str:
        done = subprocess.run(["perf", "script", "-i", str(self.output), "--no-inline", *arguments],
                              capture_output=True, text=True, errors="replace", timeout=SCRIPT_SECONDS, check=False)
        if done.returncode != 0:
            raise cases.CaseFailed(f"perf script ended with {done.returncode}: {done.stderr}{self.log()}")
        return done.stdout

    def log(self) -> str:
        return (self._folder / "log").read_text(errors="replace")


_Self = TypeVar("_Self", bound=_Watch)


class Stacks(_Watch):
    text = ""

    def __init__(self, pids: Iterable[int]) -> None:
        super().__init__(pids, _RECORD + _CALL_GRAPH)

    def read(self) -> None:
        self.text = self.script("-F", "comm,ip,sym,dso")


class Symbols(_Watch):
    """Counts samples by thread and innermost function. The recording stays in `file`, with callers if `stacks`."""

    def __init__(self, pids: Iterable[int], stacks: bool) -> None:
        super().__init__(pids, _RECORD + _CALL_GRAPH if stacks else _RECORD)
        self.file = self._folder.with_suffix(".data")
        self.samples: dict[str, collections.Counter[str]] = collections.defaultdict(collections.Counter)

    def read(self) -> None:
        text = self.script("--hide-call-graph", "-F", "comm,ip,sym,dso")
        for thread, symbol, library in re.findall(r"^ *(\S+) +[0-9a-f]+ (.*) \((.*)\)$", text, re.M):
            name = f"[{os.path.basename(library)}]" if symbol == "[unknown]" else symbol
            self.samples[cpu.part_of(thread)][name] += 1
        self.output.rename(self.file)


class SystemCalls(_Watch):
    def __init__(self, pids: Iterable[int]) -> None:
        events = [CALLS, *(f"syscalls:sys_enter_{name}" for name in NAMED_CALLS)]
        super().__init__(pids, ["stat", "-x;", "-e", ",".join(events)])
        self.counts: dict[str, int] = {}

    def read(self) -> None:
        self.counts = read_counts(self.output.read_text())


def read_counts(text: str) -> dict[str, int]:
    """Of `perf stat -x;`: {call: how often}."""
    counts = {}
    for line in text.splitlines():
        fields = line.split(";")
        if len(fields) > 2 and fields[0].isdigit():
            event = fields[2].rsplit(":", 1)[-1].removeprefix("sys_enter")
            counts[event.removeprefix("_") or ALL_CALLS] = int(fields[0])
    return counts


if __name__ == "__main__":
    sys.exit("this is a library; see ops/dev help")
