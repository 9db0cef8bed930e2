"""proto3 files to C++ by the system's protoc: a genrule and a library. Generated code is exempt from -Werror."""

load("//ops/bazel/precompiled:rules.bzl", "precompiled_copts", "precompiled_deps")
load(":holdfast.bzl", "unity_srcs")

def holdfast_proto(name, deps = [], grpc = False, admin = True, visibility = None):
    """Compiles the messages of NAME.proto. `deps` are names of other targets of this macro in the package.

    With `grpc`, it also generates the stubs of its services, for holdfast_grpc_stubs to compile.
    Those of the `admin` API check the size of requests (proto/request_limits.h).
    """
    outs = [name + ".pb.h", name + ".pb.cc"]
    cmd = "protoc -I. --cpp_out=$(GENDIR) $(location " + name + ".proto)"

    # The option with which our own methods declare their role.
    access = ["access"] if native.package_name() == "proto" else []

    # protoc also reads what `deps` import.
    imported = access + (["errors", "problems"] if access and deps else [])
    if grpc:
        deps = deps + access
        outs += [name + ".grpc.pb.h", name + ".grpc.pb.cc"]
        options = "additional_header_includes=proto/request_limits.h:" if access and admin else ""
        cmd += " --grpc_out=" + options + "$(GENDIR) --plugin=protoc-gen-grpc=/usr/bin/grpc_cpp_plugin"
    native.genrule(
        name = name + "_gen",
        srcs = depset([d + ".proto" for d in [name] + imported + deps]).to_list(),
        outs = outs,
        cmd = cmd,
    )

    # Each .pb.cc has file-local tables of the same names, so these can't be joined.
    native.cc_library(
        name = name,
        srcs = [name + ".pb.cc"],
        hdrs = [name + ".pb.h"],
        copts = ["-w"] + precompiled_copts("common"),
        visibility = visibility,
        deps = [":" + d for d in deps] + ["//ops/bazel:protobuf"] + precompiled_deps("common"),
    )

def holdfast_grpc_stubs(name, protos, deps = [], visibility = None):
    """Compiles the gRPC stubs of `protos`, which are targets of holdfast_proto in the package, as one unit."""
    native.cc_library(
        name = name,
        srcs = unity_srcs(name, [proto + ".grpc.pb.cc" for proto in protos]),
        hdrs = [proto + ".grpc.pb.h" for proto in protos],
        copts = ["-w"] + precompiled_copts("common"),
        visibility = visibility,
        deps = [":" + proto for proto in protos] + ["//ops/bazel:grpc"] + deps + precompiled_deps("common"),
    )
