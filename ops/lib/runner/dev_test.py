"""What ops/dev does on each operating system, in a copy of its files. Most package tools are stand-ins."""

import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import tempfile

import cases
import harness
from cases import expect, expect_equal

FILES = ("ops/dev", "ops/packages.txt", "ops/lib/setup/packages.sh", "ops/lib/setup/progress.sh",
         "ops/container/compile-jobs", "node/http/console/package.json", "node/http/console/package-lock.json")
DEBIAN = 'ID=debian\nVERSION_ID="12"'
UBUNTU = 'ID=ubuntu\nID_LIKE=debian\nPRETTY_NAME="Ubuntu 24.04"'
FEDORA = 'ID=fedora\nPRETTY_NAME="Fedora"'
APT_GET = 'echo apt-get "$@"'


def offers_all_but(pattern):
    return f'for name; do case $name in {pattern}) ;; *) printf "%s:\\n  Candidate: 1\\n" $name ;; esac; done'


def fails_once(verbs, error):
    return f'case $1 in {verbs}) if mkdir ~/$1 2>&-; then echo "E: {error}" >&2; exit 100; fi ;; esac; {APT_GET}'


def node_of(version):
    return f"if [ $1 = --version ]; then echo {version}; else echo $0; fi"


STAND_INS = {"apt_get": APT_GET, "apt_cache": offers_all_but("none"), "dpkg_query": "",
             "dpkg": 'echo dpkg "$@"; mkdir -p tree', "bazel": 'echo bazel "$@"', "sudo": 'exec "$@"', "sleep": "",
             "gcc": "echo 16",
             "npm": "mkdir -p node_modules/.bin", "node": node_of("v26.0.0"), "python": 'echo python "$@"'}


def dev(os_release, *arguments, terminal=False, environment=None, **stand_ins):
    """The exit code and the output. None: the system has no os-release file."""
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        for path in FILES:
            (folder / "tree" / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(harness.ROOT / path, folder / "tree" / path)
        for program, script in (STAND_INS | stand_ins).items():
            path = folder / ("tree/ops/lib/run_python.sh" if program == "python" else program.replace("_", "-"))
            path.write_text(f"#!/bin/sh\n{script}\n")
            path.chmod(0o755)
        if os_release:
            (folder / "os-release").write_text(os_release)
        command = [f"{name}/tree/ops/dev", *arguments]
        run = subprocess.run(["script", "-qec", shlex.join(command), os.devnull] if terminal else command,
                             stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False,
                             env={"PATH": f"{name}:/usr/bin:/bin", "HOME": name, "TERM": "xterm",
                                  "HOLDFAST_OS_RELEASE": f"{name}/os-release", **(environment or {})})
    # Without what a terminal erases.
    return run.returncode, re.sub(r".*\r\x1b\[K|\r", "", run.stdout.decode())


def other_systems_are_told_what_is_missing():
    for os_release, name in ((FEDORA, "Fedora"), (None, "Linux")):
        code, said = dev(os_release, "demo", pkg_config='[ "$3" != rocksdb ]', environment={"HOLDFAST_BAZEL": "none"})
        expect(code == 2 and f"({name})" in said and "Dockerfile" in said and "apt-get" not in said, said)
        expect_equal(re.findall(r"^  the (\w+ \w+)", said, re.M), ["program bazel", "library rocksdb"], "missing")
    code, said = dev(FEDORA, "demo")
    expect(code == 0 and "bazel build" in said and "apt-get" not in said, said)


def apt_decides_among_alternatives():
    for system, lacking, wanted in ((DEBIAN, "*1.83*", "1.81"), (UBUNTU, "*1.81*", "1.83"), (DEBIAN, "none", "1.83")):
        code, said = dev(system, "setup", "build", apt_cache=offers_all_but(lacking))
        expect(code == 0 and re.findall(r"libboost\D*([\d.]+)", said) == [wanted] * 3, said)
    code, said = dev(UBUNTU, "demo", apt_cache=offers_all_but("lld|patchelf"))
    expect(code == 2 and "lld, which" in said and "patchelf, which" in said and "apt-get install" not in said, said)


def default_versions_are_the_last_resort():
    newer, installed = offers_all_but("*1.8*"), "echo libboost-dev install ok installed"
    code, said = dev(DEBIAN, "setup", "build", apt_cache=newer)
    expect(code == 0 and " libboost-dev " in said and "1.8" not in said, said)
    said = dev(DEBIAN, "setup", "build", apt_cache=newer, dpkg_query=installed)[1]
    expect(" libboost-dev" not in said, "it is installed")
    said = dev(DEBIAN, "setup", "build", dpkg_query=installed)[1]
    expect(" libboost1.83-dev " in said, "Debian 12's default is too old")


def only_bazel_7_gets_its_options():
    for version, wanted in (("no_version", False), ("4.2.3", False), ("7.7.1", True)):
        bazel = f'if [ $1 = --version ]; then echo bazel {version}; else cat build/version.bazelrc; fi'
        for command in ("build", "unit"):
            expect_equal("bazel7.bazelrc" in dev(DEBIAN, command, bazel=bazel)[1], wanted, f"{command} with {version}")


def gcc_16_is_required():
    bazel = "[ $1 = --version ] || cat build/version.bazelrc"
    for gcc, gcc_16, wanted in (("echo 16", "exit 1", "gcc"), ("echo 17", "echo 16", "gcc"),
                                ("echo 12", "echo 16", "gcc-16")):
        code, said = dev(DEBIAN, "build", bazel=bazel, gcc=gcc, gcc_16=gcc_16)
        expect_equal((code, re.findall(r"--repo_env=CC=/\S+/(\S+)", said)), (0, [wanted]), said)
    for gcc in ("echo 15", "exit 1"):
        for command in ("build", "demo", "test", "unit", "package"):
            code, said = dev(DEBIAN, command, gcc=gcc, gcc_16="exit 1")
            expect(code == 2 and "GCC 16 or later is needed" in said and "ops/install-gcc" in said, said)
            expect("bazel build" not in said and "bazel test" not in said, said)


def postfix_is_only_unpacked():
    code, said = dev(DEBIAN, "test")
    expect(code == 0 and re.search("apt-get download.* postfix ", said), said)
    [install] = re.findall("apt-get install.*", said)
    expect("--no-remove" in install and "postfix" not in install, install)
    for group in ("unpack", "quick-unpack", "unknown"):
        expect_equal(dev(DEBIAN, "setup", group)[0], 2, f"exit code of setup {group}")


def no_group_depends_on_a_mail_server(servers):
    """The real apt plans the installation of all groups on a system without packages."""
    groups = set(re.findall(r"^[^#\s]+ +(\S+)", (harness.ROOT / "ops/packages.txt").read_text(), re.M))
    script = """. ops/lib/setup/packages.sh
        apt-get install --print-uris --no-install-recommends -o Dir::State::status=/dev/null \
            -o Dir::Cache::archives=/nonexistent \
            $(choose_packages $(for group; do packages $group; done) | grep -v '^!')"""
    plan = subprocess.check_output(["bash", "-c", script, "bash", *sorted(groups - {"unpack", "quick-unpack"})],
                                   cwd=harness.ROOT, text=True)
    planned = set(re.findall(r"^'\S+ ([^_]+)_", plan, re.M))
    expect("mutt" in planned, plan)
    expect_equal(planned & servers, set(), "mail servers")


def locks_are_waited_for():
    code, said = dev(DEBIAN, "build", apt_get=fails_once("update|install", "Could not get lock /lock"))
    expect(code == 0 and re.search("waiting.*apt-get update.*waiting.*apt-get install", said, re.S), said)
    code, said = dev(DEBIAN, "build", apt_get=fails_once("install", "Failed to fetch"))
    expect(code == 1 and "Failed to fetch" in said and "bazel build" not in said, said)


def an_interrupted_installation_is_completed():
    code, said = dev(DEBIAN, "build", apt_get=fails_once("install", "dpkg was interrupted"))
    expect(code == 0 and re.search("--configure -a.*--fix-broken.*patchelf.*bazel build", said, re.S), said)


def a_terminal_shows_progress():
    code, said = dev(DEBIAN, "demo", terminal=True, bazel="seq 500", python="grep -cx '[0-9]*' ~/tree/build/*.log")
    expect(code == 0 and said.count("\n") < 10 and "build/dev-demo.log" in said and said.endswith("\n500\n"), said)
    code, said = dev(DEBIAN, "demo", terminal=True, bazel="seq 500; exit 3")
    expect(code == 3 and said.count("\n") < 40 and said.endswith("499\n500\n"), said)
    code, said = dev(DEBIAN, "demo", terminal=True, apt_get="exit 100")
    expect(code == 1 and "building" not in said, said)
    code, said = dev(DEBIAN, "test", terminal=True, python="seq 500; echo 'step   CPU s'; echo 1 passed, 0 failed")
    expect(code == 0 and said.count("\n") < 10 and said.endswith("1 passed, 0 failed\n"), said)


def a_prebuilt_demo_needs_no_setup():
    code, said = dev(DEBIAN, "demo", "--keep", environment={"HOLDFAST_BIN": "programs"})
    expect(code == 0 and re.fullmatch(r"python \S+/demo.py --keep\n", said), said)


def help_installs_and_builds_nothing():
    for command in ("demo", "test", "build", "setup", "package", "image", "chaos", "crash", "fmt", "soak install",
                    "soak archive", "soak arm64", "soak packages", "soak roll", "soak unsigned-char"):
        code, said = dev(DEBIAN, *command.split(), "--help")
        expect(code == 0 and re.match(r"usage: |python .* --help\n$", said), f"{command}: {said}")


def the_full_help_has_every_command():
    commands = re.search(r"^  case \$command in\n(.*)", (harness.ROOT / "ops/dev").read_text(), re.S | re.M)[1]
    names = set(re.findall(r"[a-z]+", " ".join(re.findall(r"^    ([a-z][a-z |]*)\)", commands, re.M))))
    short, full = (re.findall(r"^  ([a-z]+) ", dev(DEBIAN, "help", *more)[1], re.M) for more in ([], ["--all"]))
    expect(len(short) <= 12 and len(names) > 20, f"{short} of {names}")
    expect_equal(set(full), names, "the commands of help --all")


def the_list_of_tests_is_shown_on_a_terminal():
    _, said = dev(DEBIAN, "test", "--list", terminal=True, python="echo ci outbound/pauses")
    expect("ci outbound/pauses\n" in said, said)


def little_memory_means_one_job():
    awk = 'case $2 in /proc/meminfo) echo MemAvailable: 4194304 | /usr/bin/awk "$1" ;; *) /usr/bin/awk "$@" ;; esac'
    _, said = dev(DEBIAN, "build", awk=awk, nproc="echo 8", bazel="cat build/jobs.bazelrc")
    expect(said.endswith("build --jobs=1\n"), said)


def the_npm_registry_is_required():
    for npm in ("exit 1", "exit 0"):
        for command in ("build", "demo", "test", "package"):
            code, said = dev(DEBIAN, command, npm=npm)
            expect(code == 1 and "npm registry" in said and "bazel build" not in said, said)


def node_26_is_required():
    for node, found in ((node_of("v25.9.0"), "v25.9.0"), (node_of("v8.17.0"), "v8.17.0"), ("exit 127", "none")):
        refusal = f"Node.js 26 or later is needed, with npm; found: {found}."
        for command in ("build", "demo", "setup", "test", "package", "console lint"):
            code, said = dev(DEBIAN, *command.split(), node=node)
            expect(code != 0 and refusal in said and "nodejs.org" in said and "bazel build" not in said, said)
            expect(not re.search("apt-get install.* (nodejs|npm)", said), said)
    said = dev(DEBIAN, "demo", node="exit 127", gcc="echo 12", gcc_16="exit 1")[1]
    expect("Node.js 26" in said and "GCC 16 or later is needed" in said, f"both are named at once: {said}")
    expect_equal(dev(DEBIAN, "setup", "build", node=node_of("v27.0.0"))[0], 0, "exit code with a later version")


def an_old_link_to_node_is_replaced():
    with tempfile.TemporaryDirectory() as cache:
        environment = {"XDG_CACHE_HOME": cache}
        dev(DEBIAN, "setup", "build", environment=environment)
        [link] = (place / "bin/node" for place in pathlib.Path(cache).glob("holdfast-npm/*"))
        link.unlink()
        link.symlink_to("/bin/sh")
        code, said = dev(DEBIAN, "build", environment=environment, bazel=f"[ {link} -ef ~/node ] && echo same node")
        expect(code == 0 and "same node" in said, said)


def what_ships_is_optimized():
    for command in (["build", "--release"], ["install"], ["package"]):
        _, said = dev(DEBIAN, *command)
        expect("bazel build --config=release" in said, said)


def main():
    counter = cases.from_arguments(__doc__)
    for case in (other_systems_are_told_what_is_missing, apt_decides_among_alternatives, postfix_is_only_unpacked,
                 node_26_is_required, an_old_link_to_node_is_replaced,
                 locks_are_waited_for, an_interrupted_installation_is_completed, a_terminal_shows_progress,
                 a_prebuilt_demo_needs_no_setup, help_installs_and_builds_nothing, little_memory_means_one_job,
                 the_npm_registry_is_required, what_ships_is_optimized, the_full_help_has_every_command,
                 the_list_of_tests_is_shown_on_a_terminal, default_versions_are_the_last_resort,
                 only_bazel_7_gets_its_options, gcc_16_is_required):
        counter.run(case.__name__.replace("_", " "), case)
    providers = subprocess.getoutput("LC_ALL=C apt-cache showpkg mail-transport-agent").partition("Reverse Provides")[2]
    servers = set(re.findall(r"^\w\S+", providers, re.M))
    if {"postfix", "exim4-daemon-light"} <= servers:
        counter.run("no group depends on a mail server", no_group_depends_on_a_mail_server, servers)
    else:
        counter.skip("no group depends on a mail server", "apt has no package lists")
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
