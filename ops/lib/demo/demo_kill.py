"""The kill -9 of `ops/dev demo`, and how long the dead node's mail had to wait."""

import time

import cluster as cluster_module
import doubts

VICTIM = 2


class Kill:
    def __init__(self, cluster: cluster_module.Cluster) -> None:
        """Kills the node VICTIM."""
        self.node = cluster.nodes[VICTIM - 1]
        self._others = {number: node for number, node in enumerate(cluster.nodes, 1) if number != VICTIM}
        self._groups = {str(group["group"]) for group in cluster.status()["groups"]
                        if int(group["group"]) != 0 and int(group["leader_node_id"]) == VICTIM}
        self.line = (f"kill -9 of node {VICTIM}, which led {len(self._groups)} of {cluster_module.QUEUE_GROUPS} "
                     f"groups, with {(self.node.queue() or {}).get('messages', '?')} messages in the cluster's queue")
        self._at = time.time()
        self.node.kill()

    def failover_line(self) -> str:
        """Only the dead node's groups count: the others never stop delivering."""
        deliveries = [(doubts.seconds_of(entry["ts"]) - self._at, number)
                      for number, node in self._others.items()
                      for entry in map(doubts.fields, node.log_text().splitlines())
                      if entry.get("event") == "delivered" and entry.get("group") in self._groups]
        later = [(seconds, number) for seconds, number in deliveries if seconds > 0]
        if not later:
            return "no mail of its groups was delivered after that"
        seconds, number = min(later)
        return f"mail of its groups moved again {seconds:.2f} s later, first on node {number}"
