"""Macros for our C++ targets: warnings are errors on Debian 12, and the sources of a target compile as one unit.

A directory has one library (holdfast_cc_package) and one test binary (holdfast_cc_package_test). Both find their
files by glob. docs/design/build-and-tests.md has the reasons.

All macros take `optimize` (optimization.bzl). Its default is 0 for tests and their libraries, otherwise 2.

`--define per_file=node/outbound/delivery` compiles that directory file by file.
"""

load("@package_versions//:system.bzl", "DEBIAN_12")
load("//ops/bazel/precompiled:rules.bzl", "precompiled_copts", "precompiled_deps")
load(":optimization.bzl", "optimized_objects")
load(":tiers.bzl", "holdfast_script_test", "tier_tags")

_WARNINGS = [
    "-Wall",
    "-Wextra",
    # CI does not see the warnings of other compilers and libraries, so they must not stop a user's build.
    "-Werror" if DEBIAN_12 else "-Wno-error",
    # GCC takes the frame allocation of Asio's coroutines for a mismatch of new and delete.
    "-Wno-mismatched-new-delete",
    # GCC takes a source behind `#line` for a header, and warns of coroutine frames with file-local types.
    "-Wno-subobject-linkage",
]

_GTEST_MAIN = "//ops/bazel:gtest_main"

_BELOW_REPLICATION = ("node/common/", "node/config/", "node/lists/", "node/objects/")

def unity_srcs(name, srcs):
    """The `srcs` attribute of target `name`, in which all .cc files are one source.

    The sources are concatenated, not included. An included source would have to be a header of the target, and
    then every edit would change the cache key of all dependent targets.
    """
    joined = [src for src in srcs if src.endswith(".cc")]
    if len(joined) < 2:
        return srcs
    native.genrule(
        name = name + "_unity",
        srcs = joined,
        outs = [name + "_unity.cc"],
        cmd = """for src in $(SRCS); do printf '#line 1 "%s"\\n' "$$src"; cat "$$src"; done > $@""",
        visibility = ["//visibility:private"],
    )
    native.config_setting(name = name + "_per_file", define_values = {"per_file": native.package_name()})
    return select({
        ":" + name + "_per_file": srcs,
        "//conditions:default": [name + "_unity.cc"] + [src for src in srcs if src not in joined],
    })

def _precompiled_header(deps):
    """The largest header of ops/bazel/precompiled that suits a target of this package."""
    package = native.package_name() + "/"
    is_test = _GTEST_MAIN in deps
    if not package.startswith(("node/", "tests/sim/")) or package.startswith(_BELOW_REPLICATION):
        header = "asio" if "//ops/bazel:asio" in deps else "common"
    elif is_test:
        header = "node"
    elif package.startswith("node/replication/"):
        header = "common"
    else:
        header = "admin" if "//proto:admin_stubs" in deps or "//ops/bazel:grpc" in deps else "node"
    return header + ("_gtest" if is_test else "")

def _cc_target(rule, name, srcs, optimize = None, copts = [], deps = [], **kwargs):
    if optimize == None:
        optimize = 0 if rule == native.cc_test or kwargs.get("testonly") else 2
    srcs = unity_srcs(name, srcs)
    if optimize and rule != native.cc_library:
        optimized_objects(
            name = name + "_objects",
            testonly = rule == native.cc_test or kwargs.get("testonly"),
            tags = ["manual"],
            deps = deps,
        )
        srcs = srcs + select({"//ops/bazel:optimised": [name + "_objects"], "//conditions:default": []})
    header = _precompiled_header(deps)
    rule(
        name = name,
        srcs = srcs,
        copts = _WARNINGS + precompiled_copts(header, optimize) + copts,
        deps = deps + precompiled_deps(header, optimize),
        **kwargs
    )

def holdfast_cc_library(name, srcs = [], **kwargs):
    """A library of the files that it names."""
    _cc_target(native.cc_library, name, srcs, **kwargs)

def holdfast_cc_package(name, exclude = [], private = [], generated = [], **kwargs):
    """The library of a directory: all its headers and sources except tests.

    Args:
      name: usually the name of the directory.
      exclude: glob patterns of files that belong to other targets.
      private: headers that other targets may not include.
      generated: sources that a rule makes.
      **kwargs: as for holdfast_cc_library.
    """
    holdfast_cc_library(
        name = name,
        srcs = native.glob(["*.cc"], exclude = exclude + ["*_test.cc"]) + private + generated,
        hdrs = native.glob(["*.h"], exclude = exclude + private),
        **kwargs
    )

def holdfast_cc_binary(name, srcs, linkopts = [], **kwargs):
    """A position-independent program, also where that is not the compiler's default."""
    _cc_target(native.cc_binary, name, srcs, linkopts = linkopts + ["-pie"], **kwargs)

def holdfast_cc_test(name, srcs, deps = [], size = "small", tier = "ci", tags = [], **kwargs):
    """A GoogleTest binary of the files that it names. It has GoogleTest's main unless a source defines one.

    CI runs it in the default build. The tier `all` also runs it under AddressSanitizer, unless it has the tag `noasan`.
    """
    tags = tags + tier_tags(name, tier)
    _cc_target(native.cc_test, name, srcs, size = size, tags = tags, deps = deps + [_GTEST_MAIN], **kwargs)

def holdfast_cc_package_test(name, exclude = [], size = "medium", **kwargs):
    """The test binary of a directory: all its *_test.cc except those of `exclude`."""
    holdfast_cc_test(name = name, srcs = native.glob(["*_test.cc"], exclude = exclude), size = size, **kwargs)

def holdfast_cc_fuzzer(name, corpus, untrusted = False, deps = [], **kwargs):
    """A parser's fuzzer, three targets from one source.

    NAME is the libFuzzer binary, and NAME_run the test that runs it for a while (--config=fuzz; `ops/dev fuzz`).
    NAME_corpus_test gives it each input of the corpus once, in any build.
    `corpus` is a glob of seeds, all in the folder corpus/NAME of the package.
    `untrusted`: SMTP or HTTP clients choose the input. Such a target searches 2.5 times as long.
    """
    holdfast_cc_binary(
        name = name,
        linkopts = ["-fsanitize=fuzzer"],
        tags = ["fuzz", "manual"],
        testonly = True,
        deps = deps,
        **kwargs
    )
    holdfast_script_test(
        name = name + "_run",
        tier = "soak",
        size = "medium",
        srcs = ["//ops/bazel:run_fuzzer.sh"],
        args = ["$(location :" + name + ")", native.package_name() + "/corpus/" + name] +
               (["untrusted"] if untrusted else []),
        data = [":" + name] + corpus,
        tags = ["fuzz", "manual"],
    )
    _cc_target(
        native.cc_test,
        name = name + "_corpus_test",
        size = "small",
        args = [native.package_name() + "/corpus/" + name],
        data = corpus,
        # See sanitized_in_ci in ops/lib/runner/test_tiers.py.
        tags = tier_tags(name, "ci") +
               ([] if any([dep.startswith(("//node", "//ops/cli", "//queue", "//raft")) for dep in deps]) else ["parser"]),
        deps = deps + ["//ops/bazel:corpus_main"],
        **kwargs
    )
