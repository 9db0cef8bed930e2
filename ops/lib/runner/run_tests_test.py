"""The runner counts what really ran, and its tiers leave no test out."""

import contextlib
import io
import itertools
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path
from unittest import mock

import bazel_tests
import cases
import fuzz
import test_tiers
from cases import Tier, expect, expect_equal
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
    tags = ("e2e", "heavy", "noasan", "sanitized", "tsan")
    for tier, compiled, *chosen in itertools.product(Tier, *[(False, True)] * (len(tags) + 1)):
        target = Target("//a:x", tier, frozenset(itertools.compress(tags, chosen)), compiled)
        for steps in (test_tiers.ALL, test_tiers.NAMED):
            builds = [step.config for step in steps if step.takes(target)]
            expect(builds and len(builds) == len(set(builds)), f"{target} runs in {builds}")


def ci_runs_every_unit_test_and_all_in_both_builds():
    for label, tags, in_ci in (("//smtp/dns:dns_test", (), "asan"), ("//base:base_test", ("tsan",), "asan"),
                               ("//ops/cli/core:core_test", (), "opt"), ("//node/config:config_test", (), "opt"),
                               ("//tests/fuzz:a_corpus_test", (), "opt"),
                               ("//tests/fuzz:a_corpus_test", ("parser",), "asan")):
        target = Target(label, Tier.CI, frozenset(tags), compiled=True)
        expect_equal([step.config for step in test_tiers.EXTENDED if step.takes(target)], [in_ci], label)
        expect_equal([step.config for step in test_tiers.ALL if step.takes(target)],
                     ["opt", "asan", "tsan"] if "tsan" in tags else ["opt", "asan"], label)


def ci_runs_the_ci_cases_of_a_quick_test():
    tiers = test_tiers.tiers_named_in('counter.run("a", a, tier=Tier.CI)')
    target = Target("//a:x", Tier.QUICK, frozenset({"e2e"}), case_tiers=tiers)
    expect(any(step.takes(target) for step in test_tiers.EXTENDED), "no step of --extended runs it")


TARGETS = [Target("//tests/e2e/bulk:mailing_test", Tier.QUICK, frozenset({"covers:mailings"})),
           Target("//tests/e2e/bulk:mailing_api_test", Tier.ALL, case_tiers=frozenset({Tier.SOAK})),
           Target("//smtp/dns:dns_test"),
           Target("//tests/e2e/bulk:large_test", Tier.SOAK, script="tests/e2e/bulk/scenario.py"),
           Target("//node/bulk/mailing:store_test")]


def selected(names, last=Tier.ALL):
    return [TARGETS.index(target) for target in test_tiers.select(TARGETS, names, last)]


def names_select_whole_components():
    for name, wanted in (("bulk/mailing", [0, 4]), ("./tests/e2e/bulk/mailing.py", [0]), (TARGETS[0].label, [0]),
                         ("bulk/", [0, 1, 4]), ("//smtp/...", [2]), ("smtp/dns/dane_test.cc", [2]),
                         ("smtp/dns/dane.h", [2]), ("large", [3]), ("bulk/scenario.py", [3])):
        expect_equal(selected([name]), wanted, name)
    for index, target in enumerate(TARGETS):
        expect(index in selected([target.name]), f"the listed name {target.name} does not select its test")


def a_tier_includes_the_earlier_ones():
    expect_equal([selected([], tier) for tier in Tier], [[0], [0, 2, 4], [0, 1, 2, 4], [0, 1, 2, 3, 4]], "all tests")
    expect_equal(selected(["bulk"], Tier.CI), [0, 4], "a subject")


def an_unknown_name_gets_suggestions():
    for name, first in (("mailing_apj", "bulk/mailing_api"), ("cluster/large", "bulk/large"), ("smpt/dns", "smtp/dns"),
                        ("bulks", "bulk")):
        try:
            selected(["smtp", name])
        except LookupError as error:
            expect_equal(str(error).splitlines()[1].strip(), first, f"the first suggestion for {name}")
        else:
            raise cases.CaseFailed(f"{name} means no test, but was accepted")


def the_list_has_each_tier():
    expect_equal([" ".join(line.split()) for line in test_tiers.listing(TARGETS[:4])],
                 ["soak bulk/large", "quick bulk/mailing mailings", "all bulk/mailing_api some cases in soak",
                  "ci smtp/dns"], "the list")


def run_script(script, only=None, **environment):
    """The exit code, the names of the cases that passed, and the output of script(counter)."""
    with mock.patch.dict(os.environ, environment, clear=True), contextlib.redirect_stdout(io.StringIO()) as log, \
            contextlib.redirect_stderr(log):
        counter = cases.Cases(only)
        script(counter)
        code = counter.finish()
    return code, re.findall(r"^ok    (.*?)  ", log.getvalue(), re.M), log.getvalue()


def in_each_tier(counter):
    for tier in Tier:
        counter.run(f"case of {tier}", lambda: None, tier=tier)


def a_case_runs_from_its_tier_on():
    names = [f"case of {tier}" for tier in Tier]
    for tier in Tier:
        code, passed, log = run_script(in_each_tier, HOLDFAST_TIER=str(tier))
        expect_equal((code, passed, len(counts(True, log)[2])), (0, names[:tier + 1], 3 - tier), f"up to {tier}")
    expect_equal(run_script(in_each_tier)[1], names, "by hand")


def only_selects_in_any_tier():
    for text in ("of soak", "Case_Of_SOAK"):
        expect_equal(run_script(in_each_tier, HOLDFAST_TIER="ci", HOLDFAST_ONLY=text)[1], ["case of soak"], text)


def an_unknown_case_gets_suggestions():
    code, _, log = run_script(in_each_tier, "of saok")
    expect(code == 2 and "no case matches" in log and "case of soak" in log and "passed" not in log, log)
    code, _, log = run_script(in_each_tier, HOLDFAST_ONLY="of saok")
    result = count_target("x", code == 0, log, may_be_empty=True)
    expect_equal((result.passed, result.failed, len(result.unselected)), (0, 0, 4), "for the runner")


def a_selection_of_skipped_cases_is_no_success():
    expect_equal(run_script(lambda counter: counter.skip("corpus", "no data"), "corpus")[0], 2, "the exit code")


def a_cpp_file_must_exist():
    files = ["smtp/dns/dane_test.cc", "smtp/dns/old_dane_test.cc"]
    expect_equal(test_tiers.with_full_paths(["bulk", "dane_test.cc"], files), ["bulk", files[0]], "names")
    try:
        test_tiers.with_full_paths(["smtp/dns/dana_test.cc"], files)
    except LookupError as error:
        return expect(files[0] in str(error), str(error))
    raise cases.CaseFailed("a file that does not exist was accepted")


def a_story_runs_up_to_the_selected_case():
    def script(counter, broken=""):
        with counter.story():
            for name in ("first", "second", "third"):
                counter.run(name, expect, name != broken, "broken")
        counter.run("alone", lambda: None)
    for only, wanted in (("second", ["first", "second"]), ("ir", ["first", "second", "third"]), ("alone", ["alone"])):
        expect_equal(run_script(script, only)[:2], (0, wanted), only)
    expect_equal(run_script(lambda counter: script(counter, "first"), "third")[:2], (1, []), "after a failure")


def a_selected_case_runs_the_cases_within_it():
    def script(counter):
        counter.run("guide", counter.run, "step", lambda: None)
    expect_equal(run_script(script, "guide")[1], ["step", "guide"], "cases")


def fuzzing_runs_only_the_fuzzers():
    rule = '<rule class="sh_test" name="//a:{}"><list name="tags"><s value="tier:soak"/><s value="{}"/></list></rule>'
    query = mock.Mock(returncode=0, stdout=f"<query>{rule.format('x_run', 'fuzz')}{rule.format('y', 'e2e')}</query>")
    with (mock.patch("subprocess.run", return_value=query), mock.patch.object(bazel_tests, "Bazel") as bazel,
          mock.patch.object(sys, "argv", ["fuzz", "120"]), contextlib.redirect_stdout(io.StringIO())):
        test = bazel.return_value.__enter__.return_value.test
        test.return_value = [count_target("x", True, "1 passed, 0 failed")]
        expect_equal(fuzz.main(), 0, "the exit code")
    expect_equal(test.call_args.args[:3], (["//a:x_run"], "--test_env=FUZZ_SECONDS=120", "--test_timeout=600"), "run")


def untrusted_input_is_fuzzed_for_longer():
    with tempfile.TemporaryDirectory() as folder:
        fuzzer = Path(folder, "fuzzer")  # It reports its seconds as its runs.
        fuzzer.write_text('#!/bin/sh\necho "#2 INITED cov: 10 ft: 11"\necho "#${2#*=} DONE cov: 20 ft: 21"\n')
        fuzzer.chmod(0o700)
        for kind, seconds in (([], 120), (["untrusted"], 300)):
            log = subprocess.check_output(["ops/bazel/run_fuzzer.sh", fuzzer, "none", *kind], text=True,
                                          env={**os.environ, "FUZZ_SECONDS": "120", "TEST_TMPDIR": folder})
            expect_equal(count_target("x", True, log).remark, f"{seconds} runs, coverage from 10 to 20 edges", log)


if __name__ == "__main__":
    sys.exit(cases.main(__doc__, [(case.__name__.replace("_", " "), case) for case in (
        a_target_without_cases_fails, a_crash_after_the_count_fails, skipped_cases_are_named, cpu_time_is_read,
        failures_are_repeated, every_target_runs_at_most_once_in_each_build, ci_runs_the_ci_cases_of_a_quick_test,
        ci_runs_every_unit_test_and_all_in_both_builds,
        names_select_whole_components, a_tier_includes_the_earlier_ones, an_unknown_name_gets_suggestions,
        the_list_has_each_tier, a_case_runs_from_its_tier_on, only_selects_in_any_tier,
        an_unknown_case_gets_suggestions, a_story_runs_up_to_the_selected_case,
        a_selected_case_runs_the_cases_within_it, a_selection_of_skipped_cases_is_no_success, a_cpp_file_must_exist,
        fuzzing_runs_only_the_fuzzers, untrusted_input_is_fuzzed_for_longer)]))
