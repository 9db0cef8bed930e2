"""`ops/dev fuzz [SECONDS]`: every fuzz target for SECONDS, from its committed corpus.

A target that is declared `untrusted` searches 2.5 times as long, so `ops/dev fuzz 120` gives it five minutes.
Each result has the number of runs, and the edges that were covered by the corpus and at the end.

The targets are the tests tagged `fuzz` below //tests/fuzz, each one libFuzzer binary (see
ops/bazel/holdfast.bzl). They are built with clang, AddressSanitizer and UBSan. A finding fails its target
and leaves the input in the test's outputs; put it into the target's corpus once it is mended.
"""

import argparse
import sys

import bazel_tests


def main():
    parser = argparse.ArgumentParser(prog="ops/dev fuzz", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("seconds", type=int, nargs="?", default=30, help="for each target (default 30)")
    parser.add_argument("--target", default="", metavar="PART", help="only targets whose name has PART in it")
    options = parser.parse_args()
    fuzzers = bazel_tests.list_targets(fuzzers=True)
    targets = [fuzzer.label for fuzzer in fuzzers if options.target in fuzzer.label]
    if not targets:
        print("fuzz: no target" + (f" with {options.target!r} in its name" if options.target else ""))
        return 1
    longest = options.seconds * 5 // 2  # As in ops/bazel/run_fuzzer.sh.
    print(f"fuzz: {len(targets)} targets, {options.seconds} s each, "
          f"or {longest} s for input from untrusted clients", flush=True)
    passed = failed = 0
    with bazel_tests.Bazel("fuzz", print) as bazel:
        for result in bazel.test(targets, f"--test_env=FUZZ_SECONDS={options.seconds}",
                                 f"--test_timeout={longest + 300}", "--nocache_test_results"):
            print(result.line(), *result.failure_lines(), sep="\n", flush=True)
            passed, failed = passed + result.passed, failed + result.failed
    print(f"{passed} passed, {failed} failed", flush=True)
    return 1 if failed or not passed else 0


if __name__ == "__main__":
    sys.exit(main())
