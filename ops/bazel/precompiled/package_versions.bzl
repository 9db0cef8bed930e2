"""The versions of the compiler and of the packages whose headers are precompiled, so that an upgrade causes a rebuild.

clang refuses a precompiled header whose sources have changed. The versions are read when Bazel's server starts.
The repository also tells whether the system is Debian 12.
"""

# GoogleTest is left out: it is installed after the first build, which would be repeated.
_PACKAGES = [
    "clang-19",
    "libabsl-dev",
    "libboost1.81-dev",
    "libboost1.83-dev",
    "libc6-dev",
    "libfmt-dev",
    "libgrpc++-dev",
    "libprotobuf-dev",
    "libstdc++6",
    "linux-libc-dev",
]

def _package_versions_impl(ctx):
    packages = _PACKAGES + ([] if ctx.which("clang-19") else ["clang-[0-9]*", "libboost[0-9]*-dev"])
    versions = ctx.execute(["dpkg-query", "--show"] + packages).stdout

    # GCC need not come from a package.
    compiler = ctx.execute([ctx.os.environ.get("CC", "gcc"), "--version"]).stdout.partition("\n")[0]
    ctx.file("versions.txt", versions + compiler, executable = False)
    release = ctx.execute(["cat", "/etc/debian_version"]).stdout
    ctx.file("system.bzl", "DEBIAN_12 = %s" % release.startswith("12."), executable = False)
    ctx.file("BUILD.bazel", 'exports_files(["versions.txt"])', executable = False)

package_versions = repository_rule(implementation = _package_versions_impl, environ = ["CC"], local = True)
