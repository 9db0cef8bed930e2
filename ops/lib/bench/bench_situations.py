"""Delivery time of several senders to receivers whose limits change, for three nodes beside three Postfix servers.

It runs the named situations, or SEEDS drawn ones from seed FIRST (1). Each relay has default settings, and a new queue,
network and receivers for each situation. Runs overlap, but each starts only when the last one has submitted its mail.

A flow's time is that from planned submission to arrival which 95% of its messages keep. The bound is the time of a
sender that knows all limits. The target of a flow without a limit is 1.1 times Postfix's time and 1 s. Other flows have
the target of the simulation, as do those without a time of Postfix ("*"). Throttling replies do not count for attempts
that were under way at an address's first refusal. The exit code is 1 if a target is missed, or a run ended too early to
tell. It needs root and `ops/dev setup`.

`ops/dev bench situations --simulated [NAME | SEEDS [FIRST]]` runs the scheduler on a simulated clock instead.
"""

import argparse
import concurrent.futures
import dataclasses
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import threading
import time

import cases
import cpu
import netns
import postfix
import situations_model as model
import situations_report
import situations_result
import situations_run
from situations_result import POSTFIX, RELAYS, Result

CPU_SAMPLE_SECONDS = 1.0


def add_options(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument
    add("selection", nargs="*", metavar="NAME... | SEEDS [FIRST]", help="an unknown name lists the names (all names)")
    add("--only", choices=RELAYS, help="run only this relay")
    add("--seconds", type=int, default=2400, metavar="N",
        help='end all runs after this time; slow flows are "over" (2400)')
    add("--cpu", type=int, default=50, metavar="PERCENT",
        help="start another run only while the machine's CPU use is at most this (50)")
    add("--save", type=pathlib.Path, metavar="FILE", help="write the results as JSON, after each run")
    add("--postfix-results", type=pathlib.Path, nargs="+", default=[], metavar="FILE",
        help="take Postfix's results from saved files, and run it only in other or changed situations")
    add("--report", type=pathlib.Path, nargs="+", default=[], metavar="FILE",
        help="run nothing, and report saved results")
    add("--logs", default="", metavar="DIR", help="store the relays' logs there")


def _select(selection: list[str]) -> list[model.Situation]:
    def simulated(*arguments: str) -> list[model.Situation]:
        text = subprocess.check_output([os.environ["HOLDFAST_SIMULATION"], "--json", *arguments])
        return [model.parse(one) for one in json.loads(text)]

    if selection and selection[0].isdigit():
        return simulated(*selection)
    named = {one.name: one for one in (*simulated(), *model.NOT_SIMULATED)}
    for name in selection:
        cases.expect(name in named, f"there is no situation {name!r}; the names are {', '.join(named)}")
    return [named[name] for name in dict.fromkeys(selection or named)]


def _by_relay(situation: model.Situation, results: list[Result]) -> dict[str, Result]:
    digest = situation.digest()
    return {one.relay: one for one in results if one.digest == digest}


def _read(paths: list[pathlib.Path]) -> list[Result]:
    try:
        return [result for path in paths for result in situations_result.read(path)]
    except (ValueError, TypeError, KeyError) as error:
        raise cases.CaseFailed(f"cannot read {', '.join(map(str, paths))} as results of --save: {error}") from error


def _show(situations: list[model.Situation], results: list[Result], relays: tuple[str, ...]) -> int:
    print(f"\n{situations_report.HEADING}")
    failed = []
    for situation in situations:
        found = _by_relay(situation, results)
        text, holds = situations_report.table(situation, found)
        missing = [relay for relay in relays if relay not in found]
        print(text, *(f"  no result of {relay.title()}" for relay in missing), sep="\n")
        if missing or not holds:
            failed.append(situation.name)
    print(f"\nMissed or unknown in {len(failed)} of {len(situations)} situations: {', '.join(failed) or 'none'}")
    return int(bool(failed))


def _measure(order: situations_run.Order, started: threading.Event) -> list[Result]:
    """Empty if the run fails."""
    command = [sys.executable, situations_run.__file__, json.dumps(dataclasses.asdict(order))]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        for line in process.stdout or ():
            if line.strip() == situations_run.STARTED:
                started.set()
            else:
                print(line, end="", flush=True)
    started.set()
    results = situations_result.read(pathlib.Path(order.path)) if process.returncode == 0 else []
    outcome = f"ended after {results[0].seconds:.0f} s" if results else "failed"
    print(f"{order.situation.name}, {order.relay.title()}: {outcome}", flush=True)
    return results


def _cpu_percent() -> float:
    meter = cpu.MachineMeter()
    time.sleep(CPU_SAMPLE_SECONDS)
    return meter.percent()


def _measure_all(options: argparse.Namespace, machine: str, runs: list[tuple[model.Situation, str]],
                 results: list[Result]) -> None:
    """Adds to `results`."""
    deadline, lock = time.monotonic() + options.seconds, threading.Lock()

    def measure(order: situations_run.Order, started: threading.Event) -> None:
        found = _measure(order, started)
        with lock:
            results.extend(found)
            if options.save:
                situations_result.write(options.save, results)

    with tempfile.TemporaryDirectory(prefix="holdfast-") as folder, \
            concurrent.futures.ThreadPoolExecutor(len(runs) + 1) as pool:
        futures: list[concurrent.futures.Future[None]] = []
        for situation, relay in runs:
            while running := sum(not one.done() for one in futures):
                if _cpu_percent() <= options.cpu and running < options.jobs:
                    break
            if time.monotonic() >= deadline:
                break
            order = situations_run.Order(situation, relay, machine, deadline, f"{folder}/{len(futures)}", options.logs)
            started = threading.Event()
            futures.append(pool.submit(measure, order, started))
            started.wait()
        for future in futures:
            future.result()


def report(options: argparse.Namespace) -> int:
    results = _read([*options.report, *options.postfix_results])
    return _show(_select(options.selection), results, tuple({one.relay for one in results}) or RELAYS)


def run(options: argparse.Namespace, machine: str) -> int:
    situations, relays = _select(options.selection), (options.only,) if options.only else RELAYS
    results = [one for one in _read(options.postfix_results) if one.relay == POSTFIX]
    # Long runs start first, so that they overlap with the others.
    longest_first = sorted(situations, key=lambda one: -max(flow.allowed for flow in one.flows))
    runs = [(one, relay) for one in longest_first for relay in relays if relay not in _by_relay(one, results)]
    reason = netns.impossible() or (any(relay == POSTFIX for _, relay in runs) and postfix.available())
    cases.expect(not reason, reason)
    if options.logs:
        pathlib.Path(options.logs).mkdir(parents=True, exist_ok=True)
    if options.save:
        situations_result.write(options.save, results)
    print(f"machine: {machine}\nruns: {len(runs)}, within {options.seconds} s", flush=True)
    meter = cpu.MachineMeter()
    _measure_all(options, machine, runs, results)
    print(f"CPU use of the machine: {meter.percent():.0f}%")
    return _show(situations, results, relays)
