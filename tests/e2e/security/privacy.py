"""Nobody reads an address or a receiver's words that belong to another's mail, and no file has a webhook's token.

  ops/dev run tests/e2e/security/privacy.py [--only NAME]

Two users have a marker in their addresses and subjects, and every receiver repeats the recipient in its replies. After
throttling, a pause, an outage and bounces, each case searches everything that one kind of reader can get.
"""

import contextlib
import email
import functools
import json
import re
import sys

import bulk_world
import cases
import reports_world
import scripted_smtp
import upgrades
from cases import expect, expect_equal, wait_until

SECONDS = bulk_world.SECONDS
MARKERS = {"ann": "zzann", "ben": "zzben"}
WORDS = "verbatim"  # In every refusal.
TOKEN = "t0kenInTheUrl"
BUSY, BLOCKED, FAR = "busy.test", "blocked.test", "far.test"
# The first two share a primary.
CONTACTS = {"one.test": "one@contact.test", "two.test": "two@contact.test", "three.test": "three@contact.test"}
POLICY = f"""streams {{ name: "news" kind: BULK }}
destinations {{ destination: "{BUSY}"
  retry {{ waits: "1s" expiry: "8s" delay_notice_after: "2s" delay_notice_always: true }} }}
domain_profiles {{ name: "quick" down_after: "2s" probe_interval: "1s" }}
dead_letters {{ digest_delay: "1s" digest_interval: "1s" }}
"""


def refusal(session, codes, text):
    return f"{codes} <{scripted_smtp.path_of(session.last['RCPT'])}>: {text}, {WORDS}"


def far_rcpt(session):
    if f"@{BLOCKED}" in session.last["RCPT"]:
        return refusal(session, "554 5.7.1", "Client host blocked using zen.spamhaus.org")
    return refusal(session, "550 5.1.1", "User unknown") if "unknown" in session.last["RCPT"] else None


def text_of(record):
    """With its parts decoded, and its folded lines joined."""
    message = email.message_from_bytes(record.content)
    parts = [part.get_payload(decode=True) or b"" for part in message.walk()]
    return " ".join(b" ".join([record.content, *parts]).decode(errors="replace").split())


class Site:
    def __init__(self, stack):
        def host(**answers):
            return stack.enter_context(scripted_smtp.Host(answers=answers))

        busy = host(RCPT=lambda session: refusal(session, "421 4.7.0", "too many messages"))
        far = host(RCPT=far_rcpt)
        shared = host(RCPT=lambda session: refusal(session, "451 4.3.0", "Temporary lookup failure"))
        strict = host(DOT=lambda session: refusal(session, "554 5.6.0", "Malformed message"))
        self.world = stack.enter_context(
            bulk_world.World(policy=POLICY, routes={BUSY: busy.hop, BLOCKED: far.hop, FAR: far.hop}))
        self.node = self.world.node
        self.keys = {user: self.world.add_user(user, senders=self.sender(user)) for user in MARKERS}
        self.hooks = {user: stack.enter_context(reports_world.Receiver()) for user in MARKERS}
        self.replies = {user: [] for user in MARKERS}  # Of SMTP and of the API.
        self.mailings = {user: [] for user in MARKERS}
        for user, hook in self.hooks.items():
            self.node.cli("webhook", "add", user, hook.url, "--user", user)
        for (domain, contact), primary in zip(CONTACTS.items(), (shared, shared, strict)):
            self.node.cli("hosted", "add", "--no-check", domain, "--primary", primary.hop, "--profile", "quick",
                          "--contact", contact)
        listed = self.world.folder / "recipients.txt"
        listed.write_text("".join(f"{address}\n" for address in (
            *self.addresses("ann", "one.test", 4), "info@two.test", "info@three.test")))
        self.node.cli("recipients", "load", str(listed))

    @staticmethod
    def addresses(user, domain, count, name=""):
        return [f"{MARKERS[user]}-{name}{number}@{domain}" for number in range(count)]

    @staticmethod
    def sender(user):
        return f"{MARKERS[user]}@{bulk_world.DOMAIN}"  # Mail of one domain shares a throttle.

    def send(self, user, recipients):
        """One message for each recipient."""
        with self.world.smtp(user) as client:
            for recipient in recipients:
                content = f"From: {self.sender(user)}\r\nSubject: {MARKERS[user]}\r\n\r\ntext\r\n"
                replies = [client.mail(self.sender(user)), client.rcpt(recipient), client.data(content)]
                expect_equal([code for code, _ in replies], [250] * 3, f"the replies {replies}")
                self.replies[user].append(str(replies))

    def send_mailing(self, user, recipients):
        answer = self.world.request("POST", "/v1/mailings", {
            "from": self.sender(user), "subject": MARKERS[user], "text": "text", "stream": "news",
            "recipients": [{"email": address} for address in recipients]}, self.keys[user])
        expect_equal(answer.status, 202, f"the mailing: {answer.body}")
        self.replies[user].append(answer.body.decode())
        self.mailings[user].append(answer.json()["mailing"]["id"])

    def get(self, user, path):
        answer = self.world.request("GET", path, key=self.keys[user])
        expect_equal(answer.status, 200, f"GET {path}: {answer.body}")
        return answer.body.decode()

    def mail_for(self, address):
        return [text_of(record) for record in self.world.arrived(address)]

    def wait_mail(self, address, *texts):
        return wait_until(lambda: [one for one in self.mail_for(address) if all(text in one for text in texts)],
                          SECONDS, lambda: f"{texts} for {address}:\n{self.node.log_tail(10)}", poll=0.2)

    def wait_admin_reads(self, pattern, *command):
        def output():
            return self.node.cli("--output", "json", *command, check=False).stdout
        wait_until(lambda: re.search(pattern, output()), SECONDS, lambda: f"{pattern} in {output()}", poll=0.3)


def trouble_begins(site):
    """Administrators read the words of each reply."""
    for user in MARKERS:
        site.send(user, site.addresses(user, BUSY, 4))
    site.send("ann", site.addresses("ann", "one.test", 4))
    with site.world.smtp(user=None) as client:
        client.sendmail("", ["info@three.test"], "Subject: nobody can be told\r\n\r\ntext\r\n")
    for user in MARKERS:
        site.send(user, site.addresses(user, FAR, 1, "unknown") + site.addresses(user, FAR, 1))
        site.send_mailing(user, site.addresses(user, FAR, 2, "unknown-reader") + site.addresses(user, FAR, 2, "reader"))
    for user in MARKERS:
        site.wait_mail(site.sender(user), "Action: failed", f"<{MARKERS[user]}-unknown0@{FAR}>: User unknown")
    for number, recipient in enumerate(site.addresses("ann", BLOCKED, 12)):
        site.send("ann", [recipient, f"{MARKERS['ann']}-passes{number}@{FAR}"])
    site.wait_admin_reads(f"zzann-\\d+@{BLOCKED}.*{WORDS}", "action", "list")
    site.send_mailing("ben", site.addresses("ben", BLOCKED, 2))
    site.wait_admin_reads(f"paused.*zzann.*{WORDS}", "mailing", "status", site.mailings["ben"][-1])
    site.wait_admin_reads(f"zzann-\\d+@one.test.*{WORDS}", "overview")
    site.wait_mail("operator@outside.test", "X-Holdfast-Digest", f"Malformed message, {WORDS}")
    for user in MARKERS:
        for recipient in site.addresses(user, BUSY, 4):
            site.wait_mail(site.sender(user), "Action: failed", recipient)


def expect_absent(texts, *words):
    for name, text in texts.items():
        for word in words:
            at = text.find(word)
            expect(at < 0, f"{name} has `{word}`: {text[max(at - 150, 0):at + 150]}")


def expect_only_own(user, texts):
    expect_absent(texts, *(marker for other, marker in MARKERS.items() if other != user))


def dsns_quote_only_their_own_replies(site):
    for user in MARKERS:
        site.wait_mail(site.sender(user), "Action: delayed", "421 4.7.0")
        dsns = site.mail_for(site.sender(user))
        expect_only_own(user, {f"DSN {number} for {user}": text for number, text in enumerate(dsns)})
    site.wait_mail(site.sender("ann"), "Action: failed", f"@{BUSY}>: too many messages, {WORDS}")


def a_mailing_has_only_the_cause_of_a_pause(site):
    for user in MARKERS:
        paths = [f"/v1/mailings/{one}{part}" for one in site.mailings[user] for part in ("", "/failures")]
        expect_only_own(user, {f"{path} of {user}": site.get(user, path) for path in ("/v1/mailings", *paths)})
    paused = site.get("ben", f"/v1/mailings/{site.mailings['ben'][-1]}")
    expect("554 5.7.1 (cause: source_address)" in paused, paused)


def events_and_webhooks_quote_only_their_own_replies(site):
    for user, hook in site.hooks.items():
        last = site.addresses(user, BUSY, 4)
        wait_until(lambda hook=hook, last=last: set(last) <= {
            one["recipients"][0] for one in hook.events() if one["type"] == "expired"}, SECONDS, "the webhook's events")
        paths = ("/v1/events?limit=1000", f"/v3/{bulk_world.DOMAIN}/events", "/v1/suppressions",
                 f"/v3/{bulk_world.DOMAIN}/bounces")
        texts = {f"{path} of {user}": site.get(user, path) for path in paths}
        expect(WORDS in texts[f"{paths[0]} of {user}"], f"{user} reads the replies to its own mail")
        expect_only_own(user, {**texts, f"the webhook of {user}": " ".join(post.body for post in hook.posts),
                               f"the replies to {user}": " ".join(site.replies[user])})


def outage_mail_has_only_the_cause(site):
    for contact in (CONTACTS["two.test"], CONTACTS["one.test"]):
        warning = site.wait_mail(contact, "Mail server down")[0]
        expect_absent({f"the warning for {contact}": warning}, *MARKERS.values(), WORDS)
        expect("451 4.3.0 (cause: server)" in warning, warning)


def a_contacts_digest_has_only_the_cause(site):
    digest = site.wait_mail(CONTACTS["three.test"], "X-Holdfast-Digest", "info@three.test")[0]
    expect_absent({"the digest": digest}, *MARKERS.values(), WORDS)
    expect("554 5.6.0 (cause: " in digest, digest)


def pages_without_a_login_have_only_causes(site):
    paths = ("/overview.json", "/status.json", "/metrics", "/readyz", "/healthz")
    pages = {path: site.node.http(path)[1] for path in paths}
    expect_absent(pages, *MARKERS.values(), WORDS)
    for path in paths[:2]:
        expect("554 5.7.1 (cause: source_address)" in pages[path], pages[path])
    expect_equal(len(json.loads(pages[paths[0]])["mailings"]), 3, "the mailings on the dashboard")


def files_with_token(world):
    """Of the store, and of a new backup."""
    backup = world.node.directory / "backup.holdfast"
    backup.unlink(missing_ok=True)
    world.node.cli("backup", str(backup))
    found = []
    for path in (backup, *world.node.data.rglob("*")):
        with contextlib.suppress(FileNotFoundError):
            if path.is_file() and TOKEN.encode() in path.read_bytes():
                found.append(path.name)
    return found


def expect_posted(world, hook, path, address):
    with world.smtp() as client:
        client.sendmail(bulk_world.SENDER, [address], "Subject: x\r\n\r\nx\r\n")
    posts = wait_until(lambda: [post for post in hook.posts if address in post.body], SECONDS, f"a post for {address}")
    expect_equal({post.path for post in posts}, {path}, "the path of the posts")
    expect_equal(world.node.cli_json("webhook", "list")["webhooks"][0]["settings"]["url"], hook.url + path, "the URL")


def a_webhooks_url_is_encrypted():
    with bulk_world.World() as world, reports_world.Receiver() as hook:
        world.node.cli("webhook", "add", "crm", f"{hook.url}/{TOKEN}")
        expect_posted(world, hook, f"/{TOKEN}", "first@people.test")
        for change in (("change", "--types", "delivered"), ("rotate",), ("pause",), ("resume",)):
            world.node.cli("webhook", change[0], "crm", *change[1:])
        expect_posted(world, hook, f"/{TOKEN}", "second@people.test")
        world.node.cli("webhook", "change", "crm", "--url", f"{hook.url}/new?key={TOKEN}")
        expect_posted(world, hook, f"/new?key={TOKEN}", "third@people.test")
        expect_equal(files_with_token(world), [], "files with the token")
        newest = world.node.cli("audit", "list", "--verb", "webhook change", "--limit", "1", "--output", "json").stdout
        expect('"url"' in newest and '"secret"' not in newest and "127.0.0.1" not in newest, newest)


class Level7World(bulk_world.World):
    def add_api(self, node):
        super().add_api(node)
        node.program = upgrades.PREVIOUS


def raising_the_level_encrypts_a_stored_url():
    with Level7World() as world, reports_world.Receiver() as hook:
        node = world.node
        node.cli("webhook", "add", "crm", f"{hook.url}/{TOKEN}")
        node.terminate()
        node.program = upgrades.TODAY
        node.start()
        node.wait_admin_service()
        node.cli("webhook", "rotate", "crm")
        expect_posted(world, hook, f"/{TOKEN}", "before@people.test")
        expect("backup.holdfast" in files_with_token(world), "at level 7, the URL stays where 0.7.0 reads it")
        upgrades.raised_by(node, *upgrades.UNRELEASED)
        wait_until(lambda: "backup.holdfast" not in files_with_token(world), SECONDS, "the URL is encrypted", poll=0.3)
        expect_posted(world, hook, f"/{TOKEN}", "after@people.test")


READERS = (dsns_quote_only_their_own_replies, a_mailing_has_only_the_cause_of_a_pause,
           events_and_webhooks_quote_only_their_own_replies, outage_mail_has_only_the_cause,
           a_contacts_digest_has_only_the_cause, pages_without_a_login_have_only_causes)


def main():
    counter = cases.from_arguments(__doc__)
    with contextlib.ExitStack() as stack:
        @functools.cache
        def troubled_site():
            site = Site(stack)
            trouble_begins(site)
            return site

        for reader in READERS:
            counter.run(reader.__name__.replace("_", " "), lambda reader=reader: reader(troubled_site()))
    for case in (a_webhooks_url_is_encrypted, raising_the_level_encrypts_a_stored_url):
        counter.run(case.__name__.replace("_", " "), case)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
