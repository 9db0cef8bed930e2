"""What the documents show must be true: their configurations are accepted, their commands exist, their links lead
somewhere."""

import pathlib
import re
import shlex
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).absolute().parents[3] / "ops" / "lib"))
sys.path.insert(0, str(pathlib.Path(__file__).absolute().parent.parent / "interop"))

import cases  # noqa: E402
import common  # noqa: E402
import harness  # noqa: E402
from cases import expect, expect_equal  # noqa: E402

DOCUMENTS = sorted([*harness.ROOT.glob("*.md"), *harness.ROOT.glob("docs/**/*.md")])
BLOCK = re.compile(r"^\s*```\n(.*?)^\s*```", re.M | re.S)
POLICY = re.compile(r"^(routes|relay_domains|mail_name|retry|postmaster_address)\b|"
                    r"^(limits|destinations|next_hops|clients|suppressions|streams|pools) \{", re.M)
COMMAND = re.compile(r"^\s*(holdfast .*)$", re.M)


def blocks():
    for path in DOCUMENTS:
        for number, match in enumerate(BLOCK.finditer(path.read_text()), 1):
            yield f"{path.relative_to(harness.ROOT)} block {number}", match.group(1)


def node_file_is_accepted(text):
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as directory:
        certificate, key = common.self_signed(directory)
        policy = pathlib.Path(directory) / "policy.textproto"
        policy.write_text('postmaster_address: "admin@example.com"\n')
        text = re.sub(r'"/etc/holdfast/\w+\.pem"', f'"{certificate}"', text)
        text = re.sub(r'"/etc/holdfast/\w+\.key"', f'"{key}"', text)
        text = text.replace("/etc/holdfast/policy.textproto", str(policy)).replace('user: "holdfast"', "")
        file = pathlib.Path(directory) / "node.textproto"
        file.write_text(text)
        common.run_client([harness.find_binary("node/holdfastd"), "--config", str(file), "--check"])


def policy_is_accepted(node, text):
    for name in re.findall(r'(?:password_secret|client_secret|refresh_token|service_account): "([^"]+)"', text):
        node.cli("secret", "set", name, input_text="whatever\n")
    file = node.directory / "documented.textproto"
    file.write_text(text)
    node.cli("policy", "check", str(file))


def command_exists(node, line):
    """The words up to the first that is no verb are a command that has help."""
    words = [word for word in shlex.split(line, comments=True)[1:]]
    while words and words[0].startswith("--"):
        words = words[2:]
    verbs = []
    for word in words:
        if not re.fullmatch(r"[a-z][a-z-]*", word) or len(verbs) == 2:
            break
        verbs.append(word)
    options = [word for word in words if word.startswith("--")]
    text = node.cli(*verbs, "--help").stdout
    third = words[2:3] if len(verbs) == 2 else []
    if third and f"\n  {third[0]} " in text.partition("Subcommands:")[2]:
        text = node.cli(*verbs, *third, "--help").stdout
    for option in options:
        expect(option in text, f"holdfast {' '.join(verbs)} has no {option}:\n{text}")


def anchors(path):
    """The anchors of a page's headings, by the rules of GitHub."""
    headings = re.findall(r"^#+ (.*)$", BLOCK.sub("", path.read_text()), re.M)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


def links_lead_somewhere():
    dead = []
    for path in DOCUMENTS:
        for target in re.findall(r"\]\(([^)#]+)\)", path.read_text()):
            if "://" not in target and not (path.resolve().parent / target).exists():
                dead.append(f"{path.name}: {target}")
        for target, anchor in re.findall(r"\]\(([^)#:]*)#([^)]+)\)", path.read_text()):
            page = path.resolve().parent / (target or path.name)
            if not page.exists() or anchor not in anchors(page):
                dead.append(f"{path.name}: {target}#{anchor}")
    expect_equal(dead, [], "dead links")


def main():
    counter = cases.Cases(only=sys.argv[1] if len(sys.argv) > 1 else None)
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as directory, harness.Node(harness.NodeOptions(
            routes={"*": "[127.0.0.1]:9"}, node_extra=f'secrets_key_file: "{directory}/secrets.key"\n')) as node:
        common.run_client([harness.find_binary(node.client), "secret", "key", "create", "--file",
                           f"{directory}/secrets.key"])
        node.start()
        commands = {}
        for name, text in blocks():
            if "data_dir:" in text:
                counter.run(f"{name}: node file", node_file_is_accepted, text)
            elif POLICY.search(text):
                counter.run(f"{name}: policy", policy_is_accepted, node, text)
            for line in COMMAND.findall(text):
                commands.setdefault(line.strip(), name)
        for line, name in commands.items():
            counter.run(f"{name}: {line}", command_exists, node, line)
    counter.run("links in the documents", links_lead_somewhere)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
