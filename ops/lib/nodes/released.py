"""The programs of a release, built from this clone's own history, for tests that need the old ones.

folder = released.programs(released.PREVIOUS)  # folder / "node/holdfastd", folder / "ops/cli/holdfast"

They are built once, in 10 to 30 minutes, and kept below ${XDG_CACHE_HOME:-~/.cache}/holdfast-released. They have no web
console.
"""

import contextlib
import dataclasses
import io
import os
import pathlib
import shutil
import subprocess
import tarfile
import tempfile
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).absolute().parents[3]


@dataclasses.dataclass(frozen=True)
class Release:
    commit: str  # Empty until the version changes again: until then, the working tree is the release.
    level: int  # The highest feature level that it supports.


_PROGRAMS = ("//node:holdfastd", "//ops/cli:holdfast", "//ops/sendmail:sendmail", "//ops/sendmail:mail-keeper")
# Oldest first. Each has samples in tests/formats, but only the programs of PREVIOUS and later ones can be built.
RELEASES = {
    "0.1.0": Release("764f26c2b4070e0dc8c24818c4c8564fd94d1b7f", 1),
    "0.2.0": Release("7bf842f93a7561de7ff0372c50288abd97652aaa", 2),
    "0.3.0": Release("f8109e454884a1ce00a1f099aaa4fe9cc404b4c7", 3),
    "0.4.0": Release("fe48f5afe1a9dd64139163e7966aebf8f6edec92", 4),
    "0.5.0": Release("a841e9a444752e77ccc6a40ed6e1a80a458f9ed0", 5),
    "0.6.0": Release("00a7c8cf75c4b554f6f0db5e80272064ddabaf67", 6),
    "0.7.0": Release("1a864ed3362784143cd75b0ca63dc7e0a2ba3faa", 7),
}
# A cluster of this release can be upgraded to the working tree node by node.
PREVIOUS = [name for name, release in RELEASES.items() if release.commit][-1]


class NotThere(Exception):
    """There is no way to the release from here; the text says what to do."""


def _is_working_tree(release: str) -> bool:
    if RELEASES[release].commit:
        return False
    if f'"{release}"' not in (ROOT / "node/common/version.h").read_text():
        raise NotThere(f"the working tree is not version {release}: enter that release's commit in {__file__}")
    return True


@contextlib.contextmanager
def sources(release: str) -> Iterator[pathlib.Path]:
    """The root of the release's sources, for reading only."""
    if _is_working_tree(release):
        yield ROOT
        return
    with tempfile.TemporaryDirectory() as folder:
        _unpack(release, pathlib.Path(folder))
        yield pathlib.Path(folder)


def _unpack(release: str, folder: pathlib.Path) -> None:
    commit = RELEASES[release].commit
    run = subprocess.run(["git", "archive", "--format=tar", commit], cwd=ROOT, capture_output=True, check=False)
    if run.returncode != 0:
        raise NotThere(f"this clone lacks commit {commit[:7]}, of which {release} was made: get the whole history "
                       f"(git fetch --unshallow). Git says: {run.stderr.decode(errors='replace').strip()}")
    with tarfile.open(fileobj=io.BytesIO(run.stdout)) as archive:
        archive.extractall(folder)


def programs(release: str) -> pathlib.Path:
    """The folder that has them, as HOLDFAST_BIN wants it."""
    if _is_working_tree(release):
        return pathlib.Path(os.environ.get("HOLDFAST_BIN") or ROOT / "build/bin")
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "holdfast-released"
    place = cache / release
    if not place.is_dir():
        cache.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(prefix=f"{release}.", dir=cache) as folder:
            _build(release, pathlib.Path(folder))
            (pathlib.Path(folder) / "programs").rename(place)
    return place


def _build(release: str, folder: pathlib.Path) -> None:
    """As programs/ in `folder`. What else is there is of no use afterwards."""
    source = folder / "source"
    _unpack(release, source)
    print(f"== building release {release}: this takes up to half an hour, the first time only", flush=True)
    bazel = [os.environ.get("HOLDFAST_BAZEL", "bazel"), f"--output_base={folder}/base"]
    subprocess.run([ROOT / "ops/dev", "setup", "build"], check=True)
    jobs = int(subprocess.check_output([ROOT / "ops/container/compile-jobs"]))
    # A release's web console needs the npm packages of its own lock file, which this tree's setup does not install.
    options = ["--config=opt", "--config=gcc", f"--jobs={jobs}", "--define=console=unavailable"]
    (source / "build").mkdir()
    shutil.copy(ROOT / "build/version.bazelrc", source / "build")  # It names the compiler.
    try:
        subprocess.run([*bazel, "build", *options, *_PROGRAMS], cwd=source, check=True)
        for target in _PROGRAMS:
            program = target.removeprefix("//").replace(":", "/")
            (folder / "programs" / program).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(source / "build" / "bin" / program, folder / "programs" / program)
    finally:
        subprocess.run([*bazel, "clean", "--expunge"], cwd=source, check=False)  # It ends its server, too.
