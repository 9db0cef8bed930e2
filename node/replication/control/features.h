// node/replication/control/features.h
// What the newest feature level adds to the minimum (feature_level.h).
// A queue group has its own state version (queue/state), which follows the cluster's level.
#pragma once

#include <cstdint>

namespace holdfast::node {

enum class Feature : uint32_t {
  kSealedWebhookUrls = 8,
  kLinkedMessages = 8,  // Envelope.has_unsubscribe_link, and Feedback.from_domain.
  kKeptSenders = 8,     // Envelope.keeps_sender.
  kUrlSafeSrs = 8,      // SRS hashes are written in base64url.
};

constexpr uint32_t LevelOf(Feature feature) { return static_cast<uint32_t>(feature); }

}  // namespace holdfast::node
