"""The result of one relay in one situation, how its times are counted, and the file that stores results."""

import dataclasses
import json
import math
import pathlib
from collections.abc import Iterable, Sequence

from internet_result import share
from situations_model import PERCENT, Flow

HOLDFAST, POSTFIX = RELAYS = ("holdfast", "postfix")


@dataclasses.dataclass(frozen=True)
class FlowTime:
    seconds: float
    is_cut_off: bool = False  # The time is longer than `seconds`.

    def __str__(self) -> str:
        return f"{'over ' if self.is_cut_off else ''}{self.seconds:.1f} s"


def time_of(flow: Flow, arrivals: Sequence[float], now: float) -> FlowTime:
    """The time from planned submission to arrival that 95 % of the messages keep. Missing arrivals are infinite."""
    def percentile(times: Iterable[float]) -> float:
        waits = sorted(at - flow.start - number * flow.gap for number, at in enumerate(times))
        return waits[share(flow.messages, PERCENT) - 1]

    least = percentile(now if math.isinf(at) else at for at in arrivals)
    return FlowTime(round(max(least, 0.0), 2), least < percentile(arrivals))


@dataclasses.dataclass(frozen=True)
class Result:
    situation: str
    digest: str
    relay: str
    machine: str
    seconds: float
    times: list[FlowTime]  # By flow.
    refusals: list[dict[str, list[float]]]  # Their times, by limit and source address.
    bounced: int = 0
    duplicates: int = 0
    submission_lag: float = 0.0  # The longest time from the planned to the actual end of a flow's submission.
    sources: int = 0  # Addresses from which mail arrived.
    # Percentages of all cores.
    start_cpu: float = 0.0  # Of the machine, until the next run could start.
    machine_cpu: float = 0.0
    own_cpu: float = 0.0  # Of the relay, the receivers and the load.


def write(path: pathlib.Path, results: Iterable[Result]) -> None:
    path.write_text("[" + ",\n".join(json.dumps(dataclasses.asdict(one)) for one in results) + "]\n")


def read(path: pathlib.Path) -> list[Result]:
    return [dataclasses.replace(Result(**one), times=[FlowTime(**time) for time in one["times"]])
            for one in json.loads(path.read_text())]
