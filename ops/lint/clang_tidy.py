"""clang-tidy, for many sources at once.

It spends nearly all of its time on headers, which many sources share, so it reads sources in groups, each as one file.
Sources that appear to define the same name go to different groups. Those that still fail to compile are read again.

A source without findings is recorded in the cache, and is not read again until it, one of the project's headers that
it includes, or the checks change.

It needs what `ops/dev ide` makes: compile_flags.txt, and the headers that come from proto/.
"""

import concurrent.futures
import dataclasses
import functools
import hashlib
import os
import pathlib
import re
import subprocess
import tempfile
import time

from tidy import ROOT, is_test

PROGRAM = "clang-tidy-22"
NOTES = pathlib.Path(os.environ.get("XDG_CACHE_HOME", pathlib.Path.home() / ".cache")) / "holdfast-lint"
NOTE_DAYS_MAX = 30
INCLUDE = re.compile(r'^(?:#include|import) "([^"]+)"', re.M)
DIAGNOSTIC = re.compile(r"^([^\s:][^:\n]*):(\d+):\d+: ((?:warning|error): .*)$", re.M)
# The sources are formatted, so that a declaration at namespace scope begins in the first column.
DECLARATION = re.compile(r"^(?:(?:struct|class|enum|enum class) (\w+)(?= )|(?!namespace)\w[^=({\n]* (\w+)(?: =|[({[]))",
                         re.M)
NAMESPACE = re.compile(r"^namespace ([\w:]+) \{", re.M)
COMPILE_ERROR = "[clang-diagnostic-error]"
# A header that one source includes must not hide GoogleTest's namespace from the next source.
PRELUDE = """namespace testing {}
namespace holdfast::testing { using namespace ::testing; }
namespace holdfast::queue::testing { using namespace ::holdfast::testing; }
"""
# Larger groups take less time in all. A large one needs up to LARGE_GROUP_MIB of memory, a small one half of that.
SMALL_GROUP_SOURCES = 120
LARGE_GROUP_SOURCES = 300
LARGE_GROUP_MIB = 4096
# As for the compiler in .bazelrc.
ALLOCATOR = {"LD_PRELOAD": "libjemalloc.so.2", "MALLOC_CONF": "thp:always"}


@functools.cache
def includes_of(root: pathlib.Path, path: str) -> frozenset[str]:
    """The project's files that `path` includes, directly or not. A .proto file stands for its generated headers."""
    named = (re.sub(r"(\.grpc)?\.pb\.h$", ".proto", name) for name in INCLUDE.findall((root / path).read_text()))
    direct = frozenset(name for name in named if (root / name).is_file())
    return direct.union(*(includes_of(root, name) for name in direct))


@functools.cache
def names_of(root: pathlib.Path, path: str) -> frozenset[str]:
    """An estimate of the names that a file declares at namespace scope."""
    text = (root / path).read_text()
    namespace = "".join(NAMESPACE.findall(text)[:1])
    return frozenset(f"{namespace}::{''.join(name)}" for name in DECLARATION.findall(text))


@dataclasses.dataclass
class Group:
    sources: list[str] = dataclasses.field(default_factory=list)
    local: set[str] = dataclasses.field(default_factory=set)  # Names that only the sources declare.
    included: set[str] = dataclasses.field(default_factory=set)  # Names from their headers.


def grouped(root: pathlib.Path, sources: list[str], sources_max: int = SMALL_GROUP_SOURCES) -> list[list[str]]:
    """Few groups in which no file-local name appears to be declared twice."""
    groups: list[Group] = []
    for source in sources:
        included = {name for header in includes_of(root, source) for name in names_of(root, header)}
        local = names_of(root, source) - included
        for group in groups:
            if len(group.sources) < sources_max and \
                    not (local & group.local or local & group.included or included & group.local):
                break
        else:
            group = Group()
            groups.append(group)
        group.sources.append(source)
        group.local |= local
        group.included |= included
    return [group.sources for group in groups]


def run_once(root: pathlib.Path, sources: list[str], young: set[str]) -> set[str]:
    """Compile errors, and findings in young files, of the sources as one file."""
    with tempfile.TemporaryDirectory() as folder:
        unit = pathlib.Path(folder) / "unit.cc"
        unit.write_text(PRELUDE + "".join(f'#include "{source}"\n' for source in sources))
        flags = [*(root / "compile_flags.txt").read_text().split(), "-w", "-ferror-limit=0", "-fno-spell-checking"]
        run = subprocess.run([PROGRAM, "--quiet", "--config-file=.clang-tidy", str(unit), "--", *flags], cwd=root,
                             env={**ALLOCATOR, **os.environ}, check=False, capture_output=True, text=True)
    found = set()
    for path, line, text in DIAGNOSTIC.findall(run.stdout):
        path = os.path.relpath(root / path, root)
        if path in young or COMPILE_ERROR in text:
            found.add(f"{path}:{line}: {text}")
    if run.returncode != 0 and not found:
        found.add(f"unit.cc:1: clang-tidy ended with {run.returncode}: {run.stderr.strip()[-500:]} {COMPILE_ERROR}")
    return found


def file_of(finding: str) -> str:
    return finding.partition(":")[0]


def affected(root: pathlib.Path, sources: list[str], findings: set[str]) -> list[str]:
    """The sources that have one of the findings, themselves or in a header. All, if no finding can be attributed."""
    files = {file_of(finding) for finding in findings}
    found = [source for source in sources if source in files or files & includes_of(root, source)]
    return found or (sources if findings else [])


def check(root: pathlib.Path, sources: list[str], young: set[str]) -> set[str]:
    """The findings in these sources and in the young headers that they include."""
    found = run_once(root, sources, young)
    errors = {finding for finding in found if COMPILE_ERROR in finding}
    if not errors or len(sources) == 1:
        return found
    again = affected(root, sources, errors)
    # A missing header ends the compilation, so that the sources after it were not read.
    if again == sources or any("file not found" in error for error in errors):
        half = len(sources) // 2
        return check(root, sources[:half], young) | check(root, sources[half:], young)
    return {finding for finding in found - errors if file_of(finding) not in again} | check(root, again, young)


def state_of(root: pathlib.Path, source: str, young: set[str]) -> str:
    """A hash of all that its findings depend on, but for the headers of Debian's packages."""
    digest = hashlib.sha256(os.path.basename(PROGRAM).encode())
    for setting in (".clang-tidy", "compile_flags.txt"):
        digest.update((root / setting).read_bytes())
    for path in (source, *sorted(includes_of(root, source))):
        digest.update(f"{path}\0{path in young}\0{(root / path).read_text()}\0".encode())
    return digest.hexdigest()


def check_all(young: set[str], prepared: bool) -> list[str]:
    """What it says about young files, sources and headers. `prepared`: `ops/dev ide` has just run."""
    if not prepared and subprocess.run(["ops/dev", "ide"], cwd=ROOT, check=False).returncode != 0:
        return ["ops/dev:1: `ops/dev ide` failed, so clang-tidy has nothing to go by"]
    notes = {path: NOTES / state_of(ROOT, path, young) for path in sorted(young) if path.endswith(".cc")}
    unread = [path for path, note in notes.items() if not note.exists()]
    NOTES.mkdir(parents=True, exist_ok=True)

    def check_group(sources: list[str]) -> set[str]:
        found = check(ROOT, sources, young)
        for source in set(sources) - set(affected(ROOT, sources, found)):
            notes[source].touch()
        return found

    jobs = int(subprocess.check_output([ROOT / "ops/container/compile-jobs"], stderr=subprocess.DEVNULL,
                                       env={**os.environ, "COMPILER_MIB": str(LARGE_GROUP_MIB)}))
    sources_max = LARGE_GROUP_SOURCES if jobs > 1 else SMALL_GROUP_SOURCES
    # Tests have other headers than the rest.
    groups = [group for tests in (False, True)
              for group in grouped(ROOT, [path for path in unread if is_test(path) == tests], sources_max)]
    with concurrent.futures.ThreadPoolExecutor(min(jobs, 2)) as pool:
        findings = set().union(*pool.map(check_group, sorted(groups, key=len, reverse=True)))
    for note in set(NOTES.iterdir()) - set(notes.values()):
        if note.stat().st_mtime < time.time() - NOTE_DAYS_MAX * 86400:
            note.unlink(missing_ok=True)
    return sorted(findings)
