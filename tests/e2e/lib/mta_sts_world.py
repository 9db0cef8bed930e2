"""What destinations with an MTA-STS policy have around a cluster: DNS, a web server for policies, MX hosts with good
and bad certificates. Nodes live in a network of their own behind it, for what is on their interfaces is themselves.
"""

import contextlib
import dataclasses
import pathlib
import subprocess
from collections.abc import Iterator

import certs
import dns_responder
import harness
import netns
import sink as sink_module
import unpacked
from dns_responder import Answer

DNS, WEB = "192.0.2.53", "192.0.2.80"
NEW_KEY = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes")
POLICY = "version: STSv1\nmode: {mode}\nmax_age: 864000\nmx: {mx}\n"
# MX host -> its address.
HOSTS = {"good.mail.example": "192.0.2.25", "ended.mail.example": "192.0.2.26", "plain.mail.example": "192.0.2.27"}


class Authority:
    """Issues certificates that the nodes trust."""

    def __init__(self, directory: pathlib.Path) -> None:
        self._directory = directory
        self.file = directory / "authority.pem"
        self._openssl("req", "-x509", *NEW_KEY, "-days", "2", "-subj", "/CN=Test Authority", "-keyout", "authority.key",
                      "-out", "authority.pem")

    def _openssl(self, *arguments: str) -> None:
        subprocess.run(["openssl", *arguments], cwd=self._directory, check=True, capture_output=True)

    def issue(self, name: str, ended: bool = False) -> pathlib.Path:
        """The certificate and its key in one file. One that has ended did so yesterday."""
        (self._directory / "names").write_text(f"subjectAltName=DNS:{name}")
        self._openssl("req", *NEW_KEY, "-subj", f"/CN={name}", "-keyout", "key", "-out", "request")
        self._openssl("x509", "-req", "-in", "request", "-CA", "authority.pem", "-CAkey", "authority.key",
                      "-CAcreateserial", "-days", "-1" if ended else "1", "-extfile", "names", "-out", "certificate")
        both = self._directory / f"{name}.pem"
        both.write_text((self._directory / "certificate").read_text() + (self._directory / "key").read_text())
        return both


class WebServer:
    """nginx with the policy of each domain."""

    def __init__(self, directory: pathlib.Path) -> None:
        self._directory = directory
        self._servers = ""
        self._process: subprocess.Popen[bytes] | None = None

    def add(self, domain: str, certificate: pathlib.Path, text: str, more: str) -> None:
        """`more`: what its location says, the text's type at least."""
        (self._directory / domain).write_text(text)
        self._servers += (f"server {{ listen {WEB}:443 ssl; server_name mta-sts.{domain};\n"
                          f"ssl_certificate {certificate}; ssl_certificate_key {certificate};\n"
                          f"location = /.well-known/mta-sts.txt {{ {more} "
                          f"alias {self._directory / domain}; }} }}\n")

    def change(self, domain: str, text: str) -> None:
        (self._directory / domain).write_text(text)

    def start(self) -> None:
        configuration = self._directory / "nginx.conf"
        paths = " ".join(f"{kind}_temp_path {self._directory}/temporary;"
                         for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        configuration.write_text(f"daemon off; master_process off; pid {self._directory}/nginx.pid;\n"
                                 f"events {{}}\nhttp {{ access_log off; {paths}\n{self._servers}}}\n")
        program = unpacked.find("holdfast-unpacked/nginx/usr/sbin/nginx")
        self._process = subprocess.Popen([str(program), "-p", str(self._directory), "-c", str(configuration), "-e",
                                          str(self._directory / "nginx.log")], stdin=subprocess.DEVNULL)

    def stop(self) -> None:
        if self._process is not None:
            self._process.terminate()
            self._process.wait()
            self._process = None


class Zone(dict[str, Answer]):
    """What the nodes' resolver says."""

    def set(self, name: str, kind: int, *values: str) -> None:
        self[name] = Answer(tuple((kind, value) for value in values))

    def add_domain(self, domain: str, mx_hosts: tuple[str, ...], policy_id: str) -> None:
        self.set(domain, dns_responder.MX, *(f"{10 * (place + 1)} {host}" for place, host in enumerate(mx_hosts)))
        if policy_id:
            self.set(f"_mta-sts.{domain}", dns_responder.TXT, f"v=STSv1; id={policy_id};")
            self.set(f"mta-sts.{domain}", dns_responder.A, WEB)


@dataclasses.dataclass
class World:
    authority: Authority
    web: WebServer
    zone: Zone
    sinks: dict[str, sink_module.Sink]  # By MX host.
    links: netns.Links
    options: harness.NodeOptions
    directory: pathlib.Path

    def add(self, domain: str, mx_hosts: tuple[str, ...], text: str, more: str = "default_type text/plain;",
            ended: bool = False) -> None:
        """Before the web server starts."""
        self.zone.add_domain(domain, mx_hosts, "1")
        self.web.add(domain, self.authority.issue(f"mta-sts.{domain}", ended), text, more)

    def got(self, host: str, recipient: str) -> list[sink_module.Record]:
        return [record for record in self.sinks[host].records() if recipient in record.recipients]


def _run(*command: str) -> None:
    subprocess.run(command, check=True)


@contextlib.contextmanager
def world(directory: pathlib.Path) -> Iterator[World]:
    """Inside netns.enter()."""
    with contextlib.ExitStack() as stack:
        links = stack.enter_context(netns.Links())
        for address in (DNS, WEB, *HOSTS.values()):
            _run("ip", "addr", "add", f"{address}/32", "dev", "lo")
        node = links.host(1)
        _run(*node.enter, "ip", "route", "add", "default", "via", netns.HUB)
        zone = Zone()
        for host, address in HOSTS.items():
            zone.set(host, dns_responder.A, address)
        stack.enter_context(dns_responder.Responder(zone, DNS, 53, ttl=1))
        authority = Authority(directory)
        sinks = {}
        for host, address in HOSTS.items():
            tls = None
            if not host.startswith("plain"):
                tls = certs.server_context(authority.issue(host, ended=host.startswith("ended")))
            options = sink_module.SinkOptions(address=address, tls=tls)
            sinks[host] = stack.enter_context(sink_module.Sink(options, port=25))
        web = WebServer(directory)
        stack.callback(web.stop)
        yield World(authority, web, zone, sinks, links, harness.NodeOptions(
            address=node.address, enter=node.enter, environment={"SSL_CERT_FILE": str(authority.file)},
            node_extra=f'resolver {{ forwarders: "{DNS}:53" }}\n',
            policy_extra='postmaster_address: "ops@node1.test"\ntrusted_networks: "10.231.0.0/24"\n'), directory)
