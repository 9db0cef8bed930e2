"""Help becomes values, pages and completion; fields become a page."""

import pathlib
import subprocess
import sys
from collections.abc import Callable

import cases
import command_tree
import completion
import config_fields
import manual
from cases import expect, expect_equal

ROOT = pathlib.Path(__file__).absolute().parent.parent.parent

HELP = {
    ("relay",): """\
relay: looks into a relay
Usage: relay [OPTIONS] SUBCOMMAND

Options:
  -h,--help                   Print this help message and exit
  --key,--key-of-the-client TEXT
                              PEM of its key  [only with --address, --port]
  --output table|json         for people or for programs  [default: table; or in the variable RELAY_OUTPUT]

Subcommands:
  mail                        The messages that wait

Examples:
  relay mail list
Exit codes: 0 done.
""",
    ("relay", "mail"): """\
The messages that wait
Usage: relay mail [OPTIONS] SUBCOMMAND

Options:
  -h,--help                   Print this help message and exit

Subcommands:
  list                        All of them

Examples:
  relay mail list
Exit codes: 0 done.
""",
    ("relay", "mail", "list"): """\
All of them
Usage: relay mail list [OPTIONS] [ID...]

Positionals:
  ID                          queue ids; `-` for all  [may be repeated]

Options:
  -h,--help                   Print this help message and exit
  --state active|held         active or held  [required]
  --rows NUMBER               at most  [1 to 100; default: 50]
""",
}


def read(path: tuple[str, ...]) -> command_tree.Command:
    return command_tree.read_command(path, HELP[path], read)


RELAY = read(("relay",))


def help_becomes_values() -> None:
    expect_equal([" ".join(command.path) for command in RELAY.walk()], ["relay", "relay mail", "relay mail list"],
                 "commands")
    _, key, output = RELAY.options
    expect_equal((key.text, key.notes), ("PEM of its key", ("Only with --address, --port",)), "a text on its own line")
    expect_equal((output.choices, output.notes),
                 (("table", "json"), ("Default: table", "Or in the variable RELAY_OUTPUT")), "choices")
    mail_list = RELAY.commands[0].commands[0]
    expect_equal([option.notes for option in (*mail_list.words, *mail_list.options)],
                 [("May be repeated",), (), ("Required",), ("1 to 100", "Default: 50")], "notes")


def the_plain_layout_is_read() -> None:
    relay = command_tree.read_command(("relay",), """A relay
Usage: relay

Options:
  -o,--output table|json      format  [default: table; not with --a, --b]
  --new-node ID=HOST          such as 2=[::1]

Commands for the queue:
  mail, post                  Mail
""", read)
    expect_equal([(one.value, one.choices, one.notes, one.text) for one in relay.options],
                 [("NAME", ("table", "json"), ("Default: table", "Not with --a, --b"), "format"),
                  ("ID=HOST", (), (), "such as 2=[::1]")], "options")
    expect_equal([one.path[-1] for one in relay.spellings() if one.heading == "Commands for the queue"],
                 ["mail", "post"], "commands")


def fails(wrong: Callable[[], object], words: str) -> None:
    try:
        wrong()
    except ValueError as error:
        expect(words in str(error), f"{words!r} in {error}")
    else:
        raise cases.CaseFailed(f"no error: {words}")


def what_explains_nothing_is_an_error() -> None:
    fails(lambda: command_tree.read_label("--all", ""), "--all")
    fails(lambda: command_tree.read_label("--all text:new", "every one"), "--all text:new")
    fails(lambda: config_fields.read('\nsyntax "proto3";\nmessage A {\n  optional string b = 1;\n}\n'),
          "A.b says nothing of itself")


def a_page_has_each_verb_once_and_examples_as_they_stand() -> None:
    page = manual.program_page(RELAY, 1, "1.2", "other(5)")
    for part in ("relay \\- looks into a relay\n", '\n.SS "mail list"\n', ".EX\n  relay mail list\n.EE\n",
                 "\\fB\\-\\-state\\fP \\fIactive|held\\fP\nActive or held. Required.\n",
                 "Queue ids; \\fB\\-\\fP for all. May be repeated.\n"):
        expect_equal(page.count(part), 1, f"{part!r} in {page}")


def bash_offers_verbs_options_and_their_values() -> None:
    script = completion.bash(RELAY) + 'COMP_WORDS=("$@") COMP_CWORD=$(($# - 1)); _relay; echo "${COMPREPLY[*]}"'
    for words, offered in (("relay ", "mail"), ("relay mail l", "list"), ("relay --output json mail ", "list"),
                           ("relay mail list --st", "--state"), ("relay mail list --state ", "active held"),
                           ("relay mail list --output = t", "table"), ("relay mail list --out", "--output"),
                           ("relay mail list --rows ", ""), ("relay mail list ", "")):
        run = subprocess.run(["bash", "-c", script, "bash", *words.split(" ")], capture_output=True, text=True,
                             check=False)
        expect_equal((run.stdout.strip(), run.stderr), (offered, ""), words)


def run_shell(*command: str) -> str:
    run = subprocess.run(command, capture_output=True, text=True, check=False)
    expect_equal((run.returncode, run.stderr), (0, ""), " ".join(command[:2]))
    return run.stdout


# What is typed, and what is offered.
OFFERED = (("relay ", ["mail"]), ("relay mail ", ["list"]), ("relay --output json mail ", ["list"]),
           ("relay mail list --state ", ["active", "held"]), ("relay mail --out", ["--output"]),
           ("relay mail list --st", ["--state"]))


def fish_offers_the_same() -> None:
    for typed, offered in OFFERED:
        lines = run_shell("fish", "--no-config", "-c", f"{completion.fish(RELAY)}\ncomplete -C {typed!r}").splitlines()
        expect_equal([line.split("\t")[0].partition("=")[0] for line in lines], offered, typed)


def zsh_offers_the_same() -> None:
    """What it hands to zsh's own functions, which pick by what has begun."""
    stand_ins = """
        compadd() { print -l -- "$@" }
        _files() { }
        _describe() { [[ $1 == -o ]] && shift; print -l -- ${${(P)2}%%:*} }
        """
    for typed, offered in OFFERED:
        words = " ".join(f"'{word}'" for word in typed.split(" "))
        lines = run_shell("zsh", "-f", "-c", f"{stand_ins}\nwords=({words}) CURRENT=$#words\n{completion.zsh(RELAY)}")
        begun = typed.split(" ")[-1]
        expect_equal([line for line in lines.splitlines() if line.startswith(begun)], offered, typed)


def each_field_of_our_files_is_explained() -> None:
    fields = config_fields.read((ROOT / "proto/config.proto").read_text())
    for root in ("NodeConfig", "Policy"):
        page = manual.file_page("a-file", "for a test", root, fields, "1.2", "other(1)")
        names = [name for block in fields.reached_from(root) for field in block.fields for name in field.names]
        expect_equal([name for name in names if f"\\fB{name}\\fP" not in page], [], f"missing fields of {root}")


def main() -> int:
    counter = cases.from_arguments(__doc__)
    for function in (help_becomes_values, what_explains_nothing_is_an_error,
                     a_page_has_each_verb_once_and_examples_as_they_stand, bash_offers_verbs_options_and_their_values,
                     the_plain_layout_is_read,
                     fish_offers_the_same, zsh_offers_the_same, each_field_of_our_files_is_explained):
        counter.run(function.__name__.replace("_", " "), function)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
