#include "ops/cli/postfix/postfix_logins.h"

#include <algorithm>

#include "base/text.h"

namespace holdfast::cli {
namespace {

constexpr size_t kSecretNameBytesMax = 60;  // 64 with a numeric suffix.
constexpr std::string_view kPasswordMaps = "smtp_sasl_password_maps";
constexpr std::string_view kBySender = "smtp_sender_dependent_authentication";

// "smtp.provider.example". Characters that are not allowed in a secret's name become '-'.
std::string NameFor(std::string_view host) {
  std::string name(host.substr(0, kSecretNameBytesMax));
  for (char& c : name) {
    const bool is_plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                          (c >= '0' && c <= '9') || c == '.' || c == '-' || c == '_';
    if (!is_plain) c = '-';
  }
  return name;
}

}  // namespace

PostfixLogins::PostfixLogins(const PostfixContext& context,
                             const std::vector<PostfixSettings>& clients)
    : context_(context) {
  for (const PostfixSettings& settings : clients) {
    if (!settings.IsOn("smtp_sasl_auth_enable")) continue;
    const std::string value = settings.Value(kPasswordMaps);
    context.With(settings).Take(kPasswordMaps);
    if (!tables_.contains(value)) {
      Table table{PostfixLookup(context.With(settings).Tables(kPasswordMaps).entries),
                  std::nullopt};
      for (const PostfixEntry& entry : table.lookup.entries()) {
        if (entry.name.find_first_of("[:@") == std::string::npos) table.has_host_names = true;
      }
      tables_.emplace(value, std::move(table));
    }
    if (settings.IsOn(kBySender)) tables_.at(value).by_sender = settings.At(kBySender);
  }
  const PostfixEntry at = context.settings.At(kPasswordMaps);
  if (at.line > 0 && !context.notes.Has(at)) {
    context.notes.NoMeaning(at, "smtp_sasl_auth_enable is off");
  }
}

std::string PostfixLogins::TakeName(const std::string& host) {
  std::string name = NameFor(host);
  if (names_.insert(name).second) return name;
  const std::string begin = name.substr(0, kSecretNameBytesMax - 8);
  int& number = next_numbers_.try_emplace(begin, 2).first->second;
  do {
    name = format("{}-{}", begin, number++);
  } while (!names_.insert(name).second);  // A host may have that very name.
  return name;
}

const PostfixSecret* PostfixLogins::Find(const PostfixSettings& settings, const PostfixHop& hop,
                                         const std::string& sender) {
  if (!settings.IsOn("smtp_sasl_auth_enable")) return nullptr;
  const Table& passwords = tables_.at(settings.Value(kPasswordMaps));
  const PostfixLookup& table = passwords.lookup;
  const PostfixEntry* found = settings.IsOn(kBySender) && sender != "<>"
                                  ? table.FindSender(sender, settings.Value("recipient_delimiter"))
                                  : nullptr;
  if (found == nullptr) found = table.Find({LowerAscii(hop.host), LowerAscii(hop.text)}, {});
  if (found == nullptr && passwords.has_host_names && !hop.is_host) {
    const std::string whose =
        hop.host.empty() ? "for mail without a next hop" : format("of the next hop {}", hop.host);
    context_.notes.NotPossible(
        settings.At(kPasswordMaps),
        format("if an MX host {} has an entry, its login is not used: name that "
               "host in brackets in a route for its domains, and add `login`",
               whose));
  }
  if (found == nullptr) return nullptr;
  used_.insert(found);
  if (hop.host.empty()) {
    context_.notes.NotPossible(*found,
                               "a login needs a host that a route names: mail that is routed by MX "
                               "records is sent without it");
    return nullptr;
  }
  const PostfixEntry& entry = *found;
  PostfixSecret secret;
  const size_t colon = std::min(entry.value.find(':'), entry.value.size());
  secret.user = entry.value.substr(0, colon);
  secret.password = entry.value.substr(std::min(colon + 1, entry.value.size()));
  secret.host = hop.host;
  secret.from = {entry.name, "", entry.file, entry.line};
  const PostfixSecret*& known = known_[{secret.host, secret.user, secret.password}];
  if (known == nullptr) {
    secret.name = TakeName(hop.host);
    known = secrets_.emplace_back(std::make_unique<PostfixSecret>(std::move(secret))).get();
  }
  return known;
}

std::vector<PostfixEntry> PostfixLogins::Senders() const {
  std::vector<PostfixEntry> senders;
  for (const auto& [value, table] : tables_) {
    for (const PostfixEntry& entry : table.lookup.entries()) {
      if (!table.by_sender || !entry.name.contains('@')) continue;
      senders.push_back({entry.name, "", entry.file, entry.line, entry.is_literal});
    }
  }
  return senders;
}

void PostfixLogins::TellSendersIgnored() const {
  for (const auto& [value, table] : tables_) {
    if (!table.by_sender) continue;
    context_.notes.NotPossible(*table.by_sender,
                               "a sender's own login is used at relay hosts only, not on routes "
                               "for particular domains: add routes with `sender` if they need it");
  }
}

void PostfixLogins::TellUnused() const {
  for (const auto& [value, table] : tables_) {
    for (const PostfixEntry& entry : table.lookup.entries()) {
      if (used_.contains(&entry)) continue;
      const bool is_sender = entry.name.contains('@');
      if (is_sender && !table.by_sender) {
        context_.notes.NoMeaning(entry, "smtp_sender_dependent_authentication is off");
        continue;
      }
      context_.notes.NotPossible(
          entry, is_sender
                     ? "a login needs a host that a route names, and this sender's mail has none"
                     : "no route names this host, so its login is not used");
    }
  }
}

std::vector<PostfixSecret> PostfixLogins::Secrets() const {
  std::vector<PostfixSecret> secrets;
  secrets.reserve(secrets_.size());
  for (const auto& secret : secrets_) secrets.push_back(*secret);
  return secrets;
}

}  // namespace holdfast::cli
