"""The cluster's secrets: every node can use them, nobody can read them.

  ops/dev run tests/e2e/security/secrets.py [--only NAME]
"""

import pathlib
import shutil
import sys

import cases
import cluster as cluster_module
import harness
from tools import refusal

# Nothing else would say this word.
MARKER = "zebrafink-4711"
KEY_FILE = "secrets.key"  # In each node's own directory.
LOGIN = 'routes {{ destination: "*" next_hop: "[smtp.test]" login {{ user: "u" password_secret: "{}" }} }}\n'


def key_of(node: harness.Node) -> pathlib.Path:
    return node.directory / KEY_FILE


def secrets_of(node: harness.Node) -> dict[str, dict]:
    return {one["name"]: one for one in node.cli_json("secret", "list").get("secrets", [])}


def without_a_key_nothing_is_stored(cluster: cluster_module.Cluster) -> str:
    said = refusal(cluster.nodes[0], "secret", "set", "ses", input_text=MARKER)
    cases.expect("holdfast secret key create --file" in said, said)
    return said


def every_node_has_what_one_was_told(cluster: cluster_module.Cluster) -> str:
    first = cluster.nodes[0]
    first.cli("secret", "key", "create", "--file", str(key_of(first)))
    cases.expect_equal(key_of(first).stat().st_mode & 0o7777, 0o600, "mode of the key's file")
    refused = refusal(first, "secret", "key", "create", "--file", str(key_of(first)))
    cases.expect("is there already" in refused or "exists" in refused, refused)
    for node in cluster.nodes[1:]:
        shutil.copy(key_of(first), key_of(node))
    # As an editor saves it on Windows.
    first.cli("secret", "set", "ses", input_text=f"\ufeff{MARKER}\r\n")
    cluster.nodes[1].cli("secret", "set", "m365", "--expires", "2099-11-30", input_text=MARKER + "-2")
    cases.wait_until(lambda: all(set(secrets_of(node)) == {"ses", "m365"} for node in cluster.nodes), 10,
                     lambda: f"two secrets on each node: {[secrets_of(node) for node in cluster.nodes]}")
    problems = [one["problem"] for node in cluster.nodes for one in secrets_of(node).values() if one["problem"]]
    cases.expect(not problems, f"can't be read: {problems}")
    return f"ends {secrets_of(cluster.nodes[2])['m365']['expires']}"


def a_policy_names_only_what_is_there(cluster: cluster_module.Cluster) -> str:
    node = cluster.nodes[2]
    earlier = int(node.cli_json("policy", "show")["version"]["version"])
    said = refusal(node, "policy", "apply", "-", input_text=LOGIN.format("nobody"))
    cases.expect("there is no secret `nobody`" in said, said)
    node.cli("policy", "apply", "-", input_text=LOGIN.format("ses"))
    used = refusal(node, "secret", "remove", "ses")
    cases.expect("the policy uses this secret (route *)" in used, used)
    node.cli("secret", "remove", "ses", "--force")
    node.cli("policy", "rollback", str(earlier))
    back = node.cli("policy", "rollback", str(earlier + 1))
    cases.expect("warning: there is no secret `ses`" in back.stderr, f"a rollback to what names it said {back}")
    node.cli("policy", "rollback", str(earlier))
    node.cli("secret", "set", "ses", input_text=MARKER)
    return said


def nobody_can_read_a_value(cluster: cluster_module.Cluster) -> str:
    """Where an operator, a log collector, a backup or a thief of disks could find it."""
    marker = MARKER.encode()
    looked = 0
    for node in cluster.nodes:
        backup = str(node.directory / "backup")  # Among the files below.
        node.cli("backup", backup)
        for verb in (("secret", "list"), ("policy", "show"), ("status",), ("cluster", "status"), ("policy", "history"),
                     ("audit", "list"), ("overview",), ("backup", "show", backup)):
            for output in ("table", "json"):
                run = node.cli("--output", output, *verb)
                cases.expect(MARKER not in run.stdout + run.stderr, f"{verb} shows it")
        for path in ("/metrics", "/status.json"):
            cases.expect(MARKER not in str(node.http(path)), f"{path} shows it")
        for file in node.directory.rglob("*"):
            if file.is_file():
                looked += 1
                cases.expect(marker not in file.read_bytes(), f"it stands in {file}")
    return f"{looked} files"


def a_new_key_takes_over(cluster: cluster_module.Cluster) -> str:
    first, last = cluster.nodes[0], cluster.nodes[2]
    first.cli("secret", "key", "rotate", "--file", str(key_of(first)))
    both = key_of(first).read_text(encoding="ascii")
    keys = [line for line in both.splitlines() if not line.startswith("#")]
    cases.expect_equal(len(keys), 2, "keys in the file")
    # It learns of the new key with the next heartbeat.
    cases.wait_until(lambda: "node 1 (node1.test) has a newer secrets key"
                     in last.cli("secret", "renew", check=False).stderr, 20,
                     "a node without the new key refuses to re-encrypt", poll=0.3)
    shutil.copy(key_of(first), key_of(cluster.nodes[1]))
    refused = first.cli("secret", "renew", check=False)
    cases.expect(refused.returncode == 1 and "but node 3 (node3.test) has a different one" in refused.stderr,
                 f"{refused}")
    cases.expect(not last.cli_json("secret", "list")["unreadable"], "the refused command has changed something")
    shutil.copy(key_of(first), key_of(last))
    before = secrets_of(first)["ses"]
    said = first.cli("secret", "renew").stdout.strip()
    after = secrets_of(first)["ses"]
    cases.expect_equal((after["set"], after["actor"]), (before["set"], before["actor"]), "who set it, and when")
    cases.wait_until(lambda: last.status()["ready"], 10, "the last node reads them")
    cases.expect_equal(last.terminate(), 0, "exit code of the stop")
    for node in cluster.nodes:
        key_of(node).write_text(keys[0] + "\n", encoding="ascii")
    last.spawn()
    cases.wait_until(last.ready, 30, lambda: f"it is ready without the old key:\n{last.log_tail()}")
    problems = [one["problem"] for one in secrets_of(last).values() if one["problem"]]
    cases.expect(not problems, f"still encrypted with the old key: {problems}")
    return said


def a_node_without_the_key_takes_no_mail(cluster: cluster_module.Cluster) -> str:
    """It could hand mail to nobody who wants a login. The others go on."""
    node = cluster.nodes[1]
    kept = key_of(node).read_bytes()
    key_of(node).unlink()
    cases.wait_until(lambda: not node.status()["ready"], 10, "it says that it takes no mail")
    cases.expect("can't read the cluster's secrets" in node.status()["not_ready_reason"], str(node.status()))
    why = " ".join(node.status()["warnings"])
    cases.expect("copy the file from another node" in why, why)
    cases.expect("no secrets key" in secrets_of(node)["ses"]["problem"], str(secrets_of(node)))
    refused = node.cli("secret", "discard", "secret/ses", check=False)
    cases.expect("another node has the key" in refused.stderr and "discard" not in why, f"{refused} {why}")
    other = cluster.nodes[0].status()
    cases.expect(other["ready"], f"another one takes no mail either: {other.get('not_ready_reason')}")
    key_of(node).write_bytes(kept)
    cases.wait_until(lambda: node.status()["ready"], 10, "it takes mail again")
    return why


def what_is_no_secret_is_refused(cluster: cluster_module.Cluster) -> str:
    node = cluster.nodes[0]
    for name, value, text in (("ses", "", "empty"), ("ses", "two\nlines", "a single line"), ("s e s", "x", "a-z"),
                              ("ses", "x" * 70000, "65536")):
        said = refusal(node, "secret", "set", name, input_text=value)
        cases.expect(text in said, f"{value[:20]!r}: {said}")
    past = refusal(node, "secret", "set", "ses", "--expires", "2020-01-01", input_text="x")
    cases.expect("in the past" in past, past)
    return "5 refused"


def main() -> int:
    counter = cases.from_arguments(__doc__)
    options = harness.NodeOptions(node_extra=f'secrets_key_file: "{KEY_FILE}"\n')
    with cluster_module.Cluster(3, options) as cluster, counter.story():
        cluster.start()
        counter.run("without a key nothing is stored", without_a_key_nothing_is_stored, cluster)
        counter.run("every node has what one was told", every_node_has_what_one_was_told, cluster)
        counter.run("a policy names only what is there", a_policy_names_only_what_is_there, cluster)
        counter.run("what is no secret is refused", what_is_no_secret_is_refused, cluster)
        counter.run("a new key takes over", a_new_key_takes_over, cluster)
        counter.run("nobody can read a value", nobody_can_read_a_value, cluster)
        counter.run("a node without the key takes no mail", a_node_without_the_key_takes_no_mail, cluster)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
