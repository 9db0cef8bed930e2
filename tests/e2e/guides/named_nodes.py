"""Host names, `--node` and login links, from a node and from a workstation (docs/guides/command-line.md)."""

import json
import re
import sys
import urllib.parse

import admin_protos
import cases
import connect_client
import guide
import harness
import installed
import netns
import tools
from cases import HANG_SECONDS, expect, expect_equal, wait_until
from installed import Machine, Site


def says(machine: Machine, command: str, text: str = "", code: int = 0) -> None:
    run = machine.cli(*command.split(), check=False)
    expect(code == run.returncode and text in run.stdout + run.stderr,
           f"{command}: expected {code} and {text!r}, got {run.returncode}:\n{run.stdout}{run.stderr}")


def login_links_name_their_node(site: Site, _workstation: Machine) -> None:
    for node in site.nodes:
        run = node.cli("console")
        link = urllib.parse.urlsplit(run.stdout.strip())
        expect_equal((link.hostname, run.stderr.count("\n")), (node.name, 1), f"the link, and lines of {run.stderr}")
        headers = {"Origin": f"https://{link.netloc}", "Connect-Protocol-Version": "1"}
        browser = connect_client.Client(link.netloc, headers, str(site.certificate))
        expect_equal(browser.call("Sessions/SessionLogin", link_token=link.fragment.split("/")[-1])[0], 200, "login")


def the_guides_python_example_works(site: Site, workstation: Machine) -> None:
    code = guide.block(harness.ROOT / "docs/guides/remote-administration.md", "import pathlib")
    first = site.nodes[0]
    says(workstation, f"cert admin --name guest --role viewer --ca {first.etc}/ca --admin-address {first.name}")
    says(workstation, "context add guest --bundle guest.bundle")
    says(workstation, "context export guest --out keys")
    admin_protos.generate(workstation.directory)
    run = workstation.run("env", "-i", *tools.CLOCK, sys.executable, "-c",
                          code.replace("mx1.example.com", first.name))
    expect(f"{site.nodes[1].name} UP" in run.stdout, run.stdout + run.stderr)


def tables_name_their_nodes(site: Site, _workstation: Machine) -> None:
    for command in ("cluster status", "cluster status --checksums", "destination list", "pool list"):
        says(site.nodes[2], command, "3 (relay3.example.com)")


def a_node_is_drained_from_anywhere(site: Site, workstation: Machine) -> None:
    for machine, option in ((workstation, ""), (workstation, "--context prod"), (site.nodes[0], "")):
        says(machine, f"{option} node drain --node relay3", "drained")
        expect_equal([node.ready() for node in site.nodes], [True, True, False], "ready")
        says(machine, f"{option} node undrain --node {site.nodes[2].name}")
        site.wait_healthy()
        says(machine, f"{option} node delete-store x --node relay2 --reason x",
             "node 2 (relay2.example.com) has no such old store", code=1)


def no_node_is_guessed(site: Site, workstation: Machine) -> None:
    for verb in ("drain", "restart", "rebuild"):
        says(workstation, f"node {verb}", "only with --node", code=3)
        says(workstation, f"--context prod node {verb}", "name it with --node", code=2)
        for machine in (workstation, site.nodes[0]):
            says(machine, f"node {verb} --node relay9", "no member", code=2)
            says(machine, f"node {verb} --node 0", "not a member", code=1)


def only_the_named_node_restarts(site: Site, workstation: Machine) -> None:
    """The first of them is the one that the context connects to."""
    for machine, number in ((workstation, 1), (site.nodes[0], 2), (site.nodes[2], 3)):
        starts = [node.starts for node in site.nodes]
        starts[number - 1] += 1
        says(machine, f"node restart --node relay{number}", f"restarted: node {number} (relay{number}.example.com)")
        expect_equal([node.starts for node in site.nodes], starts, "starts")
        site.wait_healthy()


def another_node_is_rebuilt(site: Site, workstation: Machine) -> None:
    says(workstation, "node rebuild --node relay2 --reason by-name")
    wait_until(lambda: "node 2 (relay2.example.com): rebuild 1" in workstation.cli("audit", "list").stdout,
               HANG_SECONDS, "begun", poll=0.5)
    wait_until(lambda: "node_rebuild" not in workstation.cli("action", "list").stdout, HANG_SECONDS, "done", poll=0.5)
    site.wait_healthy()


def a_context_of_another_cluster_is_not_the_missing_one(_site: Site, workstation: Machine) -> None:
    says(workstation, "cert ca --out new")
    says(workstation, "cert admin --name new --role operator --ca new")
    says(workstation, "context add prod --bundle new.bundle --if-missing", "trusts another CA", code=1)
    for bundle in ("ops.bundle", "deleted.bundle"):
        says(workstation, f"context add prod --bundle {bundle} --if-missing", "nothing was changed")


def a_node_that_was_never_heard_has_its_name(site: Site, _workstation: Machine) -> None:
    first, _, third = site.nodes
    third.kill()
    first.terminate()
    first.start()
    named = "node 3 (relay3.example.com)"
    wait_until(lambda: named in first.cli("overview").stdout, HANG_SECONDS, "the overview", poll=0.5)
    for command in ("doctor", "node restart"):
        says(first, command, named, code=1)
    expect_equal(first.cli_json("node", "list")["nodes"][2]["hostname"], third.name, "its name for programs")
    expect(named not in json.dumps(first.cli_json("overview")), "JSON has changed")


def main() -> int:
    counter = cases.from_arguments(__doc__)
    netns.require()
    with installed.Site() as site:
        first = site.setup("--next-hop", site.next_hop, *site.tls, "--console")
        # As `setup` of 0.5.0 wrote it.
        text, count = re.subn(r"console \{", f'console {{ url: "https://{site.shared_name}:7443/"',
                              first.cli("export").stdout)
        expect_equal(count, 1, text)
        first.cli("apply", "-", input_text=text)
        site.grow()
        workstation = site.enter_context(Machine("workstation", netns.HUB, (), {}))
        says(workstation, f"cert admin --name ops --role operator --ca {first.etc}/ca --admin-address {first.name}")
        says(workstation, "context add prod --bundle ops.bundle")
        says(workstation, "context use prod")
        for case in (login_links_name_their_node, the_guides_python_example_works, tables_name_their_nodes,
                     a_node_is_drained_from_anywhere,
                     no_node_is_guessed, only_the_named_node_restarts, another_node_is_rebuilt,
                     a_context_of_another_cluster_is_not_the_missing_one, a_node_that_was_never_heard_has_its_name):
            counter.run(case.__name__.replace("_", " "), case, site, workstation)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
