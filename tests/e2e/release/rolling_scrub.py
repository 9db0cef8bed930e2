"""A scrub and certificate renewals run throughout `cluster restart`, under load."""

import contextlib
import smtplib
import sys

import damage_world
import dns_responder
import fleet as fleets
import netns
import pebble
import stored_items
from cases import expect, expect_equal, wait_until
from stored_items import SECONDS, SHARED

SLOW = "scrub_bytes_per_second: 65536"


def restart(fleet):
    return fleet.spawn("--context", "ops1", "cluster", "restart", "--settle", "2", "--reason", "test")


def finish(process):
    output = process.communicate(timeout=400)[0]
    expect_equal(process.returncode, 0, output)


def renew_until_it_ends(fleet, process):
    """Returns how many certificates were seen. A node that greets a client must present a valid one."""
    seen = set()

    def has_ended():
        for node in fleet.nodes.values():
            with contextlib.suppress(ConnectionError, smtplib.SMTPException):
                certificate = stored_items.presented(node, SHARED, fleet.certificates.pebble.root())
                expect(certificate or node.http("/readyz")[0] != 200, f"no valid certificate:\n{node.log_tail()}")
                if certificate and certificate not in seen:
                    if node.cli("acme", "renew", SHARED, check=False).returncode == 0:
                        seen.add(certificate)
        return process.poll() is not None
    wait_until(has_ended, 400, "the restart ends", poll=1)
    return len(seen)


def a_scrub_and_renewals_during_a_rolling_restart(fleet):
    nodes, certificates, starts = list(fleet.nodes.values()), fleet.certificates, fleet.starts()
    for node, letter in zip(nodes, fleet.letters):
        damage_world.damage(node, letter.name)
        node.config.write_text(node.config.read_text().replace(SLOW, ""))  # Full speed after its restart.
    fleet.operate("cluster", "scrub", "--no-wait")
    with fleets.Load(fleet, "load") as load:
        process = restart(fleet)
        fleet.stack.callback(process.kill)
        renewals = renew_until_it_ends(fleet, process) - 1
        finish(process)
    expect(not starts.items() & fleet.starts().items(), "a node was not restarted")
    expect(renewals, "no renewal ended during the restart")
    code, reports, errors = damage_world.scrub(nodes[0], "--watch")
    expect_equal((code, [int(one["repaired"]) for one in reports]), (0, [1, 1, 1]), f"repairs: {errors}")
    expect_equal([node.log_text().count("event=scrub_started") for node in nodes], [1, 1, 1], "scrubs")
    # After a validation that met the restart of its node, the next attempt can be five minutes away.
    fleet.operate("acme", "renew", SHARED, "--wait", f"{SECONDS}s")
    wait_until(lambda: len({certificates.served(node, SHARED) for node in nodes}) == 1, SECONDS,
               "all nodes serve the same certificate", poll=0.3)
    for node, letter in zip(nodes, fleet.letters):
        letter.redeliver(node)
    return f"{renewals} renewals, 3 bodies repaired; {load.verify()}"


def prepare(fleet, _):
    fleet.form(node_extra='tls { stored: true } acme_addresses: "0.0.0.0:80"\n')
    zone = {fleets.host(number): dns_responder.Answer(((dns_responder.A, node.options.address),))
            for number, node in fleet.nodes.items()}
    dns = fleet.stack.enter_context(dns_responder.Responder({**zone, SHARED: zone[fleets.host(2)]}))
    ca = fleet.stack.enter_context(pebble.Pebble(fleet.home, 80, f"127.0.0.1:{dns.port}", netns.HUB))
    fleet.certificates = stored_items.Certificates(fleet.nodes[1], ca, fleet.home)
    for node in fleet.nodes.values():
        damage_world.configure_storage(node, f"compress_bodies: false {SLOW}")
    finish(restart(fleet))
    fleet.letters = [stored_items.DeadLetter(node, fleet.sink, f"dead{number}", size=3_000_000)
                     for number, node in fleet.nodes.items()]
    finish(restart(fleet))  # Moves the bodies into blob files.
    return [a_scrub_and_renewals_during_a_rolling_restart]


if __name__ == "__main__":
    sys.exit(fleets.main(__doc__, prepare))
