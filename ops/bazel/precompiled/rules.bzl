"""Precompiled headers, for clang and g++. docs/design/build-and-tests.md has the reasons."""

load("@bazel_tools//tools/build_defs/cc:action_names.bzl", "CPP_COMPILE_ACTION_NAME")
load("@bazel_tools//tools/cpp:toolchain_utils.bzl", "find_cpp_toolchain")
load("//ops/bazel:optimization.bzl", "select_by_level")

# The hardening options that depend on the processor, which .bazelrc cannot select.
_BRANCH_PROTECTION = select({
    "//ops/bazel/precompiled:release_aarch64": ["-mbranch-protection=standard"],
    "//ops/bazel/precompiled:release_cross_aarch64": ["-mbranch-protection=standard"],
    "//ops/bazel/precompiled:release_k8": ["-fcf-protection"],
    "//conditions:default": [],
})

# The default build omits the passes of -O1 that take GCC the longest.
_FEWER_PASSES = select({
    "//ops/bazel:release": [],
    "//ops/bazel:optimised": ["-fno-" + name for name in (
        "dse",
        "forward-propagate",
        "guess-branch-probability",
        "ipa-modref",
        "thread-jumps",
        "tree-dominator-opts",
        "tree-dse",
        "tree-loop-optimize",
        "tree-pta",
    )],
    "//conditions:default": [],
})

def _variant(name, level):
    return "%s_O%d" % (name, level)

def precompiled_copts(name, optimize):
    """The `copts` of a target that uses the header `name` of this package, including its optimization level."""
    return select_by_level(optimize, [
        ["-O%d" % level, "-include", "$(BINDIR)/ops/bazel/precompiled/%s.h" % _variant(name, level)]
        for level in range(3)
    ]) + _BRANCH_PROTECTION + _FEWER_PASSES + select({
        "//ops/bazel/precompiled:ubsan": ["-fsanitize-ignorelist=ops/bazel/precompiled/ubsan_ignorelist.txt"],
        "//conditions:default": [],
    })

def precompiled_deps(name, optimize):
    """The `deps` that belong to precompiled_copts(name, optimize)."""
    return select_by_level(optimize, [["//ops/bazel/precompiled:" + _variant(name, level)] for level in range(3)])

# Clones share the disk cache, so the file must contain no times, and only paths relative to -isysroot (.bazelrc).
_CLANG_OPTIONS = '-fpch-instantiate-templates -Xclang -fno-pch-timestamp --relocatable-pch -isysroot /proc/self/cwd'

# Lists the inputs that the compiler did not read, so that an edit to one of them does not repeat the action.
_COMMAND = """set -e
PWD=/proc/self/cwd "$@" {options} -xc++-header {header} -o {compiled} -MD -MF {unused}.d
tr ' ' '\\n' < {unused}.d | sed 's,^[.]/,,' | sort -u | comm -13 - <(sort {offered}) > {unused}
rm {unused}.d
"""

# <ostream> includes <format>, whose formatters GCC would instantiate again in every unit. libstdc++ prevents that in the same
# way, but only for C++20. base/std_format.cc has the instances for C++23.
_PRELUDE = """#include <format>
#if _GLIBCXX_RELEASE == 16 && !defined(__clang__)
namespace std::__format {
extern template _Sink_iter<char> __do_vformat_to<char, 1>(_Sink_iter<char>, string_view, format_context&);
extern template _Sink_iter<wchar_t> __do_vformat_to<wchar_t, 1>(_Sink_iter<wchar_t>, wstring_view, wformat_context&);
}
#endif
"""

def _compiler_command(ctx):
    toolchain = find_cpp_toolchain(ctx)
    features = cc_common.configure_features(ctx = ctx, cc_toolchain = toolchain)
    compiler = cc_common.get_tool_for_action(feature_configuration = features, action_name = CPP_COMPILE_ACTION_NAME)
    return [compiler] + cc_common.get_memory_inefficient_command_line(
        feature_configuration = features,
        action_name = CPP_COMPILE_ACTION_NAME,
        variables = cc_common.create_compile_variables(
            cc_toolchain = toolchain,
            feature_configuration = features,
            quote_include_directories = depset([".", ctx.bin_dir.path]),
            user_compile_flags = ctx.fragments.cpp.copts + ctx.fragments.cpp.cxxopts + ctx.attr.copts,
            use_pic = ctx.var["COMPILATION_MODE"] != "opt",
        ),
    )

def _precompiled_header_impl(ctx):
    # Given `-include NAME.h`, both compilers prefer NAME.h.gch.
    header, compiled, offered, unused = [
        ctx.actions.declare_file(ctx.label.name + suffix)
        for suffix in (".h", ".h.gch", ".offered", ".unused")
    ]
    of_deps = depset(transitive = [dep[CcInfo].compilation_context.headers for dep in ctx.attr.deps])
    ours = [file for file in of_deps.to_list() if file.owner.package != ctx.label.package]
    ctx.actions.write(header, _PRELUDE + "".join(['#include "%s"\n' % name for name in ctx.attr.headers]))
    ctx.actions.write(offered, "".join([file.path + "\n" for file in ours]))
    command = _compiler_command(ctx)
    script = _COMMAND.format(
        options = _CLANG_OPTIONS if "clang" in command[0] else "",
        header = header.path,
        compiled = compiled.path,
        offered = offered.path,
        unused = unused.path,
    )
    ctx.actions.run(
        inputs = [header, offered, ctx.file._versions] + ours,
        outputs = [compiled, unused],
        unused_inputs_list = unused,
        executable = "/bin/bash",
        arguments = ["-c", script, "precompile"] + command,
        use_default_shell_env = True,
        progress_message = "Precompiling " + header.short_path,
    )
    inputs = depset([header, compiled, ctx.file._ignorelist] + ours)
    return [CcInfo(compilation_context = cc_common.create_compilation_context(headers = inputs))]

_precompiled_header = rule(
    implementation = _precompiled_header_impl,
    attrs = {
        "headers": attr.string_list(doc = "As an #include names them."),
        "deps": attr.label_list(providers = [CcInfo], doc = "The targets of our own headers. They are not linked."),
        "copts": attr.string_list(doc = "Options and defines that all its users have, beside those of .bazelrc."),
        "_cc_toolchain": attr.label(default = "@bazel_tools//tools/cpp:current_cc_toolchain"),
        "_ignorelist": attr.label(default = ":ubsan_ignorelist.txt", allow_single_file = True),
        "_versions": attr.label(default = "@package_versions//:versions.txt", allow_single_file = True),
    },
    fragments = ["cpp"],
    toolchains = ["@bazel_tools//tools/cpp:toolchain_type"],
)

def precompiled_header(name, **kwargs):
    """A variant for each level, built on demand: both compilers refuse a header that was compiled at another."""
    for level in range(3):
        copts = ["-O%d" % level] + _BRANCH_PROTECTION + _FEWER_PASSES
        _precompiled_header(name = _variant(name, level), copts = copts, tags = ["manual"], **kwargs)
