"""MTA-STS policies of destinations: nginx serves them, well and badly, and a cluster of three obeys. What becomes of
each policy is compared with what Debian's postfix-mta-sts-resolver makes of it.

  ops/dev run tests/e2e/interop/mta_sts.py [--only NAME]

It runs in a network namespace, so that web and mail have their own ports and nothing can leave it.
"""

import os
import pathlib
import re
import smtplib
import subprocess
import sys
import tempfile

import cases
import cluster as cluster_module
import mta_sts_world
import netns
import unpacked
from cases import expect, expect_equal, wait_until
from mta_sts_world import POLICY, World

SECONDS = 40
GOOD, ENDED, PLAIN = "good.mail.example", "ended.mail.example", "plain.mail.example"
ENFORCE = POLICY.format(mode="enforce", mx="*.mail.example")
# Domain -> the mode of its policy as we and others know it, "" where nobody can use it.
ROWS = {"enforce.example": "enforce", "testing.example": "testing", "none.example": "none", "redirect.example": "",
        "large.example": "", "ended.example": "", "html.example": "", "empty.example": ""}


class Case:
    def __init__(self, world: World, cluster: cluster_module.Cluster) -> None:
        self.world = world
        self.cluster = cluster

    def send(self, recipient: str, number: int = 1) -> str:
        """By that node; the queue id."""
        node = self.cluster.nodes[number - 1]
        with smtplib.SMTP(node.options.address, node.smtp_port, local_hostname="client.test") as client:
            client.ehlo()
            client.mail("sender@back.example")
            client.rcpt(recipient)
            code, text = client.data(b"Subject: x\r\n\r\nx\r\n")
        found = re.search(r"\b[0-9A-Z]{16}\b", text.decode())
        expect(code == 250 and found is not None, f"{code} {text!r}")
        return found.group() if found else ""

    def arrives(self, recipient: str, host: str) -> None:
        wait_until(lambda: self.world.got(host, recipient), SECONDS, f"mail for {recipient} at {host}", poll=0.1)

    def send_under_policy(self, recipient: str, number: int = 1) -> str:
        """Mail waits some seconds at most for a policy that isn't known yet, and on a busy machine that may be too
        short: so all nodes are asked for it before."""
        for one, node in enumerate(self.cluster.nodes, 1):
            if node in self.cluster.running():
                wait_until(lambda which=one: self.explained(recipient.partition("@")[2], which), SECONDS, "the policy")
        return self.send(recipient, number)

    def waits(self, recipient: str, number: int = 1) -> str:
        """Until there was an attempt; the reason that people read."""
        queue_id = self.send_under_policy(recipient, number)
        node = self.cluster.running()[0]

        def reason() -> str:
            text = str(node.cli("queue", "why", queue_id).stdout)
            return text if re.search(r"^last answer.*\(MTA-STS\)", text, re.M) else ""
        try:
            found = str(wait_until(reason, SECONDS, lambda: node.cli("queue", "why", queue_id).stdout, poll=0.2))
        except cases.CaseFailed as error:
            raise cases.CaseFailed(f"{recipient}: {error}\n{node.cli('trace', queue_id).stdout}") from error
        expect(not [host for host in mta_sts_world.HOSTS if self.world.got(host, recipient)], "it was sent")
        return found

    def explained(self, domain: str, number: int = 1) -> str:
        """What `holdfast explain` says of the domain's policy."""
        text = self.cluster.nodes[number - 1].cli("explain", f"a@{domain}").stdout
        return next((line for line in text.splitlines() if line.startswith("MTA-STS")), "")

    def logs(self) -> str:
        return "".join(node.log_text() for node in self.cluster.nodes)


def only_a_good_certificate_gets_the_mail(case: Case) -> str:
    """The first MX shows one that ended, so the next host is asked, in the same attempt."""
    case.send_under_policy("a@enforce.example")
    case.arrives("a@enforce.example", GOOD)
    expect(case.world.got(GOOD, "a@enforce.example")[0].tls, "in plain text")
    expect(not case.world.got(ENDED, "a@enforce.example"), "the first MX got it, too")
    return "next host taken"


def a_mismatch_waits_and_says_whose_wish_it_is(case: Case) -> str:
    text = case.waits("a@broken.example")
    expect("broken.example requires a certificate for ended.mail.example (MTA-STS)" in text, text)
    expect("the certificate expired" in text and "left" in text, text)
    case.waits("a@strict.example")
    case.waits("a@clear.example")
    return next(line.strip() for line in text.splitlines() if "(MTA-STS)" in line)


def an_exception_lets_it_out_until_its_end(case: Case) -> None:
    node = case.cluster.nodes[0]
    current = node.cli("policy", "show").stdout

    def apply(until: str) -> subprocess.CompletedProcess[str]:
        path = case.world.directory / "policy.textproto"
        path.write_text(f'{current}\ntls_exceptions {{ destination: "broken.example" {until} }}\n')
        return node.cli("policy", "apply", str(path), check=False)
    for until in ("", 'until: "2020-01-01"'):
        refused = apply(until)
        said = refused.stderr + refused.stdout
        expect(refused.returncode != 0 and re.search(r":\d+:\d+: .*(expired|required)", said), f"{refused}")
    later = subprocess.run(["date", "-u", "-d", "+2 days", "+%Y-%m-%d"], capture_output=True, text=True, check=True)
    expect_equal(apply(f'until: "{later.stdout.strip()}"').returncode, 0, "an exception with an end")
    case.arrives("a@broken.example", ENDED)


def expiry_returns_it_with_the_reason(case: Case) -> None:
    """To the sender's own domain, which has no policy."""
    case.send_under_policy("a@brief.example")
    notice = wait_until(lambda: case.world.got(PLAIN, "sender@back.example"), SECONDS, "a notice", poll=0.1)[0]
    expect(b"brief.example requires a certificate" in notice.content.replace(b"\r\n ", b" "), notice.content.decode())


def one_that_is_tested_holds_nothing_up(case: Case) -> None:
    case.send_under_policy("a@testing.example")
    case.arrives("a@testing.example", ENDED)
    event = r"event=mta_sts_testing node=\d destination=testing.example reason=.*expired"
    wait_until(lambda: re.search(event, case.logs()), SECONDS, "an event", poll=0.1)
    counted = [node.metric('holdfast_mta_sts_mismatches_total{mode="testing"}') for node in case.cluster.nodes]
    expect(sum(counted) >= 1, "it is counted")


def what_nobody_can_use_is_none(case: Case) -> str:
    for domain in ROWS:
        if ROWS[domain] not in ("enforce", "testing"):
            case.send(f"a@{domain}")
            case.arrives(f"a@{domain}", PLAIN)
    reasons = re.findall(r"event=mta_sts_no_policy node=\d destination=(\S+) reason=(.*)", case.logs())
    useless = {domain for domain, mode in ROWS.items() if not mode}
    expect_equal({domain for domain, _ in reasons}, useless, "what is told")
    return "; ".join(f"{domain}: {reason}" for domain, reason in reasons)


def postfix_mta_sts_resolver_agrees(case: Case) -> str:
    """Its names come from this namespace's own resolv.conf, and so from the same server."""
    names = case.world.directory / "resolv.conf"
    names.write_text(f"nameserver {mta_sts_world.DNS}\n")
    subprocess.run(["mount", "--bind", str(names), "/etc/resolv.conf"], check=True)
    place = unpacked.find("holdfast-unpacked/postfix/usr/lib/python3/dist-packages")
    environment = {**os.environ, "PYTHONPATH": str(place), "SSL_CERT_FILE": str(case.world.authority.file)}
    verdicts = []
    for domain, mode in ROWS.items():
        run = subprocess.run(["/usr/bin/python3", "-m", "postfix_mta_sts_resolver", domain], env=environment, text=True,
                             capture_output=True, check=True)
        theirs = re.search(r"'mode': '(\w+)'", run.stdout)
        expect_equal(theirs.group(1) if theirs else "", mode, f"{domain}: {run.stdout}{run.stderr}")
        ours = case.explained(domain)
        words = {"enforce": "enforced: only", "testing": "testing mode", "none": "mode none", "": ""}[mode]
        expect(words in ours and bool(ours) == bool(mode), f"{domain}: ours is {ours!r}")
        verdicts.append(f"{domain}: {mode or 'none to be had'}")
    return "; ".join(verdicts)


def another_id_brings_another_policy(case: Case) -> None:
    case.send("a@changes.example")
    case.arrives("a@changes.example", GOOD)
    case.world.web.change("changes.example", POLICY.format(mode="enforce", mx="nobody.mail.example"))
    case.world.zone.add_domain("changes.example", (GOOD,), "2")

    # What the resolver remembers is over after a second.
    def obeyed() -> bool:
        return "nobody.mail.example" in case.explained("changes.example")
    wait_until(lambda: case.send("b@changes.example") and obeyed(), SECONDS, "the new policy", poll=1.1)
    expect("only to nobody.mail.example" in case.waits("c@changes.example"), "its reason")


def all_know_it_without_its_server_and_without_who_fetched_it(case: Case) -> str:
    """Its record is away, too, and all nodes have restarted."""
    def fetched(number: int) -> float:
        return case.cluster.nodes[number - 1].metric('holdfast_mta_sts_fetches_total{result="ok"}')

    def known(number: int) -> float:
        return case.cluster.nodes[number - 1].metric("holdfast_mta_sts_policies")
    numbers = (1, 2, 3)
    before = {number: (fetched(number), known(number)) for number in numbers}
    wait_until(lambda: case.explained("lasting.example"), SECONDS, "the policy")
    for number in numbers:
        wait_until(lambda n=number: known(n) > before[n][1], SECONDS, f"node {number} knows it", poll=0.1)
    who = [number for number in numbers if fetched(number) > before[number][0]]
    expect(0 < len(who) < 3, f"nodes that fetched: {who}")
    case.waits("a@lasting.example")
    case.world.web.stop()
    for name in ("_mta-sts.lasting.example", "mta-sts.lasting.example"):
        del case.world.zone[name]
    case.cluster.nodes[who[0] - 1].kill()
    others = [number for number in numbers if number != who[0]]
    case.waits("b@lasting.example", others[0])
    for number in others:
        case.cluster.nodes[number - 1].kill()
        case.cluster.nodes[number - 1].start()
    text = case.waits("c@lasting.example", others[1])
    case.cluster.nodes[who[0] - 1].start()
    return f"node {who[0]} fetched it; " + next(line.strip() for line in text.splitlines() if "cached until" in line)


def without_a_way_to_https_no_mail_waits(case: Case) -> str:
    """The web server is away, and looks like a firewall: after some domains nobody asks for the next one's."""
    case.world.web.stop()
    node, domains = case.cluster.nodes[0], [f"far{number}.example" for number in range(1, 7)]
    for domain in domains:
        case.world.zone.add_domain(domain, (PLAIN,), "1")
        expect_equal(case.explained(domain), "", f"the policy of {domain}")
    events = re.findall(r"event=(mta_sts_\w+) .*", node.said())
    expect_equal(events.count("mta_sts_unreachable"), 1, f"events that say so: {events}")
    expect(domains[-1] not in node.said(), "it was asked for, too")
    case.send(f"a@{domains[-1]}")
    case.arrives(f"a@{domains[-1]}", PLAIN)
    return ", ".join(events)


def fill(world: World) -> None:
    """Domains and their policies."""
    bad_first = (ENDED, GOOD)
    world.add("enforce.example", bad_first, ENFORCE)
    world.add("testing.example", (ENDED,), POLICY.format(mode="testing", mx="*.mail.example"))
    world.add("none.example", (PLAIN,), POLICY.format(mode="none", mx="*.mail.example"))
    world.add("redirect.example", (PLAIN,), ENFORCE, "return 302 https://mta-sts.enforce.example$request_uri;")
    world.add("large.example", (PLAIN,), ENFORCE + "x: " + "y" * (1 << 20) + "\n")
    world.add("ended.example", (PLAIN,), ENFORCE, ended=True)
    world.add("html.example", (PLAIN,), ENFORCE, "default_type text/html;")
    world.add("empty.example", (PLAIN,), "")
    world.add("broken.example", (ENDED,), ENFORCE)
    world.add("brief.example", (ENDED,), ENFORCE)
    world.add("strict.example", (GOOD,), POLICY.format(mode="enforce", mx="other.mail.example"))
    world.add("clear.example", (PLAIN,), ENFORCE)
    world.add("changes.example", (GOOD,), ENFORCE)
    world.add("lasting.example", (ENDED,), ENFORCE)
    world.zone.add_domain("back.example", (PLAIN,), "")


def main() -> int:
    counter = cases.from_arguments(__doc__)
    netns.require()
    with tempfile.TemporaryDirectory(prefix="holdfast-sts-", dir="/tmp") as directory, \
            mta_sts_world.world(pathlib.Path(directory)) as world:
        fill(world)
        world.web.start()
        brief = 'destinations { destination: "brief.example" retry { waits: "1s" expiry: "2s" } }\n'
        world.options.policy_extra += brief
        world.options.steady_leaders = False
        with cluster_module.Cluster(3, world.options) as cluster:
            cluster.start()
            case = Case(world, cluster)
            for one in (only_a_good_certificate_gets_the_mail, a_mismatch_waits_and_says_whose_wish_it_is,
                        an_exception_lets_it_out_until_its_end, expiry_returns_it_with_the_reason,
                        one_that_is_tested_holds_nothing_up, what_nobody_can_use_is_none,
                        postfix_mta_sts_resolver_agrees, another_id_brings_another_policy,
                        all_know_it_without_its_server_and_without_who_fetched_it):
                counter.run(one.__name__.replace("_", " "), one, case)
        world.options.steady_leaders = True
        with cluster_module.Cluster(3, world.options) as cluster:
            cluster.start()
            counter.run("without a way to https no mail waits", without_a_way_to_https_no_mail_waits,
                        Case(world, cluster))
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
