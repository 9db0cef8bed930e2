"""docs/reference/cli.md, from the programs' --help. Pure."""

import itertools
import re
from collections.abc import Iterator, Sequence

from command_tree import Command, Option
from markdown_text import escape, link, page, prose, table


def _row(option: Option) -> list[str]:
    value = "|".join(option.choices) or option.value
    named = option.names[0].startswith("-")
    label = ", ".join(option.names) + (f" {value}" if value and (named or option.choices) else "")
    # A text that starts with a field or file name keeps its case.
    text = re.sub(r"^[a-z]+(?=[ ,;:]|$)", lambda word: word[0].capitalize(), option.text.removesuffix("."))
    notes = [re.sub(r"^Default: (.*)", r"Default: `\1`", note) for note in option.notes]
    return [f"`{label}`", escape(". ".join([text, *notes])) + "."]


def _section(command: Command, inherited_footer: str) -> Iterator[str]:
    yield f"{'##' if len(command.path) <= 2 else '###'} {' '.join(command.path)}"
    yield escape(command.text.removesuffix(".")) + "." + "".join(f" Alias: `{name}`." for name in command.aliases)
    yield f"    {command.usage}"
    yield table(["Argument", "Description"],
                [_row(option) for option in (*command.words, *command.options) if "--help" not in option.names])
    for heading, group in itertools.groupby(command.commands, lambda below: below.heading):
        yield table([heading, "Description"], [[link(" ".join(below.path)), escape(below.text)] for below in group])
    # CLI11 repeats the parent's footer for a subcommand that has none.
    if command.footer != inherited_footer:
        yield from prose(command.footer)
    for below in command.commands:
        yield from _section(below, command.footer)


def render(programs: Sequence[Command]) -> str:
    names = " and ".join(link(program.path[0]) for program in programs)
    return page("Command-line reference", "the programs' --help", [
        f"Every command and option of {names}. The same text is available from `--help` and the manual pages.",
        *(block for program in programs for block in _section(program, ""))])
