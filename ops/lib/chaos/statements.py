"""Checks of what a cluster says about itself. tests/e2e/cluster/planted_statements.py shows that each can fail."""

import json
import os
import shlex
import subprocess
import time
from collections.abc import Callable, Sequence
from typing import Any

import cases
import harness

Concern = dict[str, Any]
SECONDS = 90


def concerns(node: harness.Node) -> list[Concern]:
    return list(json.loads(node.cli("--output", "json", "overview", check=False).stdout)["concerns"])


def of_kind(node: harness.Node, kind: str) -> list[Concern]:
    return [one for one in concerns(node) if one["kind"] == kind]


def about_node(node: harness.Node, number: int) -> list[Concern]:
    """Crashes are left out, because they are reported for an hour."""
    return [one for one in concerns(node) if one["subject"].startswith("node")
            and one["kind"] != "crashes"
            and (str(number) in one["subject"].split() or f" to node {number} " in one["text"])]


def wait_for(node: harness.Node, kind: str) -> Concern:
    return dict(cases.wait_until(lambda: of_kind(node, kind), SECONDS, lambda: f"{kind} in {concerns(node)}", 0.3)[0])


def wait_gone(node: harness.Node, kind: str, seconds: float = SECONDS) -> None:
    cases.expect_within(lambda: not of_kind(node, kind), seconds, lambda: f"the end of {of_kind(node, kind)}", 0.3)


def expect_named(healthy: harness.Node, number: int, seconds: float) -> Concern:
    return dict(cases.expect_within(lambda: about_node(healthy, number), seconds,
                                    lambda: f"node {number} is named in {concerns(healthy)}", 0.5)[0])


def expect_cleared(healthy: harness.Node, number: int, seconds: float) -> None:
    cases.expect_within(lambda: not about_node(healthy, number), seconds,
                        lambda: f"the end of {about_node(healthy, number)}", 0.5)


def claims_tolerance(node: harness.Node, seconds: float, metric: str = "holdfast_failures_tolerated") -> bool:
    """Whether the node says for so long that the cluster tolerates a failure."""
    end = time.monotonic() + seconds

    def claims() -> bool:
        return bool((node.metric(metric) or 0) >= 1)
    cases.wait_until(lambda: not claims() or time.monotonic() >= end, seconds + SECONDS, "the time passes", 0.5)
    return claims() and time.monotonic() >= end


def expect_promise_kept(nodes: Sequence[harness.Node], victim: harness.Node, relays: Callable[[harness.Node], bool],
                        seconds: float = SECONDS) -> None:
    """Kills `victim`. `relays` offers a message to a node, and returns whether any such message has arrived."""
    victim.kill()
    cases.expect_within(lambda: any(relays(node) for node in nodes if node is not victim), seconds,
                        "mail flows after a failure that the cluster claimed to tolerate", 1)


def paste(node: harness.Node, concern: Concern, input_text: str = "") -> None:
    """Into a shell, in a directory with files for it to expand."""
    program = shlex.join([os.path.abspath(harness.find_binary("ops/cli/holdfast")), "--socket", str(node.socket)])
    done = subprocess.run(["sh", "-c", f'holdfast() {{ {program} "$@"; }}; {concern["command"]}'], cwd=node.directory,
                          input=input_text, text=True, capture_output=True, check=False)
    cases.expect(concern["command"] and done.returncode == 0, f"`{concern['command']}`: {done.stderr}")


def expect_remedy_works(node: harness.Node, concern: Concern, input_text: str = "", seconds: float = SECONDS) -> None:
    paste(node, concern, input_text)
    wait_gone(node, concern["kind"], seconds)


def expect_dry_run_predicts(node: harness.Node, command: str, fields: Sequence[str]) -> None:
    """Both dry runs and the real run must report the same counts, which are not all zero."""
    results = [node.cli_json(*shlex.split(f"{command} {more}")) for more in ("--dry-run", "--dry-run", "")]
    counts = [[int(result[field]) for field in fields] for result in results]
    cases.expect(counts == [counts[-1]] * 3 and any(counts[-1]), f"`{command}`, dry twice and then real: {counts}")
