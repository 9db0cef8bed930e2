# `ops/dev setup` installs all dependencies; nothing is downloaded at build time. Bazel's built-in
# WORKSPACE suffix would fetch the four repositories below, so each is declared here first.
workspace(name = "holdfast")

local_repository(
    name = "rules_cc",
    path = "ops/bazel/rules_cc",
)

local_repository(
    name = "rules_java",
    path = "/usr/share/bazel/rules/java",
)

local_repository(
    name = "rules_proto",
    path = "/usr/share/bazel/rules/proto",
)

local_repository(
    name = "remote_coverage_tools",
    path = "ops/bazel/coverage_tools",
)

load("//ops/bazel/precompiled:package_versions.bzl", "package_versions")

package_versions(name = "package_versions")

load("//node/http/console:tools/user_cache.bzl", "user_cache")

user_cache(name = "user_cache")

load("//ops/bazel:cc_toolchain.bzl", "detect_cc_toolchain")

detect_cc_toolchain(name = "local_config_cc")
