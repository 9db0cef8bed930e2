"""Runs external programs and checks their exit codes."""

import contextlib
import os
import pty
import subprocess

import cases
import harness

# Arguments for `env -i`, so that a program keeps the clock of `ops/dev test --years-ahead`.
CLOCK = [f"{name}={os.environ.get(name, '')}" for name in ("LD_PRELOAD", "HOLDFAST_SECONDS_AHEAD")]


def run_client(command, stdin=b"", environment=None, codes=(0,), seconds=60):
    """Runs a client program; CaseFailed with all that it said when it fails."""
    run = subprocess.run(command, input=stdin, capture_output=True, timeout=seconds, env=environment, check=False)
    text = (run.stdout + run.stderr).decode(errors="replace")
    if run.returncode not in codes:
        raise cases.CaseFailed(f"{command[0]} ended with {run.returncode}: {text[-1500:]}")
    return text


def create_secrets_key(path):
    run_client([harness.find_binary("ops/cli/holdfast"), "secret", "key", "create", "--file", str(path)])


def refusal(node: harness.Node, *arguments: str, input_text: str | None = None) -> str:
    run = node.cli(*arguments, check=False, input_text=input_text)
    cases.expect_equal(run.returncode, 1, f"exit code of {arguments}; it said {run.stdout}{run.stderr}")
    return run.stderr.strip()


def must(*command, **more):
    run = subprocess.run(command, capture_output=True, text=True, check=False, **more)
    cases.expect(run.returncode == 0, f"{' '.join(map(str, command))}: {run.stdout}{run.stderr}")
    return run.stdout


def on_terminal(node, typed, *command):
    """Runs `holdfast COMMAND` at the node, on a terminal. Returns the exit code and all output."""
    ours, theirs = pty.openpty()
    os.write(ours, typed.encode())
    code = subprocess.call([harness.find_binary(node.client), "--socket", node.socket, *command], stdin=theirs,
                           stdout=theirs, stderr=theirs, timeout=cases.HANG_SECONDS)
    os.close(theirs)
    output = b""
    with contextlib.suppress(OSError):
        while piece := os.read(ours, 4096):
            output += piece
    os.close(ours)
    return code, output.decode()
