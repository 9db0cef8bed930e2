// node/backup_mx/kept/mail_survey.h
// MailSurvey finds what a digest reports, in this node's rows of all queue groups: unreported dead
// letters, quarantined mail, and hosted mail that expires soon or waits for a full mailbox.
//
//   MailSurvey survey(groups, options);
//   while (!survey.done()) survey.Step(groups);
//
// Threads: thread-compatible. Pure.
// Errors:  rows that cannot be read are left out; apply reports them.
// Limits:  the constructor reads two rows of each group, and a step about 500. Findings are kept
//          for all hosted domains, and for kSurveyedDomainsMax others.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "node/backup_mx/kept/dead_letter_status.h"
#include "node/replication/control/hosted_domains.h"
#include "node/replication/control/policy.h"
#include "queue/queue_view.h"
#include "queue/state/dead_letters.h"

namespace holdfast::node {

inline constexpr size_t kSurveyedDomainsMax = 1000;
inline constexpr size_t kSurveyExamplesMax = 20;

// Here a group is named by its position: index i is queue group i + 1.
using SurveyedGroups = std::vector<const queue::TablesReader*>;

// What tells whether a digest has covered some mail; see command::DigestState.
struct DigestMarks {
  std::map<size_t, uint64_t> sequences;  // Of the groups that have unreported dead letters.
  int64_t quarantined_us = 0;

  void Add(const DigestMarks& other);
};

struct DomainSurvey {
  struct Unit {
    size_t group = 0;
    queue::UnitKey key;
  };
  UndeliveredCounts counts;
  DigestMarks marks;
  absl::Time first_expiry = absl::InfiniteFuture();
  // At most kSurveyExamplesMax each, by when they were quarantined (the newest) or expire (the
  // first).
  std::multimap<absl::Time, Unit, std::greater<>> quarantined;
  std::multimap<absl::Time, Unit> expiring;
  struct FullMailbox {
    uint64_t messages = 0;
    absl::Time first_expiry = absl::InfiniteFuture();
  };
  std::map<std::string, FullMailbox> full_mailboxes;  // By address; at most kSurveyExamplesMax.
};

// How long before its expiry hosted mail is reported. Never from the moment of its arrival.
absl::Duration ExpiryWarningOf(const HostedDomain& domain);

class MailSurvey {
 public:
  struct Options {
    std::shared_ptr<const PolicySnapshot> policy;
    absl::Time now;
    // The hosted domains whose queued mail is read.
    std::vector<std::string> hosted = {};
    // False: domains() lacks the dead letters.
    bool for_digests = true;
  };
  // By group: messages whose quarantine has expired.
  using Lapsed = std::map<size_t, std::set<queue::QueueId>>;

  MailSurvey(const SurveyedGroups& groups, Options options);

  bool done() const { return scans_.empty() && options_.hosted.empty(); }
  Lapsed Step(const SurveyedGroups& groups);

  const Options& options() const { return options_; }
  const UndeliveredTotals& totals() const { return totals_; }
  const DigestMarks& marks() const { return marks_; }
  const std::map<std::string, DomainSurvey>& domains() const { return domains_; }

 private:
  struct Scan {
    enum class Kind { kUnreported, kHeld, kHosted };
    Kind kind;
    size_t group;
    queue::KeyRange rest = {};  // With kUnreported, `from` is the last destination.
  };

  void AddTotals(size_t group, const queue::rows::KeptTotalsRow& kept);
  // Both return whether the scan is complete.
  bool ScanUnreported(const queue::TablesReader& rows, Scan& scan);
  bool ScanUnits(const queue::TablesReader& rows, Scan& scan, Lapsed* lapsed);
  void AddQuarantined(const DomainSurvey::Unit& unit, const queue::rows::UnitRow& row,
                      int64_t held_us);
  void AddFullMailboxes(const queue::rows::UnitRow& row, const command::Envelope& envelope,
                        absl::Time expiry);
  void AddHosted(const DomainSurvey::Unit& unit, const queue::rows::UnitRow& row,
                 const queue::MessageView& message);
  // Null: there are too many.
  DomainSurvey* DomainOf(const std::string& name);

  Options options_;
  std::deque<Scan> scans_;
  int rows_left_ = 0;  // In this step.
  UndeliveredTotals totals_;
  DigestMarks marks_;
  std::map<std::string, DomainSurvey> domains_;
};

}  // namespace holdfast::node
