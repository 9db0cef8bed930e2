// node/config/stream_settings.h
// The policy's `streams`: named kinds of outgoing mail, each with its own priority and limits.
// proto/config.proto describes each field. The stream "bulk" always exists.
// Threads: values.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "node/config/settings.h"

namespace holdfast::node {

inline constexpr std::string_view kBulkStream = "bulk";
// The transactional stream of HTTP messages that are in no other. It has
// no settings, and a policy cannot use its name.
inline constexpr std::string_view kApiStream = "*api";

// Plain text.
struct UnsubscribeTexts {
  std::string sender;  // Empty: the one in the link.
  std::string language = "en";
  std::string title = "Unsubscribe";
  std::string text = "Press the button to stop receiving these messages.";
  std::string done_title = "You are unsubscribed";
  std::string done_text = "You will no longer receive these messages.";
};

struct StreamSettings {
  std::string name;
  bool bulk = false;      // The kind is BULK, not TRANSACTIONAL.
  bool built_in = false;  // The policy does not mention it.
  // Who may select it, including `default_for`. Empty: everybody who may relay.
  std::set<std::string, std::less<>> users;
  std::set<std::string, std::less<>> default_for;
  std::optional<RateLimit> message_rate;  // Over the whole cluster.
  std::optional<absl::Duration> expiry;   // Absent: that of the destination.
  uint64_t queued_recipients_max = 0;     // 0: no limit.
  std::string pool;                       // Empty: none.
  std::string return_domain;              // Lower case A-labels; empty: none.
  std::string unsubscribe_url;            // Without a final slash; empty: none.
  UnsubscribeTexts unsubscribe_page = {};
  bool allow_tracking = false;  // Only with `unsubscribe_url`.
};

struct Streams {
  std::map<std::string, StreamSettings, std::less<>> by_name;  // Includes the built-in one.
};

// nullptr: there is no such stream, or `name` is empty. The result lives as long as `policy`.
inline const StreamSettings* FindStream(const PolicySettings& policy, std::string_view name) {
  if (name.empty() || policy.streams == nullptr) return nullptr;
  const auto found = policy.streams->by_name.find(name);
  return found == policy.streams->by_name.end() ? nullptr : &found->second;
}

}  // namespace holdfast::node
