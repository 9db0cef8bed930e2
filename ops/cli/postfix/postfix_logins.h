// ops/cli/postfix/postfix_logins.h
// The credentials for next hops in smtp_sasl_password_maps. The policy contains only the names of
// secrets; their values are returned separately, for `holdfast secret set`.
// Threads: thread-compatible. Pure.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "ops/cli/postfix/postfix_context.h"
#include "ops/cli/postfix/postfix_hop.h"

namespace holdfast::cli {

struct PostfixSecret {
  std::string name;  // The name in the policy.
  std::string user;
  std::string host;
  std::string password;
  PostfixEntry from;     // Without the password.
  bool is_zone = false;  // `password` is the zone of a DNS blocklist, and there is no user.

  // One API token is both, so the user name must not be written anywhere.
  bool has_secret_user() const { return !user.empty() && user == password; }
};

class PostfixLogins {
 public:
  // `clients`: the settings of each SMTP client, which may name password tables of its own.
  PostfixLogins(const PostfixContext& context, const std::vector<PostfixSettings>& clients);

  // The login for a next hop: looked up by sender if that is enabled, then by host, then by the
  // next hop's text. `settings` is one of `clients`. Null: none is needed. The result lives as long
  // as this object.
  const PostfixSecret* Find(const PostfixSettings& settings, const PostfixHop& hop,
                            const std::string& sender);
  // Senders with a login of their own.
  std::vector<PostfixEntry> Senders() const;
  // Notes that a route is the same for all senders, if some have a login of their own.
  void TellSendersIgnored() const;
  // Notes the entries that no route used.
  void TellUnused() const;
  // Those that the policy names.
  std::vector<PostfixSecret> Secrets() const;

 private:
  struct Table {
    PostfixLookup lookup;
    std::optional<PostfixEntry> by_sender;  // The setting by which a client looks up senders.
    bool has_host_names = false;            // Postfix also matches such keys with MX hosts.
  };

  // Returns a unique name for a secret.
  std::string TakeName(const std::string& host);

  const PostfixContext& context_;
  std::map<std::string, Table> tables_;  // By the value of smtp_sasl_password_maps.
  std::set<const PostfixEntry*> used_;
  std::vector<std::unique_ptr<PostfixSecret>> secrets_;
  // The same by host, user and password.
  std::map<std::tuple<std::string, std::string, std::string>, const PostfixSecret*> known_;
  std::set<std::string> names_;              // Names in use.
  std::map<std::string, int> next_numbers_;  // The next suffix for a name that is in use.
};

}  // namespace holdfast::cli
