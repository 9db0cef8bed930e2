"""The web console in Chromium, on the installed nodes of sample_site.py behind nginx. run.mjs describes the stories."""

import argparse
import pathlib
import subprocess
import sys

import cases
import console_stories
import harness
import installed
import netns
import sample_cluster
import sample_site
import unpacked
from tools import must

LOCAL = "127.0.0.1:7080"  # The default http_address.
CONSOLE_PORT = 7443


def serve(site: installed.Site, port: int, command: list[str], directory: pathlib.Path,
          enter: tuple[str, ...] = ()) -> None:
    process = site.enter_context(subprocess.Popen([*enter, *command], cwd=directory, stdout=subprocess.DEVNULL))
    site.callback(process.terminate)

    def listens() -> bool:
        cases.expect(process.poll() is None, f"{command} has ended")
        return bool(must(*enter, "ss", "-Hltn", f"sport = :{port}"))

    cases.wait_until(listens, 60, f"{command} listens")


def start_nginx(site: installed.Site, port: int, servers: str, enter: tuple[str, ...] = ()) -> None:
    folder = site.home / f"nginx-{port}"
    folder.mkdir()
    paths = " ".join(f"{kind}_temp_path temporary;" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (folder / "nginx.conf").write_text(f"""
        daemon off; master_process off; user root; pid nginx.pid; events {{}}
        http {{ access_log off; {paths} proxy_http_version 1.1; proxy_set_header Host $http_host; {servers} }}""")
    nginx = str(unpacked.find("holdfast-unpacked/nginx/usr/sbin/nginx"))
    serve(site, port, [nginx, "-p", str(folder), "-c", "nginx.conf", "-e", "nginx.log"], folder, enter)


def start_tunnel(site: installed.Site) -> str:
    """Makes node 1's http_address reachable here, as `ssh -L` does. Returns its URL."""
    node, port = site.nodes[0], harness.free_port()
    forward = "server {{ listen {}; location / {{ proxy_pass http://{}; }} }}".format
    start_nginx(site, port, forward(f"{node.address}:{port}", LOCAL), node.options.enter)
    start_nginx(site, node.http_port, forward(LOCAL, f"{node.address}:{port}"))
    return f"http://{LOCAL}/"


def start_proxy(site: installed.Site, pem: str, sources: bool) -> str:
    """Returns the console's URL. Node 3 serves it for as long as it runs, and then node 1."""
    files = "https://nodes/"
    if sources:
        port = harness.free_port()
        serve(site, port, ["node", "tools/watch.mjs", f"http://{LOCAL}", str(port)], harness.ROOT / "node/http/console")
        files = f"http://127.0.0.1:{port}/"
    first, _, third = site.nodes
    port = harness.free_port()
    start_nginx(site, port, f"""
        proxy_set_header X-Forwarded-For $remote_addr;
        upstream nodes {{ server {third.address}:{CONSOLE_PORT}; server {first.address}:{CONSOLE_PORT} backup; }}
        server {{
          listen 127.0.0.1:{port} ssl; ssl_certificate {pem}; ssl_certificate_key {pem};
          location /mail/ {{ proxy_pass {files}; }}
          location /mail/rpc/ {{ proxy_pass https://nodes/rpc/; }}
        }}""")
    return f"https://127.0.0.1:{port}/mail/"


def write_pids(nodes: list[installed.Machine]) -> None:
    for node in nodes:
        with open(node.directory / "pid", "r+", encoding="ascii") as file:  # In place, so that it is never empty.
            file.write(f"{node.process.pid:10}")


def run_stories(options: argparse.Namespace) -> int:
    netns.require()
    with sample_site.Site() as site:
        sample = sample_site.Sample(site)
        for node in site.nodes:
            (node.directory / "pid").touch()
        code = console_stories.run(options, {
            "tunnelUrl": start_tunnel(site), "url": start_proxy(site, sample.pem, options.sources),
            "domain": sample_site.SHOP, "authority": sample.pem,
            "ownAddress": netns.HUB, "untrustedAddresses": sample_site.UNTRUSTED_ADDRESSES,
            "smtpPassword": sample.password,
            "provider": sample.servers.add_host("smtp.fernway.example", sample.password),
            "nodes": [{"url": f"https://{node.name}:{CONSOLE_PORT}/", "socket": str(node.socket), "host": node.address,
                       "smtpPort": node.smtp_port, "pidFile": str(node.directory / "pid")} for node in site.nodes],
        }, lambda: write_pids(site.nodes))
    return code


def save_screenshot(options: argparse.Namespace) -> int:
    with sample_cluster.running() as sample:
        return console_stories.run(options, {"url": f"http://127.0.0.1:{sample.nodes[2].http_port}/",
                                             "nodes": [{"socket": str(node.socket)} for node in sample.nodes]})


def main() -> int:
    parser = cases.make_parser(__doc__)
    console_stories.add_options(parser)
    parser.add_argument("--sources", action="store_true",
                        help="use the console's sources instead of holdfastd's copy; needs `ops/dev console prepare`")
    parser.add_argument("--lose-quorum", action="store_true", help="also run the stories that need two dead nodes")
    parser.add_argument("--screenshot", metavar="FILE", help="only save a picture of the demo's overview")
    options = parser.parse_args()
    return save_screenshot(options) if options.screenshot else run_stories(options)


if __name__ == "__main__":
    sys.exit(main())
