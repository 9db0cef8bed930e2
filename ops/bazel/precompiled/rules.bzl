"""Precompiled headers of system libraries, for g++ and clang. docs/design/build-and-tests.md has the reasons."""

load("@bazel_tools//tools/build_defs/cc:action_names.bzl", "CPP_COMPILE_ACTION_NAME")
load("@bazel_tools//tools/cpp:toolchain_utils.bzl", "find_cpp_toolchain")

def precompiled_copts(name):
    """The `copts` of a target that uses the header `name` of this package."""
    return ["-include", "$(BINDIR)/ops/bazel/precompiled/%s.h" % name] + select({
        "//ops/bazel/precompiled:ubsan": ["-fsanitize-ignorelist=ops/bazel/precompiled/ubsan_ignorelist.txt"],
        "//conditions:default": [],
    })

def precompiled_deps(name):
    """The `deps` that belong to precompiled_copts(name)."""
    return ["//ops/bazel/precompiled:" + name]

def _precompiled_header_impl(ctx):
    toolchain = find_cpp_toolchain(ctx)
    features = cc_common.configure_features(ctx = ctx, cc_toolchain = toolchain)
    compiler = cc_common.get_tool_for_action(feature_configuration = features, action_name = CPP_COMPILE_ACTION_NAME)
    flags = cc_common.get_memory_inefficient_command_line(
        feature_configuration = features,
        action_name = CPP_COMPILE_ACTION_NAME,
        variables = cc_common.create_compile_variables(
            cc_toolchain = toolchain,
            feature_configuration = features,
            user_compile_flags = ctx.fragments.cpp.copts + ctx.fragments.cpp.cxxopts + ctx.attr.copts,
            use_pic = ctx.var["COMPILATION_MODE"] != "opt",
        ),
    )

    # Given `-include NAME.h`, both compilers prefer NAME.h.gch.
    header = ctx.actions.declare_file(ctx.label.name + ".h")
    compiled = ctx.actions.declare_file(header.basename + ".gch")
    ctx.actions.write(header, "".join(["#include <%s>\n" % name for name in ctx.attr.headers]))

    command = '"$@" -xc++-header {header} -o {compiled}'
    if "clang" in compiler:
        # From standard input, because clang would record the file's absolute path, and clones share the disk cache.
        command = 'cat {header} | "$@" -fpch-instantiate-templates -Xclang -fno-pch-timestamp -xc++-header - -o {compiled}'
    ctx.actions.run_shell(
        inputs = [header, ctx.file._versions],
        outputs = [compiled],
        command = command.format(header = header.path, compiled = compiled.path),
        arguments = [compiler] + flags,
        use_default_shell_env = True,
        progress_message = "Precompiling " + header.short_path,
    )
    inputs = depset([header, compiled, ctx.file._ignorelist])
    return [CcInfo(compilation_context = cc_common.create_compilation_context(headers = inputs))]

precompiled_header = rule(
    implementation = _precompiled_header_impl,
    attrs = {
        "headers": attr.string_list(doc = "System headers, as they stand between angle brackets."),
        "copts": attr.string_list(doc = "Options and defines that all its users have, beside those of .bazelrc."),
        "_cc_toolchain": attr.label(default = "@bazel_tools//tools/cpp:current_cc_toolchain"),
        "_ignorelist": attr.label(default = ":ubsan_ignorelist.txt", allow_single_file = True),
        "_versions": attr.label(default = "@package_versions//:versions.txt", allow_single_file = True),
    },
    fragments = ["cpp"],
    toolchains = ["@bazel_tools//tools/cpp:toolchain_type"],
)
