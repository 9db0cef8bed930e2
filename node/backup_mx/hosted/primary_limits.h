// node/backup_mx/hosted/primary_limits.h
// What a primary is known to refuse whatever the mailbox. Holdfast refuses such mail in the SMTP
// session, so that the sender's own server reports it.
// Threads: values and pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "smtp/protocol/reply.h"

namespace holdfast::node {

struct DomainProfile;

struct PrimaryLimits {
  uint64_t message_bytes_max = 0;  // 0: no limit.
  bool smtputf8 = true;

  // `utf8_address`: the local part of the sender or the recipient is not ASCII.
  std::optional<smtp::Reply> Refusal(uint64_t bytes, bool utf8_address) const;
  // A sentence for operators, if there is any limit.
  std::string Text() const;

  bool operator==(const PrimaryLimits&) const = default;
};

// The profile's settings outrank what was learned.
PrimaryLimits EffectiveLimits(const DomainProfile& profile, const PrimaryLimits& learned);

}  // namespace holdfast::node
