// `holdfast admin ...`: administrators' accounts for the web console.
#include <absl/strings/ascii.h>
#include <absl/time/clock.h>

#include <CLI/CLI.hpp>
#include <memory>
#include <string>

#include "base/text.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/commands/console.h"
#include "ops/cli/core/confirmation.h"
#include "ops/cli/core/session.h"
#include "ops/cli/core/time_span.h"
#include "ops/cli/output/table_print.h"
#include "proto/accounts.grpc.pb.h"

namespace holdfast::cli {
namespace {

using AccountsStub = admin::Accounts::Stub;

void PrintInvitation(Session& session, const std::string& name, const admin::ConsoleLink& link) {
  session.err() << format("Send this invitation to {}. It works once, until {}:\n", name,
                          TimeText(link.expires()));
  if (!link.url().empty()) return PrintConsoleLink(session, link);
  session.out() << format("#/invitation/{}\n", link.token());
  session.err() << "This node serves no console; append that to another node's console URL.\n";
}

template <typename Request>
std::shared_ptr<Request> AddAccountArguments(CLI::App* verb) {
  auto request = std::make_shared<Request>();
  verb->add_option("NAME", *request->mutable_name(), "the account's name")->required();
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  return request;
}

template <typename Request>
void AddAccountRole(CLI::App* verb, const std::shared_ptr<Request>& request) {
  const auto take = [request](const std::string& text) {
    admin::AccessRole role = admin::ACCESS_ROLE_UNSET;
    if (!admin::AccessRole_Parse(absl::AsciiStrToUpper(text), &role) || role == admin::MEMBER) {
      throw CLI::ValidationError("--role", "expected viewer, helpdesk or operator");
    }
    request->set_role(role);
  };
  verb->add_option_function<std::string>("--role", take, "viewer, helpdesk or operator")
      ->required();
}

void AddAccountAdd(CLI::App* group, Session& session) {
  CLI::App* const verb =
      group->add_subcommand("add", "Create an account, and print its invitation");
  const auto request = AddAccountArguments<admin::AccountAddRequest>(verb);
  AddAccountRole(verb, request);
  verb->add_flag_function(
      "--no-password", [request](int64_t) { request->set_no_password(true); },
      "create no invitation: the account is for single sign-on or tokens");
  verb->add_flag_function(
      "--force", [request](int64_t) { request->set_force(true); },
      "create it even if a node may lack the secrets key");
  verb->footer(
      "Examples:\n"
      "  holdfast admin add anna --role helpdesk\n"
      "  holdfast admin add reports --role viewer --no-password");
  const CLI::Option* const if_missing = verb->add_flag("--if-missing")->description(kIfMissingHelp);
  session.OnChange(verb, [&session, request, if_missing] {
    admin::AccountListResponse list;
    if (*if_missing &&
        (!session.Call(&AccountsStub::AccountList, {}, &list) ||
         NoteIfExists(session,
                      std::ranges::contains(list.accounts(), absl::AsciiStrToLower(request->name()),
                                            &admin::Account::name),
                      "account " + request->name())))
      return;
    session.Show(&AccountsStub::AccountAdd, *request, [&](const auto& response) {
      if (response.has_invitation()) {
        return PrintInvitation(session, request->name(), response.invitation());
      }
      session.out() << request->name() << " was added\n";
    });
  });
}

std::string AccountLoginText(const admin::Account& account) {
  if (account.has_password_set()) return account.has_totp() ? "password and TOTP" : "password";
  if (!account.has_invitation_expires()) return "no password";
  const bool is_open = absl::Now() < absl::FromUnixSeconds(account.invitation_expires().seconds());
  return is_open ? "invited" : "invitation expired";
}

void AddAccountList(CLI::App* group, Session& session) {
  CLI::App* const verb = group->add_subcommand("list", "List the accounts and their tokens");
  verb->footer("Examples:\n  holdfast admin list");
  session.OnRun(verb, [&session] {
    admin::AccountListResponse response;
    if (!session.Call(&AccountsStub::AccountList, admin::AccountListRequest(), &response)) return;
    if (session.json()) return session.PrintJson(response);
    Table accounts({{"NAME"}, {"ROLE"}, {"LOGIN"}, {"ADDED"}});
    Table tokens({{"TOKEN"}, {"ACCOUNT"}, {"EXPIRES"}, {"NOTE"}});
    bool has_tokens = false;
    for (const admin::Account& one : response.accounts()) {
      accounts.AddRow(
          {one.name(), AccountRoleText(one.role()), AccountLoginText(one), TimeText(one.added())});
      for (const admin::AccountToken& token : one.tokens()) {
        tokens.AddRow({token.id(), one.name(), TimeText(token.expires()), token.comment()});
        has_tokens = true;
      }
    }
    accounts.Print(session.out());
    if (has_tokens) tokens.Print(session.out() << '\n');
  });
}

void AddAccountChange(CLI::App* group, Session& session) {
  CLI::App* const verb = group->add_subcommand("change", "Change an account's role");
  const auto request = AddAccountArguments<admin::AccountChangeRequest>(verb);
  AddAccountRole(verb, request);
  verb->footer("Examples:\n  holdfast admin change anna --role operator");
  session.OnChange(verb, [&session, request] {
    session.Show(&AccountsStub::AccountChange, *request, [&](const auto&) {
      session.out() << format("{} has the role {}\n", request->name(),
                              AccountRoleText(request->role()));
    });
  });
}

void AddAccountReset(CLI::App* group, Session& session) {
  CLI::App* const verb =
      group->add_subcommand("reset", "Delete an account's credentials, and print a new invitation");
  const auto request = AddAccountArguments<admin::AccountResetRequest>(verb);
  AddYesFlag(verb);
  verb->footer(
      "The password, the TOTP secret, all sessions and all tokens stop working.\n"
      "Examples:\n  holdfast admin reset anna --reason 'lost phone'");
  session.OnChange(verb, [&session, verb, request] {
    if (ShouldAsk(session, *verb) &&
        !Confirm(session,
                 format("Delete the password, TOTP secret and tokens of {}", request->name()))) {
      return;
    }
    session.Show(&AccountsStub::AccountReset, *request, [&](const auto& response) {
      PrintInvitation(session, request->name(), response.invitation());
    });
  });
}

void AddAccountRemove(CLI::App* group, Session& session) {
  CLI::App* const verb =
      group->add_subcommand("remove", "Remove an account, with its sessions and tokens");
  const auto request = AddAccountArguments<admin::AccountRemoveRequest>(verb);
  AddYesFlag(verb);
  verb->footer("Examples:\n  holdfast admin remove anna");
  session.OnChange(verb, [&session, verb, request] {
    if (ShouldAsk(session, *verb) && !Confirm(session, format("Remove {}", request->name())))
      return;
    session.Show(&AccountsStub::AccountRemove, *request,
                 [&](const auto&) { session.out() << request->name() << " was removed\n"; });
  });
}

// `text`: a duration, or the last valid day in UTC.
uint64_t TokenLifetimeOf(const std::string& text) {
  absl::Time day;
  if (!absl::ParseTime("%Y-%m-%d", text, &day, nullptr)) return SecondsOf("--expires", text);
  const int64_t seconds = absl::ToInt64Seconds(day + absl::Hours(24) - absl::Now());
  if (seconds <= 0) throw CLI::ValidationError("--expires", "the date is in the past");
  return static_cast<uint64_t>(seconds);
}

void RevokeAccountToken(Session& session, const admin::AccountTokenAddRequest& arguments,
                        const std::string& id) {
  admin::AccountTokenRemoveRequest request;
  request.set_name(arguments.name());
  request.set_reason(arguments.reason());
  request.set_id(id);
  session.Show(&AccountsStub::AccountTokenRemove, request,
               [&](const auto&) { session.out() << format("token {} was revoked\n", id); });
}

void AddAccountToken(CLI::App* group, Session& session) {
  CLI::App* const verb =
      group->add_subcommand("token", "Create or revoke a token for the admin API over HTTP");
  const auto request = AddAccountArguments<admin::AccountTokenAddRequest>(verb);
  const auto id = std::make_shared<std::string>();
  verb->add_option_function<std::string>(
      "--expires",
      [request](const std::string& text) { request->set_lifetime_seconds(TokenLifetimeOf(text)); },
      "a date such as 2027-11-30, or a duration; default: 90d");
  verb->add_option("--note", *request->mutable_comment(), "what the token is used for");
  verb->add_option("--revoke", *id, "revoke this token; see `holdfast admin list`")
      ->excludes("--expires", "--note");
  verb->footer(
      "A token has the role of its account.\n"
      "Examples:\n"
      "  holdfast admin token reports --expires 90d\n"
      "  holdfast admin token reports --revoke 3fa85f64");
  session.OnChange(verb, [&session, verb, request, id] {
    if (verb->count("--revoke") > 0) return RevokeAccountToken(session, *request, *id);
    session.Show(&AccountsStub::AccountTokenAdd, *request, [&](const auto& response) {
      session.err() << format("Token {} expires {}, and is shown only once:\n", response.id(),
                              TimeText(response.expires()));
      session.out() << response.token() << '\n';
    });
  });
}

}  // namespace

void AddAdmin(CLI::App& app, Session& session) {
  CLI::App* const group =
      app.add_subcommand("admin", "Manage administrators' accounts for the web console");
  group->require_subcommand(1);
  group->footer(
      "For the command line on another machine, see `holdfast cert admin`.\n"
      "Examples:\n  holdfast admin add anna --role helpdesk\n  holdfast admin list");
  for (const auto add : {AddAccountAdd, AddAccountList, AddAccountChange, AddAccountReset,
                         AddAccountRemove, AddAccountToken}) {
    add(group, session);
  }
}

}  // namespace holdfast::cli
