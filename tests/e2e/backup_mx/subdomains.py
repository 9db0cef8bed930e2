"""Hosted domains that include their subdomains, and the hosts whose word confirms an address.

  ops/dev run tests/e2e/backup_mx/subdomains.py [--only NAME]
"""

import sys
import tempfile

import cases
import dns_responder
import harness
import hosted_world
import scripted_smtp
import verify_world
from cases import expect, expect_equal, wait_until
from hosted_world import DOMAIN, SECONDS, TRUSTED, World
from verify_world import expect_reply, explanation, state, wait_verified

EU = f"eu.{DOMAIN}"
ANN = f"ann@{EU}"
INCLUDING = "include_subdomains: true"
USERS = (*hosted_world.USERS, ANN)


def only_ann(session):
    return None if "<ann@" in session.last["RCPT"] else "550 5.1.1 No such user"


def off_by_default():
    with World(users=USERS) as world:
        expect_reply(world.node, ANN, "550 5.7.1")
        refused = world.node.cli("hosted", "add", f".{DOMAIN}", "--primary", world.primary_address, check=False)
        expect("include_subdomains" in refused.stderr, refused.stderr)


def verified_and_protected():
    """The domain's own list does not apply. Each node knows a confirmed address during an outage."""
    profile = f'{INCLUDING} probe_interval: "1s" unverified_per_hour_max: 2 keep_delivered: "1d"'
    with World(nodes=3, profile=profile, users=USERS) as world:
        world.load_recipients([f"alice@{DOMAIN}"])
        expect_reply(world.node, f"alice@{EU}", "550 5.1.1")
        expect_reply(world.node, f"ann@not{DOMAIN}", "550 5.7.1")
        expect_reply(world.node, ANN, "250")
        wait_verified(world.nodes, 1, DOMAIN)
        world.primary.stop()
        for number, node in enumerate(world.nodes):
            expect_equal(world.send([ANN], f"known-{number}", node)[0], 250, "a confirmed address")
        wait_until(lambda: world.send([f"nobody@{EU}"], "guessed")[0] == 250, SECONDS, "an unverified address")
        names = iter(range(100))
        wait_until(lambda: verify_world.rcpt(world.node, f"a@x{next(names)}.{DOMAIN}").startswith("451 4.4.1"), SECONDS,
                   "all subdomains share the hourly limit")
        expect_reply(world.node, f"postmaster@invented.{DOMAIN}", "451 4.4.1")
        wait_until(lambda: int(state(world.node, DOMAIN).get("waiting_messages", 0)) == 4, SECONDS,
                   lambda: f"the mail counts for the domain: {state(world.node, DOMAIN)}")
        world.primary.start()
        for number in range(3):
            world.wait_delivered(f"known-{number}")
        wait_until(lambda: f"nobody@{EU}" in world.node.cli("kept", "list", "--domain", DOMAIN, "--unreported").stdout,
                   2 * SECONDS, lambda: f"an unreported dead letter:\n{world.node.cli('queue', 'list').stdout}", 0.5)
        expect_equal(world.outside.records(), [], "backscatter")
        expect(ANN in world.node.cli("kept", "list", "--domain", DOMAIN).stdout, "the domain's copies lack " + ANN)
        expect_equal(int(state(world.node, DOMAIN)["kept_messages"]), 4, "kept copies")


def restored():
    with tempfile.TemporaryDirectory() as folder:
        with World(profile=INCLUDING, users=USERS) as world:
            expect_reply(world.node, ANN, "250")
            wait_verified(world.nodes, 1, DOMAIN)
            world.node.cli("backup", f"{folder}/backup")
        with World(profile=INCLUDING, users=USERS) as world:
            world.node.cli("restore", f"{folder}/backup", "--reason", "test", "--force")
            wait_verified(world.nodes, 1, DOMAIN)


def shared_quota():
    with World(profile=f"{INCLUDING} queue_bytes_max: 1024", users=USERS) as world:
        world.primary.stop()
        expect_equal(world.send([ANN], "large", content=hosted_world.message("large", "text\r\n" * 400))[0], 250, ANN)
        wait_until(lambda: world.rcpt(f"alice@{DOMAIN}")[0] == 452, SECONDS, "the domain is over its quota")


def more_specific_wins():
    with scripted_smtp.Host(answers={"RCPT": only_ann}) as other:
        policy = (f'relay_domains {{ domain: "relayed.{DOMAIN}" recipients: "rita" }}\n'
                  f'routes {{ destination: ".routed.{DOMAIN}" next_hop: "{other.hop}" }}\n'
                  f'streams {{ name: "news" kind: BULK return_domain: "bounces.{DOMAIN}" }}\n')
        with World(profile=INCLUDING, policy=policy, postfix_primary=False) as world:
            world.host(EU, primary=other.hop, profile="default")
            world.load_recipients([ANN])
            for address in (f"bob@{EU}", f"bob@relayed.{DOMAIN}", f"bob@a.routed.{DOMAIN}", f"bob@bounces.{DOMAIN}"):
                expect_reply(world.node, address, "550 5.1.1")
            accepted = (ANN, f"ann@a.routed.{DOMAIN}", f"bob@deep.{EU}", f"rita@relayed.{DOMAIN}")
            for number, address in enumerate(accepted):
                wait_until(lambda: world.send([address], f"id-{number}")[0] == 250, SECONDS, address, 0.3)
            expect_equal(world.send([f"bob@us.{DOMAIN}"], "own", source=TRUSTED)[0], 250, "an own client")
            wait_until(lambda: sorted(other.delivered()) == [f"ann@a.routed.{DOMAIN}", ANN], SECONDS, other.delivered)
            expect_equal(world.wait_delivered("id-2") + world.wait_delivered("own"),
                         [f"bob@deep.{EU}", f"bob@us.{DOMAIN}"], "at the primary")
            wait_until(lambda: world.outside.find("id-3"), SECONDS, "the relay domain takes the default route")


def backup_confirms_nothing():
    """MX 10 is down, and MX 20 accepts every address."""
    port = harness.free_port()
    hosts = ((dns_responder.MX, "10 first.test"), (dns_responder.MX, "20 second.test"))
    zone = {"one.test": dns_responder.Answer(hosts),
            "first.test": dns_responder.Answer(((dns_responder.A, scripted_smtp.FIRST),)),
            "second.test": dns_responder.Answer(((dns_responder.A, scripted_smtp.SECOND),))}
    with (scripted_smtp.Host(scripted_smtp.FIRST, port, {"RCPT": only_ann}) as first,
          scripted_smtp.Host(scripted_smtp.SECOND, port) as second,
          World(profile="verify: ASK_PRIMARY", domains=(), postfix_primary=False, dns=zone) as world):
        world.host("one.test", primary=f"one.test:{port}")
        expect_reply(world.node, "ann@one.test", "250")
        wait_verified([world.node], 1)
        first.close()
        wait_until(lambda: world.send(["nobody@one.test"], "early")[0] == 250, SECONDS, "an acceptance", 0.3)
        wait_until(second.delivered, SECONDS, "the delivery to MX 20")
        wait_until(lambda: "does not confirm" in explanation(world.node, "nobody@one.test"), SECONDS,
                   lambda: explanation(world.node, "nobody@one.test"), 0.3)
        first.open()
        # Deliveries are learned in order, so this one shows that the first has been looked at.
        second.close()
        first.answers = {"RCPT": lambda session: None if "<bob@" in session.last["RCPT"] else only_ann(session)}
        expect_equal(world.send(["bob@one.test"], "later", source=TRUSTED)[0], 250, "an own client")
        wait_verified([world.node], 2)
        expect_reply(world.node, "nobody@one.test", "550 5.1.1")


def shared_client_network():
    def advice(world, network):
        path = world.node.directory / "next.textproto"
        path.write_text(world.node.cli("policy", "show").stdout.partition("clients {")[0]
                        + f'clients {{ name: "cloud" networks: "{network}" senders: "@{DOMAIN}" }}\n')
        done = world.node.cli("policy", "apply", str(path))
        return "ignore_trusted_networks" in done.stdout + done.stderr
    with World(postfix_primary=False) as world:
        expect_equal([advice(world, network) for network in ("203.0.113.0/24", "10.0.0.0/24")], [True, False], "advice")


def main():
    counter = cases.Cases(cases.make_parser(__doc__).parse_args().only)
    counter.run("subdomains are not included by default", off_by_default)
    counter.run("subdomains are verified, and cause no backscatter", verified_and_protected)
    counter.run("restored addresses of a subdomain count for the domain", restored)
    counter.run("subdomains share the domain's quota", shared_quota)
    counter.run("a more specific domain, route or return domain wins", more_specific_wins)
    counter.run("a less preferred MX host confirms nothing", backup_confirms_nothing)
    counter.run("policy apply warns of a client on a public network", shared_client_network)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
