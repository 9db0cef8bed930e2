"""Three real nodes in network namespaces, with narrow links between them. `ops/dev bench links` measures the times.

  ops/dev run tests/e2e/cluster/narrow_links.py [--only NAME]
"""

import concurrent.futures
import sys

import bench_links
import cases
import netns


def expect_accepted(offers):
    cases.expect_equal([one.reply for one in offers if not one.reply.startswith("250")], [], "refusals")


def a_large_message_crosses_each_link_once(cluster):
    result = bench_links.transfer(cluster, "large", 20, 8_000_000)
    expect_accepted([result.large, *result.small])
    cases.expect(result.small, "no small mail was offered meanwhile")
    cases.expect(1 <= result.copies <= 1.2, f"{result.copies:.2f} copies per follower")
    return f"{result.copies:.2f} copies per follower, {len(result.small)} small messages"


def a_burst_that_outlasts_commit_timeout_is_accepted(cluster):
    """Ten messages of one log entry each need 7 s of the uplink."""
    cluster.links.slow(2, 20_000, bench_links.QUEUE)
    messages = [bench_links.incompressible(f"burst-{number}", 900_000) for number in range(10)]
    with concurrent.futures.ThreadPoolExecutor(len(messages)) as pool:
        expect_accepted(list(pool.map(lambda content: bench_links.offer(cluster.by_number[2], content), messages)))


def a_duplicate_is_not_stored_while_the_first_copy_may_commit(cluster):
    """The first copy needs over 20 s to reach a follower, while heartbeats pass. Each refusal takes 2.5 s."""
    cluster.links.heal()
    cluster.settle()
    cluster.links.slow(3, 300, ("tbf", "burst", "3k", "latency", "400ms", "rate"))
    content = bench_links.incompressible("twice", 900_000)

    def stored():
        messages = cluster.by_number[1].cli_json("queue", "list", "--limit", "1000").get("messages", [])
        return {message["queue_id"] for message in messages}

    before = stored()
    first = bench_links.offer(cluster.by_number[3], content)
    cases.expect(first.reply.startswith("451"), f"the first offer: {first.reply}")
    replies = []

    def accepted():
        if len(replies) == 7:
            cluster.links.heal()
        replies.append(bench_links.offer(cluster.by_number[1], content).reply)
        return replies[-1].startswith("250")

    cases.wait_until(accepted, 120, lambda: f"250 for the duplicate: {replies}")
    cluster.links.heal()
    cases.wait_until(lambda: bench_links.caught_up(cluster), 60, "all nodes have all entries")
    cases.wait_until(lambda: stored() - before, 20, "the message is listed")
    copies = stored() - before
    cases.expect(len(copies) == 1 and min(copies) in replies[-1], f"stored {copies}, and replied {replies}")
    for node in cluster.nodes:
        cases.expect("event=resigns" not in node.log_text(), f"a narrow link moved groups:\n{node.log_tail()}")
    return f"{len(replies) - 1} times 451 before the 250"


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    with bench_links.three_nodes() as cluster:
        for case in (a_large_message_crosses_each_link_once, a_burst_that_outlasts_commit_timeout_is_accepted,
                     a_duplicate_is_not_stored_while_the_first_copy_may_commit):
            counter.run(case.__name__.replace("_", " "), case, cluster)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
