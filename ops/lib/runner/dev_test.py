"""What ops/dev does on each operating system. The package tools are stand-ins that print their arguments."""

import pathlib
import subprocess
import sys
import tempfile

import cases
import harness
from cases import expect, expect_equal

STAND_INS = {"apt-get": 'echo apt-get "$@"', "dpkg-query": "exit 1", "debconf-set-selections": "cat",
             "bazel": 'echo bazel "$@"', "sudo": 'exec "$@"', "npm": "mkdir -p node_modules/.bin",
             "node": "echo $0"}


def dev(os_release, *arguments, **stand_ins):
    """The exit code and the output. None: the system has no os-release file."""
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        for program, script in (STAND_INS | stand_ins).items():
            (folder / program).write_text(f"#!/bin/sh\n{script}\n")
            (folder / program).chmod(0o755)
        if os_release:
            (folder / "os-release").write_text(os_release)
        run = subprocess.run([harness.ROOT / "ops/dev", *arguments], capture_output=True, text=True, check=False,
                             env={"PATH": f"{name}:/usr/bin:/bin", "HOME": name,
                                  "HOLDFAST_OS_RELEASE": f"{name}/os-release"})
    return run.returncode, run.stdout + run.stderr


def other_systems_are_refused():
    for os_release, name in (('ID=ubuntu\nVERSION_ID="24.04"\nPRETTY_NAME="Ubuntu 24.04"', "Ubuntu 24.04"),
                             ('ID=debian\nVERSION_ID="11"\nPRETTY_NAME="Debian 11"', "Debian 11"),
                             ('ID=debian\nPRETTY_NAME="Debian sid"', "Debian sid"),
                             ('ID=other\nVERSION_ID=13\nPRETTY_NAME="Other"', "Other"), (None, "Linux")):
        for command in ("demo", "test", "package"):
            code, said = dev(os_release, command)
            expect(code == 2 and f"is {name}." in said and "Dockerfile" in said and "apt-get" not in said, said)
        expect_equal(dev(os_release, "help")[0], 0, "exit code of help")


def each_release_gets_its_packages():
    for release, wanted, other in ((12, "1.81", "1.83"), (13, "1.83", "1.81")):
        code, said = dev(f'ID=debian\nVERSION_ID="{release}"', "setup", "build")
        expect(code == 0 and f" libboost{wanted}-dev " in said and " lld " in said and other not in said, said)


def without_the_registry():
    debian = 'ID=debian\nVERSION_ID="12"'
    code, said = dev(debian, "build")
    expect(code == 0 and "bazel build" in said and "unavailable" not in said, said)
    for npm in ("exit 1", "exit 0"):
        code, said = dev(debian, "build", npm=npm)
        expect(code == 0 and "without the web console" in said and "--define console=unavailable" in said, said)
    for command in ("test", "package", "image"):
        code, said = dev(debian, command, npm="exit 1")
        expect(code == 1 and "npm registry" in said and "bazel build" not in said, said)


def what_ships_is_optimized():
    for command in (["build", "--release"], ["install"], ["package"], ["image"]):
        _, said = dev('ID=debian\nVERSION_ID="12"', *command, bazel='echo bazel "$@"; exit 1')
        expect("bazel build --config=release" in said, said)


if __name__ == "__main__":
    sys.exit(cases.main(__doc__, [("other systems are refused at once", other_systems_are_refused),
                                  ("without the npm registry, only a build goes on", without_the_registry),
                                  ("what ships is optimized", what_ships_is_optimized),
                                  ("each release gets its packages", each_release_gets_its_packages)]))
