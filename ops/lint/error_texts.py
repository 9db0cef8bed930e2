"""A node's errors and warnings name commands and options only through node/common/error_detail.h.

The console shows the text that a Status is created with. This reads the literals of that call, so it misses a text
that is put together elsewhere.
"""

import re
from collections.abc import Callable

# No call of the console fails with an error of these.
CLI_ONLY = (
    "node/admin/bridge/browser_checks", "node/admin/services/acme_service", "node/admin/services/backup_service",
    "node/admin/services/table_backup", "node/admin/services/tls_service", "node/inbound/checks/blocklists",
    "node/runtime/cluster/control_machine", "node/runtime/cluster/level_choice", "node/runtime/cluster/rebuild_rules",
    "node/runtime/store/", "node/security/acme/", "node/security/outbound_auth/", "node/security/tls/")
CREATES = re.compile(r"\b(?:MakeStatus|absl::\w+Error|Invalid\w*|Annotate|Problem(?:At)?|(?:add|set)_warnings?)\(")
TOKEN = re.compile(r""""((?:\\.|[^"\\])*)"|'(?:\\.|[^'\\])'|//.*|\w*\(|[),]""")
FOR_THE_CLI = re.compile(r"With(?:Remedy|Override|CliHint|CliText)\(")
COMMAND = re.compile(r"(?<![\w-])--[a-z][a-z-]*|\bholdfast [a-z{]+")


def literals(source: str, start: int) -> str:
    """The string literals of the call whose arguments begin at `start`."""
    text, open_calls = "", ["("]
    for token in TOKEN.finditer(source, start):
        if token[1] is not None:
            text += "" if any(map(FOR_THE_CLI.match, open_calls)) else token[1]
        elif token[0] == ")":
            open_calls.pop()
        elif re.fullmatch(r"\w*\(", token[0]):
            open_calls.append(token[0])
        else:
            text += " "
        if not open_calls:
            break
    return text


def check_error_texts(path: str, source: str, report: Callable[[str, int, str], None]) -> None:
    if not path.startswith("node/") or path.startswith(CLI_ONLY) or path.endswith("_test.cc"):
        return
    for call in CREATES.finditer(source):
        if named := COMMAND.search(literals(source, call.end())):
            report(path, source.count("\n", 0, call.start()) + 1,
                   f'the console would show "{named[0]}": add it with node/common/error_detail.h')
