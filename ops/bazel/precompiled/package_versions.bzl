"""The versions of the compiler and of the packages whose headers are precompiled, so that an upgrade causes a rebuild.

clang refuses a precompiled header whose sources have changed. The versions are read when Bazel's server starts.
The repository also tells whether the system is Debian 12.
"""

# GoogleTest is left out: it is installed after the first build, which would be repeated.
_PACKAGES = [
    "libabsl-dev",
    "libboost[0-9]*-dev",
    "libc6-dev",
    "libfmt-dev",
    "libgrpc++-dev",
    "libprotobuf-dev",
    "linux-libc-dev",
]

def _package_versions_impl(ctx):
    listed = ctx.execute(["dpkg-query", "--show"] + _PACKAGES).stdout.splitlines(True)

    # dpkg also lists packages that it only knows by name, without a version.
    versions = "".join([line for line in listed if not line.endswith("\t\n")])

    # GCC need not come from a package. For clang, the options name the directory of GCC's library.
    compiler = ctx.execute([ctx.os.environ.get("CC", "gcc"), "--version"]).stdout.partition("\n")[0]
    ctx.file("versions.txt", versions + compiler, executable = False)
    release = ctx.execute(["cat", "/etc/debian_version"]).stdout
    ctx.file("system.bzl", "DEBIAN_12 = %s" % release.startswith("12."), executable = False)
    ctx.file("BUILD.bazel", 'exports_files(["versions.txt"])', executable = False)

package_versions = repository_rule(implementation = _package_versions_impl, environ = ["CC"], local = True)
