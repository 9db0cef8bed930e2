"""The audit log has old and new values, finds entries by their object, and shows no secret."""

import pathlib
import sys
import tempfile

import cases
import dns_responder
import harness
import tools
from cases import expect, expect_equal, wait_until

SECRET = "Sup3rSecretValue"
ZONE = {}


def run(node, command, input_text=None):
    return node.cli(*command.split(), input_text=input_text)


def entries(node, name):
    return node.cli_json("audit", "list", "--object", name)["lines"]


def last_changes(node, name):
    return {one["field"]: (one["before"], one["after"])
            for changed in entries(node, name)[-1]["about"]["objects"] for one in changed["changes"]}


def users_accounts_and_webhooks(node):
    run(node, "user add printer --senders @shop.test --networks 10.1.0.0/16 --limit 10/1h --password-stdin", SECRET)
    run(node, "user add printer2 --senders @shop.test")
    run(node, "user change printer --limit 500/1h --any-network")
    expect_equal(last_changes(node, " Printer "), {"networks": ("10.1.0.0/16", ""), "recipients_max": ("10", "500")},
                 "the changes")
    expect_equal([one["verb"] for one in entries(node, "printer")], ["user add", "user change"], "its entries")
    change = "user printer: networks: 10.1.0.0/16 -> (none)"
    expect(change in run(node, "audit list").stdout, "the text output")
    wait_until(lambda: change in node.log_text(), 30, "the log event")
    run(node, f"webhook add chat http://127.0.0.1:9/hooks/{SECRET}")
    run(node, f"webhook add crm http://crm:{SECRET}@127.0.0.1:9/old?token={SECRET}")
    run(node, "webhook change crm --url http://127.0.0.1:10/token")
    expect_equal(last_changes(node, "crm"), {"url": ("(old value)", "(new value)")}, "URL")
    run(node, "admin add anna --role viewer")
    run(node, "admin change anna --role operator")
    expect_equal(last_changes(node, "anna")["role"], ("VIEWER", "OPERATOR"), "the role")
    for value in (SECRET, SECRET + "2"):
        run(node, "secret set provider", value)
    expect_equal(last_changes(node, "provider"), {"secret": ("(old value)", "(new value)")}, "a secret")
    expect(SECRET not in str(entries(node, "")) + node.log_text(), "a secret is shown")


def hosted_domains_also_in_imports(node):
    run(node, "hosted import - --primary [127.0.0.1]:9", "bücher.test\nother.test\n")
    run(node, "hosted add bücher.test --primary [127.0.0.1]:10 --force --no-check")
    expect_equal(last_changes(node, "BÜCHER.test."), {"primary": ("[127.0.0.1]:9", "[127.0.0.1]:10")}, "the primary")
    run(node, "recipients import -", "a@other.test\n")
    expect_equal([one["verb"] for one in entries(node, "other.test")], ["hosted load", "recipients load"], "entries")
    expect_equal(entries(node, "test"), [], "entries for a part of a name")
    expect("not contacted yet" in run(node, "hosted list").stdout, "a primary that never answered")
    run(node, "hosted import - --primary [127.0.0.1]:9", "".join(f"d{number}.test\n" for number in range(1000)))
    about = entries(node, "d0.test")[0]["about"]
    expect_equal(len(about["objects"]) + about["omitted"], 1000, "objects of a large import")


def an_address_is_shown_until_it_is_erased(node):
    run(node, "suppression add bob@far.test --everybody --cause unsubscribe")
    run(node, "suppression remove bob@far.test")
    expect_equal(last_changes(node, "Bob@far.test"), {"cause": ("unsubscribe", "")}, "what was lifted")
    expect("bob@far.test" in run(node, "audit list").stdout, "the address")
    run(node, "suppression remove bob@far.test --forget")
    expect("bob@" not in str(entries(node, "")) + node.log_text(), "an erased address is shown")


def a_key_avoids_the_selector_of_another_cluster(node):
    usual = node.cli_json("dkim", "add", "first.test")["key"]["selector"]
    names = (f"shared{number}.test" for number in range(1000))

    def avoids():  # A slow answer counts as none.
        domain = next(names)
        ZONE[f"{usual}._domainkey.{domain}"] = dns_responder.Answer(((dns_responder.TXT, "v=DKIM1; p=QUJD"),))
        run(node, f"dkim add {domain}")
        return entries(node, domain)[0]["about"]["objects"][0]["name"] != f"{domain}/{usual}"
    wait_until(avoids, 30, "another selector", 1)


def results_of_dns_checks_are_not_recorded(node):
    key = node.cli_json("dkim", "add", "fields.test")["key"]
    ZONE[key["records"][0]["name"]] = dns_responder.Answer(((dns_responder.TXT, key["records"][0]["value"]),))
    wait_until(lambda: node.dkim_check("fields.test")[0]["state"] == "signing", cases.HANG_SECONDS, "it signs", 0.5)
    fields = {one["field"] for line in entries(node, f"fields.test/{key['selector']}")
              for changed in line["about"]["objects"] for one in changed["changes"]}
    expect_equal(fields, {"bits", "secret", "state"}, "the fields in the key's entries")


def main():
    counter = cases.from_arguments(__doc__)
    with tempfile.TemporaryDirectory() as folder, dns_responder.Responder(ZONE, ttl=1) as dns:
        key = pathlib.Path(folder) / "secrets.key"
        tools.create_secrets_key(key)
        with harness.node_with_sink(
                node_extra=f'secrets_key_file: "{key}" resolver {{ forwarders: "127.0.0.1:{dns.port}" }}') as (node, _):
            for case in (users_accounts_and_webhooks, hosted_domains_also_in_imports,
                         an_address_is_shown_until_it_is_erased, a_key_avoids_the_selector_of_another_cluster,
                         results_of_dns_checks_are_not_recorded):
                counter.run(case.__name__.replace("_", " "), case, node)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
