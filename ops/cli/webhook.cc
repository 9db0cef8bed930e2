// `holdfast webhook ...`: applications that receive mail events over HTTP.
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <memory>
#include <string>
#include <vector>

#include "base/text.h"
#include "ops/cli/commands.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/session.h"
#include "ops/cli/time_span.h"
#include "proto/webhook.grpc.pb.h"

namespace holdfast::cli {
namespace {

using WebhookStub = admin::Webhooks::Stub;

void RunWebhookAdd(admin::WebhookAddRequest request, bool read_secret, Session& session) {
  const bool is_listmonk = request.settings().format() == "listmonk";
  if (read_secret || is_listmonk) {
    const char* const prompt = is_listmonk ? "USER:TOKEN of listmonk's API user" : "signing secret";
    if (!session.ReadSecret(prompt, request.mutable_secret())) return;
    if (request.secret().empty()) return session.Fail("the secret is empty");
  }
  admin::WebhookAddResponse response;
  if (!session.Call(&WebhookStub::WebhookAdd, request, &response)) return;
  if (session.json()) return session.PrintJson(response);
  session.out() << format("webhook {} was added\n", response.name());
  if (response.secret().empty()) return;
  session.out() << format("signing secret (it is not shown again): {}\n", response.secret());
}

void AddWebhookAdd(CLI::App* webhook, Session& session) {
  CLI::App* const verb =
      webhook->add_subcommand("add", "Post mail events to a URL, and print the signing secret");
  const auto request = std::make_shared<admin::WebhookAddRequest>();
  const auto read_secret = std::make_shared<bool>(false);
  admin::WebhookSettings* const settings = request->mutable_settings();
  verb->add_option("NAME", *request->mutable_name(), "name of the webhook")->required();
  verb->add_option("URL", *settings->mutable_url(), "https URL, or http with a loopback address")
      ->required();
  verb->add_option_function<std::vector<std::string>>(
          "--types",
          [settings](const std::vector<std::string>& types) {
            for (const std::string& type : types) settings->add_types(type);
          },
          "only these event types, as in `holdfast events`")
      ->delimiter(',');
  verb->add_option("--user", *settings->mutable_user(), "only events of this user's mail");
  verb->add_option("--stream", *settings->mutable_stream(), "only events of this stream");
  verb->add_option("--format", *settings->mutable_format(),
                   "standard (default), mailgun, or listmonk, which reads USER:TOKEN of its API "
                   "user from standard input");
  verb->add_flag("--secret-stdin", *read_secret,
                 "read the signing secret from standard input instead of generating one");
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->footer(
      "Examples:\n"
      "  holdfast webhook add crm https://crm.example/hook --types bounced,complained\n"
      "  holdfast webhook add lists https://lists.example/webhooks/bounce --format listmonk");
  session.OnChange(
      verb, [&session, request, read_secret] { RunWebhookAdd(*request, *read_secret, session); });
}

void AddWebhookList(CLI::App* webhook, Session& session) {
  CLI::App* const verb = webhook->add_subcommand("list", "List webhooks and their progress");
  verb->footer("Examples:\n  holdfast webhook list");
  session.OnRun(verb, [&session] {
    admin::WebhookListResponse response;
    if (!session.Call(&WebhookStub::WebhookList, admin::WebhookListRequest(), &response)) return;
    if (session.json()) return session.PrintJson(response);
    Table table({{"NAME"}, {"STATE"}, {"URL"}, {"TYPES"}, {"SENT"}, {"LAST SUCCESS"}, {"PROBLEM"}});
    for (const admin::Webhook& one : response.webhooks()) {
      const std::string types = format("{}", fmt::join(one.settings().types(), ","));
      table.AddRow({one.name(), one.state(), one.settings().url(), types.empty() ? "all" : types,
                    format("{}", one.events_sent()), TimeText(one.last_success()),
                    ReasonText(one.problem())});
    }
    table.Print(session.out());
  });
}

struct WebhookAction {
  const char* name;
  const char* description;
  const char* result;
};

void AddWebhookChange(CLI::App* webhook, const WebhookAction& action, Session& session) {
  CLI::App* const verb = webhook->add_subcommand(action.name, action.description);
  const auto request = std::make_shared<admin::WebhookChangeRequest>();
  request->set_action(action.name);
  const bool is_replay = request->action() == "replay";
  verb->add_option("NAME", *request->mutable_name(), "see `holdfast webhook list`")->required();
  if (is_replay) {
    verb->add_option_function<std::string>(
            "--since",
            [request](const std::string& text) {
              request->mutable_since()->set_seconds(MomentOf("--since", text));
            },
            "start time: 2d, 12h, 30m, or \"2026-12-17 09:00\"")
        ->required();
  }
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->footer(format("Examples:\n  holdfast webhook {} crm{}", action.name,
                      is_replay ? " --since 2d" : ""));
  session.OnChange(verb, [&session, request, result = action.result] {
    admin::WebhookChangeResponse response;
    if (!session.Call(&WebhookStub::WebhookChange, *request, &response)) return;
    if (session.json()) return session.PrintJson(response);
    session.out() << format("webhook {} {}\n", request->name(), result);
  });
}

}  // namespace

void AddWebhook(CLI::App& app, Session& session) {
  CLI::App* const webhook =
      app.add_subcommand("webhook", "Manage the applications that receive mail events over HTTP");
  webhook->require_subcommand(1);
  webhook->footer(
      "Examples:\n"
      "  holdfast webhook add crm https://crm.example/hook --types bounced,complained\n"
      "  holdfast webhook list");
  AddWebhookAdd(webhook, session);
  AddWebhookList(webhook, session);
  for (const WebhookAction& action : {
           WebhookAction{"remove", "Remove a webhook", "was removed"},
           WebhookAction{"pause", "Stop sending; events wait in the history", "is paused"},
           WebhookAction{"resume", "Continue after the last acknowledged event", "was resumed"},
           WebhookAction{"replay", "Send all events since a time again", "sends the events again"},
       }) {
    AddWebhookChange(webhook, action, session);
  }
}

}  // namespace holdfast::cli
