"""`holdfast mailing`: lists as people save them, repeated runs, and a mailing across a pause and kill -9."""

import collections
import csv
import email
import email.policy
import io
import os
import pathlib
import pty
import re
import signal
import subprocess
import sys

import cases
import harness
import store_stamp
from bulk_world import SECONDS, SENDER, World
from cases import expect, expect_equal, wait_until
from mailings import addresses, arguments, copies, list_of, send, status

LISTS = pathlib.Path(__file__).absolute().parent / "lists"
PEOPLE = [["Name", "E-Mail", "Customer No", "Note"],
          ["Anna Müller", "anna@one.example", "00123", 'Says "hello", twice'],
          ["Berg, Bo", "bo@two.example", "00007", "First line\nsecond line"],
          ["Zoë O’Neil", "zoe@one.example", "1.50", "10 €; <b>&</b>"]]
POLICY = """streams { name: "news" kind: BULK unsubscribe_url: "https://mail.shop.example" }
reply_rules { match: "mailbox full" cause: "mailbox_full" }
streams { name: "owned" kind: BULK users: "shop" }
streams { name: "warming" kind: BULK pool: "new" expiry: "2d" }
pools { name: "new" addresses { ip: "127.0.0.40" ehlo_name: "m1.shop.example"
                                warm_up { first_day: 10 growth_percent: 10 } } }
"""


def refusal(world, *more, **named):
    run = world.node.cli(*arguments(world, *more, **named), check=False)
    expect(run.returncode in (1, 2), f"exit code {run.returncode}: {run.stdout}{run.stderr}")
    return run.stderr


def saved_lists(world):
    files = sorted(LISTS.glob("*.csv"))
    expect_equal(len(files), 4, "lists saved by LibreOffice")
    for name, encoding, dialect in (("excel", "utf-8-sig", "excel"), ("tabs", "utf-16", "excel-tab")):
        files.append(world.folder / f"{name}.csv")
        with open(files[-1], "w", encoding=encoding, newline="") as file:
            csv.writer(file, dialect).writerows(PEOPLE)
    for path in files:
        result = send(world, path, f"{path.stem} for {{{{name}}}}", "--no-wait", text="{{customer_no}}|{{Note}}")
        expect_equal(any("Windows-1252" in one for one in result["warnings"]), "1252" in path.name, path.name)
    for name, address, number, note in PEOPLE[1:]:
        messages = [email.message_from_bytes(record.content, policy=email.policy.default)
                    for record in world.wait_for(address, len(files))]
        expect_equal(sorted(one["Subject"] for one in messages), sorted(f"{p.stem} for {name}" for p in files), name)
        expect_equal({one["To"].addresses[0].display_name for one in messages}, {name}, "display names")
        expect_equal({one.get_content().replace("\r\n", "\n").strip() for one in messages}, {f"{number}|{note}"}, name)


def bad_input(world):
    before = world.node.cli_json("mailing", "list")["mailings"]
    good = "email\nnever@x.example\n"
    for rows, subject, flags, words in (
            (LISTS / "libreoffice.xlsx", "x", [], "save it as"),
            ("email,name\nnever@x.example,A\nnever2@x.example\n", "{{name}}", [], "list.csv:3: the row ends"),
            ('email,name\nnever@x.example,"A\n', "x", [], "list.csv:2: a double quote is not closed"),
            ("who,boss\nnever@x.example,never2@x.example\n", "x", [], "--column"),
            (good + "never at x\n", "x", [], "list.csv:3: `never at x`"),
            (good, "{{city}}", [], "the columns are: email"),
            ('email,city\nnever@x.example,A\nnever2@x.example,"A\nBcc: b@x.example"\n', "{{city}}", [], "list.csv:3:"),
            (good, "{{#open}}", [], "subject"),
            (good, "x", ["--at", "31d"], "30 days"),
            (good, "x", ["--at", "2020-01-01"], "in the past"),
            (good, "x", ["--stream", "nowhere"], "nowhere"),
            (good, "x", ["--user", "nobody"], "no user nobody")):
        said = refusal(world, rows, subject, *flags)
        expect(words in said, f"{words!r} is missing: {said}")
    expect_equal(len(world.node.cli_json("mailing", "list")["mailings"]), len(before), "mailings")


def list_as_content(world):
    path = str(world.folder / "list.csv")
    for option in ("html", "attach"):
        result = send(world, f"email\n{option}@team.example\n", "team", f"--{option}", path)
        expect(any("is the recipient list" in one for one in result["warnings"]), result["warnings"])
        world.wait_for(f"{option}@team.example")
    command = [harness.find_binary("ops/cli/holdfast"), "--socket", str(world.node.socket),
               *arguments(world, "email\nasked@team.example\n", "team", "--attach", path, "--no-wait")]
    for answer, code in ((b"n\n", 1), (b"y\n", 0)):
        keyboard, terminal = pty.openpty()
        os.write(keyboard, answer)
        run = subprocess.run(command, stdin=terminal, stdout=terminal, stderr=terminal, timeout=SECONDS, check=False)
        expect_equal(run.returncode, code, os.read(keyboard, 1 << 16).decode())
        os.close(keyboard)
        os.close(terminal)
    world.wait_for("asked@team.example")


def costly_templates(world):
    links = "https://shop.example/?u={{id}}&e={{email}}\n" * 50
    answer = world.request("POST", "/v1/mailings", {
        "from": SENDER, "subject": "links", "text": links, "html": links, "dry_run": True,
        "recipients": [{"email": one, "variables": {"id": "x" * 36}} for one in addresses("subscriber", 10_000)]})
    expect(answer.status < 300, answer.body)
    # Together, these rows take more steps than one request may.
    rows = "email,a,b,c\n" + "".join(f"{one},1,2,3\n" for one in addresses("tags", 250))
    expect_equal(send(world, rows, "a b", "--dry-run", text="{{c}} " * 19_000)["valid"], 250, "valid rows")


def dry_run_and_warnings(world):
    rows = list_of([*addresses("dry", 600), "DRY0@d0.example", "dry"])
    result = send(world, rows, "dry", "--dry-run", "--skip-invalid")
    expect_equal((result["valid"], result["duplicates"], result["invalid"], "mailing" in result), (600, 1, 1, False),
                 "rows")
    for stream, words, is_expected in (("bulk", "List-Unsubscribe", True), ("news", "List-Unsubscribe", False),
                                       ("news", "of the sending domain shop.example fails", True),
                                       ("news", "warming up", False), ("warming", "days for the 200 recip", True),
                                       ("owned", "use --user", False)):
        warnings = send(world, rows, "dry", "--dry-run", "--skip-invalid", "--stream", stream)["warnings"]
        expect_equal(any(words in one for one in warnings), is_expected, f"{words!r} in {warnings}")
    send(world, "email,city\ndry@x.example,Bern\n", "{{city}}", "--test-to", "sample@x.example")
    expect(b"Subject: Bern\r\n" in world.wait_for("sample@x.example")[0].content, "the sample's subject")
    expect_equal(copies(world, "dry"), {}, "mail of dry runs")


def second_run(world):
    world.add_user("slow", "--limit", "260/1h", "--message-bytes-max", "5000")
    people = addresses("twice", 300)
    rows = "email,note\n" + "".join(f"{one},{'long ' * 2000 if one == people[-1] else 'short'}\n" for one in people)
    command = (world, rows, "twice", "--user", "slow")
    expect("repeat the command" in refusal(*command, text="{{note}}"), "the list is over the limit")
    draft, = world.node.cli_json("mailing", "list", "--user", "slow")["mailings"]
    expect_equal((draft["state"], draft["counts"]["accepted"], copies(world, "twice")), ("draft", 0, {}), "so far")
    # Enough only if the refused run has used none of the limit, and the stored batch counts once.
    world.node.cli("user", "change", "slow", "--limit", "310/1h")
    expect("the limit is 5000" in refusal(*command, text="{{note}}"), "the last row is too large")
    expect_equal((status(world.node, draft["id"])["counts"]["accepted"], copies(world, "twice")), (250, {}), "a batch")
    world.node.cli("user", "change", "slow", "--message-bytes-max", "50000")
    for _ in range(2):
        mailing = send(*command, text="{{note}}")["mailing"]
        expect_equal((mailing["id"], mailing["state"]), (draft["id"], "finished"), "the mailing")
    expect_equal(copies(world, "twice"), collections.Counter(people), "copies")
    command = (world, list_of(["again@x.example"]), "again")
    ids = [send(*command, *flags)["mailing"]["id"] for flags in ([], [], ["--again"])]
    expect_equal((ids[0] == ids[1], ids[0] == ids[2], len(world.arrived("again@x.example"))), (True, False, 2), "again")
    said = world.node.cli(*arguments(*command, "--user", "slow")).stderr
    expect(f"mailing {ids[0]} has the same list and content, with another --user" in said, said)
    # Releases up to 0.3.0 sent to unsubscribed rows too, so this is the mailing that they made of the list.
    command = (world, "email,status\nstays@x.example,subscribed\nleft@x.example,unsubscribed\n", "upgrade")
    ids = [send(*command, *flags)["mailing"]["id"] for flags in (["--include-unsubscribed"], [])]
    expect_equal((ids[0], len(world.arrived("stays@x.example"))), (ids[1], 1), "after an upgrade")


def failures_and_progress(world):
    world.sink.refuse("full.example", "552 5.2.2 mailbox full;=1+1")
    command = arguments(world, list_of(["ok@x.example", "reject@x.example", "=2+2@full.example"]), "failures")
    reader, terminal = pty.openpty()
    with subprocess.Popen([harness.find_binary("ops/cli/holdfast"), "--socket", str(world.node.socket), *command],
                          stdout=terminal, stderr=terminal) as process:
        expect_equal(process.wait(SECONDS), 0, "exit code")
    shown = os.read(reader, 1 << 16).decode()
    os.close(reader)
    os.close(terminal)
    expect(re.search(r"\r\[[#-]{20}\] +\d+% +\d of 3", shown) and "finished: 1 delivered, 2 bounced" in shown, shown)
    mailing_id = re.search(r"mailing (\w{16}): 3 recipients", shown).group(1)
    mailing = status(world.node, mailing_id)
    expect_equal({one["reason"]: one["recipients"] for one in mailing["failure_reasons"]},
                 {"unknown_user": 1, "full": 1}, "reasons")
    expect_equal((mailing["progress"][-1]["delivered"], mailing["progress"][-1]["failed"]), (1, 2), "progress")
    rows = csv.DictReader(io.StringIO(world.node.cli("mailing", "failures", mailing_id, "--csv").stdout))
    expect_equal({row["email"]: row["reply"] for row in rows},
                 {"reject@x.example": "550 5.1.1 no such user here",
                  "'=2+2@full.example": "552 5.2.2 mailbox full;'=1+1"}, "failures")
    wait_until(lambda: any(mailing_id.encode() in one.content for one in world.arrived(SENDER)), SECONDS, "a summary")
    wait_until(lambda: mailing_id in world.node.http("/overview.json")[1], SECONDS, "the dashboard has it", poll=0.3)


def schedule_and_cancel(world):
    mailing_id = send(world, list_of(addresses("later", 600)), "later", "--at", "2h")["mailing"]["id"]
    expect_equal(status(world.node, mailing_id)["state"], "scheduled", "state")
    world.node.cli("mailing", "cancel", mailing_id, "--reason", "wrong price")
    wait_until(lambda: status(world.node, mailing_id)["counts"]["cancelled"] == 600, SECONDS, "all are cancelled")
    resumed = world.node.cli("mailing", "resume", mailing_id, check=False)
    expect(resumed.returncode == 1 and "cannot be resumed" in resumed.stderr, resumed.stderr)
    expect("wrong price" in world.node.cli("audit", "list").stdout, "the audit log has the reason")
    expect_equal(copies(world, "later"), {}, "mail")


def why_mail_waits(world):
    world.sink.refuse("busy.example", "451 4.3.2 busy today")
    world.node.cli("destination", "pause", "moving.example", "--for", "1h", "--reason", "new server")
    mailing_id = send(world, list_of(["a@busy.example", "a@moving.example"]), "waits", "--no-wait")["mailing"]["id"]

    def reasons():
        return " ".join(status(world.node, mailing_id)["waiting_reasons"])
    wait_until(lambda: "busy today" in reasons() and "new server" in reasons(), SECONDS, reasons, poll=0.2)
    world.node.cli("mailing", "cancel", mailing_id)


def campaign(world):
    def submit(address):
        with world.smtp() as client:
            client.sendmail(SENDER, [address], f"From: {SENDER}\r\nX-Holdfast-Campaign: autumn\r\n\r\nx\r\n")

    def listed():
        return [one for one in world.node.cli_json("mailing", "list")["mailings"] if one["name"] == "autumn"]
    submit("campaign1@x.example")
    found, = wait_until(listed, SECONDS, "the campaign is listed")
    world.wait_for("campaign1@x.example")
    world.node.cli("mailing", "pause", found["id"])
    submit("campaign2@x.example")
    send(world, list_of(["beside@x.example"]), "another mailing is not paused")
    expect_equal((status(world.node, found["id"])["counts"]["waiting"], len(copies(world, "campaign"))), (1, 1), "held")
    world.node.cli("mailing", "resume", found["id"])
    wait_until(lambda: status(world.node, found["id"])["counts"]["delivered"] == 2, SECONDS, "both are delivered")


def late_groups():
    """A frozen node keeps its groups until the election timeout, so they cannot confirm a pause."""
    with World(nodes=3, timers={"election_min": "10s", "election_max": "15s"}, steady_leaders=False) as world:
        mailing_id = send(world, list_of(addresses("late", 3000)), "late", "--at", "1h")["mailing"]["id"]
        leaders = {one["group"]: int(one["leader_node_id"]) for one in world.cluster.status()["groups"]}
        home_leader = leaders[1 + store_stamp.crc32c(mailing_id.encode()) % 12]
        frozen = home_leader % 3 + 1
        asked = world.nodes[home_leader - 1]
        world.nodes[frozen - 1].process.send_signal(signal.SIGSTOP)
        run = asked.cli("--timeout", "7", "mailing", "pause", mailing_id, check=False)
        world.nodes[frozen - 1].process.send_signal(signal.SIGCONT)
        named = {int(group) for group in re.findall(r"group (\d+) has not confirmed", run.stderr)}
        expect_equal((run.returncode, named), (1, {group for group in range(1, 13) if leaders[group] == frozen}),
                     run.stderr)
        wait_until(lambda: asked.cli("mailing", "pause", mailing_id, check=False).returncode == 0, SECONDS,
                   "all groups confirm")


def pause_kill_resume():
    people = addresses("person", 600)
    with World(nodes=3, policy='streams { name: "news" kind: BULK message_rate: "60/1s" }',
               steady_leaders=False) as world:
        mailing_id = send(world, list_of(people), "news", "--stream", "news", "--no-wait")["mailing"]["id"]
        wait_until(lambda: len(copies(world, "person")) >= 20, SECONDS, "the mailing has begun")
        expect_equal(world.nodes[1].cli_json("mailing", "pause", mailing_id)["late_groups"], [], "late groups")
        # Another mailing is not paused. By its end, the deliveries that were in progress have ended too.
        send(world, list_of(addresses("other", 3)), "before the kill")
        wait_until(lambda: status(world.node, mailing_id)["counts"]["delivered"] == len(copies(world, "person")),
                   SECONDS, "the counters match the receiver")
        paused = copies(world, "person")
        expect(len(paused) < len(people), "the mailing ended before the pause")
        world.nodes[0].kill()
        wait_until(lambda: world.cluster.all_led(world.node), SECONDS, "all groups have leaders")
        send(world, list_of(addresses("other", 3)), "after the kill")
        expect_equal((status(world.node, mailing_id)["state"], copies(world, "person")), ("paused", paused), "paused")
        world.nodes[0].start()
        world.nodes[0].wait_admin_service()
        world.nodes[2].cli("mailing", "resume", mailing_id, check=False)
        wait_until(lambda: len(copies(world, "person")) >= len(paused) + 20, SECONDS, "the mailing continues")
        world.nodes[1].kill()
        cases.wait_for_end(lambda: status(world.node, mailing_id)["counts"]["waiting"], "the mailing", poll=0.5)
        arrived = copies(world, "person")
        expect_equal(sorted(arrived), sorted(people), "recipients")
        expect_equal([address for address in paused if arrived[address] > 1], [], "repeated after the pause")
        in_doubt = status(world.node, mailing_id)["counts"]["in_doubt"]
        expect(arrived.total() - len(people) <= in_doubt, f"{arrived.total()} copies, but only {in_doubt} in doubt")
        for node in world.running():
            expect_equal(status(node, mailing_id)["counts"]["delivered"], len(people), "delivered")


def main():
    counter = cases.from_arguments(__doc__)
    with World(policy=POLICY) as world:
        for name, function in (("lists saved by LibreOffice and Python", saved_lists),
                               ("bad input names line and remedy, and stores nothing", bad_input),
                               ("dry run, warnings and sample", dry_run_and_warnings),
                               ("a second run resumes", second_run),
                               ("progress bar, failures and summary", failures_and_progress),
                               ("schedule and cancel", schedule_and_cancel),
                               ("why mail waits", why_mail_waits),
                               ("a campaign is listed, paused and resumed", campaign),
                               ("the list as content causes a warning or a question", list_as_content),
                               ("costly templates are accepted, in batches that fit", costly_templates)):
            counter.run(name, function, world)
    counter.run("late groups are named", late_groups)
    counter.run("pause, kill -9 and resume", pause_kill_resume)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
