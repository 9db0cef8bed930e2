"""The suppression table, return paths and one-click unsubscribe, on three nodes: docs/guides/suppression.md."""

import csv
import email
import hashlib
import io
import os
import re
import smtplib
import subprocess
import sys

import browser
import bulk_world
import cases
import dkim_oracles
import guide
import harness
import installed_world
import netns
import sink
from bulk_world import SECONDS, SENDER
from cases import expect, expect_equal, wait_until

GUIDE = harness.ROOT / "docs/guides/suppression.md"
PUBLIC_URL = "https://mail.shop.example"
POLICY = guide.block(GUIDE, "return_domain") + 'streams { name: "resets" kind: TRANSACTIONAL }\n'
ONE_CLICK = (b"List-Unsubscribe=One-Click", "")
FORM = {"Content-Type": "application/x-www-form-urlencoded"}


def send(world, recipients, stream="news", user="shop", fields=""):
    """Returns the queue id."""
    header = f"X-Holdfast-Stream: {stream}\r\n" if stream else ""
    with world.smtp(user) as client:
        client.mail(SENDER)
        for recipient in recipients:
            expect_equal(client.rcpt(recipient)[0], 250, "RCPT")
        code, text = client.data(f"{header}{fields}From: {SENDER}\r\nSubject: News\r\n\r\nHello.\r\n")
    expect_equal(code, 250, text)
    return re.search(r"\b[0-9A-Z]{16}\b", text.decode()).group()


def end_of(world, queue_id, recipient):
    """Waits until the recipient has ended, and returns the log event."""
    def logged():
        for line in "".join(node.said() for node in world.nodes).splitlines():
            found = re.search(r"event=(delivered|bounced|suppressed) ", line)
            if found and queue_id in line and recipient in line:
                return found.group(1)
        return None

    return wait_until(logged, SECONDS, lambda: f"the end of {recipient}:\n{world.node.log_tail(10)}", poll=0.1)


def outcome(world, recipient, **options):
    return end_of(world, send(world, [recipient], **options), recipient)


def rows(world, address):
    entries = world.node.cli_json("suppression", "show", address).get("entries", [])
    return [(row.get("owner", ""), row.get("stream", ""), row["reason"]) for row in entries if not row.get("removed")]


def wait_for_rows(world, address, expected):
    """Each node's answer also waits until its own replica has the rows."""
    wait_until(lambda: rows(world, address) == expected, SECONDS, lambda: f"{expected}: {rows(world, address)}", 0.2)
    for node in world.running():
        node.cli("suppression", "show", address)


def link_of(world, recipient):
    """The path of the link in the last message to the recipient."""
    field = email.message_from_bytes(world.wait_for(recipient)[-1].content)["List-Unsubscribe"]
    expect(field.startswith(f"<{PUBLIC_URL}/unsubscribe/"), field)
    return field[1 + len(PUBLIC_URL):-1]


def shell(world, script, **variables):
    programs = os.path.dirname(harness.find_binary("ops/cli/holdfast"))
    done = subprocess.run(["bash", "-ec", script], cwd=world.folder, capture_output=True, text=True, check=False,
                          timeout=SECONDS, env={"PATH": f"{os.path.abspath(programs)}:{os.environ['PATH']}",
                                                "HOLDFAST_SOCKET": str(world.node.socket), **variables})
    expect_equal(done.returncode, 0, f"{script}\n{done.stdout}{done.stderr}")
    return done.stdout


def each_recipient_gets_signed_fields_and_a_return_path(world):
    records = world.add_dkim()
    people = [f"p{number}@people.test" for number in range(45)]  # More than an attempt's usual transactions.
    send(world, people)
    arrived = [world.wait_for(person)[0] for person in people]
    expect_equal([record.recipients for record in arrived], [(person,) for person in people], "transactions")
    expect_equal(len({record.sender for record in arrived}), len(people), "distinct return paths")
    expect(re.fullmatch(r"[0-9a-z]{64}@bounce\.shop\.example", arrived[0].sender), arrived[0].sender)
    message = email.message_from_bytes(arrived[0].content)
    expect_equal((message["List-Unsubscribe-Post"], message["CFBL-Address"]),
                 ("List-Unsubscribe=One-Click", "fbl@bounce.shop.example; report=arf"), "fields")
    signed = re.search(r"\bh=([^;]*)", "".join(message["DKIM-Signature"].replace("bh=", "").split())).group(1)
    for name in ("List-Unsubscribe", "List-Unsubscribe-Post", "Feedback-ID", "CFBL-Address", "CFBL-Feedback-ID"):
        expect(message[name] and name in signed.split(":"), f"{name} is not present and signed: {signed}")
    send(world, ["plain1@people.test", "plain2@people.test"], stream="resets")
    plain = world.wait_for("plain1@people.test")[0]
    expect(plain.sender == SENDER and len(plain.recipients) == 2 and b"Feedback-ID" not in plain.content, plain)
    return dkim_oracles.verify(records, {"bulk": arrived[0].content})


def an_unsubscribe_stops_queued_mail_of_its_stream(world):
    person = "Leaver@people.test"
    expect_equal(outcome(world, person), "delivered", "the first message")
    link = link_of(world, person)
    world.node.cli("destination", "pause", "people.test", "--for", "1h", "--reason", "test")
    for node in world.nodes:
        node.cli("suppression", "show", person)  # The node has applied the pause.
    queued = send(world, [person, "stayer@people.test"])
    expect_equal(world.request("GET", link, key="").status, 200, "GET")
    expect_equal(world.request("POST", link, b"", "", headers=FORM).status, 400, "a POST without the field")
    wrong = link[:40] + ("0" if link[40] != "0" else "1") + link[41:]
    return_path = "/unsubscribe/" + world.arrived(person)[0].sender.split("@")[0]
    for path in (wrong, return_path, "/unsubscribe/%3Cscript%3E"):
        expect_equal(world.request("POST", path, *ONE_CLICK, headers=FORM).status, 404, path)
    expect_equal(rows(world, person), [], "rows before the click")
    expect_equal(world.request("POST", link, *ONE_CLICK, world.nodes[2], FORM).status, 200, "the click")
    wait_for_rows(world, person, [("shop", "news", "unsubscribe")])
    expect("leaver@people.test," in world.node.cli("suppression", "export").stdout, "the address is readable")
    world.node.cli("destination", "resume", "people.test")
    expect_equal([end_of(world, queued, one) for one in (person, "stayer@people.test")], ["suppressed", "delivered"],
                 "the queued message")
    expect_equal(outcome(world, person, stream="resets"), "delivered", "a password reset")
    world.node.cli("suppression", "remove", person)
    world.node.cli("suppression", "rotate-key")
    wait_for_rows(world, person, [])
    expect_equal(outcome(world, person), "delivered", "after the removal")
    shell(world, f"curl --fail --form List-Unsubscribe=One-Click {world.url(world.nodes[1])}{link}")
    wait_for_rows(world, person, [("shop", "news", "unsubscribe")])
    body = b'--b\r\nContent-Disposition: form-data; name="List-Unsubscribe"\r\n\r\nOne-Click\r\n--b--\r\n'
    answer = world.request("POST", link, body, "", headers={"Content-Type": "multipart/form-data; boundary=--b"})
    expect_equal(answer.status, 200, "a form with delimiters as in RFC 8058 8.3")


def the_button_works_in_a_browser(world):
    send(world, ["reader@people.test"])
    with browser.Browser() as chromium:
        page = chromium.open(world.url() + link_of(world, "reader@people.test"), width=360)
        expect_equal((page.check(), rows(world, "reader@people.test")), ([], []), "axe-core and rows")
        page.press("Tab")
        page.press("Enter")
        wait_for_rows(world, "reader@people.test", [("shop", "news", "unsubscribe")])
        page.wait("document.title === 'You are unsubscribed'")
        page.dark(True)
        expect_equal((page.check(), page.problems()), ([], []), "axe-core and errors")


def only_an_unknown_recipient_suppresses(world):
    world.add_user("other")
    world.sink.refuse("listed.test", "550 5.1.1 Sender address rejected: access denied")
    world.sink.refuse("picky.test", "550 5.1.1 <x@shop.example>: Sender address rejected: User unknown")
    innocent = ["a@listed.test", "a@picky.test"]
    queue_id = send(world, innocent)
    expect_equal([end_of(world, queue_id, one) for one in innocent], ["bounced"] * 2, "refusals of the sender")
    expect_equal(outcome(world, "reject-plain@people.test", stream=""), "bounced", "mail outside streams")
    expect_equal(outcome(world, "reject@people.test"), "bounced", "the first message")
    wait_for_rows(world, "REJECT@people.test", [("shop", "", "unknown_recipient")])
    expect_equal([outcome(world, "reject@people.test", **options) for options in
                  ({"stream": "resets"}, {"stream": ""}, {"stream": "resets", "user": "other"})],
                 ["suppressed", "bounced", "bounced"], "in another stream, in none, and from another user")
    expect_equal([rows(world, one) for one in (*innocent, "reject-plain@people.test")], [[]] * 3, "other rows")


def five_full_mailboxes_suppress(world):
    world.set_policy(f'{POLICY}routes {{ destination: "full.test" next_hop: "[127.0.0.1]:{world.sink.port}" }}')
    world.sink.refuse("full.test", "552 5.2.2 Mailbox full")
    ends = [outcome(world, "a@full.test", fields=f"X-Holdfast-Campaign: issue-{number}\r\n") for number in range(5)]
    expect_equal(ends, ["bounced"] * 5, "the first five")
    wait_for_rows(world, "a@full.test", [("shop", "news", "mailbox_full")])
    expect("suppressed until" in world.node.cli("suppression", "show", "a@full.test").stdout, "it expires")


def routes_go_by_the_original_sender(world):
    with sink.Sink() as special:
        world.set_policy(f'{POLICY}routes {{ destination: "routed.test" sender: "{SENDER}" '
                         f'next_hop: "[127.0.0.1]:{special.port}" }}')
        send(world, ["a@routed.test"])
        [record] = wait_until(special.records, SECONDS, "mail at the sender's next hop")
    expect(record.sender.endswith("@bounce.shop.example"), record.sender)


def mail_is_deferred_until_there_is_a_secrets_key(world):
    secrets = world.folder / "late.key"
    options = harness.NodeOptions(routes={"*": f"[127.0.0.1]:{world.sink.port}"},
                                  node_extra=f'secrets_key_file: "{secrets}"',
                                  policy_extra='streams { name: "own" kind: BULK return_domain: "bounce.own.example" }')
    with harness.Node(options) as node:
        node.start()
        with smtplib.SMTP("127.0.0.1", node.smtp_port, timeout=SECONDS) as client:
            client.sendmail(SENDER, ["keyless@people.test"], "X-Holdfast-Stream: own\r\n\r\nHello.\r\n")
        wait_until(lambda: re.search("event=deferred .*secret key create", node.said()), SECONDS, node.log_tail)
        expect("token_key_missing" in node.said() and not world.arrived("keyless@people.test"), node.log_tail())
        node.cli("secret", "key", "create", "--file", str(secrets))
        wait_until(lambda: node.cli("queue", "retry", "--all", check=False) and world.arrived("keyless@people.test"),
                   SECONDS, node.log_tail, poll=1)
    expect(world.arrived("keyless@people.test")[0].sender.endswith("@bounce.own.example"), "the return path")


def the_guides_commands_work(world):
    send(world, ["leaver@example.com"])
    shell(world, guide.block(GUIDE, "$LINK"), LINK=world.url() + link_of(world, "leaver@example.com"),
          **world.curl_environment)
    wait_for_rows(world, "leaver@example.com", [("shop", "news", "unsubscribe")])
    shown = shell(world, guide.block(GUIDE, "suppression add anna"))
    expect("asked by phone" in shown and rows(world, "anna@example.com") == [], shown)
    world.node.cli("suppression", "add", "ben@example.com", "--user", "shop", "--note", "ben@example.com phoned")
    shell(world, guide.block(GUIDE, "--forget"))
    (world.folder / "bounces.csv").write_text("Name;E-Mail\nDora;+dora@example.com\nEd;ED@bücher.example\n", "utf-16")
    shell(world, guide.block(GUIDE, "suppression import"))
    exported = (world.folder / "suppressions.csv").read_text()
    expect("ben@" not in exported + world.node.cli("audit", "list").stdout, exported)
    expect_equal(exported.count(hashlib.sha256(b"ben@example.com").hexdigest()[:24]), 2, "rows with only the hash")
    expect("\n'+dora@example.com," in exported, exported)
    wait_for_rows(world, "ed@xn--bcher-kva.example", [("shop", "", "unknown_recipient")])
    expect_equal(outcome(world, "ben@example.com", stream="resets"), "suppressed", "an erased address")
    world.node.cli("suppression", "remove", "+dora@example.com")
    again = world.node.cli("suppression", "import", str(world.folder / "suppressions.csv")).stdout
    expect(again.startswith("0 added") and "1 skipped" in again, again)
    listed = shell(world, guide.block(GUIDE, "$KEY"), KEY=world.key, API=world.url(), **world.curl_environment)
    expect('"address":"cleo@example.com"' in listed and rows(world, "cleo@example.com") == [], listed)


def bad_input_is_named(world):
    done = world.node.cli("suppression", "import", "-", "--cause", "manual", check=False,
                          input_text="email,name\ngood@bad.test,A\nnonsense,B\n@bad.test,C\nshort@bad.test\n")
    expect(done.returncode == 1 and done.stdout.startswith("2 added"), done.stdout + done.stderr)
    expect_equal(sorted(re.findall(r"standard input:(\d+)", done.stderr)), ["3", "4"], done.stderr)
    expect("policy's suppressions" in done.stderr, done.stderr)
    for arguments, words in ((("add", "x@bad.test", "--user", "nobody"), "no user"),
                             (("add", "x@bad.test", "--stream", "none"), "no stream"),
                             (("add", "x@bad.test", "--note", "x" * 201), "the limit is 200"),
                             (("remove", "x@bad.test"), "no such suppression")):
        done = world.node.cli("suppression", *arguments, check=False)
        expect(done.returncode == 1 and words in done.stderr, done.stderr)
    refused = world.request("POST", "/v1/suppressions", {"suppressions": [{"address": "x@bad.test"}, {"address": "y"}]})
    expect(refused.status == 400 and b"/suppressions/1/address" in refused.body, refused.body)
    expect_equal(rows(world, "x@bad.test"), [], "rows after the refusals")


def users_see_only_their_own_rows(world):
    key = world.add_user("third")
    own = [f"own{number}@third.test" for number in range(25)]
    added = world.request("POST", "/v1/suppressions", {"suppressions": [{"address": one} for one in own]}, key)
    expect_equal(added.json(), {"added": 25, "existed": 0}, "POST")
    world.node.cli("suppression", "add", "all@third.test")
    listed, after = [], ""
    while after is not None:
        page = world.request("GET", f"/v1/suppressions?limit=10&after={after}", key=key).json()
        listed, after = listed + [row["address"] for row in page["suppressions"]], page["next"]
    expect_equal(sorted(listed), sorted(own), "the pages")
    expect_equal(world.request("GET", f"/v1/suppressions?address={own[0]}").json()["suppressions"], [], "another user")
    for address in (own[0], "all@third.test"):
        expect_equal(world.request("DELETE", f"/v1/suppressions/{address}").status, 404, f"another's {address}")
    denied = world.request("POST", "/v1/suppressions", {"suppressions": [{"address": own[0], "stream": "news"}]}, key)
    expect_equal(denied.status, 400, "another user's stream")


def exports_are_equal_after_a_replacement_and_a_restore(world):
    send(world, ["keeper@people.test"])
    link = link_of(world, "keeper@people.test")
    first = world.nodes[0]
    added = first.cli("suppression", "import", "-", "--user", "shop", "--cause", "manual", timeout=300,
                      input_text="".join(f"u{number}@large.test\n" for number in range(12_000))).stdout
    expect(added.startswith("12,000 added"), added)
    exported = first.cli("suppression", "export").stdout
    addresses = [row["address"] for row in csv.DictReader(io.StringIO(exported))]
    expect_equal(len({one for one in addresses if one.endswith("@large.test")}), 12_000, "exported rows")
    world.nodes[2].kill()
    new = world.cluster.add(4)
    world.add_api(new)
    new.spawn()

    def joined():
        done = first.cli("cluster", "join", "--node", "4", "--address", f"127.0.0.1:{world.cluster.ports[4]}",
                         "--replaces", "3", "--reason", "test", "--timeout", "200", check=False, timeout=240)
        return done.returncode == 0 or "member already" in done.stderr

    wait_until(joined, SECONDS, lambda: f"node 4 joins:\n{new.log_tail(10)}", poll=0.5)
    wait_until(lambda: new.cli("suppression", "export", check=False).stdout == exported, SECONDS,
               lambda: f"an equal export:\n{new.log_tail(10)}", poll=0.5)
    backup = world.folder / "holdfast.backup"
    first.cli("backup", str(backup))
    with harness.Node(harness.NodeOptions(node_extra=f'secrets_key_file: "{world.folder}/secrets.key"')) as restored:
        world.add_api(restored)
        restored.start()
        restored.cli("restore", str(backup))
        expect(restored.cli("suppression", "export").stdout == exported, "the export after the restore")
        expect_equal(world.request("POST", link, *ONE_CLICK, restored, FORM).status, 200, "an old link")
    for node in world.running():
        if node is not first:
            node.kill()
    expect_equal(world.request("POST", link, *ONE_CLICK, first, FORM).status, 503, "without a quorum")


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    with installed_world.World(policy=POLICY) as world:
        counter.run("the guides commands work", the_guides_commands_work, world)
    with bulk_world.World(nodes=3, policy=POLICY, steady_leaders=False) as world:
        for case in (each_recipient_gets_signed_fields_and_a_return_path,
                     an_unsubscribe_stops_queued_mail_of_its_stream,
                     the_button_works_in_a_browser, only_an_unknown_recipient_suppresses, five_full_mailboxes_suppress,
                     routes_go_by_the_original_sender, mail_is_deferred_until_there_is_a_secrets_key,
                     bad_input_is_named, users_see_only_their_own_rows,
                     exports_are_equal_after_a_replacement_and_a_restore):
            counter.run(case.__name__.replace("_", " "), case, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
