"""The address rewriting of `holdfast import postfix` against a private Postfix, with random inputs.

A draw is one configuration and ten messages. They go through Postfix, and through one node that gets each imported
policy in turn. Refusals, envelopes, and the names and addresses in header fields must be equal, apart from the case of
addresses. A difference passes only if the import's report names it for that kind of address.

  ops/dev run tests/e2e/interop/postfix_addresses.py [--count N] [--seed FIRST]
"""

import collections
import email
import email.policy
import re
import smtplib
import sys
from collections.abc import Callable

import cases
import harness
import netns
import postfix
import postfix_world
import scripted_smtp
from cases import Cases, expect, wait_until
from postfix_address_draws import HOSTNAME, Draw, Message

OLD_PORT, NEW_PORT, SECONDS = 2525, 2526, 60
POSTMASTER = "ops@corp.test"
AMBIGUOUS = "an ambiguous address field"
BLIND_COPIES = "Bcc and Resent-Bcc are always removed"
MAIL, RCPT, REFUSED = "MAIL FROM", "RCPT TO", "refused"

Mailboxes = list[tuple[str, str]]  # Display names and addresses.
Parts = dict[str, Mailboxes]  # By field name, MAIL, RCPT or REFUSED.


def mailboxes(value: str) -> Mailboxes:
    field = email.policy.default.header_factory("To", value.replace("\r\n", ""))
    # Postfix writes the obsolete phrase `J. Doe` as "J.Doe".
    return [(one.display_name.replace(". ", "."), one.addr_spec.lower()) for one in getattr(field, "addresses")]


def paths(addresses: list[str]) -> Mailboxes:
    return sorted({("", address.lower()) for address in addresses})


def as_sent(message: Message) -> Parts:
    return {MAIL: paths([message.sender]), RCPT: paths(message.recipients), REFUSED: [],
            **{name: mailboxes(value) for name, value in message.fields.items()}}


def send(port: int, number: int, message: Message) -> list[str]:
    """Returns the refused recipients."""
    with smtplib.SMTP("127.0.0.1", port, "client.test", SECONDS, (message.client, 0)) as client:
        client.ehlo()
        client.docmd(f"MAIL FROM:<{message.sender}>")
        refused = [one for one in message.recipients if client.docmd(f"RCPT TO:<{one}>")[0] != 250]
        if refused != message.recipients:
            header = "".join(f"{name}: {value}\r\n" for name, value in message.fields.items())
            reply = client.data(f"{header}Subject: offer {number}\r\n\r\nHello.\r\n")
            expect(reply[0] == 250, f"{message}: {reply}")
        return refused


def relay(port: int, messages: list[Message], hop: scripted_smtp.Host, settle: Callable[[int], object]) -> list[Parts]:
    """`settle` waits until that many accepted messages have left the queue."""
    hop.taken.clear()
    refusals = [send(port, number, message) for number, message in enumerate(messages)]
    settle(sum(refused != message.recipients for refused, message in zip(refusals, messages)))
    results = [{REFUSED: paths(refused)} for refused in refusals]
    for taken in hop.taken:
        header = email.message_from_bytes(taken.content)
        number = int(header["Subject"].split()[1])
        parts = results[number]
        for name, commands in ((MAIL, [taken.mail]), (RCPT, taken.rcpts)):
            parts[name] = sorted({*parts.get(name, []), *paths([scripted_smtp.path_of(one) for one in commands])})
        for name in {*messages[number].fields, "Reply-To", "Sender"} & set(header.keys()):
            parts[name] = [one for value in header.get_all(name, []) for one in mailboxes(value)]
    return results


def reported(part: str, address: str, report: str) -> str:
    """The words of the report that announce a different result for this original address, or ""."""
    user, _, domain = address.partition("@")
    subdomains = re.findall(rf"\b{re.escape(user.partition('+')[0])}@(\.[\w.]+)", report)
    reasons = {"the null sender": not address,
               "a name without a domain": not domain and part not in (MAIL, RCPT),
               "address extensions": "+" in user,
               "in these subdomains": domain.endswith(tuple(subdomains))}
    return next((words for words, applies in reasons.items() if applies and words in report), "")


def is_ambiguous(part: str, value: str) -> bool:
    """The two forms that each report names: `root, Shop <a@b>`, and an author `"a@b" <root>`."""
    form = {"Reply-To": r"^(Team: )?\w+( \(.*?\))?,.*<", **dict.fromkeys(("From", "Sender"), r'@.*" <\w+>')}
    return part in form and bool(re.search(form[part], value, re.S))


def judge(part: str, sent: Parts, old: Parts, new: Parts, report: str, copies_by_sender: bool) -> str:
    """Returns "" for a difference that the report does not name."""
    if old.get(part) == new.get(part):
        return "equal and unchanged" if old[part] == sent.get(part) else "equal and changed"
    if part == "Bcc" and part not in new and BLIND_COPIES in report:
        return BLIND_COPIES
    if part == REFUSED or not all(part in one for one in (sent, old, new)):
        return ""
    if part == RCPT:
        sources = [RCPT, MAIL] if copies_by_sender else [RCPT]
        return max(reported(source, address, report) for source in sources for _, address in sent[source])
    if [name for name, _ in old[part]] != [name for name, _ in new[part]] or len(old[part]) != len(sent[part]):
        return ""
    return min(reported(part, original[1], report)
               for original, before, after in zip(sent[part], old[part], new[part]) if before != after)


def files_of(world: postfix_world.World, port: int, settings: dict[str, str]) -> dict[str, str]:
    return {"main.cf": "".join(f"{name} = {value}\n" for name, value in (world.settings | settings).items()),
            "master.cf": postfix.MASTER.replace("127.0.0.1:{port}", str(port))}


def compare(world: postfix_world.World, node: harness.Node, hop: scripted_smtp.Host, seed: int) -> None:
    draw, log = Draw(seed), world.old.log_text
    with world.old.running_with(files_of(world, OLD_PORT, draw.main) | draw.tables):
        before = relay(OLD_PORT, draw.messages, hop, lambda count: wait_until(
            lambda: log().count(": removed") >= count, SECONDS, log, poll=0.01))
    policy = node.directory / "drawn.textproto"
    whole = postfix_world.run_import(world, policy, "--postmaster", POSTMASTER)
    report = "".join(f"NOT POSSIBLE {one['name']}: {one['text']}\n" for one in postfix_world.not_possible(whole))
    report += "".join(f"{one}\n" for one in whole["general_differences"] if one.startswith("local_header_rewrite"))
    inputs = f"{draw.main}\n{draw.tables}\n{report}{policy.read_text()}"
    expect("is held" not in report, inputs)
    node.cli("policy", "apply", str(policy))
    after = relay(NEW_PORT, draw.messages, hop, lambda _: wait_until(
        lambda: "@" not in node.cli("--output", "json", "queue", "list").stdout, SECONDS, inputs))
    wrong = []
    for message, old, new in zip(draw.messages, before, after):
        sent = as_sent(message)
        for part in old | new:
            verdict = judge(part, sent, old, new, report, "sender_bcc_maps" in draw.main)
            if not verdict and is_ambiguous(part, message.fields.get(part, "")):
                text = node.cli("import", "postfix", str(world.old.directory / "config")).stdout
                verdict = AMBIGUOUS if AMBIGUOUS in text else ""
            world.totals[verdict or "not reported"] += 1
            if not verdict:
                wrong.append(f"{part} of {message}\n  Postfix:  {old.get(part)}\n  Holdfast: {new.get(part)}")
    expect(not wrong, "\n".join([f"{len(wrong)} differences; repeat with --seed {seed} --count 1", *wrong[:3], inputs]))


def mostly_equal(totals: collections.Counter[str]) -> str:
    """Maps without an effect, or a report that excused everything, would pass each draw."""
    figures = "; ".join(f"{verdict}: {count}" for verdict, count in totals.most_common())
    different = sum(count for verdict, count in totals.items() if not verdict.startswith("equal"))
    expect(totals["equal and changed"] > 4 * different, figures)
    return figures


def main() -> int:
    parser = cases.make_parser(__doc__)
    parser.add_argument("--count", type=int, default=20, help="of draws")
    parser.add_argument("--seed", type=int, default=1, help="of the first draw")
    options = parser.parse_args()
    counter = Cases(options.only)
    netns.require()
    with postfix_world.private_world({}) as world, scripted_smtp.Host("198.51.100.11") as hop:
        del world.settings["local_header_rewrite_clients"], world.settings["message_drop_headers"]
        world.settings |= {"myhostname": HOSTNAME, "mynetworks": "127.0.0.0/8 10.0.0.0/8", "relayhost": hop.hop,
                           "virtual_alias_domains": "", "smtpd_tls_security_level": "none"}
        for name, text in files_of(world, NEW_PORT, {}).items():
            (world.old.directory / "config" / name).write_text(text)
        with postfix_world.imported_node(world, POSTMASTER) as (node, _, _):
            for seed in range(options.seed, options.seed + options.count):
                counter.run(f"draw {seed}", compare, world, node, hop, seed)
        if options.count >= 20:
            counter.run("most rewritten addresses are equal", mostly_equal, world.totals)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
