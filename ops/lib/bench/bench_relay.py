"""Rates and CPU time of holdfastd beside a private Postfix, on this machine and in alternating runs.

One node, three nodes (--nodes 1 leaves them out) and Postfix get the same mail from holdfast-bench, and pass it to the
same sink. `accept` ends with the last 250, `end to end` when everything has arrived and its account is clean. All sync
each message to disk before its 250. The three nodes share this machine's cores and its disk: what they do is a lower
bound of what three machines do.

--features measures what can be switched on or off instead: history, DKIM signatures and rules. Postfix is left out.

A figure for Holdfast alone says nothing: quote the ratio, the machine, the size and the number of nodes.
"""

import argparse
import dataclasses
import statistics
import sys

import bench_pair
import bench_rows
import holdfast_bench
import postfix
from bench_rows import Row
from mail_run import Mail, Passed, deliver, warm_up
from relays import Holdfast, Postfix, Relay, Signing, to_sink, without_history

RATES = ("accept_rate", "deliver_rate")
WIDTH = len(bench_rows.release_title("three nodes, no history"))
# Sixteen are evaluated without a match, and four apply to every message. The sink demands the client's content.
RULES = "".join(
    f'rules {{ name: "c{n}" clients: "192.0.2.{n}" users: "u{n}" rewrite_sender: "c@corp.example" }}\n'
    f'rules {{ name: "s{n}" senders: ".s{n}.example" copy_to: "archive@corp.example" }}\n'
    f'rules {{ name: "r{n}" recipients: "r{n}@" redirect_to: "qa@corp.example" }}\n'
    f'rules {{ name: "x{n}" recipients: "x{n}.example" reject: true }}\n'
    f'rules {{ name: "m{n}" {action} }}\n'
    for n, action in enumerate(("hide_client: true", 'remove_headers: "X-Mailer"', 'remove_headers: "X-Lan-*"',
                                'rewrite_sender: "relay@corp.example" envelope_only: true')))
# One of the sixteen tests each address in the header.
RULES = RULES.replace('copy_to: "archive@corp.example"', 'rewrite_sender: "@corp.example" '
                      'rewrite_in: ["envelope_sender", "header_sender", "header_recipient"]', 1)


def candidates(options: argparse.Namespace) -> list[Row[Relay]]:
    """Each makes a relay in front of a sink's port."""
    out, nodes = options.connections_out, options.nodes
    rows: list[Row[Relay]] = [Row("one", "one node", lambda port: Holdfast(1, to_sink(port, out)))]
    if nodes == 3:
        rows.append(Row("three", "three nodes", lambda port: Holdfast(3, to_sink(port, out))))
    if options.features:
        plain = rows[-1]
        rows = [plain,
                Row("no-history", f"{plain.title}, no history",
                    lambda port: without_history(nodes, to_sink(port, out))),
                Row("rules", f"{plain.title}, 20 rules",
                    lambda port: Holdfast(nodes, dataclasses.replace(to_sink(port, out), policy_extra=RULES))),
                Row("signing", f"{plain.title}, signing", lambda port: Signing(nodes, to_sink(port, out)))]
    else:
        rows.append(Row(bench_rows.POSTFIX, Postfix.title, Postfix))
    return bench_rows.select(rows, options)


def run_all(options: argparse.Namespace, mail: Mail) -> dict[str, list[Passed]]:
    """By the row's title."""
    results: dict[str, list[Passed]] = {}
    for number in range(options.runs):
        for row in candidates(options):
            with holdfast_bench.Sink() as sink, row.make(sink.port) as relay:
                warm_up(relay, sink, mail)
                bench_pair.exchange()
                passed = deliver(relay, sink, mail)
            results.setdefault(row.title, []).append(passed)
            print(f"run {number + 1}  {row.title:{WIDTH}}  accept {passed.accept_rate:7.0f}/s   "
                  f"end to end {passed.deliver_rate:7.0f}/s   CPU {passed.cpu_us_all:5.0f} us", flush=True)
    return results


def print_medians(results: dict[str, list[Passed]]) -> None:
    def median_rates(title: str) -> list[float]:
        return [statistics.median(getattr(run, rate) for run in results[title]) for rate in RATES]

    # What comes first is the yardstick where there is no Postfix.
    of_whom = Postfix.title if Postfix.title in results else next(iter(results))
    yardstick = median_rates(of_whom)
    print(f"\n{'':{WIDTH}}  {'accept/s':>9}  {'end to end/s':>12}  {'times ' + of_whom:>17}  "
          "CPU us a message, and by thread")
    threads = {title: [run.cpu_us for run in runs] for title, runs in results.items()}
    for title, runs in threads.items():
        rates = median_rates(title)
        ratios = [rate / of for rate, of in zip(rates, yardstick)]
        print(f"{title:{WIDTH}}  {rates[0]:9.0f}  {rates[1]:12.0f}  {ratios[0]:9.2f} {ratios[1]:7.2f}  "
              f"{bench_rows.median_total(runs):6.0f}  {bench_rows.threads_text(bench_rows.median_threads(runs))}")
    bench_rows.print_release_ratios(threads)


def run(options: argparse.Namespace, machine: str) -> int:
    bench_rows.prepare(candidates(options))
    print(f"machine: {machine}")
    print(f"mail: {options.messages} messages to one destination over {options.sessions} connections; Holdfast passes "
          f"it on over at most {options.connections_out}, Postfix over its own 20")
    print(f"Postfix: {'; '.join(postfix.settings())}")
    for size in options.bytes:
        print(f"\n{size} bytes a message", flush=True)
        print_medians(run_all(options, Mail(options.messages, size, options.sessions)))
    return 0


if __name__ == "__main__":
    sys.exit("see ops/dev bench relay --help")
