// node/outbound/suppression/suppression_scope.h
// Decides which mail a row of the suppression table stops.
//
//   row       whose mail                      which of it
//   bounce    its owner's                     that in its streams, to exactly its address
//   manual    its owner's                     that in its streams, and with `outside_streams` that
//                                             in none; never a DSN
//   opt-out   its owner's, and any mailing    that in its streams, bulk mail, mailings, and
//             from an address of its owner    messages with an unsubscribe link
//
// Manual rows and opt-outs also cover the extensions of their address. No row stops the mail of
// untrusted clients, or the cluster's own.
//
// Threads: thread-safe. FindSuppression() may read the disk.
// Errors:  those of SuppressionsOf().
#pragma once

#include <absl/time/time.h>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "node/outbound/suppression/suppression_table.h"

namespace holdfast::command {
class Envelope;
}

namespace holdfast::node {

class PolicySnapshot;
class RecordSnapshot;
struct PolicySettings;
struct StreamSettings;

// What decides whether a row stops a message.
struct CheckedMail {
  std::string owner;        // The user; empty for a trusted client or the operator.
  std::string stream = {};  // Empty: it is in none.
  bool bulk = false;
  std::string mailing_from =
      {};  // The From address of a mailing or bulk campaign; otherwise empty.
  bool has_unsubscribe_link = false;
  bool ignores_opt_outs = false;
  bool is_dsn = false;  // A client has sent it with the null sender.
};

// nullopt: no row can stop the message.
std::optional<CheckedMail> CheckedMailOf(const command::Envelope& envelope);

struct SuppressionRules {
  const PolicySnapshot& policy;
  const RecordSnapshot& records;
};

// Whether an active row stops `mail` to its address.
bool Stops(const Suppression& row, const CheckedMail& mail, const SuppressionRules& rules);

// If `address` has an extension: the active rows of the address without it that cover it too.
absl::StatusOr<std::vector<Suppression>> SuppressionsOfBase(const TableReader& tables,
                                                            const PolicySnapshot& policy,
                                                            std::string_view address,
                                                            absl::Time now);

// The row that stops `mail` to `address`; nullopt: it may be sent.
absl::StatusOr<std::optional<Suppression>> FindSuppression(const TableReader& tables,
                                                           std::string_view address,
                                                           const CheckedMail& mail,
                                                           const SuppressionRules& rules,
                                                           absl::Time now);

// The stream whose unsubscribe link a single message gets: its own, the user's default bulk stream,
// or "bulk". Null if none of them has a link. It lives as long as `policy`.
const StreamSettings* StreamOfLink(const PolicySettings& policy, std::string_view user,
                                   std::string_view stream);

}  // namespace holdfast::node
