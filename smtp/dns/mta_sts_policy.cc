#include "smtp/dns/mta_sts_policy.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <optional>
#include <set>

#include "base/text.h"
#include "smtp/dns/host_security.h"
#include "smtp/protocol/dns_records.h"
#include "smtp/protocol/reply.h"

namespace holdfast::smtp {
namespace {

constexpr std::string_view kPolicyBlanks = " \t\r";
constexpr size_t kIdBytesMax = 32;
constexpr size_t kShownMxBytesMax = 100;

std::string_view Trimmed(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(kPolicyBlanks), text.size()));
  return text.substr(0, text.find_last_not_of(kPolicyBlanks) + 1);
}

// Consumes the text up to and including `end`.
std::string_view TakeUntil(char end, std::string_view* text) {
  const std::string_view taken = text->substr(0, text->find(end));
  text->remove_prefix(std::min(taken.size() + 1, text->size()));
  return taken;
}

std::optional<MtaStsPolicy::Mode> ModeOf(std::string_view text) {
  if (text == "enforce") return MtaStsPolicy::kEnforce;
  if (text == "testing") return MtaStsPolicy::kTesting;
  if (text == "none") return MtaStsPolicy::kNone;
  return std::nullopt;
}

bool IsId(std::string_view text) {
  const auto fits = [](char c) {
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
  };
  return !text.empty() && text.size() <= kIdBytesMax && std::all_of(text.begin(), text.end(), fits);
}

// Larger values are capped at the maximum.
std::optional<absl::Duration> AgeOf(std::string_view text) {
  uint64_t seconds = 0;
  const auto [rest, error] = std::from_chars(text.data(), text.data() + text.size(), seconds);
  if (rest != text.data() + text.size() || text.empty()) return std::nullopt;
  const auto longest = static_cast<uint64_t>(absl::ToInt64Seconds(kMtaStsAgeMax));
  if (error == std::errc::result_out_of_range || seconds > longest) return kMtaStsAgeMax;
  return error == std::errc() ? std::optional(absl::Seconds(seconds)) : std::nullopt;
}

absl::Status TakeField(std::string_view key, std::string_view value, MtaStsPolicy* policy) {
  if (key == "version" && value != "STSv1") {
    return MakeStatus(absl::StatusCode::kInvalidArgument, "its version is `{}`", value);
  }
  if (key == "mode") {
    const std::optional<MtaStsPolicy::Mode> mode = ModeOf(value);
    if (!mode) return MakeStatus(absl::StatusCode::kInvalidArgument, "its mode is `{}`", value);
    policy->mode = *mode;
  }
  if (key == "max_age") {
    const std::optional<absl::Duration> age = AgeOf(value);
    if (!age) return MakeStatus(absl::StatusCode::kInvalidArgument, "its max_age is `{}`", value);
    policy->max_age = *age;
  }
  return absl::OkStatus();
}

}  // namespace

bool MtaStsPolicy::Lists(std::string_view host) const {
  const std::string name = NormalName(host);
  const size_t dot = name.find('.');
  const std::string below = dot == std::string::npos ? "" : "*" + name.substr(dot);
  return std::any_of(mx.begin(), mx.end(),
                     [&](const std::string& one) { return one == name || one == below; });
}

bool IsMtaStsRecord(std::string_view text) {
  return Trimmed(text.substr(0, text.find(';'))) == "v=STSv1";
}

std::string MtaStsId(const std::vector<std::string>& records) {
  // Two records contradict each other: RFC 8461 3.1.
  if (std::count_if(records.begin(), records.end(), IsMtaStsRecord) != 1) return "";
  std::string_view text = *std::find_if(records.begin(), records.end(), IsMtaStsRecord);
  while (!text.empty()) {
    std::string_view field = TakeUntil(';', &text);
    const std::string_view key = Trimmed(TakeUntil('=', &field));
    if (key != "id") continue;
    const std::string_view id = Trimmed(field);
    return IsId(id) ? std::string(id) : "";
  }
  return "";
}

std::string MtaStsUrl(std::string_view domain) {
  return format("https://mta-sts.{}/.well-known/mta-sts.txt", domain);
}

absl::StatusOr<MtaStsPolicy> ParseMtaStsPolicy(std::string_view text) {
  MtaStsPolicy policy;
  std::set<std::string_view> seen;
  while (!text.empty()) {
    std::string_view value = TakeUntil('\n', &text);
    if (!value.contains(':')) continue;
    const std::string_view key = Trimmed(TakeUntil(':', &value));
    value = Trimmed(value);
    if (key == "mx") {
      if (policy.mx.size() == kMtaStsHostsMax) {
        return MakeStatus(absl::StatusCode::kInvalidArgument, "it lists more than {} hosts",
                          kMtaStsHostsMax);
      }
      policy.mx.push_back(NormalName(value));
    } else if (seen.insert(key).second) {  // The first of repeated fields applies.
      HOLDFAST_RETURN_IF_ERROR(TakeField(key, value, &policy));
    }
  }
  if (!seen.contains("version")) {
    return absl::InvalidArgumentError("it has no line `version: STSv1`");
  }
  if (!seen.contains("mode")) return absl::InvalidArgumentError("it has no mode");
  if (!seen.contains("max_age")) return absl::InvalidArgumentError("it has no max_age");
  // Mode `none` withdraws a policy, whatever hosts it lists.
  if (policy.mode == MtaStsPolicy::kNone) return policy;
  if (policy.mx.empty()) return absl::InvalidArgumentError("it lists no mx");
  const auto malformed = std::find_if_not(policy.mx.begin(), policy.mx.end(), IsMxPattern);
  if (malformed != policy.mx.end()) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "its mx `{}` is neither a host name nor `*.` followed by a domain",
                      Printable(*malformed, kShownMxBytesMax));
  }
  return policy;
}

}  // namespace holdfast::smtp
