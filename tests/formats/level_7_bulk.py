"""Templates of renderer version 4, ignored options, and links in the sample RELEASE-level7."""

import base64
import contextlib
import http.client
import json
import re
import urllib.parse

import level_3
from cases import expect, expect_equal, wait_until
from level_4 import wait_output
from level_7_world import SECONDS

USER, STOLEN, DOMAIN, STREAM = "letters", "stolen", "shop.example", "bulk"
SENDER, BELOW = f"letters@{DOMAIN}", "/mail/links"
POLICY = (f'streams {{ name: "{STREAM}" kind: BULK unsubscribe_url: "https://mail.{DOMAIN}{BELOW}" '
          'allow_tracking: true }\n')
LINKS = f'<a href="https://{DOMAIN}/offer">x</a> <a href="<%asm_group_unsubscribe_raw_url%>">Leave</a>'
# Only Mailgun's engine finds `currency` outside the item.
TEMPLATE = {"from": SENDER, "subject": "Basket",
            "html": '{{#each items}}{{t}} {{currency}}{{/each}};{{#equals n 1}}one{{/equals}};'
                    '{{insert name "default=friend"}};' + LINKS}
VALUES = {"items": [{"t": "Tea"}], "currency": "EUR", "n": 1}
RENDERED = {"mailgun": "Tea EUR;one;friend;", "sendgrid": "Tea ;one;friend;"}
ONE_CLICK = "List-Unsubscribe=One-Click"
FORM = {"Content-Type": "application/x-www-form-urlencoded"}


def _mailgun(state, recipient, **more):
    fields = {"from": SENDER, "to": recipient, "template": "d-basket", "t:variables": json.dumps(VALUES),
              "o:dkim": "no", **more}
    login = base64.b64encode(f"api:{state['api_key']}".encode()).decode()
    level_3.request("POST", f"/v3/{DOMAIN}/messages", urllib.parse.urlencode(fields),
                    FORM | {"Authorization": f"Basic {login}"})


def _sendgrid(state, recipients):
    mail = {"from": {"email": SENDER}, "template_id": "d-basket", "headers": {"X-Holdfast-Stream": STREAM},
            "personalizations": [{"to": [{"email": one}], "dynamic_template_data": VALUES} for one in recipients]}
    level_3.request("POST", "/v3/mail/send", json.dumps(mail),
                    {"Content-Type": "application/json", "Authorization": f"Bearer {state['api_key']}"})


def _paths(world, host, recipient):
    """Of the offer and of the unsubscribe link."""
    text = world.message(host, recipient).get_body(("html",)).get_content()
    return [urllib.parse.urlsplit(url).path for url in re.findall(r'href="([^"]+)"', text)]


def _status(path):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", level_3.API_PORT, timeout=SECONDS)) as connection:
        connection.request("GET", path)
        return connection.getresponse().status


def _send_tracked(world, key, recipient):
    level_3.call({"api_key": key}, "PUT", "/v1/templates/links", {"from": SENDER, "subject": "Links", "html": LINKS})
    level_3.call({"api_key": key}, "POST", "/v1/messages",
                 {"template": "links", "to": recipient, "stream": STREAM, "track_clicks": True})
    return _paths(world, "good", recipient)


def _add_user(node, name):
    node.cli("user", "add", name, "--senders", f"@{DOMAIN}")
    return node.cli_json("user", "key", "add", name, "--scopes", "send")["key"]


def _expect_rendered(world, host, recipient, engine):
    text = world.message(host, recipient).get_body(("html",)).get_content()
    expect(text.startswith(RENDERED[engine]), f"{recipient}: {text}")


def _unsubscribe(world, path, recipient):
    level_3.request("POST", path, ONE_CLICK, FORM)
    wait_output(world.node, "suppression export", re.escape(recipient))


def _fill_links(world):
    node, state = world.node, world.state
    key = _add_user(node, STOLEN)
    state["revoked_links"] = _send_tracked(world, key, "victim@a.good.seven.test")
    state["links"] = _send_tracked(world, state["api_key"], "reader@a.good.seven.test")
    node.cli("user", "revoke-links", STOLEN, "--reason", "a sample")
    state["later_links"] = _send_tracked(world, key, "later@a.good.seven.test")
    _mailgun(state, "single@a.good.seven.test")
    state["single_link"] = _paths(world, "good", "single@a.good.seven.test")[1]


def fill(world):
    node, state = world.node, world.state
    state["api_key"] = _add_user(node, USER)
    level_3.call(state, "PUT", "/v1/templates/d-basket", TEMPLATE)
    _fill_links(world)
    _mailgun(state, "mailgun@a.later.seven.test", **{"recipient-variables": "{}", "h:X-Holdfast-Stream": STREAM})
    _sendgrid(state, ["sendgrid@a.later.seven.test", "second@a.later.seven.test"])
    for name in RENDERED:
        wait_output(node, f"trace --to {name}@a.later.seven.test", "451")


def ignored_options_are_traced(world):
    for recipient in ("single@a.good.seven.test", "mailgun@a.later.seven.test"):
        said = world.node.cli("trace", "--to", recipient).stdout
        expect("no effect: o:dkim" in said, said)


def only_revoked_links_have_ended(world):
    links = [world.state[name] for name in ("revoked_links", "links", "later_links")]
    expect(all(path.startswith(f"{BELOW}/") for paths in links for path in paths), f"the sample has {links}")
    expect_equal([[_status(path) for path in paths] for paths in links], [[410, 200], [302, 200], [302, 200]],
                 "the redirects and the unsubscribe pages")
    world.node.cli("user", "revoke-links", STOLEN, "--undo")
    wait_until(lambda: _status(links[0][0]) == 302, SECONDS, "the link works again")


def the_links_of_single_messages_unsubscribe(world):
    _unsubscribe(world, world.state["single_link"], "single@a.good.seven.test")
    _unsubscribe(world, world.state["links"][1], "reader@a.good.seven.test")


def the_stored_template_has_its_helpers(world):
    _mailgun(world.state, "fresh@a.good.seven.test")
    _expect_rendered(world, "good", "fresh@a.good.seven.test", "mailgun")


def waiting_mailings_are_rendered_by_their_engines(world):
    """After level_7.waiting_mail_is_delivered()."""
    for engine in RENDERED:
        recipient = f"{engine}@a.later.seven.test"
        _expect_rendered(world, "later", recipient, engine)
        _unsubscribe(world, _paths(world, "later", recipient)[1], recipient)
