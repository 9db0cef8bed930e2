"""Stored templates by Holdfast's API and by Mailgun's and SendGrid's own clients; follows their guide.

These clients default to the real services, so the test runs in a network namespace that has no route out.
"""

import json
import os
import re
import shlex
import subprocess
import sys

import api_schema
import cases
import guide
import harness
import installed_world
import netns
from bulk_world import DOMAIN, SECONDS, SENDER
from cases import expect, expect_equal, wait_until
from provider_clients import client, received, stream_of, subject_and_html

PAGE = harness.ROOT / "docs/guides/templates-and-tracking.md"
SENDGRID_ID = "d-" + "0123456789abcdef" * 2
ORDER = "<p>{{user.name}}{{missing}}</p>{{#each items}}<i>{{this.title}}</i>{{/each}}{{{raw}}}"
VALUES = {"user": {"name": "<Zoë>"}, "items": [{"title": "a&b"}, {"title": "{{raw}}"}], "raw": "<hr>"}
ORDER_HTML = "<p>&lt;Zoë&gt;</p><i>a&amp;b</i><i>{{raw}}</i><hr>"


def the_guide(world):
    def run(words):
        script = guide.block(PAGE, words).replace("https://relay.example.com", world.url())
        done = subprocess.run(["bash", "-ec", script], env={**os.environ, **world.curl_environment, "KEY": world.key},
                              capture_output=True, text=True, timeout=SECONDS, check=False)
        expect_equal(done.returncode, 0, f"{script}{done.stdout}{done.stderr}")
        return json.loads(done.stdout)

    run("-X PUT")
    run("anna@people.test")
    subject, html = subject_and_html(world, "anna@people.test")
    expect(subject == "Welcome, Anna" and "https://shop.example/offers" in html, f"{subject}: {html}")
    world.set_policy(guide.block(PAGE, "allow_tracking").replace("https://relay.example.com", world.url()))
    run("/v1/mailings")
    for path in re.findall(r"/track/\w+/\w+", subject_and_html(world, "bo@people.test")[1]):
        world.request("GET", path, key="")
    events = wait_until(lambda: (found := run("/v1/events")["events"]) and len(found) == 2 and found, SECONDS, "events")
    expect_equal({one["type"]: one.get("url") for one in events},
                 {"opened": None, "clicked": "https://shop.example/offers"}, "the events")
    run('"stream": "bulk"')
    link = re.search(r"/track/click/\w+", subject_and_html(world, "cleo@people.test")[1])[0]
    expect_equal(world.request("GET", link, key="").headers["Location"], "https://shop.example/offers", "one message")
    for command, status in zip(guide.block(PAGE, "revoke-links").splitlines(), (410, 302), strict=True):
        world.node.cli(*shlex.split(command)[1:])
        expect_equal(world.request("GET", link, key="").status, status, command)
    expect(re.search(r"tracking .* works at", world.node.cli("doctor", check=False).stdout), "doctor tries the link")


def own_api(world):
    description = api_schema.Description(world)

    def call(method, path, body=None, key=None):
        return description.check(method, path, world.request(method, path, body, key))

    def refusal(method, path, body):
        answer = call(method, path, body)
        return answer.status, answer.json()["errors"][0]["pointer"], answer.json()["errors"][0]["detail"]

    path, stored = "/v1/templates/Reset", {"subject": "For {{name}}", "text": "{{code}}"}
    expect_equal([call("PUT", path, stored).status for _ in range(2)], [201, 200], "create and replace")
    expect_equal(call("PUT", path, call("GET", path.lower()).json()).json()["text"], "{{code}}", "what was read")
    expect("reset" in [one["name"] for one in call("GET", "/v1/templates").json()["templates"]], "the list")
    message = {"template": "reset", "from": SENDER, "to": "Cy <refused@people.test>"}
    call("PUT", "/v1/templates/linked", {"html": "{{unsubscribe_url}}"})
    for body, pointer, words in (
            ({**message, "template": "linked", "cc": "refused@far.test"}, "/html", "for one recipient"),
            ({**message, "template": "linked", "stream": "nowhere"}, "/stream", "nowhere"),
            ({**message, "template": "gone"}, "/template", "gone"), (message, "/text", "code"),
            ({**message, "html": "x"}, "/html", "stored template"),
            ({**message, "variables": {"code": "1", "name": "a\r\nBcc: b@people.test"}}, "/subject", "line break")):
        status, place, detail = refusal("POST", "/v1/messages", body)
        expect((status, place) == (400, pointer) and words in detail, f"{body}: {status} {place} {detail}")
    mailing = {"template": "gone", "recipients": ["refused@people.test"]}
    expect_equal(refusal("POST", "/v1/mailings", mailing)[:2], (400, "/template"), "a mailing's unknown template")
    for wrong, words in (({"html": "\n{{#if a}}"}, "line 2"), ({"html": "x" * (256 << 10)}, "256 KiB")):
        expect(words in refusal("PUT", path, wrong)[2], f"no refusal with `{words}`")
    other = world.add_user("other")
    expect_equal([call(method, path, key=other).status for method in ("GET", "DELETE")], [404, 404], "another user")
    expect_equal(call("POST", "/v1/messages", {**message, "variables": {"code": 1}}, other).status, 400, "its mail")
    draft = call("POST", "/v1/mailings", {"template": "reset", "from": SENDER, "draft": True}).json()["mailing"]["id"]
    expect_equal([call("DELETE", path).status for _ in range(2)], [204, 404], "delete")
    call("PUT", f"/v1/mailings/{draft}/batches/0",
         {"recipients": [{"email": "queued@people.test", "name": "Di", "variables": {"code": 7}}]})
    call("POST", f"/v1/mailings/{draft}/start", {"batches": 1})
    expect_equal(received(world, "queued@people.test")["Subject"], "For Di", "mail whose template was deleted")
    expect_equal(world.arrived("refused@people.test"), [], "refused mail")


def a_repeat_gets_the_first_answer_after_its_template_has_changed(world):
    message = {"template": "changing", "from": SENDER, "subject": "x"}
    requests = [("/v1/messages", {**message, "to": "repeat1@people.test"}),
                ("/v1/mailings", {**message, "recipients": ["repeat2@people.test"]}),
                ("/v1/mailings", {**message, "draft": True})]

    def answers():
        found = [world.request("POST", path, body, headers={"Idempotency-Key": f"repeat-{number}"})
                 for number, (path, body) in enumerate(requests)]
        return [(one.status, one.json().get("mailing", one.json()).get("id")) for one in found]

    expect_equal(answers(), 3 * [(400, None)], "without the template")
    world.request("PUT", "/v1/templates/changing", {"text": "first"})
    first = answers()
    expect_equal([status for status, _ in first], [202, 202, 201], "the first answers")
    world.request("PUT", "/v1/templates/changing", {"text": "{{missing}}"})
    expect_equal(answers(), first, "after a change")
    world.request("DELETE", "/v1/templates/changing")
    expect_equal(answers(), first, "after the deletion")
    requests[1][1]["subject"] = "another request"
    expect_equal(answers()[1][0], 422, "another request with the key")


def the_number_is_limited_and_a_new_user_starts_without_any(world):
    key = world.add_user("former")
    statuses = [world.request("PUT", f"/v1/templates/t{number}", {"text": "x"}, key).status for number in range(301)]
    expect_equal(statuses, 300 * [201] + [409], "the answers")
    expect_equal(world.request("PUT", "/v1/templates/t0", {"text": "y"}, key).status, 200, "replacing one")
    world.node.cli("user", "remove", "former")
    expect_equal(world.request("GET", "/v1/templates", key=world.add_user("former")).json(), {"templates": []}, "list")


def mailgun_js(world):
    headers = json.dumps({"Subject": "Order for {{user.name}}", "From": f"Shop <{SENDER}>"})
    results = client(
        world, "mailgun_js.js",
        ["templates.create", DOMAIN, {"name": "Order", "description": "one", "template": "old", "headers": headers}],
        ["templates.create", DOMAIN, {"name": "order", "template": "again"}],
        ["templates.create", DOMAIN, {"name": "helper", "template": "{{upper name}}"}],
        ["templates.createVersion", DOMAIN, "order", {"tag": "draft", "template": "not for recipients"}],
        ["templates.createVersion", DOMAIN, "order", {"tag": "v2", "template": "newer", "active": "yes"}],
        ["templates.updateVersion", DOMAIN, "order", "v2", {"template": ORDER}],
        ["templates.update", DOMAIN, "order", {"description": "two"}],
        ["templates.get", DOMAIN, "order", {"active": "yes"}],
        ["templates.listVersions", DOMAIN, "order"],
        ["templates.create", DOMAIN, {"name": "batch", "template": "{{a}} %recipient.b% {{recipient.c.d}} {{e}}"}],
        ["templates.all", DOMAIN, {"limit": 1}])
    expect_equal([one["status"] for one in results[1:7]], [400, 400, 400, 200, 200, 200], f"{results}")
    expect_equal((results[7]["description"], results[7]["version"]["template"]), ("two", ORDER), "the template")
    expect_equal([one["tag"] for one in results[8]["template"]["versions"]], ["v2"], "the versions")
    expect({"batch", "order"} <= {one["name"] for one in results[10]}, f"the list: {results[10]}")
    values = {f"{name}@people.test": {"b": f"<{name}>", "c": {"d": name.upper()}} for name in ("mg3", "mg4")}
    results = client(
        world, "mailgun_js.js",
        ["messages.create", DOMAIN, {"to": "mg1@people.test", "template": "order", "t:variables": json.dumps(VALUES)}],
        ["messages.create", DOMAIN, {"to": "mg2@people.test", "template": "order", "subject": "Own", "t:version": "v2",
                                     "h:X-Mailgun-Variables": json.dumps(VALUES)}],
        ["messages.create", DOMAIN, {"from": SENDER, "to": list(values), "template": "batch",
                                     "subject": "%recipient.b%",
                                     "t:variables": json.dumps({"a": "all", "e": "%recipient.b%"}),
                                     "recipient-variables": json.dumps(values), "o:tracking-opens": True}],
        ["templates.destroy", DOMAIN, "batch"],
        ["messages.create", DOMAIN, {"to": "refused@people.test", "template": "order", "t:version": "initial"}],
        ["messages.create", DOMAIN, {"to": "refused@people.test", "template": "batch"}])
    expect_equal([one["status"] for one in results], [200, 200, 200, 200, 400, 400], f"{results}")
    expect("batch" in results[-1]["error"], f"{results[-1]}")
    expect_equal(subject_and_html(world, "mg1@people.test"), ("Order for <Zoë>", ORDER_HTML), "t:variables")
    expect_equal(subject_and_html(world, "mg2@people.test"), ("Own", ORDER_HTML), "X-Mailgun-Variables")
    expect_equal(stream_of(world, "mg1@people.test"), "*api", "a single message's stream")
    subject, html = subject_and_html(world, "mg4@people.test")
    expect(subject == "<mg4>" and re.fullmatch(r"all &lt;mg4&gt; MG4 &lt;mg4&gt;<img .*/track/open/.*>", html), html)


def sendgrid_mail(world):
    stored = {"subject": "Order for {{user.name}}", "html": ORDER, "text": "See https://shop.example/{{missing}}.",
              "allow_raw_html": True}
    expect_equal(world.request("PUT", f"/v1/templates/{SENDGRID_ID}", stored).status, 201, "the template")
    expect_equal(world.request("PUT", "/v1/templates/d-2", {"html": "{{upper name}}"}).status, 400, "a helper")
    mail = {"from": SENDER, "templateId": SENDGRID_ID, "subject": "not used", "hideWarnings": True}
    several = [{"to": f"sg{number}@people.test", "dynamicTemplateData": VALUES} for number in (2, 3)]
    results = client(
        world, "sendgrid_js.js", {**mail, "to": "sg1@people.test", "dynamicTemplateData": VALUES},
        {**mail, "personalizations": several,
         "trackingSettings": {"clickTracking": {"enable": True, "enableText": True}}},
        {**mail, "to": "refused@people.test", "templateId": "d-1"})
    expect_equal([one["status"] for one in results], [202, 202, 400], f"{results}")
    error = results[-1]["errors"][0]
    expect(error["field"] == "template_id" and "d-1" in error["message"], f"{error}")
    for address in ("sg1@people.test", "sg3@people.test"):
        expect_equal(subject_and_html(world, address), ("Order for <Zoë>", ORDER_HTML), address)
    expect_equal(stream_of(world, "sg1@people.test"), "*api", "a single message's stream")
    text = received(world, "sg3@people.test").get_body(("plain",)).get_content()
    link = re.fullmatch(r"See https://\S+(/track/click/\w+)\.\s*", text)
    expect_equal(link and world.request("GET", link[1], key="").headers["Location"], "https://shop.example/", text)


def the_command_line_lists_them(world):
    key = world.add_user("listed")
    expect("TEMPLATE" not in world.node.cli("user", "show", "listed").stdout, "a user without templates")
    for name, fields in (("b", {}), ("a", {"subject": "Hello {{name}}", "description": "Two\nlines"})):
        expect_equal(world.request("PUT", f"/v1/templates/{name}", {"text": "Hello", **fields}, key).status, 201, name)
    shown = world.running()[-1].cli("user", "show", "Listed").stdout
    expect(re.search(r"^a .* Hello {{name}} +Two.+lines\nb .* - +-\n\Z", shown, re.M), shown)
    templates = world.node.cli_json("user", "show", "listed")["users"][0]["templates"]
    expect_equal([(one["name"], one["subject"]) for one in templates], [("a", "Hello {{name}}"), ("b", "")], "JSON")


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    with installed_world.World() as world:
        counter.run("the guide", the_guide, world)
        world.set_policy(guide.block(PAGE, "allow_tracking").replace("https://relay.example.com", world.url()))
        counter.run("the command line lists them", the_command_line_lists_them, world)
        for case in (own_api, a_repeat_gets_the_first_answer_after_its_template_has_changed,
                     the_number_is_limited_and_a_new_user_starts_without_any, mailgun_js, sendgrid_mail):
            counter.run(case.__name__.replace("_", " "), case, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
