// node/outbound/feedback/return_domains.h
// ReturnDomains receives the mail for the streams' return domains. At RCPT it accepts:
//
//   TOKEN@domain               a return path, if the token is valid and has not expired; else 550
//   fbl@domain                 the address for receivers' feedback loops
//   postmaster@, abuse@        redirected to the policy's postmaster_address, as ordinary mail
//
// Other addresses get 550, unless the domain is also a relay domain or a hosted domain. A report is
// never queued, filtered or answered: it gets 250 when its feedback (report_feedback.h) is
// committed, and 451 if that is in doubt. It has one recipient; another one gets 452.
//
// Threads:  thread-safe. Lifetime: it and everything in Parts outlive every session.
// Limits:   only the first kReportBytesMax of a report are kept and read.
#pragma once

#include <cstddef>
#include <memory>

#include "base/clock.h"
#include "node/outbound/feedback/feedback_recorder.h"
#include "node/outbound/suppression/suppressions.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "smtp/server/session_check.h"

namespace holdfast::node {

inline constexpr size_t kReportBytesMax = 256 << 10;

class ReturnDomains final : public smtp::SessionCheckSource {
 public:
  struct Parts : NodeEnv {
    Suppressions& tokens;
    FeedbackRecorder& recorder;
  };

  explicit ReturnDomains(const Parts& parts) : parts_(parts) {}

  std::unique_ptr<smtp::SessionCheck> Open(const smtp::ClientFacts& client, bool trusted,
                                           const boost::asio::any_io_executor& executor) override;

 private:
  const Parts parts_;
};

}  // namespace holdfast::node
