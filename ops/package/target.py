"""The processor that programs were built for, and the tools and libraries that this machine has for it."""

import dataclasses
import pathlib
import platform

import sysroot

ELF_AARCH64 = 183


@dataclasses.dataclass(frozen=True)
class Target:
    machine: str  # As uname and RPM call it.
    root: pathlib.Path = pathlib.Path("/")  # Has its libraries, their licences and dpkg's records of them.
    runner: tuple[str, ...] = ()  # The command that runs one of its programs here.
    compiler: tuple[str, ...] = ("cc",)
    strip: str = "strip"


NATIVE = Target(platform.machine())


def of(program: pathlib.Path) -> Target:
    with open(program, "rb") as file:
        header = file.read(20)
    if NATIVE.machine == "aarch64" or header[:4] != b"\x7fELF" or header[18] != ELF_AARCH64:
        return NATIVE
    compiler = next(sysroot.ROOT.glob("clang-*"), None)
    if not compiler:
        raise FileNotFoundError(f"this machine lacks the libraries of {program}; run ops/dev build --arch arm64")
    qemu = ("qemu-aarch64", "-L", str(sysroot.ROOT), "-E", f"LD_LIBRARY_PATH=/{sysroot.GCC}/lib")
    return Target("aarch64", sysroot.ROOT, qemu, (str(compiler), "-fuse-ld=lld"), "aarch64-linux-gnu-strip")
