"""Each reader of saved files gets one table of encodings, and must read the same value or name the file and the line.

  ops/dev run tests/e2e/config/saved_files.py [--only NAME]
"""

import dataclasses
import functools
import re
import subprocess
import sys
from collections.abc import Callable

import cases
import harness
from cases import expect, expect_equal

KEY = "5a" * 32
MARKED = {"UTF-8": "utf-8", "UTF-8 with a mark": "utf-8-sig", "UTF-16LE": "utf-16-le", "UTF-16BE": "utf-16-be",
          "UTF-32": "utf-32-le"}


@dataclasses.dataclass
class Reader:
    name: str
    text: str
    read: Callable  # (node, path) -> the completed process, whose output shows what was read.
    shows: str
    comment: str = "# für uns\n"
    takes_windows_1252: bool = False
    takes_unmarked_utf_16: bool = False


def cli(*arguments):
    return lambda node, path: node.cli(*(one.replace("FILE", str(path)) for one in arguments), check=False)


def then(first, second):
    def read(node, path):
        run = first(node, path)
        return run if run.returncode else second(node, path)
    return read


def check_node_file(_, path):
    return subprocess.run([harness.find_binary("node/holdfastd"), "--check", "--config", path], capture_output=True,
                          text=True, check=False)


def set_up(node, path):
    folder = path.with_name(f"{path.name}.etc")
    folder.mkdir()
    path.rename(folder / "node.textproto")
    return node.cli("setup", "--directory", str(folder), "--role", "smarthost", "--hostname", "relay.example.com",
                    "--postmaster", "ops@example.com", "--dry-run", "--yes", check=False)


def import_postfix(node, path):
    secrets = path.with_name(f"{path.name}.secrets")
    main = ("relayhost = [smtp.example.net]:587\nsmtp_sasl_auth_enable = yes\nsmtp_tls_security_level = encrypt\n"
            f"smtp_sasl_password_maps = hash:{path}\n")
    run = node.cli("import", "postfix", "-", "--out", f"{path}.policy", "--secrets", str(secrets), input_text=main,
                   check=False)
    if secrets.exists():
        run.returncode, run.stdout = 0, "".join(file.read_text() for file in secrets.iterdir())
    return run


def set_secret(node, path):
    with open(path) as file:
        return subprocess.run([harness.find_binary(node.client), "--socket", node.socket, "secret", "set", "token"],
                              stdin=file, capture_output=True, text=True, check=False)


def send_mailing(node, path, part):
    files = {"--list": path.with_suffix(".csv"), "--text": path.with_suffix(".txt")}
    files["--list"].write_text("email,name\nanna@people.test,grün\n")
    files["--text"].write_text("grün")
    files[part] = path
    return node.cli("mailing", "send", "--from", "news@shop.test", "--subject", "for {{name}}", "--dry-run",
                    "--stream", "news", *(str(one) for pair in files.items() for one in pair), check=False)


def readers(node):
    folder = node.directory
    node.cli("hosted", "add", "a.test", "--primary", "[127.0.0.1]:9")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-noenc", "-subj", "/CN=mx.a.test", "-keyout",
                    folder / "key.pem", "-out", folder / "cert.pem"], check=True, capture_output=True)
    key, certificate = ((folder / name).read_text() for name in ("key.pem", "cert.pem"))
    node_file = f'data_dir: "{folder}/grün"\nhostname: "relay.example.com"\n'
    lists = {"takes_windows_1252": True}
    return [
        Reader("node file", node_file, check_node_file, "", takes_unmarked_utf_16=True),
        Reader("node file in setup", node_file, set_up, "", takes_unmarked_utf_16=True),
        Reader("policy", 'suppressions { address: "grün@a.test" }\n', cli("policy", "diff", "FILE"), "grün@a.test",
               takes_unmarked_utf_16=True),
        Reader("Postfix table", "[smtp.example.net]:587 user:grün\n", import_postfix, "grün"),
        Reader("recipients", "grün@a.test\n",
               then(cli("recipients", "import", "FILE"), cli("recipients", "export")), "grün@a.test", **lists),
        Reader("aliases", "grün@a.test anna@a.test\n",
               then(cli("recipients", "import", "--aliases", "--force", "FILE"),
                    cli("recipients", "export", "--aliases")),
               "grün@a.test", **lists),
        Reader("domains", "a.test\ngrün.test\n",
               then(cli("hosted", "import", "FILE", "--primary", "[127.0.0.1]:9"), cli("hosted", "list")),
               "xn--grn-ioa.test", **lists),
        Reader("a mailing's list", "email,name\nanna@people.test,grün\n",
               functools.partial(send_mailing, part="--list"), "1 recipient", **lists),
        Reader("a mailing's text", "grün\n", functools.partial(send_mailing, part="--text"), "", comment=""),
        Reader("password file", "anna@a.test:{PLAIN}grün-und-lang\n", cli("user", "import", "FILE", "--dry-run"), ""),
        Reader("secret", "grün\n", set_secret, "", comment=""),
        Reader("secrets key", KEY + "\n", cli("secret", "key", "add", "FILE", "--file", "FILE.keys"), ""),
        Reader("DKIM key table", f"grün a.test:s1:{folder}/key.pem\n", cli("dkim", "import", "FILE"), "a.test"),
        Reader("certificate", certificate + key, cli("tls", "import", "FILE", "--name", "mx", "--force"), "mx",
               comment="Bag Attributes: für uns\n"),
        Reader("certificate in cert show", certificate, cli("cert", "show", "FILE"), "mx.a.test", comment="für uns\n"),
    ]


def saved_forms(reader):
    """Name -> the bytes, and whether the reader must accept them."""
    text = reader.text.replace("\n", "\r\n")
    forms = {name: ((text if codec.startswith("utf-8") else "\ufeff" + text).encode(codec), True)
             for name, codec in MARKED.items()}
    forms["UTF-16 without a mark"] = (text.encode("utf-16-le"), reader.takes_unmarked_utf_16)
    if reader.comment:
        forms["Latin-1 in a comment"] = (reader.comment.encode("latin-1") + text.encode(), True)
    if not text.isascii():
        forms["Windows-1252"] = (text.encode("cp1252"), reader.takes_windows_1252)
    return forms


def reads_the_table(node, reader):
    accepted = []
    for number, (name, (content, is_valid)) in enumerate(saved_forms(reader).items()):
        path = node.directory / f"{re.sub('[^a-z]', '', reader.name)}{number}"
        path.write_bytes(content)
        run = reader.read(node, path)
        said = run.stdout + run.stderr
        expect_equal(run.returncode in (0, 4), is_valid, f"whether {name} is accepted: {said}")
        if is_valid:
            expect(reader.shows in said, f"{name}: no {reader.shows} in {said}")
            accepted.append(name)
        else:
            cause = "not a text file|not in PEM" if "mark" in name else r"(:|line )[12]\b.* not valid UTF-8"
            expect(re.search(cause, said), f"{name}: {said}")
    return ", ".join(accepted)


def a_listeners_certificate_in_utf_16_is_named(node):
    certificate, config = node.directory / "wide.pem", node.directory / "tls.textproto"
    config.write_text(f'tls {{ certificate_file: "{certificate}" key_file: "{node.directory}/key.pem" }}\n')
    text = (node.directory / "cert.pem").read_text()
    for content in (text.encode("utf-8-sig"), b"f\xfcr uns\n" + text.encode()):
        certificate.write_bytes(content)
        run = check_node_file(node, config)
        expect_equal(run.returncode, 0, run.stderr)
    certificate.write_text(text, "utf-16")
    run = check_node_file(node, config)
    expect(run.returncode != 0 and "wide.pem` is saved as UTF-16" in run.stderr, run.stderr)


def main():
    counter = cases.from_arguments(__doc__)
    options = harness.NodeOptions(routes={"*": "[127.0.0.1]:9"}, node_extra='secrets_key_file: "secrets.key"\n',
                                  policy_extra='streams { name: "news" kind: TRANSACTIONAL }\n')
    with harness.Node(options) as node:
        node.cli("secret", "key", "create", "--file", str(node.directory / "secrets.key"))
        node.start()
        for reader in readers(node):
            counter.run(reader.name, reads_the_table, node, reader)
        counter.run("a listener's certificate in UTF-16 is named", a_listeners_certificate_in_utf_16_is_named, node)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
