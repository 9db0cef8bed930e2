"""SPF as smtp/dns/spf_check.h judges it, and as pyspf does, over the same zones drawn from a seed.

  ops/dev run tests/e2e/interop/spf_verify.py
"""

import random
import subprocess
import sys

import cases
from cases import expect
from harness import find_binary
from spf_oracle import Zone, ask_pyspf

SEED = 7208
ZONES = 2500
CLIENTS = ["192.0.2.11", "192.0.2.130", "198.51.100.7", "2001:db8::11"]
DOMAINS = ["a.example", "b.example", "c.example", "news.a.example"]
HOSTS = ["mx.a.example", "out.b.example", "nobody.example"]
TERMS = [
    "ip4:192.0.2.11", "ip4:192.0.2.0/25", "-ip4:192.0.2.130", "ip4:198.51.100.0/24", "ip6:2001:db8::/32", "a", "mx",
    "a:mx.a.example", "a:out.b.example/24", "mx:b.example", "mx:c.example/24//64", "a//64", "ptr", "ptr:a.example",
    "include:a.example", "include:b.example", "?include:c.example", "include:nobody.example", "~a:nobody.example",
    "exists:%{i}.known.example", "exists:%{ir}.%{v}.known.example", "exists:%{l1r-}.%{o}.known.example",
    "exists:%{d2}.%{h}.known.example", "odd=%{d}", "exp=why.example", "A:MX.A.example", "IP4:192.0.2.11"]
# Whoever reads a record with one of these has to say that it can't be used.
WRONG = ["ip4:192.0.2.300", "ip4:192.0.2.0/33", "a:", "include", "mx:foo", "ip6:192.0.2.1", "exists:%{z}.example",
         "all:x"]
ENDS = ["", "-all", "~all", "?all", "+all", "redirect=a.example", "redirect=c.example", "redirect=nobody.example"]


def draw(rng: random.Random) -> Zone:
    zone: Zone = {}

    def add(name: str, kind: str, value: str) -> None:
        zone.setdefault((name, kind), []).append(value)
    for domain in DOMAINS:
        for _ in range(rng.choice([0, 1, 1, 1, 1, 1, 1, 2])):
            # pyspf refuses a record that names itself before it looks at anything else in it.
            known = [term for term in TERMS if term not in (f"include:{domain}", f"?include:{domain}")]
            ends = [end for end in ENDS if end != f"redirect={domain}"]
            terms = rng.sample(known, rng.choice([0, 1, 2, 3, 5, 9]))
            if rng.random() < 0.08:
                terms.append(rng.choice(WRONG))
            add(domain, "TXT", " ".join(filter(None, ["v=spf1", *terms, rng.choice(ends)])))
        if rng.random() < 0.3:
            add(domain, "TXT", "v=spf10 -all")
        for host in rng.sample(HOSTS, rng.randint(0, 2)):
            add(domain, "MX", f"10 {host}")
    for host in [*HOSTS[:2], *DOMAINS]:
        for client in rng.sample(CLIENTS, rng.randint(0, 2)):
            add(host, "AAAA" if ":" in client else "A", client)
    for name in ("192.0.2.11", "11.2.0.192.in-addr", "anna.a.example", "a.example.mx.a.example"):
        if rng.random() < 0.5:
            add(f"{name}.known.example", "A", "127.0.0.2")
    if rng.random() < 0.5:
        add("11.2.0.192.in-addr.arpa", "PTR", rng.choice(HOSTS))
    return zone


def same_verdicts() -> str:
    rng = random.Random(SEED)
    zones = [draw(rng) for _ in range(ZONES)]
    lines = []
    for zone in zones:
        lines.append("=")
        lines += [f"+\t{name}\t{kind}\t{value}" for (name, kind), values in zone.items() for value in values]
        lines += [f"?\t{client}\ta.example\tanna@a.example\tmx.a.example" for client in CLIENTS]
    run = subprocess.run([find_binary("tests/e2e/interop/spf_check")], input="\n".join(lines) + "\n",
                         capture_output=True, text=True, check=True)
    said = iter(run.stdout.splitlines())
    seen: dict[str, int] = {}
    differ = []
    for number, zone in enumerate(zones):
        for client in CLIENTS:
            ours, why = next(said).split("\t")
            theirs = ask_pyspf(zone, client, "a.example")
            seen[theirs] = seen.get(theirs, 0) + 1
            if ours != theirs:
                differ.append(f"zone {number}, {client}: {ours} ({why}), pyspf: {theirs}; {zone}")
    expect(not differ, f"{len(differ)} differ, such as " + "\n".join(differ[:3]))
    expect(len(seen) == 6, f"not every result was seen: {seen}")
    return f"{ZONES * len(CLIENTS)} questions: {seen}"


def main() -> int:
    counter = cases.from_arguments(__doc__)
    counter.run("the same verdicts as pyspf", same_verdicts)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
