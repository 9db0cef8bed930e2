"""Each check of ops/lint can fail, and says where."""

import pathlib
import shutil
import sys
import tempfile
from collections.abc import Callable, Iterable

import cases
import clang_tidy
import linters
import old_files
import local_names
import test_scripts
from build_files import add_dep, short_label
from cases import expect_equal
from error_texts import check_error_texts
from functions import check_functions
from python_imports import check_imports
from test_tiers import Target
from tidy import check_order, read_layers

SIGNATURE = ["// Why.", "std::map<int, Result> Maker::Make(const std::string& text,", "        int number) {"]


def long_functions(body_lines: int, allowed: list[str]) -> list[tuple[str, int]]:
    found: list[tuple[str, int]] = []
    lines = [*SIGNATURE, *["  Step();"] * body_lines, "}"]
    check_functions([("a/maker.cc", lines)], allowed, lambda path, number, text: found.append((path, number)))
    return found


def wrapped_signatures_are_measured() -> None:
    expect_equal(long_functions(58, []), [], "60 lines")
    expect_equal(long_functions(59, []), [("a/maker.cc", 2)], "61 lines")


def the_list_of_long_functions_only_shrinks() -> None:
    entries = ["# Why.", "maker.cc: Maker::Make"]
    expect_equal(long_functions(59, entries), [], "an old one")
    expect_equal(long_functions(20, entries), [("ops/lint/long_functions.txt", 2)], "one that is short now")


def old_files_may_move() -> None:
    entries = ["# Why.", "one.cc", "cli/two.cc"]
    young, problems = old_files.young_files(["new/room/one.cc", "cli/two.cc", "node/two.cc", "someone.cc"], entries)
    expect_equal((young, problems), (["node/two.cc", "someone.cc"], []), "young files")


def entries_must_mean_one_file() -> None:
    _, problems = old_files.young_files(["a/one.cc", "b/one.cc"], ["one.cc", "two.cc"])
    expect_equal([problem.split(" ")[0] for problem in problems],
                 ["ops/lint/old_files.txt:1:", "ops/lint/old_files.txt:2:"], "places of problems")


def rooms_stand_on_those_before_them() -> None:
    order = read_layers()[3]
    for path, header, findings in (
            ("node/inbound/submit/x.cc", "node/inbound/submit/x.h", 0),
            ("node/inbound/submit/x.cc", "node/inbound/quota/x.h", 0),
            ("node/inbound/submit/x.cc", "node/common/x.h", 0),
            ("node/node.cc", "node/admin/overview/x.h", 0),
            ("node/inbound/quota/x.cc", "node/inbound/submit/x.h", 1),  # Upward within a group.
            ("node/inbound/filter/x.cc", "node/outbound/limits/x.h", 1),  # Upward between groups.
            ("node/common/x.cc", "node/http/monitor/dashboard.h", 1),
            ("node/common/x.cc", "node/http/monitor/dashboard/x.h", 1),
            ("node/admin/overview/x.cc", "node/node.h", 1),
            ("ops/cli/commands/x.cc", "ops/cli/provision/x.h", 0),
            ("ops/cli/main.cc", "ops/cli/commands/x.h", 0),
            ("ops/sendmail/x.cc", "ops/cli/setup/x.h", 0),  # Only ops/cli has an order in ops.
            ("ops/cli/provision/x.cc", "ops/cli/commands/x.h", 1),
            ("ops/cli/output/x.cc", "ops/cli/core/x.h", 1),
            ("ops/cli/unlisted/x.cc", "base/x.h", 1),
            ("node/inbound/unlisted/x.cc", "base/x.h", 1),
            ("node/inbound/x.cc", "base/x.h", 1)):
        found: list[str] = []
        check_order(path, [f'#include "{header}"'], order, lambda _path, _number, text: found.append(text))
        expect_equal(len(found), findings, f"findings for {header} in {path}")


def tests_import_only_libraries() -> None:
    script = 'if __name__ == "__main__":\n    pass\n'
    tree = {"tests/e2e/a/script.py": script, "tests/e2e/a/helper.py": "", "tests/e2e/lib/shared.py": script,
            "ops/lib/tool.py": script, "ops/lib/tool_test.py": script}
    for path, text, lines in (
            ("tests/e2e/a/x.py", "import helper, shared, tool  # Without sys.path.", []),
            ("tests/e2e/a/x.py", "import sys\nsys.path.insert(0, '..')", [2]),
            ("tests/formats/x.py", "from sys import path", [1]),
            ("ops/package/x_test.py", "sys.path += ['..']", [1]),
            ("tests/e2e/a/x.py", "import script as other", [1]),
            ("tests/e2e/a/x.py", "def f():\n    from script import one, two", [2]),
            ("tests/e2e/lib/x.py", "import tool_test", [1]),
            ("tests/e2e/a/shared.py", "", [1])):
        found: list[int] = []
        check_imports({**tree, path: text}, lambda _path, number, _text: found.append(number))
        expect_equal(found, lines, f"lines with findings in {path}: {text!r}")


def places(found: Iterable[str]) -> list[str]:
    return sorted(line.split(" ")[0] for line in found)


def in_a_tree(files: dict[str, str], check: Callable[[pathlib.Path], Iterable[str]]) -> Iterable[str]:
    """What a linter says, with the project's own settings, of files in a folder of their own."""
    with tempfile.TemporaryDirectory() as folder:
        root = pathlib.Path(folder)
        for name in (".clang-tidy", ".flake8", ".mypy.ini"):
            shutil.copyfile(linters.ROOT / name, root / name)
        (root / "compile_flags.txt").write_text("-xc++\n-std=c++23\n-iquote.\n")
        for name, text in files.items():
            (root / name).write_text(text)
        return check(root)


MOVED_FROM = """#include <string>
#include <utility>
inline std::size_t %s(std::string text) {
  const std::string other = std::move(text);
  return other.size() + text.size();
}
"""


def clang_tidy_sees_faults_in_young_files() -> None:
    files = {"young.h": MOVED_FROM % "Young", "old.h": MOVED_FROM % "Old",
             "source.cc": '#include "old.h"\n#include "young.h"\n' + MOVED_FROM % "Source"}
    found = in_a_tree(files, lambda root: clang_tidy.check(root, ["source.cc"], {"source.cc", "young.h"}))
    expect_equal(places(found), ["source.cc:7:", "young.h:5:"], "\n".join(found))


def clang_tidy_reads_sources_together_that_use_a_name_twice() -> None:
    files = {f"{name}.cc": MOVED_FROM % function for name, function in
             (("a", "Same"), ("b", "Other"), ("c", "Same"))}
    found = in_a_tree(files, lambda root: clang_tidy.check(root, sorted(files), set(files)))
    expect_equal(places(found), ["a.cc:5:", "b.cc:5:", "c.cc:5:"], "\n".join(found))


def sources_with_the_same_local_name_are_grouped_apart() -> None:
    files = {"a.cc": "constexpr int kSize = 1;\n", "b.cc": '#include "b.h"\nint Count() { return 1; }\n',
             "b.h": "int Count();\n", "c.cc": "constexpr int kSize = 2;\n", "d.cc": "struct Count {};\n"}
    groups = in_a_tree(files, lambda root: map(" ".join, clang_tidy.grouped(root, ["a.cc", "b.cc", "c.cc", "d.cc"])))
    expect_equal(list(groups), ["a.cc b.cc", "c.cc d.cc"], "groups")


def clang_tidy_says_when_a_file_does_not_compile() -> None:
    files = {"a.cc": MOVED_FROM % "Good", "b.cc": '#include "missing.h"\n', "c.cc": MOVED_FROM % "Last"}
    found = in_a_tree(files, lambda root: clang_tidy.check(root, sorted(files), set(files)))
    expect_equal(places(found), ["a.cc:5:", "b.cc:1:", "c.cc:5:"], "\n".join(found))


def a_source_is_read_again_when_a_header_below_it_changes() -> None:
    files = {"source.cc": '#include "one.h"\n', "one.h": '#include "two.pb.h"\n', "two.proto": "", "other.h": ""}

    def changes(root: pathlib.Path) -> list[str]:
        states = [clang_tidy.state_of(root, "source.cc", set())]
        for name in ("other.h", "two.proto", ".clang-tidy"):
            (root / name).write_text("changed")
            states.append(clang_tidy.state_of(root, "source.cc", set()))
        return states

    states = list(in_a_tree(files, changes))
    expect_equal([states.index(state) for state in states], [0, 0, 2, 3], "states")


def flake8_and_mypy_see_faults() -> None:
    files = {"tool.py": "import os\n\n\ndef size(name: str) -> int:\n    return name\n",
             "bare.py": "def size(name):\n    return 1\n"}
    for module, lines in (("flake8", ["tool.py:1:1:"]), ("mypy", ["bare.py:1:", "tool.py:5:"])):
        found = in_a_tree(files, lambda root, module=module: linters.check_python(root, module, ["bare.py", "tool.py"]))
        expect_equal(places(found), lines, "\n".join(found))


def local_names_of(files: dict[str, str]) -> list[str]:
    sources = sorted(name for name in files if name.endswith(".cc"))
    return list(in_a_tree(files, lambda root: local_names.check_unit(root, sources)))


def local(*lines: str) -> str:
    return "\n".join(["namespace {", *lines, "}  // namespace", ""])


def file_local_names_are_unique_in_a_unit() -> None:
    for one, other in (("int Size(int a) {", "std::map<int, int> Size(std::string a,"),
                       ("constexpr int kMax = 1;", "constexpr GroupId kMax{3};"),
                       ("struct Row {", "class Row final : public Base {")):
        expect_equal(places(local_names_of({"a.cc": local(one), "b.cc": local("", other)})), ["b.cc:3:"], other)
    static = {"a.cc": "static int Size(int a) {", "b.cc": local("int Size() {")}
    expect_equal(places(local_names_of(static)), ["b.cc:2:"], "a static function")
    unique = {"a.cc": local("int Size(int a) {", "int Size() {", "TEST(Suite, One) {", "  int Member();"),
              "b.cc": local("TEST(Suite, Two) {", "  int Member();", 'auto text = R"(', "int Size();", ')";')}
    expect_equal(local_names_of(unique), [], "overloads in one file, tests, members and strings")


def a_file_local_function_may_not_hide_a_shared_one() -> None:
    files = {"shared.h": "std::string Text(long number);", "a.cc": local("std::string Text(int number) {"),
             "b.cc": '#include "shared.h"\n  return Text(1);'}
    expect_equal(places(local_names_of(files)), ["a.cc:1:"], "a call that would reach the local function")
    files["b.cc"] = '#include "shared.h"\n  return row.Text(1);'
    expect_equal(local_names_of(files), [], "a method of that name")


RULES = """holdfast_cc_library(
    name = "one",
    hdrs = ["one.h"],
)

holdfast_cc_library(
    name = "two",
    deps = [
        ":one",
        "//base:text",
    ],
)
"""


def missing_dependencies_are_written_in_order() -> None:
    text = add_dep(RULES, "one", "//base:status")
    text = add_dep(text, "one", ":zero")
    for dep in ("//base", "//base:status", "//node/outbound/limits:place", "//base/inner:place", ":three"):
        text = add_dep(text, "two", dep)
    lists = [part.split("]")[0].split() for part in text.split("deps = [")[1:]]
    expect_equal(lists[0], ['":zero",', '"//base:status",'], "a list that wasn't there")
    expect_equal([label.strip('",') for label in lists[1]],
                 [":one", ":three", "//base", "//base:status", "//base:text", "//base/inner:place",
                  "//node/outbound/limits:place"], "a sorted list")
    expect_equal(add_dep(RULES, "three", ":one"), None, "no such rule")


def labels_are_short() -> None:
    labels = ("//raft/core:log", "//raft/core:core", "//base:base", "//base:text")
    expect_equal([short_label(label, "raft/core") for label in labels], [":log", ":core", "//base", "//base:text"],
                 "labels")


def only_hints_for_the_cli_name_commands() -> None:
    source = """return WithOverride(absl::AbortedError("in use :)"), "force", "; use --force");
                return AtField("to", MakeStatus(code, "{} (in use); use --force", Name(')')));
                return absl::NotFoundError("see `holdfast "
                                           "user list`");
                return InvalidInput("name", "expected xn--abc or -----BEGIN");"""
    found: list[int] = []
    for path in ("node/admin/services/new_service.cc", "node/admin/services/backup_service.cc",
                 "ops/cli/commands/user.cc"):
        check_error_texts(path, source, lambda path, number, text: found.append(number))
    expect_equal(found, [2, 3], "lines")


def every_script_has_a_tier_and_only() -> None:
    script = 'cases.from_arguments(__doc__)\nif __name__ == "__main__":'
    sources = {"tests/e2e/a/declared.py": f"Tier.ALL\n{script}", "tests/e2e/a/soaked.py": script,
               "tests/e2e/a/forgotten.py": script, "tests/e2e/a/helper.py": "Tier.SOAK",
               "tests/e2e/a/private.py": 'cases.Cases(sys.argv[1])\nif __name__ == "__main__":'}
    found = test_scripts.findings(sources, {"tests/e2e/a/declared.py", "tests/e2e/a/private.py"}, "a/soaked.py")
    expect_equal([pathlib.PurePath(line.partition(":")[0]).stem for line in found], ["forgotten", "helper", "private"],
                 "scripts with findings")


def pages_name_tests_that_exist() -> None:
    targets = [Target("//node/a/b:b_test"), Target("//tests/e2e/a:c_test")]
    table = "| `ops/dev test ...` | covers |\n| --- | --- |\n| `a/c gone` | text |\n"
    for text, count in (("`ops/dev test a`", 0), ("`ops/dev test a/c --only x`", 1), (f"`ops/dev test a`\n{table}", 1)):
        expect_equal(len(list(test_scripts.page_findings("node/a/README.md", text, targets))), count, text)


def main() -> int:
    counter = cases.from_arguments(__doc__)
    for function in (wrapped_signatures_are_measured, the_list_of_long_functions_only_shrinks, old_files_may_move,
                     entries_must_mean_one_file, rooms_stand_on_those_before_them,
                     clang_tidy_sees_faults_in_young_files,
                     clang_tidy_reads_sources_together_that_use_a_name_twice,
                     sources_with_the_same_local_name_are_grouped_apart,
                     clang_tidy_says_when_a_file_does_not_compile,
                     a_source_is_read_again_when_a_header_below_it_changes, flake8_and_mypy_see_faults,
                     file_local_names_are_unique_in_a_unit, a_file_local_function_may_not_hide_a_shared_one,
                     missing_dependencies_are_written_in_order, labels_are_short,
                     tests_import_only_libraries, only_hints_for_the_cli_name_commands,
                     every_script_has_a_tier_and_only, pages_name_tests_that_exist):
        counter.run(function.__name__.replace("_", " "), function)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
