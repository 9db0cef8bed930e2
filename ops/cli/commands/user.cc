// `holdfast user ...`: SMTP AUTH users, and their keys for the HTTP API.
#include <sys/random.h>

#include <fmt/ranges.h>
#include <google/protobuf/struct.pb.h>

#include <absl/strings/ascii.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <utility>

#include "base/check.h"
#include "base/text.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/commands/user_import.h"
#include "ops/cli/core/confirmation.h"
#include "ops/cli/core/session.h"
#include "ops/cli/core/time_span.h"
#include "ops/cli/output/table_print.h"
#include "proto/mailing.grpc.pb.h"
#include "proto/suppression.grpc.pb.h"
#include "proto/users.grpc.pb.h"

namespace holdfast::cli {
namespace {

using UserStub = admin::Users::Stub;

// A password from standard input, or a generated one that is shown once.
struct Password {
  bool given = false;

  void AddOption(CLI::App* verb) {
    verb->add_flag("--password-stdin", given,
                   "read the password from standard input; default: generate one and show it once");
  }
  bool Get(const std::string& user, Session& session, std::string* password) const {
    if (given) return session.ReadSecret("password of " + user, password);
    *password = NewPassword();
    return true;
  }
  void Show(const std::string& user, const std::string& password, Session& session) const {
    if (session.json()) {
      // A password that the caller supplied is not echoed.
      google::protobuf::Struct answer;
      (*answer.mutable_fields())["name"].set_string_value(user);
      if (!given) (*answer.mutable_fields())["password"].set_string_value(password);
      session.PrintJson(answer);
    } else if (!given) {
      session.out() << "password, shown once: " << password << '\n';
    }
  }
};

void AddListOption(CLI::App* verb, const char* name,
                   google::protobuf::RepeatedPtrField<std::string>* out, const char* text) {
  verb->add_option_function<std::vector<std::string>>(
          name,
          [out](const std::vector<std::string>& all) {
            for (const std::string& one : all) *out->Add() = one;
          },
          text)
      ->delimiter(',')
      ->allow_extra_args(false);
}

std::string ListOr(const google::protobuf::RepeatedPtrField<std::string>& all,
                   const std::string& none) {
  return all.empty() ? none : format("{}", fmt::join(all, ", "));
}

void AddUserAdd(CLI::App* user, Session& session) {
  CLI::App* const verb = user->add_subcommand("add", "Add a user");
  const auto request = std::make_shared<admin::UserAddRequest>();
  const auto password = std::make_shared<Password>();
  verb->add_option("NAME", *request->mutable_name(), "user name for SMTP AUTH")->required();
  AddUserRights(verb, request->mutable_rights());
  password->AddOption(verb);
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  const CLI::Option* const if_missing = verb->add_flag("--if-missing")->description(kIfMissingHelp);
  verb->footer(
      "Examples:\n"
      "  holdfast user add billing --senders @shop.example --contact anna@example.com\n"
      "  holdfast user add shop --senders @shop.example --rate-limit 2000/1h\n"
      "  holdfast user add scanner --senders scans@example.com --networks 10.1.0.0/16\n"
      "  holdfast user add billing --senders @shop.example --password-stdin < file");
  session.OnChange(verb, [&session, request, password, if_missing] {
    admin::UserListResponse list;
    const auto is_local = [name = absl::AsciiStrToLower(request->name())](const admin::User& one) {
      return one.name() == name && one.directory().empty();
    };
    if (*if_missing && (!session.Call(&UserStub::UserList, {}, &list) ||
                        NoteIfExists(session, std::ranges::any_of(list.users(), is_local),
                                     "user " + request->name())))
      return;
    if (!password->Get(request->name(), session, request->mutable_password())) return;
    admin::UserAddResponse response;
    if (!session.Call(&UserStub::UserAdd, *request, &response)) return;
    password->Show(request->name(), request->password(), session);
    for (const std::string& text : response.warnings())
      session.err() << "note: " << Shown(text) << '\n';
    if (request->rights().senders().empty()) {
      session.err() << "note: " << request->name()
                    << " may use any sender address. Restrict it with --senders.\n";
    }
  });
}

std::string LimitsText(const admin::UserRights& rights) {
  std::string text;
  if (!rights.limit().empty()) text += ", at most " + rights.limit() + " recipients";
  if (rights.has_message_bytes_max()) {
    text += format(", messages of at most {} bytes", rights.message_bytes_max());
  }
  if (rights.has_connections_max()) {
    text += format(", at most {}", CountOf(rights.connections_max(), "connection"));
  }
  return text;
}

void AddChange(CLI::App* user, Session& session) {
  CLI::App* const verb = user->add_subcommand(
      "change", "Change a user's permissions and limits; a given list replaces the old one");
  const auto request = std::make_shared<admin::UserChangeRequest>();
  verb->add_option("NAME", *request->mutable_name(), "see `holdfast user list`")->required();
  AddUserRights(verb, request->mutable_rights());
  verb->add_flag_callback(
      "--any-sender", [request] { request->set_any_sender(true); }, "allow any sender address");
  verb->add_flag_callback(
      "--any-network", [request] { request->set_any_network(true); },
      "allow authentication from any network");
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->footer("Examples:\n  holdfast user change billing --senders @shop.example,@shop.test");
  session.OnChange(verb, [&session, request] {
    session.Show(&UserStub::UserChange, *request, [&](const auto& response) {
      session.out() << format("{} may send as {}, from {}{}\n", request->name(),
                              ListOr(response.rights().senders(), "anybody"),
                              ListOr(response.rights().networks(), "anywhere"),
                              LimitsText(response.rights()));
    });
  });
}

void NoteApiKeys(const std::string& user, Session& session) {
  admin::ApiKeyListRequest request;
  request.set_user(user);
  admin::ApiKeyListResponse response;
  if (!session.Ask(&admin::ApiKeys::Stub::ApiKeyList, request, &response).ok()) return;
  if (response.keys().empty()) return;
  session.err() << format(
      "note: the API keys of {0} stay valid; see `holdfast user key list {0}`\n", user);
}

void AddPassword(CLI::App* user, Session& session) {
  CLI::App* const verb = user->add_subcommand("passwd", "Change a user's password");
  const auto request = std::make_shared<admin::UserPasswordRequest>();
  const auto password = std::make_shared<Password>();
  verb->add_option("NAME", *request->mutable_name(), "see `holdfast user list`")->required();
  verb->add_option_function<std::string>(
      "--keep-old",
      [request](const std::string& text) {
        request->set_keep_old_seconds(SecondsOf("--keep-old", text));
      },
      "how long the old password remains valid, such as 7d");
  password->AddOption(verb);
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->footer(
      "Examples:\n"
      "  holdfast user passwd billing --keep-old 7d    # clients can change one by one\n"
      "  holdfast user passwd billing                  # the old one expires now");
  session.OnChange(verb, [&session, request, password] {
    if (!password->Get(request->name(), session, request->mutable_password())) return;
    admin::UserPasswordResponse response;
    if (!session.Call(&UserStub::UserPassword, *request, &response)) return;
    password->Show(request->name(), request->password(), session);
    NoteApiKeys(request->name(), session);
  });
}

// "1,204 of 2000/1h".
std::string UseText(const admin::User& user) {
  if (user.rights().limit().empty()) return "-";
  return format("{} of {}", CountText(user.recipients_used()), user.rights().limit());
}

// When the password was set, or where it comes from.
std::string PasswordText(const admin::User& user) {
  if (user.password_kind() == admin::User::DIRECTORY) return "in directory " + user.directory();
  if (user.password_kind() == admin::User::IMPORTED) return "imported " + user.imported_scheme();
  return TimeText(user.password_set());
}

std::string UserStateText(const admin::User& user) {
  if (!user.problem().empty()) return user.problem();
  return user.stopped() ? "stopped: " + user.stopped_reason() : "-";
}

void AddListVerb(CLI::App* user, Session& session) {
  CLI::App* const verb = user->add_subcommand("list", "List users");
  verb->footer(
      "SENT TO is the use of a rate limit. `holdfast stats --by user` counts all mail.\n"
      "Examples:\n  holdfast user list");
  session.OnRun(verb, [&session] {
    admin::UserListResponse response;
    if (!session.Call(&UserStub::UserList, admin::UserListRequest(), &response)) return;
    if (session.json()) return session.PrintJson(response);
    Table table(
        {{"NAME"}, {"SENDS AS"}, {"FROM"}, {"PASSWORD SET"}, {"CONTACT"}, {"SENT TO"}, {"STATE"}});
    const auto add = [&table](const admin::User& one, const std::string& state) {
      table.AddRow({one.name(), CellText(ListOr(one.rights().senders(), "anybody"), 40),
                    CellText(ListOr(one.rights().networks(), "anywhere"), 40), PasswordText(one),
                    one.rights().contact().empty() ? "-" : CellText(one.rights().contact(), 40),
                    UseText(one), ReasonText(state)});
    };
    for (const admin::User& one : response.users()) add(one, UserStateText(one));
    for (const admin::User& one : response.clients()) add(one, "client defined in the policy");
    table.Print(session.out());
    const auto is_unlimited = [](const admin::User& one) { return one.rights().limit().empty(); };
    if (std::ranges::any_of(response.users(), is_unlimited) ||
        std::ranges::any_of(response.clients(), is_unlimited)) {
      session.err() << "note: SENT TO is counted only under a rate limit; `holdfast stats --by "
                       "user` shows what each user has sent\n";
    }
  });
}

// The rest of the user is still shown without a quorum, and by a node that lacks the method.
void FetchTemplates(Session& session, admin::User& user) {
  admin::ListTemplatesRequest request;
  request.set_user(user.name());
  admin::ListTemplatesResponse response;
  const grpc::Status status =
      session.Ask(&admin::Mailings::Stub::ListTemplates, request, &response);
  user.mutable_templates()->Swap(response.mutable_templates());
  if (status.ok()) return;
  session.err() << format("note: stored templates are not shown: {}\n",
                          Shown(status.error_message()));
}

void PrintTemplates(const admin::User& user, std::ostream& out) {
  if (user.templates().empty()) return;
  Table table({{"TEMPLATE"}, {"CHANGED"}, {"SUBJECT"}, {"DESCRIPTION"}});
  const auto cell = [](const std::string& text) { return text.empty() ? "-" : CellText(text, 40); };
  for (const admin::TemplateSummary& one : user.templates()) {
    table.AddRow(
        {Shown(one.name()), TimeText(one.updated()), cell(one.subject()), cell(one.description())});
  }
  table.Print(out << '\n');
}

void AddUserShow(CLI::App* user, Session& session) {
  CLI::App* const verb =
      user->add_subcommand("show", "Show the details of a user, and its stored templates");
  const auto request = std::make_shared<admin::UserListRequest>();
  verb->add_option("NAME", *request->mutable_name(), "see `holdfast user list`")->required();
  verb->footer("Examples:\n  holdfast user show billing");
  session.OnRun(verb, [&session, request] {
    admin::UserListResponse response;
    if (!session.Call(&UserStub::UserList, *request, &response)) return;
    for (admin::User& one : *response.mutable_users()) FetchTemplates(session, one);
    if (session.json()) return session.PrintJson(response);
    for (const admin::User& one : response.users()) {
      const auto line = [&session](std::string_view name, const std::string& value) {
        if (!value.empty()) session.out() << format("{:<14}{}\n", name, Shown(value));
      };
      line("name", one.name());
      line("sends as", ListOr(one.rights().senders(), "anybody"));
      line("networks", ListOr(one.rights().networks(), "anywhere"));
      line("contact", one.rights().contact());
      line("sent to", one.rights().limit().empty()
                          ? format("see `holdfast stats --by user --name {}`", one.name())
                          : format("{} recipients", UseText(one)));
      if (one.rights().has_message_bytes_max()) {
        line("message size", format("at most {} bytes", one.rights().message_bytes_max()));
      }
      if (one.rights().has_connections_max()) {
        line("connections",
             format("{} of {}", one.connections_open(), one.rights().connections_max()));
      }
      line("added", TimeText(one.added()));
      line("changed", format("{} by {}", TimeText(one.changed()), one.actor()));
      line(one.password_kind() == admin::User::STORED ? "password set" : "password",
           PasswordText(one));
      line("entry", one.directory_dn());
      if (one.has_old_password_ends())
        line("old password", format("valid until {}", TimeText(one.old_password_ends())));
      if (one.stopped()) {
        line("stopped", format("{}: {}", TimeText(one.stopped_at()), one.stopped_reason()));
      }
      line("problem", one.problem());
      PrintTemplates(one, session.out());
    }
  });
}

void AddUserRemove(CLI::App* user, Session& session) {
  CLI::App* const verb =
      user->add_subcommand("remove", "Remove a user; its queued mail is still delivered");
  const auto request = std::make_shared<admin::UserRemoveRequest>();
  verb->add_option("NAME", *request->mutable_name(), "see `holdfast user list`")->required();
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->footer("Examples:\n  holdfast user remove billing --reason \"replaced by shop2\"");
  session.OnChange(verb, [&session, request] {
    session.Show(&UserStub::UserRemove, *request,
                 [&](const auto&) { session.out() << request->name() << " was removed\n"; });
  });
}

void AddStop(CLI::App* user, Session& session) {
  CLI::App* const verb =
      user->add_subcommand("pause", "Pause a user on all nodes, including its open sessions");
  const auto request = std::make_shared<admin::UserStopRequest>();
  const auto hold_queued = std::make_shared<bool>(false);
  verb->add_option("NAME", *request->mutable_name(), "see `holdfast user list`")->required();
  verb->add_flag("--hold-queued", *hold_queued, "also hold the user's queued mail and mailings");
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  request->set_reason(kNoReason);
  verb->footer("Examples:\n  holdfast user pause billing --hold-queued --reason \"phished\"");
  session.OnChange(verb, [&session, request, hold_queued] {
    admin::UserStopResponse response;
    if (!session.Call(&UserStub::UserStop, *request, &response)) return;
    if (!session.json()) session.out() << request->name() << " is stopped\n";
    if (*hold_queued) {
      HoldMailOf(request->name(), request->reason(), session);
    } else if (session.json()) {
      session.PrintJson(response);
    }
  });
}

void AddStart(CLI::App* user, Session& session) {
  CLI::App* const verb = user->add_subcommand("resume", "Accept mail from a paused user again");
  const auto request = std::make_shared<admin::UserStartRequest>();
  verb->add_option("NAME", *request->mutable_name(), "see `holdfast user list`")->required();
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->footer(
      "Examples:\n"
      "  holdfast user resume billing\n"
      "  holdfast queue release --user billing     # if its mail was held");
  session.OnChange(verb, [&session, request] {
    session.Show(&UserStub::UserStart, *request,
                 [&](const auto&) { session.out() << request->name() << " may send again\n"; });
  });
}

void AddApiKeyAdd(CLI::App* key, Session& session) {
  CLI::App* const verb = key->add_subcommand("add", "Create an API key and print it once");
  const auto request = std::make_shared<admin::ApiKeyAddRequest>();
  verb->add_option("USER", *request->mutable_user(), "see `holdfast user list`")->required();
  AddListOption(verb, "--scopes", request->mutable_scopes(),
                "what the key may do: send, events, suppressions; default: send");
  verb->add_option("--note,--comment", *request->mutable_comment(), "what the key is used for");
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->footer("Examples:\n  holdfast user key add shop --scopes send,events");
  const CLI::Option* const if_missing =
      verb->add_flag("--if-missing")->description("succeed without a change if the user has a key");
  session.OnChange(verb, [&session, request, if_missing] {
    admin::ApiKeyListRequest own;
    own.set_user(request->user());
    admin::ApiKeyListResponse list;
    if (*if_missing && (!session.Call(&admin::ApiKeys::Stub::ApiKeyList, own, &list) ||
                        NoteIfExists(session, !list.keys().empty(), "a key of " + request->user())))
      return;
    session.Show(&admin::ApiKeys::Stub::ApiKeyAdd, *request, [&](const auto& response) {
      session.out() << response.key() << '\n';
      session.err() << "note: the key is shown only once; its id is " << response.id() << '\n';
      for (const std::string& text : response.warnings())
        session.err() << "note: " << Shown(text) << '\n';
    });
  });
}

void AddApiKeyList(CLI::App* key, Session& session) {
  CLI::App* const verb = key->add_subcommand("list", "List API keys, without their secrets");
  const auto request = std::make_shared<admin::ApiKeyListRequest>();
  verb->add_option("USER", *request->mutable_user(), "default: all users");
  verb->footer("Examples:\n  holdfast user key list shop");
  session.OnRun(verb, [&session, request] {
    admin::ApiKeyListResponse response;
    if (!session.Call(&admin::ApiKeys::Stub::ApiKeyList, *request, &response)) return;
    if (session.json()) return session.PrintJson(response);
    Table table({{"USER"}, {"ID"}, {"SCOPES"}, {"ADDED"}, {"COMMENT"}});
    for (const admin::ApiKey& one : response.keys()) {
      table.AddRow({one.user(), one.id(), format("{}", fmt::join(one.scopes(), ",")),
                    TimeText(one.added()),
                    one.comment().empty() ? "-" : CellText(one.comment(), 60)});
    }
    table.Print(session.out());
  });
}

void AddApiKeyRemove(CLI::App* key, Session& session) {
  CLI::App* const verb = key->add_subcommand("remove", "Revoke an API key on all nodes");
  const auto request = std::make_shared<admin::ApiKeyRemoveRequest>();
  verb->add_option("USER", *request->mutable_user(), "the key's user")->required();
  verb->add_option("ID", *request->mutable_id(), "see `holdfast user key list`")->required();
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->footer("Examples:\n  holdfast user key remove shop 7kq2m9xw4hbn --reason \"leaked\"");
  session.OnChange(verb, [&session, request] {
    session.Show(&admin::ApiKeys::Stub::ApiKeyRemove, *request, [&](const auto&) {
      session.out() << "key " << request->id() << " was removed\n";
    });
  });
}

void AddRevokeLinks(CLI::App* user, Session& session) {
  CLI::App* const verb = user->add_subcommand(
      "revoke-links", "Disable the tracked links in the mail that a user has sent so far");
  const auto request = std::make_shared<admin::TrackedLinksRevokeRequest>();
  verb->add_option("NAME", *request->mutable_user(), "a user, who may have been removed")
      ->required();
  verb->add_flag_callback(
      "--undo", [request] { request->set_undo(true); }, "make the user's revoked links work again");
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->footer(
      "Unsubscribe links, and the links in later mail, keep working.\n"
      "Examples:\n"
      "  holdfast user revoke-links shop --reason \"stolen key\"\n"
      "  holdfast user revoke-links shop --undo");
  session.OnChange(verb, [&session, request] {
    session.Show(&admin::SuppressionTable::Stub::TrackedLinksRevoke, *request, [&](const auto&) {
      session.out() << Shown(format("the tracked links that {} has sent so far {}", request->user(),
                                    request->undo() ? "work again" : "are revoked"))
                    << '\n';
    });
  });
}

void AddApiKeys(CLI::App* user, Session& session) {
  CLI::App* const key = user->add_subcommand("key", "Manage users' keys for the HTTP API");
  key->require_subcommand(1);
  key->footer("Examples:\n  holdfast user key add shop\n  holdfast user key list");
  AddApiKeyAdd(key, session);
  AddApiKeyList(key, session);
  AddApiKeyRemove(key, session);
}

}  // namespace

void AddUserRights(CLI::App* verb, admin::UserRights* rights) {
  AddListOption(
      verb, "--senders", rights->mutable_senders(),
      "permitted sender addresses: anna@shop.example, or @shop.example for a whole domain");
  AddListOption(verb, "--networks", rights->mutable_networks(),
                "networks that it may authenticate from, such as 10.1.0.0/16; default: any");
  verb->add_option("--contact", *rights->mutable_contact(), "contact person for this user's mail");
  // --limit means a number of rows elsewhere, so only the released verbs have that spelling.
  verb->add_option(verb->get_name() == "import" ? "--rate-limit" : "--rate-limit,--limit",
                   *rights->mutable_limit(),
                   "cluster-wide rate limit in recipients, such as 2000/1h; or none");
  verb->add_option_function<uint64_t>(
          "--message-bytes-max",
          [rights](const uint64_t& bytes) { rights->set_message_bytes_max(bytes); },
          "message size limit, such as 10M; 0: the general limit")
      ->transform(CLI::AsSizeValue(/*kb_is_1000=*/false));
  verb->add_option_function<uint32_t>(
      "--connections-max", [rights](const uint32_t& max) { rights->set_connections_max(max); },
      "cluster-wide limit of concurrent connections; 0: unlimited");
}

std::string NewPassword() {
  static constexpr std::string_view kLetters = "abcdefghijkmnpqrstuvwxyz23456789";
  static_assert(kLetters.size() == 32);
  unsigned char random[26];
  HOLDFAST_CHECK(getrandom(random, sizeof(random), 0) == sizeof(random)) << "no randomness";
  std::string password = "hf_";
  for (const unsigned char byte : random) password += kLetters[byte % kLetters.size()];
  return password;
}

bool NoteIfExists(Session& session, bool exists, const std::string& what) {
  if (!exists) return false;
  session.out() << (session.json() ? "{}" : Shown(what) + " already exists; nothing was changed")
                << '\n';
  session.OmitWhere();
  return true;
}

void AddUser(CLI::App& app, Session& session) {
  CLI::App* const user = app.add_subcommand("user", "Manage SMTP AUTH users");
  user->require_subcommand(1);
  user->footer(
      "Examples:\n"
      "  holdfast user add billing --senders @shop.example\n"
      "  holdfast user passwd billing --keep-old 7d\n"
      "  holdfast user pause billing --hold-queued --reason \"phished\"");
  AddUserAdd(user, session);
  AddUserImport(user, session);
  AddChange(user, session);
  AddPassword(user, session);
  AddListVerb(user, session);
  AddUserShow(user, session);
  AddUserRemove(user, session);
  AddStop(user, session);
  AddStart(user, session);
  AddRevokeLinks(user, session);
  AddApiKeys(user, session);
}

}  // namespace holdfast::cli
