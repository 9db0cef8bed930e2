// ops/cli/postfix/postfix_servers.h
// The SMTP servers of master.cf, with the addresses that they listen on and their own settings.
// Threads: pure functions.
#pragma once

#include <string>
#include <vector>

#include "node/config/network_address.h"
#include "ops/cli/postfix/postfix_context.h"

namespace holdfast::cli {

struct PostfixServer {
  PostfixEntry at;           // The line of master.cf, named like the service.
  PostfixSettings settings;  // With its -o options. For postscreen, also those of smtpd behind it.
  std::vector<PostfixEntry> overrides;
  std::vector<std::string> addresses;
  std::string port;
  bool implicit_tls = false;
  // Decided by WritePostfixAccess().
  bool accepts_untrusted = false;  // For the relay domains.
  bool defers_relaying = false;    // For other domains, to some untrusted clients.
  bool accepts_users = false;      // After SMTP AUTH, for any domain.
  bool requires_auth = false;      // It refuses every client that has not authenticated.
  bool admits_by_sender = false;   // Only a table of senders let some untrusted clients in.
  std::vector<std::string> mynetworks = {};
  std::vector<node::Network> trusted = {};  // Those that can reach it.
};

// Without a master.cf there is one server, on port 25.
std::vector<PostfixServer> ReadPostfixServers(const PostfixContext& context);

// The addresses of inet_interfaces in the families of inet_protocols; "0.0.0.0" and "::" for `all`.
// A host name is looked up in /etc/hosts, and noted as not possible if it is not there.
std::vector<std::string> PostfixInterfaces(const PostfixContext& context);
bool PostfixUsesFamily(const PostfixSettings& settings, bool ipv4);

// Reports each receive_override_options with this word, which turned off what is now a rule.
void TellPostfixOverride(const PostfixContext& context, const std::vector<PostfixServer>& servers,
                         std::string_view word);

bool IsIpv4Text(std::string_view address);
bool IsLoopbackText(std::string_view address);
bool IsWildcardText(std::string_view address);

}  // namespace holdfast::cli
