// node/backup_mx/hosted/hosted_recipients.h
// HostedRecipients decides the reply to RCPT for hosted domains.
//
//   the address, after aliases           untrusted client                 trusted client
//   in a recipient list, or postmaster   accepted                         accepted
//   unlisted, with ASK_PRIMARY           as the RecipientVerifier says    accepted
//   unlisted, domain without a list      as the RecipientVerifier says    accepted
//     with LIST_ONLY                     accepted                         accepted
//   unlisted otherwise                   550 5.1.1, or 450 by the profile accepted
//     if a directory's copy is stale     451 4.3.0                        accepted
//   in an included subdomain             as the RecipientVerifier says    accepted
//   no alias, and no primary             550 5.1.1                        550 5.1.1
//
// All clients are refused what the primary is known to refuse (primary_limits.h). One reply that
// answers for several mailboxes, of an alias or of the content, does so only if it holds for all.
//
// A domain over its quota defers all clients. An acceptance may rest on this node's copy of the
// tables as it is. A permanent refusal never does: it is decided again once the node has applied
// all committed changes, and becomes 451 if that cannot be confirmed.
//
// Threads:  thread-safe. The lists are read on the tables' thread, never on an io thread.
// Lifetime: everything in Parts outlives it, and it outlives TableStore::Stop() and the sessions.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "node/backup_mx/hosted/hosted_hooks.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/control/policy.h"
#include "node/replication/tables/table_store.h"
#include "smtp/server/session_check.h"

namespace holdfast::node {

struct RecipientQuery {
  smtp::Path address;
  bool trusted = false;
  bool explain = false;  // See UnknownRecipient::explain.
  uint64_t declared_bytes = 0;
  bool utf8_sender = false;                          // Its local part is not ASCII.
  std::optional<std::string> sender = std::nullopt;  // Empty for the null sender.
  bool skips_verification = false;
};

struct RecipientDecision : RecipientVerdict {
  bool hosted = true;               // False: the domain is not hosted, and nothing was decided.
  std::vector<smtp::Path> targets;  // Empty: no alias applies.
  std::set<std::string> outside_domains;  // This and the next are as in Resolution.
  std::vector<std::string> aliases;
};

// Writes the decision for a hosted domain into a question at RCPT.
void AnswerQuestion(RecipientDecision decision, smtp::CheckQuestion& question);

class HostedRecipients final : public smtp::SessionCheckSource {
 public:
  struct Parts {
    TableStore& tables;
    const PolicyHolder& policy;
    const HostedHooks& hooks;
    const Clock& clock;
  };
  using Done = std::function<void(RecipientDecision)>;

  explicit HostedRecipients(const Parts& parts) : parts_(parts) {}

  std::unique_ptr<smtp::SessionCheck> Open(const smtp::ClientFacts& client, bool trusted,
                                           const boost::asio::any_io_executor& executor) override;

  const Parts& parts() const { return parts_; }

  // Whether Decide() is needed for this question. Does no I/O.
  bool Concerns(const smtp::CheckQuestion& question) const;
  // Calls `done` exactly once, on any thread or inside the call.
  void Decide(RecipientQuery query, Done done);

 private:
  // `current`: this node is known to have all committed changes.
  void Read(RecipientQuery query, Done done, bool current);
  void Judge(RecipientQuery query, Done done, bool current);

  const Parts parts_;
};

}  // namespace holdfast::node
