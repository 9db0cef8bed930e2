// node/admin/core/deferral.h
// The temporary failure that deferred a recipient, from an event or from the queue's rows. Both
// are replicated, so every node finds the same.
// Threads: pure functions; a reader belongs to one thread.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "queue/state/events.h"
#include "queue/state/tables.h"

namespace holdfast::node {

struct Deferral {
  enum class Kind {
    kReply,        // The remote host replied with a 4yz.
    kUnreachable,  // No connection could be made.
    kNoReply,      // Any other failure without a reply: TLS, a timeout.
    kDns,          // A lookup of the next hop has failed. The numbers are stored.
  };
  std::string text;         // "421 4.7.0 ...", "Connection refused". Empty: there was no deferral.
  std::string remote = {};  // "mx1.example.net [192.0.2.1]:25"; may be empty.
  Kind kind = Kind::kReply;
  absl::Time at = absl::InfinitePast();
};

// "550 5.1.1 No such user", cut to 400 bytes of text.
std::string ReplyLine(uint32_t code, std::string_view text);

Deferral DeferralOf(const queue::Reply& reply, absl::Time at);

// Finds a deferral among the first few units that are queued for the destination.
Deferral QueuedDeferral(const queue::TablesReader& reader, std::string_view destination);

}  // namespace holdfast::node
