"""`holdfast enroll` before each node, as plain processes. tests/e2e/deploy does the same with containers."""

import shutil
import sys

import cases
import fleet as fleet_module
from cases import expect, expect_equal
from fleet import Load, host

TEMPLATE = """listeners {{ address: "0.0.0.0:25" }} http_address: "0.0.0.0:7080" policy_file: "policy.textproto"
storage {{ disk_reserve_bytes: 16777216 }} admin {{ tcp {{ admin_authority_file: "{home}/ca/admin-ca.pem" }} }}
"""


def command(fleet, slot, peers=(1, 2, 3), authority="ca", volume=None):
    return ("enroll", "--slot", f"node{slot}", "--peers", ",".join(map(host, peers)), "--ca", authority,
            "--template", "template", "--data", fleet.slots[volume or slot].data)


def enroll(fleet, slot, peers=(1, 2, 3)):
    process = fleet.spawn(*command(fleet, slot, peers), enter=fleet.links.host(slot).enter)
    fleet.stack.callback(process.kill)
    return process


def a_slot_founds_no_cluster_alone(fleet):
    fleet.run(*command(fleet, 1), "--timeout", "0.1", code=1, says="when all slots report an empty volume")


def empty_slots_form_a_cluster_in_any_order_of_peers(fleet):
    waiting = {1: enroll(fleet, 1), 2: enroll(fleet, 2, (2, 1, 3)), 3: enroll(fleet, 3, (3, 2, 1))}
    while waiting:
        slot = cases.wait_until(lambda: next((one for one, run in waiting.items() if run.poll() is not None), 0), 60,
                                "another slot is enrolled")
        output = waiting.pop(slot).communicate()[0]
        expect(f"is node {slot};" in output, output)
        fleet.slots[slot].spawn()
    fleet.wait_healthy()


def a_foreign_volume_is_refused_unchanged(fleet):
    def files():
        return {path.name: path.read_bytes() for path in fleet.slots[1].config.parent.iterdir()}
    before = files()
    fleet.run("cert", "ca", "--out", "other", "--cluster-id", fleet.status()["cluster_id"])
    fleet.run(*command(fleet, 1, authority="other"), code=1, says="belongs to another cluster")
    fleet.run(*command(fleet, 2, volume=1), code=1, says="belongs to the slot node1.test")
    expect_equal(files(), before, "the volume")
    fleet.run(*command(fleet, 1), says="is node 1;")
    expect_equal({name for name, text in files().items() if text != before[name]}, {"node.pem", "node.key"}, "renewed")


def a_lost_volume_is_replaced(fleet):
    node = fleet.slots[1]
    with Load(fleet, "lost") as load:
        load.wait_for(10)
        node.kill()
        shutil.rmtree(node.data)
        node.data.mkdir()
        output = enroll(fleet, 1).communicate(timeout=90)[0]
        expect("node 4 replaces node 1" in output, output)
        node.spawn()
        cases.wait_until(lambda: node.http("/readyz/caught-up")[0] == 200, 90, node.log_tail)
    fleet.nodes[4] = fleet.nodes.pop(1)
    fleet.wait_healthy()
    return load.verify(faults=True)


def prepare(fleet, _options):
    fleet.slots = {slot: fleet.machine(slot) for slot in (1, 2, 3)}
    for node in fleet.slots.values():
        node.data.mkdir()
        node.config = node.data / "enrollment/node.textproto"
    (fleet.home / "template").write_text(TEMPLATE.format(home=fleet.home) + node.options.overload)
    return (a_slot_founds_no_cluster_alone, empty_slots_form_a_cluster_in_any_order_of_peers,
            a_foreign_volume_is_refused_unchanged, a_lost_volume_is_replaced)


if __name__ == "__main__":
    sys.exit(fleet_module.main(__doc__, prepare))
