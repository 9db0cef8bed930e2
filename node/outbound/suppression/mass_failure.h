// node/outbound/suppression/mass_failure.h
// A mass failure: a receiver calls nearly all of 20 or more recipients unknown. Either it is broken
// or the list is bad. This file has the evidence and the decision; mass_failure_watch.h acts on it.
//
// The evidence of all nodes is in the table kEvidenceTable, with one list for each EvidenceScope:
//
//   "r", user, NUL, address hash    a refusal, written together with its suppression
//   "d", user, NUL, node id         that node's last deliveries, once the list has some refusals
//
// Here a "user" is a result of EvidenceUser(). Only a domain's deliveries have one.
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

// Who answered for a recipient. Evidence from below feature level 5 has only the domain.
struct Receiver {
  std::string domain = {};
  std::string next_hop = {};     // As a pause names it: the route's next hop, or the site.
  std::string host = {};         // The IP address, and the port unless it is 25.
  bool has_other_hosts = false;  // The mail could have gone to another address.
};

// What a list of evidence is about: a domain, a next hop, a host, or a domain at one of its hosts.
struct EvidenceScope {
  std::string domain = {};
  std::string next_hop = {};
  std::string host = {};

  static EvidenceScope OfList(std::string_view name);
  std::string ListName() const;
  bool is_domain() const { return next_hop.empty() && host.empty(); }
};

// The scopes for which an answer counts.
std::vector<EvidenceScope> ScopesOf(const Receiver& receiver);

struct RefusedRecipient {
  absl::Time at;
  std::string address_hash = {};
  std::string user = {};
  std::string sender = {};
  Receiver receiver = {};
  std::string host_name = {};  // "mx1.example.net [192.0.2.1]:25"
  // Its first refusal was deferred. Such recipients are retried together, without the valid ones.
  bool is_repeat = false;
};

// About one user's mail, or everybody's, in one scope. All lists are ascending in time.
struct UserEvidence {
  std::vector<RefusedRecipient> refusals;
  // Those that a DSN reported after delivery, by mailing.
  std::map<std::string, std::vector<RefusedRecipient>> late_refusals;
  std::vector<absl::Time> deliveries;
  absl::Time complete_from = absl::InfinitePast();  // Earlier deliveries may be missing.
};

struct ScopeEvidence {
  std::map<std::string, UserEvidence> by_user;
  UserEvidence all;                 // Without late refusals.
  bool has_newer_refusals = false;  // They were left out.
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

// The refusals since the last delivery, if they show that the receiver is broken: at least 20
// that are no repeats, and far more than its earlier mix of refusals and deliveries would explain.
// Otherwise empty.
std::span<const RefusedRecipient> BrokenEpisode(const UserEvidence& all, absl::Time now);
// BrokenEpisode() does not need the refusals before this time.
absl::Time EvidenceNeededFrom(const UserEvidence& all, absl::Time now);
// Whether no single value of `part`, such as one domain, explains most of the refusals.
bool SpansSeveral(std::span<const RefusedRecipient> refusals, std::string Receiver::* part);

void PutRefusal(const command::PendingSuppression& pending, TableBatch& batch);
void DeleteRefusal(std::string_view list, const RefusedRecipient& refusal, TableBatch& batch);
// Adds the times that the node's row lacks, if any.
absl::Status PutDeliveries(const TableReader& tables, std::string_view list, std::string_view user,
                           NodeId node, const std::vector<int64_t>& times_us, TableBatch& batch);
// All deliveries, and the refusals that the list had at `version`.
absl::StatusOr<ScopeEvidence> ReadEvidence(const TableReader& tables, std::string_view list,
                                           uint64_t version);

}  // namespace holdfast::node
