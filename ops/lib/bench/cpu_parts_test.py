"""Tests of what `ops/dev bench profile` reads: samples of stacks, counts of perf and of nodes.

cpu_parts_samples.txt is what `perf script` printed of a node, a sample for each part. What PARTS misses shows there as
`other`: record a new one where functions have moved.
"""

import pathlib
import sys

import cases
import cpu_parts
import node_work
import perf
from cases import expect_equal

SAMPLES = pathlib.Path(__file__).with_name("cpu_parts_samples.txt")
# Thread and part of each, in the file's order.
WANTED = [
    ("hf-storage", "fsync"), ("hf-raft", "thread hand-overs"), ("holdfastd", "thread hand-overs"),
    ("hf-io1", "sockets"), ("holdfastd", "gRPC"), ("holdfastd", "malloc"), ("nexting_thread", "protobuf"),
    ("hf-apply", "rows read"), ("hf-apply", "rows written"), ("hf-storage", "log and bodies"), ("hf-raft", "Raft"),
    ("hf-apply", "state machine, scheduler"), ("holdfastd", "replay guard"), ("hf-apply", "attempts"),
    ("hf-io0", "SMTP"), ("holdfastd", "node, rest"), ("hf-apply", "other")]


def samples_fall_into_their_parts():
    samples = list(cpu_parts.read_samples(SAMPLES.read_text()))
    expect_equal([(sample.thread, cpu_parts.part_of(sample.functions)) for sample in samples], WANTED, "parts")


def a_threads_time_is_shared_out():
    samples = [cpu_parts.Sample("hf-io0", ("tcp_sendmsg [kernel]",)),
               *[cpu_parts.Sample("hf-io1", ("malloc [libc.so.6]",))] * 2]
    parts = cpu_parts.spread({"hf-io": 30.0, "hf-raft": 5.0}, cpu_parts.count(samples))
    expect_equal(parts, {"sockets": {"hf-io": 10.0}, "malloc": {"hf-io": 20.0}, cpu_parts.OTHER: {"hf-raft": 5.0}},
                 "a thread without samples is counted, too")


def what_no_line_knows_is_named():
    samples = [cpu_parts.Sample("x", ("new_thing [a.so]", "main [a]"))] * 2 + [cpu_parts.Sample("x", ())]
    expect_equal(cpu_parts.unknown(samples, 5), [("new_thing [a.so]", 2), ("no stack", 1)], "functions")


def system_calls_are_read():
    text = ("# started on Tue\n\n32;;raw_syscalls:sys_enter;8575153;100.00;;\n"
            "16;;syscalls:sys_enter_epoll_wait;1;100.00;;\n<not counted>;;syscalls:sys_enter_futex;0;100.00;;\n")
    expect_equal(perf.read_counts(text), {perf.ALL_CALLS: 32, "epoll_wait": 16}, "counts")


def metrics_of_all_nodes_are_added_up():
    text = ('# HELP holdfast_peer_frames_total Frames.\nholdfast_peer_frames_total{stream="control"} 12\n'
            'holdfast_peer_frames_total{stream="bulk"} 1e+03\nholdfast_ready 1\n')
    expect_equal(node_work.sum_metrics([text, text]), {"frames between nodes": 2024}, "frames, and nothing else")


def an_entry_counts_once_on_however_many_nodes():
    ahead = {"groups": [{"group": 0, "applied_index": "7"}, {"group": 1, "applied_index": "30"}]}
    behind = {"groups": [{"applied_index": "9"}, {"group": 1, "applied_index": "28"}]}
    expect_equal(node_work.count_entries([ahead, behind]), 39, "entries")


def main():
    counter = cases.from_arguments(__doc__)
    for function in (samples_fall_into_their_parts, a_threads_time_is_shared_out, what_no_line_knows_is_named,
                     system_calls_are_read, metrics_of_all_nodes_are_added_up,
                     an_entry_counts_once_on_however_many_nodes):
        counter.run(function.__name__.replace("_", " "), function)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
