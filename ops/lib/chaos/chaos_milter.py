"""The milter of `ops/dev chaos --features`, on libmilter (pymilter).

  ops/lib/chaos/chaos_milter.py SOCKET

It rejects a share of the messages, and prints their ids. It marks the others, and selects their stream: if the load
did that, the removal of the field would change the content that the sink compares.
"""

import os
import sys
import typing

import Milter  # type: ignore[import]

import account
import chaos_evidence

IDLE_SECONDS = 600
BELOW_RECEIVED = 1  # The sink compares the content from the id field on, so new fields go above that.


class Filter(Milter.Base):
    def envfrom(self, *_: str) -> typing.Any:
        self.identity = ""
        return Milter.CONTINUE

    def header(self, name: str, value: str) -> typing.Any:
        if name == account.ID_FIELD:
            self.identity = value
        return Milter.CONTINUE

    def body(self, _chunk: bytes) -> typing.Any:
        """Without this method, nodes would be told not to send the body."""
        return Milter.CONTINUE

    def eom(self) -> typing.Any:
        if chaos_evidence.is_unwanted(self.identity):
            os.write(sys.stdout.fileno(), f"{self.identity}\n".encode())
            return Milter.REJECT
        self.addheader(chaos_evidence.MARK_FIELD, self.identity, BELOW_RECEIVED)
        if stream := chaos_evidence.pool_of(self.identity):
            self.addheader("X-Holdfast-Stream", stream, BELOW_RECEIVED)
        return Milter.CONTINUE


if __name__ == "__main__":
    Milter.factory = Filter
    Milter.runmilter("chaos", sys.argv[1], IDLE_SECONDS)
