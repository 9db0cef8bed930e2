"""Two sites and a store-only node 3.

--minutes N also checks that N minutes of load with 100 ms between all nodes cause no election.
"""

import smtplib
import sys
import time

import cases
import delay_line
import fleet as fleet_module
from cases import expect, expect_equal
from fleet import Load, host


def leaders(fleet):
    return [int(group["leader_node_id"]) for group in fleet.status()["groups"][1:]]


def wait_spread(fleet):
    cases.wait_until(lambda: leaders(fleet) == [1, 2] * 6 and fleet.status()["groups"][0]["leader_node_id"] == "2", 120,
                     lambda: f"six groups at each site: {leaders(fleet)}", poll=0.5)


def delay(fleet, round_trip):
    return delay_line.between(fleet.links, (1, 2, 3), round_trip / 2)


def it_neither_accepts_nor_leads(fleet):
    fleet.operate("user", "add", "shop", "--senders", "@shop.test")  # Node 3 has no secrets key, and needs none.
    wait_spread(fleet)
    with smtplib.SMTP(host(3), local_hostname="client.test") as client:
        client.ehlo()
        code, text = client.mail("a@b.test")
    expect(code == 451 and b"store-only" in text, f"{code} {text}")
    expect_equal(fleet.nodes[3].http("/readyz")[0], 503, "/readyz")
    fleet.operate("cluster", "transfer", "--group", 1, "--to", 3, code=1, says="store-only")
    headline = "2 of 3 nodes accept mail (1 store-only). The cluster tolerates 1 failure."
    cases.wait_until(lambda: headline in fleet.operate("overview"), 20, lambda: fleet.operate("overview"), poll=0.5)
    expect("secrets" not in fleet.operate("overview"), "no finding about the secrets key")


def distance_causes_no_election(fleet):
    wait_spread(fleet)
    terms = [group["term"] for group in fleet.status()["groups"]]
    with delay(fleet, 0.1), Load(fleet, "far") as load:
        until = time.monotonic() + 60 * float(fleet.options.minutes)
        while time.monotonic() < until:
            load.wait_for(10)
        expect("round trip" not in fleet.operate("status"), "no warning at 100 ms")
    expect_equal([group["term"] for group in fleet.status()["groups"]], terms, "terms")
    return load.verify()


def both_sites_work_while_their_link_is_cut(fleet):
    fleet.links.block(1, 2)
    fleet.links.block(2, 1)
    load = Load(fleet, "cut")

    def accepts(number):
        identity = f"cut-{time.monotonic_ns()}"
        try:
            return fleet_module.offer(number, identity) and (load.accepted.append(identity) or True)
        except OSError:
            return False
    try:
        cases.wait_until(lambda: all("event=link_broken" in fleet.nodes[number].said() for number in (1, 2)), 60,
                         "both sites have noticed the cut")
        cases.wait_until(lambda: all(accepts(number) for number in (1, 2) * 10), 60, "both sites accept mail")
        cases.wait_until(lambda: set(load.accepted) <= {copy.id for copy in fleet.sink.account_parts()[0]}, 60,
                         "both sites deliver")
    finally:
        fleet.links.heal()
    fleet.wait_healthy()


def each_site_is_lost_in_turn(fleet):
    with delay(fleet, 0.1), Load(fleet, "loss") as load:
        for node in fleet.nodes.values():
            node.kill()
            load.wait_for(10)
            node.spawn()
            fleet.wait_healthy()
    return load.verify(faults=True)


def it_hands_over_the_only_complete_log(fleet):
    fleet.nodes[2].kill()
    cases.wait_until(lambda: set(leaders(fleet)) == {1} and fleet.status()["groups"][0]["leader_node_id"] == "1", 60,
                     "node 1 leads all groups", poll=0.3)
    fleet.sink.refuse("one.test", "451 4.3.0 not yet")
    with Load(fleet, "only") as load:
        load.wait_for(24)
    fleet.nodes[1].kill()
    fleet.sink.refuse("one.test", None)
    fleet.nodes[2].spawn()
    text = load.verify(faults=True)
    expect('reason="this node is store-only"' in fleet.nodes[3].said(), "node 3 won elections and handed over")
    expect("event=delivered" in fleet.nodes[2].said(), "node 2 delivered")
    expect("event=delivered" not in fleet.nodes[3].log_text(), "node 3 never delivered")
    fleet.nodes[1].spawn()
    fleet.wait_healthy()
    return text


def a_long_round_trip_is_reported(fleet):
    with delay(fleet, 0.3):
        cases.wait_until(lambda: "a quarter of timing.election_min" in fleet.operate("status"), 60, "a warning", poll=1)


def a_rolling_restart_includes_it(fleet):
    before = fleet.starts()
    with Load(fleet, "restart") as load:
        fleet.operate("cluster", "restart", "--settle", "1", says="done: 3 nodes restarted")
    expect(not before.items() & fleet.starts().items(), "all nodes have restarted")
    return load.verify()


def prepare(fleet, options):
    fleet.form(store_only=(3,))
    distance = distance_causes_no_election
    return (it_neither_accepts_nor_leads, distance if options.minutes else (distance, "it needs --minutes"),
            both_sites_work_while_their_link_is_cut, a_rolling_restart_includes_it, each_site_is_lost_in_turn,
            it_hands_over_the_only_complete_log, a_long_round_trip_is_reported)


if __name__ == "__main__":
    sys.exit(fleet_module.main(__doc__, prepare, "--minutes"))
