"""The pages of docs/reference are up to date, and their generators neither omit nor garble their input."""

import re
import sys
from collections.abc import Callable

import api_page
import cases
import log_events
import markdown_text
import reference
from cases import expect, expect_equal

PROTO = """\
// About mail.
syntax = "proto3";
service Mail {
  // Follows <all> of it.
  rpc Follow(Empty) returns (stream Item) {
    option (role) = VIEWER;
  }
}
message Empty {}
message Item {
  enum State {
    NEW = 0;
  }
  oneof key {
    string id = 1;
  }
  repeated State states = 2;
}
"""
SOURCES = {
    "disk.cc": """
  Log(low ? LogLevel::kWarn : LogLevel::kInfo, low ? "disk_low" : "disk_ok",
      {{"free", Sum(a, b)}, {proxied ? "proxy" : "client", ok ? "yes" : "no, (not) }"}});
  Log(LogLevel::kError, "disk_low", {{"reason", why}});""",
    log_events.MAIL_EVENTS: 'AddText(fields, "to", event.to);',
}
DESCRIPTIONS = f"[Disk]\ndisk_low: Low.\ndisk_ok: Fine.\n[{log_events.MAIL_FIELDS_SECTION}]\nto: Recipient.\n"


def error_of(function: Callable[[], object]) -> str:
    try:
        function()
    except ValueError as error:
        return str(error)
    return "no error"


def page_is_current(path: str) -> None:
    expect((reference.ROOT / path).read_text() == reference.PAGES[path](),
           f"{path} is out of date: run `ops/dev reference`")


def links_within_pages_have_one_target() -> None:
    for path in (*reference.PAGES, log_events.PAGE):
        text = (reference.ROOT / path).read_text()
        anchors = [re.sub(r"[^\w -]", "", title).lower().replace(" ", "-")
                   for title in re.findall(r"^#+ (.*)", text, re.M)]
        expect_equal([name for name in re.findall(r"\]\(#([^)]+)\)", text) if anchors.count(name) != 1], [], path)


def text_renders_as_written() -> None:
    expect_equal(markdown_text.table(["A"], [[markdown_text.escape('"*" or <>,\n `a|<b>`')]]),
                 '| A |\n| --- |\n| "\\*" or \\<>, `a\\|<b>` |', "a table")
    expect_equal(markdown_text.prose("One\ntwo.\nExamples:\n  a *\n  b"), ["One two.", "Examples:", "    a *\n    b"],
                 "prose")


def api_page_has_methods_fields_and_nested_types() -> None:
    text = api_page.render({"mail.proto": PROTO})
    for row in ("| `Follow` | [Empty](#empty) | stream [Item](#item) | viewer | Follows \\<all> of it. |",
                "| `id` | string | Part of the oneof `key`. |", "| `states` | repeated [Item.State](#itemstate) |",
                "| `NEW` |", "About mail."):
        expect(row in text, f"{row} is missing:\n{text}")
    error = error_of(lambda: api_page.read("mail.proto", PROTO.replace("= 2;", "= 2 [packed = true];")))
    expect(error.startswith("mail.proto:17: cannot parse"), error)


def log_calls_give_names_levels_and_fields() -> None:
    expect_equal(log_events.scan(SOURCES), {
        "disk_low": log_events.Event(["warn", "error"], ["free", "proxy", "client", "reason"]),
        "disk_ok": log_events.Event(["info"], ["free", "proxy", "client"])}, "events")
    error = error_of(lambda: log_events.scan({"new.cc": "Log(LogLevel::kInfo, name);"}))
    expect(error.startswith("new.cc: cannot tell"), error)


def events_and_descriptions_must_match() -> None:
    expect("| `to` | Recipient. |" in log_events.render(SOURCES, DESCRIPTIONS), "the field is missing")
    error = error_of(lambda: log_events.render(SOURCES, DESCRIPTIONS.replace("disk_ok", "disk_gone")))
    expect("disk_ok has no description" in error and "disk_gone is described but never logged" in error, error)


def main() -> int:
    counter = cases.from_arguments(__doc__)
    for path in reference.PAGES:
        counter.run(f"{path} is up to date", page_is_current, path)
    for function in (links_within_pages_have_one_target, text_renders_as_written,
                     api_page_has_methods_fields_and_nested_types, log_calls_give_names_levels_and_fields,
                     events_and_descriptions_must_match):
        counter.run(function.__name__.replace("_", " "), function)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
