"""`ops/dev demo` in a short form, as a test: what the README promises must work."""

import subprocess
import sys

import cases
import harness


def demo():
    run = subprocess.run([sys.executable, str(harness.ROOT / "ops/lib/demo.py"), "--messages", "80", "--recipients", "300",
                          "--deadline", "90"],
                         capture_output=True, text=True, timeout=200, check=False)
    cases.expect_equal(run.returncode, 0, f"exit code; it said:\n{run.stdout[-3000:]}{run.stderr[-2000:]}")
    last = run.stdout.rstrip().splitlines()[-1]
    cases.expect(last.startswith("accepted 80, ") and last.endswith("lost 0"), f"last line: {last}")
    return last


def main():
    counter = cases.Cases()
    counter.run("demo", demo)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
