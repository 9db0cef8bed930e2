"""What the client and the operator learn when real mail is refused, on three nodes."""

import sys
import time

import cases
import harness
import statements
from bulk_world import SECONDS, SENDER, World
from cases import expect, expect_equal, wait_until

SCANNER = "127.0.0.8"
POLICY = (f'clients {{ name: "scanner" networks: "{SCANNER}" senders: "{SENDER}" limit: "1/24h" }} '
          'streams { name: "news" kind: BULK } '
          'domain_profiles { name: "asks" verify: ASK_PRIMARY unverified_per_hour_max: 0 }')


def retry_after_is_not_rounded(world: World) -> None:
    period = 125 * 60
    key, began = world.add_user("app", "--rate-limit", "1/125m"), time.monotonic()
    letter = {"from": SENDER, "subject": "x", "text": "x"}
    message = {**letter, "to": "a@people.test"}
    expect_equal(world.request("POST", "/v1/messages", message, key).status, 202, "the first message")
    for path, body in (("messages", message), ("mailings", {**letter, "recipients": [{"email": "a@people.test"}]})):
        wait = int(world.request("POST", f"/v1/{path}", body, key).headers["Retry-After"])
        expect(period - (time.monotonic() - began) <= wait <= period * 33 / 32 + 1, f"{path}: {wait} s")
    world.node.cli("user", "remove", "app")


def senders_at_their_limit_are_named_and_announced(world: World) -> None:
    world.add_user("billing", "--rate-limit", "1/24h")
    for user, kind, name in (("billing", "user_at_limit", "billing"), (None, "client_at_limit", "scanner")):
        with world.smtp(user, world.nodes[1], SCANNER) as client:
            client.sendmail(SENDER, "a@people.test", f"From: {SENDER}\r\n\r\nx\r\n")
            expect_equal(client.mail(SENDER)[0], 450, name)
        for node in world.nodes:
            wait_until(lambda: [one["subject"] for one in statements.of_kind(node, kind)] == [name], SECONDS, kind, 0.3)
        statements.paste(world.node, statements.wait_for(world.node, kind))
    expect("billing has reached" in str(world.node.status()["warnings"]), "status")
    mail = wait_until(lambda: [one.content for one in world.arrived("operator@outside.test")
                               if b"user billing has reached" in one.content], 4 * SECONDS, "the announcement", 0.5)
    expect_equal(mail[0].count(b"rate_limit, user billing"), 1, mail[0])
    world.node.cli("user", "change", "billing", "--rate-limit", "100/24h")
    statements.wait_gone(world.node, "user_at_limit")


def only_syntax_errors_count_as_such(world: World) -> None:
    world.node.cli("hosted", "add", "--no-check", "down.test", "--primary", f"[127.0.0.1]:{harness.free_port()}",
                   "--profile", "asks")
    with world.smtp(None, source="127.0.0.7") as client:
        client.mail("a@outside.test")
        expect_equal([client.rcpt(f"r{number}@down.test")[0] for number in range(3)], [451] * 3, "unverified")
        expect_equal([client.rcpt("a@elsewhere.test")[0], client.docmd("NONSENSE")[0]], [550, 500], "the others")
    counts = {"unverified": 3, "not_allowed": 1, "syntax": 1, "other": 0}
    expect_equal({one: world.node.metric(f'holdfast_refused_total{{reason="{one}"}}') for one in counts}, counts,
                 "refusals")


def main() -> int:
    counter = cases.from_arguments(__doc__)
    with World(nodes=3, policy=POLICY) as world:
        for case in (retry_after_is_not_rounded, senders_at_their_limit_are_named_and_announced,
                     only_syntax_errors_count_as_such):
            counter.run(case.__name__.replace("_", " "), case, world)
    return int(counter.finish())


if __name__ == "__main__":
    sys.exit(main())
