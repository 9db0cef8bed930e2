"""`ops/dev install --prefix DIR`: the programs and their documentation. The Debian package has the same files.

  bin/holdfast  sbin/holdfastd  lib/systemd/system/holdfastd.service and holdfast-backup.*
  lib/holdfast/certbot-hook  share/man  share/doc/holdfast
  share/holdfast/alerts.yml, grafana.json, rspamd/local.d
  share/bash-completion  share/zsh  share/fish
"""

import argparse
import os
import pathlib
import subprocess
import sys

import command_tree
import completion
import config_fields
import manual

ROOT = pathlib.Path(__file__).absolute().parent.parent.parent
DOCUMENTS = ("*.md", "docs/**/*.md", "docs/*.png", "node/*/README.md", "tests/README.md", "proto/config.proto")
PROGRAMS = {"bin/holdfast": "ops/cli/holdfast", "sbin/holdfastd": "node/holdfastd"}
# Where the unit and the guides have the programs.
USUAL_PREFIX = "/usr"


def put(path: pathlib.Path, content: bytes, mode: int = 0o644) -> None:
    """In the place of what is there, which may be running."""
    path.parent.mkdir(parents=True, exist_ok=True)
    fresh = path.with_name(path.name + ".new")
    fresh.write_bytes(content)
    fresh.chmod(mode)
    fresh.rename(path)


def units() -> list[pathlib.Path]:
    """Of systemd."""
    return sorted(path for path in (ROOT / "ops/systemd").iterdir() if path.suffix in (".service", ".timer"))


def version_of(programs: pathlib.Path) -> str:
    return subprocess.run([programs / PROGRAMS["sbin/holdfastd"], "--version"], check=True, capture_output=True,
                          text=True).stdout.strip()


def explain(programs: pathlib.Path) -> dict[str, str]:
    """Path -> text of what is made from the programs' own help and from the comments of the fields."""
    version = version_of(programs)
    cli, daemon = (command_tree.read_program(programs / path) for path in PROGRAMS.values())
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
        put(place / path, (programs / program).read_bytes(), 0o755)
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


def main() -> int:
    parser = argparse.ArgumentParser(prog="ops/dev install", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--prefix", type=pathlib.Path, required=True, metavar="DIR", help="created if missing")
    parser.add_argument("--programs", type=pathlib.Path, default=ROOT / "build/bin", help=argparse.SUPPRESS)
    options = parser.parse_args()
    prefix = pathlib.Path(os.path.abspath(options.prefix))
    try:
        install(options.programs, prefix)
        for unit in units():
            text = unit.read_text()
            for folder in ("sbin", "bin"):
                text = text.replace(f"{USUAL_PREFIX}/{folder}/", f"{prefix}/{folder}/")
            put(prefix / "lib/systemd/system" / unit.name, text.encode())
    except OSError as error:
        print(f"ops/dev install: {error}", file=sys.stderr)
        return 1
    print(f"installed below {prefix}: {', '.join(PROGRAMS)} and their manual pages")
    return 0


if __name__ == "__main__":
    sys.exit(main())
