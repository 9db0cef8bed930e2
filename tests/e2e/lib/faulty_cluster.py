"""A cluster with ops/chaos/fault_shim.so preloaded, which shifts clocks and delays syncs."""

import os
import unittest.mock

import cases
import chaos_world
import cluster as cluster_module
import harness


class FaultyCluster(cluster_module.Cluster):
    """Each node with the library."""

    def start(self):
        self.faults = {}
        for number, node in enumerate(self.nodes, 1):
            self.faults[number] = chaos_world.Faults(node.directory / "faults")
            extra = {"LD_PRELOAD": harness.find_binary("ops/chaos/fault_shim.so"),
                     "HOLDFAST_FAULTS": str(self.faults[number].path)}
            with unittest.mock.patch.dict(os.environ, extra):
                node.spawn()
        for node in self.nodes:
            cases.wait_until(node.ready, cluster_module.FORM_SECONDS, lambda node=node: f"ready:\n{node.log_tail()}")
        self.settle()


class SlowSyncs:
    def __init__(self, faults, seconds):
        self._faults, self._seconds = faults, seconds

    def __enter__(self):
        self._faults.slow_syncs(self._seconds)

    def __exit__(self, *_):
        self._faults.slow_syncs(0)
