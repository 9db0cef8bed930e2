"""Manual pages: of a program from its commands, of a file from its fields. Pure: values in, troff's man macros out."""

import re

from command_tree import Command, Option
from config_fields import Block, ConfigFields

CODE = re.compile(r"`([^`]+)`")
# What a comment has where it is a small table.
COLUMNS = "   "


def escape(text: str) -> str:
    """As it stands, whatever troff would make of it; `code` becomes bold."""
    for character, name in (("\\", "\\e"), ("-", "\\-"), ("'", "\\(aq"), ("^", "\\(ha"), ("~", "\\(ti")):
        text = text.replace(character, name)
    text = CODE.sub(r"\\fB\1\\fP", text).replace("`", "\\(ga")
    return "\n".join("\\&" + line if line.startswith(".") else line for line in text.splitlines())


def title(name: str, section: int, version: str) -> list[str]:
    # Names of files and fields are not cut at the end of a line.
    return [f'.TH {name.upper()} {section} "" "Holdfast {escape(version)}" Holdfast', ".nh", ".ad l"]


def prose(text: str) -> list[str]:
    """Indented lines, as those of examples, keep their form."""
    lines = []
    before = ""
    for line in text.splitlines():
        sort = "form" if line.startswith("  ") else "text" if line else ""
        if sort != before or line == "Examples:":
            lines += [".EE"] if before == "form" else []
            lines += [".PP", ".EX"] if sort == "form" else [".PP"] if sort else []
            before = sort
        lines += [escape(line)] if line else []
    return lines + ([".EE"] if before == "form" else [])


def _sentence(text: str) -> str:
    """Texts of options begin small and have no full stop."""
    return text[:1].upper() + text[1:] + ("" if text.endswith(".") else ".")


def _option(option: Option) -> list[str]:
    names = ", ".join(f"\\fB{escape(name)}\\fP" for name in option.names)
    value = "|".join(option.choices) or option.value
    text = " ".join([_sentence(option.text), *(_sentence(note) for note in option.notes)])
    return [".TP", names + (f" \\fI{escape(value)}\\fP" if value and option.names[0] != value else ""), escape(text)]


def _usage(command: Command) -> str:
    name = " ".join(command.path)
    return f"\\fB{escape(name)}\\fP{escape(command.usage.removeprefix(name))}"


def _command(command: Command, above: Command) -> list[str]:
    lines = [f'.SS "{escape(" ".join(command.path[1:]))}"', _usage(command), ".PP", escape(_sentence(command.text))]
    lines += [f"Alias: \\fB{escape(alias)}\\fP." for alias in command.aliases]
    for option in (*command.words, *command.options):
        if "--help" not in option.names:
            lines += _option(option)
    # CLI11 gives a command without an end of its own that of the one above it.
    return lines + (prose(command.footer) if command.footer != above.footer else [])


def _commands_below(command: Command) -> list[str]:
    lines: list[str] = []
    for below in command.commands:
        lines += _command(below, command) + _commands_below(below)
    return lines


def program_page(program: Command, section: int, version: str, see_also: str) -> str:
    name = program.path[0]
    purpose = program.text.removeprefix(name).lstrip(":, ")
    lines = [*title(name, section, version), ".SH NAME", f"{name} \\- {escape(purpose)}", ".SH SYNOPSIS",
             _usage(program), ".SH OPTIONS"]
    for option in program.options:
        lines += _option(option)
    lines += [".SH COMMANDS", *_commands_below(program), ".SH NOTES", *prose(program.footer), ".SH SEE ALSO",
              escape(see_also)]
    return "\n".join(lines) + "\n"


def _fields(block: Block) -> list[str]:
    lines = []
    for field in block.fields:
        kind = f" \\fI{escape(field.kind)}\\fP" if field.kind else ""
        notes = [note for note, holds in (("May be repeated.", field.repeated),
                                          (f"Feature level {field.since_level}.", field.since_level)) if holds]
        lines += [".TP", ", ".join(f"\\fB{escape(name)}\\fP" for name in field.names) + kind]
        if COLUMNS in field.text:
            lines += [".nf", escape(field.text), ".fi", *notes]
        else:
            text = " ".join([field.text.replace("\n", " "), *notes]).strip()
            lines.append(escape(text) if text else f"See {field.kind} below." if field.kind else "\\&")
    return lines


def file_page(name: str, purpose: str, root: str, fields: ConfigFields, version: str, see_also: str) -> str:
    """Of a file whose text is the message `root`."""
    first, *others = fields.reached_from(root)
    lines = [*title(name, 5, version), ".SH NAME", f"{name} \\- {escape(purpose)}", ".SH DESCRIPTION",
             *prose(fields.conventions), ".SH FIELDS", *_fields(first)]
    for block in others:
        lines += [f'.SS "{escape(block.name)}"', *prose(block.text), *_fields(block)]
    return "\n".join([*lines, ".SH SEE ALSO", escape(see_also)]) + "\n"
