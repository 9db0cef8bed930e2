#include "node/backup_mx/outage/primary_outage.h"

#include "base/text.h"
#include "node/backup_mx/outage/outage_notice.h"

namespace holdfast::node {

std::string PrimaryOutage::Text() const {
  const std::string mail = messages == 0 ? "no mail waits"
                           : messages == 1
                               ? "1 message waits, and leaves when it returns"
                               : format("{} messages wait, and leave when it returns", messages);
  return format("the primary {} is {}{}; {}", primary, is_down ? "down" : "unreachable",
                since ? " since " + OutageTimeText(*since) : "", mail);
}

std::string PrimaryOutage::TextWithReason() const {
  return reason.empty() ? Text() : format("{} ({})", Text(), reason);
}

}  // namespace holdfast::node
