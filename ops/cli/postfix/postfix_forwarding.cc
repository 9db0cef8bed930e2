#include "ops/cli/postfix/postfix_forwarding.h"

#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/ascii.h"
#include "base/text.h"
#include "node/config/written_names.h"

namespace holdfast::cli {
namespace {

constexpr std::string_view kForwardingSubject =
    "Forwarded mail gets a sender at this domain, whose MX and SPF records must name the nodes.";
constexpr size_t kPostSrsdSecretsMax = 8;  // The limit of the policy.

using PostSrsdSettings = std::map<std::string, std::vector<std::string>, std::less<>>;

std::vector<std::string> PostSrsdWords(std::string_view line) {
  return absl::StrSplit(ToAbsl(line.substr(0, line.find('#'))), absl::ByAnyChar(" \t\r\"'{},;"),
                        absl::SkipEmpty());
}

// Both versions write NAME = VALUE. A list may continue on further lines.
PostSrsdSettings ReadPostSrsdSettings(std::initializer_list<const char*> paths,
                                      const ReadOtherFile& read) {
  PostSrsdSettings settings;
  for (const char* const path : paths) {
    std::string name;
    const std::string text = read(path, SavedFormat::kCommentTails).value_or("");
    for (const absl::string_view whole : absl::StrSplit(text, '\n')) {
      std::string_view line(whole.data(), std::min(whole.find('#'), whole.size()));
      if (const size_t equals = line.find('='); equals != std::string_view::npos) {
        name = Trimmed(line.substr(0, equals));
        line.remove_prefix(equals + 1);
        settings.erase(name);
      }
      for (std::string& word : PostSrsdWords(line)) {
        if (!name.empty()) settings[name].push_back(std::move(word));
      }
    }
    if (!settings.empty()) break;
  }
  return settings;
}

std::string FirstOf(const PostSrsdSettings& settings, std::initializer_list<const char*> names,
                    std::string_view otherwise) {
  for (const char* const name : names) {
    if (const auto found = settings.find(name); found != settings.end())
      return found->second.front();
  }
  return std::string(otherwise);
}

std::vector<std::string> PostSrsdOwnDomains(const PostSrsdSettings& settings,
                                            const ReadOtherFile& read) {
  std::vector<std::string> domains;
  for (const char* const name : {"SRS_EXCLUDE_DOMAINS", "domains"}) {
    if (const auto found = settings.find(name); found != settings.end())
      domains.insert(domains.end(), found->second.begin(), found->second.end());
  }
  const std::string path = FirstOf(settings, {"domains-file"}, "");
  const std::string text = path.empty() ? "" : read(path, SavedFormat::kCommentTails).value_or("");
  for (const absl::string_view line : absl::StrSplit(text, '\n')) {
    for (std::string& word : PostSrsdWords({line.data(), line.size()}))
      domains.push_back(std::move(word));
  }
  return domains;
}

// The field of `forwarding` with which every other sender is rewritten, as PostSRSd does.
std::string OwnDomainsText(const PostfixContext& context, const PostSrsd& postsrsd,
                           const std::string& srs_domain) {
  std::string text = format(" own_domains: {}", PostfixQuoted(srs_domain));
  std::set<std::string> known = {srs_domain};
  for (const std::string& one : postsrsd.own_domains) {
    if (!node::WrittenDomain(one.substr(one.starts_with('.') ? 1 : 0))) {
      context.notes.NotPossible(
          postsrsd.from, format("`{}` among PostSRSd's domains is no domain, and is omitted", one));
    } else if (known.insert(one).second) {
      text += format(" own_domains: {}", PostfixQuoted(one));
    }
  }
  return text;
}

}  // namespace

std::optional<PostSrsd> TakePostSrsd(std::vector<PostfixEntry>* main, const ReadOtherFile& read) {
  const PostSrsdSettings first =
      ReadPostSrsdSettings({"/etc/default/postsrsd", "/etc/sysconfig/postsrsd"}, read);
  std::optional<PostSrsd> found;
  bool is_second = false;
  for (PostfixEntry& entry : *main) {
    const bool is_forward = entry.name == "sender_canonical_maps";
    if (!is_forward && entry.name != "recipient_canonical_maps") continue;
    const std::string port = is_forward ? FirstOf(first, {"SRS_FORWARD_PORT"}, "10001")
                                        : FirstOf(first, {"SRS_REVERSE_PORT"}, "10002");
    std::vector<std::string> tables = SplitPostfixList(entry.value);
    const size_t removed = std::erase_if(tables, [&](const std::string& table) {
      const bool is_socketmap =
          table.starts_with("socketmap:") && table.ends_with(is_forward ? ":forward" : ":reverse");
      is_second |= is_socketmap;
      return is_socketmap || (table.starts_with("tcp:") && table.ends_with(":" + port));
    });
    if (removed == 0) continue;
    entry.value = format("{}", fmt::join(tables, ", "));
    if (is_forward || !found) found = PostSrsd{entry, "", ""};
  }
  if (!found) return found;
  const PostSrsdSettings settings =
      is_second ? ReadPostSrsdSettings({"/etc/postsrsd.conf", "/etc/postsrsd/postsrsd.conf",
                                        "/usr/local/etc/postsrsd.conf"},
                                       read)
                : first;
  found->domain = FirstOf(settings, {"SRS_DOMAIN", "srs-domain"}, "");
  found->own_domains = PostSrsdOwnDomains(settings, read);
  if (is_second && found->domain.empty() && !found->own_domains.empty())
    found->domain = found->own_domains.front();
  found->uses_database = FirstOf(settings, {"original-envelope"}, "") == "database";
  found->secrets_file = FirstOf(settings, {"SRS_SECRET", "secrets-file"}, "/etc/postsrsd.secret");
  return found;
}

std::vector<std::string> WritePostfixForwarding(const PostfixContext& context,
                                                const std::optional<PostSrsd>& postsrsd,
                                                bool has_aliases) {
  if (!postsrsd && !has_aliases) return {};
  const PostfixEntry from = postsrsd ? postsrsd->from : context.settings.At("virtual_alias_maps");
  std::string domain = postsrsd ? postsrsd->domain : context.settings.Value("myhostname");
  std::vector<std::string> commands;
  std::string imported;
  if (!postsrsd) {
    commands.emplace_back("openssl rand -base64 24 | holdfast secret set srs");
    context.notes.NotPossible(
        from, format("mail for outside targets leaves with an SRS sender at {}, not with its own "
                     "sender: publish SPF for that name, or set another in `forwarding`",
                     domain));
  } else {
    if (domain.empty()) {
      domain = context.settings.Value("mydomain");
      context.notes.NotPossible(
          from,
          format("PostSRSd's domain was not found, so `forwarding` has its default, {}", domain));
    }
    if (postsrsd->uses_database) {
      context.notes.NotPossible(
          from,
          "PostSRSd has `original-envelope = database`, so bounces to the addresses that it has "
          "made get 550; change that to `embedded` three weeks before you switch");
    }
    const std::string secrets = context.read(postsrsd->secrets_file).value_or("?");
    const std::vector<std::string> lines = absl::StrSplit(secrets, '\n');
    for (size_t i = 0; i < lines.size() && commands.size() < kPostSrsdSecretsMax; ++i) {
      if (Trimmed(lines[i]).empty()) continue;
      const std::string name = commands.empty() ? "srs" : format("srs-{}", commands.size() + 1);
      imported += format(" imported_secrets: \"{}\"", name);
      commands.push_back(format("sed -n {}p '{}' | holdfast secret set {}", i + 1,
                                absl::StrReplaceAll(postsrsd->secrets_file, {{"'", "'\\''"}}),
                                name));
    }
  }
  context.notes.Differs(
      {"forwarding domain", "", "", 0},
      format(
          "forwarded mail whose From field has the registered domain of {} keeps its sender, and "
          "is quarantined if that is in the same domain but does not pass SPF; a separate domain "
          "in `forwarding` avoids both",
          domain));
  if (postsrsd) imported += OwnDomainsText(context, *postsrsd, domain);
  context.policy.Add(
      kForwardingSubject,
      format("forwarding {{ domain: {} secret: \"srs\"{} }}", PostfixQuoted(domain), imported),
      from);
  return commands;
}

}  // namespace holdfast::cli
