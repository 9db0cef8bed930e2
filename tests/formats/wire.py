"""What nodes of two builds say to each other while a cluster is upgraded, without the older build at hand.

Both ways: today's build understands what nodes of a release said, and makes the same rows of their log, byte for byte.
And what today's nodes say while the cluster is at the release's feature level has no field, value or kind of message
that the release does not know: at such a command it would end. `ops/dev soak roll` does the same with real nodes.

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
from cases import Tier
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
    "holdfast.peer_call.DidYouSee: field 8": "groups whose leader is lost: who says nothing of them is waited for",
    "holdfast.peer_call.DidYouSee: field 9": "the answer, to those who asked",
    "holdfast.peer_call.Beat: field 42": "warnings for the overview of other nodes",
    "holdfast.peer_call.Beat: field 43": "failed SMTP AUTH at providers, for the same",
    "holdfast.peer_call.Beat: field 171": "a store-only node: an older one follows `recovering`, which is set with it",
    "holdfast.peer_call.Beat: field 172": "the port of the admin API, for `cluster status` of other nodes",
    "holdfast.peer_call.Beat: field 173": "the ports for clients: a node that sends none is not inspected",
    "holdfast.peer_call.Beat: field 180": "its secrets keys, which matter only from level 4 on",
    "holdfast.peer_call.Beat: field 252": "its problems as values: an older one shows the warnings",
    "holdfast.peer_call.Fitness: field 9": "why a node cannot lead: an older one follows `recovering`",
    "holdfast.peer_call.Fitness: field 10": "broken links: the same",
    "holdfast.peer_call.Fitness: field 11": "last heartbeats: a node that sends none is not asked to forward",
    "holdfast.peer_call.MovedGroup: field 3": "retry at once: an older leader keeps the schedule",
    "holdfast.peer_call.Request: field 21": "a forwarded question: it is sent only to nodes that send Fitness field 11",
    "holdfast.peer_call.Answer: field 21": "the answer, to those who asked",
    "holdfast.peer_call.Request: field 22": "a probe: an older node refuses it as unknown, and is then not counted",
    "holdfast.peer_call.Answer: field 22": "the answer, to those who asked",
    "holdfast.peer_call.Request: field 230": "a search in rejections: an older node refuses it, and is named as silent",
    "holdfast.peer_call.Answer: field 230": "the answer, to those who asked",
    "holdfast.peer_call.Request: field 280": "why a node is out: an older one refuses it, and shows only the silence",
    "holdfast.peer_call.Request: field 281": "a rebuild: an older node refuses it, as any does below level 5",
    "holdfast.peer_call.Fitness: field 31": "a disk below its floor: an older node counts as having room",
    "holdfast.peer_call.Fitness: field 32": "bodies are refused: an older leader repeats them more often",
    "holdfast.peer_call.Fitness: field 33": "the size of the queue: without it, a full node waits for room",
    "holdfast.peer_call.Fitness: field 34": "repeated crashes: an older node returns groups to it all the same",
    "holdfast.peer_call.ShareAsk: field 9": "for how long a node has asked in vain: an older one estimates it",
    "holdfast.peer.Hello: field 9": "the process ID: an older node does not detect clones",
    "holdfast.peer.Hello: field 10": "an announced address: an older node keeps the one that it knows",
    "holdfast.peer_call.Hello: field 20": "whether that address may be adopted: the same",
    "holdfast.peer_call.Fitness: field 20": "stalled replication: an older node follows `recovering`",
    "holdfast.peer_call.Fitness: field 22": "the backoff after it: the same",
    "holdfast.peer_call.Fitness: field 30": "a damaged store, for `cluster status` of other nodes",
    "holdfast.peer_call.Propose: field 4": "the version of the caller's account: an older leader does not check it",
    "holdfast.peer_call.Member: field 5": "a stalled replica, for `cluster status` of other nodes",
    "holdfast.peer_call.Beat: field 250": "an ignored clock jump: an older node follows the quorum's clocks",
    "holdfast.peer_call.Beat: field 251": "an unconfirmed clock: the same",
    "holdfast.peer_call.Probe: field 11": "MAIL and RCPT are asked for: the answer of an older node does not count",
    "holdfast.peer_call.Probe: field 4": "only DNS is asked for: an older node connects too",
    "holdfast.peer_call.Forming: field 60": "the incarnation: if a node sends none, all take the empty one",
    "holdfast.peer_call.Hello: field 60": "the origin of a store: an older node compares only incarnations",
    "holdfast.peer_call.Request: field 300": "a comparison of logs: an older node refuses it, which proves nothing",
    "holdfast.peer_call.Answer: field 300": "the answer, to those who asked",
    "holdfast.peer_call.Request: field 310": "delivery rates: an older node refuses it, and no end is estimated",
    "holdfast.peer_call.Answer: field 310": "the answer, to those who asked",
    "holdfast.peer_call.Request: field 330": "a readiness check: an older node refuses it, and is named as not tested",
    "holdfast.peer_call.Answer: field 330": "the answer, to those who asked",
    "holdfast.peer_call.Request: field 340": "counts of rejections: an older node refuses it, and is named as missing",
    "holdfast.peer_call.Answer: field 340": "the answer, to those who asked",
    "holdfast.peer_call.Request: field 350": "a read of a directory: it is sent only from feature level 7 on",
    "holdfast.peer_call.Answer: field 350": "the answer, to those who asked",
    "holdfast.peer_call.Request: field 360": "a fresh heartbeat: an older node refuses it, and its last one counts",
    "holdfast.peer_call.Answer: field 360": "the answer, to those who asked",
    "holdfast.peer_call.Fitness: field 40": "an outdated policy: an older node follows `recovering`",
    "holdfast.peer_call.Fitness: field 41": "a recovered member: an older node hears of its removal from that member",
    "holdfast.peer_call.Beat: field 270": "leaders behind a broken link: an older node uses only those that it reaches",
    "holdfast.peer_call.Beat: field 700": "the certificate on disk: an older node does not check it",
    "holdfast.peer_call.Hello: field 70": "a removal: an older node reads the text of the refusal",
    "holdfast.peer_call.StoreOrigin: field 4": "earlier incarnations: the same",
    **{f"holdfast.peer_call.Probe: field {number}": "how far a probe got: an older node reads `reached`"
       for number in range(5, 11)},
    "holdfast.peer_call.ShareAsk: field 320": "it takes tickets: an older coordinator issues none, and shares apply",
    "holdfast.peer_call.ShareAsk: field 321": "its tickets: the same",
    "holdfast.peer_call.ShareGrant: field 320": "tickets for a rate: an older node keeps to its share",
    "holdfast.peer_call.Pace: field 7": "a sender domain: an older node has no limits by sender",
    "holdfast.peer_call.DestinationPace: field 10": "a limit in a few words: an older node shows the longer text",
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
        equal = record(folder, level, lambda cluster: upgrades.start_upgraded(cluster, level))
        unknown = [text for text in check(folder, level) if text not in READ_PAST]
        cases.expect_equal(unknown, [], "what an older node would not know")
        return f"equal replicas: {equal}"


def main():
    counter = cases.from_arguments(__doc__)
    sample.enter_network()
    for name, release in cases.of_this_shard(list(released.RELEASES.items())):
        path = sample.FOLDER / f"{name}-wire.tar.xz"
        counter.run(f"what {name} says is understood, and gives its rows", a_release_is_understood, path, release.level)
        counter.run(f"today's nodes say nothing that {name} does not know", nothing_new_is_said, path, release.level,
                    tier=Tier.CI if name == released.EARLIER[-1] else Tier.ALL)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
