"""Puts samples of CPU time into the parts of a node's work that a developer can change. Pure.

A sample belongs to the innermost of its functions that a line of PARTS knows. What is below that (copying, page
faults) belongs to whoever asked for it; so does RocksDB, which is told apart by what of ours called it. What no line
knows is `other`. unknown() names its functions, which want a line.
"""

import collections
import functools
import re
import sys
from collections.abc import Iterable, Iterator
from typing import NamedTuple

import cpu

OTHER = "other"

# (part, what a function's name looks like). Names have no arguments; libraries follow in brackets.
PARTS = tuple((part, re.compile(pattern)) for part, pattern in (
    ("fsync", r"^(__x64_sys_|__arm64_sys_|do_|vfs_)?(fsync|fdatasync|sync_file_range)|^vfs_fsync"),
    ("thread hand-overs", r"futex|eventfd|pthread_cond|lll_lock|condition_variable|CondVar|^holdfast::ThreadContext"),
    ("sockets", r"^(sock_|tcp_|inet_|unix_|__sys_(send|recv)|do_epoll|ep_|__x64_sys_epoll)|^(send|recv|epoll_)"
                r"|^boost::asio::detail::(epoll_|reactive_|socket_|scheduler)"),
    ("malloc", r"malloc|^(__libc_|_int_|c)?free|^(calloc|realloc|operator (new|delete)|je_|unlink_chunk|systrim)"),
    ("log lines", r"spdlog|^holdfast::(node::)?Log"),
    ("DKIM signature", r"^holdfast::smtp::DkimKey::"),
    ("DKIM hashes", r"^holdfast::smtp::(Dkim|Relaxed|SelectFields)"),
    ("TLS handshakes", r"^(SSL_(connect|accept|do_handshake|new|free)|X509_|OSSL_DECODER|ASN1_|EVP_PKEY_(derive|gen))"
                       r"|^holdfast::smtp::Tls(Session|Layer::Impl::Run)"),
    ("TLS records", r"^SSL_(read|write)|^holdfast::smtp::TlsLayer::(ReadSome|WriteAll)"),
    ("compression", r"\[liblz4"),
    ("content scans", r"^holdfast::smtp::(ContentScanner|Data(De|En)coder)"),
    ("rendering", r"^holdfast::smtp::(MessageTemplate|MessageRenderer|WriteMessage|PartWriter|AppendQuoted|Evaluator)"),
    ("DNS", r"\[libunbound|^holdfast::smtp::\w*(Resolver|Unbound)"),
    ("gRPC", r"\[lib(grpc|gpr|upb|address_sorting)|^grpc|^holdfast::(peer::Peer::|raft::(Grpc|ServedCalls|Watchdog))"),
    ("protobuf", r"^google::protobuf|\[libprotobuf"
                 r"|^holdfast::(admin|command|config|peer|peer_call|queue::rows|snapshot)::"),
    ("RocksDB: flushes", r"^rocksdb::DBImpl::(Background|BGWork)"),
    ("rows read", r"^holdfast::raft::\w*(Batch|Reader|Rows|View)::(Get|Scan|Next)|^holdfast::raft::ScanRows"),
    ("rows written", r"^holdfast::raft::(\w*Store::CommitState|\w*Batch::|WriteBack)"),
    ("log and bodies", r"^holdfast::raft::(\w*Store::|GroupCommit|Put|Drop|WriteWitness)"),
    # What is left out passes on to RocksDB, or to the disk, for any of the above.
    ("Raft", r"^holdfast::raft::(?!Watched|Engine::|WriteFile|MoveFile)"),
    ("state machine, scheduler", r"^holdfast::queue::"),
    ("replay guard", r"^holdfast::node::(\w*Replay|RecentSubmissions|Fingerprint|ConfirmBatch|SeenMessage)"),
    ("SMTP", r"^holdfast::smtp::(?!N_|Classify)"),
    ("attempts", r"^holdfast::node::(\w*Attempt|GroupDuties|Recorder|OutcomeWriter|\w*Slot|Intent|LeaderLease)"),
    ("node, rest", r"^holdfast::(?!raft::|smtp::)"),
))


class Sample(NamedTuple):
    thread: str
    functions: tuple[str, ...]  # Innermost first, each as `name [library]`.


def read_samples(text: str) -> Iterator[Sample]:
    """Of `perf script -F comm,ip,sym,dso`: a line with the thread's name, one for each function, an empty one."""
    thread, functions = "", []
    for line in text.splitlines():
        if line.startswith("\t"):
            functions.append(_function(line))
        elif line:
            thread = line.strip()
        elif thread:
            yield Sample(thread, tuple(functions))
            thread, functions = "", []
    if thread:
        yield Sample(thread, tuple(functions))


# What a std::function calls is compiled into a function that is named after both.
_HELD = re.compile(r"_Function_handler<.*?(holdfast::[\w:~]+)[^:]*(?:\([^{]*\))?(?: const)?::\{lambda")


def _function(line: str) -> str:
    found = re.match(r"\s+[0-9a-f]+ (.*) \((.*)\)$", line)
    if not found:
        return line.strip()
    name, library = found[1].replace("(anonymous namespace)::", ""), found[2].rsplit("/", 1)[-1]
    held = _HELD.search(name)
    return f"{held[1] if held else name} [{library}]"


@functools.cache
def _part_of_one(function: str) -> str | None:
    return next((part for part, pattern in PARTS if pattern.search(function)), None)


def part_of(functions: Iterable[str]) -> str:
    return next(filter(None, map(_part_of_one, functions)), OTHER)


def count(samples: Iterable[Sample]) -> dict[str, collections.Counter[str]]:
    """{thread, without its number: {part: samples}}."""
    counts: dict[str, collections.Counter[str]] = collections.defaultdict(collections.Counter)
    for sample in samples:
        counts[cpu.part_of(sample.thread)][part_of(sample.functions)] += 1
    return counts


def spread(spent: dict[str, float], counts: dict[str, collections.Counter[str]]) -> dict[str, dict[str, float]]:
    """What each thread has spent, shared out as its samples say: {part: {thread: spent}}. Without samples: OTHER."""
    parts: dict[str, dict[str, float]] = collections.defaultdict(dict)
    for thread, amount in spent.items():
        seen = counts.get(thread) or collections.Counter({OTHER: 1})
        for part, samples in seen.items():
            parts[part][thread] = amount * samples / seen.total()
    return parts


def unknown(samples: Iterable[Sample], names: int) -> list[tuple[str, int]]:
    """The functions that OTHER was sampled in most, with their number of samples."""
    inner = collections.Counter(sample.functions[0] if sample.functions else "no stack"
                                for sample in samples if part_of(sample.functions) == OTHER)
    return inner.most_common(names)


if __name__ == "__main__":
    sys.exit("this is a library; see ops/dev help")
