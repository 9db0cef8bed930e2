"""Runs a command under the address filter of a systemd unit, as systemd's RestrictAddressFamilies= has it.

  address_filter.py UNIT COMMAND [ARGUMENT...]

socket() fails with EAFNOSUPPORT for every family that the unit does not name. libseccomp does it, which Debian's apt
needs, so it is there.
"""

import ctypes
import errno
import os
import pathlib
import socket
import sys

ALLOW = 0x7FFF0000
FAIL_WITH = 0x00050000
EQUAL, GREATER = 4, 6


class Comparison(ctypes.Structure):
    """struct scmp_arg_cmp: argument `number` OPERATION `value`."""

    _fields_ = [("number", ctypes.c_uint), ("operation", ctypes.c_int), ("value", ctypes.c_uint64),
                ("second_value", ctypes.c_uint64)]


def families_of(unit: str) -> set[int]:
    """The numbers of the address families that the unit permits."""
    key = "RestrictAddressFamilies="
    lines = [line for line in pathlib.Path(unit).read_text(encoding="utf-8").splitlines() if line.startswith(key)]
    if len(lines) != 1:
        raise SystemExit(f"{unit}: {len(lines)} lines with {key}")
    return {int(getattr(socket, name)) for name in lines[0].removeprefix(key).split()}


def restrict(families: set[int]) -> None:
    """For this process and all that it becomes."""
    library = ctypes.CDLL("libseccomp.so.2")
    library.seccomp_init.restype = ctypes.c_void_p
    context = ctypes.c_void_p(library.seccomp_init(ctypes.c_uint32(ALLOW)))
    call = library.seccomp_syscall_resolve_name(b"socket")
    rules = [(EQUAL, family) for family in range(max(families)) if family not in families]
    for operation, family in [*rules, (GREATER, max(families))]:
        comparison = Comparison(0, operation, family, 0)
        failed = library.seccomp_rule_add_array(context, ctypes.c_uint32(FAIL_WITH | errno.EAFNOSUPPORT), call, 1,
                                                ctypes.byref(comparison))
        if failed:
            raise OSError(-failed, os.strerror(-failed))
    failed = library.seccomp_load(context)
    if failed:
        raise OSError(-failed, os.strerror(-failed))


if __name__ == "__main__":
    restrict(families_of(sys.argv[1]))
    os.execvp(sys.argv[2], sys.argv[2:])
