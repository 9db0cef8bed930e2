"""`holdfastd salvage` and `holdfast queue import`, with the stores of each release and of this build.

  ops/dev run tests/formats/salvage.py [--only NAME]
"""

import collections
import contextlib
import csv
import dataclasses
import json
import os
import pathlib
import shlex
import shutil
import smtplib
import subprocess
import sys
import tempfile
import time
import unittest.mock

import account
import cases
import chaos_world
import cluster as cluster_module
import credentials
import harness
import released
import sample
import side_files
import sink as sink_module
import smtp_client
from cases import expect, expect_equal

NOWHERE = harness.NodeOptions(routes={"*": f"[127.0.0.1]:{sample.CLOSED_PORT}"}, retry_waits=("1h",), expiry="1000h",
                              steady_leaders=False)
SECONDS = 60


@contextlib.contextmanager
def scratch():
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as name:
        yield pathlib.Path(name)


def run_salvage(*arguments):
    program = harness.find_binary("node/holdfastd")
    return subprocess.run([program, "salvage", *arguments], capture_output=True, text=True)


def export(data, into, code=0):
    """Returns the envelope files by queue id."""
    def state():
        return {path: (path.stat().st_mtime_ns, path.is_file() and path.read_bytes()) for path in data.rglob("*")}

    before = state()
    run = run_salvage("--data", data, "--into", into)
    expect_equal(run.returncode, code, f"the exit code after {run.stderr}")
    expect(state() == before, "the data directory has changed")
    expect(f"queue import {shlex.quote(str(into))} " in run.stdout, run.stdout)
    return {path.stem: json.loads(path.read_text()) for path in into.glob("messages/*.json")}


def imported(node, *arguments):
    """The counts that are not zero, of messages queued and skipped."""
    result = node.cli_json("queue", "import", *map(str, arguments))
    return {name: result[name] for name in ("queued", "imported_before", "original_found", "ended") if result[name]}


def send(node, identity, recipients, size=300, options=()):
    content = sample.message(identity, "sender@back.test", recipients[0], size)
    with smtplib.SMTP("127.0.0.1", node.smtp_port, timeout=SECONDS) as client:
        client.ehlo("client.test")
        client.mail("sender@back.test", options)
        for recipient in recipients:
            client.rcpt(recipient)
        return client.data(content)[1].split()[-1].decode()


def addresses(mail):
    return [one["address"] for one in mail["envelope"]["recipients"]]


def the_stores_of_each_release_are_exported():
    for name in (f"{release}-{nodes}" for release in released.RELEASES for nodes in sample.SIZES):
        old = sample.read(name)
        with scratch() as folder:
            sample.unpack(name, f"node{old.nodes}", folder / "data")
            found = export(folder / "data", folder / "out")
            for message in old.messages:
                mail = found[message.queue_id]
                content = (folder / f"out/messages/{message.queue_id}.eml").read_bytes()
                digest = smtp_client.digest(account.without_trace(content))
                expect_equal((digest, addresses(mail), "hold" in mail, "in_doubt" in mail),
                             (message.digest, message.recipients, message.state == "held", message.state == "in_doubt"),
                             f"{name}, {message.state}")
            if old.level < 3:
                continue
            for mailing, names in (("paused", ["defer"]), ("draft", ["drafted", "manual", "reject", "gone"])):
                with open(folder / f"out/mailings/{old.level_3[mailing]}.csv", newline="") as file:
                    expect_equal(list(csv.DictReader(file)),
                                 [{"email": f"{one}@people.test", "code": one.upper()} for one in names], mailing)
            template = folder / f"out/mailings/{old.level_3['draft']}.template"
            expect(b"Your code is" in template.read_bytes(), "the template")
            kept = [addresses(json.loads(path.read_text())) for path in folder.glob("out/kept/*.json")]
            dead_letters = [["defer@three.test"], ["reject@one.test"]] if old.level >= 4 else []
            expect_equal(sorted(kept), [["anna@customer.test"], *dead_letters], "kept copies")


def mail_of_a_damaged_old_store_is_signed_and_keeps_its_signatures():
    old = sample.read("0.3.0-1")
    signed = next(message for message in old.messages if message.state == "signed")
    with sample.clock_at(old.made + 20), credentials.site() as site:
        folder = site.folder
        sample.unpack("0.3.0-1", sample.FILES, site.files)
        sample.unpack("0.3.0-1", "node1", folder / "data")
        site.publish(old.dkim_records)
        for path in [*folder.glob("data/store/MANIFEST*"), folder / "data/store/CURRENT"]:
            path.unlink()
        export(folder / "data", folder / "out", code=3)
        with harness.Node(site.options(policy_file=False)) as node, harness.Node(NOWHERE) as relay:
            node.start()
            node.cli("restore", str(site.files / side_files.BACKUP))
            route = credentials.provider_route(site.provider.port)
            node.apply_policy(policy_extra=route + 'domain_profiles { name: "sample" }')
            expect_equal(imported(node, folder / f"out/messages/{signed.queue_id}.json"), {"queued": 1}, "the import")
            credentials.expect_signed(site, signed.identity, old.dkim_records)

            relay.start()
            content = site.provider.records()[0].content
            with smtplib.SMTP("127.0.0.1", relay.smtp_port, "client.test", SECONDS) as client:
                client.sendmail(signed.sender, signed.recipients, content)
            relay.kill()
            export(relay.data, folder / "signed mail")
            with harness.node_with_sink() as (last, sink):
                imported(last, folder / "signed mail")
                credentials.expect_signed(dataclasses.replace(site, provider=sink), signed.identity, old.dkim_records)


def read_errors_are_named_and_cost_only_their_sector():
    with scratch() as folder, harness.Node(NOWHERE) as node:
        node.config.write_text(node.config.read_text().replace("storage {", "storage { compress_bodies: false"))
        node.start()
        lost, whole = (send(node, name, ["a@one.test"], 30_000) for name in ("unreadable", "whole"))
        faults = chaos_world.Faults(folder / "faults")

        def export_without(path, offset):
            faults.fail_reads(path.stat().st_ino, offset)
            with unittest.mock.patch.dict(os.environ, LD_PRELOAD=chaos_world.find_shim(),
                                          HOLDFAST_FAULTS=str(faults.path)):
                found = export(node.data, folder / path.name, code=3)
            problems = json.loads((folder / path.name / "report.json").read_text())["problems"]
            expect(any(path.name in one and "Input/output error at byte" in one for one in problems)
                   and not any("checksum" in one for one in problems), f"{problems}")
            return set(found)

        def expect_one_lost(pattern):
            path, = (one for one in node.data.glob(pattern) if b"unreadable" in one.read_bytes())
            expect_equal(export_without(path, path.read_bytes().index(b"unreadable") + 15_000), {whole}, pattern)
            expect(b"unreadable" in (folder / path.name / f"damaged/{lost}.damaged").read_bytes(), "its first sector")

        node.kill()
        expect_one_lost("store/*.log")
        node.start()
        node.terminate()
        expect_one_lost("store/*.blob")
        expect_equal(export_without(max(node.data.glob("store/MANIFEST-*")), 0), {lost, whole}, "the manifest")
        export_without(max(node.data.glob("store/*.sst")), 0)


def envelopes_holds_and_schedules_are_kept_and_ids_expire():
    with scratch() as folder, harness.Node(NOWHERE) as source, \
            harness.Node(dataclasses.replace(NOWHERE, in_doubt_then="IN_DOUBT_HOLD")) as target:
        policy = source.directory / "policy.textproto"
        policy.write_text(policy.read_text().replace("limits {", 'limits { future_release_max: "7d"'))
        source.start()
        held, doubtful = (send(source, name, ["a@one.test"]) for name in ("held", "doubtful"))
        later = send(source, "later", ["a@one.test"], options=["HOLDFOR=86400", "ENVID=x"])
        source.cli("queue", "hold", held, "--reason", "a test")
        source.kill()
        first = export(source.data, folder / "first")
        first[doubtful]["in_doubt"] = ["a@one.test"]
        first[later]["hold"] = {"reason": "its content is lost", "actor": "store"}
        first[later]["envelope"].update(auth_user="billing", standing="STANDING_USER", sender_spf="pass", stream="news")
        for name, mail in first.items():
            (folder / f"first/messages/{name}.json").write_text(json.dumps(mail))
        target.start()
        warnings = target.cli("queue", "import", str(folder / "first")).stderr
        expect("may have delivered" in warnings and "no stream news" in warnings, warnings)
        expect_equal(target.cli("audit", "list").stdout.count("queue import"), 1, "audit records")
        target.kill()
        second = {mail["envelope"].pop("original_id"): mail for mail in export(target.data, folder / "second").values()}
        for name, mail in first.items():
            expect_equal(second[name]["envelope"], mail["envelope"], "the envelope")
        expect_equal(second[held]["hold"], first[held]["hold"], "the hold")
        expect_equal(second[later]["next_attempt_us"], first[later]["envelope"]["release_us"], "the schedule")
        expect("hold" not in second[later], "whole content is held as lost")
        expect("in doubt" in second[doubtful]["hold"]["reason"], "the policy holds mail in doubt")

        source.start()
        both = str(folder / "first"), str(folder / "second")
        mixed = source.cli("queue", "import", *both, check=False)
        expect(mixed.returncode == 1 and "each cluster's exports separately" in mixed.stderr, f"{mixed}")
        for one in both:
            expect_equal(imported(source, one), {"original_found": 3}, "into its own cluster")
        warnings = source.cli("queue", "import", both[1]).stderr
        expect(f"queue hold {doubtful} " in warnings and f"queue hold {held} " not in warnings, warnings)
        expect_equal(source.cli_json("queue", "retry", "--all", "--dry-run")["queue_ids"], [doubtful], "not scheduled")
        source.cli("queue", "remove", held, "--purge", "--reason", "a test")
        files = folder.glob("first/messages/*.json")
        expect_equal(imported(source, *files, "--again"), {"queued": 1, "imported_before": 2}, "--again")
        (folder / "first/report.json").write_text('{"cluster_id": "another"}')
        expect_equal(imported(source, both[0]), {"queued": 2, "imported_before": 1}, "another cluster's equal ids")
        for days, result in ((29.9, "imported_before"), (30.1, "queued")):
            (target.data / "clock").unlink(missing_ok=True)  # Otherwise the node sees a jump, and ignores it.
            with sample.clock_at(time.time() + days * 86400):
                target.start()
                expect_equal(imported(target, folder / "first"), {result: 3}, f"after {days} days")
                target.kill()


def deliver_all_but(node, recipients):
    def done():
        node.cli("queue", "retry", "--all", check=False)
        return node.queue()["recipients"] == recipients
    cases.wait_until(done, SECONDS, f"{recipients} recipients remain", poll=0.3)


def interrupt_import(node, exports, content):
    """Kills the command and its node while half of the file `content` is read."""
    whole = content.read_bytes()
    content.unlink()
    os.mkfifo(content)
    with subprocess.Popen([harness.find_binary(node.client), "--socket", node.socket, "queue", "import", *exports],
                          stderr=subprocess.DEVNULL) as command:
        def opened():
            expect(command.poll() is None, "the import has failed")
            with contextlib.suppress(OSError):
                return os.open(content, os.O_WRONLY | os.O_NONBLOCK)

        with open(cases.wait_until(opened, SECONDS, "the import reaches the file"), "wb") as pipe:
            os.set_blocking(pipe.fileno(), True)
            pipe.write(whole[:len(whole) // 2])
            pipe.flush()
            command.kill()
            node.kill()
    content.unlink()
    content.write_bytes(whole)


def an_interrupted_import_of_two_exports_delivers_once():
    with scratch() as folder, sink_module.Sink() as sink, harness.Node(NOWHERE) as source:
        hop = f"[127.0.0.1]:{sink.port}"
        source.start()
        mail = {"partly": ["a@one.test", "b@two.test"], "done": ["a@one.test"], "large": ["b@two.test"],
                "last": ["b@two.test"]}
        ids = {name: send(source, name, to, 3 << 20 if name == "large" else 300) for name, to in mail.items()}
        source.kill()
        exports = [folder / "behind", folder / "ahead"]
        export(source.data, exports[0])
        source.start()
        source.apply_policy(routes=NOWHERE.routes | {"one.test": hop})
        deliver_all_but(source, 3)
        source.terminate()
        for blob in source.data.glob("store/*.blob"):
            blob.write_bytes(blob.read_bytes().replace(b"partly", b"qartly"))
        expect_equal(set(export(source.data, exports[1], code=3)), {ids["large"], ids["last"]}, "whole messages")
        (exports[0] / f"messages/{ids['last']}.eml").unlink()

        with cluster_module.Cluster(3, NOWHERE) as cluster:
            def repeat(node, *paths):
                cases.wait_until(lambda: node.cli("queue", "import", *map(str, paths), check=False).returncode == 0,
                                 SECONDS, "the import succeeds", poll=0.5)

            cluster.start()
            first, second, third = cluster.nodes
            cluster.settle()
            repeat(first, exports[1] / f"messages/{ids['last']}.json")
            interrupt_import(first, exports, exports[0] / f"messages/{ids['large']}.eml")
            repeat(second, *exports)
            expect_equal(imported(third, *exports), {"imported_before": 3, "ended": 1}, "a repeat through another node")
            cases.wait_until(lambda: set(cluster.led(third)) <= {2, 3} and cluster.control_leader() > 1,
                             SECONDS, "new leaders")
            third.apply_policy(routes={"*": hop})
            deliver_all_but(third, 0)
            expect_equal(imported(second, exports[1]), {"imported_before": 2}, "a repeat after the delivery")
        expect_equal(collections.Counter((copy.id, copy.recipient) for copy in sink.account_parts()[0]),
                     {(name, one): 1 for name, to in mail.items() for one in to}, "copies")
        for name, queue_id in ids.items():
            stored = exports[name == "last"] / f"messages/{queue_id}.eml"
            expect(sink.find(name)[-1].content == stored.read_bytes(), f"the content of {name} has changed")


def expect_replacements(node, path):
    for result in ("queued", "imported_before"):
        expect_equal(imported(node, path, "--again"), {"imported_before": 1}, "while a copy is queued")
        entry, = node.cli_json("queue", "list")["messages"]
        expect_equal(entry["destination"], "two.test", "the destination of the edited address")
        node.cli("queue", "remove", entry["queue_id"], "--purge", "--reason", "a test")
        cases.wait_until(lambda: node.queue()["recipients"] == 0, SECONDS, "the copy is removed")
        expect_equal(imported(node, path), {"imported_before": 1}, "without --again")
        expect_equal(imported(node, path, "--again"), {result: 1}, "after the copy has left the queue")


def expect_advice_on_mailings(node, out, unknown):
    people = out / f"mailings/{unknown}.csv"
    people.parent.mkdir(exist_ok=True)
    people.write_text("email\na@one.test\n")
    text = out.parent / "text"
    text.write_text("Hello\n")
    known = node.cli_json("mailing", "send", "--list", str(people), "--text", str(text), "--sender", "a@shop.invalid",
                          "--subject", "s", "--at", "2h")["mailing"]["id"]
    shutil.copy(people, people.with_name(f"{known}.in-doubt.csv"))
    advice = node.cli("queue", "import", str(out)).stderr
    expect(f"has mailing {known} (" in advice and f"mailing {unknown} is not in this cluster" in advice, advice)


def wrong_input_is_refused():
    def refused(run, text):
        expect(run.returncode == 1 and text in run.stderr, f"expected `{text}`: {run}")

    with scratch() as folder, harness.Node(NOWHERE) as node:
        node.start()
        name = send(node, "one", ["a@one.test"])
        refused(run_salvage("--config", node.config, "--into", folder / "out"), "must be stopped")
        node.kill()
        good = export(node.data, folder / "out")[name]
        refused(run_salvage("--data", node.data, "--into", folder / "out"), "is not empty")
        refused(run_salvage("--data", node.data, "--into", node.data / "out"), "outside the data directory")
        refused(run_salvage("--data", folder, "--into", folder / "other"), "cannot read")
        expect("--data" in run_salvage("--config", folder / "none", "--into", folder / "other").stderr, "the hint")
        shutil.rmtree(node.data)
        node.start()
        refused(node.cli("queue", "import", str(folder), check=False), "holdfastd salvage")
        refused(node.cli("queue", "import", str(folder / "out"), "--again", check=False), "single messages")
        path = folder / f"out/messages/{name}.json"
        for changes, text in (({"format": 2}, "unknown format"), ({"other": 1}, ".json: not an envelope file"),
                              ({"kept": True}, "kept copies"), ({"damage": "x"}, "is damaged"),
                              ({"content_crc32c": good["content_crc32c"] ^ 1}, "checksum"),
                              ({"envelope": good["envelope"] | {"sender": "a\r\nb"}}, "not an address"),
                              ({"envelope": good["envelope"] | {"envid": "a\r\nb"}}, "envid")):
            path.write_text(json.dumps(good | changes))
            refused(node.cli("queue", "import", str(folder / "out"), check=False), text)
        path.unlink()
        refused(node.cli("queue", "import", str(folder / "out"), check=False), "cannot read the .json file")
        good["envelope"]["recipients"][0]["address"] = "a@Two.test"
        path.write_text(json.dumps(good), encoding="utf-16")
        expect_equal(imported(node, path.parent), {"queued": 1}, "the corrected file")
        path.write_text(json.dumps(good), encoding="utf-8-sig")
        expect_replacements(node, path.with_suffix(".eml"))
        expect_advice_on_mailings(node, folder / "out", unknown=name)


CASES = (the_stores_of_each_release_are_exported, mail_of_a_damaged_old_store_is_signed_and_keeps_its_signatures,
         envelopes_holds_and_schedules_are_kept_and_ids_expire, an_interrupted_import_of_two_exports_delivers_once,
         read_errors_are_named_and_cost_only_their_sector, wrong_input_is_refused)

if __name__ == "__main__":
    sample.enter_network()
    sys.exit(cases.main(__doc__, [(case.__name__.replace("_", " "), case) for case in CASES]))
