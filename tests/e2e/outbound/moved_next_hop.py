"""A configured next hop whose address changes within its TTL, as that of a recreated container does."""

import sys

import cases
import dns_responder
import emails
import harness
import scripted_smtp
from cases import wait_until

SECONDS = 30
NAME = "mailpit.test"


def deliver_after_a_failure(node, zone, port, address):
    """The message fails at first. Then the next hop appears at `address`."""
    recipient = f"user@{address}.test"
    emails.send(node.smtp_port, [recipient], b"Subject: moved\r\n\r\n")
    wait_until(lambda: node.cli_json("queue", "list", "--state", "deferred")["messages"], SECONDS, "a failed attempt")
    zone[NAME] = dns_responder.Answer(((dns_responder.A, address),))
    with scripted_smtp.Host(address, port) as host:
        def delivered():
            node.cli("queue", "retry", "--all")
            return recipient in host.delivered()
        wait_until(delivered, SECONDS, lambda: node.cli("queue", "list").stdout, poll=0.5)
        harness.wait_empty([node])


def main():
    counter, zone, port = cases.from_arguments(__doc__), {}, harness.free_port()
    with dns_responder.Responder(zone, ttl=600) as dns, harness.Node(harness.NodeOptions(
            routes={"*": f"[{NAME}]:{port}"}, retry_waits=("1h",), expiry="1d",
            node_extra=f'resolver {{ forwarders: "127.0.0.1:{dns.port}" }}')) as node, counter.story():
        node.start()
        counter.run("it appears after mail for it", deliver_after_a_failure, node, zone, port, scripted_smtp.FIRST)
        counter.run("it returns at another address", deliver_after_a_failure, node, zone, port, scripted_smtp.SECOND)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
