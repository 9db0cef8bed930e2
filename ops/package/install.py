"""`ops/dev install --prefix DIR`: the programs and their documentation. The Debian package has the same files.

  bin/holdfast  sbin/holdfastd  lib/systemd/system/holdfastd.service and holdfast-backup.*
  lib/holdfast/certbot-hook  share/man  share/doc/holdfast
  share/holdfast/alerts.yml, grafana.json, rspamd/local.d
  share/bash-completion  share/zsh  share/fish

It also writes share/holdfast/debian-packages.txt, the packages that the programs need.
"""

import argparse
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time

import command_tree
import completion
import config_fields
import libraries
import manual
import target

ROOT = pathlib.Path(__file__).absolute().parent.parent.parent
DOCUMENTS = ("*.md", "docs/**/*.md", "docs/*.png", "docs/*.svg", "*/README.md", "node/*/README.md", "ops/cli/README.md",
             "proto/config.proto")
PROGRAMS = {"bin/holdfast": "ops/cli/holdfast", "sbin/holdfastd": "node/holdfastd"}
SENDMAIL = {"sbin/sendmail": "ops/sendmail/sendmail", "lib/holdfast/mail-keeper": "ops/sendmail/mail-keeper"}
SENDMAIL_UNITS = [ROOT / f"ops/sendmail/holdfast-sendmail.{kind}" for kind in ("service", "socket")]
# Debian's policy (11.6) has the first two.
SENDMAIL_LINKS = {
    "lib/sendmail": "../sbin/sendmail",
    "bin/newaliases": "../sbin/sendmail",
    "bin/mailq": "../sbin/sendmail",
    "share/man/man1/newaliases.1": "../man8/sendmail.8",
    "share/man/man1/mailq.1": "../man8/sendmail.8",
}
ELF_POSITION_INDEPENDENT = 3  # ET_DYN.
TRUST_PACKAGES = ("ca-certificates", "dns-root-data")


def find(programs: pathlib.Path, path: str) -> pathlib.Path:
    """The program at `path` in Bazel's layout, or else directly in `programs`."""
    name = os.path.basename(path)
    for candidate in (programs / path, programs / name):
        if candidate.is_file():
            return candidate.absolute()
    raise FileNotFoundError(f"{programs} has neither {name} nor {path}; correct HOLDFAST_BIN, or unset it to build")


def put(path: pathlib.Path, content: bytes, mode: int = 0o644) -> None:
    """In the place of what is there, which may be running."""
    path.parent.mkdir(parents=True, exist_ok=True)
    fresh = path.with_name(path.name + ".new")
    fresh.write_bytes(content)
    fresh.chmod(mode)
    fresh.rename(path)


def put_program(path: pathlib.Path, program: pathlib.Path) -> None:
    content = program.read_bytes()
    if content.startswith(b"\x7fELF") and content[16] != ELF_POSITION_INDEPENDENT:
        raise OSError(f"{program} is not position-independent; build it with ops/dev build --release")
    put(path, content, 0o755)


def units() -> list[pathlib.Path]:
    """Of systemd."""
    return sorted(path for path in (ROOT / "ops/systemd").iterdir() if path.suffix in (".service", ".timer"))


def target_of(programs: pathlib.Path) -> target.Target:
    return target.of(find(programs, PROGRAMS["sbin/holdfastd"]))


def version_of(programs: pathlib.Path) -> str:
    return subprocess.run([*target_of(programs).runner, find(programs, PROGRAMS["sbin/holdfastd"]), "--version"],
                          check=True, capture_output=True, text=True).stdout.strip()


def source_time() -> int:
    """The time of packaged files: SOURCE_DATE_EPOCH, or else that of the commit, or outside a clone the present."""
    seconds = os.environ.get("SOURCE_DATE_EPOCH")
    if not seconds and (ROOT / ".git").exists():
        seconds = subprocess.check_output(["git", "log", "-1", "--no-show-signature", "--format=%ct"], cwd=ROOT,
                                          text=True)
    return int(seconds or time.time())


def explain(programs: pathlib.Path) -> dict[str, str]:
    """Path -> text of what is made from the programs' own help and from the comments of the fields."""
    version = version_of(programs)
    runner = target_of(programs).runner
    cli, daemon = (command_tree.read_program(find(programs, path), runner) for path in PROGRAMS.values())
    fields = config_fields.read((ROOT / "proto/config.proto").read_text())
    files = "holdfast-node(5), holdfast-policy(5), /usr/share/doc/holdfast/README.md"
    return {
        "share/man/man1/holdfast.1": manual.program_page(cli, 1, version, f"holdfastd(8), {files}"),
        "share/man/man8/holdfastd.8": manual.program_page(daemon, 8, version, f"holdfast(1), {files}"),
        "share/man/man5/holdfast-node.5": manual.file_page(
            "holdfast-node", "the node file of holdfastd", "NodeConfig", fields, version,
            "holdfastd(8), holdfast-policy(5), /usr/share/doc/holdfast/examples/node.textproto"),
        "share/man/man5/holdfast-policy.5": manual.file_page(
            "holdfast-policy", "the mail policy of a Holdfast cluster", "Policy", fields, version,
            "holdfast(1), holdfast-node(5), /usr/share/doc/holdfast/examples/policy.textproto"),
        "share/bash-completion/completions/holdfast": completion.bash(cli),
        "share/zsh/vendor-completions/_holdfast": completion.zsh(cli),
        "share/fish/vendor_completions.d/holdfast.fish": completion.fish(cli),
    }


def install(programs: pathlib.Path, place: pathlib.Path) -> None:
    """All but the units."""
    for path, program in PROGRAMS.items():
        put_program(place / path, find(programs, program))
    put(place / "lib/holdfast/certbot-hook", (ROOT / "ops/package/certbot-hook").read_bytes(), 0o755)
    for path, text in explain(programs).items():
        put(place / path, text.encode())
    for name in ("alerts.yml", "grafana.json"):
        put(place / "share/holdfast" / name, (ROOT / "ops/monitoring" / name).read_bytes())
    for file in (ROOT / "ops/rspamd/local.d").iterdir():
        put(place / "share/holdfast/rspamd/local.d" / file.name, file.read_bytes())
    documents = place / "share/doc/holdfast"
    for pattern in DOCUMENTS:
        for document in ROOT.glob(pattern):
            put(documents / document.relative_to(ROOT), document.read_bytes())
    for source in ROOT.glob("proto/*.proto"):
        if b"\npackage holdfast.admin;" in source.read_bytes():
            put(documents / "proto" / source.name, source.read_bytes())
    for example in ROOT.glob("ops/config/*.textproto"):
        put(documents / "examples" / example.name, example.read_bytes())


def install_sendmail(programs: pathlib.Path, place: pathlib.Path, settings: pathlib.Path) -> None:
    """All but the units. sendmail.conf goes to the directory `settings`."""
    for path, program in SENDMAIL.items():
        put_program(place / path, find(programs, program))
    for file in (settings / "sendmail.conf", place / "share/man/man8/sendmail.8"):
        put(file, (ROOT / "ops/sendmail" / file.name).read_bytes())
    for path, destination in SENDMAIL_LINKS.items():
        (place / path).parent.mkdir(parents=True, exist_ok=True)
        (place / path).symlink_to(destination)


def install_units(sources: list[pathlib.Path], place: pathlib.Path, prefix: pathlib.Path) -> None:
    """For programs that will be below `prefix`."""
    for unit in sources:
        text = re.sub(r"(?<=[=:])/usr(?=/)", lambda _: str(prefix), unit.read_text())
        put(place / "lib/systemd/system" / unit.name, text.encode())


def list_packages(place: pathlib.Path) -> None:
    packages = {*libraries.needed_by(place / path for path in PROGRAMS).values(), *TRUST_PACKAGES} - {""}
    put(place / "share/holdfast/debian-packages.txt", "".join(f"{name}\n" for name in sorted(packages)).encode())


def main() -> int:
    parser = argparse.ArgumentParser(prog="ops/dev install", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--prefix", type=pathlib.Path, required=True, metavar="DIR", help="created if missing")
    parser.add_argument("--programs", type=pathlib.Path, default=ROOT / "build/bin", help=argparse.SUPPRESS)
    options = parser.parse_args()
    prefix = pathlib.Path(os.path.abspath(options.prefix))
    try:
        install(options.programs, prefix)
        install_units(units(), prefix, prefix)
        if shutil.which("dpkg-query"):
            list_packages(prefix)
            libraries.add_gcc_runtime(prefix, PROGRAMS, "lib/holdfast", prefix)
    except (OSError, subprocess.CalledProcessError) as error:
        print(f"ops/dev install: {error}", file=sys.stderr)
        return 1
    print(f"installed below {prefix}: {', '.join(PROGRAMS)} and their manual pages")
    return 0


if __name__ == "__main__":
    sys.exit(main())
