"""Bazel's own detection of the C++ toolchain, with a check of GCC's version, and without the module map.

For clang, that file lists every header of the system, and is an input of every compilation. Installing any
development package, such as GoogleTest after the demo, would therefore invalidate the whole cache.
"""

load("@bazel_tools//tools/cpp:cc_configure.bzl", "cc_autoconf_impl")

def _require_gcc_16(ctx, compiler):
    version = ctx.execute([compiler, "-dumpversion"]).stdout.strip().partition(".")[0]
    if not version.isdigit() or int(version) < 16:
        fail("Holdfast needs GCC 16 or later, and `%s` is not. Run `ops/dev setup build`, which finds it or says where to get it." % compiler)

def _detect_cc_toolchain_impl(ctx):
    compiler = ctx.os.environ.get("CC", "gcc")
    is_clang = ctx.os.environ.get("HOLDFAST_CLANG")
    if not is_clang:
        _require_gcc_16(ctx, compiler)
    cc_autoconf_impl(ctx)
    if is_clang:
        # clang lists the sources of a precompiled header by this absolute path, which Bazel would refuse.
        # They may be ignored, because an object depends on the precompiled header itself.
        directories = "cxx_builtin_include_directories = ["
        ctx.file("BUILD", ctx.read("BUILD").replace(directories, directories + '"/proc/self/cwd", '), executable = False)
    ctx.file("module.modulemap", "", executable = False)

detect_cc_toolchain = repository_rule(
    implementation = _detect_cc_toolchain_impl,
    environ = ["BAZEL_CXXOPTS", "CC", "HOLDFAST_CLANG"],
    configure = True,
)
