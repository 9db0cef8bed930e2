"""Evaluates SPF records with pyspf, as a second opinion."""

import spf

Zone = dict[tuple[str, str], list[str]]


def ask_pyspf(zone: Zone, client: str, domain: str) -> str:
    def look_up(name: str, kind: str, _tcp: bool = True, _timeout: int = 0) -> list:
        name = str(name).lower().rstrip(".")
        found = zone.get((name, kind), [])
        if kind == "MX":
            return [((name, kind), (int(one.split(" ")[0]), one.split(" ")[1])) for one in found]
        if kind == "TXT":
            return [((name, kind), [one.encode()]) for one in found]
        return [((name, kind), one) for one in found]
    spf.DNSLookup = look_up
    return str(spf.query(i=client, s=f"anna@{domain}", h="mx.a.example").check()[0])
