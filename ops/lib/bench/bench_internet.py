"""How long bulk mail takes to reach receivers with delays and limits, and how often they throttle it.

Three nodes with one source address each send a list, as a mailing or after it was submitted to one node by SMTP at 250
messages a second. They have the default settings, or those of `holdfast setup --role bulk`. Three Postfix servers with
default settings get a third of the list each. For up to 90 s, one transactional message a second is sent as well.

The receivers are a model (internet_receivers.py) in a network without a way out. The bound is the time of a sender that
knows all their limits. Percentages are of the deliverable mail, and ">" marks a figure whose run ended first. Postfix
and the last release, which is built on first use, run with one seed. The exit code is 1 if valid mail bounced or
arrived twice. It needs root and `ops/dev setup`.
"""

import argparse
import concurrent.futures
import json
import pathlib
import subprocess
import sys

import cases
import harness
import internet_plot
import internet_receivers
import internet_report
import internet_run
import netns
import postfix
import released
from bench_rows import POSTFIX, RELEASE
from internet_result import ROWS, Result


def add_options(parser: argparse.ArgumentParser) -> None:
    add, names = parser.add_argument, internet_receivers.NAMES
    add("--only", nargs="+", choices=ROWS, default=list(ROWS), metavar="ROW", help=f"these rows: {', '.join(ROWS)}")
    add("--until", type=int, choices=range(1, 101), default=99, metavar="PERCENT",
        help="end a run before --seconds when so much has arrived (99)")
    add("--receivers", nargs="+", choices=names, default=[], metavar="NAME",
        help=f"send only to these: {', '.join(names)}")
    add("--silent-ipv6", action="store_true", help="google and microsoft365 have IPv6 addresses that do not answer")
    add("--no-rate-limits", action="store_true", help="the receivers allow any number of messages a second")
    add("--results", default=str(harness.ROOT / "build/bench-internet"), metavar="DIR",
        help="stores each run as JSON, replacing that of the same list, row and seed (build/bench-internet)")
    add("--keep-logs", action="store_true", help="also store the senders' logs there")
    add("--report", action="store_true", help="run nothing, and report all stored runs with this list and these rows")
    add("--verbose", action="store_true", help="also print each run by receiver")
    add("--plot", metavar="FILE", help="write an SVG of delivered mail over time: the first row, Postfix and the bound")


def _workload(options: argparse.Namespace) -> str:
    return "_".join([str(options.messages), *sorted(options.receivers),
                     *(["with-silent-ipv6"] if options.silent_ipv6 else []),
                     *(["no-rate-limits"] if options.no_rate_limits else [])])


def _measure(options: argparse.Namespace, machine: str, row: str, seed: int) -> Result | None:
    path = pathlib.Path(options.results) / f"{_workload(options)}.{row}.seed{seed}.json"
    order = {**vars(options), "row": row, "seed": seed, "machine": machine, "path": str(path)}
    if subprocess.run([sys.executable, internet_run.__file__, json.dumps(order)], check=False).returncode != 0:
        print(f"{ROWS[row].title}, seed {seed}: failed", flush=True)
        return None
    result = Result.read(path)
    print(f"{ROWS[row].title}, seed {seed}: {len(result.arrivals)} of {len(result.bound)} in {result.seconds:.0f} s, "
          f"{len(result.refusals)} throttling replies", flush=True)
    return result


def _show(options: argparse.Namespace, results: list[Result]) -> int:
    cases.expect(results, f"no results for this list and these rows in {options.results}")
    if options.verbose:
        for result in results:
            print(f"\n{internet_report.details(result)}")
    print(f"\n{internet_report.summary(results)}")
    if options.plot:
        pathlib.Path(options.plot).write_text(internet_plot.svg(results))
    return int(any(internet_report.duplicates(one) or internet_report.wrong_bounces(one) for one in results))


def report(options: argparse.Namespace) -> int:
    stored = map(Result.read, sorted(pathlib.Path(options.results).glob(f"{_workload(options)}.*.json")))
    return _show(options, [result for result in stored if result.row in options.only])


def run(options: argparse.Namespace, machine: str) -> int:
    reason = netns.impossible() or (POSTFIX in options.only and postfix.available())
    cases.expect(not reason, reason)
    if any(ROWS[row].release for row in options.only):
        released.programs(RELEASE)
    pathlib.Path(options.results).mkdir(parents=True, exist_ok=True)
    runs = [(row, options.seed + number) for number in range(options.seeds) for row in dict.fromkeys(options.only)
            if number == 0 or not (row == POSTFIX or ROWS[row].release)]
    print(f"machine: {machine}\nruns: {len(runs)}, of up to {options.seconds} s, {options.jobs} at a time; "
          f"results in {options.results}", flush=True)
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        results = list(pool.map(lambda one: _measure(options, machine, *one), runs))
    return max(_show(options, [result for result in results if result]), int(None in results))
