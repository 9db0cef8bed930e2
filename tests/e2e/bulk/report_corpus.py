"""Real bounces and complaints from the corpus set-of-emails, sent to a node. Sisimai supplies the expected results.

The corpus is not part of the repository: `ops/dev test --oracle DIR` names the directory that has it.
"""

import email
import json
import os
import pathlib
import re
import subprocess
import sys

import bulk_world
import cases
import reports_world as reports
from cases import expect, expect_equal

CORPUS = pathlib.Path(os.environ.get("HOLDFAST_ORACLE", "/nonexistent"), "set-of-emails")
SISIMAI = """use Sisimai; use JSON::PP;
print encode_json({map { $_ => [map { [$_->reason, $_->softbounce + 0] } @{Sisimai->make($_) || []}] } @ARGV});"""
# Sisimai's reasons that are about the sender, its server or the content.
BLAMES_SENDER = {"blocked", "rejected", "spamdetected", "virusdetected", "policyviolation", "securityerror",
                 "contenterror", "mesgtoobig", "toomanyconn", "norelaying", "syntaxerror"}
NO_ADDRESS = {"userunknown", "hostunknown", "hasmoved"}
# Model-labelled: what the samples say about a missing or unusable address where Sisimai gives another reason.
SAYS_NO_ADDRESS = re.compile(r"user unknown|unknown user|no such user|does not exist|not found|doesn't have a|"
                             r"invalid address|address syntax|does not accept mail", re.I)
# Model-labelled: whether a sample suppresses, where its words contradict Sisimai. The first says "inactive email
# address", and the others "The email account that you tried to reach does not exist".
OWN_READING = {"rhost-apple-04.eml": False, "rfc3464-42.eml": True, "rfc3464-66.eml": True}
ARF_TYPES = {"abuse": "complained", "opt-out": "complained", "auth-failure": "unclassified"}


def content_of(path):
    """Without the line that begins a message in an mbox file, and without NUL, which SMTP does not allow."""
    return re.sub(rb"\r?\n", b"\r\n", re.sub(rb"\AFrom .*\n", b"", path.read_bytes().replace(b"\0", b"")))


def has_part(path, media_type):
    return any(part.get_content_type() == media_type for part in email.message_from_bytes(content_of(path)).walk())


def delivered(world, prefix, count):
    """The sink's records of one message to that many recipients."""
    addresses = [f"{prefix}{number}@people.test" for number in range(count)]
    for start in range(0, count, 100):
        reports.send_news(world, addresses[start:start + 100])
    return [world.wait_for(address)[0] for address in addresses]


def feedback_for(world, records):
    def found():
        events = reports.events(world, "bounced", "deferred", "complained", "unclassified")
        by_address = {event["recipients"][0]: event for event in events
                      if event["recipients"] and (event["late"] or event["type"] != "deferred")}
        ours = [by_address.get(record.recipients[0]) for record in records]
        return all(ours) and ours
    return cases.wait_until(found, reports.SECONDS, "an event for each report", poll=0.3)


def bounces(world):
    paths = sorted(path for path in CORPUS.glob("*/*.eml") if not path.name.startswith("arf-"))
    records = delivered(world, "user", len(paths))
    with world.smtp(user=None) as client:
        for path, record in zip(paths, records):
            client.sendmail("", [record.sender], content_of(path))
    events = dict(zip(paths, feedback_for(world, records)))
    ours = {path: event["suppresses"] for path, event in events.items()}
    run = subprocess.run(["perl", "-e", SISIMAI, *map(str, paths)], capture_output=True, timeout=300, check=True)
    answers = {pathlib.Path(name): found for name, found in json.loads(run.stdout).items()}
    blaming = [path for path in paths if answers[path] and all(one[0] in BLAMES_SENDER for one in answers[path])]
    expect(len(blaming) > 50, f"only {len(blaming)} samples blame the sender")
    expect_equal([path.name for path in blaming if ours[path]], [], "suppressing samples that blame the sender")
    reasons = {path: {reason for reason, _ in answers[path]} for path in paths}
    expect_equal([path.name for path in paths if ours[path] and not reasons[path] & NO_ADDRESS
                  and not SAYS_NO_ADDRESS.search(events[path]["text"])], [], "suppressing without a missing address")
    unknown = [ours[path] for path in paths if "userunknown" in reasons[path]]
    expect(sum(unknown) >= 0.85 * len(unknown) > 0, f"{sum(unknown)} of {len(unknown)} unknown users are suppressed")
    replies = [path for path in paths if path.name.startswith(("rfc3834", "is-not-bounce"))]
    expect_equal({events[path]["type"] for path in replies}, {"unclassified"}, "mail that is no bounce")

    def agreement(some, least):
        differing = [path.name for path in some
                     if ours[path] != OWN_READING.get(path.name, any(soft == 0 for _, soft in answers[path]))]
        expect(len(differing) <= (1 - least) * len(some), f"{len(differing)} of {len(some)} differ: {differing}")
        return f"{len(some) - len(differing)} of {len(some)}"
    standard = [path for path in paths if has_part(path, "message/delivery-status")]
    expect(len(standard) > 200, f"only {len(standard)} samples have a status part")
    # Sisimai calls a bounce "filtered", and soft, if it cannot see that the reply was to RCPT. That includes replies
    # such as "5.1.1 Mailbox does not exist", so this reason does not say whether the address exists.
    decided = [path for path in standard if all(reason != "filtered" for reason, _ in answers[path])]
    return (f"{len(paths)} samples; {agreement(standard, 0.94)} with a status part agree, {agreement(decided, 0.97)} "
            f"without `filtered`; none of {len(blaming)} that blame the sender suppresses; "
            f"{sum(unknown)} of {len(unknown)} with `userunknown` do")


def complaints(world):
    paths = [path for path in sorted(CORPUS.glob("*/arf-*.eml")) if has_part(path, "message/feedback-report")]
    expect(len(paths) >= 10, f"only {len(paths)} feedback reports")
    records = delivered(world, "reader", len(paths))
    expected = []
    for path, record in zip(paths, records):
        content = content_of(path)
        expected.append(ARF_TYPES[re.search(rb"^Feedback-Type: *(\S+)", content, re.M)[1].decode()])
        token = email.message_from_bytes(record.content)["CFBL-Feedback-ID"]
        start = re.search(rb"^Content-Type: \w+/rfc822.*?\r\n\r\n", content, re.M | re.S | re.I).end()
        reports.send_report(world, reports.FEEDBACK_ADDRESS, content)
        reports.send_report(world, reports.FEEDBACK_ADDRESS,
                            content[:start] + f"CFBL-Feedback-ID: {token}\r\n".encode() + content[start:])
    expect_equal([event["type"] for event in feedback_for(world, records)], expected, "events")
    anonymous = [event for event in reports.events(world, "unclassified") if not event["recipients"]]
    expect_equal(len(anonymous), len(paths), "events of the reports without a token")
    complained = {record.recipients[0] for record, kind in zip(records, expected) if kind == "complained"}
    reports.wait_suppressed(world, *complained)
    expect_equal({address for address in reports.suppressed(world) if address.startswith("reader")}, complained, "rows")
    return f"{len(complained)} complaints among {len(paths)} reports"


def main():
    counter = cases.from_arguments(__doc__)
    if not CORPUS.is_dir():
        counter.skip("the corpus set-of-emails", "it needs `ops/dev test --all --oracle DIR`")
        return counter.finish()
    with bulk_world.World(policy=reports.STREAM) as world:
        counter.run("bounces agree with Sisimai", bounces, world)
        counter.run("feedback reports count only with our token", complaints, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
