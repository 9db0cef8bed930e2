"""One-click unsubscribe for mail with fields or signatures of its own, CFBL signatures, and the unsubscribe page."""

import email
import re
import subprocess
import sys

import dkim

import cases
import dkim_oracles
import guide
import harness
import installed_world
import netns
import reports_world as reports
from bulk_world import SECONDS, SENDER
from cases import expect, expect_equal, wait_until

GUIDE = harness.ROOT / "docs/guides/suppression.md"
URL = "https://mail.shop.example"
RETURNS = "esp.example"  # Short, so that its key fits into a DNS reply of 512 bytes.
STREAM = f'streams {{ name: "news" kind: BULK unsubscribe_url: "{URL}" return_domain: "{RETURNS}" %s }}'
POST = "List-Unsubscribe=One-Click"
FOREIGN = "<https://app.example/leave>"
MAILTO = "<mailto:u@shop.example?subject=Leave>"


def message(fields="", sender=SENDER):
    return f"From: {sender}\r\n{fields}Subject: News\r\n\r\nHello.\r\n".encode()


def relayed(world, name, content):
    with world.smtp(user=None, source=installed_world.TRUSTED) as client:
        client.sendmail("www@web1.example", [f"{name}@people.test"], b"X-Holdfast-Stream: news\r\n" + content)
    return world.wait_for(f"{name}@people.test")[0].content


def unsubscribe_fields(content):
    """With our link as OURS."""
    header = email.message_from_bytes(content)
    return [re.sub(rf"<{URL}/unsubscribe/\w+>", "OURS", "".join(value.split()))
            for name in ("List-Unsubscribe", "List-Unsubscribe-Post") for value in header.get_all(name, [])]


def signers(content):
    """The domains whose signatures cover CFBL-Address."""
    return [re.search(r"\bd=([^;]*)", value)[1] for value in email.message_from_bytes(content).get_all("DKIM-Signature")
            if "CFBL-Address" in value]


def a_dry_run_warns(world, _records):
    def warnings(stream):
        (world.folder / "list.csv").write_text("email\na@people.test\n")
        (world.folder / "text").write_text("Hello.\n")
        return str(world.node.cli_json(
            "mailing", "send", "--list", str(world.folder / "list.csv"), "--text", str(world.folder / "text"),
            "--sender", SENDER, "--subject", "x", "--header", f"List-Unsubscribe: {MAILTO}", "--stream", stream,
            "--dry-run")["warnings"])

    world.set_policy(STREAM % "" + 'streams { name: "other" kind: BULK return_domain: "keyless.example" }')
    for stream in ("news", "other"):
        said = warnings(stream)
        expect_equal(["one-click" in said, "CFBL" in said], [stream == "other"] * 2, said)


def all_mail_has_one_click_and_both_signatures(world, records):
    padding = f"X-Padding: {'x' * 60}\r\n" * 600
    arrived = {}
    for name, fields, expected in (
            ("none", "", "OURS"),
            ("mailto", f"List-Unsubscribe: {MAILTO}\r\n", f"OURS,{MAILTO}"),
            ("url", f"{padding}list-unsubscribe: {FOREIGN},\r\n\t{MAILTO}\r\n", f"OURS,{MAILTO}"),
            ("http", f"List-Unsubscribe: <http://app.example/>\r\nList-Unsubscribe-Post: {POST}\r\n", "OURS"),
            ("post", f"List-Unsubscribe-Post: {POST}\r\n", "OURS"),
            ("own", f"List-Unsubscribe: {FOREIGN}\r\nList-Unsubscribe-Post: {POST}\r\n", FOREIGN)):
        content = arrived[name] = relayed(world, name, message(fields))
        expect_equal(unsubscribe_fields(content), [expected, POST], name)
        expect_equal(signers(content), ["shop.example", RETURNS], name)
        expect(content.endswith(b"\r\n\r\nHello.\r\n") and content.count(b"Subject: News\r\n") == 1, content[-300:])
    expect(padding.encode() in arrived["url"], "other fields were changed")
    # Some verifiers are content with one good signature.
    arrived["second alone"] = arrived["none"][arrived["none"].index(b"\nDKIM-Signature") + 1:]
    return dkim_oracles.verify(records, arrived)


def a_signature_is_broken_only_if_holdfast_signs(world, records):
    key = subprocess.run(["openssl", "genrsa", "-traditional", "1024"], capture_output=True, check=True).stdout
    public = subprocess.run(["openssl", "rsa", "-pubout"], input=key, capture_output=True, check=True).stdout

    def lookup(name, **_):
        return records.get(name.decode().rstrip("."), "").encode() or b"p=" + b"".join(public.splitlines()[1:-1])

    for name, domain, covered, fields, valid in (
            ("resigned", "shop.example", b"list-unsubscribe", ["OURS", POST], [True, True, False]),
            ("uncovered", "far.example", b"subject", ["OURS", POST], [True, True]),
            ("covered", "far.example", b"list-unsubscribe", [], [True, True])):
        content = message(sender=f"a@{domain}")
        content = dkim.sign(content, b"app", domain.encode(), key, include_headers=[b"from", covered]) + content
        content = relayed(world, name, content)
        expect_equal(unsubscribe_fields(content), fields, name)
        expect_equal([dkim.DKIM(content).verify(at, lookup) for at in range(len(valid))], valid, name)
    wait_until(lambda: world.node.said().count("event=unsubscribe_not_added") == 1, SECONDS, world.node.log_tail)


def the_page_names_the_sender_and_has_the_streams_text(world, _records):
    link = re.search(rb"/unsubscribe/\w+", relayed(world, "reader", message()))[0].decode()
    page = world.request("GET", link, key="").body.decode()
    expect(">shop.example<" in page and "reader" not in page, page)
    world.set_policy(STREAM % guide.block(GUIDE, "done_title").replace("Müller", "<b>Müller"))
    page = world.request("GET", link, key="").body.decode()
    for part in ('lang="de"', "&lt;b&gt;Müller &amp; Co.", "<button>Abmelden<", "nicht mehr erhalten?"):
        expect(part in page, page)
    done = world.request("POST", link, POST.encode(), "", headers={"Content-Type": "application/x-www-form-urlencoded"})
    expect(b"<h1>Sie sind abgemeldet<" in done.body, done.body)
    reports.wait_suppressed(world, "reader@people.test")


def fraud_and_microsofts_format_are_complaints(world, _records):
    attached = b"--b\r\nContent-Type: message/rfc822\r\n\r\n"
    for name, start in (
            ("fraud", b"--b\r\nContent-Type: message/feedback-report\r\n\r\nFeedback-Type: fraud\r\n\r\n" + attached),
            ("junk", attached + b"X-HmXmrOriginalRecipient: junk@people.test\r\n")):
        report = b"Content-Type: multipart/mixed; boundary=b\r\n\r\n" + start + relayed(world, name, message())
        reports.send_report(world, f"fbl@{RETURNS}", report + b"\r\n--b--\r\n", source=netns.HUB)
        reports.wait_suppressed(world, f"{name}@people.test")


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    with installed_world.World(policy=STREAM % "") as world:
        records = {**world.add_dkim(), **world.add_dkim(RETURNS)}
        for case in (a_dry_run_warns, all_mail_has_one_click_and_both_signatures,
                     a_signature_is_broken_only_if_holdfast_signs, the_page_names_the_sender_and_has_the_streams_text,
                     fraud_and_microsofts_format_are_complaints):
            counter.run(case.__name__.replace("_", " "), case, world, records)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
