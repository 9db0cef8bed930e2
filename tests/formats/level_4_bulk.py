"""The bulk mail in the sample of level_4.py: a campaign of several requests, a Handlebars draft, a cancelled mailing,
and refusals that are not yet a mass failure."""

import json
import urllib.parse

import credentials
import emails
import level_3
from cases import expect, expect_equal, wait_until

SECONDS = 60
CAMPAIGN = "May"
# A mass failure takes all of them.
UNKNOWN = [f"reject{number}@broken.test" for number in range(20)]
UNKNOWN_IN_SAMPLE = 15
UNSENT = "defer@cancelled.test"


def _create(world, addresses, **fields):
    body = {"from": credentials.SENDER, "subject": "News", "text": "Hello", "summary": False, "recipients": addresses}
    return level_3.call(world.state, "POST", "/v1/mailings", body | fields)["mailing"]["id"]


def _add_to_campaign(world, name):
    form = {"from": credentials.SENDER, "to": [f"{name}-1@may.test", f"{name}-2@may.test"], "subject": "News",
            "text": "Hello", "recipient-variables": "{}", "h:X-Holdfast-Campaign": CAMPAIGN}
    fields = {"Authorization": f"Bearer {world.state['api_key']}", "Content-Type": "application/x-www-form-urlencoded"}
    answer = level_3.request("POST", f"/v3/{credentials.DOMAIN}/messages", urllib.parse.urlencode(form, True), fields)
    return json.loads(answer)["id"][1:17]


def _wait_suppressions(node, count):
    def found():
        return node.cli("suppression", "export").stdout.count("@broken.test")
    wait_until(lambda: found() == count, SECONDS, lambda: f"{count} suppressions, not {found()}", poll=0.2)


def fill(world):
    node, state = world.node, world.state
    node.cli("user", "add", credentials.USER, "--senders", f"@{credentials.DOMAIN}")
    state["api_key"] = node.cli_json("user", "key", "add", credentials.USER, "--scopes", "send")["key"]

    level_3.wait_counts(state, _add_to_campaign(world, "sent"), delivered=2)
    [state["campaign"]] = [one["id"] for one in node.cli_json("mailing", "list")["mailings"] if one["name"] == CAMPAIGN]
    node.cli("mailing", "pause", state["campaign"])
    _add_to_campaign(world, "paused")

    state["draft"] = _create(world, [], draft=True, text="{{#each items}}[{{this}}]{{else}}Nothing{{/each}}")
    level_3.call(state, "PUT", f"/v1/mailings/{state['draft']}/batches/0",
                 {"recipients": [{"email": "buyer@people.test", "variables": {"items": ["tea", "rice"]}}]})

    state["cancelled"] = _create(world, [UNSENT])
    node.cli("mailing", "cancel", state["cancelled"], "--reason", "a sample")
    level_3.wait_counts(state, state["cancelled"], cancelled=1)

    _create(world, UNKNOWN[:UNKNOWN_IN_SAMPLE])
    _wait_suppressions(node, UNKNOWN_IN_SAMPLE)


def the_paused_campaign_takes_another_request(world):
    node, state = world.node, world.state
    part = node.cli_json("mailing", "status", _add_to_campaign(world, "new"))["mailing"]
    expect_equal(part["state"], "paused", "the new request")
    node.cli("mailing", "resume", state["campaign"])
    level_3.wait_counts(state, state["campaign"], accepted=6, delivered=6)


def the_handlebars_draft_is_rendered(world):
    level_3.call(world.state, "POST", f"/v1/mailings/{world.state['draft']}/start", {"batches": 1})
    [record] = emails.arrived_for(world.receiver, "buyer@people.test")
    expect(b"[tea][rice]" in record.content, f"{record.content}")


def the_cancelled_mailing_lists_its_unsent_recipient(world):
    listed = world.node.cli("mailing", "failures", world.state["cancelled"], "--removed").stdout
    expect(UNSENT in listed, listed)


def old_and_new_refusals_are_one_mass_failure(world):
    _wait_suppressions(world.node, UNKNOWN_IN_SAMPLE)
    _create(world, UNKNOWN[UNKNOWN_IN_SAMPLE:])
    _wait_suppressions(world.node, 0)


CASES = (the_paused_campaign_takes_another_request, the_handlebars_draft_is_rendered,
         the_cancelled_mailing_lists_its_unsent_recipient, old_and_new_refusals_are_one_mass_failure)
