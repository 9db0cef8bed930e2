"""Macros for our C++ targets: warnings are errors on Debian 12, and the sources of a target compile as one unit.

A directory has one library (holdfast_cc_package) and one test binary (holdfast_cc_package_test). Both find their
files by glob. docs/design/build-and-tests.md has the reasons.

`--define per_file=node/outbound/delivery` compiles that directory file by file.
"""

load("@package_versions//:system.bzl", "DEBIAN_12")
load("//ops/bazel/precompiled:rules.bzl", "precompiled_copts", "precompiled_deps")

_WARNINGS = [
    "-Wall",
    "-Wextra",
    # CI does not see the warnings of other compilers and libraries, so they must not stop a user's build.
    "-Werror" if DEBIAN_12 else "-Wno-error",
    # g++ 12 takes the frame allocation of Asio's coroutines for a mismatch of new and delete.
    "-Wno-mismatched-new-delete",
    # g++ 12 takes a source behind `#line` for a header, and warns of coroutine frames with file-local types.
    "-Wno-subobject-linkage",
]

_GTEST_MAIN = "//ops/bazel:gtest_main"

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

def _cc_target(rule, name, srcs, copts = None, deps = [], **kwargs):
    # A precompiled header fits only the options with which it was compiled.
    if copts == None:
        # Half of the node includes Asio through other headers, and it costs the other half little.
        has_asio = "//ops/bazel:asio" in deps or native.package_name().startswith(("node/", "tests/sim"))
        header = ("asio" if has_asio else "common") + ("_gtest" if _GTEST_MAIN in deps else "")
        copts = precompiled_copts(header) + (["-DBOOST_ASIO_NO_DEPRECATED"] if has_asio else [])
        deps = deps + precompiled_deps(header)
    rule(name = name, srcs = unity_srcs(name, srcs), copts = _WARNINGS + copts, deps = deps, **kwargs)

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

def holdfast_cc_binary(name, srcs, **kwargs):
    _cc_target(native.cc_binary, name, srcs, **kwargs)

def holdfast_cc_test(name, srcs, deps = [], size = "small", **kwargs):
    """A GoogleTest binary of the files that it names. It has GoogleTest's main unless a source defines one."""
    _cc_target(native.cc_test, name, srcs, size = size, deps = deps + [_GTEST_MAIN], **kwargs)

def holdfast_cc_package_test(name, exclude = [], size = "medium", **kwargs):
    """The test binary of a directory: all its *_test.cc except those of `exclude`."""
    holdfast_cc_test(name = name, srcs = native.glob(["*_test.cc"], exclude = exclude), size = size, **kwargs)

def holdfast_cc_fuzzer(name, corpus, deps = [], **kwargs):
    """A parser's fuzzer, three targets from one source.

    NAME is the libFuzzer binary, and NAME_run the test that runs it for a while (--config=fuzz; `ops/dev fuzz`).
    NAME_corpus_test gives it each input of the corpus once, in any build.
    `corpus` is a glob of seeds, all in the folder corpus/NAME of the package.
    """
    holdfast_cc_binary(
        name = name,
        linkopts = ["-fsanitize=fuzzer"],
        tags = ["fuzz", "manual"],
        testonly = True,
        deps = deps,
        **kwargs
    )
    native.sh_test(
        name = name + "_run",
        size = "medium",
        srcs = ["//ops/bazel:run_fuzzer.sh"],
        args = ["$(location :" + name + ")", native.package_name() + "/corpus/" + name],
        data = [":" + name] + corpus,
        tags = ["fuzz", "manual"],
    )
    _cc_target(
        native.cc_test,
        name = name + "_corpus_test",
        size = "small",
        args = [native.package_name() + "/corpus/" + name],
        data = corpus,
        deps = deps + ["//ops/bazel:corpus_main"],
        **kwargs
    )
