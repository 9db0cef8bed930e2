"""The cluster owns the ports, and `holdfast setup` compares its options with what is in effect."""

import os
import pathlib
import re
import smtplib
import socket
import subprocess
import sys

import cases
import harness
import netns
import statements
from cases import HANG_SECONDS, expect, expect_equal, wait_until
from installed import Machine, Site
from tools import must

CLIENT = f"{netns.HUB}/32"


def says(node: harness.Node, *words: str, code: int = 0, text: str | None = None) -> str:
    run = node.cli(*words, check=False, input_text=text, timeout=300)
    expect_equal(run.returncode, code, f"the exit code of {words}: {run.stdout}{run.stderr}")
    return str(run.stdout + run.stderr)


def expect_in(part: str, text: str) -> None:
    expect(part in text, f"{part!r} is not in: {text}")


def edit(node: harness.Node, old: str, new: str, *options: str, code: int = 0) -> str:
    text = node.cli("export").stdout
    expect_in(old, text)
    return says(node, "apply", "-", *options, code=code, text=text.replace(old, new))


def files(node: Machine) -> dict[pathlib.Path, bytes]:
    return {path: path.read_bytes() for path in node.etc.iterdir() if path.is_file()}


def may_relay(node: Machine, recipient: str = "b@example.org") -> bool:
    with smtplib.SMTP(node.address, 587, "client.test", timeout=HANG_SECONDS) as client:
        try:
            client.sendmail("a@example.com", recipient, b"Subject: x\r\n\r\nx\r\n")
        except (smtplib.SMTPSenderRefused, smtplib.SMTPRecipientsRefused):
            return False
        return True


def an_unreachable_trusted_network_is_named(site: Site) -> None:
    node = site.setup("--next-hop", site.next_hop, *site.tls, "--submission", "--console")
    policy = node.cli("policy", "show").stdout
    edit(node, "policy {", 'policy { trusted_networks: "192.0.2.16/28"')
    expect_in("192.0.2.16/28 can use only port 465 or 587", node.cli("doctor", check=False).stdout)
    expect_in("port 25 is open only on loopback", says(node, "explain", "b@example.org", "--client", "192.0.2.17"))
    says(node, "policy", "apply", "-", text=policy)


def a_single_node_takes_the_file_of_a_cluster(site: Site) -> None:
    text = "".join(f'members {{ hostname: "relay{n}.example.com" peer_address: "10.231.0.{n}" }}\n' for n in (1, 2, 3))
    expect_in("--peer-address 10.231.0.1", says(site.nodes[0], "apply", "-", text=text))


def a_port_moves_without_adoption(site: Site) -> None:
    site.grow("--peer-address", "10.231.0.1")
    expect_equal(site.nodes[0].cli("export").stdout.count("listeners {"), 3, "exported listeners")
    edit(site.nodes[0], "127.0.0.1:25", "0.0.0.0:2525")
    for node in site.nodes:
        expect(not re.search("listeners|console", node.config.read_text()), node.config.read_text())
        expect_equal({"127.0.0.1:25", "0.0.0.0:2525"} & node.listening(), {"0.0.0.0:2525"}, "ports")
    expect_in("no difference", edit(site.nodes[1], "", "", "--dry-run"))


def sendmail_follows_the_port(site: Site) -> None:
    node = site.nodes[1]
    path = node.directory / "sendmail.sock"
    with subprocess.Popen([*node.options.enter, harness.find_binary("ops/sendmail/mail-keeper"), "--outbox",
                           node.directory / "outbox", "--node-file", node.config, "--socket", path]) as spooler:
        try:
            wait_until(lambda: cases.is_listening(path), HANG_SECONDS, "the spooler")
            subprocess.run([harness.find_binary("ops/sendmail/sendmail"), "local@example.org"], input=b"x\n",
                           env={**os.environ, "HOLDFAST_SENDMAIL_SOCKET": str(path)}, check=True)
            wait_until(lambda: any("local@example.org" in one.recipients for one in site.sink.records()),
                       HANG_SECONDS, "the delivery")
        finally:
            spooler.terminate()


def a_new_name_suggests_a_rename(site: Site) -> None:
    for node, code in ((site.nodes[0], 1), (site.nodes[2], 4)):
        expect_in(f'renamed_from: "{node.name}"', edit(node, node.name, "mx.example.com", "--dry-run", code=code))


def a_node_file_that_closes_a_port_is_named(site: Site) -> None:
    first, _, node = site.nodes
    text = node.config.read_text()
    node.config.write_text(text + 'listeners { address: "0.0.0.0:2587" }\n')
    closed = "closes 0.0.0.0:2525"
    expect_in(closed, node.run("holdfastd", "--config", "/etc/holdfast/node.textproto", "--check").stderr)
    wanted = first.cli("export").stdout
    expect_in(f"{node.name}: the node file overrides", says(node, "node", "restart"))
    expect_in(closed, statements.wait_for(first, "port_closed")["text"])
    wait_until(lambda: "2587" in first.cli("export").stdout, HANG_SECONDS, "the node's report", poll=0.3)
    expect_in("keeps 0.0.0.0:2525", says(first, "apply", "-", code=1, text=wanted))
    expect_in(closed, says(node, "setup", "--yes", "--submission", code=1))
    says(node, "setup", "--yes", "--api")
    node.config.write_text(text)
    node.cli("node", "restart")
    expect("0.0.0.0:2525" in node.listening(), "the port is closed")
    statements.wait_gone(first, "port_closed")


def the_copy_never_overrides_the_cluster(site: Site) -> None:
    node = site.nodes[2]
    copy = node.etc / "node.services"
    # The node has just been restarted, and writes the copy a moment after it is ready.
    wait_until(lambda: ":2525" in copy.read_text(), HANG_SECONDS, copy.read_text)
    text = copy.read_text()
    for content, is_wiped in (("}", False), (text.replace(":2525", ":2526"), False), (text, True)):
        node.terminate()
        copy.write_text(content)
        if is_wiped:
            must("find", node.data, "-mindepth", "1", "-delete")
        node.start()
        expect("0.0.0.0:2525" in node.listening(), f"{node.listening()}")
        wait_until(lambda: copy.read_text() == text, HANG_SECONDS, lambda: f"{text}, not {copy.read_text()}")
        site.wait_healthy()


def options_take_effect(site: Site, port: int) -> None:
    for index, node in enumerate(site.nodes[:2]):
        for networks in (f"10.1.0.0/16,{CLIENT}",) * 2 + ("10.1.0.0/16",) * 2:
            says(node, "setup", "--yes", "--trust", networks)
            expect_equal(may_relay(node), CLIENT in networks, f"relaying after --trust {networks}")
        for _ in range(2):
            says(node, "setup", "--yes", "--next-hop", f"127.0.0.1:{port + index + 100}")
            expect_in(f":{port + index + 100}", says(node, "explain", "b@example.org"))
            says(node, "setup", "--yes", "--listen", f"0.0.0.0:{port}")
            expect_equal({one for one in node.listening() if ":25" in one}, {f"0.0.0.0:{port}"}, "the MX port")


def exit_0_means_in_effect(site: Site) -> None:
    options_take_effect(site, 2530)
    edit(site.nodes[0], "root_to_postmaster: true", "root_to_postmaster: true keep_subjects: false")
    options_take_effect(site, 2540)
    expect_in("keep_subjects: false", says(site.nodes[0], "policy", "show"))


def exit_1_changes_nothing(site: Site) -> None:
    policy = (f'postmaster_address: "a@example.org" trusted_networks: "{CLIENT}" '
              f'routes {{ destination: "*" next_hop: "[{netns.HUB}]:{site.sink.port}" }}\n')
    for node in site.nodes[:2]:
        says(node, "policy", "apply", "-", text=policy)
        before = files(node), node.listening(), node.cli("export").stdout
        for options in 2 * ("--trust 10.1.0.0/16 --listen 0.0.0.0:25", "--next-hop 127.0.0.1:9", "--role bulk",
                            "--listen 10.231.0.77:25", "--listen x", "--data /var/other", "--hostname mx.example.com"):
            expect_in("nothing was changed", says(node, "setup", "--yes", *options.split(), code=1))
            expect_equal((files(node), node.listening(), node.cli("export").stdout), before, f"after {options}")


def setup_starts_a_stopped_node_to_change_it(site: Site) -> None:
    node = site.nodes[0]
    node.terminate()
    says(node, "setup", "--yes", "--trust", f"{CLIENT},10.2.0.0/16", "--postmaster", "new@example.org")
    for part in ("10.2.0.0/16", "new@example.org"):
        expect_in(part, says(node, "policy", "show"))


def an_unsupervised_node_stores_a_change() -> None:
    with harness.Node(harness.NodeOptions()) as node:
        node.start()
        port = harness.free_port()
        expect_in("stored for its next start", edit(node, f":{node.smtp_port}", f":{port}", "--adopt"))
        expect_in("stored for its next start", edit(node, f":{port}", f":{port}", "--dry-run"))
        node.terminate()
        node.start()
        socket.create_connection(("127.0.0.1", port), HANG_SECONDS).close()
        expect("next start" not in edit(node, "", "", "--dry-run"), "the change still waits")


def main() -> int:
    netns.require()
    counter = cases.from_arguments(__doc__)
    with Site() as site, counter.story():
        counter.run("an unsupervised node stores a change", an_unsupervised_node_stores_a_change)
        for case in (an_unreachable_trusted_network_is_named, a_single_node_takes_the_file_of_a_cluster,
                     a_port_moves_without_adoption, sendmail_follows_the_port, a_new_name_suggests_a_rename,
                     a_node_file_that_closes_a_port_is_named, the_copy_never_overrides_the_cluster,
                     exit_0_means_in_effect, exit_1_changes_nothing, setup_starts_a_stopped_node_to_change_it):
            counter.run(case.__name__.replace("_", " "), case, site)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
