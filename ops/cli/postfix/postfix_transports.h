// ops/cli/postfix/postfix_transports.h
// Where mail goes: the transports, relay hosts and their tables become routes, suppressions and
// limits of the policy.
//
// Each domain pattern that the configuration names is resolved as trivial-rewrite(8) does, for each
// sender that it names: the transport of the domain's class or of the sender, then the relay host
// of the sender or relayhost, and transport_maps over both. A pattern gets routes if the result
// differs from that of the next wider one.
// Threads: thread-compatible. Pure. Lifetime: the context, classes and rules outlive it.
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "ops/cli/postfix/postfix_classes.h"
#include "ops/cli/postfix/postfix_context.h"
#include "ops/cli/postfix/postfix_hop.h"
#include "ops/cli/postfix/postfix_routes.h"
#include "ops/cli/postfix/postfix_rules.h"

namespace holdfast::cli {

class PostfixRouting {
 public:
  // After rules->Write(). The mail that they hold gets routes to held.invalid.
  PostfixRouting(const PostfixContext& context, const PostfixClasses& classes,
                 PostfixMailRules* rules);

  // What Postfix does with mail for a pattern's domains, from a sender that no table names.
  PostfixDelivery::Kind KindFor(const std::string& pattern) const;
  // The addresses and domain patterns that the configuration names, "*" included.
  const std::map<std::string, PostfixEntry, std::less<>>& patterns() const { return patterns_; }

  struct Primary {
    std::string hosts;
    std::string tls;  // For the profile. Empty: the general level.
    bool operator==(const Primary&) const = default;
  };
  // The next hop of a pattern as the primary of a hosted domain. No hosts if its route has more
  // than a primary can have, such as a login, or depends on the sender.
  Primary PrimaryFor(const std::string& pattern);
  // Whether a node can verify recipients on the pattern's route.
  bool CanVerify(const std::string& pattern);
  // Writes the route of a pattern in patterns() even if the next wider one is the same.
  void KeepRoute(const std::string& pattern) { with_route_.insert(pattern); }
  // A hosted domain must not have a route.
  void OmitRoute(const std::string& domain) { without_route_.insert(domain); }

  // Once.
  void Write();
  std::vector<std::string> CertificateCommands() const { return routes_.CertificateCommands(); }
  std::vector<PostfixSecret> Secrets() const { return routes_.logins().Secrets(); }

 private:
  struct Resolved {
    PostfixDelivery delivery;
    PostfixEntry from;
    bool by_sender = true;  // Another sender could have another result.
  };
  struct Route {
    Resolved resolved;
    std::string fields;
    const PostfixEntry* held_by = nullptr;
    bool operator==(const Route& other) const {
      return resolved.delivery.kind == other.resolved.delivery.kind && fields == other.fields &&
             held_by == other.held_by;
    }
  };
  using Routes = std::map<std::string, Route>;  // By sender; "" for all others.

  void ReadPatterns();
  void ReadSenders();
  void ReadHeld(PostfixMailRules* rules);
  const PostfixEntry* FindTransport(const std::string& pattern) const;
  // Before transport_maps. `of`: null for the default class.
  Resolved ResolveClass(const PostfixClass* of, const std::string& sender) const;
  Resolved Resolve(const std::string& pattern, const std::string& sender) const;
  Route RouteFor(const std::string& pattern, const std::string& sender);
  const Routes& RoutesFor(const std::string& pattern);
  const Routes& RoutesInEffect(const std::string& pattern);
  std::string WiderPattern(std::string_view pattern) const;
  // `returns_at_once`: no mail below the pattern is sent, so it can have an expiry of its own.
  void WriteRoute(const std::string& pattern, const std::string& sender, const Route& route,
                  bool returns_at_once);

  const PostfixContext& context_;
  const PostfixClasses& classes_;
  PostfixRoutes routes_;
  const bool parents_match_;
  const PostfixLookup transports_;
  const PostfixLookup sender_transports_;
  const PostfixLookup sender_relays_;
  std::map<std::string, PostfixEntry, std::less<>> patterns_;
  std::set<std::string, std::less<>> tls_patterns_;
  std::set<std::string> without_route_;
  std::set<std::string> with_route_;
  std::set<std::string> with_addresses_;         // The domains of the addresses in patterns_.
  std::map<std::string, PostfixEntry> senders_;  // "a@x", "@x", "<>".
  std::map<std::string, Routes> held_;           // By pattern.
  // By class, entry of transport_maps and TLS pattern. Thousands of domains may share one result.
  std::map<std::tuple<const PostfixClass*, const PostfixEntry*, std::string>, Routes> results_;
};

}  // namespace holdfast::cli
