"""A program's commands and options, read from its own --help all the way down.

Manual pages and shell completion are made from these values, so that they know each verb, and none that isn't there.
What can't be read is an error: it names the line.
"""

import dataclasses
import pathlib
import re
import subprocess
from collections.abc import Callable, Iterator, Sequence

TEXT_COLUMN = 30  # Where CLI11 begins the texts of a list.
SECTION = re.compile(r"(Positionals|Options|Subcommands|Commands for [\w ]+):")
# The layout of ops/cli/core/help_format.h.
LABEL = re.compile(r"(?P<names>\S+)(?: (?:(?P<value>[A-Z_]+|HOST:PORT|ID=HOST)|(?P<choices>\S+\|\S+)))?")


@dataclasses.dataclass(frozen=True)
class Option:
    """An option, or a word without a name such as FILE."""

    names: tuple[str, ...]
    value: str  # "" of a flag.
    choices: tuple[str, ...]
    notes: tuple[str, ...]  # "Required", "Default: 30", ...
    text: str


@dataclasses.dataclass(frozen=True)
class Command:
    path: tuple[str, ...]  # ("holdfast", "queue", "list")
    text: str
    usage: str
    words: tuple[Option, ...]
    options: tuple[Option, ...]
    commands: tuple["Command", ...]
    footer: str
    aliases: tuple[str, ...] = ()
    heading: str = ""  # Under which its parent lists it.

    def walk(self) -> Iterator["Command"]:
        """Itself, and all below it."""
        yield self
        for command in self.commands:
            yield from command.walk()

    def spellings(self) -> Iterator["Command"]:
        """Like walk(), and a command with aliases once more under each of them."""
        for command in self.walk():
            yield command
            for alias in command.aliases:
                yield dataclasses.replace(command, path=(*command.path[:-1], alias))


def read_label(written: str, text: str) -> Option:
    label = LABEL.fullmatch(written)
    if not label or not text:
        raise ValueError(f"no option with a text, or written in a new way: {written!r} {text!r}")
    text, _, notes = text.partition("  [")
    is_word = not label["names"].startswith("-")
    value = label["value"] or (label["names"] if is_word else "NAME" if label["choices"] else "")
    return Option(tuple(label["names"].split(",")), value,
                  tuple(label["choices"].split("|")) if label["choices"] else (),
                  tuple(note[0].upper() + note[1:] for note in notes.removesuffix("]").split("; ") if note), text)


def read_items(lines: Sequence[str]) -> list[tuple[str, str]]:
    """(label, text) of a list. A label that is too long has its text on the next line."""
    items = []
    for line, below in zip(lines, [*lines[1:], ""]):
        if line.startswith(" " * TEXT_COLUMN):
            continue
        split = len(line) if below.startswith(" " * TEXT_COLUMN) else TEXT_COLUMN
        items.append((line[:split].strip(), (line[split:] or below).strip()))
    return items


def read_command(path: tuple[str, ...], help_text: str, read_below: Callable[[tuple[str, ...]], Command]) -> Command:
    """`read_below` reads a command of this one."""
    text, _, rest = help_text.partition("\nUsage: ")
    if not text or not rest:
        raise ValueError(f"{' '.join(path)} --help says nothing, or says it in a new way: {help_text!r}")
    usage, _, rest = rest.partition("\n")
    lists: dict[str, list[tuple[str, str]]] = {}
    lines = rest.strip("\n").splitlines()
    while lines and SECTION.fullmatch(lines[0]):
        end = lines.index("") if "" in lines else len(lines)
        lists[lines[0].removesuffix(":")] = read_items(lines[1:end])
        lines = lines[end + 1:]
    words, options = ([read_label(*item) for item in lists.pop(name, [])] for name in ("Positionals", "Options"))
    commands = []
    for heading, items in lists.items():
        for name, *aliases in (label.split(", ") for label, _ in items):
            commands.append(dataclasses.replace(read_below((*path, name)), aliases=tuple(aliases), heading=heading))
    return Command(path, text.strip(), usage.strip(), tuple(words), tuple(options),
                   tuple(commands), "\n".join(lines).strip("\n"))


def read_program(program: pathlib.Path, runner: Sequence[str] = ()) -> Command:
    def read(path: tuple[str, ...]) -> Command:
        run = subprocess.run([*runner, program, *path[1:], "--help"], check=True, capture_output=True, text=True)
        return read_command(path, run.stdout, read)

    return read((program.name,))
