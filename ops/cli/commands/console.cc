// `holdfast console`: a login link for the web console.
#include "ops/cli/commands/console.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>

#include <CLI/CLI.hpp>
#include <memory>

#include "base/shell_word.h"
#include "base/text.h"
#include "ops/cli/commands/commands.h"
#include "proto/accounts.grpc.pb.h"

namespace holdfast::cli {

std::string AccountRoleText(admin::AccessRole role) {
  return absl::AsciiStrToLower(admin::AccessRole_Name(role));
}

void PrintConsoleLink(Session& session, const admin::ConsoleLink& link) {
  session.out() << link.url() << std::endl;
  const std::string& address = link.loopback_address();
  const size_t colon = address.rfind(':');
  if (colon == std::string::npos) return;
  // Printed in any case, because sudo hides SSH_CONNECTION.
  const std::string host = address.substr(0, colon);
  // The node's hostname may be an address literal, which ssh takes only without its brackets.
  const std::string server =
      absl::StrReplaceAll(link.hostname(), {{"[IPv6:", ""}, {"[", ""}, {"]", ""}});
  session.err() << format(
      "From another machine, open a tunnel first{}:\n  ssh -N -L {} {}\n",
      host == "127.0.0.1" ? "" : format(", and replace {} in the link with localhost", host),
      ShellWord(format("{}:{}", address.substr(colon + 1), address)), ShellWord(server));
}

void AddConsole(CLI::App& app, Session& session) {
  CLI::App* const verb = app.add_subcommand("console", "Print a login link for the web console");
  const auto request = std::make_shared<admin::SessionLinkRequest>();
  verb->add_flag_function(
      "--local", [request](int64_t) { request->set_local(true); },
      "link to this node's http_address, bypassing load balancers and single sign-on");
  verb->footer(
      "The link works only on the node that created it, and needs no account or quorum.\n"
      "Examples:\n  holdfast console\n  holdfast console --local");
  session.OnRun(verb, [&session, request] {
    admin::SessionLinkResponse response;
    if (!session.Call(&admin::Sessions::Stub::SessionLink, *request, &response)) return;
    if (session.json()) return session.PrintJson(response);
    session.err() << format(
        "This link logs you in as {} ({}). It works once, within five minutes:\n", response.name(),
        AccountRoleText(response.role()));
    const admin::ConsoleLink& link = response.link();
    PrintConsoleLink(session, link);
    if (link.loopback_address().empty() && !link.url().contains("//" + link.hostname())) {
      session.err() << "If a load balancer sends you to another node, use --local.\n";
    }
  });
}

}  // namespace holdfast::cli
