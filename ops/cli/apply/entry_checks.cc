#include "ops/cli/apply/entry_checks.h"

#include <absl/strings/escaping.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <functional>
#include <set>

#include "base/ascii.h"
#include "base/characters.h"
#include "base/text.h"
#include "base/utf8.h"
#include "node/config/config_values.h"
#include "node/config/network_address.h"
#include "node/config/written_names.h"
#include "raft/transport/peer_address.h"

namespace holdfast::cli {
namespace {

using Entry = google::protobuf::Message;
// A value in the form that nodes store; nullopt if it is invalid.
using Stored = std::optional<std::string>;

// tests/e2e/guides/change_cluster.py compares them with the node's.
constexpr std::string_view kWebhookEventTypes =
    "accepted, delivered, deferred, bounced, expired, suppressed, removed, held, released, "
    "complained, unsubscribed, unclassified, missing, action_began, action_ended, unreported, "
    "evicted, digest";
constexpr std::string_view kPlainNameRule = "1 to 64 of the characters a-z A-Z 0-9 - _ .";

Stored ValidIf(bool valid, std::string_view text) { return valid ? Stored(text) : std::nullopt; }

bool IsOneLine(std::string_view text, size_t bytes_max) {
  return text.size() <= bytes_max && IsUtf8(text) &&
         std::ranges::none_of(text, absl::ascii_iscntrl);
}

bool IsOneWord(std::string_view text, size_t bytes_max) {
  return !text.empty() && text.size() <= bytes_max &&
         std::ranges::all_of(text, absl::ascii_isgraph);
}

Stored LowerName(std::string_view text, std::string_view punctuation, size_t bytes_max) {
  const std::string name = absl::AsciiStrToLower(ToAbsl(Trimmed(text)));
  const auto fits = [&](char c) {
    return absl::ascii_isalnum(c) || punctuation.find(c) != punctuation.npos;
  };
  return ValidIf(IsOneWord(name, bytes_max) && std::ranges::all_of(name, fits), name);
}

Stored PlainName(std::string_view text) { return ValidIf(node::IsPlainName(text), text); }
Stored StoredUserName(std::string_view text) { return LowerName(text, "-_.+@", 128); }
Stored StoredAccountName(std::string_view text) { return LowerName(text, "-_.+@", 64); }

Stored StoredDomain(std::string_view text) {
  const Stored domain = node::WrittenDomain(text);
  return domain && !domain->starts_with('[') ? domain : std::nullopt;
}

Stored StoredSharedName(std::string_view text) {
  const std::string name = StoredDomain(text).value_or("");
  if (name.find('.') == name.npos || node::ParseIpAddress(name)) return std::nullopt;
  return LowerName(name, "-.", 253);
}

Stored StoredSelector(std::string_view text) {
  if (format(".{}.", text).find("..") != std::string::npos) return std::nullopt;
  return LowerName(text, "-_.", 63);
}

Stored StoredRateLimit(std::string_view text) {
  if (text == "none") return "";
  const auto limit = node::ParseSendLimit(Trimmed(text));
  if (!limit) return std::nullopt;
  return format("{}/{}", limit->count, node::DurationText(limit->per));
}

// The host and port of a URL with that scheme. Empty for any other text, and with credentials.
std::string ServerOfUrl(std::string_view url, std::string_view scheme) {
  const std::string lower = absl::AsciiStrToLower(ToAbsl(url));
  if (!IsOneLine(url, 2048) || url.find(' ') != url.npos || !lower.starts_with(scheme)) return "";
  const std::string rest = lower.substr(scheme.size());
  const std::string server = rest.substr(0, rest.find_first_of("/?#"));
  const size_t colon = std::min(server.find(':', server.rfind(']') + 1), server.size());
  const bool has_valid_port =
      node::SocketAddress::Parse("127.0.0.1" + server.substr(colon), 80).has_value();
  return colon > 0 && has_valid_port && server.find('@') == server.npos ? server : "";
}

bool IsWebhookUrl(std::string_view url, bool allow_http) {
  const std::string plain = ServerOfUrl(url, "http://");
  if (plain.empty()) return !ServerOfUrl(url, "https://").empty();
  const auto address = node::SocketAddress::Parse(plain, 80);
  return allow_http || (plain + ":").starts_with("localhost:") ||
         (address && address->IsLoopback());
}

class EntryChecks {
 public:
  explicit EntryChecks(const ClusterFile& file) : file_(file) {}

  std::vector<node::ConfigProblem> CheckAll(config::ClusterFile& content) {
    for (auto& entry : *content.mutable_secrets()) Check(entry);
    for (auto& entry : *content.mutable_users()) Check(entry);
    for (auto& entry : *content.mutable_dkim()) Check(entry);
    if (content.has_acme()) Check(*content.mutable_acme());
    for (auto& entry : *content.mutable_webhooks()) Check(entry);
    for (auto& entry : *content.mutable_administrators()) Check(entry);
    for (auto& entry : *content.mutable_members()) {
      Expect(!entry.hostname().empty(), entry, "hostname", "a host name");
      Text(entry, "hostname", "a host name", node::WrittenDomain);
      Text(entry, "renamed_from", "a host name", node::WrittenDomain);
      Text(entry, "peer_address", "HOST or HOST:PORT", [](const std::string& text) {
        const auto address = raft::ReadHostAndPort(text, /*default_port=*/1);
        return ValidIf(address && address->port != 0, absl::AsciiStrToLower(text));
      });
      Text(entry, "source_addresses", "an IP address", [](const std::string& text) {
        return ValidIf(node::ParseIpAddress(text).has_value(), text);
      });
    }
    Expect(content.webhooks_size() <= 32, content, "webhooks", "at most 32");
    Expect(content.administrators_size() <= 1000, content, "administrators", "at most 1000");
    return problems_;
  }

 private:
  using Normalize = std::function<Stored(const std::string&)>;

  void Expect(bool valid, const Entry& entry, const std::string& field, std::string_view expected,
              int index = 0) {
    if (valid) return;
    problems_.push_back(file_.At(entry, field, format("{}: expected {}", field, expected), index));
  }

  // A string, unless it is empty, or each string of a list.
  void Text(Entry& entry, const std::string& name, std::string_view expected,
            const Normalize& normalize) {
    const auto* const field = entry.GetDescriptor()->FindFieldByName(name);
    const auto& reflection = *entry.GetReflection();
    if (!field->is_repeated()) {
      const std::string text = reflection.GetString(entry, field);
      const Stored stored = text.empty() ? text : normalize(text);
      Expect(stored.has_value(), entry, name, expected);
      return reflection.SetString(&entry, field, stored.value_or(text));
    }
    for (int i = 0; i < reflection.FieldSize(entry, field); ++i) {
      const std::string text = reflection.GetRepeatedString(entry, field, i);
      const Stored stored = normalize(text);
      Expect(stored.has_value(), entry, name, format("{}, not `{}`", expected, text), i);
      reflection.SetRepeatedString(&entry, field, i, stored.value_or(text));
    }
  }

  void OneOf(Entry& entry, const std::string& field, std::string_view words) {
    const std::set<std::string> valid = absl::StrSplit(ToAbsl(words), ", ");
    Text(entry, field, format("one of {}", words), [&](const std::string& text) {
      const std::string word = absl::AsciiStrToLower(text);
      return ValidIf(valid.contains(word), word);
    });
  }

  // The first field, which is required and unique.
  void Name(Entry& entry, std::string_view expected, const Normalize& normalize) {
    const auto* const field = entry.GetDescriptor()->field(0);
    Text(entry, field->name(), expected, normalize);
    const std::string name = entry.GetReflection()->GetString(entry, field);
    Expect(!name.empty(), entry, field->name(), expected);
    if (name.empty() || names_.emplace(entry.GetTypeName(), name).second) return;
    problems_.push_back(file_.At(entry, field->name(), format("`{}` is given twice", name)));
  }

  void Check(const config::SecretReference& reference) {
    Expect(!reference.has_file() || !reference.has_env(), reference, "env", "either file or env");
  }

  void Check(config::SecretEntry& secret) {
    Name(secret, kPlainNameRule, PlainName);
    Check(secret.value());
    Text(secret, "expires", "a date such as 2027-11-30",
         [](auto& text) { return ValidIf(text.size() == 10 && EndOfDay(text), text); });
  }

  void Check(config::UserEntry& user) {
    Name(user, "1 to 128 of the characters a-z 0-9 - _ . + @", StoredUserName);
    Check(user.password());
    Text(user, "senders", "anna@shop.example or @shop.example", node::WrittenSender);
    Text(user, "networks", "an address, or a network such as 10.1.0.0/16", [](auto& text) {
      return ValidIf(node::Network::Parse(Trimmed(text)).has_value(), Trimmed(text));
    });
    Text(user, "rate_limit", "recipients and a period, such as 2000/1h", StoredRateLimit);
    Expect(user.senders_size() <= 1000, user, "senders", "at most 1000");
    Expect(user.networks_size() <= 100, user, "networks", "at most 100");
    Expect(IsOneLine(user.contact(), 256), user, "contact", "one line of at most 256 bytes");
    const uint64_t bytes = user.message_bytes_max();
    Expect(bytes == 0 || (bytes >= node::kSendBytesMin && bytes <= uint64_t{2} << 30), user,
           "message_bytes_max", "1K to 2G");
    Expect(user.connections_max() <= node::kSendConnectionsMax, user, "connections_max",
           format("at most {}", node::kSendConnectionsMax));
  }

  void Check(config::DkimEntry& dkim) {
    Name(dkim, "a domain name", StoredDomain);
    Text(dkim, "cname_zone", "a domain name", StoredDomain);
    Text(dkim, "selector", "1 to 63 of the characters a-z 0-9 - _", StoredSelector);
    Expect(dkim.selector().empty() || dkim.cname_zone().empty(), dkim, "selector",
           "none with cname_zone");
    Expect(!dkim.has_bits() || (dkim.bits() >= 1024 && dkim.bits() <= 4096), dkim, "bits",
           "1024 to 4096");
  }

  void Check(config::AcmeEntry& acme) {
    Check(acme.authority());
    Text(acme, "contact", "one address, such as ops@example.com", [](const std::string& text) {
      return ValidIf(node::WrittenSender(text) && IsOneWord(text, 254) && text.front() != '@' &&
                         text.back() != '.' && text.find_first_of("?,%#\"<>:;") == text.npos,
                     text);
    });
    Expect(acme.directory().empty() || !ServerOfUrl(acme.directory(), "https://").empty(), acme,
           "directory", "an https URL");
    Text(acme, "shared_names", "a fully qualified host name", StoredSharedName);
    Expect(acme.shared_names_size() <= 100, acme, "shared_names", "at most 100");
    Expect(!acme.shared_only() || acme.shared_names_size() > 0, acme, "shared_names",
           "at least one with shared_only");
  }

  void Check(config::WebhookEntry& webhook) {
    Name(webhook, kPlainNameRule, PlainName);
    Check(webhook.secret());
    Check(webhook.basic_auth());
    Expect(!webhook.has_url() || IsWebhookUrl(webhook.url(), webhook.allow_http()), webhook, "url",
           "an https URL without credentials; see allow_http and basic_auth");
    if (webhook.format().empty()) webhook.set_format("standard");
    OneOf(webhook, "format", "standard, mailgun, listmonk");
    OneOf(webhook, "types", kWebhookEventTypes);
    Text(webhook, "user", "the name of a user", StoredUserName);
    const std::string_view expected = ExpectedSecret(SecretKind::kAuthority, webhook.authority());
    Expect(webhook.authority().empty() || expected.empty(), webhook, "authority", expected);
    Expect(webhook.connections_max() <= 100, webhook, "connections_max", "at most 100");
    Expect(!webhook.has_basic_auth() || webhook.format() != "listmonk", webhook, "basic_auth",
           "none with the format listmonk");
  }

  void Check(config::AdministratorEntry& account) {
    Name(account, "1 to 64 of the characters a-z 0-9 - _ . + @", StoredAccountName);
    Expect(!account.role().empty(), account, "role", "one of viewer, helpdesk, operator");
    OneOf(account, "role", "viewer, helpdesk, operator");
  }

  const ClusterFile& file_;
  std::set<std::pair<std::string, std::string>> names_;  // With the type of their entry.
  std::vector<node::ConfigProblem> problems_;
};

}  // namespace

std::vector<node::ConfigProblem> CheckEntries(const ClusterFile& file,
                                              config::ClusterFile& content) {
  return EntryChecks(file).CheckAll(content);
}

std::string_view ExpectedSecret(SecretKind kind, std::string_view value) {
  const auto has = [value](std::string_view part) { return value.find(part) != value.npos; };
  const auto unless = [](bool valid, std::string_view expected) { return valid ? "" : expected; };
  switch (kind) {
    case SecretKind::kPolicySecret: {
      std::string line(value);
      if (has("-----BEGIN ") || Trimmed(value).starts_with('{')) {
        std::ranges::replace_if(line, IsBlankOrLineEnd, ' ');
      }
      return unless(!line.empty() && IsOneLine(line, 65536),
                    "one line of UTF-8, PEM or JSON, of at most 64 KiB");
    }
    case SecretKind::kPassword: {
      const auto begins_character = [](char c) { return (c & 0xC0) != 0x80; };
      return unless(IsOneLine(value, 1024) && std::ranges::count_if(value, begins_character) >= 8,
                    "one line of at least 8 characters and at most 1024 bytes");
    }
    case SecretKind::kStandardWebhook: {
      std::string key;
      return unless(IsOneWord(value, 1024) && value.starts_with("whsec_") &&
                        absl::Base64Unescape(ToAbsl(value.substr(6)), &key) && key.size() >= 24 &&
                        key.size() <= 64,
                    "`whsec_` followed by 24 to 64 bytes in base64");
    }
    case SecretKind::kMailgunWebhook:
      return unless(IsOneWord(value, 1024), "1 to 1024 ASCII characters without spaces");
    case SecretKind::kListmonkWebhook:
      return unless(IsOneWord(value, 1024) && has(":"), "USER:TOKEN");
    case SecretKind::kBasicAuth:
      return unless(IsOneLine(value, 1024) && has(":"), "USER:PASSWORD");
    case SecretKind::kAuthority:
      break;
  }
  return unless(value.size() <= 32768 && has("-----END CERTIFICATE-----") && !has("PRIVATE KEY"),
                "at most 32 KiB of PEM certificates, without a key");
}

std::optional<absl::Time> EndOfDay(const std::string& day) {
  absl::Time begin;
  if (!absl::ParseTime("%Y-%m-%d", day, &begin, nullptr)) return std::nullopt;
  return begin + absl::Hours(24) - absl::Seconds(1);
}

}  // namespace holdfast::cli
