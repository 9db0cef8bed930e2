// tests/sim/mail_suppression.h
// MailSuppression watches the suppression table while mail is sent in a bulk stream. It plays an
// operator who, at any node, suppresses recipients of future messages and removes the rows of
// recipients that have bounced.
//
//   attempts  a recipient that was suppressed well before its message was accepted is not delivered
//   rows      a recipient ends as suppressed, or has a row, only for a reason
//   the end   on all nodes, each unknown recipient has a row, an acknowledged removal stands, and
//             no pending row is left
//
// Threads: one. Lifetime: outlives the nodes' lives.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/mail_clients.h"
#include "tests/sim/mail_node.h"

namespace holdfast::raft_test {

class MailSuppression {
 public:
  struct Counts {
    uint64_t suppressed = 0;
    uint64_t bounced = 0;
    uint64_t removed = 0;
  };
  struct Parts {
    SimShared shared;
    std::vector<std::unique_ptr<HostNode>>& nodes;
    const MailCluster& cluster;
    const MailClients& clients;
  };

  // With `wrong_stream`, the operator's rows do not apply, which the checks must find.
  MailSuppression(const Parts& parts, uint64_t seed, bool wrong_stream);

  void Finish() { finished_ = true; }
  // What is not so yet.
  std::string Unsettled() const;
  const Counts& counts() const { return counts_; }

 private:
  void Act();
  void SuppressAhead(MailNode& node);
  void RemoveBounced(MailNode& node);
  void OnEvent(const queue::Event& event);
  std::string UnsettledAt(HostNode& host) const;

  const Parts parts_;
  Random rng_;
  const bool wrong_stream_;
  bool finished_ = false;
  // By token; times are those of the loop.
  std::set<uint64_t> proposed_;
  std::map<uint64_t, absl::Duration> acknowledged_;
  std::set<uint64_t> must_be_stopped_;
  // By address.
  std::vector<std::string> bounced_;
  std::set<std::string> removal_proposed_;
  std::set<std::string> removed_;
  Counts counts_;
};

}  // namespace holdfast::raft_test
