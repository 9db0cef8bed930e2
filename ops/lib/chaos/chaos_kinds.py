"""The kinds of faults of `ops/dev chaos`, and how a seed draws them."""

import dataclasses
import random
from collections.abc import Collection

import chaos_faults
import chaos_repairs
import chaos_world

# Kind -> (class, weight, what it needs: "" or "lossy", "shim", "small").
KINDS: dict[str, tuple[type[chaos_faults.Fault], int, str]] = {
    "kill -9": (chaos_faults.Kill, 5, ""),
    "SIGSTOP": (chaos_faults.Pause, 3, ""),
    "partition": (chaos_faults.CutOff, 3, ""),
    "cable": (chaos_faults.CutOffFromAll, 2, "lossy"),
    "one-way partition": (chaos_faults.Deaf, 3, ""),
    "bridge": (chaos_faults.Bridge, 2, ""),
    "packet loss": (chaos_faults.Loss, 2, "lossy"),
    "slow link": (chaos_faults.SlowLink, 1, "lossy"),
    "slow disk": (chaos_faults.SlowDisk, 2, "shim"),
    "full disk": (chaos_faults.FullDisk, 2, "small"),
    "clock jump": (chaos_faults.Clock, 2, "shim"),
    "lost machine": (chaos_faults.LostMachine, 1, ""),
    "join and remove": (chaos_faults.JoinAndRemove, 1, ""),
    "SIGTERM": (chaos_faults.Restart, 2, ""),
    "rolling restart": (chaos_faults.RollingRestart, 1, ""),
    "transfer": (chaos_faults.Transfer, 2, ""),
    "drain": (chaos_faults.Drain, 2, ""),
    "narrow links": (chaos_faults.NarrowLinks, 1, "lossy"),
    "no outbound": (chaos_faults.NoOutbound, 1, "lossy"),
    "large clock jump": (chaos_faults.LargeClockJump, 1, "shim"),
    "large packets to peers": (chaos_faults.LargePacketsToPeers, 1, "lossy"),
    "large packets to receiver": (chaos_faults.LargePacketsToReceiver, 1, "lossy"),
    "tarpit": (chaos_faults.Tarpit, 1, "lossy"),
    "flipped bits": (chaos_faults.FlippedBits, 2, ""),
    "wiped disk": (chaos_repairs.WipedDisk, 1, ""),
    "damaged table": (chaos_repairs.DamagedTable, 1, ""),
    "damaged log": (chaos_repairs.DamagedLog, 1, ""),
    "damaged manifest": (chaos_repairs.DamagedManifest, 1, ""),
    "old image": (chaos_repairs.OldImage, 1, ""),
    "unread log": (chaos_repairs.UnreadLog, 1, ""),
    "slow storage": (chaos_repairs.SlowStorage, 1, "shim"),
    "repeated resets": (chaos_repairs.RepeatedResets, 1, "lossy"),
    "repeated crashes": (chaos_repairs.RepeatedCrashes, 1, ""),
    "power loss": (chaos_repairs.PowerLoss, 1, "shim"),
    "backlog": (chaos_repairs.Backlog, 1, "small"),
}
SHORT_KINDS = [kind for kind, (fault, _, _) in KINDS.items() if not issubclass(fault, chaos_repairs.LongFault)]


def possible_kinds(cluster: chaos_world.Cluster, only: Collection[str] = ()) -> tuple[list[str], list[str]]:
    """(kinds that this machine can do, those that it cannot)."""
    have = {"": True, "lossy": cluster.links.can_lose, "shim": cluster.shim is not None,
            "small": cluster.in_namespaces}
    kinds = [kind for kind, (_, _, need) in KINDS.items() if have[need] and (not only or kind in only)]
    left_out = [kind for kind, (_, _, need) in KINDS.items() if not have[need]]
    return kinds, left_out


def draw_faults(rng: random.Random, cluster: chaos_world.Cluster, kinds: list[str]) -> list[chaos_faults.Fault]:
    """For the next moment: one, or two that harm different nodes among five."""
    numbers = cluster.numbers()
    weights = [KINDS[kind][1] for kind in kinds]
    draws = []
    victims = rng.sample(range(len(numbers)), len(numbers))
    for place in range(2):
        kind = rng.choices(kinds, weights)[0]
        part, chance = rng.random(), rng.random()
        limits = KINDS[kind][0]
        seconds = limits.seconds_min + part * (limits.seconds_max - limits.seconds_min)
        draws.append(chaos_faults.Draw(kind, numbers[victims[place]], numbers[victims[2]], seconds, chance))
    two = rng.random() < 0.5 and len(numbers) >= 5
    first, second = (KINDS[draw.kind][0] for draw in draws)
    links = issubclass(first, chaos_faults.LinkFault) + issubclass(second, chaos_faults.LinkFault)
    if not two or first.alone or second.alone or links == 2:
        draws = draws[:1]
    for place, draw in enumerate(draws):
        # Not every disk can be filled.
        if KINDS[draw.kind][2] == "small" and draw.victim not in cluster.small_disks:
            taken = {draw.other, *(other.victim for other in draws)}
            small = [number for number in numbers if number in cluster.small_disks and number not in taken]
            draws[place] = dataclasses.replace(draw, victim=small[0]) if small else \
                dataclasses.replace(draw, kind="SIGSTOP")
    return [KINDS[draw.kind][0](cluster, draw) for draw in draws]
