"""Tests of the internet benchmark's list, rate limit and bound."""

import collections
import math
import sys

import cases
import internet_bound
import internet_model as model
import internet_receivers
from cases import expect, expect_equal
from internet_result import share


def bound(count, submit_rate=math.inf, **fields):
    """DNS takes 1 s, a connection 3 s and a message 2 s."""
    receiver = model.Receiver("one", 100, [model.Domain("a.test", ("mx.a.test",))], 0.5, (0.5, 1.5), dns_delay=0.5,
                              **fields)
    mail = model.draw([receiver], count, 1, unknown=False)
    return [round(at, 2) for at in internet_bound.arrivals(mail, submit_rate).values()]


def limit(allowed):
    return model.Limit(allowed, "MAIL", "421")


def each_seed_has_the_same_shares():
    first, again, second = (model.draw(internet_receivers.ALL, 1000, seed) for seed in (1, 1, 2))
    expect(first == again != second, "the seed alone decides")
    for mail in (first, second):
        shares = collections.Counter(receiver.name for receiver in mail.values())
        expect_equal([shares[name] for name in internet_receivers.NAMES],
                     [420, 140, 150, 100, 40, 30, 20, 72, 8, 5, 5, 5, 5], "shares")
        expect_equal(sum(map(model.exists, mail)), 990, "deliverable")


def a_rate_has_a_burst_and_a_limited_debt():
    bucket = model.Bucket(5)
    expect_equal([sum(bucket.take(now) for _ in range(100)) for now in (100, 102, 105, 200)], [50, 0, 5, 50], "taken")


def the_bound_uses_each_connection_of_each_source():
    expect_equal(bound(7, connections=limit(1)), [6, 6, 6, 8, 8, 8, 10], "arrivals")
    expect_equal(bound(7, connections=limit(1), messages=limit(2))[-2:], [8, 13], "with a new connection")


def the_bound_keeps_the_rate_after_the_burst():
    expect_equal(bound(33, rate=limit(1)), [6] * 30 + [6.33, 6.67, 7], "arrivals")


def the_bound_waits_only_for_what_no_sender_can_avoid():
    expect_equal(bound(3, submit_rate=0.1), [6, 12, 22], "slow submission")
    expect_equal(bound(1, greylisting=300, greeting_delay=20, silent_first_mx=True, silent_ipv6=True), [326], "delays")


def the_largest_receiver_sets_the_bound_of_the_whole_list():
    # Of Google's 2,079 messages, 207 may be late and 300 are the burst: 1,572 at 30 a second, and 0.85 s for the first.
    for submit_rate in (math.inf, 250):
        times = sorted(internet_bound.arrivals(model.draw(internet_receivers.ALL, 5000, 1), submit_rate).values())
        expect_equal(round(times[share(len(times), 95) - 1]), 53, "seconds to 95%")


if __name__ == "__main__":
    sys.exit(cases.main(__doc__, [(case.__name__.replace("_", " "), case) for case in (
        each_seed_has_the_same_shares, a_rate_has_a_burst_and_a_limited_debt,
        the_bound_uses_each_connection_of_each_source, the_bound_keeps_the_rate_after_the_burst,
        the_bound_waits_only_for_what_no_sender_can_avoid, the_largest_receiver_sets_the_bound_of_the_whole_list)]))
