"""Hosted domains on three nodes, with swaks as the client and Postfix as the primary.

--addresses sets the size of the load during which a node is killed."""

import re
import subprocess
import sys

import cases
import emails
import harness
import hosted_world
import postfix
import proxy
import tools
from cases import expect, expect_equal, wait_until
from hosted_world import DOMAIN, SECONDS, USERS

ADDRESSES_PER_DOMAIN = 200


def swaks(node, recipient, *more):
    """The code of the reply to RCPT."""
    text = tools.run_client(["swaks", "--server", f"127.0.0.1:{node.smtp_port}", "--helo", "client.test",
                             "--from", hosted_world.SENDER, "--to", recipient, *more], codes=(0, 23, 24))
    reply = re.search(r"-> RCPT TO:.*\n<[-*]+ +(\d+)", text)
    return int(reply.group(1)) if reply else None


def wait_reply(world, node, address, code):
    """A node learns of a change a moment after the one that made it, and may defer meanwhile."""
    wait_until(lambda: world.rcpt(address, node)[0] == code, SECONDS,
               lambda: f"{code} for {address}: {world.rcpt(address, node)}")


def audit_lines(world, verb):
    return [line for line in world.node.cli("audit", "list").stdout.splitlines() if verb in line]


def the_list_decides(world):
    for number, node in enumerate(world.nodes):
        wait_reply(world, node, f"carol@{DOMAIN}", 550)
        expect_equal(swaks(node, f"Alice+shop@{DOMAIN}", "--add-header", f"X-Holdfast-Id: swaks-{number}"), 250, "RCPT")
        expect_equal(world.wait_delivered(f"swaks-{number}"), [f"Alice+shop@{DOMAIN}"], "mailboxes")
    for address, code in ((f"postmaster@{DOMAIN}", 250), (f"carol@{DOMAIN}", 550), (f"alice@sub.{DOMAIN}", 550),
                          (f"alice+x%outside.test@{DOMAIN}", 550), ("alice@outside.test", 550)):
        expect_equal(swaks(world.node, address, "--quit-after", "RCPT"), code, address)
        checked = world.node.cli("recipients", "check", address, check=False).stdout
        expect(str(code) in checked, f"`recipients check {address}` says {checked}")
    expect_equal(len(audit_lines(world, "recipients load")), 1, "audit lines")


def conflicts_are_refused(world):
    node = world.node
    policy = harness.policy_text(node.options)
    for text in (policy + f'relay_domains {{ domain: "{DOMAIN}" }}', policy + f'routes {{ destination: "{DOMAIN}" }}',
                 policy.replace('name: "test"', 'name: "renamed"')):
        run = node.cli("policy", "apply", "-", input_text=text, check=False)
        expect(run.returncode != 0 and f"{DOMAIN} is a hosted domain" in run.stdout + run.stderr, f"accepted: {run}")
    node.cli("policy", "apply", "-", input_text=policy + 'relay_domains { domain: "relayed.test" }')
    for arguments, why in ((["relayed.test"], "relay_domains"), (["new.test", "--contact", "a@new.test"], "contact")):
        run = node.cli("hosted", "add", *arguments, "--primary", world.primary_address, check=False)
        expect(run.returncode != 0 and why in run.stderr, f"accepted: {run}")
    expect_equal(world.rcpt(USERS[0])[0], 250, "the hosted domain after a new policy")


def queued_mail_follows_the_primary(world):
    world.host("moving.test", primary=f"[127.0.0.1]:{harness.free_port()}", profile="default")
    code, text = world.send(["a@moving.test"], "moving")
    expect_equal(code, 250, text)
    queue_id = re.search(r"[0-9A-Z]{16}", text).group(0)
    for command in (("queue", "why", queue_id), ("explain", "moving.test")):
        said = world.node.cli(*command, check=False).stdout
        expect("hosted domain with the primary [127.0.0.1]" in said, f"{command} says {said}")
    world.host("moving.test", primary=f"[127.0.0.1]:{world.mailboxes.port}", profile="default")
    world.wait_delivered("moving")


def the_profile_sets_the_expiry(world):
    world.host("brief.test", primary=f"[127.0.0.1]:{harness.free_port()}", profile="brief")
    expect_equal(world.send(["a@brief.test"], "brief", source=hosted_world.TRUSTED)[0], 250, "reply")
    expect_equal(emails.bounce_of(world.outside, "brief").action, "failed", "action")


def aliases_change_only_the_envelope(world):
    world.host("old.test")
    world.load_recipients([f"team@{DOMAIN} {USERS[0]}, {USERS[1]}", f"gone@{DOMAIN} nobody@{DOMAIN}",
                           f"@old.test @{DOMAIN}"], "--aliases", "--force")
    expect_equal(world.send(["team@old.test", USERS[0]], "team")[0], 250, "reply")
    expect_equal(world.wait_delivered("team", 2), list(USERS), "mailboxes")
    expect(world.mailboxes.find("team")[0].content.endswith(hosted_world.message("team")), "the content changed")
    expect_equal(world.rcpt("carol@old.test")[0], 550, "an unknown address of a domain alias")
    # The primary refuses the target, and the DSN shows the ORCPT that the envelope has.
    expect_equal(world.send([f"gone@{DOMAIN}"], "gone", source=hosted_world.TRUSTED)[0], 250, "reply")
    emails.bounce_of(world.outside, "gone")
    dsn = world.outside.find("gone")[0].content.decode()
    expect(re.search(f"Original-Recipient: rfc822; ?gone@{DOMAIN}", dsn), dsn)


def a_node_that_is_behind_defers(world, network):
    """The transaction begins before the cut, because a node without a quorum refuses MAIL."""
    behind = world.nodes[2]
    world.cluster.transfer(0, 1)
    with world.connect(behind) as client:
        wait_until(lambda: client.mail(hosted_world.SENDER)[0] == 250, SECONDS, "MAIL is accepted", poll=0.5)
        network.cut(3)
        try:
            world.node.cli("recipients", "add", f"dave@{DOMAIN}")
            world.host("late.test")
            expect_equal(client.rcpt(f"dave@{DOMAIN}")[0], 451, "a new address")
            expect_equal(client.rcpt("a@late.test")[0], 451, "a new domain")
            expect_equal(client.rcpt(USERS[0])[0], 250, "an old address")
        finally:
            network.heal()
    wait_reply(world, behind, f"dave@{DOMAIN}", 250)
    wait_reply(world, behind, f"carol@{DOMAIN}", 550)


def control_index(node):
    return next(int(group.get("commit_index", 0)) for group in node.cli_json("cluster", "status")["groups"]
                if int(group.get("group", 0)) == 0)


def load_and_kill(world, path):
    """Kills the node that runs the load, once the load has written its first batches."""
    node = world.nodes[0]
    begun = control_index(world.nodes[1]) + 3
    with subprocess.Popen([harness.find_binary(node.client), "--socket", str(node.socket), "recipients", "load",
                           str(path), "--force"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as load:
        wait_until(lambda: control_index(world.nodes[1]) >= begun or load.poll(), 5 * SECONDS, "the load writes", 0)
        expect(not load.poll(), "the load failed")
        node.kill()


def a_killed_load_leaves_whole_lists(world, addresses):
    domains = [f"d{number}.test" for number in range(addresses // ADDRESSES_PER_DOMAIN)]
    node = world.nodes[0]
    (node.directory / "domains.txt").write_text("".join(f"{domain}\n" for domain in domains))
    node.cli("hosted", "load", str(node.directory / "domains.txt"), "--primary", world.primary_address)
    old = [f"old@{domain}" for domain in domains]
    world.load_recipients(old)
    path = node.directory / "new.txt"
    path.write_text("".join(f"u{number}@{domain}\n" for domain in domains for number in range(ADDRESSES_PER_DOMAIN)))
    audited = len(audit_lines(world, "recipients load"))

    def expect_lists(accepted, refused):
        for one in world.nodes:
            for domain in (domains[0], domains[-1]):
                wait_reply(world, one, f"{refused}@{domain}", 550)
                expect_equal(swaks(one, f"{accepted}@{domain}", "--quit-after", "RCPT"), 250, f"{accepted}@{domain}")

    world.cluster.transfer(0, 1)
    load_and_kill(world, path)
    node.start()
    # An export waits until the node has applied all that is committed.
    wait_until(lambda: node.cli("hosted", "export", check=False).returncode == 0, SECONDS, "the node is current")
    # On a busy machine the kill may come after the commit, which writes the audit line.
    committed = len(audit_lines(world, "recipients load")) > audited
    if committed:
        expect_lists("u0", "old")
    else:
        expect_lists("old", "u0")
        exported = world.nodes[1].cli("recipients", "export", *domains[:500]).stdout.split()
        expect_equal(sorted(exported), sorted(old[:500]), "the lists")
    node.cli("recipients", "load", str(path), "--force", timeout=10 * SECONDS)
    expect_lists(f"u{ADDRESSES_PER_DOMAIN - 1}", "old")
    return f"{len(domains)} domains, killed {'after' if committed else 'before'} the commit"


def main():
    parser = cases.make_parser(__doc__)
    parser.add_argument("--addresses", type=int, default=100_000)
    options = parser.parse_args()
    counter = cases.Cases(options.only)
    brief = 'domain_profiles { name: "brief" expiry: "1s" }'
    no_postfix = postfix.available()  # Then the sink is the primary.
    with proxy.Network() as network, \
            hosted_world.World(nodes=3, policy=brief, via=network.via, postfix_primary=not no_postfix) as world:
        world.load_recipients(USERS)
        counter.run("the recipient list decides on every node", the_list_decides, world)
        counter.run("conflicts with the policy are refused", conflicts_are_refused, world)
        counter.run("queued mail follows a new primary", queued_mail_follows_the_primary, world)
        counter.run("the profile sets the expiry", the_profile_sets_the_expiry, world)
        if no_postfix:
            counter.skip("aliases change only the envelope", no_postfix)
        else:
            counter.run("aliases change only the envelope", aliases_change_only_the_envelope, world)
        counter.run("a node behind the control log answers 451", a_node_that_is_behind_defers, world, network)
    with hosted_world.World(nodes=3, postfix_primary=not no_postfix) as world:
        counter.run("kill -9 during a load leaves whole lists", a_killed_load_leaves_whole_lists, world,
                    options.addresses)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
