"""The runner counts what really ran, and its tiers leave no test out."""

import contextlib
import io
import itertools
import os
import sys
from unittest import mock

import cases
import test_tiers
from cases import expect, expect_equal
from test_results import count_target
from test_tiers import Target

# What Bazel writes for a script.
INVENTED = '<testsuites><testsuite tests="1"><testcase name="x" status="run"/></testsuite></testsuites>'


def counts(*arguments):
    result = count_target("//a:b", *arguments)
    return result.passed, result.failed, result.skipped


def a_target_without_cases_fails():
    for log, xml in (("all is well\n", INVENTED), ("0 passed, 0 failed\n", ""), ("", '<testsuites disabled="0"/>')):
        expect_equal(counts(True, log, xml), (0, 1, []), f"the counts of {log!r} and {xml!r}")


def a_crash_after_the_count_fails():
    expect_equal(counts(False, "3 passed, 0 failed\n", INVENTED), (3, 1, []), "the counts")


def skipped_cases_are_named():
    expect_equal(counts(True, "skip  corpus: no data\n", INVENTED), (0, 0, ["corpus: no data"]), "a script")
    xml = ('<testsuites disabled="0"><testcase/><testcase><failure/></testcase>'
           '<testcase classname="A" name="B"><skipped/></testcase></testsuites>')
    expect_equal(counts(False, "", xml), (1, 1, ["A.B"]), "GoogleTest")


def failures_are_repeated():
    def shown(*arguments):
        return [line.strip() for line in count_target("x", False, *arguments).failure_lines()]
    log = "FAIL  a\n" + "".join(f"      {number}\n" for number in range(10)) + "ok    b\nFAIL  c\n      why\n"
    expect_equal(shown(log), ["a", *"01234", "...", *"89", "c", "why"], "a script")
    xml = '<testsuites disabled="0"><testcase classname="A" name="B"><failure message="why"/></testcase></testsuites>'
    expect_equal(shown("", xml), ["A.B", "why"], "GoogleTest")
    expect_equal(shown("Aborted\nCPU seconds: 1 user, 1 system\n"), ["the end of its output:", "Aborted"], "a crash")


def cpu_time_is_read():
    expect_equal(count_target("x", True, "CPU seconds: 1.500 user, 0.250 system\n").cpu_seconds, 1.75, "seconds")


def every_target_runs_at_most_once_in_each_build():
    tags = ("e2e", "quick", "heavy", "noasan", "sanitized", "tsan")
    for label, compiled, *chosen in itertools.product(("//base:x", "//new:x"), *[(False, True)] * (len(tags) + 1)):
        target = Target(label, frozenset(itertools.compress(tags, chosen)), compiled)
        for steps in (test_tiers.ALL, test_tiers.NAMED):
            builds = [step.config for step in steps if step.takes(target)]
            expect(builds and len(builds) == len(set(builds)), f"{target} runs in {builds}")


def names_select_whole_components():
    targets = [Target("//tests/e2e/bulk:mailing_test"), Target("//tests/e2e/bulk:mailing_api_test"),
               Target("//smtp/dns:dns_test"), Target("//tests/e2e/bulk:large_test", frozenset({"soak"}))]
    for name, wanted in (("bulk/mailing", [0]), ("./tests/e2e/bulk/mailing.py", [0]), (targets[0].label, [0]),
                         ("bulk/", [0, 1]), ("//smtp/...", [2]), ("smtp/dns/dane_test.cc", [2]), ("large", [3])):
        expect_equal(test_tiers.select(targets, [name]), [targets[index] for index in wanted], name)
    expect_equal(test_tiers.select(targets, []), targets[:3], "without a name")
    try:
        test_tiers.select(targets, ["smtp", "mail"])
    except LookupError as error:
        return str(error)
    raise cases.CaseFailed("a name that means no test was accepted")


def the_gate_omits_only_unlisted_and_tagged_tests():
    targets = [Target("//a:unit_test"), Target("//a:quick_test", frozenset({"e2e", "quick"})),
               *(Target(label, frozenset({"e2e"})) for label in ("//a:listed_test", "//a:other_test")),
               Target("//a:mutation_test", frozenset({"not_in_ci"}))]
    expect_equal(test_tiers.gate(targets, "# a/other\n\na/listed  why\n"), targets[:3], "the gate")
    try:
        test_tiers.gate(targets, "a/renamed  why\n")
    except LookupError as error:
        return str(error)
    raise cases.CaseFailed("a line that means no test was accepted")


def only_the_gate_omits_cases():
    for gate, want in (("", (2, 0, [])), ("1", (1, 0, ["b: `ops/dev test --all` runs it"]))):
        counter = cases.Cases()
        with mock.patch.dict(os.environ, HOLDFAST_GATE=gate), contextlib.redirect_stdout(io.StringIO()) as log:
            counter.run_if(True, "a", lambda: None)
            counter.run_if(False, "b", lambda: None)
            counter.finish()
        expect_equal(counts(True, log.getvalue(), INVENTED), want, f"with HOLDFAST_GATE={gate}")


if __name__ == "__main__":
    sys.exit(cases.main(__doc__, [(case.__name__.replace("_", " "), case) for case in (
        a_target_without_cases_fails, a_crash_after_the_count_fails, skipped_cases_are_named, cpu_time_is_read,
        failures_are_repeated, every_target_runs_at_most_once_in_each_build, names_select_whole_components,
        the_gate_omits_only_unlisted_and_tagged_tests, only_the_gate_omits_cases)]))
