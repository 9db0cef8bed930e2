#include "node/outbound/delivery/reply_rules.h"

#include <algorithm>
#include <array>
#include <string>

#include "base/text.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/reply.h"
#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {
namespace {

// The subject of an enhanced code (RFC 3463 3.3).
constexpr int kMailboxStatus = 2;

// The reply's codes and text, without the enhanced code that each line repeats.
std::string TextOf(const smtp::Answer& answer) {
  std::string text = std::to_string(answer.code);
  bool first = true;
  for (std::string_view line : answer.lines) {
    size_t code_bytes = 0;
    const bool has_code = smtp::ParseEnhancedCode(line, &code_bytes).has_value();
    if (has_code && !first) line.remove_prefix(code_bytes);
    text += ' ';
    text += line;
    first = false;
  }
  return smtp::ToLowerAscii(text);
}

// RFC 4954 section 6: the server requires authentication, or a stronger mechanism.
bool WantsLogin(const smtp::Answer& answer) {
  constexpr std::array kCodes = {530, 534, 535, 538};
  return answer.from_remote && std::find(kCodes.begin(), kCodes.end(), answer.code) != kCodes.end();
}

}  // namespace

std::optional<absl::Duration> WaitByRule(const std::vector<ReplyRule>& rules, bool by_route,
                                         std::string_view host, const smtp::Answer& answer) {
  if (!answer.from_remote || answer.code < 400) return std::nullopt;
  // An address as host is written in brackets.
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  const std::string text = TextOf(answer);
  const auto fits = [&](const ReplyRule& rule) {
    return smtp::MatchesHost(host, rule.next_hop) && smtp::ContainsPattern(text, rule.match);
  };
  const auto own = std::find_if(rules.begin(), rules.end(), fits);
  absl::Duration wait;
  if (own != rules.end()) {
    wait = own->wait;
  } else if (by_route) {
    const smtp::ReplyFacts reply{
        .code = answer.code, .enhanced = answer.enhanced, .text = text, .smarthost = host};
    wait = absl::Minutes(smtp::LookUpReply(reply).wait_minutes);
  }
  return wait > absl::ZeroDuration() ? std::optional(wait) : std::nullopt;
}

absl::Duration ApplyReplyRules(const std::vector<ReplyRule>& rules, bool by_route,
                               smtp::TransactionResult* result) {
  absl::Duration longest;
  for (smtp::RecipientOutcome& one : result->recipients) {
    const bool refused = one.outcome == smtp::OutcomeClass::kTemporary ||
                         one.outcome == smtp::OutcomeClass::kPermanent;
    if (!refused) continue;
    // The route lacks credentials, so all mail fails. Retry periodically, not for each message.
    if (by_route && WantsLogin(one.answer)) one.about = smtp::About::kPace;
    const auto wait = WaitByRule(rules, by_route, result->remote.host, one.answer);
    // X.2.X would make a DSN blame the recipient's mailbox for a quota of ours.
    if (one.about == smtp::About::kPace && one.answer.enhanced.subject == kMailboxStatus) {
      one.answer.enhanced = {4, 7, 0};
    }
    if (!wait) continue;
    one.outcome = smtp::OutcomeClass::kTemporary;
    one.answer.MakeTemporary();
    // The provider's other hosts would say the same.
    one.elsewhere = false;
    longest = std::max(longest, *wait);
  }
  return longest;
}

}  // namespace holdfast::node
