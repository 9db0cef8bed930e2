#include "tests/sim/mail_suppression.h"

#include <algorithm>

#include "base/text.h"
#include "node/outbound/suppression/send_check.h"
#include "node/outbound/suppression/suppressions.h"
#include "node/replication/groups/group_tables.h"
#include "queue/state/pending_suppressions.h"

namespace holdfast::raft_test {
namespace {

// Clocks drift.
const absl::Duration kInForceAfter = node::kSuppressionStalenessMax + absl::Seconds(1);

node::Suppression SimRowOf(const std::string& address, std::string_view stream) {
  return *node::SuppressionFor(address, "", stream, node::SuppressionReason::kManual);
}

}  // namespace

MailSuppression::MailSuppression(const Parts& parts, uint64_t seed, bool wrong_stream)
    : parts_(parts), rng_(seed), wrong_stream_(wrong_stream) {
  parts.cluster.checker.Watch([this](const queue::Event& event) { OnEvent(event); });
  Act();
}

void MailSuppression::Act() {
  parts_.shared.loop.After(absl::Milliseconds(static_cast<int64_t>(rng_.Between(20, 400))), [this] {
    if (finished_) return;
    HostNode& host = *parts_.nodes[rng_.Below(parts_.nodes.size())];
    if (host.running() && !host.stopping() && !host.dying()) {
      auto& node = static_cast<MailNode&>(host.inside());
      rng_.OneIn(2) ? SuppressAhead(node) : RemoveBounced(node);
      host.AfterCall();
    }
    Act();
  });
}

void MailSuppression::SuppressAhead(MailNode& node) {
  // Some rows race with their message, and others are in force long before it at any rate of mail.
  const uint64_t token = parts_.clients.sent() + rng_.Between(1, rng_.OneIn(2) ? 80 : 600);
  if (MailRemotes::IsBad(RecipientOf(token, 1, 0))) return;
  node::SuppressionPlan plan(node.tables().reader(), node.clock().Now());
  for (size_t destination = 0; destination < parts_.cluster.remotes.destinations(); ++destination) {
    node::Suppression row =
        SimRowOf(RecipientOf(token, 1, destination), wrong_stream_ ? "other" : kPooledStream);
    row.since = node.clock().Now();
    if (!plan.Add(row, /*overrides_removal=*/true).ok()) return;
  }
  proposed_.insert(token);
  node.tables().Write(plan.MakeBatch(), [this, token](const absl::StatusOr<uint64_t>& version) {
    if (version.ok()) acknowledged_.emplace(token, parts_.shared.loop.now());
  });
}

void MailSuppression::RemoveBounced(MailNode& node) {
  // The latest bounce, whose pending row is the most likely to be forwarded again.
  if (bounced_.empty() || !rng_.OneIn(4)) return;
  const std::string address = bounced_.back();
  node::SuppressionPlan plan(node.tables().reader(), node.clock().Now());
  if (!plan.Remove(SimRowOf(address, "")).ok() || plan.MakeBatch().empty()) return;
  removal_proposed_.insert(address);
  node.tables().Write(plan.MakeBatch(), [this, address](const absl::StatusOr<uint64_t>& version) {
    if (version.ok() && removed_.insert(address).second) ++counts_.removed;
  });
}

void MailSuppression::OnEvent(const queue::Event& event) {
  if (const auto* accepted = std::get_if<queue::MessageAccepted>(&event)) {
    const auto row = acknowledged_.find(TokenOf(accepted->message.sender));
    if (row != acknowledged_.end() && parts_.shared.loop.now() - row->second > kInForceAfter) {
      must_be_stopped_.insert(row->first);
    }
  }
  const auto* ended = std::get_if<queue::RecipientFinal>(&event);
  if (ended == nullptr || ended->message.labels == nullptr || ended->message.labels->stream.empty())
    return;
  const uint64_t token = TokenOf(ended->address);
  const bool is_first = ended->address.starts_with(format("r{}.1@", token));
  if (ended->end == queue::RecipientEnd::kSuppressed) {
    ++counts_.suppressed;
    if (is_first && proposed_.contains(token)) return;
    parts_.shared.checker.Fail(format("{} is suppressed without a row", ended->address));
  } else if (ended->end == queue::RecipientEnd::kDelivered) {
    if (!is_first || !must_be_stopped_.contains(token)) return;
    parts_.shared.checker.Fail(format("{} is delivered despite its row", ended->address));
  } else if (ended->end == queue::RecipientEnd::kBounced && ended->reply.enhanced == "5.1.1") {
    ++counts_.bounced;
    bounced_.push_back(ended->address);
  }
}

std::string MailSuppression::UnsettledAt(HostNode& host) const {
  for (uint32_t group = 1; group <= parts_.cluster.queue_groups; ++group) {
    command::AcknowledgeSuppressions keys;
    const auto pending = queue::ReadPendingSuppressions(
        node::GroupReader(*host.store().Reader(GroupId(group))), 1, &keys);
    if (!pending.ok() || !pending->empty()) return format("group {} has pending rows", group);
  }
  auto& node = static_cast<MailNode&>(host.inside());
  const auto page = node::ListSuppressions(node.tables().reader(), {.stream = ""}, "", SIZE_MAX,
                                           node.clock().Now());
  if (!page.ok()) return std::string(Message(page.status()));
  std::set<std::string> active;
  for (const node::Suppression& row : page->rows) {
    if (std::count(bounced_.begin(), bounced_.end(), row.address) == 0) {
      return format("{} has a row without a bounce", row.address);
    }
    if (removed_.contains(row.address)) return format("the removal of {} is undone", row.address);
    active.insert(row.address);
  }
  for (const std::string& address : bounced_) {
    if (active.contains(address) || removal_proposed_.contains(address)) continue;
    return format("{} has bounced, and has no row", address);
  }
  return "";
}

std::string MailSuppression::Unsettled() const {
  for (const auto& host : parts_.nodes) {
    if (!host->running() || host->lost() || host->retired()) continue;
    const std::string problem = UnsettledAt(*host);
    if (!problem.empty()) return format("\n  node {}: {}", host->id().value(), problem);
  }
  return "";
}

}  // namespace holdfast::raft_test
