"""Storage and machine faults that may overlap on any nodes, and how a seed draws a pair of them.

Unlike those of `ops/dev chaos`, they may harm a quorum, so they check nothing and never wait for the cluster.
tests/e2e/cluster/fault_pairs.py applies them and judges the result.
"""

import contextlib
import dataclasses
import errno
import random
import re

import cases
import chaos_disks
import chaos_faults
import chaos_machines
import chaos_world
import harness
from chaos_disks import Operation

NODES = (1, 2, 3)
# After a step. Some exceed the times after which a node asks for a rebuild.
PAUSES_SECONDS = (0, 0, 2, 5, 14, 14, 35)


class MachineFault(chaos_faults.Fault):
    node: chaos_machines.Machine

    def text(self) -> str:
        return self.draw.kind


class Outage(MachineFault):
    """The caller keeps all victims powered off during begin(). Each stays off until end(), or boots at once."""

    def stays_off(self) -> bool:
        return self.draw.fraction < 0.5

    def text(self) -> str:
        return self.draw.kind + (", off" if self.stays_off() else ", reboot")

    def change_disk(self) -> None:
        pass

    def begin(self) -> None:
        self.change_disk()
        if self.stays_off():
            self.node.power_off()

    def end(self) -> None:
        if self.stays_off():
            self.node.power_on()


class PowerLoss(Outage):
    def change_disk(self) -> None:
        self.node.lose_cache()


class UnmountedDisk(Outage):
    def text(self) -> str:
        return f"{self.draw.kind}, mounted {'by a reboot' if self.draw.fraction < 0.5 else 'under the process'}"

    def begin(self) -> None:
        self.node.unmount()

    def end(self) -> None:
        with contextlib.ExitStack() as stack:
            if self.draw.fraction < 0.5:
                self.node.power_off()
                stack.callback(self.node.power_on)
            self.node.mount()


class LostData(Outage):
    """Afterwards the store is not intact. No other fault may cost mail."""


class WipedDisk(LostData):
    def change_disk(self) -> None:
        with self.node.disk.unlimited():
            chaos_disks.wipe(self.node.disk.files)


class LostMachine(WipedDisk):
    def stays_off(self) -> bool:
        return True

    def end(self) -> None:
        pass


class DamagedFiles(LostData):
    def change_disk(self) -> None:
        with contextlib.suppress(cases.CaseFailed):  # The other fault may have left no such file.
            chaos_disks.damage(self.node.disk.files, self.draw.kind.split()[-1], self.draw.fraction * 2 % 1)


class OldImage(LostData):
    """Of the moment when this object is made."""

    def __init__(self, site: chaos_machines.Site, draw: chaos_faults.Draw):
        super().__init__(site, draw)
        self.node.copy_disk(self.node.directory / "image")

    def change_disk(self) -> None:
        with self.node.disk.unlimited():
            chaos_disks.wipe(self.node.disk.files)
            chaos_disks.copy(self.node.directory / "image", self.node.disk.files)
        self.node.flush_cache()


class DeletedFiles(MachineFault):
    """Under the running process, which has NOTICE_SECONDS to restore them. Another fault may prevent that."""

    NOTICE_SECONDS = 10
    PATTERNS = ("store/*.log", "store/*.sst", "store/*.blob", "store/[CM]*", "store/*", "**/*")
    is_restored = False

    def pattern(self) -> str:
        return self.PATTERNS[int(self.draw.fraction * len(self.PATTERNS))]

    def text(self) -> str:
        return f"{self.draw.kind}, {self.pattern()}"

    def begin(self) -> None:
        for path in list(self.node.disk.files.glob(self.pattern())):
            if path.is_file():
                path.unlink(missing_ok=True)

    def check_restored(self) -> bool:
        results = dict(re.findall(r" event=store_file_lost .*file=(\S+) result=(\S+)", self.node.log_text()))
        self.is_restored = set(results.values()) == {"restored"}
        return self.is_restored

    def end(self) -> None:
        pass


class FullDisk(MachineFault):
    resource = "bytes"

    def begin(self) -> None:
        with self.node.disk.unlimited():
            self.node.disk.exhausted.add(self.resource)

    def end(self) -> None:
        with self.node.disk.unlimited():
            self.node.disk.exhausted.remove(self.resource)


class NoInodes(FullDisk):
    resource = "inodes"


class IoErrors(MachineFault):
    VARIANTS = ((Operation.SYNC, errno.EIO), (Operation.ALL, errno.EIO), (Operation.CHANGE, errno.EROFS),
                (Operation.ALL, errno.ESTALE), (Operation.WRITE, errno.EDQUOT), (Operation.READ, errno.EIO))

    def variant(self) -> tuple[Operation, int]:
        return self.VARIANTS[int(self.draw.fraction * len(self.VARIANTS))]

    def text(self) -> str:
        operations, error = self.variant()
        return f"{self.draw.kind}, {errno.errorcode[error]} for {operations.name}"

    def begin(self) -> None:
        self.node.faults.fail(*self.variant(), self.node.data)

    def end(self) -> None:
        self.node.faults.stop_failing()


class Clone(Outage):
    """A copy of the machine runs at another address until end()."""

    def is_empty(self) -> bool:
        return self.draw.fraction % 0.5 < 0.25

    def text(self) -> str:
        return f"{'empty' if self.is_empty() else 'full'} {super().text()}"

    def begin(self) -> None:
        super().begin()
        host = self.cluster.links.host(100 + self.draw.victim)
        self.clone = chaos_machines.Machine(
            dataclasses.replace(self.node.options, address=host.address, enter=host.enter))
        self.cluster.former.append(self.clone)
        if not self.is_empty():
            self.node.copy_disk(self.clone.disk.files)
        self.clone.power_on()

    def has_replaced_original(self) -> bool:
        """A whole copy of a stopped node is a node that has moved. The original's store is then out of date."""
        moved = re.compile(f" event=peer_moved .* to={re.escape(self.clone.options.address)}:")
        return not self.is_empty() and any(moved.search(node.log_text()) for node in self.cluster.nodes)

    def end(self) -> None:
        self.clone.power_off()
        super().end()


class Recovery(Outage):
    """The other machines lose power, and this one is recovered without them. They return at end()."""

    is_done = False

    def text(self) -> str:
        return self.draw.kind

    def others(self) -> list[chaos_machines.Machine]:
        return [node for node in self.cluster.nodes if node is not self.node]

    def begin(self) -> None:
        for node in self.others():
            node.power_off()
        # The other fault may have left nothing to recover from.
        done = self.node.cli("cluster", "recover", "--config", str(self.node.config), "--daemon",
                             harness.find_binary("node/holdfastd"), "--accept-loss", check=False,
                             input_text=f"{chaos_world.CLUSTER_ID}\n")
        self.is_done = done.returncode == 0
        self.node.flush_cache()

    def end(self) -> None:
        for node in self.others():
            node.power_on()


def has_spoiled_store(fault: chaos_faults.Fault) -> bool:
    if isinstance(fault, Recovery):
        return not fault.is_done
    if isinstance(fault, DeletedFiles):
        return not fault.is_restored
    return isinstance(fault, LostData) or (isinstance(fault, Clone) and fault.has_replaced_original())


KINDS: dict[str, type[chaos_faults.Fault]] = {
    "unmounted disk": UnmountedDisk,
    "old image": OldImage,
    "I/O errors": IoErrors,
    "clone": Clone,
    "wiped disk": WipedDisk,
    **{f"damaged {kind}": DamagedFiles for kind in chaos_disks.STORE_FILES},
    "deleted files": DeletedFiles,
    "full disk": FullDisk,
    "no inodes": NoInodes,
    "slow disk": chaos_faults.SlowDisk,
    "power loss": PowerLoss,
    "kill -9": Outage,
    "SIGSTOP": chaos_faults.Pause,
    "clock jump": chaos_faults.Clock,
    "lost machine": LostMachine,
    "recover": Recovery,
}


@dataclasses.dataclass(frozen=True)
class Begin:
    """On all its nodes at once."""

    kind: str
    nodes: tuple[int, ...]
    fraction: float  # Selects the variant.
    pause_seconds: float

    def faults(self, site: chaos_machines.Site) -> dict[int, chaos_faults.Fault]:
        return {node: KINDS[self.kind](site, chaos_faults.Draw(self.kind, node, 0, 0, self.fraction))
                for node in self.nodes}


@dataclasses.dataclass(frozen=True)
class End:
    kind: str
    node: int
    pause_seconds: float


@dataclasses.dataclass(frozen=True)
class Plan:
    begins: list[Begin]
    ends: list[End]
    has_tables: bool = False  # Otherwise the cluster is so young that all mail is in write-ahead logs.


# With 0.6.0, the first lost all mail. With 0.5.0, the second erased all mail, and the third left all nodes down. In the
# others, which seeds rarely draw, a restored quorum lacks mail that only the third node has.
FIXED = {
    "deleted-logs": Plan([Begin("deleted files", NODES, 0, 0), Begin("power loss", NODES, 0.5, 0)],
                         [End(kind, node, 0) for kind in ("deleted files", "power loss") for node in NODES]),
    "late-disks": Plan([Begin("power loss", NODES, 0, 0), Begin("unmounted disk", NODES, 0, 0)],
                       [End("power loss", 1, 0), End("power loss", 2, 0), End("power loss", 3, 15),
                        *(End("unmounted disk", node, 45) for node in NODES)]),
    "failed-syncs": Plan([Begin("I/O errors", NODES, 0, 10)], [End("I/O errors", node, 0) for node in NODES]),
    **{name: Plan([Begin(kind, (1,), 0.4, 0), Begin("old image", (2, 3), 0, 0)],
                  [End("old image", 2, 0), End("old image", 3, 14), End(kind, 1, 35)])
       for name, kind in (("only-copy", "kill -9"), ("only-copy-damaged", "damaged log"))},
}


def draw(seed: int, required: str = "") -> Plan:
    """Any 2 * len(KINDS) consecutive seeds put each fault but a recovery on all nodes, unless a kind is `required`."""
    rng, kinds = random.Random(seed), list(KINDS)
    turn, place = divmod(seed, len(kinds))
    first = kinds.pop(kinds.index(required) if required else place)
    is_everywhere = rng.random() < 0.5 if required else turn % 2 == 0
    counts = {first: 3 if is_everywhere else rng.choice((1, 2)), rng.choice(kinds): rng.choice((1, 1, 2, 2, 3))}
    if "recover" in counts:
        counts["recover"] = 1
    begins = [Begin(kind, tuple(sorted(rng.sample(NODES, count))), rng.random(), rng.choice(PAUSES_SECONDS))
              for kind, count in rng.sample(list(counts.items()), 2)]
    begins[1] = dataclasses.replace(begins[1], pause_seconds=max(5, begins[1].pause_seconds))
    ends = [End(begin.kind, node, rng.choice(PAUSES_SECONDS)) for begin in begins for node in begin.nodes]
    rng.shuffle(ends)
    ends[-1] = dataclasses.replace(ends[-1], pause_seconds=0)
    needs_tables = counts.keys() & {"damaged table", "damaged blob", "deleted files"}
    return Plan(begins, ends, rng.random() < 0.5 or bool(needs_tables))
