"""What nodes of two builds say to each other while a cluster is upgraded, without the older build at hand.

Both ways: today's build understands what nodes of each release said, and makes the same rows of their log, byte for
byte. And what today's nodes say while the cluster is at the minimum feature level has no field, value or kind of
message that the previous release does not know: at such a command it would end. `ops/dev soak roll` does the same with
real nodes.

  ops/dev run tests/formats/wire.py [--only NAME]

sample_release.py makes the recording of a release, with its own programs: RELEASE-wire.tar.xz has what was said
(recorder.py), the rows' checksums afterwards, and the messages that the release knows, as protoc describes them.
"""

import contextlib
import pathlib
import subprocess
import sys
import tarfile
import tempfile

import cases
import harness
import released
import sample
import upgrades
from wire_sample import PARTS, record

# Each recording must have them.
COMMANDS = {"enqueue", "chunk", "intents", "outcomes", "warn", "hold", "release", "remove", "retry", "bounce",
            "reroute", "confirm", "set_policy", "add_node", "remove_node"}
COMMANDS_OF_LEVEL_2 = {"raise_feature_level", "raise_state_version", "set_records", "audit"}
COMMANDS_OF_LEVEL_3 = {"change_tables", "mailing", "feedback", "acknowledge_suppressions", "webhook_cursor"}
COMMANDS_OF_LEVEL_4 = {"kept_copies"}
COMMANDS_OF_LEVEL_5 = {"rebuild_node"}
# Fields of calls that an older node reads past, and why that is no harm.
READ_PAST = {
    "holdfast.peer_call.Request: field 360": "a fresh heartbeat: an older node refuses it, and its last one counts",
    "holdfast.peer_call.Answer: field 360": "the answer, to those who asked",
    "holdfast.peer_call.Fitness: field 42": "it only explains `recovering`, by which an older node acts",
}


def check(folder, level):
    """What the release of `protos` does not know of the recording; that today's build does is made sure of."""
    run = subprocess.run([harness.find_binary("tests/formats/wire_check"), *(str(folder / part) for part in PARTS)],
                         capture_output=True, text=True, check=False)
    cases.expect_equal((run.returncode, run.stderr), (0, ""), "exit code and complaints of wire_check")
    lines = [line.split(" ", 1) for line in run.stdout.splitlines()]
    heard = {text for kind, text in lines if kind == "command"}
    wanted = set().union(*(COMMANDS, COMMANDS_OF_LEVEL_2, COMMANDS_OF_LEVEL_3, COMMANDS_OF_LEVEL_4,
                           COMMANDS_OF_LEVEL_5)[:level])
    cases.expect(heard >= wanted, f"the recording lacks {wanted - heard}")
    return [text for kind, text in lines if kind == "unknown"]


@contextlib.contextmanager
def unpacked(path):
    with tempfile.TemporaryDirectory() as name:
        with tarfile.open(path) as archive:
            archive.extractall(name)
        yield pathlib.Path(name)


def a_release_is_understood(path, level):
    with unpacked(path) as folder:
        cases.expect_equal(check(folder, level), [], "what the release does not know of its own messages")


def nothing_new_is_said(path, level):
    with unpacked(path) as folder:
        equal = record(folder, level, upgrades.start_upgraded)
        unknown = [text for text in check(folder, level) if text not in READ_PAST]
        cases.expect_equal(unknown, [], "what an older node would not know")
        return f"equal replicas: {equal}"


def main():
    counter = cases.from_arguments(__doc__)
    sample.enter_network()
    for name, release in released.RELEASES.items():
        path = sample.FOLDER / f"{name}-wire.tar.xz"
        counter.run(f"what {name} says is understood, and gives its rows", a_release_is_understood, path, release.level)
        if name == released.PREVIOUS:
            counter.run(f"today's nodes say nothing that {name} does not know", nothing_new_is_said, path,
                        release.level)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
