"""Tests when `ops/dev bench` builds the programs."""

import os
import sys
from unittest import mock

import bench
import cases
import netns


def builds_with(environment):
    with mock.patch.dict(os.environ, environment, clear=True), mock.patch("bench.machine"), \
            mock.patch("bench_links.run", return_value=0), mock.patch("subprocess.run") as build:
        bench.run("links", bench.make_parser().parse_args(["links"]))
    return build.call_count


def builds_only_outside_the_namespace():
    cases.expect_equal(builds_with({}), 1, "builds at the start")
    cases.expect_equal(builds_with({netns.INSIDE: "1"}), 0, "builds after the restart in a network namespace")


if __name__ == "__main__":
    sys.exit(cases.main(__doc__, [("builds only outside the namespace", builds_only_outside_the_namespace)]))
