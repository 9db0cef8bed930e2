"""The admin API over HTTP: the Connect protocol, the browser protections, and the limits on concurrent calls.

administration.py tries every method with every role.
"""

import base64
import concurrent.futures
import contextlib
import gzip
import http.client
import json
import smtplib
import socket
import subprocess
import sys
import threading

import cases
import connect_client
import harness
import tools
from cases import expect, expect_equal, wait_until

THREADS = 2
URL_ORIGIN = "https://mail.one.test"
FOLLOW = {"follow": True, "since": "2020-01-01T00:00:00Z"}
LARGE_BODY = b"".join(b"%076d\r\n" % line for line in range(70_000))


class Node(harness.Node):
    """Its next hop refuses connections, so mail stays in the queue. That of silent.test is the socket `silent`."""

    def __init__(self, silent):
        self.silent = silent
        self.console_port, self.api_port = harness.free_port(), harness.free_port()
        super().__init__(harness.NodeOptions(
            routes={"*": f"[127.0.0.1]:{harness.free_port()}", "silent.test": f"[127.0.0.1]:{silent.getsockname()[1]}"},
            retry_waits=("5m",),
            node_extra=f'hostname: "relay.test" secrets_key_file: "secrets.key" admin {{ threads_max: {THREADS} }}\n'
                       f'console {{ address: "127.0.0.1:{self.console_port}" url: "{URL_ORIGIN}:443/mail/" }}\n'
                       f'api {{ address: "127.0.0.1:{self.api_port}" }}'))
        tools.create_secrets_key(self.directory / "secrets.key")
        self.address = f"127.0.0.1:{self.http_port}"

    def account(self, name, role):
        self.cli("admin", "add", name, "--role", role, "--no-password")
        token = self.cli("admin", "token", name).stdout.strip()
        return connect_client.Client(self.address, {"Authorization": f"Bearer {token}"})

    def browser(self):
        return connect_client.Client(self.address,
                                     {"Origin": f"http://{self.address}", "Connect-Protocol-Version": "1"})

    def send(self, sender="app@one.test", body=b"Hello\r\n"):
        with smtplib.SMTP("127.0.0.1", self.smtp_port, "client.test", timeout=60) as client:
            client.sendmail(sender, "jane@far.test", b"Subject: Invoice\r\n\r\n" + body)


def expect_refusal(answer, status, says):
    expect(answer[0] == status and says in answer[1]["message"], f"expected {status} with {says!r}, got {answer}")


def raw(client, *arguments, **more):
    with client.post(*arguments, **more) as response:
        return response.status, json.load(response)


def expect_stream_error(client, body, code):
    with client.post("History/Events", body, "application/connect+json") as response:
        expect_equal(response.status, 200, "the status of a stream")
        expect_equal(next(connect_client.read_stream(response))["error"]["code"], code, body)


def a_call_answers_like_the_cli_and_is_audited(node, anna):
    expect_equal(anna.call("Admin/PolicyShow"), (200, node.cli_json("policy", "show")), "the policy")
    with anna.post("Admin/Status", b"", "application/proto") as response:
        expect(response.headers["Content-Type"] == "application/proto" and b"relay.test" in response.read(), "binary")
    renamed = anna.with_headers(holdfast_actor="root")
    expect_equal(renamed.call("Admin/QueueHold", filter={"all": True}, reason="ticket 7")[0], 200, "a hold")
    expect("ticket 7" in node.cli("audit", "list", "--actor", "web:anna").stdout, "the audit log names the account")
    expect_equal(anna.call("Admin/QueueShow", queue_id="0" * 16)[1]["code"], "not_found", "a handler's error")


def errors_have_typed_details(node, anna):
    def refusal(method, **request):
        error = anna.call(method, **request)[1]
        return error["message"], error["details"][0]["debug"]
    message, detail = refusal("ApiKeys/ApiKeyAdd", user="nobody")
    expect_equal(message, "no user `nobody`; see `holdfast user list`", "the wording for the CLI")
    expect_equal((detail["text"], detail["field"], detail["remedy"]["verb"]), ("no user `nobody`", "user", "user list"),
                 "the detail")
    message, detail = refusal("Webhooks/WebhookAdd", name="a", settings={"url": "http://hooks.test/"})
    expect("--allow-http" in message and "--" not in detail["text"], f"{message}, {detail}")
    expect_equal((detail["field"], detail["override_field"]), ("url", "allow_http"), "the fields")
    # With its details, this error would exceed the size of gRPC's trailers.
    said = node.cli("queue", "list", "--destination", "é" * 550, check=False).stderr
    expect("invalid destination" in said, said)


def unknown_fields_change_nothing(node, anna):
    before = node.queue()["messages"]
    expect_refusal(anna.call("Admin/QueueRemove", filter={"all": True, "sendr": "a@b.test"}, reason="x"), 400, "sendr")
    expect_refusal(anna.call("Admin/QueueRemove", filter={"state": 99}, reason="x"), 400, "unknown value 99")
    field_999 = b"\xb8\x3e\x01"
    for body, place in ((field_999, "QueueActionRequest"), (b"\x12\x03" + field_999, "QueueFilter")):
        expect_refusal(raw(anna, "Admin/QueueRemove", body, "application/proto"), 400,
                       f"unknown field 999 in holdfast.admin.{place}")
    expect_equal(node.queue()["messages"], before, "messages")


def an_action_spares_mail_that_arrived_after_its_count(node, anna):
    request = {"filter": {"sender": "late@one.test"}, "reason": "ticket 8"}
    node.send("late@one.test")
    counted = anna.call("Admin/QueueHold", **request, dry_run=True)[1]
    node.send("late@one.test")
    held = anna.call("Admin/QueueHold", **request, as_of=counted["as_of"])[1]
    expect_equal((held["messages_touched"], held["queue_ids"]), ("1", counted["queue_ids"]), "held")

    def listed(*options):
        return len(node.cli_json("queue", "list", "--sender", "late@one.test", *options)["messages"])
    expect_equal((listed("--newer-than", "1h"), listed("--quarantined")), (2, 0), "listed")
    wait_until(lambda: listed("--newer-than", "1s") == 0, 30, "both are older", poll=0.5)


def bad_requests_name_their_cause(node, anna):
    for arguments, status, says in (
            (("Admin/Status", None, None, "GET"), 405, "only POST"),
            (("Admin/Status", None, None, "OPTIONS"), 405, "only POST"),
            (("Admin/Nothing", "{}"), 404, "no such method"),
            (("Admin.Status", "{}"), 404, "no such method"),
            (("Admin/Status", "{}", "text/plain"), 415, "application/json"),
            (("History/Events", "{}"), 415, "application/connect+json"),
            (("Admin/Status", "{"), 400, "StatusRequest"),
            (("Admin/Status", b'{"\xff": 1}'), 400, "StatusRequest"),
            (("Admin/Status", "[" * 100_000), 400, "StatusRequest"),
            (("Admin/Status", b"\xff", "application/proto"), 400, "StatusRequest")):
        expect_refusal(raw(anna, *arguments), status, says)
    expect_refusal(anna.with_headers(Connect_Timeout_Ms="soon").call("Admin/Status"), 400, "Connect-Timeout-Ms")
    expect_equal(anna.with_headers(Connect_Timeout_Ms="9" * 10).call("Admin/Status")[0], 200, "the longest timeout")
    for body in (b"", b"{}", connect_client.envelope(b"{}") * 2):
        expect_stream_error(anna, body, "invalid_argument")
    api = connect_client.Client(f"127.0.0.1:{node.api_port}", anna.headers)
    expect_equal(api.call("Admin/Status")[0], 404, "the port of the sending API")


def a_refusal_does_not_wait_for_the_body(node, anna):
    for client, method, size, status in ((node.browser(), "Admin/Status", 1 << 20, 401),
                                         (node.browser(), "Sessions/SessionLogin", 1 << 20, 429),
                                         (anna, "Admin/Status", 17 << 20, 429)):
        expect_equal(raw(client.with_headers(Content_Length=str(size)), method, None)[0], status, method)
    expect_stream_error(anna.with_headers(Content_Length=str(17 << 20)), None, "resource_exhausted")


def compression_is_unimplemented(_node, anna):
    body = gzip.compress(b"{}")
    expect_refusal(raw(anna.with_headers(Content_Encoding="gzip"), "Admin/Status", body), 501, "identity")
    expect_stream_error(anna.with_headers(Connect_Content_Encoding="gzip"),
                        b"\1" + connect_client.envelope(body)[1:], "unimplemented")
    expect_equal(anna.with_headers(Content_Encoding="Identity").call("Admin/Status")[0], 200, "no compression")


def a_cookie_works_only_from_the_consoles_pages(node, anna):
    login = {"link_token": node.cli_json("console", "--local")["link"]["token"]}
    other_port = f"http://127.0.0.1:{node.api_port}"
    expect_refusal(node.browser().with_headers(Origin=other_port).call("Sessions/SessionLogin", **login), 403, "origin")
    with node.browser().post("Sessions/SessionLogin", json.dumps(login)) as response:
        expect(not any(name.startswith("Access-Control") for name in response.headers), "CORS")
        cookie = "; ".join(one.split(";")[0] for one in response.headers.get_all("Set-Cookie"))
    browser = node.browser().with_headers(Cookie=cookie)
    for host in (node.address, "localhost:1", "relay.test", "[::1]:7080"):
        expect_equal(browser.with_headers(Host=host, Origin=f"http://{host}").call("Admin/Status")[0], 200, host)
    for host in (node.address, "mail.one.test"):
        proxied = browser.with_headers(Host=host, Origin=URL_ORIGIN)
        expect_equal(proxied.call("Sessions/SessionShow")[0], 200, f"from console.url to {host}")
    for headers in ({"Origin": None}, {"Origin": "null"}, {"Origin": other_port}, {"Origin": f"{URL_ORIGIN}.two.test"},
                    {"Connect_Protocol_Version": None}, {"Host": "mail.one.test", "Origin": "http://mail.one.test"}):
        expect_equal(browser.with_headers(**headers).call("Admin/Status")[0], 403, headers)
    expect_equal(browser.with_headers(Origin=None, Authorization="Bearer x").call("Admin/Status")[0], 401,
                 "a cookie beside a wrong token")
    for client in (browser, anna):
        expect_refusal(client.with_headers(Host="two.test", Origin="http://two.test").call("Admin/Status"), 403,
                       "console.url")


def a_help_desk_lifts_one_suppression_at_a_time(node, _anna):
    desk = node.account("desk", "helpdesk")
    add, remove, one = "SuppressionTable/SuppressionAdd", "SuppressionTable/SuppressionRemove", {"address": "a@b.test"}
    expect_equal(desk.call(add, entries=[one])[1]["added"], "1", "added")
    expect_refusal(desk.call(add, entries=[one], source="x", continued=True), 403, "role operator")
    expect_refusal(desk.call(remove, selection={"domain": "b.test", "reason": "manual"}), 403, "role operator")
    expect_refusal(desk.call(remove, selection=one, forget=True), 403, "role operator")
    expect_equal(desk.call(remove, selection=one, reason="asked")[1]["rows"], "1", "removed")


def a_large_message_is_streamed_in_both_http_versions(node, anna):
    node.send("large@one.test", LARGE_BODY)
    entry, = anna.call("Admin/QueueList", filter={"sender": "large@one.test"})[1]["messages"]
    body = connect_client.envelope(json.dumps({"queue_id": entry["queue_id"], "body": True}).encode())
    with socket.create_connection(("127.0.0.1", node.console_port), 60) as connection:
        for version in ("1.1", "1.0"):
            connection.sendall(f"POST /rpc/holdfast.admin.Looks/QueueCat HTTP/{version}\r\nHost: localhost\r\n"
                               f"Authorization: {anna.headers['Authorization']}\r\nContent-Length: {len(body)}\r\n"
                               "Content-Type: application/connect+json\r\n\r\n".encode() + body)
            response = http.client.HTTPResponse(connection)
            response.begin()
            *parts, end = connect_client.read_stream(response)
            expect_equal((end, response.chunked), ({}, version == "1.1"), "the end and the framing")
            expect(b"".join(base64.b64decode(part["content"]) for part in parts).endswith(LARGE_BODY), "the content")


def a_stream_ends_with_its_deadline_or_its_account(node, anna):
    with anna.with_headers(Connect_Timeout_Ms="2000").stream("History/Events", **FOLLOW) as events:
        expect_equal(list(events)[-1]["error"]["code"], "deadline_exceeded", "the end")
    with node.account("guest", "viewer").stream("History/Events", **FOLLOW) as events:
        expect("error" not in next(events), "an event")
        expect_equal(anna.call("Accounts/AccountRemove", name="guest")[0], 200, "the removal")
        expect_equal(list(events)[-1]["error"]["code"], "unauthenticated", "the end")


def open_stream(stack, client):
    """Waits for a free place: the node notices a closed stream only after a moment."""
    def opened():
        events = stack.enter_context(client.stream("History/Events", **FOLLOW))
        return "error" not in next(events) and events
    return wait_until(opened, 30, "a stream is accepted", poll=0.2)


def streams_cannot_take_all_threads(node, anna):
    follow = ("events", "--follow", "--since", "1h")
    with contextlib.ExitStack() as stack:
        for _ in range(4 * THREADS):
            process = stack.enter_context(subprocess.Popen(
                [harness.find_binary(node.client), "--socket", node.socket, *follow], stdout=subprocess.PIPE))
            stack.callback(process.kill)
            expect(process.stdout.readline(), "an event")
        for _ in range(THREADS):
            open_stream(stack, anna)
        refused = node.cli(*follow, check=False)
        expect(refused.returncode == 1 and f"admin.threads_max ({THREADS})" in refused.stderr, refused.stderr)
        with anna.stream("History/Events", **FOLLOW) as events:
            expect("admin.threads_max" in next(events)["error"]["message"], "the refusal over HTTP")
        node.cli("status")
        node.cli("queue", "retry", "--all")
        expect_equal(anna.call("Admin/Status")[0], 200, "a call over HTTP")
    wait_until(lambda: node.cli("events", "--since", "1h", check=False).returncode == 0, 30, "a free place", poll=0.5)
    with contextlib.ExitStack() as stack:
        for _ in range(THREADS):
            open_stream(stack, anna)


def an_overdue_call_is_refused_while_all_threads_are_busy(node, anna):
    node.silent.settimeout(60)
    with concurrent.futures.ThreadPoolExecutor(THREADS) as pool, contextlib.ExitStack() as connections:
        busy = [pool.submit(anna.call, "Routes/RouteTest", destination="silent.test") for _ in range(THREADS)]
        probes = [connections.enter_context(node.silent.accept()[0]) for _ in busy]
        hurried = anna.with_headers(Connect_Timeout_Ms="300")
        expect_refusal(hurried.call("Admin/QueueHold", filter={"all": True}, reason="overdue"), 429, "threads_max")
        for probe in probes:
            probe.sendall(b"554 Go away\r\n")
            probe.close()
        for call in busy:
            expect("Go away" in str(call.result()), f"the refusal came only after {call.result()}")
    expect_equal(anna.call("Admin/Status")[0], 200, "the next call")
    expect("overdue" not in node.cli("audit", "list").stdout, "the refused call was run")


def status_and_mail_work_while_30_clients_search(node, anna):
    started, done = threading.Barrier(31), threading.Event()

    def search():
        started.wait()
        statuses = []
        while not (statuses and done.is_set()):
            statuses.append(anna.call("History/Trace", text="nowhere")[0])
        return statuses

    with concurrent.futures.ThreadPoolExecutor(30) as pool:
        clients = [pool.submit(search) for _ in range(30)]
        try:
            started.wait()
            node.cli("status")
            node.cli("trace", "--to", "jane@far.test")
            node.send()
            expect_equal((anna.call("Admin/Status")[0], node.http("/readyz")[0]), (200, 200), "status and probe")
        finally:
            done.set()
    statuses = [status for client in clients for status in client.result()]
    expect_equal(set(statuses), {200}, "the searches")
    return f"{len(statuses)} searches"


def an_open_stream_does_not_prevent_a_stop(node, anna):
    with contextlib.ExitStack() as stack:
        open_stream(stack, anna)
        expect_equal(node.terminate(), 0, "the exit code")


def main():
    counter = cases.from_arguments(__doc__)
    with socket.create_server(("127.0.0.1", 0)) as silent, Node(silent) as node:
        node.start()
        node.send()
        anna = node.account("anna", "operator")
        for case in (a_call_answers_like_the_cli_and_is_audited, unknown_fields_change_nothing,
                     an_action_spares_mail_that_arrived_after_its_count, errors_have_typed_details,
                     bad_requests_name_their_cause, a_refusal_does_not_wait_for_the_body, compression_is_unimplemented,
                     a_cookie_works_only_from_the_consoles_pages, a_help_desk_lifts_one_suppression_at_a_time,
                     a_large_message_is_streamed_in_both_http_versions, a_stream_ends_with_its_deadline_or_its_account,
                     streams_cannot_take_all_threads, status_and_mail_work_while_30_clients_search,
                     an_overdue_call_is_refused_while_all_threads_are_busy, an_open_stream_does_not_prevent_a_stop):
            counter.run(case.__name__.replace("_", " "), case, node, anna)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
