"""mailq prints what a private Postfix prints, and Nagios's check_mailq reads it.

In a mount namespace, where /usr/bin/mailq is ours.
"""

import re
import shutil
import smtplib
import subprocess
import sys

import cases
import local_machine
import netns
import postfix
import unpacked
from cases import Tier, expect, expect_equal, wait_until
from local_machine import SECONDS, WEB

LATER = "451 4.7.1 try later"
MAIL = (("anna@shop.example", ["ben@stuck.test", "carl@stuck.test", "done@fine.test"]), ("", ["dora@stuck.test"]))


def run(at, *command, user=0, socket=None):
    return subprocess.run(command, capture_output=True, text=True, timeout=120, check=False, user=user, cwd="/",
                          env={"PATH": "/usr/bin", "HOLDFAST_SOCKET": str(socket or at.nodes.nodes[0].socket)})


def check_mailq(at, **options):
    done = run(at, str(at.folder / "plugins/check_mailq"), "-M", "postfix", "-w", "2", "-c", "5", **options)
    return done.returncode, done.stdout.strip()


def expect_no_total(at, why, **options):
    said = run(at, "mailq", **options).stdout
    expect("Kbytes" not in said and "is empty" not in said and why in said.splitlines()[-1], said)
    code, text = check_mailq(at, **options)
    expect(code in (2, 3), f"check_mailq ended with {code}: {text}")
    return said


def send(port, sender, recipients):
    with smtplib.SMTP("127.0.0.1", port, "client.test", SECONDS) as client:
        client.sendmail(sender, recipients, "From: anna@shop.example\r\n\r\n" + "Hello.\r\n" * 200)


def shape(listing):
    """The entries in sorted order. Ids, sizes, times and reasons must differ, and are masked."""
    listing = re.sub(r"^(\w{10,16})([*!]?) *?( +\d+) \w{3} \w{3} [ \d]\d \d\d:\d\d:\d\d ",
                     lambda found: f"ID{found[2]} size ends at {found.end(3) - found.start()} ", listing, flags=re.M)
    heading, rest = re.sub(rf"^ *\(.*{LATER}.*\)$", "(reason)", listing, flags=re.M).split("\n", 1)
    *entries, total = rest.split("\n\n")
    return heading, sorted(entries), total


def an_empty_queue(at):
    expect_equal(run(at, "mailq").stdout, "Mail queue is empty\n", "mailq")
    expect_equal(check_mailq(at), (0, "OK: postfix mailq reports queue is empty|unsent=0;2;5;0"), "check_mailq")
    expect_no_total(at, "only root", user=WEB.pw_uid)


def prints_what_postfix_prints(at):
    node = at.nodes.nodes[0]
    at.sink.refuse("stuck.test", LATER)
    settings = "enable_long_queue_ids = yes\nminimal_backoff_time = 1h\nmaximal_backoff_time = 1h\n"
    with postfix.Postfix(at.sink.port, settings, "showq unix n - n - - showq\n") as old:
        for sender, recipients in MAIL:
            send(old.port, sender, recipients)
            send(node.smtp_port, sender, recipients)

        def settled(*command):
            def listing():
                text = run(at, *command).stdout
                return text.count(LATER) == 2 and "*" not in text and "done@" not in text and text
            return wait_until(listing, SECONDS, lambda: f"{run(at, *command)}", poll=0.2)

        config = ("-c", str(old.directory / "config"))
        postqueue = (*postfix.command("postqueue"), *config, "-p")
        held = re.search(r"^(\w+) .*MAILER-DAEMON", settled(*postqueue), re.M)[1]
        expect_equal(run(at, *postfix.command("postsuper"), *config, "-h", held).returncode, 0, "postsuper")
        settled("mailq")
        node.cli("queue", "hold", "--sender", "<>")
        ours, theirs = settled("mailq"), settled(*postqueue)
    expect_equal(shape(ours), shape(theirs), f"the listings\n{ours}\n{theirs}")
    expect_equal(check_mailq(at), (1, "WARNING: postfix mailq is 2 (threshold w = 2)|unsent=2;2;5;0"), "check_mailq")
    table = node.cli("queue", "list").stdout
    expect("ben@stuck.test +1 " in table and "dora@stuck.test " in table, table)
    part = node.cli("queue", "list", "--format", "postfix", "--state", "held").stdout
    expect("dora@stuck.test" in part and "Kbytes" not in part, part)


def another_user_sees_no_relayed_mail(at):
    said = expect_no_total(at, "only root", user=WEB.pw_uid)
    expect("stuck.test" not in said, said)


def counts_the_spool_too(at):
    at.spooler.end()
    at.spooler.start('node: "127.0.0.1:1"\n')
    for user in (0, WEB.pw_uid):
        local_machine.run("/usr/sbin/sendmail", "-i", f"uid{user}@fine.test", text="Hello.\n", user=user)
    said = run(at, "mailq").stdout
    expect(said.count("-Queue ID-") == 1 and "uid0@" in said and said.endswith(" in 4 Requests.\n"), said)
    said = expect_no_total(at, "only root", user=WEB.pw_uid)
    expect(f"uid{WEB.pw_uid}@" in said and "uid0@" not in said, said)
    # The whole queue of a machine without a node is its spool.
    expect("unsent=2;" in check_mailq(at, socket="/run/no-node/admin.sock")[1], "a machine without a node")
    expect_no_total(at, "no node is running", socket=at.folder / "admin.sock")
    at.spooler.end()
    at.spooler.start()
    expect_no_total(at, "no node is running", socket="/run/no-node/admin.sock")
    wait_until(lambda: run(at, "mailq").stdout.endswith(" in 2 Requests.\n"), SECONDS, "the spool drains")


def lists_all_of_a_large_queue(at):
    """Several pages, and more recipients than the node puts into one."""
    node = at.nodes.nodes[0]
    node.cli("destination", "pause", "paused.test", "--for", "1h", "--reason", "test")
    lists = [[f"{'x' * 50}.{i}.{k}@paused.test" for k in range(900)] for i in range(20)]
    lists += [[f"{i}@paused.test"] for i in range(1100)]
    with smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", SECONDS) as client:
        for recipients in lists:
            client.sendmail("anna@shop.example", recipients, "From: anna@shop.example\r\n\r\n")
    said = run(at, "mailq").stdout
    expect(sorted(re.findall(r"\S+@paused.test", said)) == sorted(sum(lists, [])), said[-500:])
    expect_equal(check_mailq(at), (2, "CRITICAL: postfix mailq is 1122 (threshold c = 5)|unsent=1122;2;5;0"), "check")


def no_total_without_a_current_node(at):
    first, *others = at.nodes.nodes
    for node in others:
        node.kill()
    wait_until(lambda: first.http("/readyz")[0] != 200, SECONDS, "the node has no quorum")
    expect("ben@stuck.test" in expect_no_total(at, "could not be read in full"), "what the node knows")
    first.kill()
    expect_no_total(at, "could not be read in full")


def main():
    netns.require()
    counter = cases.from_arguments(__doc__)
    local_machine.prepare_machine()
    with local_machine.world() as at, counter.story():
        # A copy, because other users cannot enter the cache.
        (at.folder / "plugins").mkdir()
        for name in ("check_mailq", "utils.pm"):
            shutil.copy(unpacked.find(f"holdfast-unpacked/monitoring/usr/lib/nagios/plugins/{name}"),
                        at.folder / "plugins")
        counter.run("an empty queue", an_empty_queue, at)
        counter.run("mailq prints what Postfix prints", prints_what_postfix_prints, at)
        counter.run("another user sees no relayed mail and no total", another_user_sees_no_relayed_mail, at)
        counter.run("the spool counts too", counts_the_spool_too, at)
        counter.run("all of a large queue is listed", lists_all_of_a_large_queue, at, tier=Tier.ALL)
        counter.run("a node that is cut off or down gives no total", no_total_without_a_current_node, at)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
