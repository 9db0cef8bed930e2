"""`apply --dry-run`, `apply` and the admin API agree on odd values in every field of a cluster file's objects.

One node gets each value in a file, and another through the API. Both must refuse the same and store the same.
"""

import base64
import contextlib
import dataclasses
import importlib
import itertools
import json
import pathlib
import random
import re
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from typing import Any

import admin_protos
import cases
import certs
import dns_responder
import grpc
import harness
import tools
from cases import expect, expect_equal
from google.protobuf import json_format

Entry = dict[str, Any]
SECRET = "whsec_" + "S3cr" * 8
NOT_OBJECTS = {"policy", "members", "services", "complete"}  # A node's own reader checks the first three.
NUMBERS = [0, 1, 100, 101, 1023, 1024, 1025, 4097, 100_000, 100_001, 2 << 30, (2 << 30) + 1]
TEXTS = ["", " ", " Padded ", "two words", "tab\tinside it", "two\nlines of it", "nul\0inside it", "emojis \U0001f41f",
         "\u05d0 both directions", "user:token", "NONE", "10/60m", "0/1h", "Mailgun", "listmonk", "Bounced", "digest",
         "Helpdesk", "member", "2999-01-31", "2001-01-31", "2999-02-30", "Bücher.Test.", "*.a.test", "a..test", "[::1]",
         "10.1.0.0/16", "10.1.0.1/16", "*@A.test", "Ops <Ops@A.test>", "a?b@a.test", SECRET,
         *("x" * size for size in (63, 64, 65, 129, 257, 1025, 65537)),
         *(("y" * 59 + ".") * 3 + "z" * size + ".test" for size in (50, 51))]
# The API takes an empty secret for none, or generates one. In a file it is a mistake.
NOT_EMPTY = {"secret", "basic_auth", "authority"}


@dataclasses.dataclass
class Pair:
    by_file: harness.Node
    by_api: harness.Node
    channel: grpc.Channel
    methods: dict[str, Any]
    url: str
    texts: list[str]
    is_reset: bool = False
    numbers: Iterator[int] = dataclasses.field(default_factory=itertools.count)

    def valid(self, kind: str) -> Entry:
        name = f"n{next(self.numbers)}"
        return {"secrets": {"name": name, "value": SECRET}, "users": {"name": name, "password": SECRET},
                "dkim": {"domain": f"{name}.test", "bits": 1024}, "administrators": {"name": name, "role": "viewer"},
                "webhooks": {"name": name, "url": self.url, "secret": SECRET},
                "acme": {"accept_terms": True, "directory": self.url + name}}[kind]

    def line(self, kind: Any, entry: Entry) -> str:
        def written(name: str, value: Any) -> str:
            if kind.message_type.fields_by_name[name].message_type:
                file = self.by_file.directory / f"secret{next(self.numbers)}"
                file.write_text(value)
                return f'{name} {{ file: "{file}" }}'
            return f"{name}: {json.dumps(value, ensure_ascii=False)}"
        return f"{kind.name} {{ {' '.join(itertools.starmap(written, entry.items()))} }}"

    def refused(self, lines: list[str], *options: str) -> set[int]:
        run = self.by_file.cli("apply", "-", "-o", "json", *options, input_text="\n".join(lines), check=False)
        report = json.loads(run.stdout)
        expect(run.returncode in ((1,) if report["problems"] else (0, 4)), run.stderr)
        expect(not report["problems"] or "nothing was changed" in run.stderr, f"refused too late: {run.stderr}")
        return {int(problem.split(":")[1]) - 1 for problem in report["problems"]}

    def call(self, name: str, fields: Entry) -> bool:
        method = self.methods[name]
        try:
            request = json_format.ParseDict(fields, method.input_type._concrete_class())
        except json_format.ParseError as error:
            expect(re.search("expires|role", str(error)), str(error))  # These are not text in the API.
            return False
        try:
            self.channel.unary_unary(f"/{method.containing_service.full_name}/{name}")(request.SerializeToString())
        except grpc.RpcError as error:
            expect(error.code().name in ("INVALID_ARGUMENT", "NOT_FOUND"), f"{name}: {error}")
            return False
        self.is_reset = False
        return True

    def api_accepts(self, kind: str, entry: Entry) -> bool:
        rest = {{"rate_limit": "limit", "shared_names": "names"}.get(name, name): one for name, one in entry.items()}

        def take(*names: str) -> Entry:
            return {name: rest.pop(name) for name in names if name in rest}
        if kind == "users":
            return self.call("UserAdd", {**take("name", "password"), "rights": rest})
        if kind == "webhooks":
            return self.call("WebhookAdd", {**take("name", "secret", "basic_auth"), "settings": rest})
        if kind == "administrators":
            return self.call("AccountAdd", {**rest, "role": rest["role"].upper(), "no_password": True})
        if kind == "dkim":
            both = rest.pop("ed25519", False)
            return self.call("DkimAdd", rest) and (
                not both or self.call("DkimAdd", {**take("domain"), "ed25519": True}))
        rest.update({name: base64.b64encode(one.encode()).decode() for name, one in take("value", "authority").items()})
        if day := rest.pop("expires", ""):
            rest["expires"] = f"{day}T23:59:59Z"
        return self.call("SecretSet" if kind == "secrets" else "AcmeEnable", rest)

    def reset(self) -> None:
        """ACME always has a directory, because the default is a public one."""
        text = f'acme {{ accept_terms: true directory: "{self.url}" }}'
        for node in () if self.is_reset else (self.by_file, self.by_api):
            node.cli("apply", "-", "--prune", "--force", input_text=text)
        self.is_reset = True


def odd_values(pair: Pair, field: Any) -> list[Any]:
    if field.type == field.TYPE_BOOL:
        return [False, True]
    if field.type in (field.TYPE_UINT32, field.TYPE_UINT64):
        return NUMBERS
    if field.label == field.LABEL_REPEATED:
        return [[one] for one in pair.texts] + [["::1"] * 101, ["@a.test"] * 1001, [f"s{n}.test" for n in range(101)]]
    return [one for one in pair.texts if one or not (field.message_type and field.name in NOT_EMPTY)]


def objects_of(node: harness.Node) -> str:
    return re.sub(r"(?ms)^(policy|members|services) \{.*?^\}", "", node.cli("export").stdout)


def compare(pair: Pair, kind: Any, field: str, values: list[Any]) -> None:
    pair.reset()
    entries = [{**pair.valid(kind.name), field: value} for value in values]
    lines = [pair.line(kind, entry) for entry in entries]
    while any(lines) and (refused := pair.refused(lines, "--dry-run")):
        expect_equal(pair.refused(lines), refused, "what the real run refuses")
        lines = ["" if number in refused else line for number, line in enumerate(lines)]
    for entry, line in zip(entries, lines):
        expect_equal(pair.api_accepts(kind.name, entry), bool(line), f"whether the API accepts {entry[field]!r:.80}")
    if not any(lines):
        return
    expect_equal(pair.refused(lines), set(), "what only the real run refuses")
    expect_equal(objects_of(pair.by_file), objects_of(pair.by_api), "the stored objects")
    expect_equal(pair.by_file.cli("apply", "-", "--dry-run", input_text="\n".join(lines)).stdout, "no difference\n",
                 "the second run")


def all_agree(pair: Pair, kind: Any, field: Any) -> None:
    values = odd_values(pair, field)
    size = 32 if kind.label == kind.LABEL_REPEATED else 1  # As many as a file may have.
    for begin in range(0, len(values), size):
        compare(pair, kind, field.name, values[begin:begin + size])


def main() -> int:
    counter = cases.from_arguments(__doc__)
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        methods = {method.name: method for _, method in admin_protos.generate(folder)}
        subprocess.run(["protoc", f"--python_out={folder}", "proto/cluster_file.proto", "proto/config.proto"],
                       cwd=harness.ROOT, check=True)
        importlib.invalidate_caches()
        schema = importlib.import_module("proto.cluster_file_pb2").ClusterFile.DESCRIPTOR
        dns = stack.enter_context(dns_responder.Responder({}))
        closed = stack.enter_context(socket.socket())
        closed.bind(("127.0.0.1", 0))
        server = f"127.0.0.1:{closed.getsockname()[1]}"
        certificate, key = (pathlib.Path(one).read_text().strip() for one in certs.self_signed(folder))
        seeded = random.Random(1)
        texts = [*TEXTS, f"HTTP://{server}", f"https://{server}/a b", f"https://{server}0000", f"https:/{server}",
                 certificate, certificate.replace("MII", "AAA"), f"{certificate}\n{key}",
                 *("".join(seeded.choices("aB3-_.@+/:é ", k=seeded.randint(3, 12))) for _ in range(8))]
        tools.create_secrets_key(folder / "key")
        options = harness.NodeOptions(
            node_extra=f'resolver {{ forwarders: "127.0.0.1:{dns.port}" }} secrets_key_file: "{folder}/key"\n',
            policy_extra='streams { name: "digest" kind: BULK }', environment={"no_proxy": "*"})
        by_file, by_api = (stack.enter_context(harness.Node(options)) for _ in range(2))
        by_file.start()
        by_api.start()
        pair = Pair(by_file, by_api, stack.enter_context(grpc.insecure_channel(f"unix:{by_api.socket}")), methods,
                    f"https://{server}/", texts)
        for kind in schema.fields:
            for field in [] if kind.name in NOT_OBJECTS else kind.message_type.fields:
                counter.run(f"{kind.name}.{field.name}", all_agree, pair, kind, field)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
