"""Each check of chaos with --features passes correct evidence, and reports each kind of wrong evidence."""

import json
import sys
from dataclasses import replace

import account
import cases
import chaos_evidence as evidence
import chaos_receivers
from cases import expect_equal

ORDER = evidence.Arrival("d", "10.231.0.201", "out201.pool.test", ("d",))
NEWS = evidence.Arrival("a", "10.231.0.211", "out211.pool.test", ("a",))
PLAIN = evidence.Arrival("check-1", "10.231.0.1", "node1.test", ("check-1",))
ARRIVALS = [ORDER, NEWS, PLAIN]


def expect_findings(findings, *kinds):
    expect_equal(tuple(finding.partition(":")[0] for finding in findings), kinds, "findings")


def pools():
    expect_findings(evidence.pool_findings(ARRIVALS, {"a", "d"}))
    expect_findings(evidence.pool_findings(ARRIVALS, {"b"}), "delivered from an unknown address")
    expect_findings(evidence.pool_findings([ORDER], set()), "unused pools")
    expect_findings(evidence.pool_findings([ORDER, replace(NEWS, ehlo_name="node1.test")], set()), "wrong EHLO name")
    for wrong in (replace(NEWS, id=ORDER.id), replace(PLAIN, id=ORDER.id), replace(NEWS, id=PLAIN.id)):
        expect_findings(evidence.pool_findings([*ARRIVALS, wrong], set()), "wrong source address")


def milter():
    expect_findings(evidence.milter_findings(ARRIVALS, {"x"}, {"a"}))
    expect_findings(evidence.milter_findings(ARRIVALS, set(), {"a"}), "the milter rejected nothing")
    expect_findings(evidence.milter_findings(ARRIVALS, {"d"}, {"a"}), "rejected but delivered")
    expect_findings(evidence.milter_findings(ARRIVALS, {"x"}, {"x"}), "rejected but acknowledged")
    for marks in ((), ("a", "a"), ("d",)):
        expect_findings(evidence.milter_findings([replace(NEWS, marks=marks)], {"x"}, set()), "not marked exactly once")


def signatures():
    # printf 'm1.17.{}' | openssl dgst -sha256 -hmac key -binary | base64
    post = evidence.Post({"webhook-id": "m1", "webhook-timestamp": "17",
                          "webhook-signature": "v1,+cjS0Fti9uFYiJYd5R+T+ry/UxkPtnPLTZAXcZ8ei5M="}, b"{}", True)
    expect_findings(evidence.signature_findings([post], "whsec_a2V5"))
    expect_findings(evidence.signature_findings([post], "whsec_AAAA"), "invalid signature")
    for wrong in (replace(post, body=b"[]"), replace(post, headers={})):
        expect_findings(evidence.signature_findings([post, wrong], "whsec_a2V5"), "invalid signature")


def events():
    first = {"id": "1", "type": "delivered", "sender": "s", "mailing": "", "message_id": "<a@b>", "recipients": ["x"]}
    second = {**first, "id": "2", "type": "bounced", "recipients": ["y"]}

    def found(*more, acknowledged=True):
        posts = [evidence.Post({}, json.dumps({"data": [first]}).encode(), acknowledged),
                 evidence.Post({}, json.dumps({"data": [second, *more]}).encode(), True)]
        results = {("a", "x", "delivered"), ("a", "y", "bounced")}
        return evidence.event_findings(evidence.acknowledged_events(posts), results)
    expect_findings(found(first, {**second, "id": "3", "type": "suppressed", "message_id": "<other@b>"}))
    expect_findings(found(acknowledged=False), "results without an event")
    for event in (first, second):
        expect_findings(found({**event, "id": "3", "type": "suppressed"}), "events without such a result")
    expect_findings(found({**first, "id": "3"}), "results with several event ids")
    expect_findings(found({**first, "sender": "t"}), "different events with one id")
    expect_findings(found({"id": "3", "type": "missing"}), "gaps in the history")


def suppressions():
    entries = [account.Acknowledged(identity, "", recipient)
               for identity, recipient in (("b", "x"), ("a", "x"), ("check-1", "x"), ("b", "y"), ("b", "z"))]
    notices = [account.Notice("a", "x", "failed", "5.1.1", ""), account.Notice("a", "y", "failed", "4.4.7", "")]
    expect_equal(evidence.suppressed(entries, notices), {entries[0]}, "suppressed")


def sessions():
    message = "DATA\nX-Chaos-Milter: a\nX-Holdfast-Id: a\nX-Chaos-Milter: b\n\nX-Chaos-Milter: body\n\n.\n"
    refused = "MAIL FROM:<s@b>\nDATA\nRSET\n"
    text = f"EHLO {NEWS.ehlo_name}\n{refused}MAIL FROM:<>\n{message}MAIL FROM:<s@b>\n{message}"
    octets = text.replace("\n", "\r\n").encode()
    for cut in range(len(octets)):
        reader = chaos_receivers.SessionReader(NEWS.address)
        expect_equal([*reader.read(octets[:cut]), *reader.read(octets[cut:])], [replace(NEWS, marks=("a", "b"))],
                     f"cut at {cut}")


if __name__ == "__main__":
    sys.exit(cases.main(__doc__, [(case.__name__, case)
                                  for case in (pools, milter, signatures, events, suppressions, sessions)]))
