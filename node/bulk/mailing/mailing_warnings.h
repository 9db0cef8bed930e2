// node/bulk/mailing/mailing_warnings.h
// MailingWarnings finds what may keep a mailing from arriving: a sending domain that fails its
// check, no way to unsubscribe, and a pool whose warm-up takes longer than the mail's expiry.
// Threads:  thread-safe. The domain check runs on a thread of its own, so that slow DNS delays a
//           caller by a few seconds at most.
// Lifetime: the parts outlive Stop().
#pragma once

#include <string>
#include <vector>

#include "base/context.h"
#include "node/bulk/mailing/mailing_input.h"
#include "node/bulk/mailing/mailing_parts.h"
#include "node/config/stream_settings.h"

namespace holdfast::node {

class MailingWarnings {
 public:
  explicit MailingWarnings(const MailingParts& parts);

  // `domain`: that of the From address, in A-labels. The stream's return domain is checked too.
  std::vector<absl::Status> OfDomain(const std::string& domain, const StreamSettings& stream,
                                     absl::Time deadline);
  // These return an empty string if there is nothing to warn of.
  static std::string OfUnsubscribing(const smtp::MessageTemplate& compiled,
                                     const StreamSettings& stream);
  static std::string OfTracking(const admin::CreateMailingRequest& request,
                                const StreamSettings& stream);
  // Adds the request's options without effect, including tracking.
  static void AddIgnoredOptions(const admin::CreateMailingRequest& request,
                                const StreamSettings& stream, command::Envelope* envelope);
  std::string OfDeadLink(const smtp::MessageTemplate& compiled, const StreamSettings& stream,
                         const admin::CreateMailingRequest& request) const;
  // `expected`: the most recipients at one domain, if `recipients` are only a part of the list.
  std::string OfWarmUp(const StreamSettings& stream, const StoredRecipients& recipients,
                       uint64_t expected, const MailingTimes& times) const;

  // Sets the response's `suppressions` if there is one recipient, and this node's replica of the
  // table or the policy stops it. `from`: the address.
  absl::Status FindSuppressed(const std::string& user, const std::string& from,
                              const StreamSettings& stream, const StoredRecipients& recipients,
                              admin::MailingResponse* response) const;

  void Stop() { checks_.Stop(); }

 private:
  const MailingParts& parts_;
  ThreadContext checks_;
};

}  // namespace holdfast::node
