"""A zone for dns_responder, to which a test adds the records that Holdfast advises."""

import dns_responder
from dns_responder import Answer

TYPES = {"A": dns_responder.A, "TXT": dns_responder.TXT, "PTR": dns_responder.PTR, "MX": dns_responder.MX,
         "NS": dns_responder.NS, "TLSA": dns_responder.TLSA}


class Zone(dict):
    """What a name server answers, as the responder wants it."""

    def add(self, name: str, kind: str, value: str, replaces: bool = False) -> None:
        before = () if replaces or name not in self else self[name].records
        if replaces and name in self:
            before = tuple(one for one in self[name].records if one[0] != TYPES[kind])
        self[name] = Answer(tuple(dict.fromkeys((*before, (TYPES[kind], value)))))
