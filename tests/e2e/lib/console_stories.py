"""Runs the web console's stories in Chromium. tests/e2e/console/run.mjs describes them."""

import argparse
import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable

import case_selection
import harness
import npm

RUNNER = pathlib.Path(__file__).absolute().parent.parent / "console/run.mjs"


def add_options(parser: argparse.ArgumentParser) -> None:
    """For a parser of cases.make_parser()."""
    parser.add_argument("parts", nargs="*", metavar="PART", help='of a case\'s name, which is "FILE: TITLE"')
    parser.add_argument("--pictures", metavar="FOLDER", help="save a screenshot of each view and each failure")
    parser.add_argument("--patience", metavar="SECONDS", type=int, default=45, help="the limit of each wait")


def run(options: argparse.Namespace, settings: dict[str, object], meanwhile: Callable[[], None] = lambda: None) -> int:
    """Returns the exit code of run.mjs, and calls `meanwhile` repeatedly until then."""
    chromium = shutil.which("chromium-headless-shell") or sys.exit("there is no chromium: run ops/dev setup test")
    programs = {"chromium": chromium, "holdfast": str(harness.find_binary("ops/cli/holdfast"))}
    by_runner = os.environ.get(case_selection.ONLY_VARIABLE, "")
    selection = {"only": options.only or by_runner, "byRunner": bool(by_runner)}
    with tempfile.TemporaryDirectory(prefix="holdfast-browser-", dir="/tmp") as home:
        environment = {"HOME": home, "TMPDIR": home, "NODE_EXTRA_CA_CERTS": str(settings.get("authority", ""))}
        with subprocess.Popen(["node", RUNNER], stdin=subprocess.PIPE, text=True,
                              env=npm.environment() | environment) as stories:
            assert stories.stdin
            with stories.stdin:
                json.dump(vars(options) | selection | programs | settings, stories.stdin)
            while True:
                with contextlib.suppress(subprocess.TimeoutExpired):
                    return stories.wait(0.2)
                meanwhile()
