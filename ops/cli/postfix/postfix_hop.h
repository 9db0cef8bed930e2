// ops/cli/postfix/postfix_hop.h
// Parses the next hops and transports in relayhost, transport_maps and *_transport.
// Threads: pure functions.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "ops/cli/postfix/postfix_text.h"

namespace holdfast::cli {

struct PostfixHop {
  std::string text;                 // Verbatim, as a key for table lookups; empty: none.
  std::string host;                 // Empty: the MX hosts of the recipient's domain.
  std::string port;                 // Empty: smtp_tcp_port.
  bool is_host = false;             // No MX lookup.
  std::vector<std::string> others;  // The fallback hosts after it.
};

// "[smtp.example.net]:587", "example.net", "192.0.2.1".
PostfixHop ReadPostfixHop(std::string_view text);
// "25" of "smtp"; a number or an unknown name as it is.
std::string PostfixPort(std::string_view text);

struct PostfixDelivery {
  enum class Kind {
    kKeep,     // ":", as if there were no table.
    kSend,     // By SMTP, or by LMTP over TCP.
    kRefuse,   // Bounced.
    kRetry,    // Deferred until the configuration changes.
    kDiscard,  // Silently discarded.
    kNone,     // Not supported.
  };
  Kind kind = Kind::kKeep;
  std::string transport;  // "smtp", "relay", or a custom transport.
  PostfixHop hop;
  std::string why;  // For kNone.
};

// The delivery transports of master.cf, by name. Without a master.cf, Postfix's default transports
// are assumed.
// Lifetime: `services` outlive it.
class PostfixTransports {
 public:
  explicit PostfixTransports(const std::vector<PostfixService>& services);

  // Null: master.cf has none.
  const PostfixService* Find(std::string_view name) const;
  // The transport's command: "smtp", "lmtp", "pipe". Empty: unknown.
  std::string CommandOf(std::string_view name) const;

 private:
  const bool is_given_;
  std::map<std::string_view, const PostfixService*> by_name_;
};

// "transport:nexthop".
PostfixDelivery ReadPostfixDelivery(std::string_view text, const PostfixTransports& transports);

}  // namespace holdfast::cli
