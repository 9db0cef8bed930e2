"""`ops/dev demo` in a short form, as a test: what the README promises must work."""

import contextlib
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
from unittest import mock

import cases
import demo_keep
import harness


def demo():
    run = subprocess.run([sys.executable, str(harness.ROOT / "ops/lib/demo/demo.py"), "--messages", "80", "--recipients", "300"],
                         capture_output=True, text=True, timeout=400, check=False)
    cases.expect_equal(run.returncode, 0, f"exit code; it said:\n{run.stdout[-3000:]}{run.stderr[-2000:]}")
    last = run.stdout.rstrip().splitlines()[-1]
    cases.expect(last.startswith("accepted 80, ") and last.endswith("lost 0"), f"last line: {last}")
    return last


def keep():
    with tempfile.NamedTemporaryFile() as output, subprocess.Popen(
            [sys.executable, harness.ROOT / "ops/lib/demo/demo.py", "--keep"], stdin=subprocess.PIPE, stdout=output,
            bufsize=0) as process:
        def said(pattern):
            text = pathlib.Path(output.name).read_text
            cases.wait_until(lambda: re.search(pattern, text()) or process.poll() is not None, 120, text)
            cases.expect(process.poll() is None, text())
            return re.search(pattern, text())[1]

        try:
            for step in range(1, 8):  # A hang names its step.
                said(rf"((?:\n  .+){{{step}}})")
            said(r"(http://127.0.0.1:\d+/#/login/\S+)")
            socket = said(r"--socket (\S+)")
            os.kill(int(said(r"kill -9 (\d+)")), signal.SIGKILL)
            said("(node 3 is down)")
            process.stdin.write(b"\n")
            pid = said(r"node 3 was restarted with pid (\d+)")
        finally:
            process.send_signal(signal.SIGINT)
    cases.expect_equal(process.returncode, 0, "exit code")
    cases.expect(not os.path.exists(f"/proc/{pid}") and not os.path.exists(socket), "a node was left behind")


def lost_interrupt():
    def send_one():
        cases.expect_equal(sample.send_one.call_count, 1, "messages begun")
        with contextlib.suppress(KeyboardInterrupt):
            signal.raise_signal(signal.SIGINT)

    sample = mock.Mock(nodes=[], send_one=mock.Mock(side_effect=send_one))
    with mock.patch("sample_cluster.running", return_value=contextlib.nullcontext(sample)), \
            mock.patch("demo_keep._instructions", return_value=""):
        cases.expect_equal(demo_keep.run(), 0, "exit code")


def main():
    counter = cases.from_arguments(__doc__)
    counter.run("demo", demo)
    counter.run("demo --keep restarts a killed node, and cleans up", keep)
    counter.run("demo --keep ends although smtplib swallows the interrupt", lost_interrupt)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
