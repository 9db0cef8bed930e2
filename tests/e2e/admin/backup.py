"""All machines are lost, and a new cluster goes on with what people had made: from a backup and the secrets key, by the
commands of docs/guides/backup.md.

  ops/dev run tests/e2e/admin/backup.py [--only NAME]
"""

import pathlib
import shlex
import shutil
import smtplib
import subprocess
import sys

import dkim

import cases
import certs
import dns_responder
import emails
import harness
import installed
import netns
import sink as sink_module
from cases import expect, expect_equal, wait_until
from tools import refusal

PAGE = harness.ROOT / "docs" / "guides" / "backup.md"
ACCOUNT = "apikey"
MARKER = "zebrafink-4711"  # The secret; nothing else would say this word.
SENDER = "news@shop.example"
KEY_FILE = "secrets.key"
POLICY = """# {number} {remark}
mail_name: "mail{number}.shop.example"
postmaster_address: "ops@shop.example"
outbound {{ public_addresses: "192.0.2.7" }}
routes {{ destination: "*" next_hop: "[127.0.0.1]:{port}" login {{ user: "{account}" password_secret: "provider" }} }}
"""
VERSIONS = 6  # With the one that was seeded.
# So long that they come back in several steps.
REMARK = "why it is so " * 40_000


class World:
    """What outlives the machines: the provider, DNS, what people know by heart, and what they have copied elsewhere."""

    def __init__(self, provider: sink_module.Sink, site: installed.Site):
        self.folder = site.home
        self.provider = provider
        self.site = site
        self.nodes = site.nodes
        self.password = ""
        self.record = {"name": "", "value": ""}
        self.old_id = ""

    def install(self) -> None:
        self.site.setup(*self.site.tls, "--submission")
        self.site.grow()

    @property
    def backup(self) -> pathlib.Path:
        return self.folder / "holdfast.backup"

    @property
    def key(self) -> pathlib.Path:
        return self.folder / KEY_FILE


def guided(world: World, verb: str) -> list[list[str]]:
    """The guide's commands that begin so, for our file."""
    lines = [line for line in PAGE.read_text().splitlines() if line.startswith(f"holdfast {verb} ") and ">" not in line]
    return [[str(world.backup) if word == world.backup.name else word for word in shlex.split(line)[1:]]
            for line in lines]


def holdfast(*arguments: str | pathlib.Path) -> subprocess.CompletedProcess[str]:
    """What needs no node."""
    return subprocess.run([harness.find_binary("ops/cli/holdfast"), *arguments], capture_output=True, text=True,
                          check=False)


def send(node: harness.Node, password: str, recipient: str) -> None:
    with smtplib.SMTP(node.options.address, 587, timeout=emails.SECONDS) as client:
        context = certs.client_context()
        client.starttls(context=context)
        client.login("billing", password)
        client.sendmail(SENDER, [recipient], f"From: {SENDER}\r\nTo: {recipient}\r\nSubject: Hello\r\n\r\nHi.\r\n")


def expect_end_to_end(world: World, nodes: list[harness.Node], name: str) -> None:
    """A user logs in, the message is signed, and the provider takes it after a login of ours."""
    before = world.provider.logins()["accepted"]
    for number, node in enumerate(nodes):
        send(node, world.password, f"{name}{number}@far.example")

    def arrived() -> list[bytes]:
        return [one.content for one in world.provider.records() if one.recipients[0].startswith(name)]

    wait_until(lambda: len(arrived()) == len(nodes), emails.SECONDS,
               lambda: f"{len(arrived())} of {len(nodes)} messages; {nodes[0].status().get('warnings')}")
    expect(world.provider.logins()["accepted"] > before, f"no login at the provider: {world.provider.logins()}")
    asked: set[str] = set()

    def look_up(record: bytes, timeout: int = 5) -> bytes:
        asked.add(record.decode().rstrip("."))
        return str(world.record["value"]).encode()

    for content in arrived():
        expect(dkim.verify(content, dnsfunc=look_up), f"a signature that holds: {content!r}")
    expect_equal(asked, {world.record["name"]}, "where the keys are looked up")


def people_make_something(world: World) -> None:
    world.install()
    world.site.share_loopback()
    first, second, third = world.nodes
    world.old_id = world.site.cluster.status()["cluster_id"]
    shutil.copy(first.etc / KEY_FILE, world.key)
    world.password = first.cli("user", "add", "billing", "--senders", "@shop.example").stdout.split()[-1]
    second.cli("secret", "set", "provider", input_text=MARKER + "\n")
    world.record = third.cli_json("dkim", "add", "shop.example")["key"]["records"][0]
    world.site.zone[world.record["name"]] = dns_responder.Answer(
        records=((dns_responder.TXT, world.record["value"]),))
    for number in range(2, VERSIONS + 1):
        text = POLICY.format(number=number, remark=REMARK, port=world.provider.port, account=ACCOUNT)
        first.cli("policy", "apply", "-", "--comment", f"reason {number}", input_text=text)
    first.cli("destination", "pause", "closed.example", "--for", "4h", "--reason", "they asked for it")
    wait_until(lambda: first.dkim_check("shop.example")[0]["state"] == "signing", 30,
               lambda: f"the key signs: {first.cli('dkim', 'list').stdout}", poll=0.3)
    wait_until(lambda: all(node.status()["policy_version"] == str(VERSIONS) for node in world.nodes), 10,
               "all nodes have the policy")
    expect_end_to_end(world, world.nodes, "before")


def a_backup_has_no_secret(world: World) -> str:
    node = world.nodes[2]
    make, show = guided(world, "backup")
    node.cli(*make)
    expect_equal(world.backup.stat().st_mode & 0o7777, 0o600, "mode of the file")
    expect("already exists" in refusal(node, *make), "another backup is not overwritten")
    for word in (MARKER, world.password):
        expect(word.encode() not in world.backup.read_bytes(), f"`{word}` stands in the file")
    shown = holdfast(*show).stdout
    for word in ("billing", "provider", "shop.example/", "6, 5, 4, 3, 2, 1", "destination/closed.example",
                 world.nodes[1].name):
        expect(word in shown, f"`{word}` in {shown}")
    [name] = holdfast("secret", "key", "list", "--file", world.key).stdout.split()
    expect(name in shown, f"the key {name} in {shown}")
    text = holdfast("backup", "show", world.backup, "--policy", "3").stdout
    expect(text.startswith("# 3 why"), f"the text of a version: {text[:100]}")
    return shown.splitlines()[0]


def every_night_a_file_comes_and_the_oldest_goes(world: World) -> str:
    """As the unit does it."""
    node = world.nodes[0]
    folder = world.folder / "nights"
    folder.mkdir()
    for day in (20, 21, 22):
        (folder / f"holdfast-202012{day}-030000.backup").touch()
    (folder / "notes").touch()
    node.cli("backup", "--into", str(folder), "--keep", "3")
    names = sorted(path.name for path in folder.iterdir())
    expect_equal(names[:2] + names[3:], ["holdfast-20201221-030000.backup", "holdfast-20201222-030000.backup", "notes"],
                 f"what stays of {names}")
    unreachable = holdfast("--socket", world.folder / "none", "backup", "--into", folder)
    expect_equal(unreachable.returncode, 3, f"exit code without a node, as the unit knows it: {unreachable.stderr}")
    return names[2]


def another_key_is_refused_by_name(world: World) -> str:
    world.site.lose_machines()
    world.install()
    said = refusal(world.nodes[1], "restore", str(world.backup))
    [name] = holdfast("secret", "key", "list", "--file", world.key).stdout.split()
    expect(f"needs the secrets key {name}" in said, said)
    expect("users" not in str(world.nodes[1].cli_json("user", "list").get("users") or ""), "nothing was restored")
    for node in world.nodes:
        if node is world.nodes[-1]:
            lacking = refusal(world.nodes[1], "restore", str(world.backup))
            expect(f"node 3 ({node.name}) has a different one" in lacking, lacking)
        node.cli("secret", "key", "add", world.key)
    return said


def broken_files_are_named(world: World) -> str:
    node = world.nodes[0]
    whole = world.backup.read_bytes()
    broken = world.folder / "broken"
    for content, why in ((b"", "is empty"), (whole[:-100], "is truncated: "), (whole[:-1] + b"?", "is damaged: "),
                         (b"postmaster_address: 'me'\n", "is not a Holdfast backup"),
                         (b"holdfast backup 3 x\n", "was created by a newer version of Holdfast")):
        broken.write_bytes(content)
        for verb in (("restore",), ("backup", "show")):
            said = refusal(node, *verb, str(broken))
            expect(f"{broken} {why}" in said, f"{verb}: {said}")
    return said


def a_restore_that_was_killed_is_finished(world: World) -> str:
    """The node ends as soon as another one has heard of the first part; another node goes on with the rest."""
    first, second, _ = world.nodes
    look, restore = guided(world, "restore")
    would = first.cli(*look).stdout
    # Both clusters began with the same first version.
    expect(f"version {VERSIONS}, and {VERSIONS - 2} earlier" in would and "192.0.2.7" in would, would)
    expect("verb=restore" not in second.log_text(), "a dry run changes nothing")
    command = [harness.find_binary("ops/cli/holdfast"), "--socket", str(first.socket), *restore]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as restoring:
        wait_until(lambda: "verb=restore" in second.log_text(), 30, "a first part", poll=0.001)
        first.kill()
        restoring.wait(cases.HANG_SECONDS)
    parts = second.log_text().count("verb=restore")
    said: list[subprocess.CompletedProcess[str]] = []

    def finished() -> bool:
        said.append(second.cli(*restore, check=False))
        return said[-1].returncode == 0

    # Nobody may lead for a moment.
    wait_until(finished, 30, lambda: f"the rest is restored: {said[-1].stderr}")
    first.start()
    wait_until(lambda: all(node.status()["policy_version"] == str(VERSIONS) for node in world.nodes), 20,
               "all nodes have the policy")
    again = second.cli(*restore).stdout
    expect("already present" in again, f"nothing is left to restore: {again}")
    return f"{parts} parts before the end of the node"


def all_is_as_it_was(world: World) -> str:
    node = world.nodes[2]
    history = [(int(one["version"]), one["comment"]) for one in node.cli_json("policy", "history")["versions"]]
    expect_equal(history[:-1], [(number, f"reason {number}") for number in range(VERSIONS, 1, -1)], "the history")
    expect_equal(history[-1][0], 1, "the oldest version")
    node.cli("destination", "resume", "closed.example")  # It would say if that were not paused.
    wait_until(lambda: all(one.status()["ready"] for one in world.nodes), 20, "all nodes take mail")
    expect_end_to_end(world, world.nodes, "after")
    node.cli("policy", "rollback", "3")
    expect(node.cli("policy", "show").stdout.startswith("# 3 why"), "the policy after a rollback")
    said = refusal(node, "restore", str(world.backup))
    expect(f"is not empty (policy version {VERSIONS + 1})" in said, said)
    node.cli("restore", str(world.backup), "--force")
    expect(node.cli("policy", "show").stdout.startswith(f"# {VERSIONS} why"), "the policy after another restore")
    lines = node.cli_json("audit", "list", "--verb", "restore")["lines"]
    expect(lines and all(line["detail"].startswith(f"backup of {world.old_id}, ") for line in lines), f"audit: {lines}")
    return lines[-1]["detail"]


CASES = (
    ("people make something", people_make_something),
    ("a backup has no secret", a_backup_has_no_secret),
    ("every night a file comes, and the oldest goes", every_night_a_file_comes_and_the_oldest_goes),
    ("another key is refused by name", another_key_is_refused_by_name),
    ("broken files are named", broken_files_are_named),
    ("a restore that was killed is finished", a_restore_that_was_killed_is_finished),
    ("all is as it was", all_is_as_it_was),
)


def main() -> int:
    counter = cases.from_arguments(__doc__)
    netns.require()
    with installed.Site() as site:
        site.dns.ttl = 1
        options = sink_module.SinkOptions(tls=certs.server_context(site.certificate, site.key),
                                          accounts={ACCOUNT: MARKER})
        with sink_module.Sink(options) as provider, counter.story():
            world = World(provider, site)
            for title, case in CASES:
                counter.run(title, case, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
