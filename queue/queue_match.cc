#include "queue/queue_match.h"

#include <algorithm>
#include <string_view>

namespace holdfast::queue {
namespace {

char Lower(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c; }

bool EqualsIgnoringCase(std::string_view a, std::string_view b) {
  return std::equal(a.begin(), a.end(), b.begin(), b.end(),
                    [](char x, char y) { return Lower(x) == Lower(y); });
}

bool EndsWithIgnoringCase(std::string_view text, std::string_view end) {
  return text.size() >= end.size() &&
         EqualsIgnoringCase(text.substr(text.size() - end.size()), end);
}

// "user@example.com", "@example.com", or "<>" for none.
bool AddressMatches(std::string_view pattern, std::string_view address) {
  if (pattern.empty()) return true;
  if (pattern == "<>") return address.empty();
  if (pattern.front() == '@') return EndsWithIgnoringCase(address, pattern);
  return EqualsIgnoringCase(pattern, address);
}

bool DestinationMatches(std::string_view pattern, std::string_view destination) {
  if (pattern.empty()) return true;
  if (pattern.front() == '@')
    return EqualsIgnoringCase(pattern.substr(1), destination.substr(destination.rfind('@') + 1));
  if (pattern.front() == '.') return EndsWithIgnoringCase(destination, pattern);
  return EqualsIgnoringCase(pattern, destination);
}

}  // namespace

MessageState StateOfUnit(const MessageView& view, const UnitView& unit) {
  return unit.row.held() && view.state != MessageState::kInDoubt ? MessageState::kHeld : view.state;
}

std::vector<uint32_t> MatchingRecipients(const MessageView& view, const UnitView& unit,
                                         const QueueFilter& filter) {
  std::vector<uint32_t> found;
  if (filter.state != MessageState::kAny && filter.state != StateOfUnit(view, unit)) return found;
  if (!DestinationMatches(filter.destination, unit.row.destination())) return found;
  for (const rows::RecipientRow& one : unit.row.recipients()) {
    if (one.end() != rows::RecipientRow::OPEN) continue;
    const auto& to = view.row.envelope().recipients(static_cast<int>(one.recipient()));
    if (AddressMatches(filter.recipient, to.address())) found.push_back(one.recipient());
  }
  return found;
}

bool MatchesFilter(const MessageView& view, const QueueFilter& filter, absl::Time now) {
  const command::Envelope& envelope = view.row.envelope();
  if (!AddressMatches(filter.sender, envelope.sender())) return false;
  if (!filter.user.empty() && !EqualsIgnoringCase(filter.user, envelope.auth_user())) return false;
  if (filter.is_client && !filter.is_client(envelope.client())) return false;
  // A wrong clock may have stamped it in the future: then its age is zero.
  const absl::Duration age = now - absl::FromUnixMicros(view.row.accepted_us());
  if (std::max(age, absl::ZeroDuration()) < filter.age_min) return false;
  return std::ranges::any_of(view.units, [&](const UnitView& unit) {
    return !MatchingRecipients(view, unit, filter).empty();
  });
}

}  // namespace holdfast::queue
