"""Events a second that a webhook posts to a handler which takes 50 ms for each request.

The messages are delivered first. A webhook of each format then replays their events, and is timed from its first
request to its last answer. A run counts only if each message's acceptance was answered before its delivery was posted.
"""

import argparse
import http.server
import json
import statistics
import sys
import threading
import time

import cases
import harness
import holdfast_bench
from mail_run import Mail, deliver
from relays import Signing, to_sink

HANDLER_SECONDS = 0.05
RUN_SECONDS = 1800


class Application(http.server.ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.handled: dict[tuple[str, str], tuple[float, float]] = {}  # By message and type: begin and end.


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Application

    def do_POST(self) -> None:
        begin = time.monotonic()
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        keys = [(event["message_id"], event["type"]) for event in body.get("data", []) if event["type"] != "missing"]
        if event := body.get("event-data"):
            keys.append((event["message"]["headers"]["message-id"], event["event"]))
        time.sleep(HANDLER_SECONDS)
        span = begin, time.monotonic()
        for key in keys:
            self.server.handled.setdefault(key, span)
        self.send_response_only(204)
        self.end_headers()


def one_run(node: harness.Node, name: str, events: int) -> float:
    with Application() as application:
        threading.Thread(target=application.serve_forever, daemon=True).start()
        handled = application.handled
        node.cli("webhook", "add", name, f"http://127.0.0.1:{application.server_port}/", "--format", name,
                 "--types", "accepted,delivered")
        node.cli("webhook", "replay", name, "--since", "1d")
        cases.wait_until(lambda: len(handled) >= events, RUN_SECONDS, "all events")
        node.cli("webhook", "remove", name)
        application.shutdown()
    for (message, kind), span in handled.items():
        if kind == "delivered":
            accepted = handled[message, "accepted"]
            cases.expect(accepted == span or accepted[1] <= span[0], f"the events of {message} are out of order")
    return events / (max(end for _, end in handled.values()) - min(begin for begin, _ in handled.values()))


def run(options: argparse.Namespace, machine: str) -> int:
    print(f"machine: {machine}", flush=True)
    with holdfast_bench.Sink() as sink, Signing(options.nodes, to_sink(sink.port, 50)) as relay:
        deliver(relay, sink, Mail(options.messages, 1024, 50))
        for name in ("mailgun", "standard"):
            rates = [one_run(relay.nodes[0], name, 2 * options.messages) for _ in range(options.runs)]
            print(f"{name}: {statistics.median(rates):,.0f} events a second (median of {options.runs})", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit("see ops/dev bench webhook --help")
