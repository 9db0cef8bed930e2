"""Whatever keeps a supervised node from its store, it stays up, tells its peers the error, and returns with the store.

  ops/dev run tests/e2e/cluster/storage_errors.py [--only PART]   # each file operation, with an errno from the seed
  ops/dev run tests/e2e/cluster/storage_errors.py --all           # each operation with each errno
"""

import errno
import itertools
import os
import random
import socket
import subprocess
import sys
import time

import cases
import chaos_disks
import chaos_machines
import harness
import netns
import statements
from cases import Tier, expect, expect_equal
from chaos_disks import Operation

OPERATIONS = (*Operation, Operation.CHANGE, Operation.ALL)
DAMAGE_SECONDS = 60  # A read error that lasts so long counts as damage.


def is_reported(site, words):
    """By node 1, about node 2."""
    return any(words in one["text"] for one in statements.about_node(site.node(1), 2))


def expect_stays_up(site, nodes, seconds):
    starts = [node.starts for node in nodes]
    site.offer_for(seconds)
    expect([node.starts for node in nodes] == starts and all(node.http("/healthz")[0] == 200 for node in nodes),
           f"a node does not stay up\n{site.describe()}")


def expect_no_rebuild(site):
    for node in site.nodes:
        expect(" event=rebuild_began " not in node.log_text(), f"{node.target} has given up an intact store")


def cut_power(site):
    for node in site.nodes:
        node.power_off()
    for node in site.nodes:
        node.lose_cache()
        node.power_on()


def an_operation_fails(site, operation, error):
    """First under the running process, then at its start, which uses all operations."""
    node, words = site.node(2), os.strerror(error)
    node.faults.fail(operation, error, node.data)
    site.offer(node)
    node.reboot()
    site.wait(lambda: is_reported(site, words) or 2 in node.exits or (operation == Operation.DELETE and node.accepts()),
              f"node 1 reports '{words}'")
    expect_stays_up(site, [node], 3)
    node.faults.stop_failing()
    site.wait_redundant()
    site.wait(lambda: not is_reported(site, words), "the report ends")
    expect_no_rebuild(site)
    expect(set(node.exits) <= {1, 75}, f"exit codes: {node.exits}")


def fail_all_syncs(site, identity):
    """While that message is offered. Returns the nodes whose process has ended; the last may have nothing to sync."""
    for node in site.nodes:
        node.exits.clear()
        node.faults.fail(Operation.SYNC, errno.EIO, node.data)
    expect(not site.offer(site.node(1), identity=identity), "a message was accepted without a sync")
    site.wait(lambda: sum(bool(node.exits) for node in site.nodes) >= 2, "a failed sync ends the process")
    ended = [node for node in site.nodes if node.exits]
    expect_equal({node.exits[0] for node in ended}, {1}, "exit codes")
    return ended


def syncs_fail_on_all_nodes(site):
    ended = fail_all_syncs(site, "refused")
    site.wait(lambda: all(os.strerror(errno.EIO) in node.says("status") for node in ended), "each names the error")
    expect_stays_up(site, ended, 10)
    for node in site.nodes:
        node.faults.stop_failing()
    site.wait_redundant()
    expect(site.relays(site.nodes), "no mail flows")
    expect_no_rebuild(site)


def what_failed_to_sync_is_written_again(site):
    """The next process can read such a message, and acknowledge it, although the disk does not have it."""
    def is_in_a_failed_sync():
        """Not if the sync of an unrelated write has ended the process first."""
        fail_all_syncs(site, "unsynced")
        is_readable = any(b"unsynced@" in log.read_bytes() for node in site.nodes
                          for log in node.data.glob("store/*.log"))
        for node in site.nodes:
            node.faults.stop_failing()
        site.wait_redundant()
        return is_readable
    site.wait(is_in_a_failed_sync, "the message is in a write-ahead log")
    site.wait(lambda: site.offer(site.node(1), identity="unsynced"), "the client's retry is accepted")
    site.enqueue(12)
    cut_power(site)
    site.wait_redundant()
    expect_no_rebuild(site)


def a_table_cannot_be_read(site):
    node = site.node(2)
    node.power_off()
    node.faults.fail(Operation.READ, errno.EIO, max(node.data.glob("store/*.sst")))
    begun = time.monotonic()
    node.power_on()
    site.wait(lambda: is_reported(site, os.strerror(errno.EIO)), "node 1 reports the error")
    site.wait(lambda: " event=rebuild_began " in node.log_text(), "a rebuild begins")
    expect(time.monotonic() - begun >= DAMAGE_SECONDS, "the error counted as damage within a minute")
    site.wait(lambda: " event=store_replaced " in node.log_text(), "the store is replaced")
    node.faults.stop_failing()  # The new store may use the file's name.
    site.wait_redundant()


def no_file_can_be_read_for_over_a_minute(site):
    node = site.node(2)
    node.faults.fail(Operation.READ, errno.EIO, node.data)
    node.reboot()
    site.wait(lambda: is_reported(site, os.strerror(errno.EIO)), "node 1 reports the error")
    expect_stays_up(site, [node], DAMAGE_SECONDS + 20)
    node.faults.stop_failing()
    site.wait_redundant()
    expect_no_rebuild(site)


def the_inodes_are_used_up(site):
    node = site.node(2)
    node.power_off()
    with node.disk.unlimited():
        node.disk.exhausted.add("inodes")
    node.power_on()
    expect_stays_up(site, [node], 50)
    expect_no_rebuild(site)
    site.wait(lambda: is_reported(site, "inode"), "node 1 names the inodes")
    site.node(3).power_off()
    with node.disk.unlimited():
        node.disk.exhausted.clear()
    expect(site.relays([node]), f"nodes 1 and 2 have no quorum\n{site.describe()}")


def the_file_system_is_read_only_at_the_start(site):
    """So the node cannot create its admin socket either."""
    node, words = site.node(2), os.strerror(errno.EROFS)
    node.power_off()
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(str(node.directory / "notify"))
        systemd.settimeout(chaos_machines.SECONDS)
        node.options.environment["NOTIFY_SOCKET"] = str(node.directory / "notify")
        subprocess.run(["mount", "-o", "remount,bind,ro", node.data], check=True)
        node.power_on()
        while "cannot use its store" not in (state := systemd.recv(4096).decode()):
            pass
    expect(words in state, f"systemd gets {state!r}")
    # On its machine, because the reason comes through a socket in the network namespace.
    status = subprocess.run([*node.options.enter, harness.find_binary(node.client), "--socket", node.socket, "status"],
                            capture_output=True, text=True, check=False)
    expect(status.returncode == 3 and words in status.stderr and "running?" not in status.stderr, f"{status}")
    subprocess.run(["mount", "-o", "remount,bind,rw", node.data], check=True)
    site.wait_redundant()
    site.wait(lambda: node.cli("status", check=False).returncode == 0, "the admin socket exists")
    expect_no_rebuild(site)


def on_a_new_site(links, case, *arguments):
    with chaos_machines.started(links) as site:
        site.enqueue(6)
        site.write_tables()
        site.enqueue(6)
        case(site, *arguments)
        site.deliver_all()


def main():
    parser = cases.make_parser(__doc__)
    parser.add_argument("--all", action="store_true")
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    netns.require()
    counter = cases.Cases(options.only)
    errors = random.Random(options.seed).sample(chaos_disks.ERRORS, len(chaos_disks.ERRORS))
    pairs = itertools.product(OPERATIONS, errors) if options.all else zip(OPERATIONS, itertools.cycle(errors))
    with netns.Links() as links:
        for operation, error in pairs:
            counter.run(f"{operation.name} fails with {errno.errorcode[error]}", on_a_new_site, links,
                        an_operation_fails, operation, error,
                        tier=Tier.CI if operation in (Operation.CHANGE, Operation.ALL) else Tier.ALL)
        tiers = {syncs_fail_on_all_nodes: Tier.CI, what_failed_to_sync_is_written_again: Tier.CI,
                 no_file_can_be_read_for_over_a_minute: Tier.SOAK}
        for case in (syncs_fail_on_all_nodes, what_failed_to_sync_is_written_again, a_table_cannot_be_read,
                     the_inodes_are_used_up, the_file_system_is_read_only_at_the_start,
                     no_file_can_be_read_for_over_a_minute):
            counter.run(case.__name__.replace("_", " "), on_a_new_site, links, case,
                        tier=tiers.get(case, Tier.ALL))
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
