"""Faults in pairs: two storage or machine faults, each on one, two or all of three nodes, which end in any order.

After each draw:
  - Every accepted message that the faults left readable on some disk is delivered, if necessary after a salvage.
  - With a quorum of intact stores, mail flows without a command.
  - Otherwise mail flows too, or `overview` or `status` names a runbook. The test follows it, and mail must flow then.
  - After a recovery, the recovered node continues. The old nodes deliver nothing, and both sides report the split.

  ops/dev run tests/e2e/cluster/fault_pairs.py --draws 40 --seed 1   # the fixed draws, and 40 consecutive seeds
  ops/dev run tests/e2e/cluster/fault_pairs.py --draw 17             # one seed or fixed draw, with its steps
  ops/dev run tests/e2e/cluster/fault_pairs.py --draws 10 --with recover   # only draws with that fault
"""

import concurrent.futures
import contextlib
import pathlib
import re
import subprocess
import sys
import tempfile
import time

import account
import cases
import chaos_disks
import chaos_machines
import chaos_pairs
import chaos_world
import harness
import membership
import netns
import statements
from cases import expect

SELF_REPAIR_SECONDS = 60  # Before the test follows a runbook.


def say(text):
    print(f"{time.strftime('%H:%M:%S', time.gmtime())} {text}", flush=True)


def salvage(site, nodes):
    """Exports all stores on the nodes' disks, including replaced ones. Returns {identity: its envelope's file}."""
    found = {}
    for node in nodes:
        folder = pathlib.Path(tempfile.mkdtemp(dir=site.directory))
        node.copy_disk(folder / "disk")
        for place, store in enumerate(folder.glob("disk/**/store")):
            subprocess.run([harness.find_binary("node/holdfastd"), "salvage", "--data", store.parent, "--into",
                            folder / f"export{place}"], capture_output=True, check=False)
        for path in folder.glob("export*/messages/*.eml"):
            found[account.find_id(path.read_bytes())] = path.with_suffix(".json")
    return found


def wait_restored(site, faults, impaired):
    site.offer_for(chaos_pairs.DeletedFiles.NOTICE_SECONDS)
    for fault in faults:
        if not fault.check_restored() and fault.node not in impaired:
            site.wait(fault.check_restored, f"{fault.node.target} restores its files")


def begin_together(site, faults, impaired):
    """Returns the messages whose last readable copy this has destroyed. `impaired`: the nodes with another fault."""
    victims = [fault.node for fault in faults]
    deletes = isinstance(faults[0], chaos_pairs.DeletedFiles)
    loses_data = isinstance(faults[0], chaos_pairs.LostData) or (deletes and any(node in impaired for node in victims))
    with contextlib.ExitStack() as stack:
        if isinstance(faults[0], chaos_pairs.Outage):
            for node in victims:
                node.power_off()
                stack.callback(node.power_on)
        before = salvage(site, victims) if loses_data else {}
        for fault in faults:
            fault.begin()
        if deletes:
            wait_restored(site, faults, impaired)
        return before.keys() - salvage(site, site.nodes).keys() if before else set()


def apply(site, plan):
    """Returns the faults, and the messages that they have destroyed."""
    site.enqueue(12)
    if plan.has_tables:
        site.write_tables()
    faults = {begin.kind: begin.faults(site) for begin in plan.begins}
    site.enqueue(12)  # Images lack these.
    destroyed, impaired = set(), []
    for begin in plan.begins:
        say(f"begins on nodes {list(begin.nodes)}: {faults[begin.kind][begin.nodes[0]].text()}")
        destroyed |= begin_together(site, list(faults[begin.kind].values()), impaired)
        impaired += site.nodes if begin.kind == "recover" else map(site.node, begin.nodes)
        site.offer_for(begin.pause_seconds)
    for end in plan.ends:
        say(f"ends on node {end.node}: {end.kind}")
        faults[end.kind][end.node].end()
        site.offer_for(end.pause_seconds)
    return [fault for by_node in faults.values() for fault in by_node.values()], destroyed


def advice(nodes):
    return " ".join(node.says(command) for node in nodes for command in ("overview", "status"))


def start_new_cluster(site, nodes):
    for node in nodes:
        chaos_disks.wipe(node.data)
    for node in site.nodes:  # Lost machines are replaced.
        node.power_on()


def recover_from_a_survivor(site, nodes):
    """Without one, the runbook refers to salvage.md."""
    ends = {}
    for node in nodes:
        if (look := membership.recover(node)).returncode == 0:
            ends[node] = {group: (int(term), int(index))
                          for group, term, index in re.findall(r" (\d+):(\d+)/(\d+)", look.stdout)}
    if not ends:
        return start_new_cluster(site, nodes)
    survivor = max(ends, key=lambda node: sum(end > other.get(group, (0, 0))
                                              for other in ends.values() for group, end in ends[node].items()))
    done = membership.recover(survivor, "--accept-loss", typed=f"{chaos_world.CLUSTER_ID}\n")
    expect(done.returncode == 0, f"`cluster recover` fails: {done.stderr}")
    return survivor.power_on()


# Those that need no quorum. Each begins with all nodes stopped and exported.
RUNBOOKS = {"lost-majority.md": recover_from_a_survivor, "divergent-replicas.md": recover_from_a_survivor,
            "salvage.md": start_new_cluster}


def wait_for_mail_or_runbook(site, nodes):
    """The runbook that the nodes name, or None if mail flows."""
    for _ in range(chaos_machines.SECONDS // SELF_REPAIR_SECONDS):
        if site.relays(nodes, SELF_REPAIR_SECONDS):
            return None
        text = advice(nodes)
        if named := [name for name in RUNBOOKS if f"runbooks/{name}" in text]:
            return named[0]
    raise cases.CaseFailed(f"no mail flows, and no node names one of {list(RUNBOOKS)}\n{site.describe()}")


def drain(site, wanted):
    """Returns those of the wanted messages that the cluster does not deliver."""
    def left():
        for node in site.nodes:
            if node.accepts():
                node.cli("destination", "resume", chaos_machines.PAUSED_DOMAIN, check=False)
        return len(wanted - site.delivered())
    with contextlib.suppress(cases.CaseFailed):
        cases.wait_for_end(left, "", poll=3)
    return wanted - site.delivered()


def expect_self_repair(site, nodes, spoiled):
    expect(site.relays(nodes), f"a quorum of stores is intact, but no mail flows\n{site.describe()}")
    # A second rebuild of a node on one day needs a command.
    if len(nodes) == len(site.nodes) and len(spoiled) < 2:
        site.wait_redundant()


def replace_lost_content(site, envelopes):
    """The import skips a message that is still queued, also if the only remaining replica has it damaged."""
    for node in (node for node in site.nodes if node.accepts()):
        for envelope in envelopes:
            if re.search(rf"event=body_lost .*queue_id={envelope.stem}", node.log_text()):
                node.cli("queue", "remove", envelope.stem, "--purge", "--reason", "content lost", check=False)
                node.cli("queue", "import", str(envelope), "--again", "--reason", "content lost")


def import_missing(site, missing, exports):
    lost = sorted(missing - exports.keys())
    expect(not lost, f"{len(lost)} of {len(site.accepted)} accepted messages were erased: {' '.join(lost)}")
    for export in {exports[identity].parent for identity in missing}:
        files = [str(exports[identity]) for identity in missing if exports[identity].parent == export]
        site.wait(lambda: any(node.cli("queue", "import", *files, "--reason", "test", check=False,
                                       timeout=chaos_machines.SECONDS).returncode == 0
                              for node in site.nodes if node.accepts()), "the import succeeds")
    replace_lost_content(site, [exports[identity] for identity in missing])
    cases.expect_equal(sorted(drain(site, missing)), [], "imported mail that is not delivered")


def follow_advice(site, nodes, missing):
    """For mail that a working cluster lacks. Returns what has helped."""
    remedies = [(node, one) for node in nodes if node.accepts() for one in statements.of_kind(node, "old_store")
                if f"queue import {node.data}" in one["command"]]
    for node, concern in remedies:
        statements.paste(node, concern)
        node.cli("queue", "release", "--all")
    if remedies and not (missing := drain(site, missing)):
        return "the remedy of old_store"
    named = re.search(r"runbooks/((lost-majority|divergent-replicas|two-clusters|damaged-body|salvage)\.md)",
                      advice(nodes))
    import_missing(site, missing, salvage(site, nodes))
    expect(named, f"no node said that these messages need a salvage: {' '.join(sorted(missing))}")
    return named[1]


def expect_fenced(site, survivor, old_nodes):
    """Also when an operator resumes their deliveries."""
    expect(site.relays([survivor]), f"the recovered node does not continue\n{site.describe()}")
    for node in old_nodes:
        site.wait(lambda: "the cluster was recovered on node" in node.http("/readyz")[1], f"{node.target} is fenced")
    for node in [survivor, *old_nodes] if old_nodes else []:
        site.wait(lambda: "the cluster is split" in node.says("overview"), f"{node.target} reports the split")
    for node in old_nodes:
        node.cli("destination", "resume", chaos_machines.PAUSED_DOMAIN, check=False)
    site.offer_for(10)
    for node in old_nodes:
        expect(" event=attempt " not in node.log_text().partition(" event=cluster_split ")[2],
               f"{node.target} has attempted mail after it met the recovered node")


def judge(site, faults, destroyed):
    lost = [fault.node for fault in faults if isinstance(fault, chaos_pairs.LostMachine)]
    nodes = [node for node in site.nodes if node not in lost]
    spoiled = [fault.node for fault in faults if chaos_pairs.has_spoiled_store(fault)]
    runbook, exports = None, {}
    recovery = next((fault for fault in faults if isinstance(fault, chaos_pairs.Recovery)), None)
    if recovery and recovery.node not in spoiled:
        expect_fenced(site, recovery.node, [node for node in recovery.others() if node not in spoiled])
        for node in recovery.others():
            node.power_off()
        runbook, exports = "lost-majority.md", salvage(site, nodes)
    elif len(set(spoiled)) <= 1 and not recovery:
        expect_self_repair(site, nodes, spoiled)
    elif nodes and (runbook := wait_for_mail_or_runbook(site, nodes)):
        say(f"follows {runbook}\n{site.describe()}")
        for node in nodes:
            node.power_off()
        exports = salvage(site, nodes)
        RUNBOOKS[runbook](site, nodes)
        expect(site.relays(site.nodes), f"no mail flows after {runbook}\n{site.describe()}")
    if nodes:
        site.wait(lambda: any(node.accepts() and site.all_led(node) for node in site.nodes), "each group has a leader")
    if missing := drain(site, site.accepted - destroyed):
        if runbook:
            import_missing(site, missing, exports)
        else:
            runbook = follow_advice(site, nodes, missing)
    for node in site.nodes:
        expect(all(code > 0 for code in node.exits), f"a process has crashed or stopped\n{site.describe()}")
    return (f"{runbook or ('no command' if nodes else 'no machine is left')}; accepted {len(site.accepted)}, "
            f"delivered {len(site.accepted & site.delivered())}, of these salvaged {len(missing)}, "
            f"destroyed by the faults {len(site.accepted - site.delivered())}")


def run_draw(plan):
    with netns.Links() as links, chaos_machines.started(links) as site:
        return judge(site, *apply(site, plan))


def run_all(names, jobs, more, only):
    """Each in a process with its own namespaces."""
    counter = cases.Cases(only)
    names = [name for name in names if counter.selects(f"draw {name}")]
    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        runs = [pool.submit(subprocess.run, [sys.executable, __file__, *more, "--draw", name],
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) for name in names]
        for run in (one.result() for one in concurrent.futures.as_completed(runs)):
            print(f"== --draw {run.args[-1]}\n" + re.sub(r"\d+ passed, \d+ failed\n", "", run.stdout), flush=True)
            counter.passed += run.returncode == 0
            counter.failed += run.returncode != 0
    return counter.finish()


def main():
    parser = cases.make_parser(__doc__)
    parser.add_argument("--draw", help=f"only this seed, or one of: {', '.join(chaos_pairs.FIXED)}")
    parser.add_argument("--draws", type=int, default=40, help="besides the fixed ones; default: %(default)s")
    parser.add_argument("--seed", type=int, default=1, help="of the first draw; default: %(default)s")
    parser.add_argument("--jobs", type=int, default=6, help="draws at a time; default: %(default)s")
    parser.add_argument("--with", dest="required", choices=chaos_pairs.KINDS, metavar="FAULT",
                        help="each draw has this fault, and there are no fixed draws")
    options = parser.parse_args()
    if options.draw is None:
        seeds = [str(seed) for seed in range(options.seed, options.seed + options.draws)]
        if options.required:
            return run_all(seeds, options.jobs, ["--with", options.required], options.only)
        return run_all([*chaos_pairs.FIXED, *seeds], options.jobs, [], options.only)
    if options.draw not in chaos_pairs.FIXED and not options.draw.isdecimal():
        parser.error(f"'{options.draw}' is neither a seed nor a fixed draw")
    netns.require()
    counter = cases.Cases(options.only)
    plan = chaos_pairs.FIXED.get(options.draw) or chaos_pairs.draw(int(options.draw), options.required or "")
    counter.run(f"draw {options.draw}", run_draw, plan)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
