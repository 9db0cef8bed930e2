#include "ops/cli/postfix/postfix_transports.h"

#include <absl/strings/str_replace.h>

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "node/config/primary.h"
#include "node/config/sender_key.h"
#include "ops/cli/postfix/postfix_limits.h"

namespace holdfast::cli {
namespace {

using Kind = PostfixDelivery::Kind;

constexpr std::string_view kRoutes = "Routes. All other mail goes to the MX hosts of its domain.";
constexpr std::string_view kRefused = "Refused: this host never exists, so mail bounces at once.";
constexpr std::string_view kHeld =
    "Held: this host never exists, so mail waits until its route is changed or it expires.";
constexpr std::string_view kDiscarded = "Discarded: accepted, but never delivered.";

// Null also for DUNNO, which ends the search without a result.
const PostfixEntry* ResultForSender(const PostfixLookup& table, const std::string& sender,
                                    const PostfixSettings& settings) {
  const PostfixEntry* const entry = table.FindSender(sender, settings.Value("recipient_delimiter"));
  const bool is_none =
      entry == nullptr || entry->value.empty() || LowerAscii(entry->value) == "dunno";
  return is_none ? nullptr : entry;
}

bool IsSingleAddress(std::string_view pattern) { return pattern.contains('@'); }

// "[host]:25". Empty if the fields have more than a next hop, a port and a TLS level.
std::string HostOfFields(std::string_view fields, std::string_view domain, std::string_view port,
                         std::string* tls) {
  constexpr std::string_view kPortField = " port: ";
  constexpr std::string_view kTlsField = " tls: ";
  if (const size_t at = fields.find(kTlsField); at != std::string_view::npos) {
    *tls = fields.substr(at + kTlsField.size());
    if (tls->contains(' ')) return "";
    fields = fields.substr(0, at);
  }
  fields.remove_prefix(fields.find('"') + 1);
  const std::string_view host = fields.substr(0, fields.find('"'));
  fields.remove_prefix(host.size() + 1);
  if (fields.starts_with(kPortField)) {
    port = fields.substr(kPortField.size());
  } else if (!fields.empty()) {
    return "";
  }
  if (host.starts_with("lmtp:")) return std::string(host);
  return PostfixNumber(port) ? format("{}:{}", host == "mx" ? domain : host, port) : "";
}

}  // namespace

PostfixRouting::PostfixRouting(const PostfixContext& context, const PostfixClasses& classes,
                               PostfixMailRules* rules)
    : context_(context),
      classes_(classes),
      routes_(context),
      parents_match_(context.settings.Lists("parent_domain_matches_subdomains", "transport_maps")),
      transports_(context.Tables("transport_maps").entries),
      sender_transports_(context.Tables("sender_dependent_default_transport_maps").entries),
      sender_relays_(context.Tables("sender_dependent_relayhost_maps").entries) {
  ReadPatterns();
  ReadSenders();
  ReadHeld(rules);
  for (const auto& [pattern, from] : patterns_) {
    if (IsSingleAddress(pattern)) with_addresses_.emplace(ParentPattern(pattern));
  }
}

void PostfixRouting::ReadHeld(PostfixMailRules* rules) {
  for (const PostfixEntry& line : context_.Tables("transport_maps").lost) {
    if (line.name == "if" || line.name == "endif") continue;
    const Kind kind = ReadPostfixDelivery(line.value, context_.transports).kind;
    // With a negated pattern, a staging system sends all other mail to a test server.
    if (kind == Kind::kKeep || (kind == Kind::kSend && !line.name.starts_with('!'))) continue;
    rules->Hold(context_.settings.At("transport_maps"), {{ScopeOfPostfixLine(line), true}},
                "a line that is not imported kept mail from its recipients");
  }
  std::multimap<std::string, const PostfixMailRules::Held*> by_key;
  for (const PostfixMailRules::Held& held : rules->held()) {
    for (const auto& [key, is_entry] : held.recipients) {
      patterns_.emplace(key, held.from);
      by_key.emplace(key, &held);
    }
  }
  for (const auto& [pattern, from] : patterns_) {
    std::set<const PostfixMailRules::Held*> decided;  // By a narrower key.
    for (const std::string& key : WiderPostfixKeys(pattern, "")) {
      for (auto [one, end] = by_key.equal_range(key); one != end; ++one) {
        if (!decided.insert(one->second).second || !one->second->recipients.at(key)) continue;
        Routes routes = RoutesFor(pattern);
        for (auto& [sender, route] : routes) route.held_by = &one->second->from;
        held_.emplace(pattern, std::move(routes));
      }
    }
  }
}

void PostfixRouting::ReadPatterns() {
  for (const PostfixEntry& entry : transports_.entries()) {
    const bool is_expression = !entry.is_literal && entry.name.starts_with('@');
    const std::string pattern = entry.name.substr(is_expression ? 1 : 0);
    if (pattern.starts_with('@')) {
      context_.notes.NoMeaning(entry, "Postfix does not look up @domain in this table");
      continue;
    }
    patterns_.emplace(pattern, entry);
    if (IsSingleAddress(pattern)) continue;
    if (parents_match_ && entry.is_literal && pattern != "*" && !pattern.starts_with('.')) {
      patterns_.emplace("." + pattern, entry);
    }
  }
  for (const std::string& pattern : classes_.patterns()) {
    const PostfixClasses::Match match = classes_.Find(pattern);
    patterns_.emplace(pattern, match.of ? match.from : context_.settings.At("relay_domains"));
  }
  for (const PostfixEntry& entry : routes_.TlsDomains()) {
    patterns_.emplace(entry.name, entry);
    tls_patterns_.insert(entry.name);
  }
  patterns_.emplace("*", context_.settings.At("default_transport"));
}

void PostfixRouting::ReadSenders() {
  for (const std::vector<PostfixEntry>& entries :
       {sender_transports_.entries(), sender_relays_.entries(), routes_.logins().Senders()}) {
    for (const PostfixEntry& entry : entries) {
      if (entry.name == "*" && !entry.is_literal) continue;  // It holds for the sender "".
      if (entry.name != "<>" && !entry.name.contains('@')) {
        context_.notes.NotPossible(entry, "not a valid sender address");
        continue;
      }
      senders_.emplace(entry.name, entry);
      if (entry.name.find_first_of("@<") > 0 && !entry.is_literal &&
          !context_.settings.Value("recipient_delimiter").empty()) {
        context_.notes.NotPossible(entry,
                                   "the route of this sender also applies to its address with an "
                                   "extension, which the regular expression did not match");
      }
    }
  }
}

const PostfixEntry* PostfixRouting::FindTransport(const std::string& pattern) const {
  // The first key is the whole address.
  std::vector<std::string> keys = PostfixDomainKeys(pattern, parents_match_);
  if (!IsSingleAddress(pattern)) keys.insert(keys.begin(), "");
  keys.emplace_back("*");
  std::vector<std::string> expressions = PostfixDomainKeys(pattern, false);
  expressions.push_back("@" + pattern.substr(pattern.rfind('@') + 1));
  return transports_.Find(keys, expressions);
}

PostfixRouting::Resolved PostfixRouting::ResolveClass(const PostfixClass* of,
                                                      const std::string& sender) const {
  const PostfixSettings& settings = context_.settings;
  const std::string_view name = of == nullptr ? "default_transport" : of->transport;
  if (name.empty()) return {{Kind::kNone, "", {}, ""}, settings.At(of->domains), false};
  const PostfixEntry* const own =
      of ? nullptr : ResultForSender(sender_transports_, sender, settings);
  Resolved result{ReadPostfixDelivery(own ? own->value : settings.Value(name), context_.transports),
                  own ? *own : settings.At(name), of == nullptr};
  if (result.delivery.kind == Kind::kKeep)
    result.delivery = {Kind::kNone, "", {}, "it names no transport"};
  const bool uses_relayhost = of == nullptr || name == "relay_transport";
  if (!uses_relayhost || !result.delivery.hop.host.empty()) return result;
  const PostfixEntry* const relay = ResultForSender(sender_relays_, sender, settings);
  result.delivery.hop = ReadPostfixHop(relay ? relay->value : settings.Value("relayhost"));
  result.by_sender = true;
  if (result.delivery.kind == Kind::kSend && !result.delivery.hop.host.empty()) {
    result.from = relay ? *relay : settings.At("relayhost");
  }
  return result;
}

PostfixRouting::Resolved PostfixRouting::Resolve(const std::string& pattern,
                                                 const std::string& sender) const {
  const PostfixClass* const of = classes_.Find(pattern).of;
  Resolved result = ResolveClass(of, sender);
  const PostfixEntry* const entry = FindTransport(pattern);
  if (entry == nullptr || (of != nullptr && of->transport.empty())) return result;
  const PostfixDelivery delivery = ReadPostfixDelivery(entry->value, context_.transports);
  if (delivery.kind == Kind::kKeep) return result;
  if (!entry->value.starts_with(':')) return {delivery, *entry, entry->name == "*"};
  // ":nexthop" keeps the transport.
  result.delivery.hop = delivery.hop;
  if (result.delivery.kind == Kind::kSend) result.from = *entry;
  return result;
}

Kind PostfixRouting::KindFor(const std::string& pattern) const {
  return Resolve(pattern, "").delivery.kind;
}

PostfixRouting::Route PostfixRouting::RouteFor(const std::string& pattern,
                                               const std::string& sender) {
  Resolved resolved = Resolve(pattern, sender);
  const PostfixClass* const of = classes_.Find(pattern).of;
  if (resolved.delivery.kind == Kind::kNone && of == nullptr) {
    context_.notes.NotPossible(resolved.from,
                               format("{}, so this mail is held: replace held.invalid in its route",
                                      resolved.delivery.why));
    resolved.delivery = {Kind::kSend, "smtp", {}, ""};
    return {std::move(resolved), std::string(kPostfixHeld)};
  }
  if (resolved.delivery.kind == Kind::kNone) {
    // The default transports of mailboxes are noted with their domains.
    if (resolved.from.line > 0 && !of->transport.empty()) {
      context_.notes.NotPossible(resolved.from, format("{}: this mail now takes the default route",
                                                       resolved.delivery.why));
    }
    resolved = ResolveClass(nullptr, sender);
    if (resolved.delivery.kind == Kind::kNone) {
      resolved.delivery = {Kind::kSend, "smtp", resolved.delivery.hop, ""};
    }
  }
  if (resolved.delivery.kind != Kind::kSend) return {std::move(resolved), ""};
  std::string fields = routes_.Fields(pattern, sender, resolved.delivery, resolved.from,
                                      /*is_incoming=*/of != nullptr);
  return {std::move(resolved), std::move(fields)};
}

const PostfixRouting::Routes& PostfixRouting::RoutesFor(const std::string& pattern) {
  if (const auto held = held_.find(pattern); held != held_.end()) return held->second;
  std::string_view tls = pattern;
  while (tls != "*" && !tls_patterns_.contains(tls)) tls = ParentPattern(tls);
  const auto [place, is_new] =
      results_.try_emplace({classes_.Find(pattern).of, FindTransport(pattern), std::string(tls)});
  Routes& routes = place->second;
  if (!is_new) return routes;
  const Route& general = routes.emplace("", RouteFor(pattern, "")).first->second;
  if (!general.resolved.by_sender) {
    if (general.resolved.delivery.kind == Kind::kSend) routes_.logins().TellSendersIgnored();
    return routes;
  }
  const std::string delimiters = context_.settings.Value("recipient_delimiter");
  // Domains come first, because an address falls back on the route of its domain.
  for (const bool domains : {true, false}) {
    for (const auto& [sender, from] : senders_) {
      if (sender.starts_with('@') != domains) continue;
      Route route = RouteFor(pattern, sender);
      if (route.resolved.from.name == general.resolved.from.name) route.resolved.from = from;
      const auto domain = routes.find(sender.substr(std::min(sender.find('@'), sender.size())));
      // An address with an extension would fall back on the route of the address without it.
      const bool has_extension = node::SenderKeyWithoutExtension(sender, delimiters) != sender;
      if (!has_extension && route == (domain == routes.end() ? general : domain->second)) continue;
      routes.emplace(sender, std::move(route));
    }
  }
  return routes;
}

const PostfixRouting::Routes& PostfixRouting::RoutesInEffect(const std::string& pattern) {
  return RoutesFor(patterns_.contains(pattern) ? pattern : WiderPattern(pattern));
}

bool PostfixRouting::CanVerify(const std::string& pattern) {
  const Routes& routes = RoutesInEffect(pattern);
  const Route& route = routes.at("");
  return routes.size() == 1 && route.resolved.delivery.kind == Kind::kSend &&
         route.fields != kPostfixHeld && route.held_by == nullptr &&
         !route.fields.contains(" login {");
}

PostfixRouting::Primary PostfixRouting::PrimaryFor(const std::string& pattern) {
  if (!CanVerify(pattern)) return {};
  const Route& route = RoutesInEffect(pattern).at("");
  const std::string port = PostfixPort(context_.settings.Value("smtp_tcp_port"));
  const std::string_view fields = route.fields;
  const size_t fallback = fields.find(kPostfixFallback);
  std::string tls;
  std::string hosts = HostOfFields(fields.substr(0, fallback), pattern, port, &tls);
  if (fallback != std::string_view::npos) {
    std::string second_tls;
    hosts += "," + HostOfFields(fields.substr(fallback, fields.rfind(" }") - fallback), pattern,
                                port, &second_tls);
    if (second_tls != tls) return {};
  }
  if (hosts.empty() || hosts.starts_with(',') || hosts.ends_with(',')) return {};
  if (pattern.starts_with('.') && fields.starts_with("next_hop: \"mx\"")) return {};
  const absl::StatusOr<node::PrimaryAddress> primary = node::PrimaryAddress::Parse(hosts);
  return primary.ok() ? Primary{primary->ToString(), tls} : Primary();
}

std::string PostfixRouting::WiderPattern(std::string_view pattern) const {
  do {
    pattern = ParentPattern(pattern);
  } while (!patterns_.contains(pattern));
  return std::string(pattern);
}

void PostfixRouting::WriteRoute(const std::string& pattern, const std::string& sender,
                                const Route& route, bool returns_at_once) {
  const PostfixEntry& cause = route.resolved.from;
  const PostfixEntry& from = sender.empty() && pattern != "*" ? patterns_.at(pattern) : cause;
  std::string head = format("destination: {}", PostfixQuoted(pattern));
  if (!sender.empty()) head += format(" sender: {}", PostfixQuoted(sender));
  const Kind kind = route.resolved.delivery.kind;
  if (kind == Kind::kRefuse && returns_at_once && !IsSingleAddress(pattern)) {
    return context_.policy.Add(kRefused,
                               format("routes {{ {0} next_hop: \"refused.invalid\" }}\n"
                                      "destinations {{ {0} retry {{ expiry: \"0s\" }} }}",
                                      head),
                               from);
  }
  // A suppressed domain would include the addresses that have routes of their own.
  const bool is_whole =
      pattern != "*" && !pattern.starts_with('.') && !with_addresses_.contains(pattern);
  if (kind == Kind::kDiscard && is_whole && RoutesFor(pattern).size() == 1) {
    return context_.policy.Add(
        kDiscarded,
        format("suppressions {{ address: {} reason: \"discarded by Postfix, too\" }}",
               PostfixQuoted(IsSingleAddress(pattern) ? pattern : "@" + pattern)),
        from);
  }
  if (kind != Kind::kSend) {
    context_.notes.NotPossible(
        cause, format("Postfix {} this mail; it is now accepted and held, and bounces when it "
                      "expires unless its route to held.invalid is changed",
                      kind == Kind::kRetry    ? "deferred"
                      : kind == Kind::kRefuse ? "refused"
                                              : "discarded"));
  }
  if (kind != Kind::kSend || route.fields == kPostfixHeld) {
    return context_.policy.Add(kHeld, format("routes {{ {} {} }}", head, kPostfixHeld), from);
  }
  if (route.held_by != nullptr) {
    const std::string fields = absl::StrReplaceAll(route.fields, {{"\n ", ""}});
    return context_.policy.Add(
        kHeld, format("routes {{\n  {} {}\n  # To send it: {}\n}}", head, kPostfixHeld, fields),
        *route.held_by);
  }
  if (pattern == "*" && sender.empty() && route.fields == "next_hop: \"mx\"") return;
  const bool has_lines = route.fields.contains('\n');
  context_.policy.Add(kRoutes,
                      format("routes {{{}{} {}{}}}", has_lines ? "\n  " : " ", head, route.fields,
                             has_lines ? "\n" : " "),
                      from);
}

void PostfixRouting::Write() {
  for (const std::string_view name :
       {"relayhost", "default_transport", "relay_transport", "smtp_fallback_relay",
        "fallback_relay", "defer_transports"}) {
    context_.Take(name);
  }
  // An expiry holds for every sender and for narrower patterns, too.
  std::set<std::string> with_other_mail;
  std::vector<std::string> order;
  for (const auto& [pattern, from] : patterns_) {
    if (pattern != "*") order.push_back(pattern);
    const Routes& routes = RoutesFor(pattern);
    if (routes.size() == 1 && routes.at("").resolved.delivery.kind == Kind::kRefuse) continue;
    std::string wider = pattern;
    while (with_other_mail.insert(wider).second) wider = WiderPattern(wider);
  }
  order.emplace_back("*");
  std::vector<PostfixSent> sent;
  for (const std::string& pattern : order) {
    const Routes& routes = RoutesFor(pattern);
    const Routes* const wider = pattern == "*" ? nullptr : &RoutesFor(WiderPattern(pattern));
    const Resolved& general = routes.at("").resolved;
    if (general.delivery.kind == Kind::kSend && !IsSingleAddress(pattern) &&
        (wider == nullptr ||
         wider->at("").resolved.delivery.transport != general.delivery.transport ||
         wider->at("").resolved.delivery.hop.text != general.delivery.hop.text)) {
      // All other mail shares the relay host, so a limit of this transport must not be put on it.
      const bool is_shared = wider != nullptr && general.from.name == "relayhost";
      sent.push_back({pattern, general.delivery.transport,
                      is_shared ? PostfixHop() : general.delivery.hop, general.from});
    }
    const bool is_same = wider != nullptr && (wider == &routes || *wider == routes);
    if ((is_same && !with_route_.contains(pattern)) || without_route_.contains(pattern)) continue;
    for (const auto& [sender, route] : routes) {
      WriteRoute(pattern, sender, route, !with_other_mail.contains(pattern));
    }
  }
  WritePostfixLimits(context_, sent);
  routes_.Finish();
}

}  // namespace holdfast::cli
