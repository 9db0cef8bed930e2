"""Sends a message, waits for it or its DSN at the sink, and compares what arrived with what was sent."""

import asyncio
import email
import email.utils
import re

import cases
import samples
import smtp_client

SECONDS = 30


def send(port, recipients, content, sender="sender@back.test", parameters=""):
    """One message over a connection of our own client; returns the reply to the final dot."""
    async def go():
        connection = await smtp_client.Connection.open(port)
        try:
            return await connection.send(sender, recipients, content, parameters)
        finally:
            await connection.close()
    try:
        return asyncio.run(go())
    except smtp_client.Refused as error:
        raise cases.CaseFailed(f"refused: {error}") from None


def arrived(sink, identity, count=1):
    """Waits for the records (messages, not notices) that carry the id."""
    def found():
        records = [record for record in sink.find(identity) if record.sender]
        return records if len(records) >= count else None
    records = cases.wait_until(found, SECONDS, f"{count} messages with id {identity} at the sink")
    cases.expect_equal(len(records), count, f"messages with id {identity}")
    return records


def expect_same(record, content, hops=1):
    got = samples.below_our_trace(record.content, hops)
    if got == content:
        return
    if got is None:
        raise cases.CaseFailed(f"fewer than {hops} Received fields on top: {record.content[:300]!r}")
    raise cases.CaseFailed(f"changed {difference(got, content)}")


def expect_sample(got, name, content):
    """`got` is what stands below the trace of all hops. A text without a header gets one; others are unchanged."""
    cases.expect(got is not None, "too few Received fields on top")
    if name == "no-header":
        cases.expect(got.endswith(b"\r\n\r\n" + content), f"changed: {got[:400]!r}")
        return
    cases.expect(got == content, f"changed {difference(got, content)}")


def expect_completed(record, fields, body):
    """Below our Received field stand `fields`, those that the client left out, an empty line, and the body."""
    head, _, got = samples.below_our_trace(record.content).partition(b"\r\n\r\n")
    cases.expect_equal(got, body, "body")
    cases.expect(head.startswith(fields), f"the client's fields are not first: {head!r}")
    message = email.message_from_bytes(head + b"\r\n\r\n")
    for name in ("Date", "From", "Message-ID"):
        cases.expect_equal(len(message.get_all(name, [])), 1, f"{name} fields in {head!r}")
    date = email.utils.parsedate_to_datetime(message["Date"])
    cases.expect(date.tzinfo is not None, f"a Date without a zone: {message['Date']!r}")
    return message


def difference(got, content):
    """Where the two differ first, and what stands there."""
    place = next((i for i, (a, b) in enumerate(zip(got, content)) if a != b), min(len(got), len(content)))
    return (f"at octet {place}: sent {content[max(0, place - 30):place + 40]!r}, "
            f"received {got[max(0, place - 30):place + 40]!r}")


def notices_of(sink, identity):
    return [notice for notice in sink.account_parts()[1] if notice.id == identity]


def bounce_of(sink, identity):
    """Waits for the one notice about a message with one recipient."""
    notices = cases.wait_until(lambda: notices_of(sink, identity), SECONDS, f"a notice about {identity}")
    cases.expect_equal(len(notices), 1, "recipients reported")
    return notices[0]


def trace_of(record):
    """Our Received field, unfolded."""
    return record.content[:record.content.find(b"\r\n" + samples.below_our_trace(record.content)[:20])].decode()


def arrived_for(sink, recipient):
    """Waits for the one record for a recipient; for clients that write their own header."""
    def found():
        return [record for record in sink.records() if recipient in record.recipients]
    records = cases.wait_until(found, SECONDS, f"a message for {recipient} at the sink")
    cases.expect_equal(len(records), 1, f"messages for {recipient}")
    return records


def signature_of(content: bytes) -> str:
    """d= and s= of the field on top; "" if there is none."""
    field = re.match(rb"DKIM-Signature:(.*?)\r\n(?! )", content, re.S)
    if not field:
        return ""
    tags = dict(tag.strip().split("=", 1) for tag in field.group(1).decode().split(";"))
    return f"{tags['d']} {tags['s']}"
