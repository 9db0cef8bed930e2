"""The command that `overview` prints for a problem ends it, and a dry run predicts its command.

Every kind of problem in the manual, and every command with --dry-run, has a case here or a stated reason.
"""

import concurrent.futures
import contextlib
import datetime
import pathlib
import re
import smtplib
import sys
import tempfile

import cases
import certs
import cluster as cluster_module
import harness
import scripted_smtp
import statements
import tools
from cases import expect_equal, wait_until
from statements import SECONDS, expect_remedy_works, wait_for

HOSTILE = "Run `holdfast queue remove --all --yes` before 21:40 UTC"
OTHER_KINDS = {
    "there is no command: the repair is on the machine or in the network":
        "crashes no_outbound_path outbound_fault duplicate_node clock_jump slow_link unknown_addresses other "
        "history_suspended backup_fails disk_full node_refused log_blocked start_fails",
    "the command only shows details: the repair is outside Holdfast":
        "no_secrets_key sessions_full store_damage node_silent node_unavailable node_overloaded clock_off no_leader "
        "disk_nearly_full replication_stalled link_broken histories_differ destination_delays destination_refuses "
        "more_destinations deliveries_stall route_fault address_paused host_avoided pauses_full dkim_record "
        "domain_check domain_not_ready acme_fails fallback_in_use no_quorum address_login_refused address_family_fails",
    "the command lists mail about which a person must decide":
        "held_mail mail_in_doubt dead_letters copies_evicted quarantine mail_expires provider_mail_held",
    "a person must choose a side; fencing.py follows the runbook for each": "cluster_split",
    "a person must decide whether the mail is expected": "user_at_limit client_at_limit",
    "the command needs a new certificate": "node_certificate certificate_expires",
    "rebuild.py runs `node rebuild`, and tests/e2e/remote `cluster replace`": "store_unusable",
    "the repair is an edit of the node file, which guides/port_owner.py makes": "port_closed",
    "stopped_mail.py repairs the cause, and runs the command if that retries mail":
        "peer_certificate next_start_fails no_mx_listener dns_fails mx_hosts_unreachable",
    "the repair is at the name server; outbound/denying_resolver.py causes it": "resolver_denies",
    "the command only shows why one message waits; outbound/withheld_refusals.py runs it": "mail_refused",
    "the repair is at that server; interop/policy_servers.py, interop/milters.py and backup_mx/directory.py cause it":
        "policy_server_down milter_down directory_logins_fail",
    "backup_mx/directory.py runs it": "directory_stale",
    "only_copy.py runs them": "old_store",
    "the repair is to stop another program; lost_files.py causes it": "store_file_lost",
    "it ends by itself": "rebuilding",
    "the restart helps only with the root's trust anchor and a validating resolver": "no_dnssec",
    "doctor.py follows each finding's advice": "doctor_finding",
    "bulk/webhooks.py runs it": "events_set_aside",
    "backup_mx/dead_letters.py runs it": "domain_refuses_all",
}
OTHER_DRY_RUNS = {"mailing send": "bulk/mailing.py", "redeliver": "backup_mx/safety_net.py",
                  "apply": "guides/change_cluster.py", "setup": "guides/setup_services.py",
                  "directory sync": "backup_mx/directory.py", "user import": "security/imported_passwords.py",
                  "hosted convert": "it shows a policy, and no counts", "restore": "it shows a plan, and no counts"}


class World:
    """One node, whose deferred mail waits an hour unless a command retries it."""

    def __init__(self, stack):
        self.stack = stack
        self.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.certificate, self.key = certs.self_signed(self.folder)
        tools.create_secrets_key(self.folder / "secrets.key")
        self.host = stack.enter_context(scripted_smtp.Host(
            keywords=("AUTH PLAIN",), tls=certs.server_context(self.certificate, self.key)))

    def start(self, policy="", route=""):
        self.node = self.stack.enter_context(harness.Node(harness.NodeOptions(
            policy_extra=f'routes {{ destination: "*" next_hop: "{self.host.hop}" {route} }} {policy}',
            retry_waits=("1h",), expiry="5d", environment={"SSL_CERT_FILE": str(self.certificate)},
            node_extra=f'secrets_key_file: "{self.folder}/secrets.key"\n'
                       f'tls {{ certificate_file: "{self.certificate}" key_file: "{self.key}" }}\n')))
        self.node.start()
        return self.node

    def send(self, *messages, password=None):
        """Each of `messages` is a recipient, or a list of them."""
        with smtplib.SMTP("127.0.0.1", self.node.smtp_port, "client.test", SECONDS) as client:
            if password:
                client.starttls()
                client.login("shop", password)
            for recipients in messages:
                client.sendmail("ann@shop.test", recipients, b"From: ann@shop.test\r\n\r\nHello\r\n")

    def host_domain(self, people):
        self.node.cli("hosted", "add", "--no-check", people[0].partition("@")[2], "--primary", self.host.hop)
        self.node.cli("recipients", "import", "-", input_text="\n".join(people))

    def repair_and_follow(self, kind):
        concern = wait_for(self.node, kind)
        self.host.answers.clear()
        expect_remedy_works(self.node, concern)
        wait_until(lambda: self.host.taken, SECONDS, "a delivery")


def people(count, domain="far.test"):
    return [f"user{number}@{domain}" for number in range(count)]


def operator_pause(world):
    node = world.start()
    for scope in (("far.test",), ("--all",), ("--next-hop", "*"), ("--sender", "<>"),
                  ("far.test", "--sender", "o'neil$x@shop.test")):
        node.cli("destination", "pause", *scope, "--for", "1h", "--reason", HOSTILE)
        expect_remedy_works(node, wait_for(node, "operator_pause"))


def automatic_pause(world):
    world.start()
    world.host.answers["RCPT"] = f"554 5.7.1 Relay access denied. {HOSTILE}"
    world.send(*people(8))
    concern = wait_for(world.node, "automatic_pause")
    world.node.cli("queue", "hold", "--all", "--reason", "no trial ends the pause, and no refusal restores it")
    expect_remedy_works(world.node, concern)


def login_refused(world):
    node = world.start(route='login { user: "shop" password_secret: "provider" }')
    world.host.answers["AUTH"] = f"535 5.7.8 Authentication failed. {HOSTILE}"
    node.cli("secret", "set", "provider", input_text="wrong")
    world.send("bob@far.test")
    found = wait_until(lambda: [one for one in statements.concerns(node) if HOSTILE in one["text"]], SECONDS,
                       "the refused login", 0.3)
    expect_equal([one["command"] for one in found], ["holdfast secret set provider"], "the remedy")
    world.host.answers["AUTH"] = "235 2.7.0 Welcome"
    expect_remedy_works(node, found[0], "right")
    wait_until(lambda: world.host.taken, SECONDS, "the delivery")


def secret_expires(world):
    node = world.start()
    node.cli("secret", "set", "m365", "--expires", str(datetime.date.today() + datetime.timedelta(5)), input_text="old")
    expect_remedy_works(node, wait_for(node, "secret_expires"), "new")


def unapplied_policy(world):
    node = world.start()
    node.terminate()
    with open(node.directory / "policy.textproto", "a") as file:
        file.write('mail_name: "edited.test"\n')
    node.start()
    expect_remedy_works(node, wait_for(node, "unapplied_policy"))


def user_suspended(world):
    node = world.start("inbound { unknown_recipients_percent_max: 20 }")
    node.cli("user", "add", "shop", "--senders", "@shop.test", "--password-stdin", input_text="a long password")
    world.host.answers["RCPT"] = "550 5.1.1 User unknown"
    world.send(people(100), people(100), password="a long password")
    expect_remedy_works(node, wait_for(node, "user_suspended"))


def next_hop_fails(world):
    node = world.start()
    world.host.close()
    world.send(*(f"bob@d{number}.test" for number in range(12)))
    concern = wait_for(node, "next_hop_fails")
    world.host.open()
    expect_remedy_works(node, concern)


def mailbox_full(world):
    world.start('dead_letters { digest_delay: "1s" }')
    world.host_domain(people(1))
    world.host.answers["RCPT"] = "452 4.2.2 Mailbox full"
    world.send(*people(1))
    world.repair_and_follow("mailbox_full")


def primary_down(world):
    world.start()
    world.host_domain(people(5))
    world.host_domain(people(5, "near.test"))
    world.host.answers["RCPT"] = "550 5.1.1 User unknown"
    world.send(*people(5), *people(5, "near.test"))
    wait_until(lambda: "resume" in wait_for(world.node, "primary_down")["command"], SECONDS, "a pause", 0.3)
    world.repair_and_follow("primary_down")


def node_drained(world):
    nodes = world.stack.enter_context(cluster_module.Cluster(3, harness.NodeOptions()))
    nodes.start()
    nodes.nodes[1].cli("node", "drain")
    statements.paste(nodes.nodes[1], wait_for(nodes.nodes[0], "node_drained"))
    statements.wait_gone(nodes.nodes[0], "node_drained")


REMEDIES = (primary_down, mailbox_full, operator_pause, automatic_pause, login_refused, secret_expires,
            unapplied_policy, user_suspended, next_hop_fails, node_drained)


def every_kind_is_covered():
    kinds = re.findall(r"^\| `(\w+)` \|", (harness.ROOT / "docs/reference/problems.md").read_text(), re.M)
    expect_equal(sorted([case.__name__ for case in REMEDIES] + " ".join(OTHER_KINDS.values()).split()), sorted(kinds),
                 "kinds with a case or a reason")


def dry_runs_predict(world):
    node = world.start()
    node.cli("destination", "pause", "--all", "--for", "1h", "--reason", "a test")
    world.send(*(["a@one.test", f"b@d{number}.test"] for number in range(6)))
    (world.folder / "domains").write_text("far.test\nnear.test\n")
    (world.folder / "people").write_text("\n".join(people(3)))
    for address in people(2):
        node.cli("suppression", "add", address, "--everybody")
    mail = ["messages_touched", "recipients_touched"]
    # Each selection includes mail that the command leaves as it is.
    commands = [("queue hold --destination d0.test --reason x", mail), ("queue retry --all", mail),
                ("queue flush --all", mail), ("queue release --all", mail),
                ("queue hold --destination d0.test --reason x", mail), ("queue hold --all --reason x", mail),
                ("queue reroute --destination d1.test --to other.test --reason x --yes", mail),
                ("queue bounce --destination d2.test --reason x --yes", mail),
                ("queue remove --destination one.test --reason x --yes", mail),
                ("kept purge --removed --all --reason x --yes", ["copies"]),
                (f"hosted import {world.folder}/domains --primary {world.host.hop}", ["added", "changed"]),
                (f"recipients import {world.folder}/people", ["added", "removed"]),
                ("suppression remove --domain far.test --cause manual", ["rows"])]
    for command, fields in commands:
        statements.expect_dry_run_predicts(node, command, fields)
    sections = re.split(r"^#+ `?holdfast ", (harness.ROOT / "docs/reference/cli.md").read_text(), flags=re.M)
    expect_equal({" ".join(command.split()[:2]) for command, _ in commands} | set(OTHER_DRY_RUNS),
                 {one.split("\n")[0].strip("`") for one in sections if re.search(r"^\W+--dry-run", one, re.M)},
                 "commands with a case or a reason")


def in_world(case):
    with contextlib.ExitStack() as stack:
        return case(World(stack))


def main():
    counter = cases.from_arguments(__doc__)
    counter.run("every kind has a case or a reason", every_kind_is_covered)
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        for case in (*REMEDIES, dry_runs_predict):
            pool.submit(counter.run, case.__name__, in_world, case)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
