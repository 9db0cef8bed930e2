#include "node/backup_mx/hosted/primary_limits.h"

#include "base/text.h"
#include "node/config/domain_profiles.h"

namespace holdfast::node {

std::optional<smtp::Reply> PrimaryLimits::Refusal(uint64_t bytes, bool utf8_address) const {
  if (message_bytes_max != 0 && bytes > message_bytes_max) {
    return smtp::Reply(
        552, {5, 3, 4}, smtp::RefusalReason::kTooLarge,
        format("Message size exceeds the recipient's limit of {}", message_bytes_max));
  }
  if (smtputf8 || !utf8_address) return std::nullopt;
  return smtp::Reply(553, {5, 6, 7}, smtp::RefusalReason::kNotAllowed,
                     "The recipient's mail server accepts only ASCII addresses");
}

std::string PrimaryLimits::Text() const {
  std::string text = "Refused in the SMTP session: ";
  if (message_bytes_max != 0) {
    text += format("messages over {} bytes ({:.1f} MiB){}", message_bytes_max,
                   static_cast<double>(message_bytes_max) / (1 << 20), smtputf8 ? "." : ", and ");
  }
  if (!smtputf8) text += "addresses that need SMTPUTF8.";
  return text;
}

PrimaryLimits EffectiveLimits(const DomainProfile& profile, const PrimaryLimits& learned) {
  return {profile.message_bytes_max.value_or(learned.message_bytes_max),
          profile.smtputf8.value_or(learned.smtputf8)};
}

}  // namespace holdfast::node
