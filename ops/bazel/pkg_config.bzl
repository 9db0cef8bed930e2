"""Link options of system libraries, from pkg-config. They are read when Bazel's server starts."""

_DEPTH_MAX = 100

def _ask(ctx, question, modules):
    result = ctx.execute(["pkg-config", "--maximum-traverse-depth=2", question] + modules)
    if result.return_code != 0:
        fail("pkg-config failed; run ops/dev setup build\n" + result.stderr)
    return result.stdout.strip()

def _link_options(ctx, modules):
    """Visits each required module once. pkgconf 1.8 would follow every path, which takes seconds for Abseil."""
    for _ in range(_DEPTH_MAX):
        required = [line.split(" ")[0] for line in _ask(ctx, "--print-requires", modules).splitlines()]
        more = depset([name for name in required if name not in modules]).to_list()
        if not more:
            break
        modules = modules + more
    options = _ask(ctx, "--libs", modules).split(" ")
    return depset([option for option in options if option.startswith(("-l", "-L", "-pthread"))]).to_list()

def _pkg_config_impl(ctx):
    libs = {name: _link_options(ctx, modules) for name, modules in ctx.attr.modules.items()}
    ctx.file("libs.bzl", "LIBS = %r" % libs, executable = False)
    ctx.file("BUILD.bazel", "", executable = False)

pkg_config = repository_rule(
    implementation = _pkg_config_impl,
    attrs = {"modules": attr.string_list_dict(doc = "For each key of LIBS in libs.bzl, its pkg-config modules.")},
    environ = ["PKG_CONFIG_PATH"],
    local = True,
)
