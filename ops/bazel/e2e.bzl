"""The macro for tests that run real processes."""

load(":tiers.bzl", "tier_tags")

PROGRAMS = [
    "//node:holdfastd",
    "//ops/cli:holdfast",
]

def holdfast_e2e_test(name, tier = None, covers = None, heavy = False, sanitized = False, script = None, args = [], data = [], programs = PROGRAMS, timeout = "long", shard_count = None):
    """A Python script that reports its cases with ops/lib/results/cases.py. Six such tests run at a time.

    Many such tests need root, so patterns such as //... leave them out (tag `manual`).

    Args:
      name: NAME_test runs NAME.py of this package.
      tier: required; see tiers.bzl. A quick test needs no root, and only the groups `build` and `quick` of
        ops/packages.txt.
      covers: the guarantee or feature for which CI runs it. Required in the tiers `quick` and `ci`.
      heavy: it keeps a core busy, or fails on a busy machine. Two such tests run at a time.
      sanitized: its programs are built with AddressSanitizer and UBSan.
      script: another script than NAME.py, as a path from the root.
      args: arguments of the script.
      data: what it needs besides `programs`, the libraries and the Python files of its package.
      programs: the programs under test.
      timeout: Bazel's; "long" is 15 minutes.
      shard_count: so many processes share the work. The script must divide it with cases.of_this_shard().
    """
    if tier in ("quick", "ci") and not covers:
        fail("%s: say in `covers` for which guarantee or feature CI runs it" % name)
    flags = {"heavy": heavy, "sanitized": sanitized, "covers:%s" % covers: covers}
    native.sh_test(
        name = name,
        size = "medium",
        timeout = timeout,
        shard_count = shard_count,
        srcs = ["//ops/lib:run_python.sh"],
        args = [script or "%s/%s.py" % (native.package_name(), name[:-len("_test")])] + args,
        data = native.glob(["*.py"]) + programs + data + ["//tests/e2e/lib"],
        tags = ["e2e", "local", "manual"] + tier_tags(name, tier) + [tag for tag, is_set in flags.items() if is_set],
    )
