"""What lies in a sample of an older release's data: made by `make_sample.py`, judged by `past.py`.

A sample is an archive of data directories, `node1`, `node2`, ..., as `kill -9` left them, and beside it a JSON file
with what must still be there. Its policy routes all mail to a port on which nothing listens.

From feature level 2 on the archive also has the folder `files`: the secrets key and a backup, and for a single node a
bundle and a `sendmail` spool (side_files.py). All keys and passwords in it were made for the sample.
level_3.py adds the state of that level. The modules that separate_samples.py lists make samples of their own.
"""

import contextlib
import dataclasses
import json
import os
import pathlib
import struct
import subprocess
import sys
import tarfile
import tempfile
import time
import typing
import unittest.mock
from collections.abc import Iterator

import cases
import cluster
import harness
import netns
import smtp_client

FOLDER = pathlib.Path(__file__).absolute().parent

# Discard: never used by a server of today, and below what the kernel hands out.
CLOSED_PORT = 9
CLUSTER_ID = "sample"
DEFERRAL = "451 4.7.1 not now, come again"  # What the samples of all releases contain.
SIZES = (1, 3)  # Numbers of nodes: each release has a sample of each.
FILES = "files"
UNTRUSTED = "192.0.2.9"  # A source address for clients, after enter_network().


def enter_network() -> None:
    """Restarts the program in a network namespace that has only loopback."""
    if not netns.inside():
        netns.enter(sys.argv)
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    subprocess.run(["ip", "address", "add", f"{UNTRUSTED}/32", "dev", "lo"], check=True)


def message(identity: str, sender: str, recipient: str, body_bytes: int) -> bytes:
    """A large body repeats one line, so that the archives stay small."""
    line = b"This line makes the body of a sample message as large as needed.\r\n"
    return smtp_client.make_message(identity, sender, recipient, 300) + line * ((body_bytes - 300) // len(line))


class _Alone(cluster.Cluster):
    """One node, whose file knows of no cluster."""

    def _make(self, _number: int, join: bool) -> harness.Node:
        assert not join
        return self.make_node(self.options)


def make_cluster(nodes: int, options: harness.NodeOptions) -> cluster.Cluster:
    """As samples are made and read: not started."""
    return (_Alone if nodes == 1 else cluster.Cluster)(nodes, options, cluster_id=CLUSTER_ID)


@dataclasses.dataclass
class Message:
    """One that was accepted. `state` is what it was in when the nodes died."""

    identity: str
    queue_id: str
    sender: str
    # Who has not got it yet.
    recipients: list[str]
    digest: str
    state: str


@dataclasses.dataclass
class Sample:
    """The JSON file beside an archive."""

    release: str
    # Seconds since 1970 when the nodes died: a test goes back to that time.
    made: float
    nodes: int
    messages: list[Message]
    # Comments of `policy history`, the newest first.
    policies: list[str]
    # Senders whose notices of a failure were queued.
    notices_to: list[str]
    level: int = 1
    # Of credentials.USER.
    password: str = ""
    # DNS name -> TXT record, for each DKIM key.
    dkim_records: dict[str, str] = dataclasses.field(default_factory=dict)
    # Arguments of `holdfast` -> what the release answered in JSON, without empty and changing fields.
    answers: dict[str, typing.Any] = dataclasses.field(default_factory=dict)
    # The directory and the ports that the bundle names, by purpose. A test replaces them with its own.
    bundle_names: dict[str, str] = dataclasses.field(default_factory=dict)
    # The keys, ids and answers that level_3.fill() returned.
    level_3: dict[str, typing.Any] = dataclasses.field(default_factory=dict)
    # The same of make() in level_4.py to level_7.py.
    level_4: dict[str, typing.Any] = dataclasses.field(default_factory=dict)
    level_5: dict[str, typing.Any] = dataclasses.field(default_factory=dict)
    level_6: dict[str, typing.Any] = dataclasses.field(default_factory=dict)
    level_7: dict[str, typing.Any] = dataclasses.field(default_factory=dict)


def restricted(answer: typing.Any, pattern: typing.Any) -> typing.Any:
    """A JSON answer with only the fields that `pattern` has: later versions may add others."""
    if isinstance(answer, dict) and isinstance(pattern, dict):
        return {name: restricted(answer.get(name), value) for name, value in pattern.items()}
    if isinstance(answer, list) and isinstance(pattern, list) and len(answer) == len(pattern):
        return [restricted(*pair) for pair in zip(answer, pattern)]
    return answer


def expect_answers(node: harness.Node, answers: dict[str, typing.Any]) -> None:
    for question, answer in answers.items():
        cases.expect(answer, f"the release's answer to `{question}` is empty")
        given = node.cli_json(*question.split())
        if question.startswith("audit list"):
            given["lines"] = [one for one in given["lines"] if not one.get("reason", "").startswith("automatic, ")]
        cases.expect_equal(restricted(given, answer), answer, question)


def write(name: str, sample: Sample, folder: pathlib.Path) -> None:
    """`folder` has the archive's content."""
    with tarfile.open(FOLDER / f"{name}.tar.xz", "w:xz", preset=9) as archive:
        for part in sorted(folder.iterdir()):
            archive.add(part, part.name, filter=_plain)
    text = json.dumps(dataclasses.asdict(sample), indent=1, sort_keys=True)
    (FOLDER / f"{name}.json").write_text(text + "\n")


def _plain(member: tarfile.TarInfo) -> typing.Optional[tarfile.TarInfo]:
    """Without sockets, RocksDB's own log, and whoever made it."""
    place = pathlib.PurePath(member.name)
    if not (member.isfile() or member.isdir()) or place.name.startswith("LOG"):
        return None
    member.uid = member.gid = 0
    member.uname = member.gname = "root"
    return member


def read(name: str) -> Sample:
    content = json.loads((FOLDER / f"{name}.json").read_text())
    content["messages"] = [Message(**message) for message in content["messages"]]
    return Sample(**content)


def unpack(name: str, prefix: str, place: pathlib.Path) -> None:
    """The archive's folder `prefix`, such as "node1", becomes `place`."""
    with contextlib.closing(tarfile.open(FOLDER / f"{name}.tar.xz")) as archive:
        for member in archive.getmembers():
            inside = pathlib.PurePath(member.name).parts
            if inside[0] != prefix:
                continue
            member.name = str(pathlib.PurePath(place.name, *inside[1:]))
            archive.extract(member, place.parent, set_attrs=True)


@contextlib.contextmanager
def clock_at(seconds: float) -> Iterator[None]:
    """For programs that are started meanwhile it is now `seconds` since 1970, by the library of the chaos tests."""
    with tempfile.NamedTemporaryFile(prefix="holdfast-", dir="/tmp") as faults:
        faults.write(struct.pack("=qq", int((seconds - time.time()) * 1e9), 0))
        faults.flush()
        with unittest.mock.patch.dict(os.environ, LD_PRELOAD=harness.find_binary("ops/chaos/fault_shim.so"),
                                      HOLDFAST_FAULTS=faults.name):
            yield
