"""Bazel's own detection of the C++ toolchain, without its module map.

For clang, that file lists every header of the system, and is an input of every compilation. Installing any
development package, such as GoogleTest after the demo, would therefore invalidate the whole cache.
"""

load("@bazel_tools//tools/cpp:cc_configure.bzl", "cc_autoconf_impl")

def _detect_cc_toolchain_impl(ctx):
    cc_autoconf_impl(ctx)
    ctx.file("module.modulemap", "", executable = False)

detect_cc_toolchain = repository_rule(
    implementation = _detect_cc_toolchain_impl,
    environ = ["CC"],
    configure = True,
)
