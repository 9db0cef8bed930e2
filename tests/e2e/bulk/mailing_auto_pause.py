"""A mailing with too many unknown users pauses itself, and its sender gets one summary instead of DSNs."""

import sys

from bulk_world import SECONDS, SENDER, World

import cases
from cases import expect, expect_equal, wait_until

PEOPLE = 1050


def pauses_itself():
    with World() as world:
        # The deferred recipient keeps the mailing from finishing, however fast the others are delivered.
        world.sink.refuse("busy.example", "451 4.3.2 busy today")
        people = [f"reject@d{number}.example" if number % 15 == 0 else f"person{number}@x.example"
                  for number in range(PEOPLE)]
        answer = world.request("POST", "/v1/mailings", {"from": SENDER, "subject": "News", "text": "Hello",
                                                        "recipients": ["a@busy.example", *people]})
        expect_equal(answer.status, 202, answer.body)
        path = f"/v1/mailings/{answer.json()['mailing']['id']}"

        def mailing():
            return world.request("GET", path).json()["mailing"]
        wait_until(lambda: mailing()["state"] == "paused", 5 * SECONDS, mailing, poll=0.3)
        expect("do not exist, which is more than 5 %" in str(mailing()), f"the reason: {mailing()}")
        action, = world.node.cli_json("action", "list")["actions"]
        expect_equal(action["command"], f"holdfast mailing resume {mailing()['id']}", "the command")

        def events(types):
            found = world.request("GET", f"/v1/events?mailing={mailing()['id']}&types={types}").json()["events"]
            return [(one["type"], one["metadata"]["kind"]) for one in found]
        wait_until(lambda: events("action_began"), SECONDS, "the owner's event", poll=0.3)
        expect_equal(world.request("POST", f"{path}/cancel").status, 200, "cancel")
        wait_until(lambda: events("action_ended"), SECONDS, "the end", poll=0.3)
        expect_equal(events("action_began,action_ended"),
                     [("action_began", "mailing_pause"), ("action_ended", "mailing_pause")], "events")
        summary, = world.wait_for(SENDER)
        counts = mailing()["counts"]
        delivered = sum(record.recipients[0].startswith("person") for record in world.sink.records())
        expect_equal((counts["delivered"], counts["bounced"] + counts["cancelled"]),
                     (delivered, PEOPLE + 1 - delivered), f"the counts {counts} and the receiver's record")
        expect(f"{delivered} of {PEOPLE + 1} delivered".encode() in summary.content, summary.content)


def main():
    counter = cases.from_arguments(__doc__)
    counter.run("a mailing pauses itself and sends one summary", pauses_itself)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
