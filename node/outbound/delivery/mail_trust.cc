#include "node/outbound/delivery/mail_trust.h"

namespace holdfast::node {

MailTrust MailTrustOf(const command::Envelope& envelope) {
  if (envelope.is_notice()) return MailTrust::kUs;
  switch (envelope.standing()) {
    case command::STANDING_TRUSTED:
    case command::STANDING_USER:
      return MailTrust::kUs;
    case command::STANDING_STRANGER:
      return MailTrust::kNobody;
    default:
      return MailTrust::kUnknown;
  }
}

}  // namespace holdfast::node
