"""This machine's Node.js and npm for another system, since Debian 12 and 13 have no Node.js 26."""

import pathlib
import shutil
import subprocess


def copy_to(root: pathlib.Path) -> None:
    """Into usr/local below `root`, as in the official image. Replaces an earlier copy.

    Only `node` itself is copied, so it must have its libraries built in, as the official builds do.
    """
    npm = shutil.which("npm")
    if npm is None or shutil.which("node") is None:
        raise FileNotFoundError("PATH lacks node or npm; see docs/dependencies.md#nodejs")
    programs, package = root / "usr/local/bin", root / "usr/local/lib/node_modules/npm"
    programs.mkdir(parents=True, exist_ok=True)
    shutil.copy(subprocess.check_output(["node", "-p", "process.execPath"], text=True).strip(), programs / "node")
    shutil.rmtree(package, ignore_errors=True)
    shutil.copytree(pathlib.Path(npm).resolve().parent.parent, package)
    (programs / "npm").unlink(missing_ok=True)
    (programs / "npm").symlink_to("../lib/node_modules/npm/bin/npm-cli.js")
