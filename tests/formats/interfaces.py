"""Checks that today's build has every interface of the previous release.

  ops/dev run tests/formats/interfaces.py [--only NAME]

RELEASE-interfaces.txt lists them; sample_release.py writes it. A line is a subject and its items:

  command   `--flag`, `--option=`, `--option=CHOICE`, `$VARIABLE`, and arguments by position; `[...]` if optional;
            `--option:DEFAULT`
  exit      situation=code
  message   name=number:type, with the label or the oneof. This covers the configuration and the CLI's JSON keys
  enum      name=number
  service   method(request)response
  http      paths of `http_address`
  api       methods of a route of the HTTP API; with a method, its status codes and `?parameter`
  schema    JSON keys of the HTTP API and of webhooks, and `=CHOICE`
  helm      the chart's values, in the same form
  metric    type and {label}
  event     fields of a log event; `event (mail)` has those that mail events share

`alerts`, `problems` and `container` have the names of alerts, the kinds of problem, and the image's variables.

Log events, problems, and metrics that an idle node lacks, are read from the generated pages, which other checks keep
current.
"""

import sys

import cases
import harness
import released
from interface_list import as_text, collect, read

# Deliberate changes, each of which is in CHANGELOG.md.
EXCEPTIONS = {("service holdfast.peer.Peer", "Talk(stream:Packet)stream:Packet")}  # Only 0.1.0 needed it.


def nothing_is_missing(release, today):
    recorded = read(release) - EXCEPTIONS
    cases.expect(recorded, "the record is empty")
    # A required option may become optional.
    missing = {(subject, item) for subject, item in recorded - today if (subject, f"[{item}]") not in today}
    cases.expect(not missing, f"removed or changed:\n{as_text(missing)}")
    return f"{len(recorded)} names"


def main():
    today = collect(harness.ROOT)
    name = released.PREVIOUS
    return cases.main(__doc__, [(f"the interfaces of {name} exist", lambda: nothing_is_missing(name, today))])


if __name__ == "__main__":
    sys.exit(main())
