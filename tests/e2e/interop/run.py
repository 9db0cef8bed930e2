"""Public clients and servers against a real holdfastd, what goes in compared with what comes out.

  ops/dev run tests/e2e/interop/run.py [PART OF A CASE'S NAME]
"""

import functools
import sys

import cases
import conversion
import harness
import in_curl
import in_msmtp
import in_smtp_source
import in_smtplib
import in_swaks
import load_balancer
import logins
import next_hop_without
import out_aiosmtpd
import out_exim
import out_login
import out_postfix
import out_tokens
import relay_rules
import renewal
import senders
import tls
from cases import Tier

WITH_SINK = (in_swaks, in_curl, in_msmtp, in_smtplib, in_smtp_source, out_aiosmtpd)
ALONE = (out_postfix, out_exim, out_login, out_tokens, next_hop_without, conversion, tls, relay_rules, logins,
         load_balancer, renewal, senders)
# CI has swaks and smtplib as clients, and Postfix as a server.
FURTHER_PEERS = (in_curl, in_msmtp, in_smtp_source, out_aiosmtpd, out_exim)


def attempt(counter, name, function):
    """Runs one file's cases; one that cannot even start is a failed case, and the rest still run."""
    try:
        function()
    except Exception as error:
        counter.fail(f"{name}: set-up", repr(error) if not isinstance(error, cases.CaseFailed) else str(error))


def run_with_sink(counter, module):
    with harness.node_with_sink() as (node, sink):
        module.run(counter, node, sink)


def main():
    counter = cases.from_arguments(__doc__)
    for module in (*WITH_SINK, *ALONE):
        if module in FURTHER_PEERS and not counter.includes(module.__name__, Tier.ALL):
            continue
        run = functools.partial(run_with_sink, module=module) if module in WITH_SINK else module.run
        attempt(counter, module.__name__, functools.partial(run, counter))
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
