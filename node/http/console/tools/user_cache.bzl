"""Tells rules where `ops/dev setup` installs npm packages. Actions have no HOME."""

def _user_cache_impl(ctx):
    path = ctx.os.environ.get("XDG_CACHE_HOME") or ctx.os.environ.get("HOME", "") + "/.cache"
    ctx.file("path.bzl", "USER_CACHE = %r" % path, executable = False)
    ctx.file("BUILD.bazel", "", executable = False)

user_cache = repository_rule(implementation = _user_cache_impl, environ = ["HOME", "XDG_CACHE_HOME"])
