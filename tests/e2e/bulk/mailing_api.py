"""/v1/mailings on three nodes: drafts, idempotency, bad input, and the separation of users.

Every successful answer is checked against the OpenAPI description.
"""

import collections
import concurrent.futures
import datetime
import re
import sys

import jsonschema

from bulk_world import SECONDS, SENDER, World

import cases
from cases import expect, expect_equal, wait_until

POLICY = """streams { name: "private" kind: BULK users: "other" }
streams { name: "small" kind: BULK queued_recipients_max: 2 }
"""


class Api:
    def __init__(self, world):
        self.world = world
        self.description = world.request("GET", "/v1/openapi.json").json()
        self.other = world.add_user("other", "--limit", "3/1h", senders="@other.example")
        self._turn = 0

    def call(self, status, method, path, body=None, **options):
        """Each request goes to the next node."""
        self._turn += 1
        answer = self.world.request(method, f"/v1/mailings{path}", body, node=self.world.nodes[self._turn % 3],
                                    **options)
        expect_equal(answer.status, status, f"{method} {path}: {answer.body[:600]}")
        if status < 300:
            route = re.sub(r"/\d+$", "/{n}", re.sub(r"^/\w+", "/{id}", path.partition("?")[0]))
            described = self.description["paths"][f"/v1/mailings{route}"][method.lower()]["responses"][str(status)]
            schema = {**described["content"]["application/json"]["schema"],
                      "components": self.description["components"]}
            jsonschema.Draft202012Validator(schema).validate(answer.json())
        return answer.json()

    def create(self, status=202, key=None, headers=None, **fields):
        return self.call(status, "POST", "", {"from": SENDER, "subject": "News", "text": "x", **fields}, key=key,
                         headers=headers)

    def ended(self, mailing_id):
        wait_until(lambda: "ended" in self.call(200, "GET", f"/{mailing_id}")["mailing"], SECONDS, "the end", poll=0.2)
        return self.call(200, "GET", f"/{mailing_id}")["mailing"]

    def copies(self, prefix):
        return collections.Counter(address for record in self.world.sink.records() for address in record.recipients
                                   if address.startswith(prefix))


def after(**delay):
    return (datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(**delay)).isoformat()


def one_request(api):
    people = [{"email": "one@x.example", "name": "Anna", "variables": {"items": [{"n": "<a>"}, {"n": 2}]}},
              {"email": "ONE@x.example", "variables": {"items": []}}, "no address",
              *({"email": f"reject{number}@x.example", "variables": {"items": []}} for number in range(3))]
    result = api.create(html="{{#items}}[{{n}}]{{/items}}", recipients=people, skip_invalid=True,
                        **{"from": {"email": SENDER, "name": "Shop, Inc."}})
    expect_equal((result["valid"], result["duplicates"], [one["index"] for one in result["problems"]]), (4, 1, [2]),
                 "rows")
    mailing = api.ended(result["mailing"]["id"])
    expect_equal((mailing["counts"]["delivered"], mailing["counts"]["bounced"]), (1, 3), "counts")
    content = api.world.arrived("one@x.example")[0].content
    expect(b"[&lt;a&gt;][2]" in content and b'"Shop, Inc."' in content, content)
    first = api.call(200, "GET", f"/{mailing['id']}/failures?limit=2")
    second = api.call(200, "GET", f"/{mailing['id']}/failures?limit=2&after={first['next']}")
    expect_equal((sorted(one["address"] for one in first["failures"] + second["failures"]), second["next"]),
                 ([f"reject{number}@x.example" for number in range(3)], ""), "failures")


def draft(api):
    # More than one chunk of template, and more batches than groups.
    attachment = {"filename": "a.bin", "content": "QUJD" * 300_000}
    large = api.create(201, draft=True, attachments=[attachment])["mailing"]["id"]
    for number in range(2):
        api.call(200, "PUT", f"/{large}/batches/{number}", {"recipients": [f"large{number}@x.example"]})
    api.call(202, "POST", f"/{large}/start", {"batches": 2})
    expect(len(api.world.wait_for("large1@x.example")[0].content) > 1_200_000, "the attachment")
    mailing_id = api.create(201, draft=True)["mailing"]["id"]
    people = [f"draft{number}@x.example" for number in range(14)]
    for number in reversed(range(1, 14)):
        api.call(200, "PUT", f"/{mailing_id}/batches/{number}", {"recipients": [people[number]]})
    expect("batch 0 is missing" in api.call(409, "POST", f"/{mailing_id}/start", {"batches": 14})["detail"], "why")
    for is_repeat in (False, True):
        stored = api.call(200, "PUT", f"/{mailing_id}/batches/0", {"recipients": [people[0]]})
        expect_equal(stored["repeated"], is_repeat, "repeated")
    api.call(409, "PUT", f"/{mailing_id}/batches/0", {"recipients": ["draft99@x.example"]})
    api.call(409, "POST", f"/{mailing_id}/start", {"batches": 13})
    expect_equal(api.copies("draft"), {}, "mail before the start")
    for _ in range(2):
        api.call(202, "POST", f"/{mailing_id}/start", {"batches": 14})
    api.call(409, "PUT", f"/{mailing_id}/batches/14", {"recipients": ["draft99@x.example"]})
    expect_equal(api.ended(mailing_id)["counts"]["delivered"], 14, "delivered")
    api.call(200, "PUT", f"/{mailing_id}/batches/3", {"recipients": [people[3]]})
    expect_equal(api.copies("draft"), collections.Counter(people), "copies")


def idempotency(api):
    def create(_):
        return api.create(recipients=["once@x.example"], headers={"Idempotency-Key": "k1"})["mailing"]["id"]
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        mailing_id, = set(pool.map(create, range(6)))
    api.ended(mailing_id)
    expect_equal((create(0), api.copies("once")), (mailing_id, {"once@x.example": 1}), "after the end")
    api.create(422, recipients=["once2@x.example"], headers={"Idempotency-Key": '"k1"'})


def bad_input(api):
    before = len(api.call(200, "GET", "")["mailings"])
    for fields, pointer in (({"colour": 1}, "/colour"), ({"recipients": []}, "/recipients"),
                            ({"recipients": ["never@x.example", "x"]}, "/recipients/1"),
                            ({"recipients": ["never@x.example"] * 10_001}, "/recipients"),
                            ({"text": "{{missing}}"}, "/recipients/0"), ({"html": "{{> partial}}"}, "/html"),
                            ({"html": "{{{raw}}}"}, "/html"), ({"from": "nobody"}, "/from"),
                            ({"start_at": "2030-01-01T00:00:00"}, "/start_at"),
                            ({"start_at": after(days=31)}, "/start_at"), ({"not_after": after(days=-1)}, "/not_after"),
                            ({"stream": "nowhere"}, "/stream"), ({"draft": True}, "/recipients")):
        problem = api.create(400, **{"recipients": ["never@x.example"], **fields})
        expect_equal([one["pointer"] for one in problem["errors"]], [pointer], str(problem))
    api.create(403, recipients=["never@x.example"], **{"from": "boss@other.example"})
    api.create(403, recipients=["never@x.example"], stream="private")
    api.create(429, recipients=[f"never{number}@x.example" for number in range(3)], stream="small")
    api.create(200, recipients=["never@x.example"], dry_run=True)
    expect_equal(len(api.call(200, "GET", "")["mailings"]), before, "mailings")


def users_are_separate(api):
    mine = api.create(201, draft=True, headers={"Idempotency-Key": "shared"})["mailing"]["id"]
    for method, path, body in (("GET", "", None), ("GET", "/failures", None), ("POST", "/start", {"batches": 1}),
                               ("PUT", "/batches/0", {"recipients": ["never@x.example"]}), ("POST", "/pause", None),
                               ("POST", "/resume", None), ("POST", "/cancel", None)):
        api.call(404, method, f"/{mine}{path}", body, key=api.other)
    theirs = {"key": api.other, "from": "a@other.example", "recipients": ["o1@x.example", "o2@x.example"]}
    created = [api.create(headers={"Idempotency-Key": "shared"}, **theirs)["mailing"]["id"] for _ in range(2)]
    api.create(429, **theirs)
    expect_equal([one["id"] for one in api.call(200, "GET", "", key=api.other)["mailings"]], created[:1], "their list")
    api.create(201, draft=True)
    page = api.call(200, "GET", "?limit=1")
    expect_equal(api.call(200, "GET", f"?limit=1&after={page['next']}")["mailings"][0]["id"], mine, "the second page")


def drafts_are_limited(api):
    key = api.world.add_user("drafter")
    drafts = [api.create(201, key, {"Idempotency-Key": f"d{number}"}, draft=True) for number in range(100)]
    expect("100 drafts" in api.create(429, key, draft=True)["detail"], "why")
    expect(api.create(201, key, {"Idempotency-Key": "d0"}, draft=True)["repeated"], "a repeat at the limit")
    api.create(202, key, recipients=["direct@x.example"])
    api.create(201, draft=True)
    api.call(200, "POST", f"/{drafts[0]['mailing']['id']}/cancel", key=key)
    api.create(201, key, draft=True)
    api.create(429, key, draft=True)


def verbs(api):
    mailing_id = api.create(recipients=["later@x.example"], start_at=after(hours=1))["mailing"]["id"]
    for verb, state in (("pause", "paused"), ("pause", "paused"), ("resume", "scheduled")):
        expect_equal(api.call(200, "POST", f"/{mailing_id}/{verb}")["mailing"]["state"], state, verb)
    api.world.node.cli("mailing", "pause", mailing_id)
    api.call(403, "POST", f"/{mailing_id}/resume")
    expect_equal(api.call(200, "POST", f"/{mailing_id}/cancel", {"reason": "typo"})["mailing"]["reason"], "typo", "why")
    api.call(409, "POST", f"/{mailing_id}/resume")
    expect_equal((api.ended(mailing_id)["counts"]["cancelled"], api.copies("later")), (1, {}), "cancelled")


def times(api):
    api.world.sink.refuse("busy.example", "451 4.3.2 busy")
    start, deadline = after(seconds=1), after(seconds=6)
    mailing = api.ended(api.create(recipients=["a@busy.example"], start_at=start, not_after=deadline)["mailing"]["id"])
    expect(mailing["counts"]["expired"] == 1 and mailing["ended"][:19] >= deadline[:19], mailing)


def without_a_quorum(world):
    world.node.cli("destination", "pause", "paused.test", "--for", "1h", "--reason", "a test")
    mailing = world.request("POST", "/v1/mailings", {"from": SENDER, "subject": "x", "text": "x",
                                                     "recipients": [{"email": "a@paused.test"}]}).json()["mailing"]
    for node in world.nodes[1:]:
        node.kill()

    def reasons():
        return world.node.cli_json("mailing", "status", mailing["id"])["mailing"]["waiting_reasons"]
    cases.wait_until(lambda: "without a quorum" in reasons()[0], SECONDS, reasons, poll=0.3)


def main():
    counter = cases.from_arguments(__doc__)
    with World(nodes=3, policy=POLICY) as world:
        api = Api(world)
        for name, function in (("one request", one_request), ("a draft in batches", draft),
                               ("concurrent repeats make one mailing", idempotency), ("bad input", bad_input),
                               ("users are separate", users_are_separate), ("pause, resume and cancel", verbs),
                               ("mail expires at not_after", times), ("drafts are limited", drafts_are_limited)):
            counter.run(name, function, api)
        counter.run("a missing quorum is given as the reason for waiting", without_a_quorum, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
