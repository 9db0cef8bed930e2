"""docs/reference/configuration.md, from the comments of proto/config.proto and cluster_file.proto. Pure."""

from collections.abc import Iterator

from config_fields import Block, ConfigFields, Field
from manual import COLUMNS
from markdown_text import escape, link, page, prose, table

FILES = (("Node file", "NodeConfig"), ("Policy", "Policy"), ("Cluster file", "ClusterFile"))


def _description(field: Field) -> str:
    lines = field.text.splitlines() if COLUMNS in field.text else [field.text]
    level = f" Requires feature level {field.since_level}." if field.since_level else ""
    return ("<br>".join(escape(line) for line in lines) + level).strip()


def _fields(block: Block, config: ConfigFields) -> Iterator[str]:
    yield from prose(block.text)
    if not any(field.kind for field in block.fields):
        yield table(["Value", "Description"], [[f"`{field.names[0]}`", _description(field)] for field in block.fields])
        return
    yield table(["Field", "Type", "Description"], [
        [", ".join(f"`{name}`" for name in field.names),
         (link(field.kind) if field.kind in config.blocks else field.kind) + (", repeated" if field.repeated else ""),
         _description(field)] for field in block.fields])


def render(config: ConfigFields) -> str:
    blocks = [f"Every field of the {link('Node file')}, the {link('Policy')} and the {link('Cluster file')}. "
              "[Operating](../operating.md) explains how to check and apply changes.", *prose(config.conventions)]
    shown = {root for _, root in FILES}
    for title, root in FILES:
        first, *others = config.reached_from(root)
        blocks += [f"## {title}", *_fields(first, config)]
        for block in others:
            if block.name in shown:
                continue
            shown.add(block.name)
            blocks += [f"### {block.name}", *_fields(block, config)]
    return page("Configuration reference", "proto/config.proto and proto/cluster_file.proto", blocks)
