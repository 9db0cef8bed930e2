#include "node/runtime/dispatch/suppression_sweep.h"

#include <algorithm>

#include "node/outbound/suppression/token.h"
#include "proto/queue_rows.pb.h"
#include "queue/state/keys.h"
#include "queue/state/rows.h"
#include "smtp/protocol/esmtp_params.h"

namespace holdfast::node {
namespace {

bool HasSuppressed(const queue::TablesReader& reader, const queue::UnitKey& key,
                   const PolicySnapshot& policy) {
  const absl::StatusOr<queue::rows::UnitRow> unit = queue::ReadUnit(reader, key);
  const absl::StatusOr<queue::rows::MessageRow> message = queue::ReadMessage(reader, key.queue_id);
  // The unit has finished since the scan began.
  if (!unit.ok() || !message.ok()) return false;
  return std::any_of(
      unit->recipients().begin(), unit->recipients().end(), [&](const auto& recipient) {
        const auto& to = message->envelope().recipients(static_cast<int>(recipient.recipient()));
        return recipient.end() == queue::rows::RecipientRow::OPEN &&
               SuppressedByPolicy(policy, to.address(), to.orcpt()) != nullptr;
      });
}

}  // namespace

void SuppressionSweep::Forget() {
  version_.reset();
  swept_.clear();
  destinations_.clear();
}

void SuppressionSweep::Begin(const PolicySnapshot& policy) {
  version_ = policy.version();
  const std::map<std::string, std::string>& listed = policy.settings().suppressions;
  if (listed == swept_) return;
  swept_ = listed;
  from_.clear();
  destinations_.clear();
  // Recipients are queued under their own domain. Rerouted ones are found when they are due.
  for (const auto& [address, reason] : listed) {
    destinations_.insert(address.substr(address.rfind('@') + 1));
  }
}

std::vector<queue::UnitKey> SuppressionSweep::Step(const queue::TablesReader& reader,
                                                   const PolicySnapshot& policy) {
  if (version_ != policy.version()) Begin(policy);
  std::vector<queue::UnitKey> found;
  size_t rows_left = kRowsPerStep;
  while (!destinations_.empty() && rows_left > 0) {
    const queue::KeyRange range = queue::ListRange(queue::UnitList::kReady, *destinations_.begin());
    std::vector<queue::UnitKey> units;
    std::string last;
    const queue::ScanEnd end = reader.Scan(from_.empty() ? range.from : from_, range.to, rows_left,
                                           [&units, &last](std::string_view key, std::string_view) {
                                             last = key;
                                             const std::optional<queue::ListKey> list_key =
                                                 queue::DecodeListKey(key);
                                             if (list_key) units.push_back(list_key->unit);
                                             return true;
                                           });
    for (const queue::UnitKey& unit : units) {
      if (HasSuppressed(reader, unit, policy)) found.push_back(unit);
    }
    // An empty destination also counts against the step's budget.
    rows_left -= std::min(rows_left, units.size() + 1);
    if (end.complete || last.empty()) {
      destinations_.erase(destinations_.begin());
      from_.clear();
    } else {
      from_ = last + '\0';
    }
  }
  return found;
}

std::string AliasOfRecipient(const PolicySnapshot& policy, std::string_view address,
                             std::string_view orcpt) {
  if (orcpt.empty()) return "";
  const auto named = smtp::ParseOriginalRecipient(orcpt, /*smtputf8=*/true);
  // Only at our own domains does ORCPT name an alias that this cluster has expanded.
  const bool is_alias = named && named->address != address &&
                        policy.Accepting(CanonicalDomainOf(named->address)) != nullptr;
  return is_alias ? named->address : "";
}

const std::string* SuppressedByPolicy(const PolicySnapshot& policy, std::string_view address,
                                      std::string_view orcpt) {
  if (policy.settings().suppressions.empty()) return nullptr;
  if (const std::string* const reason = policy.Suppressed(address)) return reason;
  const std::string alias = AliasOfRecipient(policy, address, orcpt);
  return alias.empty() ? nullptr : policy.Suppressed(alias);
}

void LeaveOutSuppressed(AttemptTask* task) {
  if (task->policy->settings().suppressions.empty()) return;
  std::erase_if(task->recipients, [task](const AttemptRecipient& one) {
    return SuppressedByPolicy(*task->policy, one.recipient.mailbox,
                              one.recipient.orcpt.value_or("")) != nullptr;
  });
}

}  // namespace holdfast::node
