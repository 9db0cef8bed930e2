#include "ops/cli/postfix/postfix_blocklists.h"

#include <absl/strings/str_split.h>

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/text.h"
#include "node/config/config_reader.h"
#include "node/config/sender_key.h"
#include "ops/cli/postfix/postfix_restrictions.h"

namespace holdfast::cli {
namespace {

constexpr std::string_view kBlocklists = "DNS blocklists for untrusted clients.";
constexpr size_t kImportedBlocklistsMax = 16;  // The limit of the policy.

// Paid lists put the customer's key into the first label of the zone.
bool HasAccessKey(std::string_view zone) {
  constexpr size_t kKeyBytesMin = 16;
  return zone.ends_with(".dq.spamhaus.net") || zone.ends_with(".abusix.zone") ||
         zone.ends_with(".dnsbl.httpbl.org") ||
         std::min(zone.find('.'), zone.size()) >= kKeyBytesMin;
}

// The zone without its access key.
std::string PublicZoneName(std::string_view zone) {
  if (!HasAccessKey(zone)) return std::string(zone);
  const size_t dot = zone.find('.');
  return dot == std::string_view::npos ? "blocklist" : std::string(zone.substr(dot + 1));
}

// The `codes` fields for a reply filter such as "127.0.0.[2;4..7]". nullopt: it has no such form.
std::optional<std::string> CodesOfReplyFilter(std::string_view filter) {
  const size_t bracket = filter.find('[');
  if (bracket == std::string_view::npos) return format(" codes: {}", PostfixQuoted(filter));
  if (filter.find(']') != filter.size() - 1) return std::nullopt;
  const std::string_view prefix = filter.substr(0, bracket);
  std::string fields;
  const std::string_view ranges = filter.substr(bracket + 1, filter.size() - bracket - 2);
  for (const absl::string_view part : absl::StrSplit(ToAbsl(ranges), ';')) {
    const std::string_view range = FromAbsl(part);
    const size_t dots = range.find("..");
    const std::optional<int64_t> low = PostfixNumber(range.substr(0, dots));
    const std::optional<int64_t> high =
        dots == std::string_view::npos ? low : PostfixNumber(range.substr(dots + 2));
    if (!low || !high) return std::nullopt;
    // No list uses 127.0.0.0 or 127.0.0.1 for a listing (RFC 5782 section 5).
    const int64_t first = prefix == "127.0.0." ? std::max<int64_t>(*low, 2) : *low;
    if (first > *high) continue;
    const std::string code =
        format("{}{}{}", prefix, first, first == *high ? std::string() : format("-{}", *high));
    fields += format(" codes: {}", PostfixQuoted(code));
  }
  return fields.empty() ? std::nullopt : std::optional(fields);
}

class BlocklistWriter {
 public:
  explicit BlocklistWriter(const PostfixContext& context) : context_(context) {}

  void Read(const PostfixServer& server) {
    const PostfixContext own = context_.With(server.settings);
    ReadPostscreen(own, server);
    const PostfixRestrictions& restrictions = servers_.emplace_back(context_, server);
    std::vector<PostfixNamedNetwork> clients = restrictions.networks();
    clients.push_back({WholeFamily(true), {}});
    clients.push_back({WholeFamily(false), {}});
    for (const PostfixNamedNetwork& client : clients) {
      const bool is_own = restrictions.InMynetworks(client.network);
      const std::vector<PostfixEntry> lists = restrictions.Blocklists({client.network, true});
      if (!is_own && lists.empty() && !restrictions.Refusal({client.network, true})) {
        permitted_.push_back(client);
      }
      if (!lists.empty()) checked_.push_back(client.network);
      for (const PostfixEntry& list : lists) Add(list.value, list);
    }
  }

  std::vector<PostfixSecret> Write() {
    std::vector<PostfixSecret> secrets;
    std::set<std::string> names;
    for (const List& list : lists_) {
      constexpr size_t kNameBytes = 56;
      const std::string base = PublicZoneName(list.zone).substr(0, kNameBytes);
      std::string name = base;
      for (int i = 2; !names.insert(name).second; ++i) name = format("{}-{}", base, i);
      std::string zone = format("zone: {}", PostfixQuoted(list.zone));
      if (HasAccessKey(list.zone)) {
        secrets.push_back({format("{}-zone", name), "", "", list.zone, list.from, true});
        zone = format("zone_secret: {}", PostfixQuoted(secrets.back().name));
      }
      context_.policy.Add(kBlocklists,
                          format("blocklists {{ name: {} {}{} }}", PostfixQuoted(name), zone,
                                 list.any_code ? "" : list.codes),
                          list.from);
    }
    if (!lists_.empty() && !has_postscreen_) WriteExceptions();
    return secrets;
  }

 private:
  struct List {
    std::string zone;
    PostfixEntry from;
    std::string codes;
    bool any_code = false;
  };

  // "zen.spamhaus.org" or "zen.spamhaus.org=127.0.0.[2..11]".
  void Add(std::string_view text, PostfixEntry from) {
    if (!seen_.insert(format("{}:{} {}", from.file, from.line, text)).second) return;
    from.value.clear();
    const size_t equals = text.find('=');
    std::string zone = LowerAscii(text.substr(0, equals));
    if (zone.ends_with('.')) zone.pop_back();
    const std::optional<std::string> codes =
        equals == std::string_view::npos ? "" : CodesOfReplyFilter(text.substr(equals + 1));
    if (!codes || !node::SenderKey(format("@{}", zone)) ||
        !node::ReadPolicy(format("blocklists {{ name: \"b\" zone: \"b.example\"{} }}", *codes))
             .ok()) {
      return context_.notes.NotPossible(
          from, format("the blocklist {} is not checked, because its name or reply filter cannot "
                       "be converted: add it to `blocklists`",
                       PublicZoneName(zone)));
    }
    auto list = std::find_if(lists_.begin(), lists_.end(),
                             [&](const List& known) { return known.zone == zone; });
    if (list == lists_.end() && lists_.size() == kImportedBlocklistsMax) {
      return context_.notes.NotPossible(
          from, format("only the first {} blocklists are checked", kImportedBlocklistsMax));
    }
    if (list == lists_.end()) list = lists_.insert(list, {zone, from, "", false});
    list->any_code |= codes->empty();
    if (!list->codes.contains(*codes)) list->codes += *codes;
  }

  // postscreen adds up weights. Only a list that reaches the threshold alone can be converted.
  void ReadPostscreen(const PostfixContext& own, const PostfixServer& server) {
    const PostfixSettings& settings = own.settings;
    const bool is_postscreen =
        std::any_of(own.services.begin(), own.services.end(), [&](const PostfixService& service) {
          return service.line == server.at.line && service.command == "postscreen";
        });
    // `postconf -n` does not show whether postscreen runs.
    if (!is_postscreen && !own.services.empty()) return;
    if (!settings.Lists("postscreen_dnsbl_action", "enforce") &&
        !settings.Lists("postscreen_dnsbl_action", "drop")) {
      return;
    }
    for (const std::string_view name : {"sites", "action", "threshold"}) {
      own.Take(format("postscreen_dnsbl_{}", name));
    }
    const PostfixEntry at = settings.At("postscreen_dnsbl_sites");
    const int64_t threshold =
        PostfixNumber(settings.Value("postscreen_dnsbl_threshold")).value_or(1);
    std::vector<std::string> left_out;
    for (const std::string& site : SplitPostfixList(settings.Value("postscreen_dnsbl_sites"))) {
      const size_t star = site.find('*');
      const std::optional<int64_t> weight =
          star == std::string::npos ? 1 : PostfixNumber(site.substr(star + 1));
      if (weight.value_or(0) >= std::max<int64_t>(threshold, 1)) {
        has_postscreen_ = true;
        Add(site.substr(0, star), at);
      } else {
        left_out.push_back(PublicZoneName(LowerAscii(site.substr(0, site.find_first_of("=*")))));
      }
    }
    if (left_out.empty()) return;
    own.notes.NotPossible(at, format("weights are not added up, so allowlists and lists below the "
                                     "threshold are not checked: {}; rspamd can score them",
                                     AbridgedList(left_out)));
  }

  // An exception holds for all lists and listeners, and for every narrower network.
  void WriteExceptions() {
    PostfixNetworkIndex index;
    std::vector<bool> is_exception(permitted_.size());
    for (size_t i = 0; i < permitted_.size(); ++i) {
      const PostfixRequest request{permitted_[i].network, true};
      is_exception[i] = index.Add(request.client, i) && request.client.PrefixLength() > 0 &&
                        std::all_of(servers_.begin(), servers_.end(), [&](const auto& server) {
                          return server.Blocklists(request).empty();
                        });
    }
    for (const node::Network& network : checked_) {
      for (const size_t wider : index.Containing(network)) is_exception[wider] = false;
    }
    for (size_t i = 0; i < permitted_.size(); ++i) {
      const auto& [network, from] = permitted_[i];
      if (is_exception[i]) {
        context_.policy.Add(kBlocklists,
                            format("blocklist_exceptions: {}", PostfixQuoted(network.ToString())),
                            from);
      } else if (from.line > 0 && !is_exception[index.Containing(network).front()]) {
        context_.notes.NotPossible(from, format("{} is now checked against the blocklists, because "
                                                "a part of it was, or another service did so",
                                                network.ToString()));
      }
    }
  }

  const PostfixContext& context_;
  std::vector<PostfixRestrictions> servers_;
  std::vector<List> lists_;
  std::set<std::string> seen_;
  std::vector<PostfixNamedNetwork> permitted_;  // By some server, before any list.
  std::vector<node::Network> checked_;          // By some server.
  bool has_postscreen_ = false;
};

}  // namespace

std::vector<PostfixSecret> WritePostfixBlocklists(const PostfixContext& context,
                                                  const std::vector<PostfixServer>& servers) {
  BlocklistWriter writer(context);
  for (const PostfixServer& server : servers) {
    if (server.accepts_untrusted) writer.Read(server);
  }
  return writer.Write();
}

}  // namespace holdfast::cli
