"""Mailgun's and SendGrid's own clients, unchanged, against a node; also follows docs/guides/mailgun-sendgrid.md.

These clients default to the real services, so the test runs in a network namespace that has no route out.
"""

import base64
import email
import email.header
import email.policy
import email.utils
import json
import pathlib
import re
import shlex
import subprocess
import sys
import time
import urllib.parse

import bulk_world
import cases
import harness
import installed_world
import netns
import npm
import tools
import unpacked
from bulk_world import DOMAIN, SECONDS, SENDER
from cases import expect, expect_equal, wait_until

CLIENTS = pathlib.Path(__file__).absolute().parent / "clients"
POLICY = 'streams { name: "linked" kind: BULK unsubscribe_url: "https://mail.shop.example/u" }'
GHOST_EVENTS = {"event": "delivered OR opened OR failed OR unsubscribed OR complained",
                "tags": "bulk-email AND ghost-email", "ascending": "yes", "limit": 5}


def run(world, command, given=None, key=None):
    """What the client prints last."""
    environment = {name: value for name, value in npm.environment().items() if not name.lower().endswith("_proxy")}
    environment.update(API_URL=world.url(), API_KEY=key or world.key, NODE_EXTRA_CA_CERTS=str(world.certificate),
                       REQUESTS_CA_BUNDLE=str(world.certificate))
    done = subprocess.run(command, input=json.dumps(given), env=environment, capture_output=True, text=True,
                          timeout=2 * SECONDS, check=False)
    expect(done.returncode == 0, f"{command[0]} ended with {done.returncode}: {(done.stdout + done.stderr)[-1500:]}")
    return done.stdout.splitlines()[-1]


def mailgun(world, *calls, key=None):
    return json.loads(run(world, ["node", str(CLIENTS / "mailgun_js.js")], calls, key))


def sendgrid(world, *messages, key=None):
    return json.loads(run(world, ["node", str(CLIENTS / "sendgrid_js.js")], messages, key))


def received(world, address):
    return email.message_from_bytes(world.wait_for(address)[0].content, policy=email.policy.default)


def events(world, count, **query):
    """Waits for that many events, following paging.next as a client without a library would."""
    found = []

    def enough():
        found.clear()
        path = f"/v3/{DOMAIN}/events?{urllib.parse.urlencode(query)}"
        while (page := world.request("GET", path).json())["items"]:
            found.extend(page["items"])
            path = page["paging"]["next"].removeprefix(world.url())
        return len(found) >= count
    wait_until(enough, SECONDS, lambda: f"{count} events for {query}, not {found}", poll=0.3)
    return found


def expect_sample(world, name):
    """The message that each script in clients/ sends."""
    message = received(world, f"{name}@people.test")
    for copy in ("cc", "bcc"):
        world.wait_for(f"{name}-{copy}@people.test")
    expect_equal([str(message[field]) for field in ("From", "To", "Cc", "Reply-To", "Subject", "X-Order", "Bcc")],
                 ['"Café, Shop" <news@shop.example>', f"Zoë Berg <{name}@people.test>", f"{name}-cc@people.test",
                  "help@shop.example", "Grüße: 50% off", "17", "None"], "the header")
    parts = {part.get_content_type(): part for part in message.walk()}
    expect_equal(parts["text/plain"].get_content(), "Grüße {{x}}", "the text")
    expect_equal((parts["application/pdf"].get_filename(), parts["application/pdf"].get_content()),
                 ("Übersicht.pdf", b"\0\xff\r\n"), "the attachment")
    expect_equal(parts["text/html"].get_content(), f'<img src="cid:{parts["image/png"]["Content-ID"].strip("<>")}">',
                 "the reference to the inline image")
    expect_equal(events(world, 1, event="delivered", recipient=f"{name}@people.test")[0]["tags"], ["sample"], "tags")
    return message


def ghost(world):
    """The calls of Ghost's newsletters: a batch, the search for events, the removal of a bounce."""
    people = [*(f"member{number}@people.test" for number in range(11)), "reject-member@people.test"]
    links = {address: f"https://blog.example/leave/?uuid={number}&key=a,b" for number, address in enumerate(people)}
    sender = f'"The Blog" <{SENDER}>'
    send = ["messages.create", DOMAIN, {
        "to": people, "from": sender, "h:Sender": sender, "h:Reply-To": f"editor@{DOMAIN}", "subject": "50% off, 100%",
        "html": '<td width="100%">%recipient.name% %recipient.other% {{x}}</td>', "text": "Hi %recipient.name%",
        "recipient-variables": json.dumps({address: {"name": "<b>Zoë</b>", "list_unsubscribe": links[address]}
                                           for address in people}),
        "h:Auto-Submitted": "auto-generated", "h:List-Unsubscribe-Post": "List-Unsubscribe=One-Click",
        "h:List-Unsubscribe": "<%recipient.list_unsubscribe%>, <%tag_unsubscribe_email%>",
        "v:email-id": "65f0", "o:tag": ["bulk-email", "ghost-email"], "o:tracking-opens": True}]
    begin = time.time() - 1
    first, = mailgun(world, send)
    expect_equal((first["status"], first.get("message")), (200, "Queued. Thank you."), f"{first}")
    message = received(world, people[3])
    expect_equal([str(message[name]) for name in ("To", "Subject")], [people[3], "50% off, 100%"], "the header")
    expect_equal(message.get_all("List-Unsubscribe"), [f"<{links[people[3]]}>"], "List-Unsubscribe")
    expect_equal(message.get_body().get_content(), '<td width="100%"><b>Zoë</b> %recipient.other% {{x}}</td>', "HTML")

    events(world, len(people), **GHOST_EVENTS, **{"message-id": first["id"]})
    wait_until(lambda: world.request("GET", f"/v3/{DOMAIN}/bounces/{people[-1]}").status == 200, SECONDS, "the bounce")
    search = ["events.all", DOMAIN, {**GHOST_EVENTS, "begin": begin, "end": time.time() + 1}]
    remove = ["suppressions.destroy", DOMAIN, "bounces", people[-1]]
    found, earlier, removed, gone = mailgun(
        world, search, ["events.all", DOMAIN, {**GHOST_EVENTS, "begin": begin - 9, "end": begin}], remove, remove)
    expect_equal(sorted((one["recipient"], one["event"], one.get("severity"), one["user-variables"]) for one in found),
                 sorted((address, *(("failed", "permanent") if "reject" in address else ("delivered", None)),
                         {"email-id": "65f0"}) for address in people), "the events")
    expect_equal((earlier, removed["status"], gone["status"]), ([], 200, 404), "events before `end`, and two removals")
    expect_equal([len(world.arrived(address)) for address in people[:-1]], [1] * 11, "messages for each member")
    expect_equal(mailgun(world, search, key=world.other_key), [[]], "another user's events")


def mailgun_options(world):
    plain = {"from": SENDER, "subject": "x", "text": "x"}
    ten = [f"ten{number}@people.test" for number in range(10)]
    later = email.utils.formatdate(time.time() + 3600, usegmt=True)
    mime = {"hex": f"From: {SENDER}\nSubject: finished\n\n%recipient%\n".encode().hex()}
    answers = mailgun(world, *(["messages.create", DOMAIN, fields] for fields in (
        {**plain, "to": "test@people.test", "o:testmode": True},
        {**plain, "to": "test@people.test", "o:testmode": True, "recipient-variables": "{}"},
        {**plain, "to": "later@people.test", "o:deliverytime": later},
        {**plain, "to": "later@people.test", "o:deliverytime": later, "recipient-variables": "{}"},
        {**plain, "to": ten}, {"to": ten, **plain}, {**plain, "to": "twice@people.test"},
        {**plain, "to": "twice@people.test"}, {"to": "mime@people.test", "message": mime})))
    expect_equal([answer["status"] for answer in answers], [200] * 9, f"{answers}")
    expect_equal(sorted(email.message_from_bytes(one.content)["Message-ID"] for one in world.wait_for(ten[0], 2)),
                 sorted(answer["id"] for answer in answers[4:6]), "the ids of two equal requests")
    world.wait_for("twice@people.test", 2)
    expect_equal(received(world, "mime@people.test").get_content(), "%recipient%\r\n", "the MIME message")
    scheduled = world.request("GET", f"/v1/mailings/{answers[3]['id'][1:].split('@')[0]}")
    expect(b'"scheduled"' in scheduled.body, f"the mailing waits: {scheduled.body}")
    expect_equal([len(world.arrived(address)) for address in (ten[0], "test@people.test", "later@people.test")],
                 [2, 0, 0], "messages after a repeat, in test mode, and before their time")


def mailgun_refusals(world):
    plain = {"from": SENDER, "to": "refused@people.test", "subject": "%recipient.s%", "text": "x"}
    broken = json.dumps({"refused@people.test": {"s": "a\r\nBcc: b@people.test"}})
    refusals = (({"template": "welcome"}, 400, "template"), ({"o:unknown": "1"}, 400, "o:unknown"),
                ({"o:require-tls": True}, 400, "o:require-tls"), ({"to": "nobody"}, 400, "nobody"),
                ({"o:deliverytime": "soon"}, 400, "o:deliverytime"), ({"h:From": "a@bank.example"}, 400, "From"),
                ({"recipient-variables": "{"}, 400, "recipient-variables"),
                ({"recipient-variables": broken}, 400, "line break"), ({"from": "a@bank.example"}, 403, "bank.example"),
                ({"from": "a@bank.example", "recipient-variables": "{}"}, 403, "bank.example"))
    answers = mailgun(world, *(["messages.create", DOMAIN, {**plain, **fields}] for fields, _, _ in refusals))
    for (fields, status, text), answer in zip(refusals, answers, strict=True):
        expect(answer["status"] == status and text in answer["error"], f"{fields}: {answer}")
    expect_equal(mailgun(world, ["messages.create", DOMAIN, plain], key="wrong")[0]["status"], 401, "a wrong key")
    expect_equal(world.arrived("refused@people.test"), [], "refused mail")


def mailgun_suppressions(world):
    left = [f"left+{number}@people.test" for number in range(5)]
    answers = mailgun(
        world, ["suppressions.create", DOMAIN, "unsubscribes", {"address": left[0]}],
        ["suppressions.create", DOMAIN, "unsubscribes", [{"address": address} for address in left[1:]]],
        ["suppressions.create", DOMAIN, "complaints", {"address": "angry@people.test"}],
        ["suppressions.create", DOMAIN, "bounces", {"address": "gone@people.test", "code": 550, "error": "no\nuser"}],
        ["suppressions.all", DOMAIN, "unsubscribes", {"limit": 2}],
        ["suppressions.get", DOMAIN, "bounces", "gone@people.test"],
        ["suppressions.destroy", DOMAIN, "bounces", "angry@people.test"],
        ["suppressions.destroy", DOMAIN, "unsubscribes", left[1]],
        ["messages.create", DOMAIN, {"from": SENDER, "to": left[:2], "text": "news", "recipient-variables": "{}"}],
        ["messages.create", DOMAIN, {"from": SENDER, "to": left[0], "text": "reset"}])
    expect_equal(sorted(row["address"] for row in answers[4]), left, f"the list, after {answers[:4]}")
    expect(answers[5]["error"] == "no user" and answers[5]["created_at"], f"the bounce: {answers[5]}")
    expect_equal([answers[6]["status"], answers[7]["status"]], [404, 200], "removals from the wrong and the right list")
    expect_equal(events(world, 1, recipient=left[0], severity="permanent")[0]["reason"], "suppress-unsubscribe", "why")
    expect_equal([received(world, address).get_content() for address in left[:2]], ["reset", "news"], "what arrived")
    other = mailgun(world, ["suppressions.all", DOMAIN, "unsubscribes", {}],
                    ["suppressions.destroy", DOMAIN, "unsubscribes", left[2]], key=world.other_key)
    expect_equal((other[0], other[1]["status"]), ([], 404), "what another user sees and removes")


def other_suppression_clients(world):
    """Requests in the forms that Mailgun's clients for Python, Ruby, Go and PHP use."""
    path, address = f"/v3/{DOMAIN}/unsubscribes", "tagged@people.test"
    form = {"Content-Type": "application/x-www-form-urlencoded"}
    answers = [world.request("POST", path, {"address": address}),
               world.request("POST", path, [{"address": address, "tag": "*"}]),
               world.request("POST", path, f"address={address}&tag=".encode(), headers=form),
               world.request("POST", path, [{"address": address, "tag": "offers"}]),
               world.request("POST", path, [{"address": address}]),
               world.request("DELETE", f"{path}/{address}?tag=offers"),
               world.request("DELETE", f"{path}/{address}", b"tag=offers", headers=form),
               world.request("DELETE", f"{path}/{address}?tag=*")]
    expect_equal([answer.status for answer in answers], [200, 200, 200, 400, 200, 400, 400, 200], "the statuses")
    previous = world.request("GET", path).json()["paging"]["previous"]
    expect_equal(world.request("GET", previous.removeprefix(world.url())).status, 400, "paging backwards")


def sendgrid_library(world):
    plain = {"from": SENDER, "to": "unsent@people.test", "subject": "x", "text": "x"}
    batch = {"from": SENDER, "subject": "For {{name}}", "html": "{{name}} 50% {{other}}", "personalizations": [
        {"to": "sg-ann@people.test", "substitutions": {"name": "<b>Ann</b>"}, "customArgs": {"who": "ann"}},
        {"to": ["sg-bo@people.test", "sg-cy@people.test"], "bcc": "sg-ann@people.test", "subject": "Only {{name}}",
         "substitutions": {"name": "Bo"}, "headers": {"X-Own": "1"}}]}
    answers = sendgrid(
        world,
        {"from": {"name": "Café, Shop", "email": SENDER}, "to": "Zoë Berg <sg@people.test>", "cc": "sg-cc@people.test",
         "bcc": "sg-bcc@people.test", "replyTo": "help@shop.example", "subject": "Grüße: {{offer}}",
         "text": "Grüße {{x}}", "html": '<img src="cid:logo">', "substitutions": {"offer": "50% off"},
         "headers": {"X-Order": "17"}, "categories": ["sample"], "trackingSettings": {"openTracking": {"enable": True}},
         "attachments": [{"filename": "Übersicht.pdf", "content": base64.b64encode(b"\0\xff\r\n").decode()},
                         {"filename": "logo.png", "content": "", "disposition": "inline", "contentId": "logo"}]},
        batch, {**plain, "mailSettings": {"sandboxMode": {"enable": True}}},
        {**plain, "sendAt": int(time.time()) + 3600}, {**plain, "templateId": "d-1"}, {**plain, "to": "nobody"},
        {**plain, "asm": {"groupId": 1}}, {**plain, "from": "a@bank.example"})
    expect_equal([answer["status"] for answer in answers], [202, 202, 200, 202, 400, 400, 400, 403], f"{answers}")
    expect_equal([answer["errors"][0]["field"] for answer in answers[4:7]],
                 ["template_id", "personalizations.0.to.0.email", "asm"], "the fields of the errors")
    expect(answers[0]["id"] in expect_sample(world, "sg")["Received"], "X-Message-Id is the queue id")
    copies = [email.message_from_bytes(record.content, policy=email.policy.default)
              for record in [*world.wait_for("sg-ann@people.test", 2), *world.wait_for("sg-cy@people.test")]]
    second = ("Only Bo", "sg-bo@people.test, sg-cy@people.test", "1", "Bo 50% {{other}}")
    expect_equal(sorted((one["Subject"], one["To"], one["X-Own"], one.get_content()) for one in copies),
                 [("For <b>Ann</b>", "sg-ann@people.test", None, "<b>Ann</b> 50% {{other}}"), second, second],
                 "the personalizations")
    expect_equal(sendgrid(world, plain, key="SG.wrong")[0]["status"], 401, "a wrong key")
    expect_equal(world.arrived("unsent@people.test"), [], "mail that is refused, a test, or for later")


def sendgrid_footer(world):
    def batch(name, stream, **settings):
        return {"from": SENDER, "subject": "a\n b", "text": "x", "html": "<body>x</BODY>",
                "headers": {"X-Holdfast-Stream": stream},
                "personalizations": [{"to": f"{name}{number}@people.test"} for number in range(2)],
                "trackingSettings": {"subscriptionTracking": {"enable": True, **settings}}}
    answers = sendgrid(world, batch("own", "linked", text="Leave: <% %>", html="<p><% Leave %>.</p>"),
                       batch("default", "linked"), batch("off", "linked", enable=False), batch("no-url", "bulk"))
    expect_equal([answer["status"] for answer in answers], [202] * 4, f"{answers}")
    for name, text, html in (("own", "x\r\n\r\nLeave: URL\r\n", '<p><a href="URL">Leave</a>.</p>'),
                             ("default", "x\r\n\r\nUnsubscribe: URL\r\n", '<p><a href="URL">Unsubscribe</a></p>'),
                             ("off", "x", ""), ("no-url", "x", "")):
        message = received(world, f"{name}1@people.test")
        link = re.search("<(.*?)>", message.get("List-Unsubscribe", "<URL>"))[1]
        expect_equal([message["Subject"], *(part.get_content().replace(link, "URL") for part in message.iter_parts())],
                     ["a b", text, f"<body>x{html}</BODY>"], name)


def smtpapi(world):
    transport = {"host": "127.0.0.1", "port": 587, "requireTLS": True,
                 "auth": {"user": bulk_world.USER, "pass": bulk_world.PASSWORD}}
    note = "Grüße, " * 30 + "Zoë"
    labels = [["addCategory", "sample"], ["addUniqueArg", "note", note], ["addFilter", "opentrack", "enable", 1]]
    replies = json.loads(run(world, ["node", str(CLIENTS / "nodemailer_smtpapi.js")], {
        "transport": transport,
        "messages": [["smtpapi@people.test", labels], ["unsent@people.test", [["addTo", "a@people.test"]]],
                     ["unsent@people.test", [["addFilter", "templates", "enable", 1]]]]}))
    expect(all(map(str.startswith, replies, ("250", "550 5.6.0 X-SMTPAPI: to: ",
                                             "550 5.6.0 X-SMTPAPI: filters: templates: "))), f"{replies}")
    event = events(world, 1, event="delivered", recipient="smtpapi@people.test")[0]
    expect_equal((event["tags"], event["user-variables"], received(world, "smtpapi@people.test")["X-SMTPAPI"]),
                 (["sample"], {"note": note}, None), "the labels, and the field")


def generated_types(world):
    (world.folder / "api.json").write_bytes(world.request("GET", "/v1/openapi.json").body)
    (world.folder / "use.ts").write_text((CLIENTS / "openapi_types.ts").read_text())
    for program, *words in (("openapi-typescript", "api.json", "--output", "api.ts"),
                            ("tsc", "--strict", "--noEmit", "--skipLibCheck", "--lib", "es5", "use.ts")):
        done = subprocess.run([str(npm.modules() / ".bin" / program), *words], cwd=world.folder, capture_output=True,
                              env=npm.environment(), text=True, timeout=3 * SECONDS, check=False)
        expect_equal(done.returncode, 0, done.stdout + done.stderr)


def nodemailer(world):
    identity = json.loads(run(world, ["node", str(CLIENTS / "nodemailer_mailgun.js"), "nodemailer"]))
    expect_equal(expect_sample(world, "nodemailer")["Message-ID"], identity, "the id")


def anymail(world, backend):
    name = f"anymail-{backend}"
    ids = json.loads(run(world, [sys.executable, str(CLIENTS / "anymail_send.py"), backend, name]))
    expect_sample(world, name)
    for first in ("ann", "bo"):
        address = f"{name}-{first}@people.test"
        message = received(world, address)
        delivered = events(world, 1, event="delivered", recipient=address)[0]
        expect_equal((message["Subject"], message.get_content(), delivered["user-variables"]["who"]),
                     (f"For {first}", "tea", first), "a message of the batch, and its metadata")
        for field, mailbox in (("To", address), ("From", SENDER), ("Reply-To", "help@shop.example")):
            shown = str(email.header.make_header(email.header.decode_header(dict(message.raw_items())[field])))
            expect_equal(shown.lower(), f"κωνσταντίνος παπαδόπουλος <{mailbox}>", field)
        if backend == "mailgun":
            headers = delivered["message"]["headers"]
            expect_equal([f"<{headers[one]}>" for one in ("message-id", "x-sent-message-id")],
                         [ids[address], message["Message-ID"]], "the ids in the event")


def symfony(world, scheme):
    php, library = unpacked.find("holdfast-unpacked/php8.2/usr"), unpacked.find("holdfast-unpacked/php/usr/share/php")
    extensions = ("ctype", "iconv", "intl", "mbstring")
    settings = [f"include_path={library}", f"openssl.cafile={world.certificate}", "error_reporting=E_ERROR",
                *(f"extension={next(php.glob(f'lib/php/*/{name}.so'))}" for name in extensions)]
    name = f"symfony-{scheme.replace('+', '-')}"
    dsn = f"{scheme}://{urllib.parse.quote(world.key, safe='')}:{DOMAIN}@127.0.0.1:{world.node.api_port}"
    identity = run(world, [str(php / "bin/php8.2"), "-n", *(f"-d{one}" for one in settings),
                           str(CLIENTS / "symfony.php"), dsn, name])
    expect(json.loads(identity), "the answer has an id")
    expect_sample(world, name)


def the_guide(world):
    blocks = (harness.ROOT / "docs/guides/mailgun-sendgrid.md").read_text().split("```\n")[1::2]
    key = world.node.cli_json(*shlex.split(blocks[0])[1:])["key"]
    wait_until(lambda: world.request("GET", f"/v3/{DOMAIN}/bounces", key=key).status == 200, SECONDS, "the new key")
    for script in (block for block in blocks if "require(" in block):
        run(world, ["node", "-e", script.replace("https://mail.example.com", world.url())], key=key)
    expect_equal([received(world, f"{name}@example.com")["Subject"] for name in ("anna", "bo", "carla")],
                 ["50% off for Anna", "50% off for Bo", "Your order"], "the subjects")


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    expect_equal(tools.run_client(["ip", "route", "show", "default"]), "", "routes out of the namespace")
    with installed_world.World(policy=POLICY) as world:
        world.other_key = world.add_user("other")
        counter.run("mailgun.js: Ghost's calls", ghost, world)
        counter.run("mailgun.js: test mode, delivery time, repeats, MIME", mailgun_options, world)
        counter.run("mailgun.js: refusals name the field", mailgun_refusals, world)
        counter.run("mailgun.js: bounces, complaints and unsubscribes", mailgun_suppressions, world)
        counter.run("unsubscribes from Mailgun's other clients", other_suppression_clients, world)
        counter.run("@sendgrid/mail", sendgrid_library, world)
        counter.run("@sendgrid/mail: the unsubscribe footer", sendgrid_footer, world)
        counter.run("smtpapi with nodemailer, by SMTP", smtpapi, world)
        counter.run("types from openapi-typescript", generated_types, world)
        counter.run("nodemailer's Mailgun transport", nodemailer, world)
        for backend in ("mailgun", "sendgrid"):
            counter.run(f"Anymail: {backend}", anymail, world, backend)
        for scheme in ("mailgun+api", "mailgun+https", "sendgrid+api"):
            counter.run(f"Symfony Mailer: {scheme}", symfony, world, scheme)
        counter.run("the guide", the_guide, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
