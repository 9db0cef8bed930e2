"""The bound of `ops/dev bench internet`: the arrival times of a sender that knows all limits and dead addresses.

That sender pays the DNS delays, the round trips and the mean time at the final dot. It uses every allowed connection
of every source address, and spends nothing on unknown recipients or transactional mail. Pure.
"""

import collections
import heapq
import math
import statistics

import internet_model as model
from internet_model import Mail, Receiver


def _at_receiver(receiver: Receiver, submitted: list[float]) -> list[float]:
    connect = model.CONNECTION_ROUND_TRIPS * receiver.round_trip + receiver.greeting_delay
    transfer = model.MESSAGE_ROUND_TRIPS * receiver.round_trip + statistics.mean(receiver.dot)
    resolved = submitted[0] + 2 * receiver.dns_delay  # MX, then addresses.
    count = receiver.connections.allowed * model.SOURCES if receiver.connections else len(submitted)
    connections = [(resolved + connect, 0)] * count  # When each is ready, and its messages so far.
    interval = 1 / (receiver.rate.allowed * model.SOURCES) if receiver.rate else 0.0
    refilled = 0.0  # When the whole burst is available again.
    times = []
    for due in submitted:
        ready, sent = heapq.heappop(connections)
        begin = max(ready, due, refilled + interval - model.BURST_SECONDS)
        refilled = max(refilled, begin) + interval
        times.append(begin + transfer + receiver.greylisting)
        used_up = receiver.messages and sent + 1 == receiver.messages.allowed
        heapq.heappush(connections, (begin + transfer + connect, 0) if used_up else (begin + transfer, sent + 1))
    return times


def arrivals(mail: Mail, submit_rate: float = math.inf) -> dict[str, float]:
    """By deliverable address. A mailing is submitted all at once."""
    queues: dict[Receiver, dict[str, float]] = collections.defaultdict(dict)
    for number, (address, receiver) in enumerate(mail.items()):
        if model.exists(address):
            queues[receiver][address] = number / submit_rate
    return {address: at for receiver, queue in queues.items()
            for address, at in zip(queue, _at_receiver(receiver, list(queue.values())))}
