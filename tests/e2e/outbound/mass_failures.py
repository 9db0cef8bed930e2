"""Hosts that call everybody unknown, and bad lists at hosts that work, on three nodes.

It runs in a network namespace, so that MX hosts have port 25 and public addresses; nothing leaves it.
"""
import itertools
import shlex
import smtplib
import subprocess
import sys

import bulk_world
import cases
import dns_responder
import mailings
import netns
import reports_world as reports
from bulk_world import SECONDS, SENDER
from cases import expect, expect_equal, wait_until
from scripted_smtp import Host, path_of

UNKNOWN = "550 5.1.1 User unknown"
NUMBERS = itertools.count(1)


def new_host(answer=None):
    address = f"192.0.2.{next(NUMBERS)}"
    subprocess.run(["ip", "addr", "add", f"{address}/32", "dev", "lo"], check=True)
    return Host(address, 25, {"RCPT": answer})


def refusing(part):
    return lambda session: UNKNOWN if part in path_of(session.last["RCPT"]) else None


def publish(world, domain, *exchangers):
    """Each of `exchangers` is a preference, a name and a Host."""
    world.zone[domain] = dns_responder.Answer(tuple((dns_responder.MX, f"{rank} {name}")
                                                    for rank, name, _ in exchangers))
    for _, name, host in exchangers:
        world.zone[name] = dns_responder.Answer(((dns_responder.A, host.address),))


def domains_below(parent, count):
    return [f"d{number}.{parent}" for number in range(count)]


def people_at(domains, each, prefix="p"):
    return [f"{prefix}{number}@{domain}" for number in range(each) for domain in domains]


def new_key(world):
    """Each case has its own user, whom the bounces of the others do not suspend."""
    return world.add_user(f"user{next(NUMBERS)}")


def start(world, key, people):
    answer = world.request("POST", "/v1/mailings", {"from": SENDER, "subject": "News", "text": "Hello",
                                                    "summary": False, "recipients": people}, key)
    expect_equal(answer.status, 202, answer.body)
    return answer.json()["mailing"]["id"]


def delivered(world, mailing):
    def counts():
        return mailings.status(world.node, mailing)["counts"]
    wait_until(lambda: counts()["waiting"] == 0, SECONDS, lambda: f"the end of {counts()}", poll=0.3)
    return counts()["delivered"]


def actions(world, subject=""):
    return [one for one in world.node.cli_json("action", "list").get("actions", []) if subject in one["subject"]]


def wait_rows(world, parent, expected):
    def rows():
        return {address for address in reports.suppressed(world) if address.endswith(parent)}
    wait_until(lambda: rows() == set(expected), SECONDS, lambda: f"{len(expected)} rows, not {len(rows())}", poll=0.3)


def wait_verdict(world, parent, subject, kind):
    found = wait_until(lambda: actions(world, subject), SECONDS, lambda: f"{subject} in {actions(world)}", poll=0.3)
    expect_equal({one["kind"] for one in found}, {kind}, "the action")
    wait_rows(world, parent, [])
    return found[0]


def most_arrives(world, mailing, parent):
    count = delivered(world, mailing)
    expect(count >= 150, f"only {count} of 300 are delivered")
    wait_rows(world, parent, [])
    wait_until(lambda: not actions(world, parent), SECONDS, lambda: f"the end of {actions(world)}", poll=0.3)
    return f"{count} of 300 delivered"


def a_wrong_route_is_paused_until_it_is_corrected(world):
    with new_host(UNKNOWN) as wrong, new_host() as right:
        world.set_policy(f'routes {{ destination: ".routed.test" next_hop: "{wrong.hop}" }}')
        mailing = start(world, new_key(world), people_at(domains_below("routed.test", 100), 3))
        wait_verdict(world, "routed.test", wrong.address, "next_hop_pause")
        world.set_policy(f'routes {{ destination: ".routed.test" next_hop: "{right.hop}" }}')
        wait_until(lambda: not actions(world, wrong.address), SECONDS, "the end of the pause", poll=0.3)
        return most_arrives(world, mailing, "routed.test")


def a_shared_mx_host_is_paused_until_a_trial_succeeds(world):
    with new_host(UNKNOWN) as host:
        domains = domains_below("hoster.test", 30)
        for domain in domains:
            publish(world, domain, (10, "mx.hoster.test", host))
        mailing = start(world, new_key(world), people_at(domains, 10))
        wait_verdict(world, "hoster.test", "mx.hoster.test", "next_hop_pause")
        host.answers.clear()
        return most_arrives(world, mailing, "hoster.test")


def a_host_with_many_names_and_senders_is_recognized(world):
    with new_host("550 5.1.1 Directory lookup failed") as host:
        domains = domains_below("names.test", 12)
        for domain in domains:
            publish(world, domain, (10, f"mail.{domain}", host))
        for prefix in ("a", "b"):
            start(world, new_key(world), people_at(domains, 1, prefix))
        action = wait_verdict(world, "names.test", host.address, "avoided_host")
        waiting = start(world, new_key(world), people_at(domains[:1], 1))
        reports.wait_event(world, "deferred", f"p0@{domains[0]}")
        world.node.cli(*shlex.split(action["command"])[1:])
        expect_equal((delivered(world, waiting), actions(world, host.address)), (0, []), "after the command")


def one_mx_host_of_two_is_avoided(world, domain, preference):
    with new_host(refusing(domain)) as broken, new_host() as working:
        publish(world, domain, (10, f"a.{domain}", broken), (preference, f"b.{domain}", working))
        key, people = new_key(world), people_at([domain], 300)
        first = delivered(world, start(world, key, people))
        # Reused connections may have kept nearly all mail away from one of two equal hosts.
        while len(broken.said("RCPT")) < 20:
            working.close()
            working.open()
            delivered(world, start(world, key, people_at([domain], 50, f"more{next(NUMBERS)}-")))
        wait_verdict(world, domain, domain, "avoided_host")
        expect(first >= 150, f"only {first} of 300 are delivered")
        working.answers["RCPT"] = refusing("gone")
        expect_equal(delivered(world, start(world, new_key(world), [*people[:50], f"gone@{domain}"])), 50, "delivered")
        wait_rows(world, domain, [f"gone@{domain}"])
        broken.answers.clear()

        def is_used_again():
            working.close()
            working.open()
            delivered(world, start(world, key, people[:3]))
            return not actions(world, domain)
        wait_until(is_used_again, SECONDS, "a trial", poll=0.5)
        return f"{first} of 300 delivered at first"


def a_bad_list_at_a_working_host_stays_suppressed(world):
    with new_host(refusing("gone")) as host, new_host(UNKNOWN) as broken:
        domains = domains_below("works.test", 30)
        for domain in domains:
            publish(world, domain, (10, "mx.works.test", host))
        # Domains take turns, so the valid address has another place in each.
        people = [f"{'here' if (number + place) % 4 == 0 else 'gone'}{place}@{domain}"
                  for number, domain in enumerate(domains) for place in range(4)]
        expect_equal(delivered(world, start(world, new_key(world), people)), 30, "delivered")
        # The verdict on later refusals shows that those have been judged. Neither sender has 20 alone.
        publish(world, "later.test", (10, "mx.later.test", broken))
        for prefix in ("a", "b"):
            start(world, new_key(world), people_at(["later.test"], 10, prefix))
        wait_verdict(world, "later.test", "later.test", "sender_pause")
        wait_rows(world, "works.test", [one for one in people if one.startswith("gone")])
        expect_equal(actions(world, "works.test"), [], "actions")


def deferred_refusals_begin_no_second_pause(world):
    """The bad addresses come first, so the host looks broken until the valid ones are tried."""
    with new_host(refusing("gone")) as host:
        domains = domains_below("order.test", 30)
        for domain in domains:
            publish(world, domain, (10, "mx.order.test", host))
        bad = start(world, new_key(world), people_at(domains, 3, "gone"))
        wait_verdict(world, "order.test", "mx.order.test", "next_hop_pause")
        expect_equal(delivered(world, start(world, new_key(world), people_at(domains, 1))), 30, "delivered")
        expect_equal((delivered(world, bad), actions(world, "order.test")), (0, []), "after the retries")


def a_bad_list_does_not_take_the_trials_of_other_mail():
    """With a trial each minute, and one node, whose permits the list can fill."""
    with new_host(refusing("gone")) as host, bulk_world.World(
            nodes=1, routes={"*": host.hop}, retry_waits=("5m",)) as world:
        domains = domains_below("shared.test", 20)
        start(world, new_key(world), people_at(domains, 15, "gone"))
        wait_verdict(world, "shared.test", host.address, "next_hop_pause")
        start(world, new_key(world), ["p@good.shared.test"])
        wait_until(lambda: "p@good.shared.test" in host.delivered(), 100, "one of the first two trials")


def a_denial_of_relaying_by_one_mx_host_leads_to_the_next(world):
    with new_host("554 5.7.1 Relay access denied") as broken, new_host() as working:
        publish(world, "denies.test", (10, "a.denies.test", broken), (20, "b.denies.test", working))
        expect_equal(delivered(world, start(world, new_key(world), people_at(["denies.test"], 5))), 5, "delivered")


def a_host_is_avoided_for_any_mail_and_words(world):
    for domain, reply in (("plain.test", UNKNOWN), ("words.test", "550 Zugriff verweigert")):
        with new_host(reply) as broken, new_host() as working, \
                smtplib.SMTP("127.0.0.1", world.node.smtp_port, "client.test", SECONDS, ("127.0.0.9", 0)) as client:
            publish(world, domain, (10, f"a.{domain}", broken), (20, f"b.{domain}", working))

            def send(people):
                client.sendmail("ann@outside.test", people, "Subject: Hello\r\n\r\n", rcpt_options=["NOTIFY=NEVER"])
            send(people_at([domain], 20))
            wait_verdict(world, domain, domain, "avoided_host")
            send(people_at([domain], 5))
            wait_until(lambda: len(working.delivered()) == 5, SECONDS, "deliveries to the other host")


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with bulk_world.World(nodes=3, routes={"*": "mx"}) as world:
        for case in (a_wrong_route_is_paused_until_it_is_corrected, a_shared_mx_host_is_paused_until_a_trial_succeeds,
                     a_host_with_many_names_and_senders_is_recognized, a_bad_list_at_a_working_host_stays_suppressed,
                     a_denial_of_relaying_by_one_mx_host_leads_to_the_next, a_host_is_avoided_for_any_mail_and_words,
                     deferred_refusals_begin_no_second_pause):
            counter.run(case.__name__.replace("_", " "), case, world)
        counter.run("one of two equal MX hosts is avoided", one_mx_host_of_two_is_avoided, world, "equal.test", 10)
        counter.run("the preferred MX host is avoided", one_mx_host_of_two_is_avoided, world, "ranked.test", 20)
    counter.run("a bad list does not take the trials of other mail", a_bad_list_does_not_take_the_trials_of_other_mail)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
