"""Counting of test cases for scripts: one `ok`, `FAIL` or `skip` line a case, last line `N passed, N failed`.

The last line is what ops/lib/runner/run_tests.py (and any CI) reads: an exit code alone cannot say how many
cases really ran.
"""

import argparse
import os
import socket
import sys
import time
import traceback


# A busy machine may take long for what is to be done, but something of it is done within this time.
STILL_SECONDS = 60.0
# A wait that takes longer has hung, however busy the machine is.
HANG_SECONDS = 120.0


class CaseFailed(Exception):
    """A check did not hold. Its text is the whole report: say what was expected and what came."""


def expect(condition, text):
    if not condition:
        raise CaseFailed(text)


def expect_equal(got, want, what):
    if got != want:
        raise CaseFailed(f"{what}: expected {want!r}, got {got!r}")


class Cases:
    """Runs cases one after the other; a case that raises has failed, and the next one still runs."""

    def __init__(self, only=None):
        self.passed = 0
        self.failed = 0
        self.skipped = 0
        self._only = only

    def run(self, name, function, *arguments):
        """Runs one case. True when it passed; None when `only` leaves it out."""
        if self._only and self._only not in name:
            return None
        start = time.monotonic()
        try:
            detail = function(*arguments)
        except CaseFailed as error:
            return self.fail(name, str(error))
        except Exception:  # A broken case is a failed case, with its trace.
            return self.fail(name, traceback.format_exc())
        self.passed += 1
        text = f" ({detail})" if isinstance(detail, str) else ""
        print(f"ok    {name}{text}  {time.monotonic() - start:.1f} s", flush=True)
        return True

    def run_long(self, name, function, *arguments):
        """A long one that has its like beside it. CI, which runs scripts by Bazel, leaves it to `ops/dev soak`."""
        if "TEST_TMPDIR" in os.environ:
            return self.skip(name, "it is long, and runs only by hand and in `ops/dev soak`")
        return self.run(name, function, *arguments)

    def run_if(self, in_gate, name, function, *arguments):
        """As run(), but CI's extended tier runs the case only if `in_gate`."""
        return None if self.gate_omits(in_gate, name) else self.run(name, function, *arguments)

    def gate_omits(self, in_gate, name):
        """Whether CI's extended tier is running and `in_gate` is false. If so, `name` is reported as skipped."""
        omits = not in_gate and bool(os.environ.get("HOLDFAST_GATE"))
        if omits:
            self.skip(name, "`ops/dev test --all` runs it")
        return omits

    def skip(self, name, why):
        """Reports a case that does not run here. It counts neither as passed nor as failed."""
        if not self._only or self._only in name:
            self.skipped += 1
            print(f"skip  {name}: {why}", flush=True)

    def fail(self, name, why):
        self.failed += 1
        print(f"FAIL  {name}\n      " + why.rstrip().replace("\n", "\n      "), flush=True)
        return False

    def finish(self):
        """Prints the count; returns the exit code. Reporting neither a case nor a skip is a failure too."""
        print(f"{self.passed} passed, {self.failed} failed", flush=True)
        return 1 if self.failed or not (self.passed or self.skipped) else 0


def of_this_shard(parts):
    """The items of the list `parts` that this shard of a Bazel test has to run. Without shards, all of them."""
    return parts[int(os.environ.get("TEST_SHARD_INDEX", 0))::int(os.environ.get("TEST_TOTAL_SHARDS", 1))]


def from_arguments(about):
    """The Cases of a script whose only argument selects cases by a part of their names."""
    parser = argparse.ArgumentParser(description=about, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("part", nargs="?", help="of a case's name")
    parser.add_argument("--only", metavar="PART", help="the same")
    options = parser.parse_args()
    return Cases(options.only or options.part)


def main(about, all_cases):
    """All that a script of cases without a common world has to do: `all_cases` are (name, function) pairs. Somebody may
    want only those whose names have a certain part. Returns the exit code."""
    counter = from_arguments(about)
    for name, function in all_cases:
        counter.run(name, function)
    return counter.finish()


def wait_until(condition, seconds, what, poll=0.05):
    """Waits until condition() is true and returns its value. This detects a hang, and says nothing about speed:
    CaseFailed after HANG_SECONDS, or after `seconds` for work that takes longer."""
    return expect_within(condition, max(seconds, HANG_SECONDS), what, poll)


def expect_within(condition, seconds, what, poll=0.05):
    """As wait_until(), for a deadline that is part of the check: CaseFailed after `seconds`."""
    deadline = time.monotonic() + seconds
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > deadline:
            raise CaseFailed(f"not within {seconds} s: {what() if callable(what) else what}")
        time.sleep(poll)


def is_listening(path):
    """Whether a Unix socket accepts connections. Its file exists a moment earlier."""
    with socket.socket(socket.AF_UNIX) as probe:
        return probe.connect_ex(str(path)) == 0


def wait_for_end(left, what, seconds=STILL_SECONDS, poll=0.05):
    """Waits until left(), the number of what is still to be done, is 0, however long that takes. CaseFailed once it has
    not been lower than ever before for `seconds`. It may return None while nobody can tell."""
    least, deadline = None, time.monotonic() + seconds
    while True:
        count = left()
        if count == 0:
            return
        if count is not None and (least is None or count < least):
            least, deadline = count, time.monotonic() + seconds
        if time.monotonic() > deadline:
            raise CaseFailed(f"nothing moves for {seconds} s, {least} left: {what() if callable(what) else what}")
        time.sleep(poll)


if __name__ == "__main__":
    sys.exit("this is a library; see ops/dev help")
