#include "ops/cli/postfix/postfix_tls.h"

#include <algorithm>
#include <map>

#include "base/ascii.h"
#include "base/text.h"
#include "node/config/network_address.h"
#include "ops/cli/postfix/postfix_text.h"

namespace holdfast::cli {
namespace {

std::vector<std::string> SplitAtColons(std::string text) {
  std::replace(text.begin(), text.end(), ':', ' ');
  return SplitPostfixList(LowerAscii(text));
}

// TLS_VERIFY checks the name of the host that is connected to. With an MX lookup that name comes
// from DNS, where it can be forged, so it stands for Postfix's `hostname` only.
bool MatchesHostName(const std::string& match, const PostfixHop& hop) {
  const std::vector<std::string> names = SplitAtColons(match);
  const std::string host = LowerAscii(hop.host);
  return std::any_of(names.begin(), names.end(), [&](const std::string& name) {
    return name == "hostname" || (hop.is_host && (name == "nexthop" || name == host ||
                                                  (name.starts_with('.') && host.ends_with(name))));
  });
}

void ReadDane(const PostfixHop& hop, const PostfixSettings& settings, PostfixTls* tls) {
  // Without DNSSEC, and for an IP address, `dane` is `may`.
  if (!settings.Lists("smtp_dns_support_level", "dnssec") || node::ParseIpAddress(hop.host)) return;
  tls->needs_dane = hop.host.empty();
  if (tls->needs_dane) return;
  tls->policy = "TLS_VERIFY";
  tls->changes.push_back(
      format("DANE is not used for the next hop {}: it now needs a certificate "
             "from a trusted authority, or mail waits",
             hop.host));
}

}  // namespace

bool AllowsTls1(std::string_view protocols, int minor) {
  bool has_list = false;
  bool is_listed = false;
  for (const std::string& word : SplitAtColons(std::string(protocols))) {
    const std::string sign = word.substr(0, word.find_first_not_of("!<>="));
    int version = -1;  // SSL.
    for (int i = 0; i <= 3; ++i) {
      if (word.ends_with(i == 0 ? "tlsv1" : format("tlsv1.{}", i)) ||
          word.ends_with(format("30{}", i + 1)))
        version = i;
    }
    if ((sign == "!" && minor == version) || (sign == ">=" && minor < version) ||
        (sign == "<=" && version >= 0 && minor > version))
      return false;
    has_list |= sign.empty();
    is_listed |= sign.empty() && minor == version;
  }
  return is_listed || !has_list;
}

bool RequiresTls13(std::string_view protocols) {
  return !AllowsTls1(protocols, 2) && AllowsTls1(protocols, 3);
}

PostfixTls ReadPostfixTls(std::string_view text, const PostfixHop& hop,
                          const PostfixSettings& settings) {
  PostfixTls tls;
  const std::vector<std::string> words = SplitPostfixList(text);
  // Without a level Postfix uses no TLS. Opportunistic TLS is a safe replacement.
  if (words.empty()) return tls;
  const std::string level = LowerAscii(words.front());
  std::map<std::string, std::string> attributes;
  for (size_t i = 1; i < words.size(); ++i) {
    const std::string_view word = WithoutBraces(words[i]);
    const size_t equals = std::min(word.find('='), word.size());
    const std::string name = LowerAscii(Trimmed(word.substr(0, equals)));
    std::string& value = attributes[name];
    value +=
        format("{}{}", value.empty() ? "" : ":", word.substr(std::min(equals + 1, word.size())));
    if (name != "match" && name != "protocols" && name != "tafile") {
      tls.changes.push_back(format("a route has no counterpart of `{}`", word));
    }
  }
  const auto attribute = [&](const std::string& name, const std::string& setting) {
    return attributes.contains(name) ? attributes[name] : settings.Value(setting);
  };
  if (level == "none") {
    tls.policy = "TLS_NONE";
  } else if (level == "dane") {
    ReadDane(hop, settings, &tls);
  } else if (level == "encrypt") {
    tls.policy = "TLS_ENCRYPT";
  } else if (level == "verify" || level == "secure") {
    tls.policy = "TLS_VERIFY";
    const std::string match = attribute("match", format("smtp_tls_{}_cert_match", level));
    if (!MatchesHostName(match, hop)) tls.unmet = format("match a certificate against `{}`", match);
    if (!attribute("tafile", "smtp_tls_trust_anchor_file").empty()) {
      tls.unmet = "have its own trust anchor";
    }
  } else if (level != "may") {
    tls.policy = "TLS_VERIFY";
    tls.unmet = format("enforce the level `{}`", level);
  }
  const bool is_mandatory = tls.policy == "TLS_ENCRYPT" || tls.policy == "TLS_VERIFY";
  if (is_mandatory && RequiresTls13(attribute("protocols", "smtp_tls_mandatory_protocols"))) {
    tls.unmet = "require TLS 1.3";
  }
  return tls;
}

PostfixEntry GeneralPostfixTls(const PostfixSettings& settings) {
  const auto level = [&](std::string_view name, std::string value) {
    PostfixEntry entry = settings.At(name);
    entry.value = std::move(value);
    return entry;
  };
  const std::string given = settings.Value("smtp_tls_security_level");
  if (given.empty() && settings.IsOn("smtp_enforce_tls")) {
    const bool any_name = settings.Lists("smtp_tls_enforce_peername", "no");
    return level("smtp_enforce_tls", any_name ? "encrypt" : "verify");
  }
  if (given.empty() && settings.IsOn("smtp_use_tls")) return level("smtp_use_tls", "may");
  return level("smtp_tls_security_level", given);
}

}  // namespace holdfast::cli
