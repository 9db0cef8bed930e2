"""proto3 files to C++ by the system's protoc: a genrule and a library. Generated code is exempt from -Werror
and UBSan, and has no line numbers.
"""

load("//ops/bazel/precompiled:rules.bzl", "precompiled_copts", "precompiled_deps")
load(":holdfast.bzl", "unity_srcs")

_COPTS = ["-w", "-g0", "-fno-sanitize=undefined"]

def holdfast_proto(name, deps = [], grpc = False, optimize = 0, reflective = False, joined = False, visibility = None):
    """Compiles the messages of NAME.proto. `deps` are names of other targets of this macro in the package.

    With `grpc`, it also generates the stubs of its services, for holdfast_grpc_stubs to compile.
    They check the size of admin requests (proto/request_limits.h). All stubs of a program must include that header:
    they share one instance of gRPC's parsing template, and the linker keeps any one.

    optimization.bzl describes `optimize`. `reflective` messages are parsed, written and copied by the Protobuf
    library, which is several times slower than generated code, but halves the time to compile them.
    `joined` messages are compiled by the package's holdfast_joined_messages.
    """
    outs = [name + ".pb.h", name + ".pb.cc"]
    cmd = "protoc -I. --cpp_out=%s$(GENDIR) $(location %s.proto)" % ("code_size:" if reflective else "", name)

    # The option with which our own methods declare their role.
    access = ["access"] if native.package_name() == "proto" else []

    # protoc also reads what `deps` import.
    imported = access + (["errors", "problems"] if access and deps else [])
    if grpc:
        deps = deps + access
        outs += [name + ".grpc.pb.h", name + ".grpc.pb.cc"]
        options = "additional_header_includes=proto/request_limits.h:" if access else ""
        cmd += " --grpc_out=" + options + "$(GENDIR) --plugin=protoc-gen-grpc=/usr/bin/grpc_cpp_plugin"
    native.genrule(
        name = name + "_gen",
        srcs = depset([d + ".proto" for d in [name] + imported + deps]).to_list(),
        outs = outs,
        cmd = cmd,
    )

    native.cc_library(
        name = name,
        srcs = [] if joined else [name + ".pb.cc"],
        hdrs = [name + ".pb.h"],
        copts = _COPTS + precompiled_copts("common", optimize),
        tags = ["joined"] if joined else [],
        visibility = visibility,
        deps = [":" + d for d in deps] + ["//ops/bazel:protobuf"] + ([":joined_objects"] if joined else []) +
               precompiled_deps("common", optimize),
    )

def _without_headers_impl(ctx):
    return [CcInfo(linking_context = ctx.attr.library[CcInfo].linking_context)]

_without_headers = rule(implementation = _without_headers_impl, attrs = {"library": attr.label(providers = [CcInfo])})

def holdfast_joined_messages(deps):
    """Compiles all `joined` messages that the package has declared so far as one unit, without optimization.

    A program that uses one of them links all. `deps` are the other targets of holdfast_proto that they import.
    """
    names = [name for name, target in native.existing_rules().items() if "joined" in target["tags"]]

    # Each .pb.cc has two file-local tables of the same names.
    native.genrule(
        name = "joined_source",
        srcs = [name + ".pb.cc" for name in names],
        outs = ["joined.pb.cc"],
        cmd = """for src in $(SRCS); do
          sed -E "s/\\b(schemas|file_default_instances)(\\[\\]|,)/\\1_$$(basename $$src .pb.cc)\\2/g" $$src; echo
        done > $@""",
    )
    native.cc_library(
        name = "joined",
        srcs = ["joined.pb.cc"] + [name + ".pb.h" for name in names],
        copts = _COPTS + precompiled_copts("common", 0),
        deps = [":" + d for d in deps] + ["//ops/bazel:protobuf"] + precompiled_deps("common", 0),
    )

    # Otherwise every user of one message would depend on the headers of all.
    _without_headers(name = "joined_objects", library = ":joined")

def holdfast_grpc_stubs(name, protos, deps = [], optimize = 0, visibility = None):
    """Compiles the gRPC stubs of `protos`, which are targets of holdfast_proto in the package, as one unit."""
    native.cc_library(
        name = name,
        srcs = unity_srcs(name, [proto + ".grpc.pb.cc" for proto in protos]),
        hdrs = [proto + ".grpc.pb.h" for proto in protos],
        copts = _COPTS + precompiled_copts("common", optimize),
        visibility = visibility,
        deps = [":" + proto for proto in protos] + ["//ops/bazel:grpc"] + deps + precompiled_deps("common", optimize),
    )
