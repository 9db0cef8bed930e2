"""The checks of `cluster grow`, and a cluster's services, names and addresses with `holdfast apply`."""

import contextlib
import json
import pathlib
import shlex
import sys
from collections.abc import Iterator

import cases
import netns
from cases import expect, expect_equal, wait_until
from dns_responder import TXT, Answer
from fleet import host
from ssh_machines import Site, write_script
from tools import must

NODE_FILE = f"""
hostname: "{host(1)}" data_dir: "/var/lib/holdfast" user: "holdfast" listeners {{ address: "127.0.0.1:2501" }}
storage {{ disk_reserve_bytes: 16777216 }}
overload {{ event_loop_lag_max: "0s" sync_latency_max: "0s" cpu_wait_percent_max: 0 }}
"""
# The address disappears between the node's check and its start.
FAILING_START = """#!/bin/sh
[ ! -e /var/lib/holdfast/member.trial ] || ip address del 10.232.0.1/32 dev lo
exec {} "$@"
"""
HOSTS = pathlib.Path("/etc/hosts")  # Site gives this process its own.
SECONDS = 120


def over_ssh(site: Site) -> str:
    return f"--ssh --package {shlex.quote(str(site.package))}"


def grow(site: Site, attributes: str) -> str:
    return f"holdfast cluster grow --new-node {host(2)} --new-node {host(3)},{attributes} {over_ssh(site)}"


def nodes(site: Site) -> dict[str, dict]:
    return {one["node_id"]: one for one in json.loads(site.run("holdfast cluster status -o json"))["nodes"]}


def listening(site: Site, port: int) -> list[int]:
    return [one for one in (1, 2, 3) if must(*site.links.host(one).enter, "ss", "-Hlt", f"sport = {port}")]


def apply(site: Site, text: str, options: str = "", code: int = 0, says: str = "") -> None:
    (site.home / "file").write_text(text)
    site.run(f"holdfast apply file {options}", code=code, says=says)


@contextlib.contextmanager
def blocked(site: Site, number: int, packets: str) -> Iterator[None]:
    rule = [*site.links.host(number).enter, "ip", "rule"]
    must(*rule, "add", *packets.split(), "prohibit")
    yield
    must(*rule, "del", *packets.split(), "prohibit")


def a_single_node_moves_its_port(site: Site) -> None:
    for number in (1, 2, 3):
        site.boot(number)
    (site.folders[1] / "etc/node.textproto").write_text(NODE_FILE)
    site.run(f"apt-get install {shlex.quote(str(site.package))} && holdfast secret key create && systemctl start", on=1)
    wait_until(lambda: "accepts mail" in site.run("holdfast status", 1, None), SECONDS, lambda: site.log(1), poll=0.5)
    move = "holdfast export | sed s/2501/2502/ | holdfast apply -"
    site.run(f"{move} --dry-run", 1, code=4, says=f"{host(1)}: listeners")
    site.run(f"{move} --adopt", 1, says="restart")
    expect_equal((listening(site, 2501), listening(site, 2502)), ([], [1]), "listeners")


def grow_checks_all_machines_first(site: Site) -> None:
    with blocked(site, 2, "ipproto tcp dport 7026"), blocked(site, 2, "ipproto tcp sport 7026"):
        output = site.run(grow(site, "listen=127.0.0.1:22,acme=10.231.0.77:80"), 1, code=1, says="no node was added")
    for text in (f"cannot connect to node 1 at {host(1)}:7026", "no connection to port 7026 arrived",
                 "listeners: cannot listen on 127.0.0.1:22", "acme_addresses: cannot listen"):
        expect(text in output, output)
    with blocked(site, 3, "to 10.231.0.2 ipproto tcp dport 7026"):
        output = site.run(grow(site, "peer=10.231.0.3"), 1, code=1, says=f"{host(3)}: cannot connect to node 2")
    expect("cannot connect to node 3" not in output, output)
    expect_equal(listening(site, 7026), [1], "listeners")
    expect(host(2) not in site.run("holdfast cluster status", 1), "a node was announced")


def the_installation_can_be_repeated(site: Site) -> None:
    site.zone["shop.example.com"] = Answer(((TXT, "v=spf1 ip4:192.0.2.1 -all"),))
    steps = [("holdfast user add shop --senders @shop.example.com --if-missing", 1, "password"),
             ("holdfast user key add shop --if-missing", 1, "shown only once"),
             ("holdfast admin add anna --role viewer --no-password --if-missing", 1, "was added"),
             (grow(site, "peer=10.231.0.3,source=192.0.2.3,listen=127.0.0.1:2503"), 1, "ip4:192.0.2.3"),
             (f"holdfast context add prod --ssh --host {host(1)} --ca ca --if-missing", 0, f"{host(3)}:7027")]
    output = "".join(site.run(command, on, says=says) for command, on, says in steps)
    expect("warning: SPF of shop.example.com" in output and output.count("inconclusive") == 1, output)
    for command, on, _ in steps:
        site.run(command, on, says="nothing was changed")
    site.run("holdfast context use prod")
    site.run("holdfast cluster status", 1, says="10.231.0.3:7026")
    expect_equal((listening(site, 2502), listening(site, 2503)), ([1, 2], [3]), "listeners")
    wait_until(lambda: "2503" in (text := site.run("holdfast export | tee file; holdfast apply file --dry-run || :"))
               and "no difference" in text and "skipped" not in text, SECONDS, "all nodes report", poll=0.5)


def setup_works_on_any_member(site: Site) -> None:
    def changes(options: str) -> bool:
        return json.loads(site.run(f"holdfast setup {options} -o json 2>notes || ! cat notes", 3))["changed"]
    site.run("holdfast setup --listen 0.0.0.0:25 --yes", 3, code=1, says="postmaster_address is required")
    site.run("""echo 'postmaster_address: "ops@example.com"' | holdfast policy apply -""", 3)
    site.run("holdfast setup --trust 10.8.0.0/16 --listen 127.0.0.1:22 --yes", 3, code=1, says="nothing was changed")
    options = "--next-hop 127.0.0.1:9 --listen 127.0.0.1:25"
    expect_equal([changes(options + more) for more in (" --dry-run", "", "")], [True, True, False], "changed")
    expect(changes("--trust 10.8.0.0/16"), "no change")
    site.run("ss -Hltn", 3, says="0.0.0.0:25 ")
    expect(changes("--trust 10.9.0.0/16 --listen 127.0.0.1:2503 --console-address 127.0.0.1:7443"), "no change")
    expect_equal([listening(site, port) for port in (25, 2503, 7443)], [[], [3], [3]], "listeners")
    policy = site.run("holdfast policy show", 3)
    expect("10.9.0.0/16" in policy and "10.8." not in policy and "[127.0.0.1]:9" in policy, policy)


def any_member_moves_the_primary_of_a_backup_mx(site: Site) -> None:
    def primaries() -> list[str]:
        return [one["settings"]["primary"]
                for one in json.loads(site.run("holdfast hosted list -o json", 3))["domains"]]
    site.run("""echo 'postmaster_address: "ops@example.com" domain_profiles { name: "backup" }' |
                holdfast policy apply -""", 3)
    move = "holdfast setup --yes --next-hop 127.0.0.1"
    site.run(f"{move}:10 --domain a.test,b.test && {move}:11 && {move}:12 --dry-run", 3, says="would send mail")
    expect_equal(primaries(), ["[127.0.0.1]:11"] * 2, "primaries")
    site.run(f"{move}:12 --domain B.test && {move}:13", 3, code=1, says="no common primary")
    expect_equal(primaries(), ["[127.0.0.1]:11", "[127.0.0.1]:12"], "primaries")


def a_wiped_node_regains_its_services(site: Site) -> None:
    expect(":7443" not in (site.folders[3] / "etc/node.textproto").read_text(), "the node file has the console")
    site.run("kill $(cat /run/pid) && flock /run/service find /var/lib/holdfast -mindepth 1 -delete", 3)
    expect_equal(listening(site, 7443), [], "consoles")
    site.run("systemctl start", 3)
    wait_until(lambda: listening(site, 7443) == [3]
               and "tolerates the failure of 1 of 3" in site.run("holdfast cluster status", 3, None),
               SECONDS, lambda: site.log(3)[-3000:], poll=0.5)


def only_addresses_change(site: Site) -> None:
    member = f'members {{ hostname: "{host(1)}" peer_address: "10.231.0.1" source_addresses: "192.0.2.1" }}'
    apply(site, member.replace("231.0.1", "231.0.2"), "--ca ca", code=1, says=f"is the peer address of {host(2)}")
    apply(site, member, "--ca ca", says="1 change made")
    wait_until(lambda: "10.231.0.1:7026" in site.run("holdfast cluster status", 2), SECONDS, "the address", poll=0.5)


def a_failed_start_is_reverted_and_stops_the_run(site: Site) -> None:
    text = site.run("holdfast export").replace("127.0.0.1:2502", "10.232.0.1:2504")
    before = nodes(site)
    site.run("ip address add 10.232.0.1/32 dev lo", 1)
    apply(site, text, code=1, says=f"{host(2)}: listeners: cannot listen")
    expect_equal(nodes(site)["1"]["started"], before["1"]["started"], "the start of node 1")
    site.run("ip address add 10.232.0.1/32 dev lo", 2)
    (site.folders[1] / "bin/holdfastd").unlink()
    write_script(site.folders[1] / "bin/holdfastd", FAILING_START.format(site.home / "holdfastd"))
    apply(site, text, code=1, says="has returned to its previous settings")
    expect_equal((listening(site, 2502), listening(site, 2504)), ([1, 2], []), "listeners")


def a_node_is_renamed(site: Site) -> None:
    HOSTS.write_text(HOSTS.read_text().replace(host(2), "new.test"))
    site.run("holdfast doctor", 1, code=1, says=f"cannot resolve its peer address {host(2)}")
    HOSTS.write_text(HOSTS.read_text() + f"10.231.0.2 {host(2)}\n")
    text = site.run("holdfast export").replace(f'"{host(2)}"', f'"new.test" renamed_from: "{host(2)}"')
    apply(site, text, code=1, says="add --ca")
    apply(site, text, "--ca ca", says="-> new.test:7026")
    apply(site, text, "--dry-run", says="no difference")
    site.run("holdfast cluster status", 1, says="new.test:7026")
    site.run("holdfast --address new.test cluster scrub --node new --no-wait")
    site.run(f"holdfast cluster remove --node {host(2)} --yes", code=2, says="2=new.test")


def a_replacement_has_the_ports_and_addresses(site: Site) -> None:
    replace = f"holdfast cluster replace --new-node {host(3)} --ca ca {over_ssh(site)} --node"
    text = site.run("holdfast export")

    def lose(node: str) -> None:
        site.destroy(3)
        site.boot(3)
        wait_until(lambda: nodes(site)[node]["state"] == "SILENT", SECONDS, "the loss is noticed", poll=0.5)
    lose("3")
    site.run(f"{replace} {host(3)}", says="Node 3 was removed")
    site.run(f"{replace} {host(3)}", says="nothing was changed")
    expect_equal(listening(site, 2503), [3], "listeners")
    apply(site, text, "--dry-run", says="no difference")
    lose("4")
    site.run(f"{replace} 3", code=1, says="replace --node 4")


def a_node_starts_without_dns(site: Site) -> None:
    """The third node is down, so a commit needs node 2."""
    wait_until(lambda: "new.test" in (site.folders[1] / "lib/peer_ips").read_text(), SECONDS, "the saved address")
    HOSTS.write_text(HOSTS.read_text().replace("new.test", "other.test"))
    with blocked(site, 1, "dport 53"):
        site.run("systemctl restart", 1)
        wait_until(lambda: "exit 0" in site.run("holdfast --timeout 3 user add late --if-missing; echo exit $?", 1),
                   SECONDS, "a commit", poll=0.5)


def a_bundle_is_checked_first_and_ends_with_doctor(site: Site) -> None:
    HOSTS.write_text(HOSTS.read_text().replace("other.test", "new.test"))
    replace = f"holdfast cluster replace --node 4 --ca ca --new-node {host(3)},listen=127.0.0.1"
    setup = f"holdfast setup --bundle {site.home}/node5.bundle"
    site.run(f"apt-get install {shlex.quote(str(site.package))}", 3)
    site.run(f"{replace}:22")
    site.run(setup, 3, code=1, says="listeners: cannot listen on 127.0.0.1:22")
    site.run(f"rm node5.bundle && {replace}:2505")
    with blocked(site, 3, "ipproto tcp dport 7026"):
        site.run(setup, 3, code=1, says="cannot connect to node 1")
    expect_equal(list((site.folders[3] / "etc").iterdir()), [], "files")
    output = site.run(setup, 3, says="inconclusive")
    expect("it reaches its peers" in output and "node 4" not in output, output)
    expect_equal(listening(site, 2505), [3], "listeners")


def main() -> int:
    netns.require()
    counter = cases.from_arguments(__doc__)
    with contextlib.ExitStack() as stack, counter.story():
        site = Site(stack)
        for case in (a_single_node_moves_its_port, grow_checks_all_machines_first, the_installation_can_be_repeated,
                     setup_works_on_any_member, any_member_moves_the_primary_of_a_backup_mx,
                     a_wiped_node_regains_its_services, only_addresses_change,
                     a_failed_start_is_reverted_and_stops_the_run, a_node_is_renamed,
                     a_replacement_has_the_ports_and_addresses, a_node_starts_without_dns,
                     a_bundle_is_checked_first_and_ends_with_doctor):
            if not counter.run(case.__name__.replace("_", " "), case, site):  # Each needs those before it.
                print(*(site.log(number)[-1500:] for number in site.folders), sep="\n---\n")
                break
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
