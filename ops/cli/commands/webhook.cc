// `holdfast webhook ...`: applications that receive mail events over HTTP.
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "base/text.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/session.h"
#include "ops/cli/core/time_span.h"
#include "ops/cli/output/table_print.h"
#include "proto/webhook.grpc.pb.h"

namespace holdfast::cli {
namespace {

using WebhookStub = admin::Webhooks::Stub;

// The options of `add`, `change` and `rotate`. The request's `fields` names those that were given.
struct WebhookOptions {
  admin::WebhookUpdateRequest request;
  std::string authority_file;
  std::string basic_user;
  bool read_secret = false;

  void AddCommon(CLI::App* verb) {
    verb->add_option("NAME", *request.mutable_name(), "name of the webhook")->required();
    verb->add_flag("--secret-stdin", read_secret,
                   "read the signing secret, or listmonk's USER:TOKEN, from standard input");
    verb->add_option("--reason", *request.mutable_reason(), "recorded in the audit log");
  }

  admin::WebhookSettings& Changing(const char* field) {
    request.add_fields(field);
    return *request.mutable_settings();
  }

  void AddText(CLI::App* verb, const char* field, std::string* value, const char* help) {
    verb->add_option_function<std::string>(
        format("--{}", field),
        [this, field, value](const std::string& text) {
          request.add_fields(field);
          *value = text;
        },
        help);
  }

  void AddSettings(CLI::App* verb) {
    admin::WebhookSettings& settings = *request.mutable_settings();
    verb->add_option_function<std::vector<std::string>>(
            "--types",
            [this](const std::vector<std::string>& types) {
              admin::WebhookSettings& changed = Changing("types");
              if (types == std::vector<std::string>{"all"}) return;
              for (const std::string& type : types) changed.add_types(type);
            },
            "only these event types, as in `holdfast events`; or all")
        ->delimiter(',');
    AddText(verb, "user", settings.mutable_user(), "only events of this user's mail");
    AddText(verb, "stream", settings.mutable_stream(), "only events of this stream");
    AddText(verb, "format", settings.mutable_format(),
            "standard (default), mailgun, or listmonk, which reads USER:TOKEN of its API user from "
            "standard input");
    verb->add_option_function<std::string>(
        "--receiver-authority",
        [this](const std::string& file) {
          request.add_fields("authority");
          authority_file = file;
        },
        "PEM certificate of the private CA that verifies the receiver");
    verb->add_option("--basic-auth", basic_user,
                     "user for Basic authentication; the password is read from standard input")
        ->excludes("--secret-stdin");
    verb->add_flag_callback(
        "--allow-http", [this] { Changing("allow_http").set_allow_http(true); },
        "allow an unencrypted http URL beyond loopback");
    verb->add_option_function<uint32_t>(
        "--connections-max",
        [this](uint32_t count) { Changing("connections_max").set_connections_max(count); },
        "concurrent requests in the formats mailgun and listmonk (default 50)");
  }

  // False if the command has failed.
  bool ReadInput(Session& session) {
    std::string* const authority = request.mutable_settings()->mutable_authority();
    if (!authority_file.empty() && !session.ReadPem(authority_file, authority)) return false;
    const char* problem = nullptr;
    const bool is_listmonk = request.settings().format() == "listmonk";
    if (!authority_file.empty() && authority->empty()) {
      problem = "the file of --receiver-authority is empty";
    } else if (basic_user.contains(':')) {
      problem = "--basic-auth takes only the user; the password is read from standard input";
    } else if (!basic_user.empty()) {
      std::string password;
      if (!session.ReadSecret("password", &password)) return false;
      request.set_basic_auth(format("{}:{}", basic_user, password));
      request.add_fields("basic_auth");
    } else if (read_secret || is_listmonk) {
      const char* const prompt = is_listmonk ? "USER:TOKEN of listmonk's API user" : "secret";
      if (!session.ReadSecret(prompt, request.mutable_secret())) return false;
      if (request.secret().empty()) problem = "the secret is empty";
      request.add_fields("secret");
    }
    if (problem != nullptr) session.Fail(problem);
    return problem == nullptr;
  }
};

void PrintStoredWebhook(const admin::WebhookAddResponse& response, const char* result,
                        Session& session) {
  if (session.json()) return session.PrintJson(response);
  session.out() << format("webhook {} {}\n", response.name(), result);
  if (response.secret().empty()) return;
  session.out() << format("signing secret (it is not shown again): {}\n", response.secret());
}

void AddWebhookAdd(CLI::App* webhook, Session& session) {
  CLI::App* const verb =
      webhook->add_subcommand("add", "Post mail events to a URL, and print the signing secret");
  const auto options = std::make_shared<WebhookOptions>();
  options->AddCommon(verb);
  verb->add_option("URL", *options->request.mutable_settings()->mutable_url(),
                   "https URL, or http on loopback; it may contain USER:PASSWORD@")
      ->required();
  options->AddSettings(verb);
  verb->footer(
      "Examples:\n"
      "  holdfast webhook add crm https://crm.example/hook --types bounced,complained\n"
      "  holdfast webhook add lists https://lists.example/webhooks/bounce --format listmonk");
  session.OnChange(verb, [&session, options] {
    if (!options->ReadInput(session)) return;
    const admin::WebhookUpdateRequest& given = options->request;
    admin::WebhookAddRequest request;
    request.set_name(given.name());
    *request.mutable_settings() = given.settings();
    request.set_secret(given.secret());
    request.set_basic_auth(given.basic_auth());
    request.set_reason(given.reason());
    admin::WebhookAddResponse response;
    if (!session.Call(&WebhookStub::WebhookAdd, request, &response)) return;
    PrintStoredWebhook(response, "was added", session);
  });
}

void RunWebhookUpdate(WebhookOptions& options, const char* result, Session& session) {
  if (!options.ReadInput(session)) return;
  admin::WebhookAddResponse response;
  if (!session.Call(&WebhookStub::WebhookUpdate, options.request, &response)) return;
  PrintStoredWebhook(response, result, session);
}

void AddWebhookUpdate(CLI::App* webhook, Session& session) {
  CLI::App* const verb = webhook->add_subcommand(
      "change", "Change the given settings; unsent events go to the new URL");
  const auto options = std::make_shared<WebhookOptions>();
  options->AddCommon(verb);
  options->AddText(verb, "url", options->request.mutable_settings()->mutable_url(), "the new URL");
  options->AddSettings(verb);
  verb->add_flag_callback(
          "--no-basic-auth", [options] { options->request.add_fields("basic_auth"); },
          "end Basic authentication")
      ->excludes("--basic-auth");
  verb->add_flag_callback(
          "--require-https", [options] { options->request.add_fields("allow_http"); },
          "undo --allow-http")
      ->excludes("--allow-http");
  verb->footer(
      "An empty value removes --user, --stream or --receiver-authority.\n\n"
      "Examples:\n"
      "  holdfast webhook change crm --url https://crm.example/events --types all");
  session.OnChange(verb,
                   [&session, options] { RunWebhookUpdate(*options, "was changed", session); });
}

void AddWebhookRotate(CLI::App* webhook, Session& session) {
  CLI::App* const verb = webhook->add_subcommand("rotate", "Replace the signing secret");
  const auto options = std::make_shared<WebhookOptions>();
  options->AddCommon(verb);
  verb->add_option_function<std::string>(
      "--keep-old",
      [options](const std::string& text) {
        options->request.set_keep_old_seconds(SecondsOf("--keep-old", text));
      },
      "how long the old secret signs as well, such as 1d; only in the standard format");
  verb->footer("Examples:\n  holdfast webhook rotate crm --keep-old 1d");
  session.OnChange(verb, [&session, options] {
    if (!options->read_secret) options->request.add_fields("secret");
    RunWebhookUpdate(*options, "has a new secret", session);
  });
}

void PrintEarlierSetAside(const admin::Webhook& webhook, std::ostream& out) {
  if (webhook.set_aside().earlier() == 0) return;
  out << format("{} set aside earlier; send them with: holdfast webhook replay {} --since \"{}\"\n",
                CountOf(webhook.set_aside().earlier(), "more event"), webhook.name(),
                TimeText(webhook.set_aside().earlier_since()));
}

void PrintSetAside(const admin::Webhook& webhook, std::ostream& out) {
  if (!webhook.set_aside().events().empty()) {
    out << format("\nSet aside by {0}; send them again with: holdfast webhook resend {0}\n",
                  webhook.name());
    Table table({{"EVENT"}, {"TIME"}, {"TYPE"}, {"QUEUE ID"}, {"PROBLEM"}});
    for (const auto& one : webhook.set_aside().events()) {
      table.AddRow(
          {one.id(), TimeText(one.time()), one.type(), one.queue_id(), ReasonText(one.problem())});
    }
    table.Print(out);
  }
  PrintEarlierSetAside(webhook, out);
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
    for (const admin::Webhook& one : response.webhooks()) PrintSetAside(one, session.out());
  });
}

// The ids of the events that the webhook has set aside. False if the call failed.
bool FindSetAside(const std::string& name, Session& session, std::vector<std::string>* ids) {
  admin::WebhookListResponse response;
  if (!session.Call(&WebhookStub::WebhookList, admin::WebhookListRequest(), &response))
    return false;
  const auto found = std::ranges::find(response.webhooks(), name, &admin::Webhook::name);
  if (found == response.webhooks().end()) {
    session.Fail(format("there is no webhook `{}`; see `holdfast webhook list`", Shown(name)));
    return false;
  }
  for (const auto& event : found->set_aside().events()) ids->push_back(event.id());
  PrintEarlierSetAside(*found, session.err());
  if (ids->empty()) session.err() << format("webhook {} names no event as set aside\n", name);
  return true;
}

void AddWebhookResend(CLI::App* webhook, Session& session) {
  CLI::App* const verb =
      webhook->add_subcommand("resend", "Send the events that were set aside, or others, again");
  const auto request = std::make_shared<admin::WebhookResendRequest>();
  const auto ids = std::make_shared<std::vector<std::string>>();
  verb->add_option("NAME", *request->mutable_name(), "see `holdfast webhook list`")->required();
  verb->add_option("ID", *ids, "event ids; default: all that were set aside");
  verb->add_flag_callback(
      "--discard", [request] { request->set_discard(true); },
      "send nothing, and no longer list the events as set aside");
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->footer(
      "Examples:\n"
      "  holdfast webhook resend crm\n"
      "  holdfast webhook resend crm 3-1042-0 --discard");
  session.OnChange(verb, [&session, request, ids] {
    if (ids->empty() && request->discard()) ids->emplace_back();
    if (ids->empty() && !FindSetAside(request->name(), session, ids.get())) return;
    admin::WebhookChangeResponse response;
    for (const std::string& id : *ids) {
      request->set_event_id(id);
      session.AllowSeconds(session.options().timeout_seconds);
      if (!session.Call(&WebhookStub::WebhookResend, *request, &response) || session.json())
        continue;
      session.out() << format("{} {}\n", request->discard() ? "discarded" : "sent",
                              id.empty() ? "all events that were set aside" : "event " + id);
    }
    if (session.json()) session.PrintJson(response);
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
    session.Show(&WebhookStub::WebhookChange, *request, [&](const auto&) {
      session.out() << format("webhook {} {}\n", request->name(), result);
    });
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
  AddWebhookUpdate(webhook, session);
  AddWebhookRotate(webhook, session);
  AddWebhookResend(webhook, session);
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
