"""Webhooks and GET /v1/events, by the commands of docs/guides/webhooks.md, through outages of both sides."""

import base64
import dataclasses
import json
import re
import shlex
import shutil
import sys
import tempfile
import threading

import django
import django.conf
import jsonschema

import bulk_world
import cases
import certs
import guide
import harness
import installed_world
import netns
import reports_world as reports
import upgrades
from cases import expect, expect_equal

GUIDE = harness.ROOT / "docs/guides/webhooks.md"
SECONDS = reports.SECONDS


def from_guide(world, words, url=""):
    line = next(line for line in guide.block(GUIDE, words).splitlines() if words in line)
    return world.node.cli(*shlex.split(line.replace("https://crm.example", url))[1:]).stdout


def listed(world, name):
    return next(one for one in world.node.cli_json("webhook", "list")["webhooks"] if one["name"] == name)


def wait_state(world, name, state, problem=""):
    def reached():
        now = listed(world, name)
        return now["state"] == state and problem in now["problem"] and (
            state != "failing" or "(sent from " in now["problem"])
    cases.wait_until(reached, SECONDS, lambda: f"{state}: {listed(world, name)}", poll=0.2)


def send(world, prefix, count, key=None):
    """Returns when the sink has all of them."""
    addresses = [f"{prefix}{number}@people.test" for number in range(count)]
    message = {"from": bulk_world.SENDER, "to": addresses, "subject": "x", "text": "y", "tags": [prefix],
               "metadata": {"order": "7"}}
    cases.wait_until(lambda: world.request("POST", "/v1/messages", message, key,
                                           headers={"Idempotency-Key": prefix}).status == 202, SECONDS, "202")
    if prefix.startswith("reject"):
        reports.wait_event(world, "bounced", addresses[-1])
    else:
        reports.wait_event(world, "delivered", addresses[-1])


def by_the_guide(world):
    with reports.Receiver() as crm:
        send(world, "reject-before", 1)
        secret = re.search(r"whsec_\S+", from_guide(world, "webhook add", crm.url))[0]
        expect(secret not in from_guide(world, "webhook list"), "the list shows the secret")
        send(world, "reject-first", 1)
        event = cases.wait_until(crm.events, SECONDS, "the bounce")[0]
        expect_equal((event["recipients"], event["tags"], event["metadata"]),
                     (["reject-first0@people.test"], ["reject-first"], {"order": "7"}), "the first event")
        expect_equal(list(event), list(json.loads(guide.block(GUIDE, "mail.events"))["data"][0]), "the guide's fields")
        from_guide(world, "webhook pause")
        wait_state(world, "crm", "paused", "CRM maintenance")
        send(world, "reject-paused", 1)
        expect_equal(len({one["id"] for one in crm.events()}), 1, "events while it is paused")
        crm.status = 307
        from_guide(world, "webhook resume")
        wait_state(world, "crm", "failing", "redirect")
        crm.status = 410
        wait_state(world, "crm", "paused", "410")
        expect('holdfast_webhook_gone{webhook="crm"} 1' in world.node.http("/metrics")[1], "no metric for the alert")
        crm.status = 200
        from_guide(world, "webhook resume")
        cases.wait_until(lambda: len({one["id"] for one in crm.events()}) == 2, SECONDS, "the waiting event")
        expect_equal({post.path for post in crm.posts}, {"/hook"}, "paths: a redirect is not followed")
        expect_equal(reports.verify(secret, crm.posts), {"ok"}, "signatures")
        expect("ok" not in reports.verify("whsec_" + "A" * 44, crm.posts), "another secret verifies")
        crm.posts.clear()
        from_guide(world, "webhook replay")
        cases.wait_until(lambda: len({one["id"] for one in crm.events()}) == 3, SECONDS, "all three bounces")
        world.node.cli("webhook", "remove", "crm")
    expect_equal(world.node.cli_json("webhook", "list")["webhooks"], [], "webhooks after the removal")


def bad_input(world):
    url = "http://127.0.0.1:1/"
    for arguments, words in ((["add", "a", "http://crm.invalid/"], "only https"), (["add", "a", "file:///x"], "URL"),
                             (["add", "a b", url], "name"), (["add", "a", url, "--types", "printed"], "event type"),
                             (["add", "a", url, "--user", "nobody"], "no user"),
                             (["add", "a", url, "--connections-max", "101"], "at most 100"),
                             (["add", "a", url, "--receiver-authority", str(GUIDE)], "PEM"),
                             (["add", "a", url, "--basic-auth", "a:b"], "only the user"),
                             (["change", "a", "--url", url], "no webhook"),
                             (["add", "a", url, "--format", "xml"], "format"), (["resume", "a"], "no webhook")):
        run = world.node.cli("webhook", *arguments, check=False)
        expect(run.returncode != 0 and words in run.stderr, f"{arguments}: {run.stderr}")
    for query in ("after=x", "limit=0", "since=2026-12-17", "types=printed", "user=other"):
        answer = world.request("GET", f"/v1/events?{query}")
        expect(answer.status == 400 and query.split("=")[0].encode() in answer.body, f"{query}: {answer.body}")


def pages(world):
    other = world.add_user("other")
    send(world, "theirs", 2, other)
    send(world, "ours", 20)
    description = world.request("GET", "/v1/openapi.json").json()
    schema = {**description, "$ref": "#/components/schemas/EventPage"}
    expected = sorted(event["id"] for event in reports.events(world) if event["user"] == "shop")
    ids, query = [], "limit=7"
    for turn in range(len(expected)):
        page = world.request("GET", f"/v1/events?{query}", node=world.nodes[turn % 3]).json()
        jsonschema.validate(page, schema)
        ids += [event["id"] for event in page["events"]]
        query = f"limit=7&after={page['cursor']}"
        if len(ids) >= len(expected):
            break
    expect_equal(sorted(ids), expected, "ids on all pages")
    for query, key, count in (("tag=ours&types=delivered", None, 20), ("tag=ours", other, 0),
                              ("recipient=THEIRS1@people.test", other, 2), ("since=2200-01-01T00:00:00Z", None, 0)):
        expect_equal(len(world.request("GET", f"/v1/events?{query}", key=key).json()["events"]), count, query)
    sender = world.add_user("sender", scopes="send")
    expect_equal(world.request("GET", "/v1/events", key=sender).status, 403, "without the scope")


def mailgun_format(world):
    django.conf.settings.configure()
    django.setup()
    from anymail.webhooks.mailgun import MailgunTrackingWebhookView
    from django.test import RequestFactory
    with reports.Receiver() as application:
        url = application.url.replace("127.0.0.1", "hook:p%40ss@localhost")
        secret = world.node.cli_json("webhook", "add", "anymail", url, "--format", "mailgun", "--user",
                                     "shop")["secret"]
        send(world, "gun", 1)
        send(world, "reject-gun", 1)
        cases.wait_until(lambda: len({post.body for post in application.taken()}) >= 4, SECONDS, "four events")
        expect("ss@" not in world.node.cli("webhook", "list").stdout, "the list shows the password")
        world.node.cli("webhook", "remove", "anymail")
    view, seen = MailgunTrackingWebhookView(webhook_signing_key=secret, webhook_secret="hook:p@ss"), set()
    for post in application.taken():
        request = RequestFactory().post("/", post.body, content_type=post.headers["content-type"],
                                        HTTP_AUTHORIZATION=post.headers["authorization"])
        view.run_validators(request)
        event = view.parse_events(request)[0]
        expect_equal(event.metadata, {"order": "7"}, "metadata")
        seen.add((event.event_type, event.recipient, event.reject_reason))
    expect_equal(seen, {("queued", "gun0@people.test", None), ("delivered", "gun0@people.test", None),
                        ("queued", "reject-gun0@people.test", None),
                        ("bounced", "reject-gun0@people.test", "bounced")}, "what Anymail understands")


def changes(world):
    def posts_after(prefix, is_current):
        """Of a new message, once the sending node has applied the change."""
        def attempt():
            first = len(new.posts)
            send(world, f"{prefix}{first}-", 1)
            posts = cases.wait_until(lambda: new.posts[first:], SECONDS, "a request")
            return is_current(posts) and posts
        return cases.wait_until(attempt, SECONDS, f"requests after the change `{prefix}`")

    with reports.Receiver() as old, reports.Receiver() as new:
        old.status, old.fields = 429, {"Retry-After": "1200"}
        first = re.search(r"whsec_\S+", from_guide(world, "webhook add", old.url))[0]
        send(world, "reject-unsent", 1)
        cases.wait_until(lambda: any("retry_seconds=1200" in node.log_tail(500) for node in world.nodes), SECONDS,
                         "the delay of Retry-After")
        from_guide(world, "webhook change", new.url)
        cases.wait_until(lambda: "bounced" in {event["type"] for event in new.events()}, SECONDS, "the unsent event")
        second = re.search(r"whsec_\S+", from_guide(world, "webhook rotate"))[0]
        posts = posts_after("both", lambda posts: reports.verify(second, posts) == {"ok"})
        expect_equal(reports.verify(first, posts), {"ok"}, "the old secret while it is kept")
        world.node.cli("webhook", "rotate", "crm", "--secret-stdin", input_text=second)
        world.node.cli("webhook", "change", "crm", "--basic-auth", "crm", input_text="two words\n")
        posts = posts_after("basic", lambda posts: "authorization" in posts[0].headers)
        expect_equal(base64.b64decode(posts[0].headers["authorization"].split()[1]), b"crm:two words", "credentials")
        expect("ok" not in reports.verify(first, posts), "the old secret still signs")
        # curl resolves this name to loopback, but the node does not know that.
        named = new.url.replace("127.0.0.1", "crm.localhost")
        world.node.cli("webhook", "change", "crm", "--url", named, "--allow-http", "--no-basic-auth")
        posts = posts_after("plain", lambda posts: posts[0].headers["host"].startswith("crm.localhost"))
        expect("authorization" not in posts[0].headers, "Basic authentication after its removal")
        run = world.node.cli("webhook", "change", "crm", "--require-https", check=False)
        expect(run.returncode != 0 and "--allow-http" in run.stderr, run.stderr)
        new.answer = lambda body: 413 if len(body) > 5000 else 200
        send(world, "large", 60)
        cases.wait_until(lambda: len({one["id"] for one in new.events() if one["tags"] == ["large"]}) == 61, SECONDS,
                         "all events, in smaller batches")
        expect(413 in {post.status for post in new.posts}, "no batch was refused")
        world.node.cli("webhook", "remove", "crm")


def concurrent_failover(world):
    """The handler stalls after 60 requests. Once 20 more are open at once, the sending node is killed."""
    stalled, killed = [], threading.Event()

    def answer(body):
        if len(application.posts) < 60 or killed.is_set():
            return 200
        stalled.append(body)
        killed.wait(SECONDS)
        return 500

    def by_recipient():
        types = {}
        for event in (json.loads(post.body)["event-data"] for post in application.taken()):
            types.setdefault(event["recipient"], []).append(event["event"])
        return types

    with reports.Receiver() as application:
        application.answer = answer
        world.node.cli("webhook", "add", "many", application.url, "--format", "mailgun", "--user", "shop")
        for number in range(3):
            send(world, f"many{number}-", 40)
        cases.wait_until(lambda: len(stalled) >= 20, SECONDS, "20 concurrent requests")
        victim = world.nodes[cases.wait_until(lambda: int(listed(world, "many")["node_id"]), SECONDS, "a leader") - 1]
        victim.kill()
        killed.set()
        cases.wait_until(lambda: sum("delivered" in types for types in by_recipient().values()) == 120, SECONDS,
                         "all deliveries", poll=0.3)
        expect_equal({types[0] for types in by_recipient().values()}, {"accepted"}, "each recipient's first event")
    return f"{len(application.taken()) - 240} repeats"


def outages(world):
    def sending_node():
        number = cases.wait_until(lambda: int(listed(world, "all")["node_id"]), SECONDS, "a leader")
        return world.nodes[number - 1]

    def wait_for_all():
        def missing():
            return ({event["id"] for event in reports.events(world)} - before) ^ {one["id"] for one in crm.events()}
        cases.wait_until(lambda: not missing(), SECONDS, lambda: f"the same ids; they differ in {missing()}", poll=0.3)

    cases.wait_until(world.cluster.queue_empty, SECONDS, "an empty queue")
    world.node.cli("trace", "--to", "nobody@people.test")  # Waits until this node's history is current.
    before = {event["id"] for event in reports.events(world)}
    with reports.Receiver() as crm:
        secret = world.node.cli_json("webhook", "add", "all", crm.url)["secret"]
        send(world, "early", 60)
        wait_for_all()
        crm.status = 503
        for number in range(3):
            send(world, f"during{number}-", 90)
        wait_state(world, "all", "failing", "503")
        cases.wait_until(lambda: any(re.search(r'failing_seconds\{webhook="all"\} [1-9]', node.http("/metrics")[1])
                                     for node in world.nodes), SECONDS, "the metric for the alert")
        victim = sending_node()
        victim.kill()
        send(world, "after", 50)
        crm.status = 204
        wait_for_all()
        victim.start()
        send(world, "last", 10)
        wait_for_all()
        wait_state(world, "all", "active")
    expect_equal(reports.verify(secret, crm.posts), {"ok"}, "signatures")
    expect(max(len(json.loads(post.body)["data"]) for post in crm.posts) <= 100, "a batch has over 100 events")
    distinct = len({event["id"] for event in crm.events()})
    expect(len(crm.events()) - distinct <= 200, "the cursor was lost: too many repeats")
    return f"{distinct} events, {len(crm.events()) - distinct} repeats"


def one_event_fails(world):
    """Both formats at once, because each takes a quarter of a minute."""
    def refuse(body):
        return 500 if b"poison0@" in body and b"delivered" in body else 204

    def aside(name):
        return [one["id"] for one in listed(world, name)["set_aside"]["events"]]

    def addresses(receiver):
        return set(re.findall(r"(?:before|behind|poison)\d+@", str([post.body for post in receiver.taken()])))

    with reports.Receiver() as crm, reports.Receiver() as shop:
        hooks = {"picky": crm, "pickygun": shop}
        for (name, receiver), kind in zip(hooks.items(), ("standard", "mailgun")):
            receiver.answer = refuse
            world.node.cli("webhook", "add", name, receiver.url, "--types", "delivered", "--format", kind)
            world.node.cli("webhook", "pause", name)
        send(world, "before", 20)
        send(world, "poison", 1)
        for name in hooks:
            world.node.cli("webhook", "resume", name)
            wait_state(world, name, "failing", "500")
        send(world, "behind", 40)
        poison = reports.wait_event(world, "delivered", "poison0@people.test")["id"]
        for name, receiver in hooks.items():
            cases.wait_until(lambda: aside(name) == [poison], SECONDS, lambda: listed(world, name), poll=0.3)
            cases.wait_until(lambda: len(addresses(receiver)) == 60, SECONDS, f"the other recipients of {name}")
        cases.wait_until(lambda: any(one["type"] == "missing" and poison in one["text"] for one in crm.events()),
                         SECONDS, "the missing event")
        other = world.nodes[-1]
        cases.wait_until(lambda: "`holdfast webhook resend picky`" in str(other.status()["warnings"]),
                         SECONDS, "the warning")
        expect(poison in other.cli("webhook", "list").stdout, "the list names the event")
        for arguments, words in ((("picky",), "the receiver answered 500"), (("picky", "x"), "invalid event id"),
                                 (("picky", "1-99999999-0"), "has no event"), (("nobody",), "no webhook"),
                                 (("picky", "1-1-0", "--discard"), "not set aside")):
            run = other.cli("webhook", "resend", *arguments, check=False)
            expect(run.returncode == 1 and words in run.stderr, f"{arguments}: {run}")
        crm.answer = lambda _: 204
        expect_equal(other.cli("webhook", "resend", "picky").stdout, f"sent event {poison}\n", "the output")
        other.cli("webhook", "resend", "pickygun", "--discard")
        expect_equal((len(addresses(crm)), len(addresses(shop))), (61, 60), "recipients")
        expect("webhook" not in str(other.status()["warnings"]), "the warnings have ended")
        for name in hooks:
            world.node.cli("webhook", "remove", name)


def lost_history():
    with bulk_world.World() as world, reports.Receiver() as crm:
        world.node.cli("webhook", "add", "crm", crm.url, "--types", "delivered")
        world.node.cli("webhook", "pause", "crm")
        send(world, "lost", 1)
        node = world.node
        node.terminate()
        shutil.rmtree(node.data / "history")
        node.start()
        node.wait_admin_service()
        node.cli("webhook", "resume", "crm")
        send(world, "kept", 1)
        cases.wait_until(lambda: {event["type"] for event in crm.events()} == {"missing", "delivered"}, SECONDS,
                         lambda: f"a missing event among {crm.events()}")


def https():
    with tempfile.TemporaryDirectory() as first, tempfile.TemporaryDirectory() as second:
        trusted, untrusted = certs.self_signed(first), certs.self_signed(second)
        with (bulk_world.World(environment={"SSL_CERT_FILE": str(trusted[0])}) as world,
              reports.Receiver(trusted) as crm, reports.Receiver(untrusted) as other):
            secret = world.node.cli_json("webhook", "add", "crm", crm.url)["secret"]
            world.node.cli("webhook", "add", "other", other.url)
            send(world, "secure", 1)
            cases.wait_until(lambda: "delivered" in {event["type"] for event in crm.events()}, SECONDS, "the event")
            wait_state(world, "other", "failing", "certificate")
            expect_equal(other.posts, [], "posts to the untrusted receiver")
            world.node.cli("webhook", "change", "other", "--receiver-authority", str(untrusted[0]))
            cases.wait_until(other.events, SECONDS, "events, with the private CA")
            world.node.cli("webhook", "add", "many", f"{crm.url}/many", "--format", "mailgun")
            send(world, "shared", 20)
            cases.wait_until(lambda: len(crm.taken("/many")) >= 40, SECONDS, "events on several connections")
            expect("webhook=many" not in world.node.log_tail(500), "a further connection failed")
    expect_equal(reports.verify(secret, crm.taken("/")), {"ok"}, "signatures")


def one_node_cannot_connect():
    """The first node does not trust the receiver's certificate."""
    with tempfile.TemporaryDirectory() as folder:
        trusted = certs.self_signed(folder)
        with (bulk_world.World(nodes=3, environment={"SSL_CERT_FILE": str(trusted[0])}) as world,
              reports.Receiver(trusted) as crm):
            node = world.node
            node.terminate()
            node.options = dataclasses.replace(node.options, environment={})
            node.start()
            upgrades.wait_whole(world.cluster)
            for group in range(1, len(world.cluster.status()["groups"])):
                world.cluster.transfer(group, 1)
            node.cli("webhook", "add", "crm", crm.url)
            send(world, "first", 1)
            cases.wait_until(crm.events, SECONDS, lambda: f"events from another node: {listed(world, 'crm')}")
            wait_state(world, "crm", "active")
            expect_equal(listed(world, "crm")["node_id"], "2", "the sending node")
            world.nodes[1].kill()
            send(world, "second", 1)
            cases.wait_until(lambda: "second0@people.test" in str(crm.events()), SECONDS,
                             lambda: f"events after the loss of that node: {listed(world, 'crm')}")


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    with installed_world.World(nodes=3) as world:
        counter.run("docs/guides/webhooks.md", by_the_guide, world)
        counter.run("a webhook is changed and its secret rotated without a gap", changes, world)
        counter.run("concurrent requests stay in order and complete across a failover", concurrent_failover, world)
    with bulk_world.World(nodes=3) as world:
        counter.run("bad input", bad_input, world)
        counter.run("pages of /v1/events have each of a user's events once", pages, world)
        counter.run("Anymail accepts the mailgun format", mailgun_format, world)
        counter.run("an event that always fails is set aside, and can be sent again", one_event_fails, world)
    with bulk_world.World(nodes=3, steady_leaders=False) as world:
        counter.run("no event is lost in outages of both sides", outages, world)
    counter.run("what the history has lost arrives as missing", lost_history)
    counter.run("an HTTPS receiver needs a trusted certificate", https)
    counter.run("a webhook leaves a node that cannot connect", one_node_cannot_connect)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
