"""The `optimize` attribute of our C++ and Protobuf macros.

| `optimize` | For                                                       | Default      | --config=release |
| 2          | code that each message or row of a list passes through    | -O1          | -O2              |
| 1          | code that each message touches briefly; simulations       | -O1          | -O1              |
| 0          | startup, ticks, commands, optional features; tests        | -O0          | -O1              |

--config=fuzz has -O1 for the levels 1 and 2 in `base` and `smtp`, where most inputs of untrusted clients are parsed.
Other configurations, such as the sanitizers, optimize nothing.
"""

def select_by_level(optimize, values):
    """Selects values[N] if a target with this `optimize` is compiled with -ON."""
    parses_mail = native.package_name().split("/")[0] in ("base", "smtp")
    return select({
        "//ops/bazel:fuzz": values[min(optimize, 1) if parses_mail else 0],
        "//ops/bazel:release": values[max(optimize, 1)],
        "//ops/bazel:optimised": values[min(optimize, 1)],
        "//conditions:default": values[0],
    })

_ObjectsInfo = provider(fields = ["O1", "O2"])

def _objects_aspect_impl(target, ctx):
    attrs = ctx.rule.attr
    is_library = ctx.rule.kind == "cc_library"
    deps = [dep[_ObjectsInfo] for dep in attrs.deps] if is_library else []
    objects = {}
    for level in ("O1", "O2"):
        has_level = is_library and not attrs.alwayslink and "-" + level in attrs.copts
        own = [target[OutputGroupInfo].compilation_outputs] if has_level else []
        objects[level] = depset(transitive = own + [getattr(dep, level) for dep in deps])
    return [_ObjectsInfo(**objects)]

_objects_aspect = aspect(implementation = _objects_aspect_impl, attr_aspects = ["deps"])

def _optimized_objects_impl(ctx):
    objects = [getattr(dep[_ObjectsInfo], level) for level in ("O2", "O1") for dep in ctx.attr.deps]
    return [DefaultInfo(files = depset(transitive = objects))]

optimized_objects = rule(
    doc = """The optimized object files of `deps` and of their dependencies, for the `srcs` of a program.

    The linker keeps the first copy of each template instance and inline function. In Bazel's own order, that is
    the unoptimized copy of the code that starts the program, and optimized code would call it too.
    """,
    implementation = _optimized_objects_impl,
    attrs = {"deps": attr.label_list(aspects = [_objects_aspect])},
)
