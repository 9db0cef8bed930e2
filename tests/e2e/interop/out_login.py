"""Next hops that want a login: Exim, Postfix, and aiosmtpd, which counts who tries.

A wrong password is the operator's fault: while it is wrong mail waits and few logins are tried, and with the right one
all of it leaves.
"""

import asyncio
import contextlib
import pathlib
import tempfile
from collections.abc import Callable, Iterator

import account
import cases
import certs
import cluster
import emails
import exim
import harness
import postfix
import samples
import sasl
import sink as sink_module
import smtp_client
import tools
from cases import expect, expect_equal

USER, PASSWORD = "relay@shop.test", "r1ght pass/w0rd="
MESSAGES = 200


def options(directory: str, port: int, back: int, secret: str = "provider") -> harness.NodeOptions:
    """All mail goes to `port`, by login; senders of the domain back.test are reached through `back`."""
    folder = pathlib.Path(directory)
    if not (folder / "secrets.key").exists():
        tools.create_secrets_key(folder / "secrets.key")
    login = f'login {{ user: "{USER}" password_secret: "{secret}" }}'
    return harness.NodeOptions(
        routes={"back.test": f"[127.0.0.1]:{back}"},
        policy_extra=f'routes {{ destination: "*" next_hop: "[127.0.0.1]:{port}" ehlo_name: "out.shop.test" {login} }}',
        node_extra=f'secrets_key_file: "{folder}/secrets.key"\n',
        environment={"SSL_CERT_FILE": str(folder / "cert.pem")})


def set_password(node: harness.Node, password: str) -> None:
    node.cli("secret", "set", "provider", input_text=password + "\n")


def warnings(node: harness.Node) -> list[str]:
    return node.cli_json("status").get("warnings", [])


@contextlib.contextmanager
def running(node_options: harness.NodeOptions) -> Iterator[harness.Node]:
    with harness.Node(node_options) as node:
        node.start()
        yield node


def load(node: harness.Node, name: str) -> smtp_client.Load:
    sent = smtp_client.Load(node.smtp_port, name, 1, smtp_client.LoadOptions(
        connections=6, messages_max=MESSAGES, small_bytes_max=3000, local_parts=("user",), domains=("one.test",)))
    asyncio.run(sent.run())
    expect_equal(len(sent.acknowledged), MESSAGES, f"accepted (refused: {sent.refused[:2]})")
    return sent


def wrong_then_right(node: harness.Node, arrived: Callable[[], int], back: sink_module.Sink) -> None:
    """`arrived`: how many messages the next hop has taken."""
    set_password(node, "wrong")
    load(node, "login")
    cases.wait_until(lambda: warnings(node), emails.SECONDS, "a warning in `holdfast status`")
    text = " ".join(warnings(node))
    expect("rejected SMTP AUTH" in text and "535" in text and "holdfast secret set provider" in text, text)
    expect_equal(arrived(), 0, "messages taken without a login")
    listed = node.cli("queue", "list", "--limit", "3").stdout
    expect("rejected SMTP AUTH" in listed, f"the list does not say what mail waits for: {listed}")
    set_password(node, PASSWORD)
    cases.wait_until(node.queue_empty, 60, lambda: f"an empty queue: {node.queue()}; {warnings(node)}")
    cases.wait_until(lambda: arrived() == MESSAGES, emails.SECONDS,
                     lambda: f"{arrived()} of {MESSAGES} messages")
    expect_equal([record for record in back.records() if not record.sender], [], "notices")
    expect_equal(warnings(node), [], "warnings")
    expect_equal(node.log_text().count("event=login_refused"), 1, "log lines about the login")
    for place in (node.log_text(), node.http("/metrics")[1], node.cli("audit", check=False).stdout):
        expect(PASSWORD not in place, "the password is readable")


def by_exim(directory: str, back: sink_module.Sink) -> None:
    certificate, key = certs.self_signed(directory)
    with exim.Exim(certificate, key, exim.for_users(USER, PASSWORD)) as next_hop, \
            running(options(directory, next_hop.port, back.port)) as node:
        wrong_then_right(node, lambda: len(next_hop.messages()), back)
        trace = next(iter(next_hop.messages().values())).split(b"\r\nReceived:")[0]
        expect(b"with esmtpsa" in trace and b"out.shop.test" in trace, f"RFC 3848, EHLO name: {trace!r}")


def by_postfix(directory: str, back: sink_module.Sink) -> None:
    certificate, key = certs.self_signed(directory)
    with sink_module.Sink() as behind, sasl.Passwords(USER, PASSWORD) as passwords:
        tls = f"smtpd_tls_security_level = may\nsmtpd_tls_cert_file = {certificate}\nsmtpd_tls_key_file = {key}\n"
        with postfix.Postfix(behind.port, tls + passwords.settings()) as next_hop, \
                running(options(directory, next_hop.port, back.port)) as node:
            wrong_then_right(node, lambda: taken(next_hop), back)
            expect_equal(passwords.logins()["refused"], 1, "refused logins")


def taken(next_hop: postfix.Postfix) -> int:
    return next_hop.log_text().count("sasl_method=PLAIN, sasl_username=")


def by_cluster(directory: str, back: sink_module.Sink) -> str:
    """Three nodes under load, and a password that is wrong for as long as it takes to send all."""
    certificate, key = certs.self_signed(directory)
    context = certs.server_context(certificate, key)
    sink_options = sink_module.SinkOptions(tls=context, accounts={USER: PASSWORD})
    with sink_module.Sink(sink_options) as sink, \
            cluster.Cluster(3, options(directory, sink.port, back.port)) as nodes:
        nodes.start()
        set_password(nodes.nodes[0], "wrong")
        sent = [entry for number, node in enumerate(nodes.nodes) for entry in load(node, f"l{number}").acknowledged]
        cases.wait_until(lambda: sink.logins()["refused"], emails.SECONDS, "a refused login")
        expect_equal(sink.logins()["accepted"], 0, "logins")
        set_password(nodes.nodes[1], PASSWORD)
        cases.wait_until(nodes.queue_empty, 90, lambda: f"an empty queue: {nodes.nodes[0].queue()}")
        result = account.account(sent, *sink.account_parts())
        expect(not result.faults(), "; ".join(result.faults()))
        expect_equal([record for record in back.records() if not record.sender], [], "notices")
        logins = sink.logins()
        expect(logins["refused"] <= 6, f"logins tried in vain: {logins}")
        return f"{len(sent)} messages, {logins['refused']} logins in vain"


def one_provider_for_each_sender(directory: str, back: sink_module.Sink) -> None:
    """Two customers with a login each at one host, one of them with a wrong password; notices go their own way."""
    certificate, key = certs.self_signed(directory)
    context = certs.server_context(certificate, key)
    sink_options = sink_module.SinkOptions(tls=context, accounts={"a": PASSWORD, "b": PASSWORD})
    with sink_module.Sink(sink_options) as sink:
        node_options = options(directory, sink.port, back.port)
        node_options.policy_extra = "\n".join(
            f'routes {{ destination: "*" sender: "@{user}.test" next_hop: "[127.0.0.1]:{sink.port}" '
            f'login {{ user: "{user}" password_secret: "{user}" }} }}' for user in "ab") + (
            f'\nroutes {{ destination: "*" next_hop: "[127.0.0.1]:{back.port}" }}')
        with running(node_options) as node:
            node.cli("secret", "set", "a", input_text=PASSWORD)
            for number in range(30):
                for user in "abc":
                    emails.send(node.smtp_port, [f"{user}{number}@one.test"], samples.HEAD.encode() + b"\r\nx\r\n",
                                sender=f"news@{user}.test")

            def senders(server: sink_module.Sink, user: str) -> int:
                return sum(record.sender == f"news@{user}.test" for record in server.records())
            cases.wait_until(lambda: senders(sink, "a") == 30 and senders(back, "c") == 30, emails.SECONDS,
                             lambda: f"a: {senders(sink, 'a')}, c: {senders(back, 'c')} of 30")
            expect_equal(senders(sink, "b") + senders(back, "b"), 0, "messages without their login")
            expect("secret set b" in " ".join(warnings(node)), f"what to do is not said: {warnings(node)}")
            node.cli("secret", "set", "b", input_text=PASSWORD)
            cases.wait_until(lambda: senders(sink, "b") == 30, 90, lambda: f"b: {senders(sink, 'b')} of 30")
            expect(sink.logins()["accepted"] <= 40, f"connections are not used again: {sink.logins()}")


def run(counter: cases.Cases) -> None:
    for name, function in (("Exim", by_exim), ("Postfix", by_postfix), ("three nodes", by_cluster),
                           ("a login for each sender", one_provider_for_each_sender)):
        reason = {"Exim": exim.available, "Postfix": postfix.available}.get(name, str)()
        if reason:
            counter.fail(f"login: {name}", reason)
            continue
        with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as directory, \
                sink_module.Sink() as back:
            pathlib.Path(directory).chmod(0o755)  # Postfix's own user reads the certificate there.
            counter.run(f"login: {name}", function, directory, back)
