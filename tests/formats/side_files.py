"""What a release stores outside the data directory: a backup file, a bundle and a `sendmail` spool.

They are made in the sample's folder `files`, and used from there by today's programs.
"""

import contextlib
import os
import pathlib
import re
import shutil
import subprocess
from collections.abc import Iterator

import cases
import credentials
import emails
import harness
import sample
import sink as sink_module
import smtp_client
import tools

BACKUP = "backup"
BUNDLE = "node2.bundle"
SPOOL = "outbox"
# What `cluster grow` gives the node that was alone.
OWN_FILES = ("node1.pem", "node1.key", "ca.pem")
# Identity -> envelope sender, recipients.
SPOOLED = {"spooled-1": ("cron@back.test", ("user@one.test",)),
           "spooled-2": ("php@back.test", ("first@two.test", "second@two.test"))}


def make_backup(node: harness.Node, site: credentials.Site) -> None:
    node.cli("backup", str(site.files / BACKUP))


@contextlib.contextmanager
def spooler(site: credentials.Site, port: int) -> Iterator[pathlib.Path]:
    """Runs mail-keeper for a node at `port`, and yields its socket."""
    settings, socket, log = (site.folder / name for name in ("sendmail.conf", "sendmail.sock", "keeper.log"))
    settings.write_text(f'node: "127.0.0.1:{port}"\n')
    command = [harness.find_binary("ops/sendmail/mail-keeper"), "--outbox", str(site.files / SPOOL),
               "--settings", str(settings), "--node-file", str(site.folder / "node.textproto"), "--socket", str(socket)]
    # With a host name the spooler does not look up this machine's.
    (site.folder / "node.textproto").write_text('hostname: "web1.test"\n')
    with open(log, "wb") as output, subprocess.Popen(command, stdout=output, stderr=output) as process:
        try:
            cases.wait_until(lambda: "event=ready" in log.read_text(), emails.SECONDS, log.read_text)
            yield socket
        finally:
            process.kill()


def spooled_content(identity: str) -> bytes:
    sender, recipients = SPOOLED[identity]
    return smtp_client.make_message(identity, sender, recipients[0], 300)


def make_spool(site: credentials.Site) -> None:
    """Mail that was handed in while no node answered."""
    with spooler(site, harness.free_port()) as socket:
        for identity, (sender, recipients) in SPOOLED.items():
            tools.run_client([harness.find_binary("ops/sendmail/sendmail"), "-i", "-f", sender, *recipients],
                             spooled_content(identity), {**os.environ, "HOLDFAST_SENDMAIL_SOCKET": str(socket)})


def deliver_spool(node: harness.Node, site: credentials.Site, sink: sink_module.Sink) -> str:
    spool = site.files / SPOOL
    cases.expect_equal(len(list(spool.glob("*.mail"))), len(SPOOLED), "messages in the spool")
    with spooler(site, node.smtp_port):
        for identity, envelope in SPOOLED.items():
            [record] = emails.arrived(sink, identity)
            cases.expect_equal((record.sender, record.recipients), envelope, f"the envelope of {identity}")
            emails.expect_same(record, spooled_content(identity), hops=2)
        cases.wait_until(lambda: not any(path.is_file() for path in spool.rglob("*")), emails.SECONDS,
                         lambda: f"an empty spool: {list(spool.rglob('*'))}")
    return f"{len(SPOOLED)} messages"


def on_loopback(node_file: str) -> str:
    """`cluster grow` has nodes listen on all addresses."""
    return node_file.replace("0.0.0.0:", "127.0.0.1:")


def make_bundle(node: harness.Node, site: credentials.Site) -> dict[str, str]:
    """A stopped single node grows. Returns Sample.bundle_names."""
    ports = {f"peer{number}": str(harness.free_port()) for number in (1, 2, 3)}
    # Nodes 2 and 3 get no certificate for SMTP from node 1, so they cannot have its submission listener.
    node.config.write_text(node.config.read_text().replace(node.options.listener_extra, ""))
    # Nor can they share its certificate files, or the API's fixed port.
    node.config.write_text(re.sub(r"(?m)^(api|tls) \{.*\n", "", node.config.read_text()))
    grow = ("cluster", "grow", "--config", str(node.config), "--ca", str(site.folder / "ca"), "--out", str(site.folder),
            "--host", "127.0.0.1", "--port", ports["peer1"], "--service", "holdfast-sample",
            "--node", f"2=localhost:{ports['peer2']}", "--node", f"3=localhost:{ports['peer3']}")
    if "--admin-port" in node.cli("cluster", "grow", "--help").stdout:
        grow += ("--admin-port", "0")
    cases.expect(not os.path.exists("/run/systemd/system"),
                 "`cluster grow` would ask systemd to restart the node: make samples in a container")
    node.start()
    asked = node.cli(*grow, check=False)
    cases.expect("Restart holdfastd" in asked.stderr, f"{asked}")
    node.terminate()
    node.config.write_text(on_loopback(node.config.read_text()))
    node.start()
    node.cli(*grow)
    node.kill()
    for path in (site.folder / BUNDLE, *(node.directory / name for name in OWN_FILES)):
        shutil.copy(path, site.files)
    return {"directory": str(node.directory), "smtp": str(node.smtp_port), "http": str(node.http_port),
            "dns": str(site.dns_port), "peer1": ports["peer1"], "peer2": ports["peer2"]}


def relocated(bundle: str, old: dict[str, str], new: dict[str, str]) -> str:
    """The bundle with another directory and other ports."""
    ports = {old[purpose]: new[purpose] for purpose in old}
    bundle = re.sub(r'(?<=:)\d+(?=\\")', lambda port: ports[port.group()], bundle)
    return on_loopback(bundle.replace(old["directory"], new["directory"]))


def join_by_bundle(first: harness.Node, site: credentials.Site, old: sample.Sample) -> None:
    """`setup --bundle` makes a node that the sample's node accepts over TLS, and that can read the secrets."""
    peers = {f"peer{number}": str(harness.free_port()) for number in (1, 2)}
    cases.expect_equal(first.terminate(), 0, "exit code of the stop")
    with open(first.config, "a") as config:
        config.write(f'cluster {{ address: "127.0.0.1:{peers["peer1"]}" tls {{ '
                     f'certificate_file: "{site.files}/node1.pem" key_file: "{site.files}/node1.key" '
                     f'authority_file: "{site.files}/ca.pem" }} }}\n')
    first.start()
    with harness.Node(site.options()) as second:
        second.config.unlink()
        new = {"directory": str(second.directory), "smtp": str(second.smtp_port), "http": str(second.http_port),
               "dns": str(site.dns_port), **peers}
        bundle = site.folder / BUNDLE
        bundle.write_text(relocated((site.files / BUNDLE).read_text(), old.bundle_names, new))
        steps = {step["step"]: step["what"] for step in second.cli_json("setup", "--bundle", str(bundle))["steps"]}
        cases.expect(steps["Settings"].startswith("node 2 has its files") and "Start it with" in steps["Node"],
                     f"{steps}")
        second.spawn()
        # The default of --timeout is too short for an emulated processor.
        first.cli("cluster", "join", "--node", "2", "--address", f"localhost:{peers['peer2']}", "--reason", "a test",
                  "--timeout", "300", timeout=330)
        cases.wait_until(second.ready, harness.READY_SECONDS, second.log_tail)
        secrets = second.cli_json("secret", "list")["secrets"]
        cases.expect_equal([(one["name"], one["problem"]) for one in secrets], [(credentials.SECRET, "")], "secrets")
