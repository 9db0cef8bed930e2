// node/config/primary.h
// The primary of a hosted domain: the server that has its mailboxes.
// Threads: values and pure functions.
#pragma once

#include <absl/status/statusor.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "node/config/settings.h"

namespace holdfast::node {

struct PrimaryAddress {
  NextHopKind kind = NextHopKind::kHost;  // kHost, or kMxOf if not `lmtp`.
  std::string host;                       // As in RouteSettings.
  uint16_t port = 25;
  bool lmtp = false;
  std::string second = {};  // The canonical form of its fallback; empty: there is none.

  // The canonical form, which Parse() accepts: equal primaries have equal texts.
  std::string ToString() const;

  // Accepts "[mail.example]", "[192.0.2.1]:2525", "192.0.2.1", "example.net" for its MX hosts, and
  // "lmtp:[store.example]:24". As in a Postfix transport map, "smtp:" or "relay:" may precede the
  // others, and a second host may follow a comma.
  // Errors: kInvalidArgument, with a message for the operator.
  static absl::StatusOr<PrimaryAddress> Parse(std::string_view text);
};

}  // namespace holdfast::node
