// node/outbound/suppression/mass_failure.h
// A mass failure: a domain calls at least nine tenths of 20 or more recipients of one user unknown.
// Either the receiver is broken or the list is bad. This file has the evidence and the decision;
// mass_failure_watch.h acts on it.
//
// The evidence of all nodes is in the table kEvidenceTable, which has one list for each domain:
//
//   "r", user, NUL, address hash    a refusal, written together with its suppression
//   "d", user, NUL, node id         that node's last deliveries, once the list has some refusals
//
// Here a "user" is a result of EvidenceUser().
//
// Threads: any. Errors: those of TableReader.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "base/strong_id.h"

namespace holdfast::command {
class PendingSuppression;
}

namespace holdfast::node {

class TableBatch;
class TableReader;

inline constexpr std::string_view kEvidenceTable = "runtime/unknown-recipients";
inline constexpr size_t kMassFailureRecipientsMin = 20;
inline constexpr size_t kDeliveriesKept = 32;
// A refusal counts after this time, in which the nodes report the deliveries around it.
inline constexpr absl::Duration kEvidenceSettleTime = absl::Seconds(3);
// An episode ends after this time without a refusal.
inline constexpr absl::Duration kEpisodeIdleMax = absl::Hours(1);

// The user's name. For mail without one, kNoUserMark and the domain of its sender.
inline constexpr char kNoUserMark = '/';
std::string EvidenceUser(const std::string& user, std::string_view sender);

struct RefusedRecipient {
  absl::Time at;
  std::string address_hash = {};
};

// About one user's mail to one domain. All lists are ascending in time.
struct UserEvidence {
  std::vector<RefusedRecipient> refusals;
  // Those that a DSN reported after delivery, by mailing.
  std::map<std::string, std::vector<RefusedRecipient>> late_refusals;
  std::vector<absl::Time> deliveries;
  absl::Time complete_from = absl::InfinitePast();  // Earlier deliveries may be missing.
};

struct DomainEvidence {
  std::map<std::string, UserEvidence> by_user;
  std::vector<absl::Time> deliveries;  // Of all users, ascending.
  bool has_newer_refusals = false;     // They were left out.
};

// The last refusals of a user that belong together.
struct RefusalEpisode {
  std::span<const RefusedRecipient> refusals;
  size_t delivered = 0;         // The user's recipients that the domain has accepted meanwhile.
  bool accepts_others = false;  // It has accepted anybody's recipient meanwhile.

  bool is_mass_failure() const {
    return refusals.size() + delivered >= kMassFailureRecipientsMin &&
           refusals.size() >= 9 * delivered;
  }
};

// Pure. The result refers to `user`.
RefusalEpisode LastEpisode(const UserEvidence& user, std::span<const absl::Time> all_deliveries,
                           absl::Time now);

void PutRefusal(const command::PendingSuppression& pending, TableBatch& batch);
void DeleteRefusal(std::string_view domain, std::string_view user, const RefusedRecipient& refusal,
                   TableBatch& batch);
// Adds the times that the node's row lacks, if any.
absl::Status PutDeliveries(const TableReader& tables, std::string_view domain,
                           std::string_view user, NodeId node, const std::vector<int64_t>& times_us,
                           TableBatch& batch);
// All deliveries, and the refusals that the list had at `version`.
absl::StatusOr<DomainEvidence> ReadEvidence(const TableReader& tables, std::string_view domain,
                                            uint64_t version);

}  // namespace holdfast::node
