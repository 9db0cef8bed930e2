#include "smtp/dns/dmarc_record.h"

#include <algorithm>
#include <map>

#include "base/text.h"

namespace holdfast::smtp {
namespace {

constexpr std::string_view kBlanks = " \t";

std::string Clean(std::string_view text) {
  const size_t begin = std::min(text.find_first_not_of(kBlanks), text.size());
  text.remove_prefix(begin);
  text = text.substr(0, text.find_last_not_of(kBlanks) + 1);
  std::string lower(text);
  for (char& c : lower) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c + 'a' - 'A');
  }
  return lower;
}

bool IsPolicy(std::string_view text) {
  return text == "none" || text == "quarantine" || text == "reject";
}

}  // namespace

bool IsDmarcRecord(std::string_view text) {
  // The version's case counts (RFC 7489 6.3), and nothing may precede it, not even a blank (6.4).
  if (text.find_first_not_of(kBlanks) != 0) return false;
  const size_t equals = text.find('=');
  if (equals == std::string_view::npos || Clean(text.substr(0, equals)) != "v") return false;
  std::string_view value = text.substr(equals + 1);
  value = value.substr(0, value.find(';'));
  value.remove_prefix(std::min(value.find_first_not_of(kBlanks), value.size()));
  return value.substr(0, value.find_last_not_of(kBlanks) + 1) == "DMARC1";
}

absl::StatusOr<DmarcRecord> ParseDmarcRecord(std::string_view text) {
  if (!IsDmarcRecord(text)) return absl::InvalidArgumentError("it does not begin with v=DMARC1");
  std::map<std::string, std::string> tags;
  while (!text.empty()) {
    const std::string_view tag = text.substr(0, text.find(';'));
    const size_t equals = tag.find('=');
    if (equals != std::string_view::npos) {
      tags.emplace(Clean(tag.substr(0, equals)), Clean(tag.substr(equals + 1)));
    }
    text.remove_prefix(std::min(tag.size() + 1, text.size()));
  }
  DmarcRecord record;
  record.has_reports = tags["rua"].starts_with("mailto:");
  record.policy = tags["p"];
  record.subdomain_policy = tags.contains("sp") ? tags["sp"] : record.policy;
  record.nonexistent_policy = tags.contains("np") ? tags["np"] : record.subdomain_policy;
  for (const char* const tag : {"p", "sp", "np"}) {
    if (!tags.contains(tag) || IsPolicy(tags[tag])) continue;
    // RFC 7489 6.6.3: an invalid policy with a report address is treated as p=none.
    if (!record.has_reports) {
      return MakeStatus(absl::StatusCode::kInvalidArgument,
                        "`{}={}` is invalid: expected none, quarantine or reject", tag, tags[tag]);
    }
    record.policy = record.subdomain_policy = record.nonexistent_policy = "none";
  }
  record.strict_dkim = tags["adkim"] == "s";
  record.strict_spf = tags["aspf"] == "s";
  record.testing = tags["t"] == "y";
  if (tags["psd"] == "y" || tags["psd"] == "n") record.public_suffix = tags["psd"] == "y";
  return record;
}

}  // namespace holdfast::smtp
