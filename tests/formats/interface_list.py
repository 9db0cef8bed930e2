"""Collects the interfaces of a build, and reads and writes RELEASE-interfaces.txt. interfaces.py has the format."""

import contextlib
import http.client
import itertools
import json
import pathlib
import re
import subprocess
import tempfile

from google.protobuf import descriptor_pb2

import command_tree
import harness
import log_events
import metric_list
import released
import sample

CLI, DAEMON = "ops/cli/holdfast", "node/holdfastd"
# No program lists these paths, so a node is asked for each.
HTTP_PATHS = ("/", "/healthz", "/metrics", "/overview.json", "/readyz", "/readyz/caught-up", "/status.json")
PROVIDER_PATHS = ("/v3/mail/send", *("/v3/{domain}/" + rest for rest in (
    "messages", "messages.mime", "events", "events/{page}", "bounces", "bounces/{address}", "complaints",
    "complaints/{address}", "unsubscribes", "unsubscribes/{address}", "templates", "templates/{name}",
    "templates/{name}/versions", "templates/{name}/versions/{tag}")))
LINK_PATHS = ("/track/open/{token}", "/track/click/{token}")
CHART_SCHEMA = "ops/helm/holdfast/values.schema.json"
# Subject -> the files and the pattern that have its names.
NAMES = {"alerts": ("ops/monitoring/alerts.yml", r"- alert: (\w+)"),
         "container": ("ops/container/holdfast-*", r"\bHOLDFAST_\w+"),
         "problems": ("docs/reference/problems.md", r"^\| `(\w+)`")}
MAIL_EVENTS = "event (mail)"
FIELD = descriptor_pb2.FieldDescriptorProto


def commands(program):
    for command in command_tree.read_program(pathlib.Path(harness.find_binary(program))).spellings():
        items = []
        for position, option in enumerate((*command.words, *command.options), 1):
            names = option.names if option in command.options else [str(position)]
            values = [f"={choice}" for choice in option.choices or [""]] if option.value else [""]
            form = "{}{}" if "Required" in option.notes else "[{}{}]"
            items += [form.format(name, value) for name in names for value in values if "--help" not in names]
            items += [f"${note.split()[-1]}" for note in option.notes if "variable" in note]
            items += [f"{name}:{note.split()[1]}" for name in names for note in option.notes
                      if re.fullmatch(r"Default: \S+", note)]
        yield f"command {' '.join(command.path)}", items


def exit_codes(node):
    """Stops the node."""
    def daemon(config):
        return subprocess.run([harness.find_binary(DAEMON), "--config", str(config), "--check"], capture_output=True,
                              timeout=60, check=False).returncode

    def cli(*arguments):
        return node.cli(*arguments, check=False).returncode

    yield "exit holdfast", [f"done={cli('queue', 'list')}", f"failed={cli('policy', 'show', '--version', '99')}",
                            f"usage={cli('--no-such-flag')}"]
    other = node.directory / "other.textproto"
    other.write_text('postmaster_address: "other@example.com"\n')
    yield "exit holdfast", [f"differs={cli('policy', 'diff', str(other), '--exit-code')}"]
    yield "exit holdfastd", [f"stopped={node.terminate()}", f"valid={daemon(node.config)}",
                             f"invalid={daemon(node.log)}"]
    yield "exit holdfast", [f"unreachable={cli('queue', 'list')}"]


def definitions(package, scope, messages, enums):
    for enum in enums:
        yield f"enum {scope}.{enum.name}", [f"{value.name}={value.number}" for value in enum.value]
    for message in messages:
        items = []
        for field in message.field:
            kind = field.type_name.removeprefix(f".{package}.") or FIELD.Type.Name(field.type)[len("TYPE_"):].lower()
            if field.label == FIELD.LABEL_REPEATED:
                kind += ":repeated"
            elif field.HasField("oneof_index"):
                kind += ":optional" if field.proto3_optional else f":{message.oneof_decl[field.oneof_index].name}"
            items.append(f"{field.name}={field.number}:{kind}")
        yield f"message {scope}.{message.name}", items
        yield from definitions(package, f"{scope}.{message.name}", message.nested_type, message.enum_type)


def protos(root):
    with tempfile.NamedTemporaryFile() as output:
        subprocess.run(["protoc", "--proto_path=.", f"--descriptor_set_out={output.name}",
                        *(f"proto/{path.name}" for path in root.glob("proto/*.proto"))], cwd=root, check=True)
        files = descriptor_pb2.FileDescriptorSet.FromString(output.read()).file
    for file in files:
        yield from definitions(file.package, file.package, file.message_type, file.enum_type)
        for service in file.service:
            yield f"service {file.package}.{service.name}", [
                f"{rpc.name}({'stream:' * rpc.client_streaming}{rpc.input_type})"
                f"{'stream:' * rpc.server_streaming}{rpc.output_type}".replace(f".{file.package}.", "")
                for rpc in service.method]


def json_keys(subject, schema, definitions=None):
    """The keys and choices of a JSON schema, and of those in it. References are followed if there are `definitions`."""
    if definitions and "$ref" in schema:
        yield from json_keys(subject, definitions[schema["$ref"].rpartition("/")[2]], definitions)
    if items := [*schema.get("properties", ()), *(f"={json.dumps(one)}".replace(" ", "+")
                                                  for one in schema.get("enum", ()))]:
        yield subject, items
    for name, inner in schema.get("properties", {}).items():
        yield from json_keys(f"{subject}.{name}", inner, definitions)
    if "items" in schema:
        yield from json_keys(subject, schema["items"], definitions)


def names_in_files(root):
    for subject, (files, pattern) in NAMES.items():
        for path in root.glob(files):
            yield subject, re.findall(pattern, path.read_text(), re.M)
    for path in root.glob(CHART_SCHEMA):
        schema = json.loads(path.read_text())
        yield from json_keys("helm values", schema, schema["definitions"])


def api_routes(port):
    def ask(method, path):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
            connection.request(method, path)
            response = connection.getresponse()
            return response.headers, response.read()

    description = json.loads(ask("GET", "/v1/openapi.json")[1])
    for path in (*description["paths"], *PROVIDER_PATHS, *LINK_PATHS):
        if allowed := ask("OPTIONS", re.sub(r"\{\w+\}", "1", path))[0]["Allow"]:
            yield f"api {path}", allowed.replace(",", " ").split()
    for path, methods in description["paths"].items():
        for method in methods.keys() - {"parameters"}:
            operation = methods[method]
            yield f"api {method.upper()} {path}", [*operation["responses"], *(
                f"?{one['name']}" for one in operation.get("parameters", ()) if one.get("in") == "query")]
    for name, schema in description["components"]["schemas"].items():
        yield f"schema {name}", ()
        yield from json_keys(f"schema {name}", schema)


def metrics(root, node):
    for name, metric in metric_list.read([node.http("/metrics")[1]]).items():
        yield f"metric {name}", [metric.kind, *(f"{{{label}}}" for label in metric.labels)]
    for page in root.glob("docs/metrics.md"):
        for name, labels, kind in re.findall(r"^\| `(\w+)`(.*?) \| (\w+) \|", page.read_text(), re.M):
            yield f"metric {name}", [kind, *(f"{{{label}}}" for label in re.findall(r"\w+", labels))]


def events_of_page(page):
    events, _, shared = page.read_text().partition(f"## {log_events.MAIL_FIELDS_SECTION}")
    for name, fields in re.findall(r"^\| `(\w+)` \|.*?\|(.*?)\|", events, re.M):
        yield f"event {name}", re.findall(r"\w+", fields)
    yield MAIL_EVENTS, re.findall(r"^\| `(\w+)`", shared, re.M)


def pairs(lines):
    """{(subject, item)}. The empty item stands for the subject itself."""
    return {(subject, item) for subject, items in lines for item in ("", *items)}


def collect(root):
    """The interfaces of the sources in `root` and of their programs, which HOLDFAST_BIN names."""
    page, port = root / log_events.PAGE, harness.free_port()
    lines = [*commands(CLI), *commands(DAEMON), *protos(root), *names_in_files(root),
             *events_of_page(page)]
    extra = f'resolver {{ forwarders: "127.0.0.1:{sample.CLOSED_PORT}" }}\n'
    extra += f'api {{ address: "127.0.0.1:{port}" }}\n'
    with harness.Node(harness.NodeOptions(node_extra=extra)) as node:
        node.start()
        lines += api_routes(port)
        lines.append(("http GET", [path for path in HTTP_PATHS if node.http(path)[0] in (200, 503)]))
        lines += [*metrics(root, node), *exit_codes(node)]
    return pairs(lines)


def as_text(interfaces):
    return "".join(f"{subject}:{''.join(f' {item}' for _, item in group if item)}\n"
                   for subject, group in itertools.groupby(sorted(interfaces), lambda pair: pair[0]))


def record_of(release):
    return sample.FOLDER / f"{release}-interfaces.txt"


def read(release):
    lines = (line.split(":", 1) for line in record_of(release).read_text().splitlines())
    return pairs((subject, items.split()) for subject, items in lines)


def make(release):
    """With the programs that HOLDFAST_BIN names."""
    with released.sources(release) as root:
        record_of(release).write_text(as_text(collect(root)))
