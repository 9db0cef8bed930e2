#include "ops/cli/postfix/postfix_settings.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <functional>
#include <utility>

#include "base/ascii.h"
#include "base/text.h"

namespace holdfast::cli {
namespace {

constexpr int kDepthMax = 20;
constexpr int kReferencesMax = 10000;

// Defaults of settings that others refer to, or that affect mail even if they are not given.
constexpr std::pair<std::string_view, std::string_view> kDefaults[] = {
    {"alias_maps", "hash:/etc/aliases"},
    {"append_dot_mydomain", "${{$compatibility_level} <level {1} ? {yes} : {no}}"},
    {"compatibility_level", "0"},
    {"data_directory", "/var/lib/postfix"},
    {"default_database_type", "hash"},
    {"default_transport", "smtp"},
    {"inet_interfaces", "all"},
    {"inet_protocols", "all"},
    {"lmtp_tcp_port", "24"},
    {"local_header_rewrite_clients", "permit_inet_interfaces"},
    {"local_recipient_maps", "proxy:unix:passwd.byname $alias_maps"},
    {"local_transport", "local:$myhostname"},
    {"masquerade_classes", "envelope_sender, header_sender, header_recipient"},
    {"message_drop_headers", "bcc, content-length, resent-bcc, return-path"},
    {"message_size_limit", "10240000"},
    {"mydestination", "$myhostname, localhost.$mydomain, localhost"},
    {"mynetworks_style", "${{$compatibility_level} <level {2} ? {subnet} : {host}}"},
    {"myorigin", "$myhostname"},
    {"parent_domain_matches_subdomains",
     "debug_peer_list,fast_flush_domains,mynetworks,permit_mx_backup_networks,"
     "qmqpd_authorized_clients,relay_domains,smtpd_access_maps"},
    {"propagate_unmatched_extensions", "canonical, virtual"},
    {"plaintext_reject_code", "450"},
    {"queue_directory", "/var/spool/postfix"},
    {"relay_domains", "${{$compatibility_level} <level {2} ? {$mydestination} : {}}"},
    {"relay_transport", "relay"},
    {"smtp_helo_name", "$myhostname"},
    {"smtp_tcp_port", "smtp"},
    {"smtp_tls_secure_cert_match", "nexthop, dot-nexthop"},
    {"smtp_tls_verify_cert_match", "hostname"},
    {"smtpd_delay_reject", "yes"},
    {"smtpd_reject_unlisted_recipient", "yes"},
    {"smtpd_relay_before_recipient_restrictions",
     "${{$compatibility_level} <level {3.6} ? {no} : {yes}}"},
    {"smtpd_relay_restrictions",
     "${{$compatibility_level} <level {1} ? {} : {permit_mynetworks, permit_sasl_authenticated, "
     "defer_unauth_destination}}"},
    {"smtpd_service_name", "smtpd"},
    {"smtputf8_enable", "${{$compatibility_level} <level {1} ? {no} : {yes}}"},
    {"unknown_address_reject_code", "450"},
    {"unknown_client_reject_code", "450"},
    {"unknown_hostname_reject_code", "450"},
    {"unverified_recipient_reject_code", "450"},
    {"virtual_alias_domains", "$virtual_alias_maps"},
    {"virtual_mailbox_domains", "$virtual_mailbox_maps"},
    {"virtual_transport", "virtual"},
};

bool IsNameCharacter(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_';
}

std::string_view TakeName(std::string_view* text) {
  size_t end = 0;
  while (end < text->size() && IsNameCharacter((*text)[end])) ++end;
  const std::string_view name = text->substr(0, end);
  text->remove_prefix(end);
  return name;
}

// The text inside the leading brackets, which may be nested. nullopt: they are not closed.
std::optional<std::string_view> TakeBracketed(std::string_view* text, char open, char close) {
  int depth = 0;
  for (size_t i = 0; i < text->size(); ++i) {
    if ((*text)[i] == open) ++depth;
    if ((*text)[i] != close || --depth > 0) continue;
    const std::string_view inside = text->substr(1, i - 1);
    text->remove_prefix(i + 1);
    return inside;
  }
  return std::nullopt;
}

std::array<int64_t, 3> LevelOf(std::string_view text) {
  std::array<int64_t, 3> level{};
  for (int64_t& part : level) {
    const std::string_view digits = text.substr(0, text.find('.'));
    part = PostfixNumber(digits).value_or(0);
    text.remove_prefix(std::min(text.size(), digits.size() + 1));
  }
  return level;
}

template <typename Value>
bool Compare(std::string_view sign, const Value& left, const Value& right) {
  if (sign == "==") return left == right;
  if (sign == "!=") return left != right;
  if (sign == "<") return left < right;
  if (sign == "<=") return left <= right;
  if (sign == ">") return left > right;
  return sign == ">=" && left >= right;
}

class Expansion {
 public:
  // Nothing: neither main.cf nor Postfix itself has a value.
  using Lookup = std::function<std::optional<std::string>(std::string_view)>;
  explicit Expansion(Lookup lookup) : lookup_(std::move(lookup)) {}

  std::string Run(std::string_view text, int depth) {
    std::string out;
    if (depth > kDepthMax) return out;
    while (!text.empty() && bytes_ < kPostfixValueBytesMax) {
      const size_t plain = std::min(text.find('$'), text.size());
      out += text.substr(0, plain);
      bytes_ += plain;
      text.remove_prefix(plain);
      if (text.empty()) break;
      text.remove_prefix(1);
      out += TakeReference(&text, depth);
    }
    return out;
  }

  std::string Named(std::string_view name, int depth) {
    if (const std::optional<std::string> text = lookup_(name)) return Run(*text, depth + 1);
    if (name != "mydomain" || depth > kDepthMax) return "";
    const std::string host = Named("myhostname", depth + 1);
    const size_t dot = host.find('.');
    return dot == std::string::npos ? "localdomain" : host.substr(dot + 1);
  }

 private:
  // After the dollar sign.
  std::string TakeReference(std::string_view* text, int depth) {
    if (text->starts_with('$')) {
      text->remove_prefix(1);
      return "$";
    }
    if (++references_ > kReferencesMax) return "";
    if (text->starts_with('{') || text->starts_with('(')) {
      const bool round = text->front() == '(';
      const auto inside = TakeBracketed(text, round ? '(' : '{', round ? ')' : '}');
      if (inside) return Choose(Trimmed(*inside), depth);
      text->remove_prefix(text->size());
      return "";
    }
    return Named(TakeName(text), depth);
  }

  // "name", "name?text", "name:text", "name?{text}:{text}", "{a} == {b} ? {text} : {text}".
  std::string Choose(std::string_view text, int depth) {
    bool is_true = false;
    std::string value;
    if (text.starts_with('{')) {
      is_true = Holds(&text, depth);
    } else {
      value = Named(TakeName(&text), depth);
      is_true = !value.empty();
    }
    text = Trimmed(text);
    if (text.empty()) return value;
    const char mark = text.front();
    text = Trimmed(text.substr(1));
    std::string_view first = text;
    std::string_view second;
    if (text.starts_with('{')) {
      first = TakeBracketed(&text, '{', '}').value_or("");
      text = Trimmed(text);
      if (text.starts_with(':')) second = WithoutBraces(text.substr(1));
    }
    if (mark == '?') return Run(Trimmed(is_true ? first : second), depth + 1);
    if (mark == ':') return is_true ? value : Run(Trimmed(first), depth + 1);
    return "";
  }

  bool Holds(std::string_view* text, int depth) {
    const std::string left = Run(Trimmed(TakeBracketed(text, '{', '}').value_or("")), depth + 1);
    const size_t next = std::min(text->find('{'), text->size());
    std::string_view sign = Trimmed(text->substr(0, next));
    text->remove_prefix(next);
    const std::string right = Run(Trimmed(TakeBracketed(text, '{', '}').value_or("")), depth + 1);
    if (sign.ends_with("level")) {
      sign.remove_suffix(5);
      return Compare(Trimmed(sign), LevelOf(left), LevelOf(right));
    }
    const auto a = PostfixNumber(left);
    const auto b = PostfixNumber(right);
    return a && b ? Compare(sign, *a, *b) : Compare(sign, left, right);
  }

  Lookup lookup_;
  size_t bytes_ = 0;
  int references_ = 0;
};

}  // namespace

PostfixSettings::PostfixSettings(const std::vector<PostfixEntry>& main, std::string_view machine,
                                 std::string_view folder)
    : machine_(machine), folder_(folder) {
  Entries entries;
  for (const PostfixEntry& entry : main) {
    if (!entry.name.empty()) entries.insert_or_assign(entry.name, entry);
  }
  main_ = std::make_shared<const Entries>(std::move(entries));
}

PostfixSettings PostfixSettings::With(const std::vector<PostfixEntry>& overrides) const {
  PostfixSettings settings = *this;
  for (const PostfixEntry& entry : overrides) {
    settings.own_.insert_or_assign(entry.name, entry);
  }
  return settings;
}

const PostfixEntry* PostfixSettings::Find(std::string_view name) const {
  if (const auto own = own_.find(name); own != own_.end()) return &own->second;
  const auto found = main_->find(name);
  if (found != main_->end()) return &found->second;
  // The older names of two settings.
  if (name == "smtp_fallback_relay") return Find("fallback_relay");
  return name == "virtual_alias_maps" ? Find("virtual_maps") : nullptr;
}

PostfixEntry PostfixSettings::At(std::string_view name) const {
  const PostfixEntry* const found = Find(name);
  return found == nullptr ? PostfixEntry{std::string(name), "", "default", 0} : *found;
}

std::optional<std::string> PostfixSettings::Raw(std::string_view name) const {
  if (const PostfixEntry* const found = Find(name)) return found->value;
  if (name == "myhostname") {
    if (machine_.contains('.')) return machine_;
    return machine_ + (IsGiven("mydomain") ? ".$mydomain" : ".localdomain");
  }
  if (name == "config_directory") return folder_;
  for (const auto& [known, value] : kDefaults) {
    if (known == name) return std::string(value);
  }
  return std::nullopt;
}

std::string PostfixSettings::Expand(std::string_view text) const {
  return Expansion([this](std::string_view name) { return Raw(name); }).Run(text, 0);
}

std::string PostfixSettings::Value(std::string_view name) const {
  Expansion expansion([this](std::string_view known) { return Raw(known); });
  return std::string(Trimmed(expansion.Named(name, 0)));
}

bool PostfixSettings::IsOn(std::string_view name) const { return LowerAscii(Value(name)) == "yes"; }

bool PostfixSettings::Lists(std::string_view name, std::string_view word) const {
  const std::vector<std::string> words = SplitPostfixList(LowerAscii(Value(name)));
  return std::find(words.begin(), words.end(), word) != words.end();
}

bool PostfixSettings::CompatibilityBelow(std::string_view level) const {
  return LevelOf(Value("compatibility_level")) < LevelOf(level);
}

std::set<std::string, std::less<>> PostfixSettings::NamesInValues() const {
  std::set<std::string, std::less<>> names;
  for (const Entries* const entries : {main_.get(), &own_}) {
    for (const auto& [name, entry] : *entries) {
      std::string_view rest = entry.value;
      while (!rest.empty()) {
        rest.remove_prefix(std::min(rest.find('$'), rest.size()));
        while (!rest.empty() && !IsNameCharacter(rest.front())) rest.remove_prefix(1);
        names.emplace(TakeName(&rest));
      }
    }
  }
  return names;
}

std::optional<int64_t> PostfixNumber(std::string_view text) {
  text = Trimmed(text);
  int64_t number = 0;
  const char* const end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, number);
  if (text.empty() || error != std::errc() || stop != end || number < 0) return std::nullopt;
  return number;
}

std::optional<int64_t> PostfixSeconds(std::string_view text, char unit) {
  text = Trimmed(text);
  if (text.empty()) return std::nullopt;
  if (const char last = text.back(); last < '0' || last > '9') {
    unit = last;
    text.remove_suffix(1);
  }
  constexpr std::pair<char, int64_t> kUnits[] = {
      {'s', 1}, {'m', 60}, {'h', 3600}, {'d', 86400}, {'w', 604800}};
  constexpr int64_t kCountMax = 1'000'000'000;
  const std::optional<int64_t> count = PostfixNumber(text);
  if (!count || *count > kCountMax) return std::nullopt;
  for (const auto& [name, seconds] : kUnits) {
    if (name == unit) return *count * seconds;
  }
  return std::nullopt;
}

}  // namespace holdfast::cli
