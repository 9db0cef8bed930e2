"""`holdfast import postfix` against a private Postfix, with random configurations.

Postfix and a node with the imported files get the same clients, senders and recipients, and deliver to the same hosts.
The node may accept or deliver more than Postfix only in the cases that docs/guides/from-postfix.md lists, and less only
if the import printed a NOT POSSIBLE line about it. What Postfix defers, it must not refuse. Every other draw is an
inbound gateway. Everything runs in a network namespace of its own, so the ports are fixed.

  ops/dev run tests/e2e/interop/postfix_differential.py [--count N] [--seed FIRST]
"""

import collections
import contextlib
import dataclasses
import json
import re
import smtplib
import sys

import cases
import harness
import netns
import postfix
import postfix_configurations as configurations
from cases import Cases, expect, wait_until
from postfix_configurations import Configuration, Offer
from postfix_world import SECONDS, Arrival, Arrivals, World, imported_node, not_possible, offer_all, private_world

# Settings whose NOT POSSIBLE lines can explain that the node refuses what Postfix accepted.
ACCESS_SETTING = re.compile(r"mynetworks.*|smtpd_\w+_restrictions|smtpd_tls_security_level|relay_domains|\d+")
# The reply for a recipient whose transport is `error` or `retry`.
NO_TRANSPORT = re.compile(r"^\d+ \d\.1\.1 (?!.*User unknown)")
CLOSED_PORT = "trusted clients refused on the submission port"
EXTENSION = "extensions accepted where there is a recipient list"
LOST_ALIAS = re.compile("does not apply to incoming mail|reaches only the targets|only the recipients that")
ALIASED, VERIFIED, DEFERRED = "incoming mail delivered by an alias", "refused after a probe", "both defer"
OTHER_LOGIN = "own login is used|no route names this host|MX host of the next hop|login needs a host"


@dataclasses.dataclass(frozen=True)
class Outcome:
    reply: str  # Empty: accepted.
    arrival: Arrivals


def etrn_codes() -> dict[str, int]:
    """The replies to an untrusted client, by domain."""
    with (contextlib.suppress(smtplib.SMTPConnectError, smtplib.SMTPServerDisconnected),
          smtplib.SMTP(configurations.LISTEN, 2525, "client.test", SECONDS, (configurations.STRANGER, 0)) as client):
        client.ehlo()
        return {domain: client.docmd("ETRN", domain)[0] for domain in configurations.DOMAINS[:5]}
    return {}


def outcomes(world: World, name: str, replies: list[str]) -> list[Outcome]:
    return [Outcome(reply, world.arrivals.pop(f"offer {name}-{number}", {})) for number, reply in enumerate(replies)]


def through_postfix(world: World, seed: int, configuration: Configuration) -> tuple[list[Outcome], dict[str, int]]:
    old = world.old
    services = "".join(line for line in postfix.MASTER.splitlines(True) if not line.endswith(("smtp\n", "smtpd\n")))
    with old.running_with({"main.cf": configuration.main_text(world.settings),
                           "master.cf": services + configuration.master_text(), **configuration.tables}):
        replies = offer_all(configuration.offers, f"postfix-{seed}")
        wait_until(lambda: old.queue_empty(("incoming", "active")), SECONDS,
                   lambda: f"Postfix tries every message:\n{old.log_text()[-3000:]}", poll=0.02)
        return outcomes(world, f"postfix-{seed}", replies), etrn_codes()


def has_failed(entry: dict) -> bool:
    """It was attempted, or its next hop has failed. A wait for a limit ends by itself, so it does not count."""
    reason = entry.get("state_reason", "")
    return bool(entry.get("last_status")) or " is unreachable since " in reason or (
        " until " in reason and " limit of " not in reason)


def is_settled(node: harness.Node) -> bool:
    pages = node.cli("--output", "json", "queue", "list", "--limit", "0").stdout.splitlines()
    return all(has_failed(entry) for page in pages for entry in json.loads(page).get("messages", []))


def through_node(world: World, seed: int,
                 configuration: Configuration) -> tuple[list[Outcome], dict[str, int], list[dict], str]:
    """Also the NOT POSSIBLE lines of the import, and the files that it wrote, with the hosted domains."""
    with imported_node(world, "ops@client.test", configuration.hosted) as (node, report, files):
        if any(offer.logs_in for offer in configuration.offers):
            node.cli("user", "add", configurations.USER, "--senders", "@client.test", "--password-stdin",
                     input_text=configurations.PASSWORD + "\n")
        replies = offer_all(configuration.offers, f"node-{seed}")
        wait_until(lambda: is_settled(node), SECONDS,
                   lambda: f"the node tries every message:\n{node.cli('queue', 'list').stdout}")
        files += node.cli("hosted", "list").stdout
        return outcomes(world, f"node-{seed}", replies), etrn_codes(), not_possible(report), files


def said_of_alias(offer: Offer, lost: list[dict]) -> str:
    """What the report says about the recipient's alias or catch-all."""
    keys = (offer.recipient.replace("+tag", ""), offer.recipient[offer.recipient.index("@"):])
    return "\n".join(one["text"] for one in lost if one["name"] in keys)


def judge_refusals(old: Outcome, new: Outcome, lost: list[dict], relays: bool) -> str:
    if old.reply.startswith("4") and new.reply.startswith("4"):
        return DEFERRED
    if not old.reply.startswith("4") or not new.reply.startswith("5"):
        return "both refuse"
    if new.reply.startswith("530"):
        return "authentication required"
    if "unverified address" in old.reply and "5.1.1" in new.reply and any(
            "listed recipients" in one["text"] for one in lost):
        return "unlisted, and refused before Postfix's probe has an answer"
    if "Relay access denied" in old.reply and "(check " in new.reply:
        return "checks come before relay control"
    is_reported = any(ACCESS_SETTING.fullmatch(one["name"]) for one in lost)
    return "refused by a rule, as reported" if relays and is_reported else ""


def judge_access(offer: Offer, old: Outcome, new: Outcome, lost: list[dict], relays: bool) -> str:
    """For an offer that only one side accepted: the documented reason, or "". `relays`: the client may relay anyway."""
    said = "\n".join(setting["text"] for setting in lost)
    if new.reply and LOST_ALIAS.search(said_of_alias(offer, lost)):
        return "alias not converted, as reported"
    is_verified = offer.recipient.startswith(configurations.GHOST) and ".1.1 " in new.reply
    if new.reply and not old.arrival and (is_verified or offer.recipient.endswith(configurations.ALIAS_DOMAIN)):
        return "refused instead of bounced"
    if new.reply:
        is_reported = "not trusted" in said or any(ACCESS_SETTING.fullmatch(one["name"]) for one in lost)
        return "refused, as reported" if is_reported else ""
    if re.search("User unknown in (relay recipient|virtual alias) table", old.reply) and relays:
        return "recipient lists are for strangers"
    if re.search("(undeliverable|unverified) address", old.reply):
        if re.search("every recipient at|are not verified", said) or LOST_ALIAS.search(said_of_alias(offer, lost)):
            return "not verified, as reported"
        is_outage = "unverified address" in old.reply and not new.arrival
        return "accepted while the next hop cannot be asked" if is_outage else ""
    if NO_TRANSPORT.search(old.reply) and not new.arrival:
        return "accepted but not sent" if "held" in said or (relays and old.reply.startswith("5")) else ""
    if offer.logs_in:
        return "user, as reported" if "restricts clients after SMTP AUTH" in said else ""
    if offer.recipient.endswith(("corp.test", "partner.test")) and any(
            one["name"] == str(offer.port) and "get the checks of service" in one["text"] for one in lost):
        return "checks of another service, as reported"
    return ""


def judge_deliveries(offer: Offer, old: Arrivals, new: Arrivals, lost: list[dict], relays: bool) -> list[str]:
    """For a message that both sides accepted: a verdict for each recipient that it reached."""
    if old.keys() != new.keys():
        if not relays and LOST_ALIAS.search(said_of_alias(offer, lost)):
            return ["alias not converted, as reported"]
        if relays and not old and offer.recipient.endswith(configurations.ALIAS_DOMAIN):
            return ["recipient lists are for strangers"]
        said = "".join(one["text"] for one in lost) if relays else said_of_alias(offer, lost)
        if "extension" in said:
            old, new = ({to.replace("+tag", ""): how for to, how in side.items()} for side in (old, new))
    return [judge_delivery(old.get(to), new.get(to), lost) for to in old | new] or ["same"]


def without_outside_extensions(offer: Offer, old: Arrivals, files: str) -> Arrivals:
    """The target of an alias gets no extension if its domain is not hosted."""
    def is_outside(to: str) -> bool:
        return to != offer.recipient and not re.search(rf"^{re.escape(to.partition('@')[2])}[,\s]", files, re.M)
    return {to.replace("+tag", "") if "forward: true" in files and is_outside(to) else to: how
            for to, how in old.items()}


def judge_etrn(configuration: Configuration, old: dict[str, int], new: dict[str, int], accepted: set[str],
               lost: list[dict]) -> list[str]:
    """`accepted`: the domains for which the node has mail from untrusted clients. Returns the differences."""
    wrong = [f"ETRN {domain}: 250 from Postfix, {new.get(domain)} from the node"
             for domain in accepted if old.get(domain) == 250 != new.get(domain)]
    restricted = {name for name in ("smtpd_etrn_restrictions", "fast_flush_domains")
                  if configuration.main.get(name, "$relay_domains") != "$relay_domains"}
    return wrong + [f"{name} is not reported" for name in restricted - {one["name"] for one in lost}]


def judge_delivery(old: Arrival | None, new: Arrival | None, lost: list[dict]) -> str:
    said = "\n".join(setting["text"] for setting in lost)
    if old == new or (old and new and dataclasses.replace(old, tls=True) == new):
        return "same"
    if new is None:
        return "held, as reported" if re.search("is held|and held|or mail waits", said) else ""
    if new.user and new.tls and new.address == configurations.HOSTS["provider.test"][0]:
        return "login without MX lookup, as reported" if "MX records of provider.test" in said else ""
    if old and old.user and old.user != new.user and old.tls <= new.tls and re.search(OTHER_LOGIN, said):
        return "other login, as reported" if dataclasses.replace(old, user=new.user, tls=new.tls) == new else ""
    return ""


def compare(world: World, seed: int) -> str:
    configuration = configurations.generate(seed)
    before, old_etrn = through_postfix(world, seed, configuration)
    after, new_etrn, lost, files = through_node(world, seed, configuration)
    rows = list(zip(configuration.offers, before, after))
    # Whom Postfix let past its restrictions for a domain that it never relays for strangers.
    relaying = {offer.client for offer, old, _ in rows
                if offer.recipient.endswith(("far.test", "bank.test")) and not offer.logs_in
                and (not old.reply or NO_TRANSPORT.search(old.reply) or configurations.BLOCKED in old.reply)}
    verdicts: collections.Counter[str] = collections.Counter()
    incoming = [row for row in rows if row[0].client not in relaying and not row[0].logs_in]
    accepted = {offer.recipient.partition("@")[2] for offer, _, new in incoming if not new.reply}
    wrong = judge_etrn(configuration, old_etrn, new_etrn, accepted, lost)
    for offer, old, new in rows:
        relays = offer.logs_in or offer.client in relaying
        if old.reply and new.reply:
            found = [judge_refusals(old, new, lost, relays)]
        elif old.reply or new.reply:
            found = [judge_access(offer, old, new, lost, relays)]
        else:
            found = judge_deliveries(offer, old.arrival, new.arrival, lost, relays)
            if not all(found):
                untagged = without_outside_extensions(offer, old.arrival, files)
                found = judge_deliveries(offer, untagged, new.arrival, lost, relays)
        verdicts.update(found)
        if not all(found):
            wrong.append(f"{offer}\n  Postfix: {old}\n  node:    {new}")
    text_of_both = configuration.main_text({}) + configuration.master_text()
    tables = "".join(f"--- {name}\n{text}" for name, text in configuration.tables.items()
                     if f"/{name}" in text_of_both)
    expect(not wrong, "\n".join([f"{len(wrong)} differences; repeat with --seed {seed} --count 1", *wrong[:5],
                                 text_of_both + tables,
                                 *(f"NOT POSSIBLE {one['name']}: {one['text']}" for one in lost), files]))
    world.totals.update(verdicts)
    world.totals[CLOSED_PORT] += sum(offer.port == configurations.SUBMISSION_PORT and offer.client in relaying
                                     and not offer.logs_in and bool(new.reply) for offer, _, new in rows)
    world.totals[EXTENSION] += sum("+" in offer.recipient and not new.reply for offer, _, new in rows
                                   if "relay_recipient_maps" in configuration.main and offer.client not in relaying)
    world.totals[ALIASED] += sum(bool(new.arrival) and offer.recipient not in new.arrival for offer, _, new in incoming)
    world.totals[VERIFIED] += sum("undeliverable address" in old.reply and bool(new.reply) for _, old, new in incoming)
    world.totals["ETRN accepted by both"] += sum(old_etrn.get(domain) == 250 for domain in accepted)
    world.totals["delivered by both"] += sum(bool(old.arrival and new.arrival) for _, old, new in rows)
    return f"{len(rows)} offers"


def says_enough(totals: collections.Counter[str]) -> str:
    """An import that refused or held everything, and said so, would pass every comparison."""
    figures = ", ".join(f"{count} {verdict}" for verdict, count in totals.most_common())
    expect(totals["delivered by both"] > totals["refused, as reported"] + totals["held, as reported"], figures)
    expect(all(totals[kind] > 0 for kind in (CLOSED_PORT, EXTENSION, ALIASED, VERIFIED, DEFERRED)), figures)
    expect(totals[ALIASED] > totals["alias not converted, as reported"], figures)
    return figures


def main() -> int:
    parser = cases.make_parser(__doc__)
    parser.add_argument("--count", type=int, default=60, help="of configurations")
    parser.add_argument("--seed", type=int, default=1, help="of the first configuration")
    options = parser.parse_args()
    counter = Cases(options.only)
    reason = postfix.available()
    if reason:
        counter.fail("Postfix in a network namespace", reason)
        return counter.finish()
    netns.require()
    with private_world({}) as world:
        for seed in range(options.seed, options.seed + options.count):
            counter.run(f"configuration {seed}", compare, world, seed)
        if options.count >= 60:
            counter.run("most mail takes the same way", says_enough, world.totals)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
