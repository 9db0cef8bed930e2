#include "base/redaction.h"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/str_replace.h>

#include <algorithm>

#include "base/status.h"

namespace holdfast {
namespace {

struct LoginWording {
  std::string_view before_host;
  std::string_view before_user;  // Follows "HOST:PORT".
  std::string_view after_user;
};
constexpr LoginWording kReleasedLoginWordings[] = {
    {"", " rejected SMTP AUTH for ", " ("},
    {"", " rejected the OAuth token of ", " ("},
    {"cannot authenticate at ", " as ", ": "},
    // Of 0.2.0.
    {"", " refuses the login of ", " ("},
    {"", " refuses the token of ", " ("},
    {"no login at ", " as ", ": "},
};
// A text may quote several reasons. One that a client has made up must not take quadratic time.
constexpr int kMaskedLoginsMax = 64;

// A part of `text`; empty if there is none.
std::string_view FindLoginUser(std::string_view text) {
  for (size_t colon = 0; (colon = text.find(':', colon + 1)) != std::string_view::npos;) {
    size_t end = colon + 1;
    while (end < text.size() && absl::ascii_isdigit(text[end])) ++end;
    if (end == colon + 1 || !text.substr(end).starts_with(' ')) continue;
    for (const LoginWording& wording : kReleasedLoginWordings) {
      if (!text.substr(end).starts_with(wording.before_user) ||
          !text.substr(0, text.rfind(' ', colon) + 1).ends_with(wording.before_host))
        continue;
      const std::string_view rest = text.substr(end + wording.before_user.size());
      return rest.substr(0, rest.find(wording.after_user));
    }
  }
  return {};
}

bool IsBase64Character(char c) { return absl::ascii_isalnum(c) || c == '+' || c == '/'; }

}  // namespace

std::string WithoutCredential(std::string_view text, std::string_view credential) {
  if (credential.size() < kRedactedBytesMin) return std::string(text);
  std::string kept;
  std::string decoded;
  while (!text.empty()) {
    const auto size =
        static_cast<size_t>(std::ranges::find_if_not(text, IsBase64Character) - text.begin());
    const std::string_view word = text.substr(0, std::max<size_t>(size, 1));
    const bool encodes = size > credential.size() && absl::Base64Unescape(ToAbsl(word), &decoded) &&
                         decoded.contains(credential);
    kept += encodes ? kRedacted : word;
    text.remove_prefix(word.size());
  }
  return absl::StrReplaceAll(kept, {{ToAbsl(credential), ToAbsl(kRedacted)}});
}

bool NamesLoginUser(std::string_view text) { return !FindLoginUser(text).empty(); }

std::string WithoutLoginUser(std::string_view text) {
  std::string masked;
  std::string rest;
  for (int i = 0; i < kMaskedLoginsMax; ++i) {
    const std::string_view user = FindLoginUser(text);
    if (user.empty()) break;
    const auto at = static_cast<size_t>(user.data() - text.data());
    masked.append(text.substr(0, at)).append(kRedacted);
    // The provider's reply follows, and may quote the name.
    rest = WithoutCredential(text.substr(at + user.size()), user);
    text = rest;
  }
  masked += text;
  return masked;
}

}  // namespace holdfast
