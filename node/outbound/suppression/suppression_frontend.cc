#include "node/outbound/suppression/suppression_frontend.h"

#include <algorithm>

#include "base/log.h"
#include "node/config/stream_settings.h"
#include "node/outbound/suppression/recipient_tokens.h"
#include "node/replication/control/policy.h"
#include "node/replication/records/record_store.h"
#include "node/replication/tables/table_store.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kKeyCreationTimeout = absl::Seconds(3);
constexpr absl::Duration kKeyCreationInterval = absl::Seconds(5);

}  // namespace

SuppressionFrontend::SuppressionFrontend(const Parts& parts)
    : parts_(parts),
      keys_(parts.records, parts.secrets),
      suppressions_({parts.tables, keys_, parts.clock, parts.may_stamp, parts.may_grow}) {
  parts.duties.Add({.name = "first_token_key",
                    .context = parts.background,
                    .leader_of = kControlGroup,
                    .pass = [this](const DutyPass& pass) {
                      if (!LacksKey()) return;
                      pass.RunAgainIn(kKeyCreationInterval);
                      EnsureKey();
                    }});
}

absl::Status SuppressionFrontend::AddKey(const ChangeNote& note, absl::Time deadline) {
  return parts_.record_store.Change({TokenKeys::NewKey(parts_.clock.Now())}, note, deadline);
}

bool SuppressionFrontend::LacksKey() const {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  if (policy->settings().streams == nullptr) return false;
  const auto& streams = policy->settings().streams->by_name;
  return std::any_of(streams.begin(), streams.end(),
                     [](const auto& stream) { return NeedsTokens(stream.second); }) &&
         !keys_.any();
}

void SuppressionFrontend::EnsureKey() {
  if (!LacksKey() || is_creating_.exchange(true)) return;
  const absl::Status added =
      AddKey({"holdfastd", "suppression rotate-key", "a stream needs tokens", "the first key"},
             parts_.clock.Now() + kKeyCreationTimeout);
  is_creating_ = false;
  if (!added.ok()) Log(LogLevel::kWarn, "token_key_missing", {{"reason", Message(added)}});
}

}  // namespace holdfast::node
