"""The dashboard in a browser: six cluster states, access control, and a node that stops answering.

  ops/dev run tests/e2e/page/page.py [--only NAME] [--pictures FOLDER]
"""

import argparse
import pathlib
import sys
import typing

import browser as browser_module
import cases
import states
from cases import expect, expect_equal, wait_until
from page_viewer import DESKTOP, PLAIN_READER, SECONDS, SHOWN, TELEPHONE, Look, Server

# The page asks at once when somebody looks at it again.
LOOK_AGAIN = "document.dispatchEvent(new Event('visibilitychange'))"


def expect_no_edge(page: browser_module.Page, name: str) -> None:
    expect(page.eval("document.documentElement.scrollWidth <= innerWidth"), f"{name}: it scrolls sideways")


def expect_sound(page: browser_module.Page, name: str, dark: bool = False) -> None:
    """Nothing is beyond the edge, and axe-core is content."""
    expect_no_edge(page, name)
    page.dark(dark)
    expect_equal(page.check(), [], f"{name}, {'dark' if dark else 'light'}")


def says_how_it_is(look: Look, name: str) -> None:
    state, words = states.ALL[name]
    for width in (DESKTOP, TELEPHONE):
        with look.page(state, width) as page:
            text = page.text()
            for word in words:
                expect(word in text, f"{word!r} is missing at {width}: {text}")
            # One of them has every part of the page.
            if width == DESKTOP or state is states.STUCK:
                expect_sound(page, f"{name} at {width}", dark=width == TELEPHONE)
            expect_no_edge(page, f"{name} at {width}")
            if look.pictures:
                for dark in (False, True):
                    page.dark(dark)
                    page.picture(look.pictures / f"{name.replace(' ', '-')}-{width}{'-dark' if dark else ''}.png")


def untrusted_text(look: Look) -> None:
    for width in (DESKTOP, TELEPHONE):
        with look.page(states.hostile(), width) as page:
            expect(states.HOSTILE in page.text(), page.text())
            expect("\u202e" not in page.text(), "a bidirectional control character is shown")
            expect_equal(page.eval("document.querySelectorAll('img, [onerror]').length"), 0, "elements made of texts")
            expect_no_edge(page, f"at {width}")


def numbers_as_the_reader_writes_them(look: Look) -> None:
    with look.page(states.STUCK, locale="de-DE", timezoneId="Europe/Berlin") as page:
        text = page.text()
        for word in ("12.431", "23:12:05", "since 20:00"):
            expect(word in text, f"{word!r} is missing: {text}")


def lists_primaries(look: Look) -> None:
    cells = "[...document.querySelectorAll('#primaries tbody tr')].map(row => [...row.cells].map(" \
            "cell => cell.innerText.replace(/\\s+/g, ' ').trim()))"
    with look.page(states.PRIMARY_DOWN, TELEPHONE) as page:
        expect_sound(page, "primaries on a telephone", dark=True)
    with look.page(states.PRIMARY_DOWN) as page:
        _, down, up = (row[1:] for row in typing.cast(list[list[str]], page.eval(cells)))
        expect_equal(down, ["2,000 1 over quota", "3 h 12 min since 7:00 PM", "98,020 7 GiB",
                            "in 29 d 20 h shop.example", "down connection refused"], "a primary that is down")
        expect_equal(up, ["1", "\u2013", "0", "\u2013", "up"], "a primary that is up")
        look.server.show(states.WELL)
        page.eval(LOOK_AGAIN)
        page.wait("document.getElementById('hosted').hidden")


def shows_mailings(look: Look) -> None:
    heights = "[...document.querySelector('#mailings .chart').children].map(area => Math.round(area.getBBox().height))"
    for width in (DESKTOP, TELEPHONE):
        with look.page(states.MAILINGS, width) as page:
            page.eval("document.querySelector('#mailings details').open = true")
            text = page.text()
            for word in ("December news", "150,000 of 200,000", "Waiting: 31000 for yahoo.example", "131,000",
                         "550 5.1.1 no such user", "Sale for {{name}}", "scheduled for 11:12"):
                expect(word in text, f"{word!r} is missing at {width}: {text}")
            expect_equal(page.eval(heights), [75, 70], "percent that have ended, and that are delivered")
            expect_sound(page, f"mailings at {width}", dark=width == TELEPHONE)
            if look.pictures:
                page.picture(look.pictures / f"mailings-{width}.png")
            look.server.show(states.WELL)
            page.eval(LOOK_AGAIN)
            page.wait("document.getElementById('mailings-section').hidden")


def by_keyboard(look: Look) -> None:
    with look.page(states.STUCK) as page:
        page.press("Tab")
        focused = "document.activeElement.getAttribute('aria-label')"
        expect_equal(page.eval(focused), "Copy: holdfast explain yahoo.example", "the first that has the focus")
        asked = len(page.requests())
        look.server.show({**states.STUCK, "headline": "Something else."})
        page.eval(LOOK_AGAIN)
        page.wait("document.getElementById('headline').textContent === 'Something else.'")
        expect(len(page.requests()) > asked, "it did not ask again")
        expect_equal(page.eval(focused), "Copy: holdfast explain yahoo.example", "after new figures")
        page.press("Enter")
        page.wait("document.getElementById('said').textContent !== ''")


def nothing_jumps(look: Look) -> None:
    """With other figures everything stays where it was."""
    places = "JSON.stringify([...document.querySelectorAll('h2, h3, dt, th')].map(part => {" \
             " const { x, y } = part.getBoundingClientRect(); return [Math.round(x), Math.round(y)]; }))"
    for width in (DESKTOP, TELEPHONE):
        with look.page(states.WELL, width) as page:
            before = page.eval(places)
            waiting = {**states.WELL["waiting"], "messages": "98765", "held_messages": "1"}
            look.server.show({**states.WELL, "waiting": waiting, "rate": {"accepted": 0.04, "delivered": 11240}})
            page.eval(LOOK_AGAIN)
            page.wait("document.getElementById('now').textContent.includes('98,765')")
            expect_equal(page.eval(places), before, f"places at {width}")


def says_that_the_node_is_silent(look: Look) -> None:
    with look.page(states.WELL) as page:
        look.server.stop()
        page.eval(LOOK_AGAIN)
        page.wait("document.getElementById('headline').textContent.includes('does not answer')")
        text = page.text()
        for word in ("The data below is from 10:12:05 PM", "1,240", "try another one"):
            expect(word in text, f"{word!r} is missing: {text}")
        expect(page.eval("document.title").startswith("(!!) "), "the title is calm")
        # By the browser's own clock: it says how old its figures are.
        page.wait("document.getElementById('taken').textContent.includes(' ago')")
        expect_sound(page, "silent")
        look.server.start()
        page.eval(LOOK_AGAIN)
        page.wait("document.getElementById('headline').textContent.startsWith('All 3 nodes')")
        expect("ago" not in str(page.eval("document.getElementById('taken').textContent")), "still old")


def waits_for_figures(look: Look) -> None:
    look.server.show(states.READING)
    page = look.browser.open(look.server.url, **PLAIN_READER)
    page.wait("document.getElementById('headline').textContent === 'The queue is being read.'")
    expect(not page.eval(SHOWN), "figures of nothing")
    look.server.show(states.WELL)
    page.wait(SHOWN)
    asked = len(page.requests())
    look.server.show(states.READING)
    page.eval(LOOK_AGAIN)
    wait_until(lambda: len(page.requests()) > asked + 1, SECONDS, "more questions")
    expect("All 3 nodes accept mail" in page.text(), f"figures of a moment ago went away: {page.text()}")
    page.close()


def says_that_the_node_starts(look: Look) -> None:
    with look.page(states.WELL) as page:
        look.server.show(None)
        page.eval(LOOK_AGAIN)
        page.wait("document.getElementById('headline').textContent === 'This node is starting: no quorum yet'")


def remote_clients_get_instructions(look: Look) -> None:
    look.server.show(states.STUCK)
    page = look.browser.open(look.server.url, TELEPHONE, extraHTTPHeaders={"X-Forwarded-For": "192.0.2.1"})
    page.wait("document.getElementById('headline').textContent === 'Access denied'")
    text = page.text()
    for word in (f"ssh -N -L 7080:127.0.0.1:{look.server.port} NODE", "page_login"):
        expect(word in text, f"{word!r} is missing: {text}")
    expect("yahoo" not in page.eval("document.documentElement.outerHTML"), "figures for a remote client")
    expect_sound(page, "access denied")
    if look.pictures:
        page.picture(look.pictures / "access-denied.png")
    page.close()


CASES = (
    ("untrusted text is not interpreted", untrusted_text),
    ("numbers and times as the reader writes them", numbers_as_the_reader_writes_them),
    ("hosted domains are listed by primary", lists_primaries),
    ("mailings have counters and a progress chart", shows_mailings),
    ("by keyboard, while figures change", by_keyboard),
    ("nothing jumps", nothing_jumps),
    ("the node falls silent, and comes back", says_that_the_node_is_silent),
    ("figures are on their way", waits_for_figures),
    ("the node starts", says_that_the_node_starts),
    ("remote clients are told how to get access", remote_clients_get_instructions),
)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only")
    parser.add_argument("--pictures", type=pathlib.Path)
    options = parser.parse_args()
    counter = cases.Cases(options.only)
    with browser_module.Browser() as browser, Server() as server:
        look = Look(browser, server, options.pictures)
        for name in states.ALL:
            counter.run(name, says_how_it_is, look, name)
        for name, function in CASES:
            counter.run(name, function, look)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
