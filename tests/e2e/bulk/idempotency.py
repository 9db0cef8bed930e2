"""curl repeats each request at all three nodes while leaders are killed, and each queues one message.

  ops/dev run tests/e2e/bulk/idempotency.py [--requests 10000 --kills 10]
"""

import collections
import concurrent.futures
import json
import subprocess
import sys

import api_schema
import bulk_world
import cases
import harness
from bulk_world import SECONDS, SENDER
from cases import expect, expect_equal, wait_until

PATH = "/v1/messages"


def letter(name):
    return {"from": SENDER, "to": [f"{name}@people.test"], "subject": f"Order {name}", "text": "Thank you."}


def curl(world, node, numbers):
    """Sends these requests to one node. Returns the answers as {number: JSON}; a lost one is missing."""
    folder = node.directory / "answers"
    folder.mkdir(exist_ok=True)
    requests = "next\n".join(
        f'url = "{world.url(node)}{PATH}"\nnoproxy = "*"\nmax-time = {SECONDS}\noutput = "{folder}/{number}"\n'
        f'oauth2-bearer = "{world.key}"\nheader = "Idempotency-Key: order-{number}"\n'
        f'json = {json.dumps(json.dumps(letter(number)))}\nwrite-out = "{number} %{{exitcode}}\\n"\n'
        for number in numbers)
    run = subprocess.run(["curl", "--silent", "--parallel", "--parallel-immediate", "--parallel-max", "8", "--config",
                          "-"], input=requests, capture_output=True, text=True, check=False)
    ended = [line.split() for line in run.stdout.splitlines()]
    expect_equal(len(ended), len(numbers), f"requests that curl made ({run.stderr})")
    return {int(number): json.loads((folder / number).read_text()) for number, code in ended if code == "0"}


class Clients:
    def __init__(self, world):
        self._world = world
        self.ids = collections.defaultdict(set)
        self.answers = collections.Counter()

    def send(self, node, numbers):
        """Returns the numbers that have to be sent again."""
        answers = curl(self._world, node, numbers)
        self.answers["lost"] += len(numbers) - len(answers)
        for number, answer in answers.items():
            expect("id" in answer or answer["status"] == 503, f"request {number}: {answer}")
            self.answers[answer.get("code", "accepted")] += 1
            if "id" in answer:
                self.ids[number].add(answer["id"])
        return [number for number in numbers if "id" not in answers.get(number, {})]

    def send_until_accepted(self, node, numbers):
        left = list(numbers)

        def count():
            left[:] = self.send(node, left)
            return len(left)

        cases.wait_for_end(count, lambda: f"requests are accepted: {self.answers}\n{node.log_tail(5)}", poll=0.3)


def accepted(world):
    return sum(node.log_text().count("event=accepted ") for node in world.nodes)


def repeats_queue_nothing_while_leaders_are_killed(world, requests, kills):
    clients = Clients(world)
    with concurrent.futures.ThreadPoolExecutor(len(world.nodes)) as pool:
        for turn in range(kills):
            numbers = range(requests * turn // kills, requests * (turn + 1) // kills)
            led = world.cluster.led()
            victim = world.nodes[max(range(len(world.nodes)), key=lambda index, led=led: led.get(index + 1, 0))]
            goal = accepted(world) + len(numbers) // 4
            rounds = [pool.submit(clients.send_until_accepted, node, numbers) for node in world.nodes]
            wait_until(lambda goal=goal: accepted(world) >= goal, 5 * SECONDS, "the round is under way", poll=0.02)
            victim.kill()
            for node, sent in zip(world.nodes, rounds):
                if node is not victim:
                    sent.result()
            victim.start()
            for sent in rounds:
                sent.result()
    expect_equal({number: ids for number, ids in clients.ids.items() if len(ids) != 1}, {}, "requests with two ids")
    expect(clients.answers["lost"] > 0, "no kill has hit a request")
    harness.wait_empty(world.nodes)
    # An attempt that was in doubt at a kill may be delivered again, but under the same queue id.
    delivered = collections.defaultdict(set)
    for record in world.sink.records():
        number = int(record.recipients[0].split("@")[0])
        delivered[number].add(record.content.split(b"\r\nMessage-ID: <")[1][:16].decode())
    expect_equal(len(delivered), requests, "messages at the receiver")
    expect(delivered == clients.ids, "the receiver has other messages than the answers name")
    return f"{requests} messages, {kills} kills, answers: {dict(clients.answers)}"


def without_a_quorum_only_repeats_are_answered(world):
    description, node = api_schema.Description(world), world.nodes[0]

    def send(name, headers):
        return description.check("POST", PATH, world.request("POST", PATH, letter(name), node=node, headers=headers))

    key = {"Idempotency-Key": "known"}
    wait_until(lambda: send("known", key).status == 202, SECONDS, "it is accepted")
    first = send("known", key).json()
    for other in world.nodes[1:]:
        other.kill()
    wait_until(lambda: node.http("/readyz")[0] == 503, SECONDS, "the node has noticed")
    expect_equal(send("known", key).json(), first, "the repeat")
    for headers in ({}, {"Idempotency-Key": "new"}):
        answer = send("new", headers)
        expect_equal((answer.status, answer.json()["code"]), (503, "unavailable"), f"a new request with {headers}")


def main():
    parser = cases.make_parser(__doc__)
    parser.add_argument("--requests", type=int, default=400)
    parser.add_argument("--kills", type=int, default=2)
    options = parser.parse_args()
    counter = cases.Cases(options.only)
    with bulk_world.World(nodes=3, steady_leaders=False) as world:
        counter.run("repeats queue nothing while leaders are killed", repeats_queue_nothing_while_leaders_are_killed,
                    world, options.requests, options.kills)
        counter.run("without a quorum only repeats are answered", without_a_quorum_only_repeats_are_answered, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
