"""`--at-once`: runs a benchmark in two processes, one with this tree's programs and one with the last release's.

The speed of a shared machine varies too much to compare CPU time between alternating runs. The two processes start each
measurement together, so both builds meet the same conditions. Their rates mean little.
"""

import json
import os
import socket
import subprocess
import sys
import tempfile
from typing import Any

import cases

TREE = "tree"
RELEASE = "release"
# In the environment, because a benchmark may restart itself in a network namespace.
_SIDE = "HOLDFAST_BENCH_SIDE"
_SOCKET = "HOLDFAST_BENCH_SOCKET"
_VALUE_BYTES_MAX = 1 << 20


def side() -> str:
    """TREE or RELEASE in a process of a pair, otherwise empty."""
    return os.environ.get(_SIDE, "")


def exchange(value: Any = None) -> Any:
    """Waits until the other process calls this too, and returns its value. Without a pair it returns None at once."""
    if not side():
        return None
    try:
        os.write(int(os.environ[_SOCKET]), json.dumps(value).encode())
        return json.loads(os.read(int(os.environ[_SOCKET]), _VALUE_BYTES_MAX))
    except (OSError, ValueError) as error:
        raise cases.CaseFailed("the benchmark of the other build has ended") from error


def run(arguments: list[str]) -> int:
    """Runs `python3 ARGUMENTS` twice. The release's output follows the tree's."""
    with tempfile.TemporaryFile("w+") as later:
        processes = []
        for name, output, end in zip((TREE, RELEASE), (None, later), socket.socketpair(type=socket.SOCK_SEQPACKET)):
            with end:
                processes.append(subprocess.Popen([sys.executable, *arguments], stdout=output, pass_fds=[end.fileno()],
                                                  env={**os.environ, _SIDE: name, _SOCKET: str(end.fileno())}))
        codes = [process.wait() for process in processes]
        later.seek(0)
        print(f"\n{later.read()}", end="")
    return int(any(codes))
