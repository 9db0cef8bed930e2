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
// The terms under which the event's message is indexed.
std::vector<Term> TermsOf(const admin::MailEvent& event);
bool FitsTerm(const Term& term, const std::vector<admin::MailEvent>& events);

// The words of a reply that look like the remote's id for the message: at most three, each with a
// digit.
std::vector<std::string> RemoteIds(std::string_view answer);

}  // namespace holdfast::node
