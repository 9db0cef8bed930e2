"""Reads out of a guide what its reader would do. Four things in a page's text are understood:

  a file      a block whose paragraph ends with "`/etc/holdfast/node.textproto`:", or "... on relay2:" where there are
              several machines; a second block for one file adds lines to it
  commands    a block with `holdfast` or `swaks` in it
  DNS         a block with lines such as "example.com.  MX 10 mail.example.com."
  a promise   rows of a table with the head "| Client | Recipient | Result |": a client's address, a recipient, and
              "goes to `host`", "refused: `550 5.7.1`" or "recorded, never attempted"

Where a reader must enter a future day, a page has YYYY-MM-DD, because any real date would pass.
"""

import dataclasses
import datetime
import pathlib
import re

BLOCK = re.compile(r"^([^\n]*)\n\n?^ *```\w*\n(.*?)^ *```", re.M | re.S)
ANY_BLOCK = re.compile(r"^```\n(.*?)^```", re.M | re.S)
LABEL = re.compile(r"`(/[^`]+)`(?: on (\w+))?:$")
COMMAND = re.compile(r"^\s*(?:holdfast|swaks) ", re.M)
RECORD = re.compile(r"^\s*(\S+)\.\s+MX\s+(\d+)\s+(\S+)\.", re.M)
HEAD = "| Client | Recipient | Result |"
ROW = re.compile(r"^\| `([^`]+)`[^|]* \| `([^`]+)`[^|]* \| ([^|]+) \|$")
GOES = re.compile(r"^goes to `([^`]+)`")
REFUSED = re.compile(r"^refused: `([^`]+)`")
RECORDED = "recorded, never attempted"


@dataclasses.dataclass(frozen=True)
class Promise:
    client: str
    recipient: str
    # One of the three.
    goes_to: str = ""
    refused: str = ""
    recorded: bool = False


@dataclasses.dataclass
class Guide:
    name: str
    # Machine -> path -> text; "" where the page knows of one machine.
    files: dict[str, dict[str, str]]
    commands: list[str]
    # Domain -> (preference, host).
    mail_hosts: dict[str, list[tuple[int, str]]]
    promises: list[Promise]


def text_of(path: pathlib.Path) -> str:
    """The page, with a day a few months ahead for each YYYY-MM-DD."""
    return path.read_text().replace("YYYY-MM-DD", str(datetime.date.today() + datetime.timedelta(days=100)))


def read_promise(line: str) -> Promise:
    found = ROW.match(line)
    if not found:
        raise ValueError(f"no row of a table of promises: {line}")
    client, recipient, end = found.groups()
    goes, refused = GOES.match(end), REFUSED.match(end)
    if goes:
        return Promise(client, recipient, goes_to=goes.group(1))
    if refused:
        return Promise(client, recipient, refused=refused.group(1))
    if end.startswith(RECORDED):
        return Promise(client, recipient, recorded=True)
    raise ValueError(f"nobody knows how to look whether this is so: {line}")


def read_promises(text: str) -> list[Promise]:
    lines = text.splitlines()
    rows = []
    for start in (number for number, line in enumerate(lines) if line == HEAD):
        for line in lines[start + 2:]:  # Behind the head and its rule.
            if not line.startswith("|"):
                break
            rows.append(read_promise(line))
    return rows


def blocks(path: pathlib.Path) -> list[str]:
    """All of them, for a test that knows which it wants."""
    return ANY_BLOCK.findall(text_of(path))


def block(path: pathlib.Path, words: str) -> str:
    """The first in which these words stand."""
    found = [text for text in blocks(path) if words in text]
    if not found:
        raise ValueError(f"{path.name}: no block has `{words}`")
    return found[0]


def undocumented(arguments: tuple[str, ...], folder: pathlib.Path, pages: tuple[str, ...]) -> list[str]:
    """The subcommand and the options of a `holdfast` command line that none of these pages mentions."""
    text = "".join((folder / f"{page}.md").read_text() for page in pages)
    verb = " ".join(word for word in arguments[:2] if not word.startswith("-"))
    return [part for part in (verb, *(word for word in arguments if word.startswith("--"))) if part not in text]


def read(path: pathlib.Path) -> Guide:
    text = text_of(path)
    guide = Guide(path.stem, {}, [], {}, read_promises(text))
    for before, block in BLOCK.findall(text):
        label = LABEL.search(before)
        if label:
            files = guide.files.setdefault(label.group(2) or "", {})
            files[label.group(1)] = files.get(label.group(1), "") + block
        elif COMMAND.search(block):
            guide.commands.append(block)
        for domain, preference, host in RECORD.findall(block):
            guide.mail_hosts.setdefault(domain, []).append((int(preference), host))
    return guide
