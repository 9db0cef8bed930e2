// node/outbound/delivery/connect_probe.h
// Tests how far this node gets with a next hop: DNS, a connection, the greeting, EHLO, TLS and, on
// request, SMTP AUTH, or MAIL and RCPT for the postmaster. It sends no content. Nodes compare the
// result with the failure of an attempt.
// Threads: those of ProbeTarget's executor; the other functions are pure.
#pragma once

#include <boost/asio/awaitable.hpp>
#include <optional>

#include "node/outbound/delivery/attempt.h"
#include "node/outbound/delivery/route_probe.h"

namespace holdfast::node {

// Where a probe or an attempt ended.
struct PathResult {
  // kMail: the session was ready for mail. kRcpt: MAIL or RCPT was refused. kData: neither was.
  smtp::Phase phase = smtp::Phase::kConnect;
  bool permanent = false;
  bool refused = false;  // By a reply of the host.
  // With kMail: what the host offered to a probe, or what an attempt needed and was not offered.
  uint64_t bytes = 0;
  bool eight_bit = false;
  bool smtputf8 = false;
  // From a build before 0.5.0, which reports only whether a host or DNS gave any answer.
  bool is_approximate = false;
};

// Whether DNS did not answer, or no host sent a greeting.
bool ReachedNoHost(const AttemptReport& report);

// A failure that may be this node's, and that a probe can reproduce: any before AUTH, a missing
// extension, and with `by_mx` a reply to MAIL or RCPT that is not about the mailbox, the sender or
// the message. Replies about our rate or reputation are left out, because other rules decide
// whether such mail moves.
std::optional<PathResult> PathFailureOf(const smtp::RecipientOutcome& one, uint64_t content_bytes,
                                        bool by_mx = false);
std::optional<PathResult> PathFailureOf(const smtp::RecipientOutcome& one, const AttemptTask& task);

// Whether the node that made `probe` would not have had `failure`, and has reached a host or a
// final answer from DNS.
bool Overcomes(const PathResult& probe, const PathResult& failure);

// Without `task.connect`, kConnect means that DNS has named a host.
boost::asio::awaitable<PathResult> RunConnectProbe(ProbeTarget target, RouteProbeTask task);

}  // namespace holdfast::node
