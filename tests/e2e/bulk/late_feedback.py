"""Bounces and complaints that come back to a return domain, from Postfix, Exim and crafted reports."""

import json
import os
import pathlib
import smtplib
import subprocess
import sys

import bulk_world
import cases
import exim
import guide
import harness
import installed_world
import netns
import postfix
import reports_world as reports
from cases import expect, expect_equal

GUIDE = harness.ROOT / "docs/guides/campaign-software.md"

# Exim accepts every recipient, and fails afterwards: by itself, or at the sink.
EXIM_ROUTERS = f"""back:
  driver = manualroute
  domains = {reports.RETURN_DOMAIN}
  route_list = * 127.0.0.1::{{node}}
  self = send
  transport = remote
gone:
  driver = redirect
  local_parts = gone
  allow_fail
  data = :fail: no such user here
onward:
  driver = manualroute
  route_list = * 127.0.0.1::{{sink}}
  self = send
  transport = remote
"""
EXIM_TRANSPORT = "remote:\n  driver = smtp\n  hosts_avoid_tls = *\n  hosts_try_fastopen =\n"


def route(world, port, *domains, policy=""):
    routes = [f'routes {{ destination: "{domain}" next_hop: "[127.0.0.1]:{port}" }}' for domain in domains]
    world.set_policy("\n".join([reports.STREAM, *routes, policy]))


def bouncing_postfix(world):
    """It accepts everything, passes it on to the sink, and sends its DSNs to the last node."""
    back = f"{reports.RETURN_DOMAIN}=smtp:[{world.address(world.nodes[-1])}]:{world.nodes[-1].smtp_port}"
    return postfix.Postfix(world.sink.port, extra=f"transport_maps = inline:{{ {back} }}\n")


def expect_bounce(world, address, bounce_class):
    event = reports.wait_event(world, "bounced", address)
    expect_equal((event["late"], event["bounce_class"], event["suppresses"]),
                 (True, bounce_class, bounce_class == "unknown_user"), f"the bounce of {address}: {event['text']}")
    return event


def from_postfix(world):
    world.sink.refuse("listed.test", "550 5.1.1 Client host blocked using zen.spamhaus.org")
    with bouncing_postfix(world) as server:
        route(world, server.port, "postfix.example", "listed.test")
        reports.send_news(world, ["reject@postfix.example", "fine@postfix.example", "jane@listed.test"])
        expect_bounce(world, "jane@listed.test", "blocked")
        event = expect_bounce(world, "reject@postfix.example", "unknown_user")
    expect_equal((event["user"], event["stream"], event["sender"]), ("shop", "news", bulk_world.SENDER), "its origin")
    reports.wait_suppressed(world, "reject@postfix.example")
    expect("jane@listed.test" not in reports.suppressed(world), "a block list suppressed the recipient")
    reports.send_news(world, ["reject@postfix.example"])
    reports.wait_event(world, "suppressed", "reject@postfix.example")


def from_exim(world):
    routers = EXIM_ROUTERS.format(node=world.nodes[1].smtp_port, sink=world.sink.port)
    with exim.Exim(parts=exim.Parts(recipient="  accept", routers=routers, transports=EXIM_TRANSPORT)) as server:
        route(world, server.port, "exim.example")
        reports.send_news(world, ["reject@exim.example", "gone@exim.example"])
        for address in ("reject@exim.example", "gone@exim.example"):
            expect_bounce(world, address, "unknown_user")
    reports.wait_suppressed(world, "reject@exim.example", "gone@exim.example")


def delivered(world, address):
    reports.send_news(world, [address])
    return world.wait_for(address)[0]


def once_on_any_node(world):
    address = "once@people.test"
    answer = world.request("POST", "/v1/messages", {
        "from": bulk_world.SENDER, "to": [address], "subject": "x", "text": "y", "stream": "news", "tags": ["spring"],
        "metadata": {"customer": "7"}})
    expect_equal(answer.status, 202, answer.body)
    record = world.wait_for(address)[0]
    for node in world.nodes:
        reports.send_report(world, record.sender.upper(), reports.dsn("redacted@people.test"), node)
    for node in world.nodes:
        reports.send_report(world, reports.FEEDBACK_ADDRESS, reports.arf(record.content), node)
    event = reports.wait_event(world, "complained", address)
    expect_equal((event["tags"], json.loads(event["metadata"])), (["spring"], {"customer": "7"}), "its labels")
    for node in world.nodes:
        types = [one["type"] for one in node.cli_json("trace", "--to", address)["messages"][0]["events"]]
        expect_equal(types, ["accepted", "delivered", "bounced", "complained"], "the trace")


def harmless_reports(world):
    record = delivered(world, "away@people.test")
    before = len(world.sink.records())
    large = b"Auto-Submitted: auto-replied\r\n\r\n" + b"This user does not exist until Monday.\r\n" * 60000
    reports.send_report(world, record.sender, large)
    reports.send_report(world, record.sender, reports.dsn("away@people.test", "450 4.1.1 User unknown", "delayed"))
    reports.send_report(world, reports.FEEDBACK_ADDRESS, reports.arf(record.content, "auth-failure"))
    reports.send_report(world, reports.FEEDBACK_ADDRESS, reports.arf(b"To: away@people.test\r\n\r\n"))
    reports.wait_event(world, "unclassified", "away@people.test")
    expect(reports.wait_event(world, "deferred", "away@people.test")["late"], "the delay is not marked as late")
    cases.wait_until(lambda: [event for event in reports.events(world, "unclassified") if "token" in event["text"]],
                     reports.SECONDS, "the event of the report without a token")
    reports.send_news(world, ["away@people.test"])
    world.wait_for("away@people.test", 2)
    expect_equal(len(world.sink.records()), before + 1, "messages at the sink: reports are not answered")


def recipients(world):
    path = delivered(world, "rcpt@people.test").sender
    wrong = path[:30] + ("a" if path[30] != "a" else "b") + path[31:]
    with world.smtp(user=None) as client:
        for addresses, codes in (([wrong, f"sales@{reports.RETURN_DOMAIN}", path], [550, 550, 250]),
                                 ([path, reports.FEEDBACK_ADDRESS], [250, 452]),
                                 ([f"postmaster@{reports.RETURN_DOMAIN}", path], [250, 452]),
                                 ([path.replace(reports.RETURN_DOMAIN, "other.example")], [550])):
            client.mail("")
            expect_equal([client.rcpt(address)[0] for address in addresses], codes, f"replies to {addresses}")
            client.rset()
        client.sendmail("admin@people.test", [f"Postmaster@{reports.RETURN_DOMAIN}"], "Subject: Question\r\n\r\nx\r\n")
    world.wait_for("operator@outside.test")
    with world.smtp() as client:
        refused = client.sendmail(bulk_world.SENDER, [path, "mixed@people.test"], f"From: {bulk_world.SENDER}\r\n\r\nx")
        expect_equal({address: reply[0] for address, reply in refused.items()}, {"mixed@people.test": 452}, "refused")


def follow_the_guide(world):
    def run(words, **replacements):
        script = guide.block(GUIDE, words)
        for old, new in replacements.items():
            expect(old in script, f"the guide no longer has {old}")
            script = script.replace(old, new)
        done = subprocess.run(["sh", "-e", "-c", script], cwd=world.folder, env=environment, text=True,
                              capture_output=True, timeout=reports.SECONDS, check=False)
        expect_equal(done.returncode, 0, f"{script}{done.stdout}{done.stderr}")
        return done.stdout

    programs = pathlib.Path(harness.find_binary("ops/cli/holdfast")).absolute().parent
    environment = {**os.environ, "PATH": f"{programs}:{os.environ['PATH']}", "HOLDFAST_SOCKET": str(world.node.socket)}
    environment["PASSWORD"] = json.loads(run("user add", **{"user add": "--output json user add"}))["password"]
    (world.folder / "listmonk-token").write_text("api:token\n")
    world.sink.refuse("people.example", "550 5.1.1 User unknown")
    with bouncing_postfix(world) as server, reports.Receiver() as listmonk:
        route(world, server.port, "people.example", policy=guide.block(GUIDE, "streams {"))
        run("webhook add", **{"https://lists.shop.example": listmonk.url})
        run("swaks", **{"mx1.shop.example:587": f"127.0.0.1:{world.smtp_port(world.node, bulk_world.USER)}"})
        post = cases.wait_until(listmonk.taken, reports.SECONDS, "listmonk's bounce")[0]
    bounce = json.loads(post.body)
    expect_equal((post.path, post.headers["authorization"]), ("/webhooks/bounce", "Basic YXBpOnRva2Vu"), "the request")
    expect_equal((bounce["email"], bounce["type"], bounce["meta"]["campaign"]),
                 ("jane@people.example", "hard", "spring-sale"), "the bounce")
    cases.wait_until(lambda: "spring-sale" in run("mailing list"), reports.SECONDS, "the campaign is listed", poll=0.2)
    reports.wait_suppressed(world, "jane@people.example")
    lines = [line for line in run("suppression show").splitlines() if "reported by a DSN" in line]
    expect(any("jane@people.example" in line for line in lines), "`holdfast events` lacks the bounce")
    expect("@people.example" not in lines[-1] and "address suppressed" in lines[-1], f"the trace ends with {lines[-1]}")


def without_quorum(world):
    record = delivered(world, "quorum@people.test")
    client = world.smtp(user=None)
    client.mail("")
    expect_equal(client.rcpt(record.sender)[0], 250, "RCPT")
    for node in world.nodes[1:]:
        node.kill()
    try:
        code = client.data(reports.dsn("quorum@people.test"))[0]
    except smtplib.SMTPDataError as error:
        code = error.smtp_code
    expect_equal(code, 451, "the reply without a quorum")


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    with installed_world.World() as world:
        counter.run("docs/guides/campaign-software.md", follow_the_guide, world)
    with bulk_world.World(nodes=3, policy=reports.STREAM, steady_leaders=False) as world:
        counter.run("Postfix's bounce suppresses an unknown recipient only", from_postfix, world)
        counter.run("Exim's bounces suppress", from_exim, world)
        counter.run("a report counts once, on any node", once_on_any_node, world)
        counter.run("delays, vacation replies and reports without a token change nothing", harmless_reports, world)
        counter.run("recipients at the return domain", recipients, world)
        counter.run("no 250 without a quorum", without_quorum, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
