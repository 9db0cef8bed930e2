"""Listing, running and resuming the parts of `ops/dev soak`, with shell commands as parts."""

import contextlib
import io
import os
import pathlib
import sys
import tempfile
from unittest import mock

import cases
import soak
from cases import Tier, expect, expect_equal
from test_tiers import Target

PASS = "echo '2 passed, 0 failed'"


def part(name: str, script: str = PASS, counts_cases: bool = True, prepare: str = "true") -> soak.Part:
    return soak.Part(name, ["sh", "-c", script], [["sh", "-c", prepare]], counts_cases)


def call(folder: str, parts: list[soak.Part], *arguments: str, commit: str = "aaa") -> tuple[int, str]:
    """The exit code, and the output with single spaces."""
    with contextlib.redirect_stdout(io.StringIO()) as output, contextlib.redirect_stderr(output), \
            mock.patch("soak.current_commit", return_value=commit):
        code = soak.execute(parts, soak.parse(["--results", folder, *arguments]))
    return code, " ".join(output.getvalue().split())


def expect_output(got: tuple[int, str], code: int, *texts: str) -> None:
    expect(got[0] == code and all(text in got[1] for text in texts), f"expected {code} and {texts}: {got}")


def listing_runs_nothing(folder: str) -> None:
    expect_output(call(folder, [part("one")], "--list"), 0, "one not run", "sh -c")
    expect_equal(os.listdir(folder), [], "files")


def resuming_runs_what_has_not_passed(folder: str) -> None:
    parts = [part("one"), part("one more", "false"), part("last")]
    expect_output(call(folder, parts, "--only", "one"), 0, "one more not run", "1 of 3 parts")
    expect_output(call(folder, parts, "--only", "more"), 1, "one passed aaa", "one more FAILED aaa", "one-more.log")
    parts[1] = part("one more")
    expect_output(call(folder, parts, "--resume", commit="bbb"), 0,
                  "one passed aaa", "one more passed bbb", "last passed bbb", "6 passed, 0 failed")
    expect("3 of 3 parts" in pathlib.Path(folder, "results.txt").read_text(), "the page is not saved")
    expect_output(call(folder, parts, commit="ccc"), 0, "one passed ccc")
    pathlib.Path(folder, "one.json").write_text("{")
    expect_output(call(folder, parts, "--resume", commit="ddd"), 0, "one passed ddd", "last passed ccc")


def only_a_complete_success_passes(folder: str) -> None:
    for one, state in ((part("silent", "true"), "FAILED"), (part("crash", f"{PASS}; false"), "FAILED"),
                       (part("unprepared", prepare="false"), "FAILED"),
                       (part("no root", "echo '0 passed, 0 failed'"), "skipped"),
                       (part("build", "true", counts_cases=False), "passed"),
                       (part("build", "false", counts_cases=False), "FAILED")):
        expect_output(call(folder, [part("good"), one]), int(state != "passed"), f"{one.name} {state}")


def an_unknown_name_is_refused(folder: str) -> None:
    expect_output(call(folder, [part("one")], "--only", "one", "--only", "two"), 2, "no part matches 'two'")
    expect_equal(os.listdir(folder), [], "files")


def each_part_has_its_own_files(folder: str) -> None:
    parts = soak.all_parts(1, 1, [Target(f"//tests/e2e/{name}:large_test", Tier.SOAK) for name in "ab"])
    expect_equal(len({one.file(pathlib.Path(folder), "log") for one in parts}), len(parts), "log files")


def every_test_with_a_soak_case_is_a_part(_: str) -> None:
    targets = [Target("//a:large_test", Tier.SOAK), Target("//a:mixed_test", case_tiers=frozenset({Tier.SOAK})),
               Target("//a:other_test", Tier.ALL)]
    commands = [one.command[1:] for one in soak.all_parts(1, 1, targets) if one.name.startswith("a/")]
    expect_equal(commands, [["test", target.label, "--up-to", "soak"] for target in targets[:2]], "commands")


def main() -> int:
    counter = cases.from_arguments(__doc__)
    for case in (listing_runs_nothing, resuming_runs_what_has_not_passed, only_a_complete_success_passes,
                 an_unknown_name_is_refused, each_part_has_its_own_files, every_test_with_a_soak_case_is_a_part):
        with tempfile.TemporaryDirectory() as folder:
            counter.run(case.__name__.replace("_", " "), case, folder)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
