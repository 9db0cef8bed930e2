"""What a failing disk or a power loss does to the data directory of a node."""

import collections
import contextlib
import enum
import errno
import os
import pathlib
import shutil
import stat
import struct
from collections.abc import Iterator

import cases
import chaos_world

STORE_FILES = {"table": "*.sst", "log": "*.log", "manifest": "MANIFEST-*", "blob": "*.blob"}
FIRST_BLOCK_BYTES_MIN = 16  # Of a table.
# What local and network file systems report. ENOENT is left out, because it means that a file is lost.
ERRORS = (errno.EIO, errno.ENOSPC, errno.EDQUOT, errno.EROFS, errno.EACCES, errno.ESTALE, errno.ETIMEDOUT,
          errno.ENOTCONN, errno.EUCLEAN, errno.ENOMEM, errno.ENFILE)


class SyncMode(enum.IntEnum):
    """As in fault_shim.cc."""

    NORMAL = 0
    RECORDED = 1
    IGNORED = 2


class SyncEvent(enum.IntEnum):
    """As in fault_shim.cc."""

    SYNCED = 0
    FAILED = 1
    TRUNCATED = 2


class Operation(enum.IntFlag):
    """As in fault_shim.cc."""

    OPEN = 1
    CREATE = 2
    READ = 4
    WRITE = 8
    SYNC = 16
    RENAME = 32
    DELETE = 64
    STAT = 128
    LIST = 256
    CHANGE = CREATE | WRITE | SYNC | RENAME | DELETE
    ALL = CHANGE | OPEN | READ | STAT | LIST


def copy(source: pathlib.Path, target: pathlib.Path) -> None:
    shutil.copytree(source, target, ignore=shutil.ignore_patterns("*.sock"), dirs_exist_ok=True)


def fill(filler: pathlib.Path, free_bytes: int = 0) -> None:
    """Writes that file until its file system has only `free_bytes` left."""
    with contextlib.suppress(OSError), open(filler, "wb", buffering=0) as file:
        while (excess := shutil.disk_usage(filler).free - free_bytes) > 0:
            file.write(bytes(min(excess, 1 << 20)))


def wipe(data: pathlib.Path) -> None:
    """Keeps the directory, which may be a mount point."""
    for path in data.iterdir():
        if path.is_dir():
            shutil.rmtree(path)
        else:
            path.unlink()


def damage(data: pathlib.Path, kind: str, fraction: float) -> list[str]:
    """Flips a bit in each file of a kind in STORE_FILES, because any single one may be obsolete. Returns their names.

    It avoids the later blocks of a table, which may not be read before the next scrub, and the end of a log, where
    damage looks like an interrupted write."""
    paths = sorted(path for path in (data / "store").glob(STORE_FILES[kind]) if path.stat().st_size)
    cases.expect(paths, f"the store has no {kind}")
    for path in paths:
        offset = int(fraction * (FIRST_BLOCK_BYTES_MIN if kind == "table" else path.stat().st_size / 2))
        with open(path, "r+b") as file:
            os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, offset)[0] ^ (1 << offset % 8)]), offset)
    return [path.name for path in paths]


class WriteCache:
    """From its creation on, bytes that a process with fault_shim.so appends to a file are durable only after a sync.

    As in Linux, the bytes of a failed sync stay readable, but no later sync writes them.

    It errs towards keeping data: renames, deletions and overwrites are always durable, and a file that reuses an inode
    inherits its synced length."""

    def __init__(self, data: pathlib.Path, faults: chaos_world.Faults, mode: SyncMode):
        self._data, self._faults = data, faults
        self._syncs = pathlib.Path(f"{faults.path}.syncs")
        self._syncs.write_bytes(b"")
        faults.set_sync_mode(mode)
        # Twice, because one pass may miss a file that is being renamed.
        self._initial = [(facts.st_ino, facts.st_size, SyncEvent.SYNCED)
                         for _ in range(2) for _, facts in self._files()]

    def _files(self) -> Iterator[tuple[pathlib.Path, os.stat_result]]:
        for folder, _, names in os.walk(self._data):
            for path in (pathlib.Path(folder, name) for name in names):
                with contextlib.suppress(FileNotFoundError):
                    if stat.S_ISREG((facts := path.lstat()).st_mode):
                        yield path, facts

    def discard(self) -> int:
        """After the end of the process. Returns the number of lost bytes."""
        self._faults.set_sync_mode(SyncMode.NORMAL)
        durable: dict[int, int] = collections.defaultdict(int)
        holes: dict[int, list[range]] = collections.defaultdict(list)
        for inode, length, event in (*self._initial, *struct.iter_unpack("QQQ", self._syncs.read_bytes())):
            if event == SyncEvent.SYNCED:
                durable[inode] = max(durable[inode], length)
            elif event == SyncEvent.FAILED:
                holes[inode].append(range(durable[inode], length))
            else:
                holes[inode].clear()
        lost = 0
        for path, facts in self._files():
            if path.suffix == ".notes":  # Memory-mapped, and never synced.
                path.write_bytes(bytes(facts.st_size))
            elif facts.st_size > durable[facts.st_ino]:
                lost += facts.st_size - durable[facts.st_ino]
                os.truncate(path, durable[facts.st_ino])
            for hole in holes[facts.st_ino]:
                if hole.stop <= path.stat().st_size:
                    with open(path, "r+b") as file:
                        lost += os.pwrite(file.fileno(), bytes(len(hole)), hole.start)
        return lost
