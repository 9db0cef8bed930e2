// node/http/compat/provider_routes.h
// Serves the parts of Mailgun's and SendGrid's HTTP APIs that applications use to send mail, so
// that their clients work with another base URL and a Holdfast API key.
//
//   POST             /v3/{domain}/messages, /v3/{domain}/messages.mime      Mailgun
//   GET              /v3/{domain}/events
//   GET POST DELETE  /v3/{domain}/bounces, complaints, unsubscribes
//                    /v3/{domain}/templates: see mailgun_templates.h
//   POST             /v3/mail/send                                          SendGrid
//
// {domain} is not used: the key's user decides what may be sent and seen.
//
// Threads:  the handlers are thread-safe, and block.
// Lifetime: everything in ProviderParts outlives the router's use.
#pragma once

#include "node/replication/env/node_env.h"

namespace holdfast {
class Clock;
}

namespace holdfast::node {

class ApiRouter;
class History;
class Mailings;
class MessageSubmitter;
class PolicyHolder;
class Suppressions;
class TemplateStore;

struct ProviderParts : NodeEnv {
  MessageSubmitter& submitter;
  Mailings& mailings;
  Suppressions& suppressions;
  TemplateStore& templates;
  History* history;  // Null: it is disabled.
};

void AddProviderRoutes(const ProviderParts& parts, ApiRouter& router);

}  // namespace holdfast::node
