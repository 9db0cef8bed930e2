"""The intended differences from the last release. Each rule recognizes one, and takes only that out of a comparison.

docs/guarantees.md lists them. When the last release changes, they are deleted.
"""

import base64
import dataclasses
import difflib
import quopri
import re
import urllib.parse

import same_mail_draws as draws

CLIENT_NAME = "Received names the client"
BARE_NAMES = "only account names are completed"
OWN_LITERAL = "postmaster at the relay's address literal"
TAG_REPLACED = "a provider's tag is carried out"
TAG_REFUSED = "a tag that cannot be carried out gets 400"
BRACKETS = "{{[First name]}} works without blocks"
VALUE_IS_TEXT = "a value that looks like an encoded word stays text"
WORDING = "a refused template has other words"
ENGINES = "the providers' routes render as the providers do"
AT_LEVEL = {6: {CLIENT_NAME, BARE_NAMES, OWN_LITERAL, TAG_REPLACED, TAG_REFUSED, BRACKETS, VALUE_IS_TEXT, WORDING}}
AT_LEVEL[7] = AT_LEVEL[6] | {ENGINES}

# What a feature of a template may show, on the routes where that is new.
EVERYWHERE = ("native", "mailgun", "sendgrid")
SHOWN = {
    "{{[First name]}}": (BRACKETS, dict.fromkeys(EVERYWHERE, ["Cleo"])),
    "[Sender_Name]": (TAG_REPLACED, dict.fromkeys(EVERYWHERE[1:], [""])),
    "<%body%>": (TAG_REPLACED, {"sendgrid": ["Thanks"]}),
    "<%subject%>": (TAG_REPLACED, {"sendgrid": ["Order", "Own", ""]}),
    "{{#each items}}{{currency}}{{/each}}": (ENGINES, {"mailgun": ["EUREUR"]}),
    "{{#items}}{{currency}}{{/items}}": (ENGINES, {"sendgrid": [""]}),
    "{{#first}}{{first}}{{/first}}": (ENGINES, {"sendgrid": [""]}),
    "{{first.length}}": (ENGINES, {"mailgun": ["5"]}),
    "CORP\\{{currency}}": (ENGINES, dict.fromkeys(EVERYWHERE[1:], ["CORP{{currency}}"])),
    "{{#zero}}a{{/zero}}": (ENGINES, {"sendgrid": ["a"]}),
    "{{#empty}}a{{/empty}}": (ENGINES, {"sendgrid": ["a"]}),
    "{{#blank}}a{{/blank}}": (ENGINES, {"mailgun": [""]}),
    "{{#if blank}}a{{else}}b{{/if}}": (ENGINES, {"mailgun": ["b"]}),
    "{{#url}}{{link}}{{/url}}": (ENGINES, dict.fromkeys(EVERYWHERE[1:], ["a%20b%2Fc"])),
    "{{letters}}": (ENGINES, {"mailgun": ["ab"], "sendgrid": ["a,b"]}),
    '{{#equals currency "EUR"}}a{{/equals}}': (ENGINES, dict.fromkeys(EVERYWHERE[1:], ["a"])),
    '{{insert missing "default=a"}}': (ENGINES, dict.fromkeys(EVERYWHERE[1:], ["a"])),
}
FEATURE_REFUSALS = re.compile(r'helper "(equals|insert)"|"letters" is a list|"\[First name]" is missing')
# Without an unsubscribe URL, which is the default, there is no link.
UNSUBSCRIBE_TAGS = ("<%asm_group_unsubscribe_raw_url%>", "%unsubscribe_url%", "%mailing_list_unsubscribe_url%",
                    "[Unsubscribe]")
REFUSED_TAGS = {"{0}: there is no unsubscribe URL|no unsubscribe URL.*for the tag {0}": UNSUBSCRIBE_TAGS,
                'the tag "?{0}"? is not supported': ("<%other%>", "%unsubscribe_email%"),
                'the tag "{0}" is replaced only in a request to /v3/mail/send': ("<%body%>", "<%subject%>"),
                'the variable "{0}" is missing': ("Sender_Name",)}
# Both releases refuse these requests. An empty text stands for any other fault, because the order of checks differs.
REWORDED = (("is not supported; use #if", "is not supported; pass its result"),
            ("put the text into", "put the text of"),
            ("cannot be used with a template", "cannot be used with a dynamic template"),
            ('"unsubscribe" has no value', ""), ("works only in a mailing", ""),
            ("only a mailing has an unsubscribe URL", ""),
            ("", "the stream `nowhere` does not exist"))
MARKED = re.compile("(.*?)".join(map(re.escape, draws.FEATURE_MARKS)))
ACCOUNT = re.compile(r"(\w[\w.+'-]*)?[A-Za-z0-9]", re.ASCII)


def logical_lines(content):
    """With their folded continuations, and across the soft line breaks of quoted-printable."""
    return re.split(r"(?:(?<![^\n]{71}=)|(?<=\?=))\r\n(?![ \t])", content)


def without_encoded_words(text):
    def plain(word):
        return draws.decoded(base64.b64decode(word[1]) if word[1] else quopri.decodestring(word[2], header=True))

    return re.sub(r"=\?[\w-]+\?(?:B\?([A-Za-z0-9+/]+=*)|Q\?([!->@-~]*))\?=(?:\s+(?==\?))?", plain, text)


# Rules for one line.

def names_client(draw, old, new):
    address = draw.client or "127.0.0.1"
    name = {**draws.CONFIRMED_NAMES, "127.0.0.1": "localhost"}.get(address)
    return (name and old.startswith("Received: from ") and f"\tby {draws.RELAY} with " in old
            and new == old.replace(f" ([{address}])", f" ({name} [{address}])", 1))


def sent_field(draw, field):
    """The client's field that arrived as `field`, perhaps converted to 7 bits."""
    def letters(text):
        return re.sub(r'[\s"\\]', "", draws.decoded(draws.encoded(without_encoded_words(text))))

    forms = (field, draws.decoded(quopri.decodestring(draws.encoded(field))))
    for sent in re.split(r"\r\n(?![ \t])", re.sub(r"\r?\n", "\r\n", draws.decoded(draw.message))):
        if sent in forms or (not sent.isascii() and letters(sent) == letters(field)):
            return sent
    return None


def has_doubtful_word(value):
    """Whether an address list has a word without a domain that is no account name, or may be part of a name."""
    value = re.sub(r'"(\\.|[^"\\])*"', "quoted", value.replace("\r\n", ""))
    value = re.sub(r"\((\([^()]*\)|[^()])*\)", " ", value)
    for bare in re.finditer(r"(?<![^\s,:;<])([^\s,:;<>@]+)(?=\s*([,;>]|$))", value):
        word, rest = bare[1], value[bare.end():]
        is_before_name = re.match(r"\s*,[^@<>;]*(<|:|@[^\s,]*\s+<|[^\s,]\s+[^\s,]+@)", rest)
        is_doe_john = word != word.lower() and re.match(r"[\s,;<>]+[^\s,;@]*[A-Z][^\s,;@]*\s*([,;>]|$)", rest)
        if not ACCOUNT.fullmatch(word) or is_before_name or is_doe_john:
            return True
    return False


def keeps_bare_names(draw, old, new):
    """A field with a doubtful word is now as the client sent it, where 0.6.0 added the relay's domain."""
    sent = draw.way != "untrusted" and f"@{draws.RELAY}" in old.replace("=\r\n", "") and sent_field(draw, new)
    name, _, value = (sent or "").partition(":")
    return sent and old.lower().startswith(f"{name.strip().lower()}:") and has_doubtful_word(value)


def keeps_encoded_value(draw, old, new):
    word, request = draws.VARIABLES["word"], draw.requests[-1].body if draw.requests else b""
    old, new = (without_encoded_words(one).replace("\r\n", "") for one in (old, new))
    return (re.search(rb'"(word|name|-name-)": "=|(word|name)%22%3A\+%22%3D', request) and word in new
            and re.match("Subject|From|Reply-To|X-Text", new) and old == new.replace(word, "Invoice"))


def shows_feature(draw, old, new):
    name, texts = SHOWN.get(draw.feature, (None, {}))
    shown = MARKED.fullmatch(new)
    return name if shown and MARKED.fullmatch(old) and shown[1] in texts.get(draw.way, ()) else None


def change_of_line(draw, old, new):
    rules = ((CLIENT_NAME, names_client), (BARE_NAMES, keeps_bare_names), (VALUE_IS_TEXT, keeps_encoded_value))
    return next((name for name, rule in rules if rule(draw, old, new)), None) or shows_feature(draw, old, new)


# Rules for a draw that one release refuses.

def refusal(reply):
    """The body of an HTTP answer with the status 4xx."""
    return reply.partition("\n\n")[2].replace('\\"', '"') if re.match(r"4\d\d\n", reply) else ""


def has_tag(draw, tag):
    """In a stored template or in the header fields that are sent with it."""
    return len(draw.requests) == 2 and any(
        tag.encode() in urllib.parse.unquote_to_bytes(one.body) + one.body for one in draw.requests)


def change_of_request(draw, old, new):
    replies = [pair for pair in zip(old.replies, new.replies) if pair[0] != pair[1]]
    if not draw.requests or not replies:
        return None
    before, after = map(refusal, replies[0])
    if before and after and any(was in before and now in after for was, now in REWORDED):
        is_alike = len(replies) == 1 and ('"pointer"' in after or '"pointer"' not in before)
        return WORDING if is_alike and old.deliveries == new.deliveries else None
    if replies[0][1].startswith("400") and not new.deliveries and any(
            re.search(pattern.format(re.escape(tag)), after) and has_tag(draw, tag)
            for pattern, tags in REFUSED_TAGS.items() for tag in tags):
        return TAG_REFUSED
    # 0.6.0 refused these, so there is no message to compare with. The request may have further faults.
    name, texts = SHOWN.get(draw.feature, (None, {}))
    shown = [text for one in new.deliveries for text in MARKED.findall(one.content)]
    if FEATURE_REFUSALS.search(before) and not FEATURE_REFUSALS.search(after):
        return name if all(text in texts.get(draw.way, ()) for text in shown) else None
    if '"unsubscribe" would be inserted without escaping' in before and not new.deliveries:
        return ENGINES
    is_legacy = b'"template_id": "d-' not in draw.requests[-1].body
    return TAG_REPLACED if "substitutions: cannot be used with a template" in before and is_legacy else None


def redirects_own_mailbox(draw, old, new):
    """Returns `new` as it would be without that change."""
    redirected = "RCPT TO:<operator@outside.test>"
    if draw.way == "untrusted":
        was_denied = any("Relaying denied" in one for one in old.replies)
        is_accepted = not any("Relaying denied" in one for one in new.replies) and all(
            one.rcpts[0].startswith(redirected) or "MAILER-DAEMON" in one.content for one in new.deliveries)
        return old if was_denied and is_accepted else new
    return dataclasses.replace(new, deliveries=tuple(sorted(dataclasses.replace(one, rcpts=tuple(
        rcpt.replace(redirected, f"RCPT TO:<{draw.own_mailbox}>") for rcpt in one.rcpts)) for one in new.deliveries)))


def explain(draw, level, old, new):
    """Returns the names of the intended differences between two Outcomes, and the other differences as a diff."""
    found = set()
    if (name := change_of_request(draw, old, new)) in AT_LEVEL[level]:
        return {name}, []
    if draw.own_mailbox and (undone := redirects_own_mailbox(draw, old, new)) != new:
        found, new = {OWN_LITERAL}, undone
    deliveries = list(new.deliveries)
    for number, (before, after) in enumerate(zip(old.deliveries, new.deliveries)):
        lines = logical_lines(after.content) if before.content != after.content else []
        for at, (one, other) in enumerate(zip(logical_lines(before.content), lines)):
            if one != other and (name := change_of_line(draw, one, other)) in AT_LEVEL[level]:
                found.add(name)
                lines[at] = one
        if lines:
            deliveries[number] = dataclasses.replace(after, content="\r\n".join(lines))
    new = dataclasses.replace(new, deliveries=tuple(deliveries))
    return found, [] if old == new else list(difflib.unified_diff(old.lines(), new.lines(), n=0, lineterm=""))[2:]
