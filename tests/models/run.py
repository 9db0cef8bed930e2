"""`ops/dev model`: searches the models of this folder with spin, exhaustively.

The rule as it is must hold in every search of CLEAN (one case), and each mutation must be caught (one case
each). The last line is `N passed, N failed`. README.md says what the bounds mean.
"""

import concurrent.futures
import pathlib
import re
import subprocess
import sys
import tempfile
import time

import cases

FOLDER = pathlib.Path(__file__).absolute().parent

MODEL = FOLDER / "elision.pml"
TUNNEL = FOLDER / "tunnel.pml"
LEASE = FOLDER / "lease.pml"
REBUILD = FOLDER / "rebuild.pml"
SECONDS_MAX = 300  # For one search.
DEPTH_MAX = 10_000

CLEAN = (
    ("LOSSES=1", "SNAPSHOTS=1", "MAILS=1"),
    ("LOSSES=1", "DAMAGES=1", "MAILS=1"),
    ("LOSSES=1", "SLOW=1", "MAILS=1"),
    ("CRASHES=1", "SLOW=1", "MAILS=1"),
    ("SNAPSHOTS=1", "MAILS=2"),
)
MUST_HOLD = (("NOOP_SUFFICES", ("DAMAGES=1", "MAILS=1")),)
MUST_BE_CAUGHT = (
    ("MARK_IGNORED", ("DAMAGES=1", "MAILS=1")),
    ("EARLY_A", ("SLOW=1", "MAILS=1")),
    ("DAMAGED_IS_MISSING", ("DAMAGES=1", "MAILS=1")),
    ("MARK_NOT_RAISED", ("MAILS=1",)),
    ("MARK_FORGOTTEN", ("CRASHES=1", "MAILS=1")),
    ("SNAPSHOT_UNMARKED", ("SNAPSHOTS=1", "MAILS=1")),
    ("AMNESIAC_VOTES", ("LOSSES=1", "MAILS=1")),
    ("READ_BELOW_MARK", ("DAMAGES=1", "MAILS=1")),
    ("READ_AT_ONCE", ("MAILS=1",)),
)
TUNNEL_MUTATIONS = ("CONTENT_WITH_DOT", "SENT_WHEN_TAKEN", "NO_INTENT", "LOST_IS_NOT_SENT", "LATE_WRITE")
LEASE_MUTATIONS = (("SETTLE_AT_ONCE",), ("LEASE_FROM_ANSWER",), ("READ_BY_LEASE",))
FIVE_NODES = ("NODES=5", "TERMS=2")
REBUILD_CLEAN = (
    ("TERMS=4",),
    ("WRITES=1",),
    ("REMOVE=2",),
    FIVE_NODES,
    (*FIVE_NODES, "BEHIND=4", "CHANGES=1"),
)
RAFT_SAFETY = "one_leader|entry_kept"
REBUILD_MUTATIONS = (  # With the assertions that must catch each.
    (("QUORUM_CLEARED", "RAFT_ONLY", *FIVE_NODES), RAFT_SAFETY),
    (("NO_FENCE",), "fence_holds"),
    (("FENCE_NOT_SYNCED", "RAFT_ONLY"), RAFT_SAFETY),
    (("ACKS_KEPT",), "not_accused"),
    (("RENAME_WITHOUT_BEGIN",), "begun"),
    (("NO_READ_INDEX", *FIVE_NODES, "BEHIND=4", "CHANGES=1"), RAFT_SAFETY),
    (("REMOVED_ACCEPTED", "RAFT_ONLY", *FIVE_NODES, "REMOVE=2", "CHANGES=2"), RAFT_SAFETY),
    (("EARLY_REMOVAL", "EARLY_READ", "TERMS=4"), "entry_kept"),
)


def run(command, folder):
    done = subprocess.run(command, cwd=folder, check=False, capture_output=True, text=True, timeout=SECONDS_MAX)
    return done.returncode, done.stdout + done.stderr


def search(defines, model=MODEL):
    """(number of states, violated assertion or None, seconds); CaseFailed when the search is not complete."""
    flags = [f"-D{define}" for define in defines]
    large = model == MODEL or (model == REBUILD and defines in REBUILD_CLEAN)
    optimize = "-O1" if large else "-O0"  # The others take longer to compile than to search.
    start = time.monotonic()
    with tempfile.TemporaryDirectory() as folder:
        for command in (["spin", "-a", *flags, str(model)],
                        ["gcc", optimize, "-w", "-DSAFETY", "-DSFH", "-o", "pan", "pan.c"]):
            code, said = run(command, folder)
            cases.expect(code == 0, f"{' '.join(command)} ended with {code}:\n{said}")
        _, said = run(["./pan", f"-m{DEPTH_MAX}", "-w24"], folder)
    states = re.search(r"(\d+) states, stored", said)
    cases.expect(states is not None and "max search depth too small" not in said, said)
    violated = re.search(r"^pan:\d+: (.*)", said, re.M)
    cases.expect(violated is not None or "Search not completed" not in said, said)
    return int(states[1]), violated[1] if violated else None, time.monotonic() - start


def expect_clean(results, model=MODEL):
    for defines, future in results:
        states, violated, seconds = future.result()
        cases.expect(violated is None, f"{' '.join(defines)}: {violated}, after {states} states; see the trail:\n"
                     f"spin -a {' '.join('-D' + d for d in defines)} {model}; gcc -DSAFETY -o pan pan.c; ./pan; "
                     f"spin -t -p {' '.join('-D' + d for d in defines)} {model}")
        print(f"      {' '.join(defines)}: {states} states, {seconds:.1f} s", flush=True)


def expect_caught(defines, future, assertions=""):
    states, violated, _ = future.result()
    cases.expect(violated is not None, f"{' '.join(defines)}: not caught in {states} states")
    cases.expect(re.search(assertions, violated) is not None, f"{' '.join(defines)}: {violated}, not {assertions}")
    return f"{violated[:60]}, {states} states"


def main():
    counter = cases.from_arguments(__doc__)
    with concurrent.futures.ThreadPoolExecutor(max_workers=2) as pool:
        clean = [(defines, pool.submit(search, defines)) for defines in CLEAN]
        holds = [(name, (name, *rest)) for name, rest in MUST_HOLD]
        holds = [(name, [(defines, pool.submit(search, defines))]) for name, defines in holds]
        caught = [(name, (name, *rest)) for name, rest in MUST_BE_CAUGHT]
        caught = [(name, defines, pool.submit(search, defines)) for name, defines in caught]
        tunnel = [((), pool.submit(search, (), TUNNEL))]
        tunnel_caught = [(name, pool.submit(search, (name,), TUNNEL)) for name in TUNNEL_MUTATIONS]
        lease = [((), pool.submit(search, (), LEASE))]
        lease_caught = [(defines, pool.submit(search, defines, LEASE)) for defines in LEASE_MUTATIONS]
        rebuild = [(defines, pool.submit(search, defines, REBUILD)) for defines in REBUILD_CLEAN]
        votes_again = pool.submit(search, ("VOTES_AGAIN",), REBUILD)
        rebuild_caught = [(defines, pool.submit(search, defines, REBUILD), assertions)
                          for defines, assertions in REBUILD_MUTATIONS]
        counter.run("elision: no live body is missed", expect_clean, clean)
        for name, results in holds:
            counter.run(f"elision: {name} holds too", expect_clean, results)
        for name, defines, future in caught:
            counter.run(f"elision: {name} is caught", expect_caught, defines, future)
        counter.run("tunnel: only mail in doubt is repeated", expect_clean, tunnel, TUNNEL)
        for name, future in tunnel_caught:
            counter.run(f"tunnel: {name} is caught", expect_caught, (name,), future)
        counter.run("lease: no dot without an open intent, and no stale read", expect_clean, lease, LEASE)
        for defines, future in lease_caught:
            counter.run(f"lease: {defines[0]} is caught", expect_caught, defines, future)
        counter.run("rebuild: one leader in a term, and no committed entry is lost", expect_clean, rebuild, REBUILD)
        counter.run("rebuild: the node can vote again", expect_caught, ("VOTES_AGAIN",), votes_again, "never_votes")
        for defines, future, assertions in rebuild_caught:
            counter.run(f"rebuild: {defines[0]} is caught", expect_caught, defines, future, assertions)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
