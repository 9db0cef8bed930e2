"""Tests of the campaign benchmark's workload, and of its check that a run counts."""

import collections
import sys
import zlib

import bench_campaign
import campaign_workload
import cases
from cases import expect, expect_equal


def domains_have_their_shares_and_hosts():
    domains = campaign_workload.Domains(2000)
    drawn, zone = domains.draw(100_000), domains.zone()
    shares = collections.Counter(name[:3] for name in drawn)
    expect_equal({kind: round(count / 1000) for kind, count in shares.items()},
                 {"fir": 40, "sec": 15, "thi": 8, "hos": 17, "own": 20}, "percent")
    expect_equal({zone[name].records[0][1] for name in drawn if name.startswith("hosted")},
                 {"10 mx.first.test", "10 mx.second.test"}, "MX records of hosted domains")


def content_compresses_about_four_to_one():
    content = campaign_workload.content(40_960, 1)
    expect(40_880 < len(content) <= 40_960, f"{len(content)} bytes")
    expect_equal(round(len(content) / len(zlib.compress(content, 1))), 4, "the ratio")


def each_fault_is_reported():
    counts = {"messages": 2, "signed": 2, "encrypted": 2}
    expect_equal(bench_campaign.arrival_faults(["a", "b"], "copy\t1\ta\ncopy\t2\tb\n", counts), [], "a clean run")
    counts.update(signed=1, encrypted=0)
    expect_equal(bench_campaign.arrival_faults(["a", "b"], "copy\t1\ta\ncopy\t1\ta\n", counts),
                 ["1 did not arrive", "1 arrived again", "1 had no signature", "2 came without TLS"], "faults")


if __name__ == "__main__":
    sys.exit(cases.main(__doc__, [(case.__name__.replace("_", " "), case) for case in (
        domains_have_their_shares_and_hosts, content_compresses_about_four_to_one, each_fault_is_reported)]))
