// node/runtime/history/search_terms.h
// The terms by which history finds messages. Queries and message fields are normalized, so that
// letter case, angle brackets, blanks or a port make no difference. The index stores hashes, so
// every match is verified with FitsTerm().
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "proto/history.pb.h"

namespace holdfast::node {

// Raise it when TermsOf() gains a term. Older files are then indexed again.
inline constexpr uint32_t kIndexVersion = 1;

// The numbers are stored on disk.
enum class TermKind : uint8_t {
  kTo = 1,    // An address, or "@domain".
  kFrom = 2,  // MAIL FROM and the first address in From: an address, "@domain" or "<>".
  kUser = 3,
  kClient = 4,  // Its address, and its name in the policy.
  kMessageId = 5,
  kRemoteId = 6,
  // The text is a network in a query, and the client's address in a message. All messages share one
  // index key, so FitsTerm() does the selection.
  kClientNetwork = 7,
  kStream = 8,
  kMailing = 9,  // Its id, and a campaign's name.
  kTag = 10,
  kEventType = 11,  // Other than "accepted".
  kAny = 12,        // Every message has it. Without text.
  kFeedback = 13,   // The message has events that may come after its end. Without text.
};

struct Term {
  TermKind kind = TermKind::kTo;
  std::string text;  // In canonical form.

  // 56 bits; the same in every build.
  uint64_t Hash() const;
  auto operator<=>(const Term&) const = default;
};

// kInvalidArgument describes the expected form.
absl::StatusOr<Term> ReadTerm(TermKind kind, std::string_view text);
// The terms under which the event's message is indexed. An address is also indexed without
// anything that may be its extension.
std::vector<Term> TermsOf(const admin::MailEvent& event);
// Ignores the events of other messages than `queue_id`.
bool FitsTerm(const Term& term, const std::vector<admin::MailEvent>& events,
              std::string_view queue_id = "");

// The canonical form of an address. Also accepts "Jane <jane@big.example>".
std::string AddressText(std::string_view text);
// Removes blanks, enclosing brackets, "mailto:" and a comma or the like at the end.
std::string_view WithoutPastedMarks(std::string_view text);
// MAIL FROM or "<>". Empty for a rejection that may have come before MAIL.
std::string_view SenderOf(const admin::MailEvent& event);

// Of MailEvent.type. An arrival is the first event, and a final one ends a recipient.
bool IsRejection(std::string_view type);
bool IsArrival(std::string_view type);
bool IsFinal(std::string_view type);
bool IsFeedback(const admin::MailEvent& event);

// The words of a reply that look like the remote's id for the message: at most three, each with a
// digit.
std::vector<std::string> RemoteIds(std::string_view answer);

}  // namespace holdfast::node
