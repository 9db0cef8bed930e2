"""Two full nodes and a store-only node see a cgroup limit of 256 MiB, while eight clients queue messages of 25 MB.

  ops/dev run tests/e2e/cluster/memory.py [--messages N]

The limit is a file in the test's own mount namespace. The kernel does not enforce it; the test compares it with each
process's peak resident memory.
"""

import concurrent.futures
import pathlib
import re
import subprocess
import sys
import tempfile

import bench_links
import cases
import chaos_world
import harness
import netns

LIMIT_MIB = 256
CLIENTS = 8
MESSAGE_BYTES = 25_000_000
PATIENCE = 240


def show_limit():
    """Covers the memory controller's mount with a directory that has only a limit. False if there is none."""
    mounts = [line.split() for line in pathlib.Path("/proc/self/mounts").read_text().splitlines()]
    for _, point, kind, options, *_ in mounts:
        if kind == "cgroup2" or (kind == "cgroup" and "memory" in options.split(",")):
            subprocess.run(["mount", "-t", "tmpfs", "tmpfs", point], check=True)
            name = "memory.max" if kind == "cgroup2" else "memory.limit_in_bytes"
            pathlib.Path(point, name).write_text(f"{LIMIT_MIB << 20}\n")
            return True
    return False


def peak_mib(node):
    return int(re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{node.process.pid}/status").read_text())[1]) >> 10


def an_explicit_budget_gets_a_warning(node):
    run = subprocess.run([harness.find_binary(node.program), "--config", node.config, "--check"], capture_output=True,
                         text=True, check=True)
    cases.expect("warning: storage.body_memtable_bytes does not fit" in run.stderr, f"no warning in: {run.stderr}")


def queue_large_mail(cluster, messages):
    """Returns the temporary refusals, after which a client tries again."""
    content, refusals = bench_links.incompressible("large", MESSAGE_BYTES), []

    def accepted(number):
        reply = bench_links.offer(cluster.nodes[number % 2], content, f"user{number}@one.test").reply
        if not reply.startswith("250"):
            refusals.append(reply)
        return reply.startswith("250")

    def send(number):
        cases.wait_until(lambda: accepted(number), PATIENCE, lambda: f"mail is accepted: {refusals[-3:]}", poll=1.0)

    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as clients:
        list(clients.map(send, range(messages)))
    return refusals


def the_default_budgets_fit(cluster, messages):
    for node in cluster.nodes:
        text = re.sub(r"body_memtable_bytes: \d+", "", node.config.read_text())
        node.config.write_text(text + ("store_only: true\n" if node is cluster.node(3) else ""))
        node.spawn()
    for node in cluster.nodes[:2]:
        cases.wait_until(node.ready, PATIENCE, node.log_tail)
    cases.wait_until(lambda: set(cluster.led()) == {1, 2}, PATIENCE, "the full nodes lead", poll=0.3)
    refusals = queue_large_mail(cluster, messages)
    cases.wait_until(lambda: all((node.queue() or {}).get("messages", 0) >= messages for node in cluster.nodes),
                     PATIENCE, "all nodes have the mail", poll=0.3)
    peaks = [peak_mib(node) for node in cluster.nodes]
    result = f"peak MiB: full nodes {peaks[:2]}, store-only node {peaks[2]}; {len(refusals)} temporary refusals"
    cases.expect(max(peaks) < LIMIT_MIB, result)
    for node in cluster.nodes:
        cases.expect(f"limit_bytes={LIMIT_MIB << 20}" in node.said(), "the limit is not logged")
    return result


def main():
    parser = cases.make_parser(__doc__)
    parser.add_argument("--messages", type=int, default=32)
    arguments = parser.parse_args()
    netns.require()
    counter = cases.Cases(arguments.only)
    if not show_limit():
        counter.skip("memory budgets", "no cgroup file system is mounted")
        return counter.finish()
    options = harness.NodeOptions(routes={"*": "[127.0.0.1]:9"}, retry_waits=("1h",), expiry="5d",
                                  policy_extra=f'trusted_networks: "{netns.HUB}" postmaster_address: "admin@one.test"')
    with netns.Links() as links, tempfile.TemporaryDirectory() as folder, \
            chaos_world.Cluster(3, options, links, pathlib.Path(folder)) as cluster:
        for number in cluster.small_disks:  # A tmpfs would never make the memtables wait.
            subprocess.run(["umount", cluster.node(number).data], check=True)
        counter.run("an explicit budget gets a warning", an_explicit_budget_gets_a_warning, cluster.node(1))
        counter.run("the default budgets fit", the_default_budgets_fit, cluster, arguments.messages)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
