"""`holdfast apply` and `export` on a real node, and the playbook of docs/guides/change-cluster.md."""

import concurrent.futures
import dataclasses
import itertools
import json
import os
import pathlib
import re
import subprocess
import sys

import cases
import guide
import harness
import installed
import netns
import pebble
import sink
import smtp_auth
from cases import expect, expect_equal

PAGE = harness.ROOT / "docs/guides/change-cluster.md"
SECRET = "whsec_" + "S3cr" * 8
EVERYTHING = """\
policy {
  postmaster_address: "postmaster@one.test"  # A comment.
  page_login { user: "page" password_secret: "page" }
  streams { name: "news" kind: BULK }
}
secrets { name: "page" value { file: "secret" } expires: "2999-01-31" }
users { name: "Shop" password { file: "secret" }
  contact: "Zoë" senders: "@Bücher.test" networks: "127.0.0.1" rate_limit: "10/60m" message_bytes_max: "1M"  # optional
}
dkim { domain: "Shop.test." bits: 1024 ed25519: true }
webhooks { name: "crm" url: "http://127.0.0.1:PORT/" secret { file: "secret" }
  user: "shop" stream: "news" types: ["expired", "bounced"] basic_auth { file: "basic" }  # optional
}
acme { accept_terms: true directory: "DIRECTORY" authority { file: "AUTHORITY" } shared_names: "a.one.test"
  shared_names: "B.one.test" shared_only: true contact: "Ops@One.test"  # optional
}
administrators { name: "anna" role: "operator" }
complete: true
"""


@dataclasses.dataclass
class Site:
    node: harness.Node
    folder: pathlib.Path
    text: str

    def apply(self, text, *options, code=0):
        file = self.folder / "applied.textproto"
        file.write_text(text)
        run = self.node.cli("apply", str(file), "-o", "json", *options, check=False, timeout=300)
        expect_equal(run.returncode, code, f"the exit code after {run.stdout}{run.stderr}")
        expect(SECRET not in run.stdout + run.stderr, "a secret is shown")
        return json.loads(run.stdout)

    def converge(self, text, *options):
        """Returns the kinds that were changed."""
        kinds = [one["kind"] for one in self.apply(text, *options)["changes"]]
        expect_equal(self.apply(text)["changes"], [], "changes of the second run")
        return kinds

    def export(self):
        return self.node.cli("export").stdout


def errors_and_dry_runs_change_nothing(site):
    before = site.export()
    for old, new, line in (("kind:", "knd:", 4), ('secret: "page"', 'secret: "other"', 3), ('"basic"', '"absent"', 12),
                           ('stream: "news"', 'stream: "other"', 12), ('"operator"', '"root"', 17)):
        problems = site.apply(site.text.replace(old, new), code=1)["problems"]
        expect(f"applied.textproto:{line}:" in problems[0], f"{new}: {problems}")
    expect(site.apply(site.text, "--dry-run", code=4)["changed"], "no drift")
    expect_equal(site.export(), before, "the cluster")


def a_run_that_failed_midway_is_completed(site):
    failed = site.apply(re.sub(r"authority \{.*?\}", "", site.text), code=1)
    expect(failed["changed"] and "stopped at `add acme`, after 7 changes; correct" in failed["problems"][0],
           str(failed))
    expect_equal(site.converge(site.text), ["acme"], "the rest")
    with smtp_auth.session(site.node.smtp_port, "shop", SECRET):
        pass


def an_export_changes_nothing(site):
    text = site.export()
    expect("# A comment." in text and SECRET not in text, text)
    expect(not site.apply(text, "--prune", "--dry-run")["changed"], "drift")
    grown = site.apply('members { hostname: "two.test" }\n' + text, "--dry-run", code=4)
    expect_equal(grown["membership_commands"], ["holdfast cluster grow --ssh --new-node 2=two.test"], "commands")


def omitted_fields_are_reset_and_secrets_are_set_again(site):
    expect_equal(site.converge(re.sub(".*# optional", "", site.text)), ["user", "webhook", "acme"], "changes")
    (site.folder / "secret").write_text(SECRET + "more\r\n")
    expect_equal(site.apply(site.text, code=4)["different_secrets"],
                 ["secret page: value", "user shop: password", "webhook crm: secret"], "secrets")
    expect(not site.apply(site.text, "--dry-run", code=4)["changed"], "a secret would be set")
    expect_equal(site.converge(site.text, "--set-secrets"), ["secret", "user", "webhook"], "changes")
    expect_equal(site.converge(site.text, "--set-secrets"), [], "changes of a repetition")
    (site.folder / "basic").write_text("crm:other")
    expect_equal(site.converge(site.text, "--set-secrets"), ["webhook"], "changes")
    (site.folder / "empty").touch()
    for name in ('"absent"', '"empty"'):
        unreadable = site.text.replace('"basic"', name)
        expect("webhook crm: basic_auth" in site.apply(unreadable, "--dry-run")["uncompared_secrets"][0], "no note")
        site.apply(unreadable, "--set-secrets", code=1)
    with smtp_auth.session(site.node.smtp_port, "shop", SECRET + "more"):
        pass


def a_file_is_checked_without_a_cluster(site):
    def check(text):
        command = [harness.find_binary("ops/cli/holdfast"), "--socket", site.folder / "absent", "policy", "check", "-"]
        return subprocess.run(command, input=text, capture_output=True, text=True, check=False)
    for text in (site.text, site.export()):
        expect_equal((run := check(text)).returncode, 0, run.stderr)
    for old, new, line in (("kind:", "knd:", 4), ('"expired"', '"x"', 12),
                           ("complete: true", 'services { listeners { address: "x" } }', 18)):
        run = check(site.text.replace(old, new))
        expect(run.returncode == 1 and f"-:{line}:" in run.stderr, run.stderr)


def a_webhook_that_is_in_the_way_is_pruned_first(site):
    def with_webhooks(numbers):
        url = re.search(r'url: ".*?"', site.text)[0]
        return re.sub(r"(?ms)^webhooks .*?^\}", "".join(
            f'webhooks {{ name: "w{one}" {url} secret {{ file: "secret" }} }}' for one in numbers), site.text)
    site.node.cli("user", "remove", "shop")
    expect("a former user" in site.apply(with_webhooks([]), "--dry-run", code=1)["problems"][0], "not refused")
    site.converge(with_webhooks(range(32)), "--prune")
    expect_equal(site.converge(with_webhooks(range(1, 33)), "--prune"), ["webhook"] * 2, "changes")
    site.converge(site.text, "--prune")


def two_runs_do_not_interleave(site):
    def run(letter):
        text = "".join(f'secrets {{ name: "{letter}{number}" value {{ file: "{site.folder}/secret" }} }}'
                       for number in range(10))
        return site.node.cli("apply", "-", "--reason", letter, input_text=text, check=False, timeout=300)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        runs = list(pool.map(run, "ab"))
    expect(all(one.returncode == 0 or "holds the restart lock" in one.stderr for one in runs), str(runs))
    reasons = [one["reason"] for one in site.node.cli_json("audit", "list")["lines"] if one["reason"] in ("a", "b")]
    expect_equal(len(list(itertools.groupby(reasons))), sum(one.returncode == 0 for one in runs), str(reasons))


def only_force_prunes_everything(site):
    before = site.export()
    for text in ("", site.text.partition("dkim")[0], site.text.replace("anna", "berta")):
        expect("--force" in site.apply(text, "--prune", code=1)["problems"][0], text)
    expect_equal(site.export(), before, "the cluster")
    site.converge('policy { postmaster_address: "postmaster@one.test" }', "--prune", "--force")
    expect_equal(re.findall(r"^\w+", site.export(), re.M), ["policy", "members", "services", "complete"],
                 "what is left")


def the_playbook_changes_nothing_the_second_time(site):
    (site.folder / "cluster.textproto").write_text(guide.block(PAGE, "complete: true"))
    (site.folder / "play.yml").write_text(guide.block(PAGE, "hosts:"))
    programs = pathlib.Path(harness.find_binary("ops/cli/holdfast")).absolute().parent
    environment = {"PATH": f"{programs}:{os.defpath}", "HOME": str(site.folder), "LC_ALL": "C.UTF-8",
                   "ANSIBLE_REMOTE_TMP": str(site.folder / "tmp"), "ANSIBLE_PIPELINING": "1",
                   "HOLDFAST_SOCKET": str(site.node.socket)}
    # By default, Ansible polls every millisecond while a task runs.
    (site.folder / "ansible.cfg").write_text("[defaults]\ninternal_poll_interval = 0.1\n")
    for options, changed in ((["--check"], 1), ([], 1), ([], 0)):
        run = subprocess.run(["ansible-playbook", "play.yml", "-e", f"shop_password={SECRET}", *options], input="",
                             cwd=site.folder, env=environment, capture_output=True, text=True, timeout=300, check=False)
        expect(run.returncode == 0 and f"changed={changed} " in run.stdout, run.stdout + run.stderr)


def policy_diff_has_an_exit_code_on_request(site):
    same = site.node.cli("policy", "show").stdout
    other = same + 'trusted_networks: "10.9.0.0/16"'
    for text, options, code in ((same, ["--exit-code"], 0), (other, ["--exit-code"], 4), (other, [], 0)):
        run = site.node.cli("policy", "diff", "-", *options, input_text=text, check=False)
        expect_equal(run.returncode, code, run.stdout + run.stderr)


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    with installed.Site(local=True, environment={"no_proxy": "*"}) as place, sink.Sink() as receiver:
        folder, resolver = place.home, f"{netns.HUB}:53"
        (folder / "secret").write_text(SECRET + "\n")
        (folder / "basic").write_text(f"crm:{SECRET}")
        node = place.setup("--next-hop", place.next_hop, *place.tls, "--submission")
        node.smtp_port = 587
        with pebble.Pebble(folder, harness.free_port(), resolver, environment={"PEBBLE_WFE_NONCEREJECT": "0"}) as ca, \
                counter.story():
            values = {"PORT": receiver.port, "DIRECTORY": ca.directory, "AUTHORITY": ca.authority}
            site = Site(node, folder, re.sub("|".join(values), lambda found: str(values[found[0]]), EVERYTHING))
            for case in (errors_and_dry_runs_change_nothing, a_run_that_failed_midway_is_completed,
                         an_export_changes_nothing, omitted_fields_are_reset_and_secrets_are_set_again,
                         a_file_is_checked_without_a_cluster, a_webhook_that_is_in_the_way_is_pruned_first,
                         two_runs_do_not_interleave, only_force_prunes_everything,
                         the_playbook_changes_nothing_the_second_time, policy_diff_has_an_exit_code_on_request):
                counter.run(case.__name__.replace("_", " "), case, site)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
