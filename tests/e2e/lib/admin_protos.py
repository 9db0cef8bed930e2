"""The admin API as Python modules, which protoc generates from proto/."""

import importlib
import shutil
import subprocess
import sys
import types

import harness


def generate(folder):
    """Returns (module name, method descriptor) of all methods. Afterwards `proto.NAME_pb2` can be imported."""
    sources = [path for path in harness.ROOT.glob("proto/*.proto") if "\npackage holdfast.admin;" in path.read_text()]
    subprocess.run(["protoc", f"--python_out={folder}", f"--grpc_out={folder}",
                    f"--plugin=protoc-gen-grpc={shutil.which('grpc_python_plugin')}", "proto/health.proto",
                    *(f"proto/{path.name}" for path in sources)], cwd=harness.ROOT, check=True)
    sys.modules["proto"] = package = types.ModuleType("proto")
    package.__path__ = [str(folder / "proto")]
    return [(path.stem, method) for path in sorted(sources)
            for service in importlib.import_module(f"proto.{path.stem}_pb2").DESCRIPTOR.services_by_name.values()
            for method in service.methods]


def role_of(method):
    """Such as "VIEWER"."""
    access = importlib.import_module("proto.access_pb2")
    return access.AccessRole.Name(method.GetOptions().Extensions[access.role])
