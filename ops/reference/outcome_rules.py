"""Copies the list of outcome rules from the source into the table of the guide on refused mail."""

import re

from harness import ROOT

PAGE = "docs/guides/refused-mail.md"
SOURCE = "node/outbound/outcomes/outcome_rules.cc"
HEADER = "| Rule | Applies if | The mail is |\n| --- | --- | --- |\n"


def generate() -> str:
    source = re.sub(r'"\s+"', "", (ROOT / SOURCE).read_text())
    rules = re.findall(r'\{OutcomeRule::\w+,\s+"(\w+)",\s+"([^"]+)",\s+"([^"]+)"', source)
    before, header, rest = (ROOT / PAGE).read_text().partition(HEADER)
    if not header or len(rules) != source.count("{OutcomeRule::"):
        raise ValueError(f"{PAGE} has no table of rules, or a rule in {SOURCE} cannot be read")
    rows = "".join(f"| `{name}` | {condition} | {effect} |\n" for name, condition, effect in rules)
    return before + header + rows + re.sub(r"\A(\|.*\n)*", "", rest)
