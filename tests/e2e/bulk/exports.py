"""Other products' exports as mailing and suppression lists, and one spelling of an address at every entry."""

import base64
import datetime
import sys

import cases
import connect_client
from bulk_world import SENDER, World
from cases import expect, expect_equal
from mailings import copies, send

POLICY = """suppressions { address: "legal@policy.test" reason: "court order" }
suppressions { address: "@closed.test" }
"""
GHOST = """id,email,name,note,subscribed_to_emails,complimentary_plan,stripe_customer_id,created_at,deleted_at,labels
1,ghost-ann@people.test,Ann,,true,false,,2026-01-02T03:04:05.000Z,,
2,ghost-bo@people.test,Bo,,false,false,,2026-01-02T03:04:05.000Z,,
"""
CONTACTS = """"First
Name",E-mail 1 - Label,E-mail 1 - Value,E-mail 2 - Label,E-mail 2 - Value,Phone,Phone
Cem,* Home,\u200bcontact@people.test,,
"""


def unsubscribed_rows_get_no_mail(world):
    warnings = send(world, GHOST, "News")["warnings"]
    expect(any("`subscribed_to_emails`" in one and "line 3" in one for one in warnings), str(warnings))
    expect_equal(list(copies(world, "ghost")), ["ghost-ann@people.test"], "recipients")
    expect_equal(send(world, GHOST, "Terms", "--include-unsubscribed", "--dry-run")["valid"], 2, "with the option")


def unused_columns_do_not_matter(world):
    send(world, CONTACTS, "For {{first_name}}", "--no-wait")
    expect(b"Subject: For Cem" in world.wait_for("contact@people.test")[0].content, "the subject")


def the_node_parses_an_uploaded_list(world):
    world.node.cli("admin", "add", "anna", "--role", "operator", "--no-password")
    token = world.node.cli("admin", "token", "anna").stdout.strip()
    client = connect_client.Client(f"127.0.0.1:{world.node.http_port}", {"Authorization": f"Bearer {token}"})

    def parse(file):
        return client.call("Mailings/ParseList", list=base64.b64encode(file).decode(), content={"text": "{{id}}"})

    answer = parse((GHOST + "3,nobody,,,true\n").encode("utf-16"))[1]
    expect_equal([(one["address"], one["variables"]) for one in answer["batches"][0]["recipients"]],
                 [("ghost-ann@people.test", '{"id":"1"}')], "recipients")
    expect_equal((answer["unsubscribed"], answer["problems"][0]["line"]), (1, 4), "omitted rows")
    expect(parse(b"PK\3\4")[1]["refused"], "a spreadsheet is refused")
    status, error = parse(b"x" * (8 * 2**20 + 1))
    expect(status == 400 and "8 MiB" in error["message"], str(error))


def options_take_an_address_with_its_name(world):
    later = f"{datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=1):%Y-%m-%dT%H:%M:%SZ}"
    world.request("POST", "/v1/messages",
                  {"from": SENDER, "to": "later@people.test", "subject": "Later", "text": "x", "send_at": later})
    listed = world.node.cli_json("queue", "list", "--recipient", "Bo <later@people.test>")
    expect_equal(len(listed["messages"]), 1, "messages")
    run = world.node.cli("explain", "Legal <legal@policy.test>", check=False)
    expect("court order" in run.stdout, run.stdout + run.stderr)


def a_suppression_list_needs_no_header(world):
    run = world.node.cli("suppression", "import", "-", "--cause", "complaint",
                         input_text="a@ses.test,BOUNCE\nb@ses.test,COMPLAINT\n")
    expect("2 added" in run.stdout and "not column 2" in run.stderr, run.stdout + run.stderr)
    run = world.node.cli("suppression", "import", "-", "--cause", "complaint",
                         input_text="c@ses.test,d@ses.test\n", check=False)
    expect(all(part in run.stderr for part in ("input:1:", "--column", "nothing was imported")), run.stderr)


def an_invisible_character_hides_nobody_from_a_suppression(world):
    world.node.cli("suppression", "import", "-", "--cause", "manual", input_text="\u200bfile@hidden.test\n")
    world.node.cli("suppression", "add", "Bo <option\u2060@hidden.test>")
    people = ["file@hidden.test", "option@hidden.test"]
    expect_equal(send(world, "\n".join(people), "Plain")["mailing"]["counts"]["suppressed"], 2, "suppressed")
    message = {"from": SENDER, "subject": "Hidden", "text": "x"}
    for path, fields in (("/v1/messages", {"to": "\u200bapi@hidden.test"}),
                         ("/v1/mailings", {"recipients": [{"email": "\u200bapi@hidden.test"}]})):
        answer = world.request("POST", path, {**message, **fields})
        expect(answer.status < 300, str(answer.body))
    world.wait_for("api@hidden.test", 2)


def show_and_remove_name_the_entry_of_the_policy(world):
    world.node.cli("suppression", "add", "both@closed.test")
    for address, entry in (("Legal@policy.test", "legal@policy.test (court order)"),
                           ("both@closed.test", "@closed.test"), ("@closed.test", "@closed.test")):
        for verb in ("show", "remove"):
            run = world.node.cli("suppression", verb, address, check=False)
            expect(f"`suppressions` entry {entry} " in run.stdout + run.stderr, run.stdout + run.stderr)
    expect("policy_entry" not in world.node.cli_json("suppression", "show", "other@policy.test"), "another address")


def main():
    counter = cases.from_arguments(__doc__)
    with World(policy=POLICY) as world:
        for function in (unsubscribed_rows_get_no_mail, unused_columns_do_not_matter,
                         the_node_parses_an_uploaded_list, options_take_an_address_with_its_name,
                         a_suppression_list_needs_no_header, an_invisible_character_hides_nobody_from_a_suppression,
                         show_and_remove_name_the_entry_of_the_policy):
            counter.run(function.__name__.replace("_", " "), function, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
