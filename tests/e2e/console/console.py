"""The web console in Chromium, on three nodes with sample data behind nginx. run.mjs describes the stories."""

import argparse
import contextlib
import json
import pathlib
import shutil
import socket
import subprocess
import sys
import tempfile

import cases
import harness
import npm
import sample_cluster
import unpacked

HERE = pathlib.Path(__file__).absolute().parent


def serve(stack, port, command, directory):
    process = stack.enter_context(subprocess.Popen(command, cwd=directory, stdout=subprocess.DEVNULL))
    stack.callback(process.terminate)

    def listens():
        cases.expect(process.poll() is None, f"{command} has ended")
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    cases.wait_until(listens, 60, f"{command} listens")


def start_empty_node(stack, folder, servers):
    """A node without a policy or a secrets key, which resolves names at the sample's DNS server."""
    resolver = f'resolver {{ forwarders: "127.0.0.1:{servers.dns_port}" trust_anchor_file: "off" }}'
    key = f'secrets_key_file: "{folder}/secrets.key"\n'
    node = stack.enter_context(harness.Node(harness.NodeOptions(policy_file=False, node_extra=key + resolver)))
    node.start()
    return node


def start_nginx(stack, folder, nodes, empty, sources):
    """Returns the console's URL. Node 3 serves it for as long as it runs, and then node 1; `empty` is below it."""
    files = "nodes"
    if sources:
        port = harness.free_port()
        serve(stack, port, ["node", "tools/watch.mjs", f"http://127.0.0.1:{nodes[0].http_port}", str(port)],
              harness.ROOT / "node/http/console")
        files = f"127.0.0.1:{port}"
    port = harness.free_port()
    paths = " ".join(f"{kind}_temp_path temporary;" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (folder / "nginx.conf").write_text(f"""
        daemon off; master_process off; user root; pid nginx.pid; events {{}}
        http {{
          access_log off; {paths}
          upstream nodes {{ server 127.0.0.1:{nodes[2].http_port}; server 127.0.0.1:{nodes[0].http_port} backup; }}
          server {{
            listen 127.0.0.1:{port};
            proxy_set_header Host $http_host;
            proxy_set_header X-Forwarded-For $remote_addr;
            location /mail/ {{ proxy_pass http://{files}/; }}
            location /mail/rpc/ {{ proxy_pass http://nodes/rpc/; }}
            location /mail/empty/ {{ proxy_pass http://{files}/; }}
            location /mail/empty/rpc/ {{ proxy_pass http://127.0.0.1:{empty.http_port}/rpc/; }}
          }}
        }}""")
    nginx = unpacked.find("holdfast-unpacked/nginx/usr/sbin/nginx")
    serve(stack, port, [nginx, "-p", folder, "-c", "nginx.conf", "-e", "nginx.log"], folder)
    return f"http://127.0.0.1:{port}/mail/"


def supervise(nodes, stories):
    """Starts the nodes that exit for a restart, until the stories end. Returns their exit code."""
    started = nodes
    while True:
        for node in started:
            (node.directory / "pid").write_text(str(node.process.pid))
        with contextlib.suppress(subprocess.TimeoutExpired):
            return stories.wait(0.2)
        started = [node for node in nodes if node.process.poll() == sample_cluster.RESTART_EXIT_CODE]
        for node in started:
            node.spawn()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("only", nargs="*", metavar="PART", help='of a case\'s name, which is "FILE: TITLE"')
    parser.add_argument("--sources", action="store_true",
                        help="use the console's sources instead of holdfastd's copy; needs `ops/dev console prepare`")
    parser.add_argument("--lose-quorum", action="store_true", help="also run the stories that need two dead nodes")
    parser.add_argument("--pictures", metavar="FOLDER", help="save a screenshot of each view and each failure")
    parser.add_argument("--screenshot", metavar="FILE", help="only save a picture of the overview")
    parser.add_argument("--patience", metavar="SECONDS", type=int, default=45, help="the limit of each wait")
    options = parser.parse_args()
    chromium = shutil.which("chromium-headless-shell") or sys.exit("there is no chromium: run ops/dev setup test")
    with sample_cluster.running() as sample, contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="holdfast-browser-", dir="/tmp")))
        empty = start_empty_node(stack, folder, sample.servers)
        url = start_nginx(stack, folder, sample.nodes, empty, options.sources)
        settings = vars(options) | {
            "url": url,
            "empty": {"url": f"{url}empty/", "provider": sample.servers.add_host("smtp.provider.example"),
                      "nodes": [{"url": f"http://127.0.0.1:{empty.http_port}/", "socket": str(empty.socket),
                                 "smtpPort": empty.smtp_port}]},
            "chromium": chromium,
            "holdfast": str(harness.find_binary("ops/cli/holdfast")),
            "smtpPassword": sample.password,
            "provider": sample.servers.add_host("smtp.fernway.example", sample.password),
            "nodes": [{"url": f"http://127.0.0.1:{node.http_port}/", "socket": str(node.socket),
                       "smtpPort": node.smtp_port, "pidFile": str(node.directory / "pid")} for node in sample.nodes]}
        with subprocess.Popen(["node", HERE / "run.mjs"], stdin=subprocess.PIPE, text=True,
                              env=npm.environment() | {"HOME": str(folder), "TMPDIR": str(folder)}) as stories:
            with stories.stdin:
                json.dump(settings, stories.stdin)
            return supervise(sample.nodes, stories)


if __name__ == "__main__":
    sys.exit(main())
