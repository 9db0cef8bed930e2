"""The receivers of a situation: the servers of internet_servers.py with the limits of situations_limits.py."""

import math
import time

from internet_model import Domain, Receiver, Stage
from internet_servers import SENDER, Servers, Session
from situations_limits import Limits
from situations_model import CONNECTION_ROUND_TRIPS, Flow, Situation

OUTAGE = "421 4.3.2 Service not available"


def domain_of(flow: Flow) -> str:
    return f"d{flow.domain}.example"


def host_of(flow: Flow) -> str:
    return f"mx.{domain_of(flow)}"


def sender_of(number: int, flow: Flow) -> str:
    return f"flow{number}@sender{flow.sender}.example"


def _receiver(name: str, domains: set[str], round_trip: float = 0.0, dot: float = 0.0,
              bytes_per_second: float = math.inf) -> Receiver:
    return Receiver(name, 0, [Domain(one, (f"mx.{one}",)) for one in sorted(domains)], round_trip, (dot, dot),
                    connection_round_trips=CONNECTION_ROUND_TRIPS, bytes_per_second=bytes_per_second)


class SituationServers(Servers):
    """They are out of service until `begin` is set. A receiver's name is its number; the last one gets DSNs."""

    def __init__(self, situation: Situation) -> None:
        self.begin = math.inf
        self.limits = Limits(situation.limits)
        self.flows = {sender_of(number, flow): flow for number, flow in enumerate(situation.flows)}
        receivers = [_receiver(str(number), {domain_of(one) for one in situation.flows if one.receiver == number},
                               **vars(speed)) for number, speed in enumerate(situation.receivers)]
        senders = {sender.partition("@")[2] for sender in self.flows}
        super().__init__([*receivers, _receiver(str(len(receivers)), senders)])

    def now(self) -> float:
        return time.monotonic() - self.begin

    def session(self, receiver: Receiver, source: str) -> Session:
        return (Session if receiver is SENDER else _LimitedSession)(self, receiver, source)


class _LimitedSession(Session):
    _servers: SituationServers

    def __init__(self, servers: SituationServers, receiver: Receiver, source: str) -> None:
        super().__init__(servers, receiver, source)
        servers.limits.connect(int(receiver.name), self, source)

    def end(self) -> None:
        self._servers.limits.disconnect(int(self.receiver.name), self)

    def refusal(self, stage: Stage) -> str:
        servers = self._servers
        if servers.now() < 0:
            return OUTAGE
        return servers.limits.refusal(servers.now(), int(self.receiver.name), self, stage,
                                      servers.flows.get(self.sender), self.recipient)
