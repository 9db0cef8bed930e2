"""`holdfast trace` finds mail by what a caller remembers, including rejections and failed logins on other nodes.

  ops/dev run tests/e2e/console/search.py [--only NAME]
"""

import contextlib
import http.client
import re
import smtplib
import sys

import cases
import harness
import sample_cluster
from cases import expect, expect_equal, wait_until

SECONDS = 60
DOMAIN = sample_cluster.HOSTED[0]


def connect(node):
    return smtplib.SMTP("127.0.0.1", node.smtp_port, "client.example", SECONDS, (sample_cluster.UNTRUSTED_ADDRESS, 0))


def offer(node, recipient, header="Subject: Hello"):
    """The last word of the reply, which is the queue id of accepted mail."""
    with connect(node) as client:
        client.ehlo()
        client.mail("pat@partner.example")
        code, reply = client.rcpt(recipient)
        return (client.data(f"{header}\n\nThe text\n")[1] if code == 250 else reply).split()[-1].decode()


def ids(node, *criteria):
    return [message["queue_id"] for message in node.cli_json("trace", *criteria)["messages"]]


def rejections(node, *criteria):
    def complete():
        answer = node.cli_json("trace", *criteria)
        return not answer["silent_nodes"] and answer
    return [one["events"][0] for one in wait_until(complete, SECONDS, "all nodes answer")["rejections"]]


def by_what_is_remembered(sample):
    one, two, _ = sample.nodes
    one.cli("recipients", "import", "-", "--aliases", input_text=f"office@{DOMAIN} jane@{DOMAIN}\n")
    aliased = offer(one, f"office@{DOMAIN}", "Subject: =?ISO-2022-JP?B?GyRCRnxLXDhsGyhC?=")
    extended = offer(one, f"jane+shop@{DOMAIN}")
    for criteria, expected in (((f"mailto:office@{DOMAIN}",), [aliased]), (("--subject", "日本"), [aliased]),
                               (("--to", f"jane@{DOMAIN}", "from:pat@"), [extended, aliased]),
                               ((f"office@{DOMAIN.partition('.')[0]}",), [aliased]),
                               (("--to", "+SHOP", "--since", "1h"), [extended]),
                               ((aliased, "--to", "@other.example"), [])):
        expect_equal(ids(two, *criteria), expected, f"{criteria}")
    expect(extended in ids(two), "the latest mail is listed without criteria")
    said = two.cli("trace", aliased).stdout
    expect(f"to jane@{DOMAIN} (sent to office@{DOMAIN})" in said, said)
    wait_until(lambda: ids(two, 'subject:"winter sale" stream:news status:failed'), SECONDS, "a mailing", 0.5)
    said = two.cli("trace", "rita.moreau@postbox.example").stderr
    expect("rita.moreau@postbox.example is suppressed" in said, said)
    for criteria, text in ((("form:pat",), "did you mean `from`?"), (("--status", "bouncd"), "did you mean `bounced`?"),
                           (("--to", ""), "is empty")):
        run = two.cli("trace", *criteria, check=False)
        expect(run.returncode == 1 and text in run.stderr, f"{criteria}: {run.returncode} {run.stderr}")


def read_and_sent_again(sample):
    one, two, _ = sample.nodes
    other, wanted = (offer(one, f"paul@{DOMAIN}", f"Subject: Deed {number}") for number in (1, 2))
    wait_until(lambda: len(ids(two, "subject:deed status:delivered")) == 2, SECONDS, "both are delivered", 0.3)
    expect("Subject: Deed 2" in two.cli("queue", "cat", wanted).stdout, "the kept copy")
    two.cli("redeliver", "--delivered", wanted)
    again = [message["events"][0]["redelivery_of"] for message in two.cli_json("trace", "subject:deed")["messages"]]
    expect_equal(again, [wanted, "", ""], f"the redeliveries, which exclude {other}")
    run = two.cli("redeliver", "--delivered", ids(two, "to:@bigmail.example status:delivered")[0], check=False)
    expect("keep_delivered" in run.stderr, run.stderr)


def rejected_anywhere(sample):
    for node in sample.nodes:
        offer(node, f"pual@{DOMAIN}")
    one, two, _ = sample.nodes
    found = rejections(one, "--to", f"pual@{DOMAIN}")
    expect_equal([(event["node_id"], event["code"]) for event in found], [("3", 550), ("2", 550), ("1", 550)], "nodes")
    expect_equal(ids(one, "--to", f"pual@{DOMAIN}"), [], "accepted mail")
    expect_equal(rejections(two, found[0]["queue_id"]), found[:1], "by its id")
    expect_equal(rejections(two, "pual status:rejected", "--limit", "1", "--after", found[0]["queue_id"]), found[1:2],
                 "the second page")
    offer(two, f"accounts@{DOMAIN}", "Received: by loop.example\n" * 200 + "Message-ID: <loop@partner.example>")
    [looped] = rejections(one, "--to", f"accounts@{DOMAIN}", "--message-id", "loop@partner.example")
    expect_equal((looped["command"], looped["enhanced"]), ("DATA", "5.4.6"), "a refusal after the content")
    said = two.cli("trace", "--to", "anybody@bigmail.example").stdout
    expect(re.search(r"rejected .* 550 5\.7\.1 .* node 1", said), said)


def failed_logins(sample):
    one, two, three = sample.nodes
    for user in ("billing", "my-secret-password"):
        with connect(two) as client, contextlib.suppress(smtplib.SMTPAuthenticationError):
            client.starttls()
            client.ehlo()
            client.auth("PLAIN", lambda _=None, user=user: f"\0{user}\0wrong")
    expect_equal([(event["type"], event["code"]) for event in rejections(one, "user:billing status:login_failed")],
                 [("login_failed", 535)], "the user's logins")
    expect("my-secret" not in one.cli("trace", "--status", "login_failed").stdout, "an unknown name was recorded")
    key = one.cli_json("user", "key", "add", "marketing")["key"]
    port = harness.free_port()
    three.kill()
    answer = one.cli_json("trace", f"jnae@{DOMAIN}")
    expect("3" in answer["silent_nodes"] and answer["rejections"], f"with a dead node: {answer}")
    three.config.write_text(three.config.read_text() + f'api {{ address: "127.0.0.1:{port}" }}\n')
    three.start()

    def wrong_key_is_listed():
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, SECONDS)) as api:
            api.request("GET", "/v1/events", headers={"Authorization": f"Bearer {key[:-8]}{key[:-9:-1]}"})
            api.getresponse().read()
        return rejections(one, "user:marketing status:login_failed")
    expect_equal(wait_until(wrong_key_is_listed, SECONDS, "the API key", 1)[0]["command"], "API-KEY", "the mechanism")


def damage(node, text):
    journal = max((node.data / "history").glob("*.journal"))
    with journal.open("r+b") as file:
        file.seek(file.read().index(text))
        file.write(b"X")
    return journal


def damaged_file(sample):
    one, two, _ = sample.nodes
    damaged = offer(one, f"paul@{DOMAIN}", "Subject: Lease first")
    expect_equal(ids(two, "subject:lease"), [damaged], "before the damage")
    intact = offer(one, f"paul@{DOMAIN}", "Subject: Lease second")
    journal = damage(two, b"Lease first")
    run = two.cli("trace", "subject:lease")
    expect(intact in run.stdout and f"{journal.name} is damaged" in run.stderr, run.stdout + run.stderr)
    expect_equal(ids(one, "subject:lease"), [intact, damaged], "on another node")


def truncated_journal():
    options = harness.NodeOptions(routes={"*": f"[127.0.0.1]:{harness.free_port()}"}, retry_waits=("1h",), expiry="1d")
    with harness.Node(options) as node:
        node.start()
        with smtplib.SMTP("127.0.0.1", node.smtp_port, "client.example", SECONDS) as client:
            client.sendmail("pat@partner.example", "smithers@far.example", "Subject: Hello\n\nThe text\n")
        before = node.cli_json("trace", "to:smith")
        expect_equal((len(before["messages"]), before["missing"]), (1, []), "before the damage")
        node.terminate()
        damage(node, b"smithers")
        node.start()
        after = node.cli("trace", "to:smith")
        # The gap has no beginning if no entry of its group precedes the damage.
        expect(re.search("history is (missing or )?incomplete", after.stderr), after.stdout + after.stderr)


def main():
    counter = cases.from_arguments(__doc__)
    with sample_cluster.running() as sample:
        counter.run("mail is found by alias, extension, subject and status", by_what_is_remembered, sample)
        counter.run("a delivered message is read and sent again by its id", read_and_sent_again, sample)
        counter.run("rejections of all nodes are listed with their replies", rejected_anywhere, sample)
        counter.run("failed logins are listed, and a dead node is named", failed_logins, sample)
        counter.run("a damaged history file gives a warning and the other results", damaged_file, sample)
    counter.run("a single node that has truncated a damaged journal reports the gap", truncated_journal)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
