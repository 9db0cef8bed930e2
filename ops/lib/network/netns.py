"""A network of its own for each node, inside one for the test: real IP, cut and spoilt by the kernel.

Network namespaces of Linux, joined by a bridge. All of it, mounts too, belongs to the process that entered and to
its children: nothing of the machine changes, and nothing stays when they have ended, however they ended.

    why = netns.impossible()        # "" if it can be done here
    netns.enter(sys.argv)           # starts it anew, inside: netns.inside()
    with netns.Links() as links:
        host = links.host(1)        # .address, .enter: what a command line begins with to run there
        links.block(1, 2)           # 2 no longer hears 1
        links.refuse_port(1, 25)    # 1 gets a TCP reset for whatever it sends to port 25
        links.loss(3, 20)           # percent of what others send to 3
        links.drop_large(2, [1, 3]) # packets over 1,400 bytes between 2 and these vanish
        links.tarpit(2, 25)         # 2's connections to port 25 are accepted and never answered
        links.heal()

Linux can lose packets here (nft) and limit a link's speed (tbf); it has no `netem` in many small machines, so a plain
delay comes from delay_line.py.
"""

import dataclasses
import os
import shutil
import socket
import subprocess
import sys

import cases

INSIDE = "HOLDFAST_INSIDE"
HUB = "10.231.0.254"
TOOLS = ("unshare", "nsenter", "ip", "nft", "tc", "mount")
HOSTS_MAX = 200
SMALL_PACKET_BYTES_MAX = 1400
TBF = ("tbf", "burst", "16k", "latency", "800ms", "rate")


def _unshare():
    # Who isn't root becomes it in a user namespace.
    return ["unshare", *([] if os.geteuid() == 0 else ["--map-root-user"]), "--net", "--mount"]


def _run(*command, text=None):
    return subprocess.run(command, input=text, capture_output=True, text=True, check=False)


def _must(*command, text=None):
    run = _run(*command, text=text)
    if run.returncode != 0:
        raise cases.CaseFailed(f"{' '.join(command)}: {run.stderr.strip()}")


def impossible():
    """Why it can't be done here; "" if it can."""
    missing = [tool for tool in TOOLS if shutil.which(tool, path=os.environ.get("PATH", "") + ":/usr/sbin:/sbin") is None]
    if missing:
        return f"not installed: {', '.join(missing)}"
    probe = ("ip link set lo up && ip link add b0 type bridge && ip link add v0 type veth peer name v1 && "
             "nft add table inet t && nft 'add chain inet t c { type filter hook input priority 0; }' && "
             "nft 'add rule inet t c numgen random mod 100 < 5 drop' && "
             "tc qdisc add dev v0 root tbf burst 16k latency 100ms rate 1mbit && mount -t tmpfs tmpfs /mnt")
    run = _run(*_unshare(), "sh", "-c", probe)
    return "" if run.returncode == 0 else run.stderr.strip().splitlines()[-1] if run.stderr.strip() else "not permitted"


def inside():
    return os.environ.get(INSIDE) == "1"


def enter(arguments):
    """Replaces this process by `python3 ARGUMENTS` in namespaces of its own."""
    os.environ[INSIDE] = "1"
    os.environ["PATH"] = os.environ.get("PATH", "") + ":/usr/sbin:/sbin"
    sys.stdout.flush()
    command = [*_unshare(), sys.executable, *arguments]
    os.execvp(command[0], command)


def require():
    """Restarts this script in namespaces of its own, unless it is inside. CaseFailed where that is impossible."""
    if not inside():
        why = impossible()
        cases.expect(not why, f"this test needs network namespaces: {why}")
        enter(sys.argv)


@dataclasses.dataclass(frozen=True)
class Host:
    number: int
    address: str
    enter: tuple
    holder: subprocess.Popen


class Links:
    """The bridge and the hosts on it. From one thread."""

    can_lose = True
    hub = HUB

    def __init__(self):
        self._hosts = {}
        self._blocked = set()  # (from, to); 0 is everybody who is no node.
        self._refused = {}  # From -> TCP port.
        self._loss = {}  # To -> percent.
        self._slow = set()
        self._small_only = set()  # (from, to).
        self._small_only_ports = set()  # (from, TCP port of the hub).
        self._tarpits = {}  # (from, TCP port) -> listening socket.

    def __enter__(self):
        _must("ip", "link", "set", "lo", "up")
        _must("ip", "link", "add", "hub", "type", "bridge")
        _must("ip", "addr", "add", f"{HUB}/24", "dev", "hub")
        _must("ip", "link", "set", "hub", "up")
        return self

    def __exit__(self, *_):
        self._close_tarpits()
        for host in self._hosts.values():
            host.holder.kill()
            host.holder.wait()

    def host(self, number):
        """That of node `number`, made when it is asked for first."""
        if number not in self._hosts:
            self._hosts[number] = self._make(number)
        return self._hosts[number]

    def _make(self, number):
        cases.expect(0 < number < HOSTS_MAX, f"no room for host {number}")
        # It holds the namespace while the node's process comes and goes; it ends with its standard input.
        holder = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo held && read line"], stdin=subprocess.PIPE,
                                  stdout=subprocess.PIPE, text=True)
        cases.expect_equal(holder.stdout.readline(), "held\n", "a network namespace")
        pid, address = str(holder.pid), f"10.231.0.{number}"
        _must("ip", "link", "add", f"n{number}", "type", "veth", "peer", "name", "eth0", "netns", pid)
        _must("ip", "link", "set", f"n{number}", "master", "hub", "up")
        there = ("nsenter", "--net", "-t", pid)
        for command in (("addr", "add", f"{address}/24", "dev", "eth0"), ("link", "set", "eth0", "up"),
                        ("link", "set", "lo", "up")):
            _must(*there, "ip", *command)
        _must(*there, "nft", "-f", "-", text="table inet faults { chain in { type filter hook input priority 0; }\n}\n")
        return Host(number, address, there, holder)

    def block(self, sender, receiver):
        """Nothing that `sender` sends reaches `receiver`. 0: everybody who is no node."""
        self._blocked.add((sender, receiver))
        self._write(receiver or sender)

    def refuse_port(self, number, port):
        """The node's connections to that TCP port are reset, both new and open ones."""
        self._refused[number] = port
        self._write(number)

    def reset_connections(self, number, port):
        """Resets the node's open connections to that TCP port. Returns how many: 0 without CONFIG_INET_DIAG_DESTROY."""
        run = _run(*self.host(number).enter, "ss", "--kill", "--tcp", "--numeric", "--no-header", f"dport = :{port}")
        return len(run.stdout.splitlines())

    def drop_large(self, number, others):
        """Large packets between the node and `others` vanish in both directions, as in a tunnel without ICMP."""
        for other in others:
            self._small_only |= {(number, other), (other, number)}
            self._write(other)
        self._write(number)

    def drop_large_to_port(self, number, port):
        """Large packets from the node to that TCP port vanish, on all addresses of the hub."""
        self._small_only_ports.add((number, port))
        self._write_hub()

    def tarpit(self, number, port):
        """The node's new connections to that TCP port are accepted and never answered. Open ones are reset."""
        self._tarpits[number, port] = socket.create_server((HUB, 0), backlog=4096)
        self._write(number)

    def renumber(self, number, last_octet):
        """Replaces the host's address, and returns the changed Host."""
        host, address = self.host(number), f"10.231.0.{last_octet}"
        _must(*host.enter, "ip", "addr", "del", f"{host.address}/24", "dev", "eth0")
        _must(*host.enter, "ip", "addr", "add", f"{address}/24", "dev", "eth0")
        self._hosts[number] = dataclasses.replace(host, address=address)
        return self._hosts[number]

    def loss(self, number, percent):
        """Of what other nodes and the world send to it."""
        self._loss[number] = percent
        self._write(number)

    def slow(self, number, kilobits, queue=TBF):
        """What the node sends goes out no faster."""
        self._slow.add(number)
        _must(*self.host(number).enter, "tc", "qdisc", "replace", "dev", "eth0", "root", *queue, f"{kilobits}kbit")

    def heal(self):
        touched = {end for pair in self._blocked for end in pair} | set(self._loss) | set(self._refused)
        touched |= {sender for sender, _ in (*self._small_only, *self._tarpits)}
        self._close_tarpits()  # Before their rules are removed, so that the resets reach the node.
        self._small_only.clear()
        if self._small_only_ports:
            self._small_only_ports.clear()
            self._write_hub()
        self._blocked.clear()
        self._refused.clear()
        self._loss.clear()
        for number in touched - {0}:
            self._write(number)
        for number in self._slow:
            _must(*self.host(number).enter, "tc", "qdisc", "del", "dev", "eth0", "root")
        self._slow.clear()

    def _close_tarpits(self):
        while self._tarpits:
            self._tarpits.popitem()[1].close()

    def _large_from(self, sender):
        """For an input chain: a sender's kernel would notice a drop in its output chain."""
        return f"ip saddr {self._address(sender)} meta length > {SMALL_PACKET_BYTES_MAX}"

    def _write_hub(self):
        cases.expect(inside(), "the hub's firewall can only be changed after netns.enter()")
        rules = [f"{self._large_from(sender)} tcp dport {port} drop" for sender, port in sorted(self._small_only_ports)]
        _must("nft", "-f", "-", text="\n".join([
            "add table inet faults", "delete table inet faults", "table inet faults {",
            "chain in { type filter hook input priority 0;", *rules, "}", "}", ""]))

    def _write(self, number):
        lines = ["flush ruleset", "table inet faults {", "chain in { type filter hook input priority 0;"]
        out = ["chain out { type filter hook output priority 0;"]
        for sender, receiver in sorted(self._blocked):
            if receiver == number:
                lines.append(f"ip saddr {self._address(sender)} drop")
            elif sender == number and receiver == 0:
                out.append(f"ip daddr {HUB} drop")
        if number in self._refused:
            out.append(f"tcp dport {self._refused[number]} reject with tcp reset")
        if number in self._loss:
            lines.append(f"numgen random mod 100 < {self._loss[number]} drop")
        lines += [f"{self._large_from(sender)} drop" for sender, to in sorted(self._small_only) if to == number]
        nat = []
        for (sender, port), listener in self._tarpits.items():
            if sender == number:
                nat += ["table ip tarpit {", "chain out { type nat hook output priority -100;",
                        f"tcp dport {port} dnat to {HUB}:{listener.getsockname()[1]}", "}", "}"]
                out.append(f"tcp dport {port} reject with tcp reset")
        _must(*self.host(number).enter, "nft", "-f", "-", text="\n".join([*lines, "}", *out, "}", "}", *nat, ""]))

    def _address(self, number):
        return HUB if number == 0 else self.host(number).address
