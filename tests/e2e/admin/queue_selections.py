"""A queue command changes exactly the mail that it names: every command with every selector, on messages that have
several recipients and a schedule. A dry run counts the same.

  ops/dev run tests/e2e/admin/queue_selections.py [--only NAME]
"""

import datetime
import json
import sys

import bulk_world
import cases
import sink as sink_module
import upgrades
from cases import Tier, expect, expect_equal, wait_until

SECONDS = 60
ANN, BOB, EVE = "ann@gone.example", "bob@gone.example", "eve@mail.far.example"
# The last one has another sender and client, and no user.
MESSAGES = {"shared": [ANN, BOB, EVE], "single": [ANN], "scheduled": [ANN, BOB, EVE], "foreign": [EVE]}
OWN = ("shared", "single", "scheduled")
COMMANDS = ("hold", "release", "retry", "flush", "reroute", "bounce", "remove")
# The options, and the messages and addresses that they select. "ID" stands for the ids of the messages.
SELECTORS = (
    ("ID", ("shared", "scheduled"), (ANN, BOB, EVE)),
    ("--all", MESSAGES, (ANN, BOB, EVE)),
    ("--destination gone.example", MESSAGES, (ANN, BOB)),
    ("--destination .far.example", MESSAGES, (EVE,)),
    (f"--recipient {ANN}", MESSAGES, (ANN,)),
    ("--recipient @gone.example", MESSAGES, (ANN, BOB)),
    ("--next-hop 127.0.0.2", MESSAGES, (EVE,)),
    (f"--sender {bulk_world.SENDER}", OWN, (ANN, BOB, EVE)),
    (f"--user {bulk_world.USER}", OWN, (ANN, BOB, EVE)),
    (f"--client {bulk_world.TRUSTED}", ("foreign",), (EVE,)),
    ("--newer-than 1h", MESSAGES, (ANN, BOB, EVE)),
    ("--older-than 1h", (), ()),
    ("--quarantined", (), ()),
    ("--state STATE", MESSAGES, (ANN, BOB, EVE)),
    (f"--user {bulk_world.USER} --destination .far.example", OWN, (EVE,)),
    (f"--destination .far.example --recipient {ANN}", (), ()),
)
LEVEL_7_SELECTORS = 7  # The others select whole messages at any level, or combine these.


class World(bulk_world.World):
    def __init__(self, program=upgrades.TODAY, **options):
        super().__init__(retry_waits=("1h",), expiry="5d", **options)
        self.program = program

    def add_api(self, node):
        node.program = self.program
        super().add_api(node)

    def post(self, to, **more):
        answer = self.request("POST", "/v1/messages",
                              {"from": bulk_world.SENDER, "to": to, "subject": "s", "text": "t", **more})
        expect_equal(answer.status, 202, "the status")
        return answer.json()["id"]

    def queue(self, *arguments):
        """Returns the exit code and the response."""
        run = self.node.cli("--output", "json", "queue", *arguments, "--reason", "a test", check=False)
        expect(run.stdout, f"{run}")
        return run.returncode, json.loads(run.stdout)

    def pending(self, queue_id):
        """The message's pending recipients by address."""
        run = self.node.cli("--output", "json", "queue", "show", queue_id, check=False)
        expect(run.returncode == 0 or "no message" in run.stderr, f"{run}")
        shown = json.loads(run.stdout)["recipients"] if run.returncode == 0 else []
        return {one["address"]: one for one in shown if one["outcome"] == "open"}


def submit_all(world, send_at):
    ids = {name: world.post(MESSAGES[name], **({"send_at": send_at} if name == "scheduled" else {})) for name in OWN}
    with world.smtp(None, source=bulk_world.TRUSTED) as client:
        client.mail("other@elsewhere.example")
        client.rcpt(EVE)
        ids["foreign"] = client.data(b"Subject: s\r\n\r\nt\r\n")[1].decode().split()[-1]
    return ids


def state_of(recipient, address, send_at):
    if recipient is None:
        return "ended"
    if "next_attempt" not in recipient:
        return "held"
    is_scheduled = recipient["next_attempt"][:19] >= send_at[:19]
    return ("scheduled" if is_scheduled else "due") + ("" if address.endswith(recipient["destination"]) else " via")


def expected_state(command, name, is_changed):
    waiting = "scheduled" if name == "scheduled" else "due"
    if not is_changed:
        return "held" if command == "release" else waiting
    return {"hold": "held", "release": waiting, "retry": "due", "flush": "due", "reroute": waiting + " via",
            "bounce": "ended", "remove": "ended"}[command]


def check_command(world, level, command, selector, send_at):
    options, names, addresses = selector
    ids = submit_all(world, send_at)
    if command == "release":
        world.queue("hold", *ids.values())
    words = options.replace("STATE", "held" if command == "release" else "active").split()
    if options == "ID":
        words = [ids[name] for name in names]
    elif command in ("retry", "flush") or "active" in words:
        names = [name for name in names if name != "scheduled"]
    selected = {name: [one for one in MESSAGES[name] if one in addresses] for name in names}
    skipped = {name for name, some in selected.items() if level < 8 and some and some != MESSAGES[name]}
    changed = {name: some for name, some in selected.items() if some and name not in skipped}
    words += ["--via", "other.example"] if command == "reroute" else []
    what = f"queue {command} {options}"
    for more in (["--dry-run"], []):
        code, said = world.queue(command, *words, *more)
        expect_equal((set(said["queue_ids"]), int(said["messages_touched"]), int(said["recipients_touched"])),
                     ({ids[name] for name in changed}, len(changed), sum(map(len, changed.values()))), f"{what} {more}")
        expect_equal((code, {one["queue_id"] for one in said["refused"]}),
                     (1 if skipped else 0, {ids[name] for name in skipped}), f"what {what} {more} skips")
    for name, recipients in MESSAGES.items():
        pending = world.pending(ids[name])
        expect_equal({one: state_of(pending.get(one), one, send_at) for one in recipients},
                     {one: expected_state(command, name, one in changed.get(name, ())) for one in recipients},
                     f"the {name} message after {what}")


def every_selector(world, level, command):
    later = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=3)
    for selector in SELECTORS if level >= 8 else SELECTORS[:LEVEL_7_SELECTORS]:
        world.queue("remove", "--all", "--purge")
        check_command(world, level, command, selector, later.strftime("%Y-%m-%dT%H:%M:%SZ"))


def paused_mail(world, *messages):
    world.node.cli("destination", "pause", "--all", "--for", "1h")
    return [world.post(to) for to in messages]


def resume(world):
    world.node.cli("destination", "resume", "--all")


def arrivals(world, domain):
    return sorted(one for record in world.sink.records() for one in record.recipients if one.endswith(domain))


def spared_recipients_get_their_mail(world):
    removed, bounced, kept, far = (f"{name}.spared.test" for name in ("a@one", "b@one", "c@one", "d@two"))
    [queue_id] = paused_mail(world, [removed, bounced, kept, far])
    world.queue("remove", "--recipient", removed)
    world.queue("bounce", "--recipient", bounced)
    resume(world)
    wait_until(world.node.queue_empty, SECONDS, "the queue is empty")
    expect_equal(arrivals(world, "spared.test"), [kept, far], "the deliveries")
    [dsn] = world.arrived(bulk_world.SENDER)
    reported = [line for line in dsn.content.decode().splitlines() if line.startswith("Final-Recipient")]
    expect(len(reported) == 1 and bounced in reported[0], f"{reported}")
    world.node.cli("redeliver", queue_id, "--removed")
    world.wait_for(removed)


def a_rerouted_copy_travels_alone(world, other):
    paused_mail(world, ["a@one.routed.test", "b@two.routed.test"])
    world.queue("reroute", "--destination", "one.routed.test", "--via", "other.example")
    resume(world)
    wait_until(world.node.queue_empty, SECONDS, "the queue is empty")
    expect_equal([record.recipients for record in other.records()], [("a@one.routed.test",)], "by the other route")
    expect_equal(arrivals(world, "routed.test"), ["b@two.routed.test"], "by its own route")


def a_hold_stops_only_its_recipients(world):
    held, ended, free = (f"{name}@held.test" for name in "abc")
    [queue_id] = paused_mail(world, [held, ended, free])
    world.queue("hold", "--recipient", ended)
    expect_equal(int(world.queue("remove", "--state", "held")[1]["recipients_touched"]), 1, "held recipients")
    world.queue("hold", "--recipient", held)
    resume(world)
    wait_until(lambda: list(world.pending(queue_id)) == [held], SECONDS, "only the held recipient waits")
    expect_equal(world.node.cli_json("queue", "show", queue_id)["message"]["state"], "HELD", "the state")
    expect_equal(arrivals(world, "held.test"), [free], "the deliveries")
    world.queue("release", queue_id)
    wait_until(world.node.queue_empty, SECONDS, "the queue is empty")
    expect_equal(arrivals(world, "held.test"), [held, free], "the deliveries")


def a_purge_keeps_other_dead_letters(world):
    [queue_id] = paused_mail(world, ["a@one.purged.test", "b@two.purged.test"])
    world.queue("remove", "--destination", "one.purged.test")
    world.queue("remove", "--destination", "two.purged.test", "--purge")
    resume(world)
    copies = world.node.cli_json("kept", "list", queue_id, "--removed")["copies"]
    expect_equal([one["recipient"] for one in copies], ["a@one.purged.test"], "the dead letters")


def main():
    counter = cases.from_arguments(__doc__)
    with sink_module.Sink() as other, World(routes={"other.example": f"[127.0.0.1]:{other.port}"}) as world:
        counter.run("spared recipients get their mail", spared_recipients_get_their_mail, world)
        counter.run("a rerouted copy travels alone", a_rerouted_copy_travels_alone, world, other)
        counter.run("a hold stops only its recipients", a_hold_stops_only_its_recipients, world)
        counter.run("a purge keeps other dead letters", a_purge_keeps_other_dead_letters, world)
    for level, program in ((8, upgrades.TODAY), (7, upgrades.PREVIOUS)):
        with (sink_module.Sink(sink_module.SinkOptions(address="127.0.0.2")) as far,
              World(program, routes={"mail.far.example": f"[127.0.0.2]:{far.port}"}) as world):
            world.node.cli("destination", "pause", "--all", "--for", "1h")
            for command in COMMANDS:
                counter.run(f"level {level}: {command} with every selector", every_selector, world, level, command,
                            tier=Tier.CI if level == 8 and command in ("release", "remove") else Tier.ALL)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
