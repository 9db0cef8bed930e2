// node/admin/accounts/sessions.h
// ConsoleSessions identifies callers over HTTP. It tries, in this order: a bearer token, the cookie
// of a login link, the cookie of an account, and the headers of a single sign-on proxy.
//
// A login link and its session are in this node's memory, so they need no secrets key, quorum or
// feature level. An account's session is sealed into its cookie, and each node checks it against
// its own records: it needs no write, and survives the loss of a node.
//
// Threads:  thread-safe; only End() waits.
// Lifetime: everything in Parts outlives it.
// Limits:   kLoginLinksMax unused links for each name, and as many link sessions. A further one
//           ends the oldest.
#pragma once

#include <absl/time/time.h>

#include <deque>
#include <functional>
#include <optional>
#include <string>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/status.h"
#include "node/admin/accounts/account.h"
#include "node/admin/core/web_call.h"
#include "node/config/node_settings.h"
#include "proto/accounts.pb.h"
#include "smtp/dns/followed_file.h"

namespace holdfast::node {

inline constexpr int kLoginLinksMax = 100;
inline constexpr absl::Duration kLoginLinkLifetime = absl::Minutes(5);
inline constexpr absl::Duration kSessionLifetime = absl::Hours(12);

class ConsoleSessions {
 public:
  struct Parts {
    RecordStore& records;
    SecretKeys& keys;
    const Clock& clock;
    ConsoleSettings console;
    std::string cluster_id;  // For a node without a cluster, its hostname.
    NodeId node;
    std::function<bool()> requires_totp;
    std::function<bool()> is_removed = [] { return false; };  // This node, from its cluster.
  };
  explicit ConsoleSessions(Parts parts);

  // kUnauthenticated on a removed node, whose accounts and tokens are no longer kept current.
  absl::Status CheckMember() const;
  // kNotFound: the request has no credentials. kUnauthenticated says why they were refused.
  absl::StatusOr<admin::ConsoleSession> Identify(const WebRequest& request);
  // A WebAuthenticator.
  absl::StatusOr<WebCaller> Authenticate(const WebRequest& request);

  // Returns the token. The link and its session work only while `is_admitted`, if set, holds.
  std::string NewLink(const std::string& name, admin::AccessRole role,
                      std::function<bool()> is_admitted = nullptr);

  // These set or clear the cookies of `call`. kPermissionDenied: the link is not valid.
  absl::StatusOr<admin::ConsoleSession> BeginWithLink(const std::string& token, WebCall& call);
  absl::StatusOr<admin::ConsoleSession> Begin(const Account& account, WebCall& call);
  // After an error, the account's sessions may still be valid.
  absl::Status End(WebCall& call, absl::Time deadline);

  bool requires_totp() const { return parts_.requires_totp(); }
  const std::string& cluster_id() const { return parts_.cluster_id; }

 private:
  enum class Cookie { kAccount, kLink };
  struct Link {
    std::string hash;  // Of its token or cookie.
    std::string name;
    admin::AccessRole role = admin::ACCESS_ROLE_UNSET;
    std::function<bool()> is_admitted;
    absl::Duration ends;  // Since boot.
  };
  using Links = std::deque<Link>;  // The oldest first.

  std::string AddLink(Link link, absl::Duration lifetime, Links* links) const;
  Links::const_iterator FindLink(const Links& links, const std::string& token) const;

  std::string CookieName(const WebRequest& request, Cookie cookie) const;
  // An empty value clears it.
  void SetCookie(WebCall& call, Cookie cookie, std::string_view value) const;
  void EndLinkSession(WebCall& call);

  absl::StatusOr<admin::ConsoleSession> ByToken(const std::string& token) const;
  std::optional<admin::ConsoleSession> ByLinkCookie(const std::string& value);
  std::optional<admin::ConsoleSession> ByAccountCookie(const std::string& value) const;
  absl::StatusOr<admin::ConsoleSession> ByProxy(const WebRequest& request, const SsoSettings& sso);

  const Parts parts_;
  const std::string seal_name_;
  Mutex mutex_;
  Links links_ ABSL_GUARDED_BY(mutex_);
  Links link_sessions_ ABSL_GUARDED_BY(mutex_);
  smtp::FollowedFile proxy_secret_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
