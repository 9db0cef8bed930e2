"""A node that offers STARTTLS and AUTH, and a client that logs in to it."""

import base64
import contextlib
import pathlib
import smtplib

import certs
import harness
import tools
from cases import expect_equal
from certs import client_context

# Blanks, and letters that SASLprep changes: "é" as two characters is the same as one.
PASSWORD = "Grüße aus  café"
NOBODY_IS_TRUSTED = 'trusted_networks: "192.0.2.0/24" postmaster_address: "postmaster@one.test"'


def plain(user, password):
    return base64.b64encode(f"\0{user}\0{password}".encode()).decode()


def secured_options(directory, sink, listener='roles: MX roles: SUBMISSION', policy=NOBODY_IS_TRUSTED):
    certificate, key = certs.self_signed(directory)
    secrets = pathlib.Path(directory) / "secrets.key"
    tools.create_secrets_key(secrets)
    return harness.NodeOptions(
        routes={"*": f"[127.0.0.1]:{sink.port}"}, policy_extra=policy, listener_extra=listener,
        node_extra=f'tls {{ certificate_file: "{certificate}" key_file: "{key}" }}\nsecrets_key_file: "{secrets}"\n')


@contextlib.contextmanager
def session(port, user=None, password=PASSWORD, source="127.0.0.1"):
    with smtplib.SMTP("127.0.0.1", port, local_hostname="client.test", timeout=20,
                      source_address=(source, 0)) as client:
        client.starttls(context=client_context())
        client.ehlo()
        if user:
            expect_equal(client.docmd("AUTH", f"PLAIN {plain(user, password)}")[0], 235, "login")
        yield client
