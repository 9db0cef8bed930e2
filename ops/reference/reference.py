"""`ops/dev reference`: regenerates the pages of docs/reference from the programs and the sources."""

import pathlib
import sys

import api_page
import cli_page
import command_tree
import config_fields
import config_page
import harness
import log_events
import outcome_rules
import problem_kinds
from harness import ROOT

PROGRAMS = ("ops/cli/holdfast", "node/holdfastd")


def configuration() -> str:
    sources = [(ROOT / f"proto/{name}.proto").read_text() for name in ("config", "cluster_file")]
    return config_page.render(config_fields.read("".join(sources)))


def cli() -> str:
    return cli_page.render([command_tree.read_program(pathlib.Path(harness.find_binary(path))) for path in PROGRAMS])


def api() -> str:
    protos = {f"proto/{path.name}": path.read_text() for path in ROOT.glob("proto/*.proto")}
    return api_page.render({path: source for path, source in protos.items() if api_page.is_admin_api(source)})


# The pages that reference_test.py checks. The lint step checks the log events.
PAGES = {"docs/reference/configuration.md": configuration, "docs/reference/cli.md": cli, "docs/reference/api.md": api,
         outcome_rules.PAGE: outcome_rules.generate, problem_kinds.PAGE: problem_kinds.generate}


def main() -> int:
    for path, generate in {**PAGES, log_events.PAGE: log_events.generate}.items():
        try:
            (ROOT / path).write_text(generate())
        except (ValueError, OSError) as error:
            print(f"ops/dev reference: {error}", file=sys.stderr)
            return 1
        print(f"wrote {path}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
