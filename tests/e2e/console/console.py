"""The web console in Chromium, on three nodes with sample data behind nginx. run.mjs describes the stories."""

import argparse
import contextlib
import pathlib
import socket
import subprocess
import sys
import tempfile

import cases
import console_stories
import harness
import sample_cluster
import unpacked


def serve(stack, port, command, directory):
    process = stack.enter_context(subprocess.Popen(command, cwd=directory, stdout=subprocess.DEVNULL))
    stack.callback(process.terminate)

    def listens():
        cases.expect(process.poll() is None, f"{command} has ended")
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    cases.wait_until(listens, 60, f"{command} listens")


def start_nginx(stack, folder, nodes, sources):
    """Returns the console's URL. Node 3 serves it for as long as it runs, and then node 1."""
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
          }}
        }}""")
    nginx = unpacked.find("holdfast-unpacked/nginx/usr/sbin/nginx")
    serve(stack, port, [nginx, "-p", folder, "-c", "nginx.conf", "-e", "nginx.log"], folder)
    return f"http://127.0.0.1:{port}/mail/"


def supervise(nodes):
    """Starts the nodes that have exited for a restart."""
    for node in nodes:
        if node.process.poll() == sample_cluster.RESTART_EXIT_CODE:
            node.spawn()
            (node.directory / "pid").write_text(str(node.process.pid))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    console_stories.add_options(parser)
    parser.add_argument("--sources", action="store_true",
                        help="use the console's sources instead of holdfastd's copy; needs `ops/dev console prepare`")
    parser.add_argument("--lose-quorum", action="store_true", help="also run the stories that need two dead nodes")
    parser.add_argument("--screenshot", metavar="FILE", help="only save a picture of the overview")
    options = parser.parse_args()
    with sample_cluster.running() as sample, contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="holdfast-browser-", dir="/tmp")))
        for node in sample.nodes:
            (node.directory / "pid").write_text(str(node.process.pid))
        settings = {
            "url": start_nginx(stack, folder, sample.nodes, options.sources),
            "smtpPassword": sample.password,
            "provider": sample.servers.add_host("smtp.fernway.example", sample.password),
            "nodes": [{"url": f"http://127.0.0.1:{node.http_port}/", "socket": str(node.socket),
                       "smtpPort": node.smtp_port, "pidFile": str(node.directory / "pid")} for node in sample.nodes]}
        return console_stories.run(options, settings, lambda: supervise(sample.nodes))


if __name__ == "__main__":
    sys.exit(main())
