// node/runtime/actions/announcements.h
// Decides which beginnings and ends of automatic actions are announced when, and writes the events
// and the mail. Their ids follow from the stored state, so proposing them again has no effect.
// Threads: pure functions.
// Limits:  the constants below. Further actions are announced when there is room.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "node/runtime/actions/automatic_actions.h"
#include "proto/command.pb.h"
#include "proto/record.pb.h"

namespace holdfast::node {

inline constexpr size_t kAnnouncedBytesMax = 200 << 10;
inline constexpr int kAnnouncedPerStepMax = 20;
inline constexpr int kAnnouncedPerMailMax = 50;
// A mail collects the changes of this time. The interval between mails doubles from there.
inline constexpr absl::Duration kAnnouncementDelay = absl::Minutes(1);
inline constexpr absl::Duration kAnnouncementIntervalMax = absl::Hours(1);

// The state that follows once the events and the pending mail of `state` are committed.
record::Announcements NextAnnouncements(record::Announcements state,
                                        const std::vector<AutomaticAction>& in_force,
                                        absl::Time now);

command::Command AnnouncementEvent(const AutomaticAction& action);

struct AnnouncementMail {
  command::Command command;
  std::string content;
};
// nullopt: no mail is pending, or the policy has no postmaster.
std::optional<AnnouncementMail> WriteAnnouncementMail(const record::Announcements& state,
                                                      const PolicySnapshot& policy,
                                                      const std::string& hostname);

}  // namespace holdfast::node
