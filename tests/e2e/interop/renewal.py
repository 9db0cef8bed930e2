"""A certificate is renewed while clients come and go: nobody is refused, and nobody restarts or signals anything."""

import os
import pathlib
import shutil
import smtplib
import ssl
import tempfile
import threading

import certs
import emails
import harness
import tools
from cases import expect, expect_equal, wait_until
from issuing_ca import IssuingCa

HOOK = harness.ROOT / "ops" / "package" / "certbot-hook"
CLIENTS = 4
RENEWALS = 5


class Clients:
    """Connect, STARTTLS, greet and leave, again and again, and remember what they saw."""

    def __init__(self, port: int) -> None:
        self.sessions = 0
        self.failures: list[str] = []
        self.certificate = b""  # Seen last, by any.
        self._port = port
        self._stop = threading.Event()
        self._threads = [threading.Thread(target=self._run) for _ in range(CLIENTS)]

    def __enter__(self) -> "Clients":
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        for thread in self._threads:
            thread.join()

    def _run(self) -> None:
        context = certs.client_context()
        while not self._stop.is_set():
            try:
                with smtplib.SMTP("127.0.0.1", self._port, local_hostname="client.test", timeout=20) as client:
                    client.starttls(context=context)
                    client.ehlo()
                    assert isinstance(client.sock, ssl.SSLSocket)
                    self.certificate = client.sock.getpeercert(binary_form=True) or b""
                self.sessions += 1
            except (OSError, smtplib.SMTPException) as error:
                self.failures.append(repr(error))


def issue(lineage: pathlib.Path) -> bytes:
    """What certbot leaves there; returns the certificate as clients see it."""
    lineage.mkdir(exist_ok=True)
    certificate, key = certs.self_signed(lineage)
    shutil.copy(certificate, lineage / "fullchain.pem")
    shutil.copy(key, lineage / "privkey.pem")
    return ssl.PEM_cert_to_DER_cert(certificate.read_text())


def run_hook(lineage: pathlib.Path, place: pathlib.Path) -> None:
    tools.run_client(["sh", str(HOOK)], environment={
        **os.environ, "RENEWED_LINEAGE": str(lineage), "HOLDFAST_GROUP": "root", "HOLDFAST_TLS_DIR": str(place)})


def renewed_under_load(node: harness.Node, lineage: pathlib.Path, place: pathlib.Path) -> None:
    with Clients(node.smtp_port) as clients:
        for _ in range(RENEWALS):
            fresh = issue(lineage)
            run_hook(lineage, place)
            wait_until(lambda fresh=fresh: clients.certificate == fresh, emails.SECONDS, "the new certificate is seen")
    expect(not clients.failures, f"{len(clients.failures)} of {clients.sessions} refused: {clients.failures[:3]}")
    expect(clients.sessions >= RENEWALS * CLIENTS, f"only {clients.sessions} sessions")
    print(f"  {clients.sessions} sessions, none refused, over {RENEWALS} renewals", flush=True)


def half_a_pair(node: harness.Node, lineage: pathlib.Path, place: pathlib.Path) -> None:
    """One that does not fit its key is not taken, and the log says so once."""
    before = ssl.PEM_cert_to_DER_cert((place / "fullchain.pem").read_text())
    fresh = issue(lineage)
    shutil.copy(lineage / "fullchain.pem", place / "fullchain.pem")
    with Clients(node.smtp_port) as clients:
        wait_until(lambda: "event=certificate_not_taken" in node.log_text(), emails.SECONDS, "a line in the log")
        seen = clients.sessions
        wait_until(lambda: clients.sessions > seen + CLIENTS, emails.SECONDS, "more sessions")
        expect_equal(clients.certificate == before, True, "the former certificate serves on")
        run_hook(lineage, place)
        wait_until(lambda: clients.certificate == fresh, emails.SECONDS, "the whole pair is taken")
    expect(not clients.failures, f"refused: {clients.failures[:3]}")
    expect_equal(node.log_text().count("event=certificate_not_taken"), 1, "lines in the log")


def warned_of(node: harness.Node) -> None:
    """Its end is two days away."""
    said = node.cli("status").stdout
    expect("warning: the SMTP certificate expires in 1 day" in said, said)
    metrics = node.http("/metrics")[1]
    expect('holdfast_certificate_days_left{use="smtp"} 1.9' in metrics, "no metric")


def run(counter) -> None:
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as name:
        lineage, place = pathlib.Path(name, "live"), pathlib.Path(name, "tls")
        shutil.copytree(IssuingCa(name).issue("localhost", days=(-88, 2))[0].parent, lineage)
        run_hook(lineage, place)
        options = harness.NodeOptions(
            routes={"*": "[127.0.0.1]:1"},
            node_extra=f'tls {{ certificate_file: "{place}/fullchain.pem" key_file: "{place}/key.pem" }}')
        with harness.Node(options) as node:
            node.start()
            counter.run("certificates: before the expiry there are warnings", warned_of, node)
            counter.run("certificates: renewed under load", renewed_under_load, node, lineage, place)
            counter.run("certificates: half a pair is not taken", half_a_pair, node, lineage, place)
