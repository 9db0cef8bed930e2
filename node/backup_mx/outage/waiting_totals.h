// node/backup_mx/outage/waiting_totals.h
// WaitingTotals adds up the queued mail of each hosted domain over all queue groups. It reads only
// the groups' destination rows, and normally only those that an event has touched, so its cost
// follows the traffic and not the length of the queue.
// Threads: thread-compatible. Pure.
// Limits:  one entry for each domain and group with mail. A Step() reads at most 2 * kRowsPerStep
//          rows.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "node/backup_mx/outage/outage_status.h"
#include "node/replication/control/hosted_domains.h"
#include "queue/state/events.h"
#include "queue/state/tables.h"

namespace holdfast::node {

class WaitingTotals {
 public:
  static constexpr size_t kRowsPerStep = 100;
  using Changed = std::function<void(const std::string& domain, const QueuedMail& total)>;

  // Groups are numbered from 0 here. All of them are scanned first.
  WaitingTotals(size_t groups, Changed changed) : groups_(groups), changed_(std::move(changed)) {}

  // The domain's row may have changed. `accepted`: of a message that is now queued there, if any.
  void Touch(size_t group, const std::string& domain, absl::Time accepted = absl::InfiniteFuture());
  // Like Touch(), but the last mail of a domain needs no read: looking for a row that is gone is
  // the most expensive kind.
  void OnEnded(size_t group, const queue::RecipientFinal& ended);
  // Any row may have changed, or other domains are hosted.
  void Rescan(size_t group);
  // Reads some of the group's rows that are outstanding.
  void Step(size_t group, const queue::TablesReader& reader, const HostedDomains& hosted);

  // Whether every group has been scanned once.
  bool complete() const;

 private:
  struct Group {
    std::map<std::string, QueuedMail> domains;
    std::map<std::string, absl::Time> touched;
    std::string touched_from;  // Rows are read in turn, so that none starves.
    std::optional<std::string> scan_from = "";
    bool scan_again = false;
    bool scanned = false;
  };

  void Scan(Group& group, const queue::TablesReader& reader, const HostedDomains& hosted);
  void Set(Group& group, const std::string& domain, const QueuedMail& mail);

  std::vector<Group> groups_;
  const Changed changed_;
};

}  // namespace holdfast::node
