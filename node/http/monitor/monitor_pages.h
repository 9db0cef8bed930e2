// node/http/monitor/monitor_pages.h
// The read-only pages of a node, as services for ApiServer:
//
//   /               the console, with /assets/*
//   /overview.json  admin.OverviewResponse; not for everybody (page_visit.h)
//   /status.json    admin.StatusResponse         /healthz  200 while the process works
//   /metrics        Prometheus text              /readyz   200 while mail is accepted, or 503 + why
//
// Threads:  `overview_json` runs on the server's worker, and may block. The other sources run on
//           its io threads and must not block, so a health check never waits for the worker.
// Lifetime: what the sources refer to outlives ApiServer::Stop().
#pragma once

#include <absl/status/status.h>

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "node/http/api_server/http_service.h"
#include "node/http/console/console_files.h"
#include "node/http/monitor/page_visit.h"

namespace holdfast::node {

// Only `ready` is required. A page without its source is not served.
struct HttpSources {
  // OK, or the reason why the node does not accept mail.
  std::function<absl::Status()> ready;
  // For /readyz/caught-up: whether the replicas have caught up once since the node started.
  std::function<bool()> caught_up = [] { return true; };
  std::function<std::string()> metrics_text;
  std::function<std::string()> status_json;
  // The dashboard's data: AdminJson() of an OverviewResponse, or empty while the node is starting.
  std::function<std::string(bool logged_in)> overview_json;
  // Who may see that. Default: clients on this machine.
  std::function<PageAnswer(const PageVisit&)> may_view;
  std::span<const ConsoleFile> files;
};

std::unique_ptr<HttpService> MakeMonitorPages(HttpSources sources);

// Returns the key authorization of an HTTP-01 challenge (RFC 8555 section 8.3), if there is one.
using FindAcmeChallenge = std::function<std::optional<std::string>(const std::string& token)>;
// Serves only /.well-known/acme-challenge/TOKEN, for any Host. It answers 503 until `has_started`.
std::unique_ptr<HttpService> MakeChallengePages(std::function<bool()> has_started,
                                                FindAcmeChallenge find);

// For the listener of either service.
HttpListenerOptions MonitorListenerOptions(const SocketAddress& address,
                                           const AdminSettings& admin);

}  // namespace holdfast::node
