"""Programs from the npm registry: those of tests/e2e/npm, which `ops/dev setup` installs in the cache."""

import hashlib
import os
import pathlib

import unpacked

LOCK_FILE = pathlib.Path(__file__).absolute().parent.parent / "npm/package-lock.json"


def modules() -> pathlib.Path:
    """The folder node_modules; its .bin has the packages' own commands."""
    name = hashlib.sha256(LOCK_FILE.read_bytes()).hexdigest()[:12]
    return unpacked.find(f"holdfast-npm/{name}/node_modules")


def environment() -> dict[str, str]:
    """For `node SCRIPT`, whose require("nodemailer") then finds it, wherever the script lies.

    `node` is the one that setup has checked and linked: Bazel's fixed PATH may have an older one, or none.
    """
    path = f"{modules().with_name('bin')}:{os.environ.get('PATH', os.defpath)}"
    return {**os.environ, "NODE_PATH": str(modules()), "PATH": path}
