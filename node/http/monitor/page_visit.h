// node/http/monitor/page_visit.h
// PageVisit describes the client of a request for the dashboard's data. Local clients may see it
// without mail addresses and receivers' words. Others must authenticate, and then see all of it.
//
// A proxy on this machine makes remote clients look local, so any sign of a proxy marks a request
// as remote. A foreign web page can point its own name at this machine (DNS rebinding), so the
// requested host name must also be a local one.
//
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "node/http/api_server/http_parser.h"
#include "smtp/protocol/ip_address.h"

namespace holdfast::node {

struct PageVisit {
  smtp::Endpoint client;
  smtp::Endpoint server;  // This end of the connection.
  // Header fields; empty: the request has none. They live as long as the request.
  std::string_view host;
  std::string_view referer;
  std::string_view authorization;
  // The last value of X-Forwarded-For, which the nearest proxy wrote.
  std::string_view forwarded_for;
  bool proxied = false;  // The request came, or may have come, through a proxy.
  bool unnamed = false;  // `client` is a load balancer whose PROXY header names no client.
  // It came to the console, where no client counts as local: a TCP proxy leaves no sign in HTTPS.
  bool at_console = false;
};

enum class PageAccess { kOpen, kLogIn, kClosed, kLater, kBroken };

struct PageAnswer {
  PageAccess access = PageAccess::kOpen;
  // Why access is denied, and how to get it. Lines that begin with two spaces are commands.
  std::string text;
  absl::Duration wait;     // With kLater: how long the client is blocked.
  bool logged_in = false;  // With kOpen: the client has authenticated.
};

PageVisit VisitOf(const HttpHead& head, const ApiRequest& request);

// "localhost:7080" of "http://localhost:7080/x".
std::string_view AuthorityOfUrl(std::string_view url);
// "localhost" of "localhost:7080", "::1" of "[::1]:7080".
std::string_view HostOfAuthority(std::string_view authority);

// For throttling. X-Forwarded-For counts only from a local or listed proxy. nullopt: a proxy hides
// the client.
std::optional<smtp::IpAddress> ClientOf(const PageVisit& visit, bool from_listed_proxy = false);

// The TCP connection comes from this machine, possibly from a proxy.
bool FromThisMachine(const PageVisit& visit);
// The client itself is on this machine.
bool IsLocal(const PageVisit& visit);

// How to reach the dashboard if the policy has no `page_login`.
std::string AccessAdvice(const PageVisit& visit);

}  // namespace holdfast::node
