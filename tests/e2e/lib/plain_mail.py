"""Submits generated messages whose content does not matter, and finds their copies at the sink."""

import asyncio

import smtp_client
import talk
from cases import expect


def offer(session, recipient, identity, sender="sender@back.test"):
    """The reply to the final dot; empty when the node has gone away."""
    reply = session.begin(sender, recipient)
    expect(reply.startswith("354"), f"no 354 but: {reply}")
    session.write(smtp_client.stuff(smtp_client.make_message(identity, sender, recipient, 100)))
    return session.say(".")


def send(node, recipient, identity, sender="sender@back.test"):
    """One message by the plain way; the reply to the final dot."""
    with talk.Talk(node.smtp_port) as session:
        reply = offer(session, recipient, identity, sender)
        expect(reply.startswith("250"), f"message not accepted: {reply}")
        session.say("QUIT")
        return reply


def copies_of(sink, identity):
    return [copy for copy in sink.account_parts()[0] if copy.id == identity]


def send_many(node, domain, count, sender_domain="back.test"):
    load = smtp_client.Load(node.smtp_port, f"from{sender_domain[:4]}", 1, smtp_client.LoadOptions(
        messages_max=count, local_parts=("mailing",), domains=(domain,), large_every=1 << 30, small_bytes_max=2000,
        sender_domain=sender_domain))
    asyncio.run(load.run())
