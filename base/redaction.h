// base/redaction.h
// Removes a provider's credentials from texts. The user name is one of them, because some providers
// take their API token as the user name.
// Threads: pure functions.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace holdfast {

inline constexpr std::string_view kRedacted = "[hidden]";
// A shorter value is no token, and may be a word that decides the meaning of a reply: "relay".
inline constexpr size_t kRedactedBytesMin = 8;

// Replaces `credential`, and each base64 word that encodes it, unless it is too short.
std::string WithoutCredential(std::string_view text, std::string_view credential);

// Releases up to 0.5.0 wrote the user name into the reason of a failed login, and stored that in
// rows, records and the history. Replicated state must stay the same on all nodes, so the name is
// masked where such a text is read. It is found by the wording of those releases, because the
// policy may no longer have it. The text may be truncated, or part of a longer one.
bool NamesLoginUser(std::string_view text);
std::string WithoutLoginUser(std::string_view text);

}  // namespace holdfast
