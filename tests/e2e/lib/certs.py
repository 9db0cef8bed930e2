"""Certificates and TLS contexts. The client context verifies nothing."""

import pathlib
import ssl

from tools import run_client


def client_context():
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # The default context would spend its time reading CAs.
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context


def self_signed(directory, name="localhost", address="127.0.0.1", more_names=()):
    """A certificate and its key for tests; returns both paths."""
    certificate, key = pathlib.Path(directory) / "cert.pem", pathlib.Path(directory) / "key.pem"
    names = ",".join(f"DNS:{one}" for one in (name, *more_names))
    run_client(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes",
                "-days", "2", "-subj", f"/CN={name}", "-addext", f"subjectAltName={names},IP:{address}",
                "-keyout", str(key), "-out", str(certificate)])
    key.chmod(0o600)
    return certificate, key


def expired(directory, certificate, key):
    """A copy of a self-signed certificate that ended a day ago; returns its path and the key's."""
    copy = pathlib.Path(directory) / "expired.pem"
    run_client(["openssl", "x509", "-in", str(certificate), "-signkey", str(key), "-days", "-1", "-out", str(copy)])
    return copy, key


def server_context(certificate, key=None):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    return context
