"""The membership of a cluster whose nodes run in containers."""

import cases
from runc import Container

NODE_FILE = "/var/lib/holdfast/enrollment/node.textproto"


def node_id(node: Container) -> int:
    return int(node.cli_json("cluster", "status")["node_id"])


def wait_voters(nodes: list[Container]) -> list[int]:
    """Waits until exactly these nodes are the active voters of every group, and returns their IDs."""
    ids = [node_id(node) for node in nodes]

    def complete() -> bool:
        return all(sorted(int(member["node_id"]) for member in group["members"]) == sorted(ids)
                   and all(member["active"] and not member["learner"] for member in group["members"])
                   for group in nodes[0].cli_json("cluster", "status")["groups"])

    cases.wait_until(complete, 90, poll=0.5, what=lambda: (
        f"the voters are {ids}:\n{nodes[0].execute('holdfast', 'cluster', 'status', check=False).stdout}"))
    return ids


def recover_command(node: Container) -> list[str]:
    """The command that makes this node the only voter, once it is stopped."""
    return ["holdfast", "cluster", "recover", "--config", NODE_FILE, "--accept-loss",
            "--yes-i-accept-loss", node.cli_json("cluster", "status")["cluster_id"]]


def miss_backups(nodes: list[Container]) -> None:
    """Makes the nightly backup overdue, so that each node writes one at its next start."""
    for node in nodes:
        node.execute("install", "-D", "/dev/null", "backups/holdfast-20200101-000000.backup")


def wait_backups(nodes: list[Container]) -> None:
    for node in nodes:
        found = cases.wait_until(lambda: node.execute("find", "backups", "-name", "*.backup", "-size", "+0").stdout,
                                 120, f"{node.spec.name} writes a backup", poll=0.5)
        node.execute("holdfast", "backup", "show", found.split()[0])
