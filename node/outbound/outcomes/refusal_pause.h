// node/outbound/outcomes/refusal_pause.h
// Begins and logs the pause, or the fault record, that refusals have justified.
// Threads: those of PauseStore.
#pragma once

#include "node/outbound/outcomes/pause_store.h"
#include "node/replication/control/policy.h"

namespace holdfast::node {

// A few bad domains can pause a whole next hop, so its other mail is tried soon.
inline constexpr uint32_t kQuickTrialsOfNextHop = 8;
inline constexpr size_t kEvidenceReplyBytesMax = 300;

// `test` names one of the refused messages. The pause ends when its route in `policy` changes.
void BeginRefusalPause(PauseStore& store, const PolicySnapshot& policy, const PausedMail& mail,
                       absl::Duration duration, const std::string& reason, PauseTest test);

}  // namespace holdfast::node
