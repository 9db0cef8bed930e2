"""DNS blocklists, served by rbldnsd, with the policy of docs/guides/blocklists.md.

  ops/dev run tests/e2e/backup_mx/blocklists.py [--only NAME]
"""

import contextlib
import pathlib
import smtplib
import sys
import time

import cases
import guide
import harness
import installed
import netns
import rbldnsd
from cases import expect, expect_equal, wait_until

GUIDE = harness.ROOT / "docs/guides/blocklists.md"
KEY = "k3y0fthecustomer"
PAID = f"{KEY}.zen.paid.test"
LISTED, OTHER_CODE, ERROR_CODE, CLEAN, EXEMPT, PAID_LISTED = (f"10.0.1.{number}" for number in range(1, 7))
TRUSTED, UNKNOWN = "10.0.2.1", "10.0.1.99"
ZONES = {
    "bl.example.net": "".join(f"{client} :127.0.0.2:\n" for client in (LISTED, EXEMPT, TRUSTED)),
    PAID: f"{PAID_LISTED} :127.0.0.11:\n{OTHER_CODE} :127.0.0.12:\n{ERROR_CODE} :127.255.255.254:\n",
    "expired.test": "0.0.0.0/0 :127.0.0.2:\n",
}


def documented_policy():
    exceptions = guide.block(GUIDE, "blocklist_exceptions").replace("192.0.2.0/24", EXEMPT)
    return guide.block(GUIDE, "zone_secret") + exceptions


def add_to_policy(node, lines):
    """To that of `setup`."""
    node.cli("policy", "apply", "-", input_text=(node.etc / "policy.textproto").read_text() + lines)


def rcpt(node, client, recipient="anna@example.com"):
    """(code, text) of the reply to RCPT."""
    with smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", 60, (client, 0)) as session:
        session.ehlo()
        expect_equal(session.mail("a@sender.test")[0], 250, "MAIL")
        code, text = session.rcpt(recipient)
        return code, text.decode()


def listed_client_is_refused(node, _server):
    expect_equal(rcpt(node, LISTED),
                 (554, f"5.7.1 Client address [{LISTED}] is listed in the DNS blocklist free"), "RCPT")
    expect_equal(rcpt(node, CLEAN)[0], 250, "a client that is not listed")
    expect(node.metric('holdfast_blocklist_lookups_total{list="free",result="listed"}'), "the listing is not counted")
    expect_equal([row["reason"] for row in node.cli_json("stats")["rejections"]], ["blocklist"], "the statistics")


def only_configured_codes_count(node, _server):
    expect_equal(rcpt(node, PAID_LISTED)[0], 554, "the last code of the range")
    expect_equal(rcpt(node, OTHER_CODE)[0], 250, "a code outside the range")
    expect_equal(rcpt(node, ERROR_CODE)[0], 250, "an error code")
    expect_equal(node.metric('holdfast_blocklist_lookups_total{list="zen",result="ignored_code"}'), 2, "ignored codes")


def exceptions_pass(node, server):
    for recipient in ("Postmaster@example.com", "abuse@example.com"):
        expect_equal(rcpt(node, LISTED, recipient)[0], 250, recipient)
    expect_equal(rcpt(node, LISTED, "postmaster@foreign.test"), (550, "5.7.1 Relaying denied"), "a foreign postmaster")
    for client in (EXEMPT, TRUSTED):
        expect_equal(rcpt(node, client)[0], 250, client)
        expect(".".join(reversed(client.split("."))) + ".bl" not in server.log_text(), f"{client} was looked up")


def list_of_everybody_is_disabled(node, _server):
    disabled = 'holdfast_blocklist_disabled{list="zen"}'
    for value, reason in (("expired.test", "it answers for 127.0.0.1"), (f"{KEY} !", "is not a DNS zone")):
        node.cli("secret", "set", "zen-zone", input_text=value + "\n")
        wait_until(lambda reason=reason: rcpt(node, CLEAN)[0] != 250 or reason in node.log_text(), 30, reason)
        expect(reason in node.log_text(), "a client was refused by a list that lists everybody")
        expect_equal(node.metric(disabled), 1, disabled)
        expect_equal(rcpt(node, LISTED)[0], 554, "the other list")
    node.cli("secret", "set", "zen-zone", input_text=PAID + "\n")
    wait_until(lambda: node.metric(disabled) == 0, 30, "the list is enabled again")
    expect_equal(rcpt(node, PAID_LISTED)[0], 554, "a listed client")


def silence_is_acceptance(node, server):
    add_to_policy(node, 'blocklists { name: "zen" zone_secret: "zen-zone" timeout: "2s" }')
    server.freeze()
    begin = time.monotonic()
    expect_equal(rcpt(node, UNKNOWN)[0], 250, "RCPT")
    seconds = time.monotonic() - begin
    expect(seconds < 15, f"RCPT waited for {seconds:.1f} s")
    expect(node.metric('holdfast_blocklist_lookups_total{list="zen",result="no_answer"}'), "silence is not counted")
    return f"after {seconds:.1f} s"


def key_is_never_shown(node, server):
    said = [rcpt(node, PAID_LISTED)[1], node.log_text(), node.http("/metrics")[1], node.cli("policy", "show").stdout,
            node.cli("audit", "list").stdout]
    expect(KEY in server.log_text(), "the zone with the key was never queried")
    expect_equal([text for text in said if KEY in text], [], "texts with the key")


@contextlib.contextmanager
def world():
    with installed.Site(local=True) as site, rbldnsd.Rbldnsd(ZONES) as server:
        site.add_clients(LISTED, OTHER_CODE, ERROR_CODE, CLEAN, EXEMPT, PAID_LISTED, TRUSTED, UNKNOWN)
        pathlib.Path("/etc/resolv.conf").write_text(f"nameserver {rbldnsd.ADDRESS}\n")  # The site's own file.
        node = site.setup("--domain", "example.com", "--next-hop", site.next_hop, "--trust", TRUSTED, role="backup-mx")
        node.cli("secret", "set", "zen-zone", input_text=PAID + "\n")
        add_to_policy(node, documented_policy())
        yield node, server


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    with world() as parts:
        counter.run("a listed client is refused at RCPT", listed_client_is_refused, *parts)
        counter.run("only the configured codes count", only_configured_codes_count, *parts)
        counter.run("postmaster, exceptions and trusted clients pass", exceptions_pass, *parts)
        counter.run("a list that lists 127.0.0.1 is disabled", list_of_everybody_is_disabled, *parts)
        counter.run("a list that does not answer refuses nobody", silence_is_acceptance, *parts)
        counter.run("the key in a zone is never shown", key_is_never_shown, *parts)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
