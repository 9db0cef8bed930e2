// node/backup_mx/kept/mail_selection.h
// Finds the kept or waiting mail that an operator selects, in the rows of one queue group.
//
//   MailSelection selection = *ResolveSelection(request.selection(), policy);
//   for (MailPage page; !page.done;) page = *SelectMail(rows, selection, page.cursor);
//
// Threads: pure functions.
// Errors:  kInvalidArgument with a text for the operator, or as in queue/state/rows.h.
// Limits:  a page reads at most 5,000 rows, and has at most 200 messages and 250 copies. It may be
//          empty although more follows.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "node/replication/control/policy.h"
#include "proto/kept.pb.h"
#include "queue/state/dead_letters.h"

namespace holdfast::node {

inline constexpr int kSelectedDomainsMax = 1000;

struct MailSelection {
  // kKept: delivered or failed. kNone: only what `removed` and `quarantined` add.
  enum class Kind { kDelivered, kFailed, kKept, kWaiting, kNone };

  Kind kind = Kind::kDelivered;
  std::vector<std::string> domains;  // Sorted. Empty: all.
  std::string recipient;             // A SenderKey(). Empty: all.
  std::string delimiters;            // Of address extensions.
  int64_t since_us = std::numeric_limits<int64_t>::min();
  int64_t until_us = std::numeric_limits<int64_t>::max();
  // Mail of this period is left out.
  int64_t gap_from_us = 0;
  int64_t gap_until_us = 0;
  std::string job;  // Copies that this job's own deliveries made are left out.
  // Also waiting messages of mailings, whose bodies are a template. They cannot be redelivered.
  bool with_mailings = false;

  // As in admin::KeptSelection. `sender` is a SenderKey() or "<>".
  bool removed = false;
  bool quarantined = false;
  bool unreported = false;
  std::vector<queue::QueueId> queue_ids;  // Sorted.
  std::string sender;
  std::string user;
  std::string cause;
  std::string failed_in_job;

  // Set if some of `domains` include their subdomains, which are then selected too.
  std::shared_ptr<const PolicySnapshot> subdomains_by;

  // Only dead letters have an index by queue id.
  bool is_indexed_by_id() const {
    return !queue_ids.empty() && (kind == Kind::kFailed || kind == Kind::kNone);
  }
};

// False: no copy of this category is selected.
bool HasCategory(const MailSelection& selection, queue::rows::CopyCategory category);
// Whether it has a field that only dead letters have.
bool SelectsDeadLetters(const admin::KeptSelection& selection);

absl::StatusOr<MailSelection> ResolveSelection(const admin::KeptSelection& asked,
                                               const PolicySnapshot& policy);
// As command line options, for the audit log.
std::string SelectionText(const admin::KeptSelection& selection);

struct SelectedMail {
  // Its first copy. Of waiting mail, only the queue id is set.
  queue::CopyKey source;
  // The envelope has the selected recipients, and no others.
  queue::rows::SharedContentRow content;
  // One for each of those recipients; none for waiting mail.
  std::vector<queue::rows::CopyRow> copies = {};

  queue::CopyKey KeyOf(size_t copy) const;
};

struct MailPage {
  std::vector<SelectedMail> mail;
  std::string cursor;  // Where the next page begins; greater than the previous one unless `done`.
  bool done = false;
};

// An empty `cursor` is the beginning.
absl::StatusOr<MailPage> SelectMail(const queue::TablesReader& rows, const MailSelection& selection,
                                    std::string_view cursor);

// kNotFound: the copy is gone, or is not selected.
absl::StatusOr<admin::KeptCopy> DescribeCopy(const queue::TablesReader& rows,
                                             const MailSelection& selection,
                                             const queue::CopyKey& key);

// How far back the copies of a selection's domains reach, over the groups that were added.
struct KeptReach {
  uint64_t copies = 0;
  uint64_t bytes = 0;
  uint64_t evicted_bytes = 0;  // Of all domains.
  std::optional<int64_t> oldest_us;
  // The newest copy of the selection's kind that expired or was evicted; 0: none.
  int64_t dropped_us = 0;
  std::string dropped_domain;
};
absl::Status AddReach(const queue::TablesReader& rows, const MailSelection& selection,
                      KeptReach* reach);

// Why the copies may lack mail of the selection, for the operator. Empty: nothing is known to lack.
std::string WhyIncomplete(const MailSelection& selection, const KeptReach& reach,
                          const PolicySnapshot& policy);

}  // namespace holdfast::node
