"""The replicated tables on real nodes: a load across a leader change, a snapshot, backup, restore and recovery.
Also the overview of hosted domains.

  ops/dev run tests/e2e/cluster/tables.py [--only NAME]
  ops/dev run tests/e2e/cluster/tables.py --measure ADDRESSES   times a load and concurrent commands
"""

import concurrent.futures
import pathlib
import re
import smtplib
import sys
import tempfile
import time

import cases
import cluster as cluster_module
import harness
import membership
from cases import expect, expect_equal, wait_until

SECONDS = 60
# More than one command switches, and more than one section of a backup holds.
DOMAINS, ADDRESSES = 1100, 22_000
OPTIONS = harness.NodeOptions(policy_extra='trusted_networks: "192.0.2.0/24"\n'
                                           'domain_profiles { name: "quick" down_after: "1s" probe_interval: "1s" }',
                              steady_leaders=False)
# The control group's log is truncated when it has 40 MiB of commands, in steps of 64 entries.
LARGE_POLICY, LARGE_POLICIES = "# " + "x" * 640_000 + "\n", 70


class World:
    def __init__(self, folder, domains, addresses):
        self.folder = folder
        self.domains = domains
        self.addresses = addresses
        self.primary = f"[127.0.0.1]:{harness.free_port()}"  # Nobody listens there.
        self.cluster = cluster_module.Cluster(3, OPTIONS)
        self.backup = folder / "holdfast.backup"
        self.loaded = []

    def start(self):
        self.cluster.start()
        names = "".join(f"d{number}.example\n" for number in range(self.domains))
        first = self.cluster.nodes[0]
        wait_until(lambda: first.cli("hosted", "load", "-", "--primary", self.primary, "--profile", "quick",
                                     input_text=names, check=False).returncode == 0, SECONDS, "domains are loaded")

    def write_list(self, word):
        """The addresses are not sorted by domain, which is the slower order."""
        self.loaded = [f"{word}.{number}@d{number % self.domains}.example" for number in range(self.addresses)]
        path = self.folder / f"{word}.txt"
        path.write_text("\n".join(self.loaded) + "\n")
        return str(path)

    def control_leader(self):
        return self.cluster.nodes[wait_until(self.cluster.control_leader, SECONDS, "a leader of the control group") - 1]


def exported(node):
    return sorted(node.cli("recipients", "export", check=False).stdout.split())


def reply_to(node, address):
    with smtplib.SMTP("127.0.0.1", node.smtp_port, timeout=SECONDS) as client:
        client.ehlo("client.example")
        code = client.mail("sender@far.example")[0]
        return client.rcpt(address)[0] if code == 250 else code


def expect_lists(world, node):
    wait_until(lambda: exported(node) == sorted(world.loaded), SECONDS,
               lambda: f"the loaded addresses; the node has {len(exported(node))}", poll=0.3)
    for address, code in ((world.loaded[-1], 250), ("nobody@d0.example", 550)):
        wait_until(lambda: reply_to(node, address) == code, SECONDS,
                   lambda: f"{code} for {address}, not {reply_to(node, address)}")


def control_group(node):
    return next(group for group in node.cli_json("cluster", "status", "--checksums")["groups"]
                if not int(group.get("group", 0)))


def a_load_survives_the_leader(world):
    world.start()
    leader = world.control_leader()
    loader = next(node for node in world.cluster.nodes if node is not leader)
    loader.cli("recipients", "load", world.write_list("old"))
    before = int(control_group(leader)["applied_index"])
    with concurrent.futures.ThreadPoolExecutor() as pool:
        load = pool.submit(loader.cli, "recipients", "load", world.write_list("new"), "--force", timeout=300)
        wait_until(lambda: load.done() or int(control_group(leader)["applied_index"]) > before + 2, SECONDS,
                   "the load has begun", poll=0.01)
        leader.kill()
        during = not load.done()
        load.result()
    for node in world.cluster.running():
        expect_lists(world, node)
    verbs = [line["verb"] for line in loader.cli_json("audit", "list")["lines"]]
    expect_equal(verbs.count("recipients load"), 2, "audit entries of loads")
    # The rest are domains, the lists' heads and the control group's other rows.
    wait_until(lambda: int(control_group(loader)["rows"]) < world.addresses + 3 * world.domains, SECONDS,
               lambda: f"the old rows are removed: {control_group(loader)}", poll=0.3)
    return f"the leader was killed {'during' if during else 'after'} the load"


def a_snapshot_has_the_tables(world):
    away = next(node for node in world.cluster.nodes if node not in world.cluster.running())
    node = world.cluster.running()[0]
    node.cli("hosted", "add", "--no-check", "late.example", "--primary", f"[127.0.0.1]:{harness.free_port()}")
    for number in range(LARGE_POLICIES):
        node.cli("policy", "apply", "-",
                 input_text=f'mail_name: "v{number}.example"\n{LARGE_POLICY}{harness.policy_text(OPTIONS)}')
    away.spawn()
    wait_until(lambda: re.search(r"event=snapshot_pulled.* group=0\b", away.said()), SECONDS,
               lambda: f"a snapshot of the control group:\n{away.log_tail()}")
    wait_until(away.ready, SECONDS, "ready")
    expect_lists(world, away)
    expect("late.example" in away.cli("hosted", "export").stdout, "the cached domains are those of the snapshot")
    return world.cluster.compare_replicas()


def the_overview_shows_a_primary_that_is_down(world):
    first, second, _ = world.cluster.nodes
    with smtplib.SMTP("127.0.0.1", first.smtp_port, timeout=SECONDS) as client:
        for address in (world.loaded[7], world.loaded[3]):
            client.sendmail("sender@far.example", [address], "Subject: Hello\r\n\r\nHi.\r\n")

    def hosted():
        return second.cli_json("overview").get("hosted") or {}

    wait_until(lambda: hosted().get("primaries_down") == 1 and hosted()["primaries"][0].get("waiting_messages") == "2",
               SECONDS, lambda: f"a primary that is down: {hosted()}", poll=0.3)
    primary = hosted()["primaries"][0]
    expect_equal((primary["state"], primary["domains"]), ("down", world.domains), "state and domains")
    expect(primary["down_since"] < primary["first_expiry"], primary)
    expect(primary["first_expiry_domain"] in ("d7.example", "d3.example"), primary)
    text = second.cli("overview").stdout
    for words in ("; 2 messages wait, and leave when it returns", "FIRST EXPIRY", "hosted list --down"):
        expect(words in text, f"{words!r} is missing: {text}")


def a_backup_has_the_tables(world):
    first = world.cluster.nodes[0]
    first.cli("backup", str(world.backup))
    shown = first.cli_json("backup", "show", str(world.backup))["tables"]
    expect_equal({table["name"]: int(table["rows"]) for table in shown},
                 {"hosted_domains": world.domains + 1, "recipients": world.addresses}, "tables in the backup")
    cut = world.folder / "cut.backup"
    cut.write_bytes(world.backup.read_bytes()[:-1000])
    with harness.Node(harness.NodeOptions()) as new:
        new.start()
        refused = new.cli("restore", str(cut), check=False)
        expect(refused.returncode == 1 and "is truncated in its tables" in refused.stderr, refused.stderr)
        # The node may still be ending the restore that was cancelled.
        wait_until(lambda: f"recipients: {world.addresses:,} rows"
                   in new.cli("restore", str(world.backup), "--dry-run", check=False).stdout, SECONDS, "a dry run")
        expect_equal((exported(new), new.status()["policy_version"]), ([], "1"), "lists and policy before the restore")
        new.cli("restore", str(world.backup))
        expect_lists(world, new)
        expect_equal(new.cli("hosted", "export").stdout, first.cli("hosted", "export").stdout, "domains")
        new.cli("recipients", "add", "later@d5.example")
        refused = new.cli("restore", str(world.backup), check=False)
        expect(refused.returncode == 1 and "recipients of d5.example" in refused.stderr, refused.stderr)
        new.cli("restore", str(world.backup), "--force")
        expect_lists(world, new)


def a_restore_refuses_a_policy_without_a_domains_profile(world):
    with harness.Node(harness.NodeOptions(policy_extra='domain_profiles { name: "own" }')) as new:
        new.start()
        new.cli("hosted", "add", "--no-check", "own.example", "--primary", "[192.0.2.1]", "--profile", "own")
        refused = new.cli("restore", str(world.backup), "--force", check=False)
        expect(refused.returncode == 1 and "no profile `own`" in refused.stderr, refused.stderr)
        expect_equal((exported(new), new.status()["policy_version"]), ([], "1"), "lists and policy")


def a_survivor_keeps_the_tables(world):
    last = world.cluster.nodes[0]
    for node in world.cluster.nodes[1:]:
        node.kill()
    wait_until(lambda: reply_to(last, "nobody@d0.example") == 451, SECONDS, "no 550 without a quorum")
    last.kill()
    done = membership.recover(last, "--accept-loss", "--yes-i-accept-loss", world.cluster.cluster_id)
    expect_equal(done.returncode, 0, done.stdout + done.stderr)
    last.spawn()
    wait_until(last.ready, SECONDS, lambda: f"ready alone:\n{last.log_tail()}")
    expect_lists(world, last)


def timed(node, *arguments):
    began = time.monotonic()
    node.cli("--timeout", "1800", *arguments, timeout=1800)
    return time.monotonic() - began


def memory(world):
    """The highest resident size so far of each node."""
    sizes = (re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{node.process.pid}/status").read_text())[1]
             for node in world.cluster.nodes)
    return ", ".join(f"{int(size) // 1024} MiB" for size in sizes)


def measure(world):
    world.start()
    leader = world.control_leader()
    loader = next(node for node in world.cluster.nodes if node is not leader)
    print(f"peak memory before: {memory(world)}")
    for word in ("first", "second"):
        delays = []
        with concurrent.futures.ThreadPoolExecutor() as pool:
            load = pool.submit(timed, loader, "recipients", "load", world.write_list(word), "--force")
            while not delays or not concurrent.futures.wait([load], timeout=0.2).done:
                delays.append(timed(leader, "--output", "json", "destination", "pause", "far.example", "--for", "1h",
                                    "--reason", "a measurement"))
        print(f"{word} load of {world.addresses:,} addresses: {load.result():.1f} s; slowest of {len(delays)} pauses "
              f"meanwhile: {max(delays):.2f} s; peak memory: {memory(world)}")
    print(f"backup: {timed(leader, 'backup', str(world.backup)):.1f} s, {world.backup.stat().st_size:,} bytes")
    with harness.Node(harness.NodeOptions()) as new:
        new.start()
        print(f"restore to one node: {timed(new, 'restore', str(world.backup)):.1f} s")


CASES = (
    ("a load survives the leader's death", a_load_survives_the_leader),
    ("a snapshot has the tables", a_snapshot_has_the_tables),
    ("the overview shows a primary that is down", the_overview_shows_a_primary_that_is_down),
    ("a backup has the tables", a_backup_has_the_tables),
    ("a restore refuses a policy without a domain's profile", a_restore_refuses_a_policy_without_a_domains_profile),
    ("a survivor keeps the tables", a_survivor_keeps_the_tables),
)


def main():
    parser = cases.make_parser(__doc__)
    parser.add_argument("--measure", type=int, metavar="ADDRESSES")
    options = parser.parse_args()
    counter = cases.Cases(options.only)
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as name:
        sizes = (10_000, options.measure) if options.measure else (DOMAINS, ADDRESSES)
        world = World(pathlib.Path(name), *sizes)
        with world.cluster, counter.story():
            for title, case in (("measurement", measure),) if options.measure else CASES:
                counter.run(title, case, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
