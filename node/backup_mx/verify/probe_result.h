// node/backup_mx/verify/probe_result.h
// What a probe says about the primary and about each address.
// Threads: values and pure functions.
#pragma once

#include <string>
#include <vector>

#include "smtp/client/transaction.h"

namespace holdfast::node {

struct PrimaryProbeReport;

struct AddressResult {
  enum class Kind {
    kAccepted,
    kNoSuchAddress,  // A 5yz to RCPT that is about the address itself.
    kRejected,       // Any other 5yz to RCPT: about the sender, this relay, a full mailbox.
    kUndecided,      // A 4yz, or the address could not be sent.
  };
  Kind kind = Kind::kUndecided;
  std::string reply;
  bool refuses_probe = false;  // The reply is about the sender or this relay.
};

struct RcptProbeResult {
  enum class Kind {
    kAnswered,  // The primary took part in a transaction.
    kAway,      // It takes no mail from this node now.
    kNotAsked,  // For a local reason, such as the connection limit.
  };
  Kind kind = Kind::kNotAsked;
  std::string reason;                    // Unless kAnswered.
  std::vector<AddressResult> addresses;  // If kAnswered: in the order in which they were sent.
  bool by_backup = false;                // See PrimaryProbeReport.
};

// `outcomes` and `failure` are those of a PrimaryProbeReport.
RcptProbeResult JudgeProbe(const std::vector<smtp::RecipientOutcome>& outcomes,
                           const std::string& failure);
RcptProbeResult JudgeProbe(const PrimaryProbeReport& report);

}  // namespace holdfast::node
