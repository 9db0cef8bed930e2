#include "ops/cli/commands/explain_reply.h"

#include <string>
#include <string_view>

#include "base/text.h"
#include "ops/cli/output/table_print.h"
#include "proto/explain.grpc.pb.h"

namespace holdfast::cli {

std::shared_ptr<admin::ExplainReplyRequest> AddReplyOptions(CLI::App& explain,
                                                            CLI::Option& recipient) {
  auto request = std::make_shared<admin::ExplainReplyRequest>();
  CLI::Option* const reply =
      explain.add_option("--reply", *request->mutable_reply(),
                         "classify this 4xx or 5xx reply of a remote server instead");
  reply->excludes(&recipient)->excludes("--test-route");
  reply->each([&recipient](const std::string&) { recipient.required(false); });
  explain
      .add_option("--stage", *request->mutable_stage(),
                  "what the reply answers: connect, auth, mail, rcpt (default) or data")
      ->needs(reply);
  explain.add_option("--next-hop", *request->mutable_host(), "the host that replies")->needs(reply);
  explain
      .add_flag_callback(
          "--configured", [request] { request->set_configured(true); },
          "the host is that of a route, or a primary")
      ->needs(reply);
  return request;
}

void RunExplainReply(Session& session, const admin::ExplainReplyRequest& request) {
  admin::ExplainReplyResponse response;
  if (!session.Call(&admin::Explain::Stub::ExplainReply, request, &response)) return;
  if (session.json()) return session.PrintJson(response);
  const auto print = [&session](std::string_view topic, const std::string& text) {
    if (!text.empty()) session.out() << format("{:<12} {}\n", topic, Shown(text, text.size()));
  };
  print("cause", response.cause());
  print("scope", response.scope());
  print("certain", response.certain() ? "yes" : "no");
  print("rule", response.rule());
  print("outcome rule", response.outcome_rule());
  print("action", response.action());
  print("bounce class", response.bounce_class());
  print("advice", response.advice());
}

}  // namespace holdfast::cli
