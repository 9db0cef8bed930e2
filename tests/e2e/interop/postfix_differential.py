"""`holdfast import postfix` against a private Postfix, with random configurations.

Postfix and a node with the imported files get the same clients, senders and recipients, and deliver to the same hosts.
The node may accept or deliver more than Postfix only in the cases that docs/guides/from-postfix.md lists, and less only
if the import printed a NOT POSSIBLE line about it. Everything runs in a network namespace of its own, so the ports are
fixed.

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
from postfix_world import Arrival, World, imported_node, private_world

SECONDS = 60
# Settings whose NOT POSSIBLE lines can explain that the node refuses what Postfix accepted.
ACCESS_SETTING = re.compile(r"mynetworks.*|smtpd_\w+_restrictions|smtpd_tls_security_level|relay_domains|\d+")
# The reply for a recipient whose transport is `error` or `retry`.
NO_TRANSPORT = re.compile(r"^\d+ \d\.1\.1 (?!.*User unknown)")
CLOSED_PORT = "trusted clients refused on the submission port"
EXTENSION = "extensions accepted where there is a recipient list"
OTHER_LOGIN = "own login is used|no route names this host|MX host of the next hop|login needs a host"


@dataclasses.dataclass(frozen=True)
class Outcome:
    reply: str  # Empty: accepted.
    arrival: Arrival | None


def send(client: smtplib.SMTP, offer: Offer, subject: str) -> str:
    for command in ("RSET", f"MAIL FROM:<{offer.sender}>", f"RCPT TO:<{offer.recipient}>"):
        code, text = client.docmd(command)
        if code != 250:
            return f"{code} {text.decode()}"
    code, text = client.data(f"From: <{offer.sender or 'nobody@client.test'}>\r\nSubject: {subject}\r\n\r\nx\r\n")
    return "" if code == 250 else f"{code} {text.decode()}"


def offer_all(offers: list[Offer], name: str) -> list[str]:
    """The refusal of each offer, or "". Offers of one client share a connection."""
    replies = []
    sessions: dict[tuple[int, str, bool], smtplib.SMTP] = {}
    with contextlib.ExitStack() as stack:
        for number, offer in enumerate(offers):
            key = (offer.port, offer.client, offer.logs_in)
            try:
                if key not in sessions:
                    stack.close()
                    client = smtplib.SMTP(configurations.LISTEN, offer.port, "client.test", SECONDS, (offer.client, 0))
                    stack.callback(client.close)
                    if offer.logs_in:
                        client.starttls()
                        client.login(configurations.USER, configurations.PASSWORD)
                    client.ehlo_or_helo_if_needed()
                    sessions[key] = client
                replies.append(send(sessions[key], offer, f"offer {name}-{number}"))
            except (smtplib.SMTPResponseException, smtplib.SMTPNotSupportedError) as refusal:
                replies.append(str(refusal))
    return replies


def outcomes(world: World, name: str, replies: list[str]) -> list[Outcome]:
    return [Outcome(reply, world.arrivals.pop(f"offer {name}-{number}", None)) for number, reply in enumerate(replies)]


def through_postfix(world: World, seed: int, configuration: Configuration) -> list[Outcome]:
    old = world.old
    services = "".join(line for line in postfix.MASTER.splitlines(True) if not line.endswith(("smtp\n", "smtpd\n")))
    with old.running_with({"main.cf": configuration.main_text(world.settings),
                           "master.cf": services + configuration.master_text(), **configuration.tables}):
        replies = offer_all(configuration.offers, f"postfix-{seed}")
        wait_until(lambda: len(re.findall(r" to=<(?:user|nobody).* status=", old.log_text())) >= replies.count(""),
                   SECONDS, lambda: f"Postfix tries every message:\n{old.log_text()[-3000:]}", poll=0.01)
    return outcomes(world, f"postfix-{seed}", replies)


def has_failed(entry: dict) -> bool:
    """It was attempted, or its next hop is in backoff. A wait for a limit ends by itself, so it does not count."""
    reason = entry.get("state_reason", "")
    return bool(entry.get("last_status")) or (" until " in reason and " limit of " not in reason)


def is_settled(node: harness.Node) -> bool:
    pages = node.cli("--output", "json", "queue", "list", "--limit", "0").stdout.splitlines()
    return all(has_failed(entry) for page in pages for entry in json.loads(page).get("messages", []))


def through_node(world: World, seed: int, configuration: Configuration) -> tuple[list[Outcome], list[dict], str]:
    """Also the NOT POSSIBLE lines of the import, and the files that it wrote."""
    with imported_node(world, "ops@client.test") as (node, lost, files):
        if any(offer.logs_in for offer in configuration.offers):
            node.cli("user", "add", configurations.USER, "--senders", "@client.test", "--password-stdin",
                     input_text=configurations.PASSWORD + "\n")
        replies = offer_all(configuration.offers, f"node-{seed}")
        wait_until(lambda: is_settled(node), SECONDS,
                   lambda: f"the node tries every message:\n{node.cli('queue', 'list').stdout}")
        return outcomes(world, f"node-{seed}", replies), lost, files


def judge_access(offer: Offer, old: Outcome, new: Outcome, lost: list[dict], relays: bool) -> str:
    """For an offer that only one side accepted: the documented reason, or "". `relays`: the client may relay anyway."""
    said = "\n".join(setting["text"] for setting in lost)
    if new.reply:
        is_reported = "not trusted" in said or any(ACCESS_SETTING.fullmatch(one["name"]) for one in lost)
        return "refused, as reported" if is_reported else ""
    if "User unknown in relay recipient table" in old.reply and relays:
        return "recipient lists are for strangers"
    if NO_TRANSPORT.search(old.reply) and not new.arrival:
        return "accepted but not sent" if "held" in said or (relays and old.reply.startswith("5")) else ""
    if offer.logs_in:
        return "user, as reported" if "restricts clients after SMTP AUTH" in said else ""
    if offer.recipient.endswith(("corp.test", "partner.test")) and any(
            one["name"] == str(offer.port) and "get the checks of service" in one["text"] for one in lost):
        return "checks of another service, as reported"
    return ""


def judge_delivery(old: Arrival | None, new: Arrival | None, lost: list[dict]) -> str:
    """For a message that both sides accepted."""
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
    before = through_postfix(world, seed, configuration)
    after, lost, files = through_node(world, seed, configuration)
    rows = list(zip(configuration.offers, before, after))
    # Whom Postfix let past its restrictions for a domain that it never relays for strangers.
    relaying = {offer.client for offer, old, _ in rows
                if offer.recipient.endswith(("far.test", "bank.test")) and not offer.logs_in
                and (not old.reply or NO_TRANSPORT.search(old.reply) or configurations.BLOCKED in old.reply)}
    verdicts: collections.Counter[str] = collections.Counter()
    wrong = []
    for offer, old, new in rows:
        if old.reply and new.reply:
            verdict = "both refuse"
        elif old.reply or new.reply:
            verdict = judge_access(offer, old, new, lost, offer.logs_in or offer.client in relaying)
        else:
            verdict = judge_delivery(old.arrival, new.arrival, lost)
        verdicts[verdict] += 1
        if not verdict:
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
    world.totals["delivered by both"] += sum(bool(old.arrival and new.arrival) for _, old, new in rows)
    return f"{len(rows)} offers"


def says_enough(totals: collections.Counter[str]) -> str:
    """An import that refused or held everything, and said so, would pass every comparison."""
    figures = ", ".join(f"{count} {verdict}" for verdict, count in totals.most_common())
    expect(totals["delivered by both"] > totals["refused, as reported"] + totals["held, as reported"], figures)
    expect(totals[CLOSED_PORT] > 0 and totals[EXTENSION] > 0, figures)
    return figures


def main() -> int:
    parser = cases.make_parser(__doc__)
    parser.add_argument("--count", type=int, default=30, help="of configurations")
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
        if options.count >= 30:
            counter.run("most mail takes the same way", says_enough, world.totals)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
