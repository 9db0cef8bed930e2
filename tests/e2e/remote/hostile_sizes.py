"""Requests and files that are small enough to be read, and costly to use, on a node and a CLI with little memory.

CI sends the kinds that once ended a node. The last case sends each pattern in each text field of each method, and
prints the most expensive refusals.
"""

import contextlib
import http.client
import json
import os
import queue
import resource
import subprocess
import sys

import grpc
from google.protobuf.descriptor import FieldDescriptor as Field

import admin_protos
import cases
import connect_client
import harness
import tools
from cases import Tier, expect, expect_equal

MEMORY_BYTES_MAX = 512 << 20
SIZE = 16_000_000
UNKNOWN_FIELDS = b"\x78\x00" * (SIZE // 2)
CLIENT_STREAMS = ("RecipientsLoad", "BackupRestore")
PATTERNS = (b"a", b",", b"a\n", b"a ", b"@.", b"[1,", b"{{a}}", b"\x0a\x00", b"\x3a\x00")


def varint(number):
    return bytes([number]) if number < 0x80 else bytes([number & 0x7f | 0x80]) + varint(number >> 7)


def field(number, content):
    return varint(number << 3 | 2) + varint(len(content)) + content


class Node(harness.Node):
    def __init__(self):
        self.api_port = harness.free_port()
        super().__init__(harness.NodeOptions(
            routes={"*": f"[127.0.0.1]:{harness.free_port()}"},
            node_extra=f'secrets_key_file: "secrets.key" api {{ address: "127.0.0.1:{self.api_port}" }}'))
        tools.create_secrets_key(self.directory / "secrets.key")

    def prepare(self):
        self.start()
        self.methods = [method for _, method in admin_protos.generate(self.directory)]
        self.cli("admin", "add", "anna", "--role", "operator", "--no-password")
        token = self.cli("admin", "token", "anna").stdout.strip()
        self.web = connect_client.Client(f"127.0.0.1:{self.http_port}", {"Authorization": f"Bearer {token}"})
        self.channel = grpc.insecure_channel(f"unix:{self.socket}", [("grpc.max_receive_message_length", -1)])

    def call(self, path, request):
        """The status code and its text. One message makes a stream too."""
        try:
            list(self.channel.stream_stream(path)(iter([request]), timeout=120))
        except grpc.RpcError as error:
            return error.code(), error.details()
        return grpc.StatusCode.OK, ""

    def post(self, method, body, content_type):
        with self.web.post(method, body, content_type) as response:
            return response.status, response.read()

    def cpu_seconds(self):
        with open(f"/proc/{self.process.pid}/stat") as stat:
            return sum(map(int, stat.read().rpartition(")")[2].split()[11:13])) / os.sysconf("SC_CLK_TCK")

    def peak_bytes(self):
        """Since the last call."""
        with open(f"/proc/{self.process.pid}/status") as status:
            peak = next(int(line.split()[1]) << 10 for line in status if line.startswith("VmHWM"))
        with open(f"/proc/{self.process.pid}/clear_refs", "w") as clear:
            clear.write("5")
        return peak


def path_of(method):
    return f"/{method.containing_service.full_name}/{method.name}"


def expect_too_many(node, path, request, is_stream=False):
    code, text = node.call(path, request)
    # A stream's handler sees only that the message could not be read.
    expect(code == grpc.StatusCode.INVALID_ARGUMENT and ("fields and list items" in text or is_stream),
           f"{path}: {code} {text}")


def every_method_counts_before_it_parses(node):
    for method in node.methods:
        if method.name == "QueueImport":  # It has its refusals in the response.
            answer, = node.channel.stream_stream(path_of(method))(iter([UNKNOWN_FIELDS[:1_300_000]]))
            expect(b"the request is empty" in answer, answer)
            continue
        expect_too_many(node, path_of(method), UNKNOWN_FIELDS[:1_300_000], method.name in CLIENT_STREAMS)
    entries = b"\x0a\x00" * (SIZE // 2)
    expect_too_many(node, "/holdfast.admin.SuppressionTable/SuppressionAdd", entries)
    for method, body, kind in (("SuppressionTable/SuppressionAdd", entries, "proto"),
                               ("Admin/Status", UNKNOWN_FIELDS, "proto"),
                               ("Admin/Status", b"\x7b" + UNKNOWN_FIELDS + b"\x7c", "proto"),
                               ("SuppressionTable/SuppressionAdd", b'{"entries":[' + b"{}," * (SIZE // 3) + b"{}]}",
                                "json")):
        status, answer = node.post(method, body, f"application/{kind}")
        expect(status == 400 and b"fields and list items" in answer, f"{method}: {status} {answer[:200]}")
    rows = [{"address": f"user{number}@p.example", "owner": "*", "stream": "*bulk", "reason": "complaint", "note": "x",
             "since": "2020-01-01T00:00:00.5Z", "until": "2099-01-01T00:00:00.5Z"} for number in range(10_000)]
    expect_equal(node.web.call("SuppressionTable/SuppressionAdd", entries=rows)[0], 200, "the status at the limit")
    return f"{len(node.methods)} methods"


def open_reflection_streams_do_not_keep_their_requests(node):
    """gRPC parses these itself. The last case sees what they cost."""
    call = node.channel.stream_stream("/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo")
    with contextlib.ExitStack() as streams:
        for _ in range(4):
            requests = queue.Queue()
            requests.put(field(7, b"*") + UNKNOWN_FIELDS)
            responses = call(iter(requests.get, None), timeout=120)
            streams.callback(list, responses)
            streams.callback(requests.put, None)
            expect(b"holdfast.admin.Admin" in next(responses), "the list of services")


def a_wide_row_is_refused(node):
    for content, code, words in ((b"," * 8_000_000, 400, b"longer than 1 MiB"), (b"a\n" * 999_000, 400, b"lines"),
                                 (b"email\na@p.example" + b"," * 1_000_000, 200, b"more than 16384 cells")):
        status, answer = node.post("Mailings/ParseList", field(1, content), "application/proto")
        expect(status == code and words in answer, f"{status} {answer[:200]}")
    code, text = node.call("/holdfast.admin.Explain/ExplainRecipient", field(1, b"[1," * 2_000_000))
    expect("longer than 4096" in text, f"{code} {text[:200]}")


def a_costly_template_is_refused(node):
    node.cli("user", "add", "shop")
    key = node.cli_json("user", "key", "add", "shop", "--scopes", "send")["key"]
    request = {"from": "news@shop.example", "subject": "x", "text": "{{#each @root.a}}" * 3 + "{{/each}}" * 3 + "x",
               "recipients": [{"email": f"user{number}@p.example", "variables": {"a": [0] * 60}}
                              for number in range(1000)]}
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.api_port, timeout=120)) as connection:
        connection.request("POST", "/v1/mailings", json.dumps(request),
                           {"Authorization": f"Bearer {key}", "Content-Type": "application/json"})
        response = connection.getresponse()
        answer = response.read()
    expect(response.status == 400 and b"steps to render" in answer, f"{response.status} {answer[:300]}")


def an_import_names_the_limit_of_recipients(node):
    folder = node.directory / "export/messages"
    folder.mkdir(parents=True)
    (folder / "01J9ABCDEFGHJKMN.eml").write_bytes(b"\r\nx\r\n")
    recipients = [{"address": f"user{number}@p.example"} for number in range(100_000)]
    (folder / "01J9ABCDEFGHJKMN.json").write_text(json.dumps(
        {"format": 1, "queue_id": "01J9ABCDEFGHJKMN", "envelope": {"content_bytes": 5, "recipients": recipients}}))
    said = node.cli("queue", "import", str(folder / "01J9ABCDEFGHJKMN.json"), check=False).stderr
    expect("10,000 recipients" in said, said)


def the_cli_refuses_large_files_with_little_memory(node):
    def run(*arguments):
        done = subprocess.run([harness.find_binary("ops/cli/holdfast"), "--socket", node.socket, *arguments], text=True,
                              capture_output=True, cwd=node.directory, stdin=subprocess.DEVNULL, check=False,
                              preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_DATA, (MEMORY_BYTES_MAX,) * 2))
        expect_equal(done.returncode, 1, f"the exit code of {arguments}: {done.stderr[:300]}")
        return done.stderr
    for name, size in (("huge", (1 << 30) + 1), ("large", 1 << 29)):
        with open(node.directory / name, "wb") as sparse:
            sparse.truncate(size)
    (node.directory / "small").write_text("a@p.example\n")
    (node.directory / "wide").write_text("a@p.example" + "," * 10_000_000)
    send = ("mailing", "send", "--from", "a@shop.example", "--subject", "x")
    for command in (("recipients", "import"), ("hosted", "import"), ("suppression", "import", "--cause", "manual"),
                    (*send, "--text", "small", "--list")):
        for name, words in (("huge", "larger than 1 GiB"), ("large", "out of memory"), ("wide", "")):
            said = run(*command, name)
            expect(words in said and (words or "out of memory" not in said), f"{command} {name}: {said[:300]}")
    for option in ("--text", "--html", "--attach"):
        said = run(*send, "--list", "small", "--html" if option == "--text" else "--text", "small", option, "large")
        expect("larger than 10 MiB" in said, said)


def with_each_text(message, content, depth=0):
    for one in message.fields:
        if one.type in (Field.TYPE_STRING, Field.TYPE_BYTES):
            yield one.name, field(one.number, content)
        elif one.message_type and depth < 3:
            yield from ((f"{one.name}.{name}", field(one.number, inner))
                        for name, inner in with_each_text(one.message_type, content, depth + 1))


def each_pattern_in_each_text_field(node):
    costs = []
    for pattern, size in ((pattern, size) for pattern in PATTERNS for size in (1_000_000, 8_000_000)):
        for method in node.methods:
            for name, request in with_each_text(method.input_type, pattern * (size // len(pattern))):
                before = node.cpu_seconds()
                node.call(path_of(method), request)
                costs.append((round(node.cpu_seconds() - before, 2), node.peak_bytes() >> 20,
                              method.name, name, pattern, size))
    worst = sorted(costs, reverse=True)[:10], sorted(costs, key=lambda cost: -cost[1])[:5]
    print(*worst[0], *worst[1], sep="\n")
    expect(worst[1][0][1] < MEMORY_BYTES_MAX >> 20, "the memory")
    return f"{len(costs)} requests; at most {worst[0][0][0]} s and {worst[1][0][1]} MiB"


def the_node_stayed_within_its_memory(node):
    peak = node.peak_bytes()
    expect(peak < MEMORY_BYTES_MAX, f"{peak >> 20} MiB")
    return f"{peak >> 20} MiB"


def main():
    counter = cases.from_arguments(__doc__)
    with Node() as node:
        node.prepare()
        for case in (every_method_counts_before_it_parses, a_wide_row_is_refused, a_costly_template_is_refused,
                     an_import_names_the_limit_of_recipients, the_cli_refuses_large_files_with_little_memory,
                     open_reflection_streams_do_not_keep_their_requests, the_node_stayed_within_its_memory):
            counter.run(case.__name__.replace("_", " "), case, node)
        counter.run("each pattern in each text field", each_pattern_in_each_text_field, node, tier=Tier.SOAK)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
