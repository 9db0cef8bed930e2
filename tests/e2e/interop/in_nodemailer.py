"""nodemailer as the client; nodemailer.js is the program that a user would write."""

import json
import pathlib
import tempfile
from typing import Any

import guide
import harness
import npm
import tools

MECHANISMS = ("PLAIN", "LOGIN", "SCRAM-SHA-256")


def save_scram(folder: pathlib.Path) -> pathlib.Path:
    """nodemailer has no SCRAM of its own: this is the one that the guide shows."""
    file = folder / "scram.js"
    file.write_text(guide.block(harness.ROOT / "docs/guides/users.md", "module.exports"))
    return file


def send(transport: dict[str, Any], message: dict[str, Any]) -> dict[str, str]:
    """Both as nodemailer has them. What it says: the last `response`, and `error`, its own word, if it gave up."""
    program = pathlib.Path(__file__).with_name("nodemailer.js")
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as folder:
        said = tools.run_client(["node", str(program), str(save_scram(pathlib.Path(folder)))],
                                json.dumps({"transport": transport, "message": message}).encode(), npm.environment())
    return json.loads(said)


def transport(port: int, user: str, password: str, mechanism: str, implicit: bool = False) -> dict[str, Any]:
    """By STARTTLS, or by TLS from the first byte."""
    own = {"type": "custom", "method": mechanism} if mechanism.startswith("SCRAM") else {"method": mechanism}
    auth = {"user": user, "pass": password, **own}
    return {"port": port, "secure": implicit, "requireTLS": not implicit, "auth": auth}
