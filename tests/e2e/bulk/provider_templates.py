"""SendGrid's and Mailgun's tags, sent with their own clients, and the links in such mail, followed by Chromium.

These clients default to the real services, so the test runs in a network namespace that has no route out.
"""

import html
import json
import re
import subprocess
import sys
import urllib.parse

import browser
import bulk_world
import cases
import harness
import netns
import reports_world
from bulk_world import DOMAIN, SECONDS, SENDER
from cases import expect, expect_equal, wait_until
from provider_clients import client, received, stream_of, subject_and_html
from shop_site import Shop

FORM = {"Content-Type": "application/x-www-form-urlencoded"}
TRACKED = {"track_opens": True, "track_clicks": True}
OFFER = '<a href="https://shop.example/offer">x</a> <a href="{{unsubscribe_url}}">Leave</a>'
ENCODED = "=?utf-8?B?SW52b2ljZQ==?="


def policy(world, path=""):
    return (f'streams {{ name: "bulk" unsubscribe_url: "{world.url(world.nodes[0])}{path}" allow_tracking: true }}\n'
            'streams { name: "orders" default_for: "billing" }\nstreams { name: "plain" kind: BULK }')


def store(world, name, key=None, **content):
    answer = world.request("PUT", f"/v1/templates/{name}", {"from": SENDER, "subject": "x", **content}, key)
    expect(answer.status in (200, 201), answer.body)


def sendgrid(world, *messages):
    return client(world, "sendgrid_js.js", *({"from": SENDER, "hideWarnings": True, **one} for one in messages))


def mailgun(world, *messages):
    return client(world, "mailgun_js.js", *(["messages.create", DOMAIN, {"from": SENDER, **one}] for one in messages))


def expect_accepted(results):
    expect(all(one["status"] in (200, 202) for one in results), f"{results}")


def body(world, address):
    return subject_and_html(world, address)[1]


def send(world, address, key=None, **fields):
    answer = world.request("POST", "/v1/messages", {"template": "offer", "to": address, **fields}, key)
    expect_equal(answer.status, 202, answer.body)


def paths(world, address):
    """Of the tracked link, the unsubscribe link and the image."""
    return [urllib.parse.urlsplit(url).path for url in re.findall(r'(?:href|src)="([^"]+)"', body(world, address))]


def status(world, path, node=None):
    return world.request("GET", path, key="", node=node).status


def outcome(world, address, count=1):
    """Of the newest message, once `count` have ended."""
    def ended():
        found = [one["recipients"][0]["outcome"] for one in world.node.cli_json("trace", "--to", address)["messages"]]
        return len(found) >= count and "queued" not in found and found[0]
    return wait_until(ended, SECONDS, f"the mail of {address} ends")


def ignored(world, address):
    outcome(world, address)
    return " ".join(re.findall(r"no effect: (.*)", world.node.cli("trace", "--to", address).stdout))


def unsubscribe_in_browser(world, chromium, shop, address):
    """The page may load nothing but Holdfast's image."""
    shop.pages[f"/{address}"] = (f"""<meta http-equiv="Content-Security-Policy" content="default-src 'none'; """
                                 f"""img-src {world.url()}">{body(world, address)}""")
    page = chromium.open(f"{shop.url}/{address}")
    page.wait("[...document.querySelectorAll('img[src*=\"/track/open/\"]')].every((one) => one.naturalWidth === 1)")
    link = page.eval("document.querySelector('a[href*=\"/unsubscribe/\"]').href")
    page.close()
    expect(link.startswith(world.url()), link)
    page = chromium.open(link)
    page.eval("document.querySelector('button').focus()")
    page.press("Enter")
    reports_world.wait_suppressed(world, address)
    page.close()


def every_unsubscribe_tag_becomes_a_link_that_works(world):
    targets = ["<%asm_global_unsubscribe_raw_url%>", "<%asm_group_unsubscribe_raw_url%>", "<%asm_preferences_raw_url%>",
               "[Unsubscribe]", "[Unsubscribe_Preferences]", "%unsubscribe_url%", "{{unsubscribe_url}}"]
    source = "".join(f'<a href="{one}">[Unsubscribe]</a>' for one in targets) + "<%asm_group_unsubscribe_url%>{{v}}"
    store(world, "d-tags", html=source + '{{#each list}}<a href="{{{unsubscribe}}}">x</a>{{/each}}')
    store(world, "tags", html=source)
    values = {"v": targets[0], "list": [1]}
    mail = {"templateId": "d-tags", "dynamicTemplateData": values}
    expect_accepted(sendgrid(world, {**mail, "to": "tag1@people.test"},
                             {**mail, "to": ["tag2@people.test", "tag3@people.test"], "isMultiple": True}))
    expect_accepted(mailgun(world, {"template": "d-tags", "to": "tag4@people.test", "t:variables": json.dumps(values)}))
    send(world, "tag5@people.test", template="tags", variables=values)
    world.request("POST", "/v1/mailings", {"template": "tags", "summary": False,
                                           "recipients": [{"email": "tag6@people.test", "variables": values}]})
    with browser.Browser() as chromium, Shop() as shop:
        for number in range(1, 7):
            address = f"tag{number}@people.test"
            text = body(world, address)
            links = re.findall(r'href="([^"]*)"', text)
            expect(len(links) == (9 if number < 5 else 8) and len(set(links)) == 1, text)
            expect(">Unsubscribe From This List</a>" + html.escape(targets[0]) in text and ">[Unsubscribe]<" in text,
                   text)
            unsubscribe_in_browser(world, chromium, shop, address)


def tags_in_the_content_of_a_request_become_links(world):
    mail = {"subject": "x", "html": '<a href="<%asm_group_unsubscribe_raw_url%>">x</a>'}
    footer = {"subject": "x", "html": "x", "trackingSettings": {"subscriptionTracking": {"enable": True}}}
    expect_accepted(sendgrid(world, {**mail, "to": "own1@people.test"}, {**footer, "to": "own2@people.test"},
                             {**mail, "to": ["own3@people.test", "own4@people.test"], "isMultiple": True},
                             {**footer, "to": ["own5@people.test", "own6@people.test"]}))
    expect_accepted(mailgun(world, {"to": "own7@people.test", "html": '<a href="%unsubscribe_url%">x</a>'}))
    for number in (1, 2, 4, 7):
        expect_equal(status(world, paths(world, f"own{number}@people.test")[0]), 200, f"link {number}")
    expect("subscription_tracking: an unsubscribe link is for one" in ignored(world, "own5@people.test"), "two readers")


def a_single_message_keeps_its_stream(world):
    billing = world.add_user("billing")
    for key, address, stream in ((None, "single1@people.test", "*api"), (billing, "single2@people.test", "orders")):
        store(world, "offer", key, html=OFFER)
        send(world, address, key)
        link = paths(world, address)[1]
        expect_equal(stream_of(world, address), stream, "the stream")
        expect_equal(world.request("POST", link, b"List-Unsubscribe=One-Click", "", headers=FORM).status, 200, link)
        reports_world.wait_suppressed(world, address)
        for count, fields in enumerate(({}, {"stream": "bulk"}, {"campaign": "spring"}), 2):
            send(world, address, key, **fields)
            expect_equal(outcome(world, address, count), "suppressed", f"{stream} with {fields}")
    send(world, "single3@people.test", stream="bulk")
    expect_equal(f"<{world.url()}{paths(world, 'single3@people.test')[1]}>",
                 received(world, "single3@people.test")["List-Unsubscribe"].strip(), "the link in a bulk stream")


def a_tag_that_cannot_be_carried_out_is_named(world):
    tag = "<%asm_group_unsubscribe_raw_url%>"
    store(world, "d-link", html=f'<a href="{tag}">x</a>')
    store(world, "d-other", html="<%asm_other%>")
    store(world, "framed", html="<%body%>")
    mail = {"templateId": "d-link", "to": "refused@people.test"}
    results = sendgrid(world, {**mail, "cc": "copy@people.test"}, {**mail, "templateId": "d-other"},
                       {**mail, "to": [mail["to"], "b@people.test"], "isMultiple": True,
                        "headers": {"X-Holdfast-Stream": "plain"}})
    results += mailgun(world, {"template": "framed", "to": mail["to"]})
    world.set_policy("")
    results += sendgrid(world, mail)
    for path, request in (("/v1/messages", {"template": "framed", "to": mail["to"]}),
                          ("/v1/messages", {"template": "d-link", "to": mail["to"]}),
                          ("/v1/mailings", {"template": "d-link", "recipients": [mail["to"]]})):
        answer = world.request("POST", path, request)
        results.append({"status": answer.status, "body": answer.json()})
    world.set_policy(policy(world))
    names = (tag, "<%asm_other%>", tag, "<%body%>", tag, "<%body%>", tag, tag)
    for result, name in zip(results, names, strict=True):
        expect(result["status"] == 400 and name in str(result), f"{name}: {result}")
    expect("framed" in world.request("GET", "/v1/templates").body.decode(), "it is still listed")
    expect_equal(world.arrived(mail["to"]), [], "refused mail")


def a_legacy_template_frames_the_content(world):
    store(world, "legacy", subject="[Shop] <%subject%>", html="<div>Shop -n-</div><%body%>", text="Shop\n<%body%>")
    mail = {"templateId": "legacy", "subject": "For -n-", "substitutionWrappers": ["-", "-"]}
    several = [{"to": "legacy2@people.test", "substitutions": {"n": "Bo"}},
               {"to": "legacy3@people.test", "substitutions": {"n": "Cy"}, "subject": "Own"}]
    expect_accepted(sendgrid(
        world, {**mail, "to": "legacy1@people.test", "substitutions": {"n": "Al"}, "text": "a<b {{x}}"},
        {**mail, "personalizations": several, "html": "<p>-n-</p>"},
        {"templateId": "legacy", "to": "legacy4@people.test", "subject": "Plain", "html": "<p>{{x}}</p>"}))
    expect_equal([subject_and_html(world, f"legacy{number}@people.test") for number in range(1, 5)],
                 [("[Shop] For Al", "<div>Shop Al</div>a&lt;b {{x}}"), ("[Shop] For Bo", "<div>Shop Bo</div><p>Bo</p>"),
                  ("[Shop] Own", "<div>Shop Cy</div><p>Cy</p>"), ("[Shop] Plain", "<div>Shop -n-</div><p>{{x}}</p>")],
                 "the messages")
    expect("a<b" in received(world, "legacy1@people.test").get_body(("plain",)).get_content(), "the text part")
    expect_equal(received(world, "legacy2@people.test").get_body(("plain",)), None, "a text part without the content")


def no_spelling_or_variable_hides_a_tag(world):
    links = ['href="<% asm_group_unsubscribe_raw_url %>"', 'href="http://[Unsubscribe]"', "href=[Unsubscribe]",
             'href = "[Unsubscribe]"', 'href="{{insert unsubscribe_url "default=none"}}"',
             'href="{{[unsubscribe_url]}}"', '{{#if unsubscribe}}href="{{{unsubscribe}}}"{{/if}}']
    variables = [{"x": 1}] * len(links) + [{"unsubscribe_url": ""}, {"unsubscribe": True}]
    links += ['href="<%asm_group_unsubscribe_raw_url%>"', 'href="{{{unsubscribe}}}"']
    for number, link in enumerate(links):
        store(world, f"d-spelt{number}", html=f"<a {link}>x</a>")
    expect_accepted(sendgrid(world, *({"templateId": f"d-spelt{number}", "to": f"spelt{number}@people.test",
                                       "dynamicTemplateData": one} for number, one in enumerate(variables))))
    for number, link in enumerate(links):
        text = body(world, f"spelt{number}@people.test")
        expect(re.fullmatch(f'<a href ?= ?"{re.escape(world.url())}[^"]+">x</a>', text), f"{link}: {text}")
    store(world, "d-loop", html="{{#each l}}[Sender_Name]{{/each}}")
    store(world, "d-mailto", html="%unsubscribe_email%")
    mail = {"to": "loop@people.test", "dynamicTemplateData": {"l": [1], "Sender_Name": "Shop"}}
    results = sendgrid(world, {**mail, "templateId": "d-loop"}, {**mail, "templateId": "d-mailto"})
    expect_equal(([one["status"] for one in results], body(world, mail["to"])), ([202, 400], "Shop"), "other tags")
    store(world, "spelt", html="<h1><% subject %></h1>&lt;%body%&gt;[Sender_City]")
    expect_accepted(sendgrid(world, {"templateId": "spelt", "to": "spelt@people.test", "subject": "<i>", "html": "B"}))
    expect_equal(body(world, "spelt@people.test"), "<h1>&lt;i&gt;</h1>B", "a legacy template")
    expect("Sender_City" in ignored(world, "spelt@people.test"), "the account's tag in `trace`")


def long_numbers_count_as_steps(world):
    store(world, "d-steps", html="x{{#each l}}" + "{{#if @root.n}}{{/if}}" * 100 + "{{/each}}")
    request = json.dumps({"from": {"email": SENDER}, "template_id": "d-steps", "personalizations": [
        {"to": [{"email": "steps@people.test"}], "dynamic_template_data": {"l": [0] * 100, "n": "N"}}]})
    for number, expected in (("0.0", 202), ("0." + "0" * 50000, 400)):
        answer = world.request("POST", "/v3/mail/send", request.replace('"N"', number).encode(),
                               headers={"Content-Type": "application/json"})
        expect_equal(answer.status, expected, answer.body)


def each_route_has_its_providers_engine(world):
    store(world, "d-engine",
          html="{{#each items}}{{t}} {{currency}}{{/each}} {{#equals n 1}}one{{/equals}} [Sender_Name]")
    store(world, "basket", subject="Hi {{[First name]}}",
          html='<a href="{{#url}}https://shop.example/?user={{email}}&q={{q}}{{/url}}">x</a>')
    values = {"items": [{"t": "Tea"}], "currency": "EUR", "n": 1, "First name": "Bo", "q": "a b", "Sender_Name": "Shop"}
    batch = {"recipient-variables": "{}"}
    for name, to, more in (("d-engine", "engine1", {}), ("d-engine", "engine2", batch), ("basket", "url+1", {}),
                           ("basket", "url+2", batch)):
        mail = {"template": name, "to": f"{to}@people.test", "t:variables": json.dumps(values), **more}
        expect_accepted(mailgun(world, mail))
    expect_accepted(sendgrid(world,
                             {"templateId": "d-engine", "to": "engine3@people.test", "dynamicTemplateData": values}))
    expect_equal([body(world, f"engine{number}@people.test") for number in (1, 2, 3)],
                 ["Tea EUR one Shop", "Tea EUR one Shop", "Tea  one Shop"], "the texts")
    world.request("POST", "/v1/mailings", {"template": "basket", "summary": False,
                                           "recipients": [{"email": "url+3@people.test", "variables": values}]})
    for number in (1, 2, 3):
        expect_equal(subject_and_html(world, f"url+{number}@people.test"),
                     ("Hi Bo", f'<a href="https://shop.example/?user=url%2B{number}%40people.test&q=a%20b">x</a>'),
                     number)


def values_stay_text(world):
    store(world, "d-text", subject="=?utf-8?Q?Gr=C3=BC=C3=9F?= {{s}}", html="x", **{"from": f'"{{{{s}}}}" <{SENDER}>'})
    send(world, "text1@people.test", template="d-text", variables={"s": ENCODED}, headers={"X-Note": "{{s}}"})
    expect_accepted(sendgrid(
        world, {"templateId": "d-text", "to": "text2@people.test", "dynamicTemplateData": {"s": ENCODED}},
        {"subject": "Grüß {{s}}", "html": "x", "to": "text3@people.test", "substitutions": {"s": ENCODED}}))
    expect_equal({received(world, f"text{number}@people.test")["Subject"] for number in (1, 2, 3)}, {f"Grüß {ENCODED}"},
                 "the subjects")
    expect_equal(received(world, "text1@people.test")["X-Note"], ENCODED, "a header field")
    expect(b"Invoice" not in world.wait_for("text1@people.test")[0].content, "the name was decoded")


def the_list_of_versions_ends(world):
    store(world, "paged", html="x")
    first = world.request("GET", f"/v3/{DOMAIN}/templates/paged/versions").json()
    second = world.request("GET", first["paging"]["next"].removeprefix(world.url())).json()
    expect_equal([len(page["template"]["versions"]) for page in (first, second)], [1, 0], "the pages")


def an_option_without_effect_is_named_in_trace(world):
    mail = {"html": "x", "o:tracking": "yes"}
    expect_accepted(mailgun(
        world, {**mail, "to": "note1@people.test", "o:dkim": "no"},
        {**mail, "to": "note2@people.test", "h:X-Holdfast-Stream": "plain", "recipient-variables": "{}",
         "o:dkim": "no"},
        {**mail, "to": "note3@people.test", "cc": "copy@people.test", "h:X-Holdfast-Stream": "bulk"},
        {"html": "x", "to": "note4@people.test", "h:X-Holdfast-Stream": "bulk", "h:X-Mailgun-Track": "yes"},
        {"html": "x", "to": "note5@people.test", "o:tracking": "no"}))
    with world.smtp() as smtp:
        smtp.sendmail(SENDER, "note6@people.test", f"From: {SENDER}\r\nX-PM-TrackOpens: true\r\n\r\nx\r\n")
    notes = [ignored(world, f"note{number}@people.test") for number in range(1, 7)]
    patterns = ("o:dkim: .*tracking: the message is in no stream", "plain lacks allow_tracking.*o:dkim",
                "tracking: .*several recipients", "^$", "^$", "X-PM-TrackOpens: a finished")
    for note, pattern in zip(notes, patterns, strict=True):
        expect(re.search(pattern, note), f"`{pattern}` is not in `{note}`")


def links_answer_below_the_path_of_their_stream_and_no_other_route_does(world):
    store(world, "offer", html=OFFER)
    world.set_policy(policy(world, "/mail/links"))
    send(world, "path@people.test", stream="bulk", **TRACKED)
    sent = [path.removeprefix("/mail/links") for path in paths(world, "path@people.test")]
    expect(paths(world, "path@people.test")[0].startswith("/mail/links/track/"), sent)
    for prefix in ("/mail/links", "/u", ""):
        expect_equal([status(world, prefix + path) for path in sent], [302, 200, 200], f"below `{prefix}`")
    for prefix in ("/mail", "/links", "/u/u", "/mail/links/u"):
        expect_equal([status(world, prefix + path) for path in sent], 3 * [404], f"below `{prefix}`")
    for prefix in ("/mail/links", "/u"):
        for path in ("/v1/openapi.json", "/v1/templates", f"/v3/{DOMAIN}/events", "/unsubscribe/../v1/templates"):
            expect_equal(world.request("GET", prefix + path).status, 404, prefix + path)
    world.set_policy(policy(world))
    expect_equal(world.request("POST", f"/u{sent[1]}", b"List-Unsubscribe=One-Click", "", headers=FORM).status, 200,
                 "POST")
    reports_world.wait_suppressed(world, "path@people.test")


def one_users_redirects_are_revoked():
    with bulk_world.World(nodes=3, steady_leaders=False) as world:
        def expect_statuses(address, expected):
            links = paths(world, address)
            for node in world.running():
                wait_until(lambda node=node: [status(world, path, node) for path in links] == expected, SECONDS,
                           f"{expected} for {address}")

        world.set_policy(policy(world))
        stolen = world.add_user("stolen")
        for key, address in ((stolen, "victim1@people.test"), (None, "other@people.test")):
            store(world, "offer", key, html=OFFER)
            send(world, address, key, stream="bulk", **TRACKED)
        world.request("POST", "/v1/mailings", {"template": "offer", "recipients": ["victim2@people.test"], **TRACKED},
                      stolen)
        expect_statuses("victim2@people.test", [302, 200, 200])
        world.node.cli("user", "remove", "stolen")
        for flags, words in ((["nobody"], "no user nobody"), (["stolen", "--undo"], "no links"), (["a b"], "user")):
            refused = world.node.cli("user", "revoke-links", *flags, check=False)
            expect(refused.returncode == 1 and words in refused.stderr, refused)
        world.node.cli("user", "revoke-links", "stolen", "--reason", "phishing")
        expect("phishing" in world.node.cli("audit", "list").stdout, "the audit log")
        successor = world.add_user("stolen")
        store(world, "offer", successor, html=OFFER)
        send(world, "later@people.test", successor, stream="bulk", **TRACKED)
        for name, first in (("victim1", 410), ("victim2", 410), ("other", 302), ("later", 302)):
            expect_statuses(f"{name}@people.test", [first, 200, 200])
        backup = world.folder / "holdfast.backup"
        world.node.cli("backup", str(backup))
        world.node.cli("user", "revoke-links", "stolen", "--undo")
        expect_statuses("victim1@people.test", [302, 200, 200])
        world.node.cli("user", "revoke-links", "stolen")
        expect_statuses("later@people.test", [410, 200, 200])
        links = [paths(world, f"{name}@people.test")[0] for name in ("victim1", "other")]
        for node in world.nodes[1:]:
            node.kill()
        expect_equal([status(world, link) for link in links], [410, 302], "without a quorum")
        with harness.Node(harness.NodeOptions(node_extra=f'secrets_key_file: "{world.folder}/secrets.key"')) as new:
            world.add_api(new)
            new.start()
            new.cli("restore", str(backup))
            expect_equal([status(world, link, new) for link in links], [410, 302], "after a restore")


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with bulk_world.World() as world:
        world.set_policy(policy(world))
        for case in (every_unsubscribe_tag_becomes_a_link_that_works, tags_in_the_content_of_a_request_become_links,
                     a_single_message_keeps_its_stream, a_tag_that_cannot_be_carried_out_is_named,
                     a_legacy_template_frames_the_content, no_spelling_or_variable_hides_a_tag,
                     long_numbers_count_as_steps, each_route_has_its_providers_engine, values_stay_text,
                     the_list_of_versions_ends, an_option_without_effect_is_named_in_trace,
                     links_answer_below_the_path_of_their_stream_and_no_other_route_does):
            counter.run(case.__name__.replace("_", " "), case, world)
    counter.run("one users redirects are revoked", one_users_redirects_are_revoked)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
