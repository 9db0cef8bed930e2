// `holdfast secret ...`: passwords and tokens for other servers, which the policy refers to.
#include <absl/time/time.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <filesystem>
#include <functional>
#include <memory>
#include <utility>

#include "base/text.h"
#include "node/common/new_file.h"
#include "ops/cli/apply/entry_checks.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/setup/secrets_key.h"
#include "proto/secrets.grpc.pb.h"

namespace holdfast::cli {
namespace {

using SecretStub = admin::Secrets::Stub;

constexpr const char* kKeyFile = "/etc/holdfast/secrets.key";

// "2027-11-30": the end of that day.
void TakeExpiry(const std::string& text, admin::SecretSetRequest* request) {
  const std::optional<absl::Time> end = EndOfDay(text);
  if (!end) {
    throw CLI::ValidationError("--expires", "expected a date such as 2027-11-30");
  }
  request->mutable_expires()->set_seconds(absl::ToUnixSeconds(*end));
}

void AddSet(CLI::App* secret, Session& session) {
  CLI::App* const verb = secret->add_subcommand(
      "set", "Create or update a secret; the value is read from standard input");
  const auto request = std::make_shared<admin::SecretSetRequest>();
  verb->add_option("NAME", *request->mutable_name(), "name by which the policy refers to it")
      ->required();
  verb->add_option_function<std::string>(
      "--expires", [request](const std::string& day) { TakeExpiry(day, request.get()); },
      "expiry date, such as 2027-11-30; `holdfast status` warns in advance");
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->footer(
      "Examples:\n"
      "  holdfast secret set ses-eu              # typed twice, and not shown\n"
      "  holdfast secret set ses-eu < file\n"
      "  holdfast secret set m365 --expires 2027-11-30 < file");
  session.OnChange(verb, [&session, request] {
    if (!session.ReadSecret("value of " + request->name(), request->mutable_value())) return;
    if (request->value().starts_with(' ') || request->value().ends_with(' ')) {
      session.err() << "note: the value begins or ends with a space, which is kept\n";
    }
    session.Show(&SecretStub::SecretSet, *request, [&](const auto& response) {
      session.out() << request->name()
                    << (response.replaced() ? " has a new value: the next connection uses it\n"
                                            : " is set\n");
    });
  });
}

void PrintUnreadable(const admin::SecretListResponse& list, std::ostream& out) {
  if (list.unreadable().empty()) return;
  out << "\nThis node cannot read these. Add the key with `holdfast secret key add FILE`.\n";
  Table table({{"ITEM"}, {"KEY"}, {"OTHERWISE"}});
  for (const admin::UnreadableItem& one : list.unreadable()) {
    table.AddRow({one.item(), one.key(),
                  one.lost() ? format("holdfast secret discard {}", one.item())
                             : "copy the key file from another node"});
  }
  table.Print(out);
}

void AddSecretList(CLI::App* secret, Session& session) {
  CLI::App* const verb = secret->add_subcommand("list", "List secrets, without their values");
  verb->footer("Examples:\n  holdfast secret list");
  session.OnRun(verb, [&session] {
    admin::SecretListResponse response;
    if (!session.Call(&SecretStub::SecretList, admin::SecretListRequest(), &response)) return;
    if (session.json()) return session.PrintJson(response);
    Table table({{"NAME"}, {"SET"}, {"BY"}, {"EXPIRES"}, {"USED BY"}, {"PROBLEM"}});
    for (const admin::Secret& one : response.secrets()) {
      const std::string uses = format("{}", fmt::join(one.used_by(), ", "));
      table.AddRow({one.name(), TimeText(one.set()), one.actor(), TimeText(one.expires()),
                    uses.empty() ? "-" : uses, ReasonText(one.problem())});
    }
    table.Print(session.out());
    PrintUnreadable(response, session.out());
  });
}

void AddSecretDiscard(CLI::App* secret, Session& session) {
  CLI::App* const verb = secret->add_subcommand(
      "discard", "Remove secrets, users, keys or certificates whose secrets key is lost");
  const auto request = std::make_shared<admin::SecretDiscardRequest>();
  const auto items = std::make_shared<std::vector<std::string>>();
  verb->add_option("ITEM", *items, "as `holdfast secret list` names it")->required();
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->footer(
      "It is refused for an item that any node can read. Create the item again afterwards.\n"
      "Examples:\n"
      "  holdfast secret discard certificate/acme:relay.example.com");
  session.OnChange(verb, [&session, request, items] {
    request->mutable_items()->Assign(items->begin(), items->end());
    session.Show(&SecretStub::SecretDiscard, *request, [&](const auto&) {
      for (const std::string& item : *items) session.out() << Shown(item) << " was removed\n";
    });
  });
}

void AddSecretRemove(CLI::App* secret, Session& session) {
  CLI::App* const verb = secret->add_subcommand("remove", "Remove a secret");
  const auto request = std::make_shared<admin::SecretRemoveRequest>();
  verb->add_option("NAME", *request->mutable_name(), "see `holdfast secret list`")->required();
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->add_flag_function(
      "--force", [request](int64_t) { request->set_force(true); },
      "remove it even if the policy uses it; the affected mail is deferred");
  verb->footer("Examples:\n  holdfast secret remove ses-eu --reason \"contract ended\"");
  session.OnChange(verb, [&session, request] {
    session.Show(&SecretStub::SecretRemove, *request,
                 [&](const auto&) { session.out() << request->name() << " was removed\n"; });
  });
}

void AddRenew(CLI::App* secret, Session& session) {
  CLI::App* const verb = secret->add_subcommand(
      "renew", "Re-encrypt all secrets with the newest key, once all nodes have it");
  const auto request = std::make_shared<admin::SecretRenewRequest>();
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->footer("Examples:\n  holdfast secret renew --reason \"a machine was stolen\"");
  session.OnChange(verb, [&session, request] {
    session.Show(&SecretStub::SecretRenew, *request, [&](const auto& response) {
      session.out() << CountOf(response.renewed(), "record") << " re-encrypted\n";
    });
  });
}

// Returns what gives the path when the command runs.
std::function<std::string()> AddKeyFileOption(CLI::App* verb, Session& session) {
  const auto file = std::make_shared<std::string>(kKeyFile);
  const CLI::Option* const option = verb->add_option(
      "--file", *file,
      format("key file, as in secrets_key_file of the node file; default: {} of a node in this "
             "directory, or else {}",
             kStandaloneKeyFile, kKeyFile));
  return [&session, file, option] {
    const bool is_here = option->count() == 0 && session.options().socket == kSocketHere &&
                         (FileExists(kStandaloneKeyFile) ||
                          (FileExists(kSocketHere) && access(kKeyFile, R_OK) != 0));
    return is_here ? std::string(kStandaloneKeyFile) : *file;
  };
}

// Without the package, /etc/holdfast does not exist.
absl::Status CreateKeyAndDirectory(const std::string& path) {
  const std::filesystem::path directory = std::filesystem::path(path).parent_path();
  std::error_code error;
  if (path == kKeyFile) std::filesystem::create_directory(directory, error);
  if (!error) return CreateSecretsKey(path);
  return absl::UnavailableError(
      format("cannot create {}: {}; use --file, and set secrets_key_file in the node file",
             directory.string(), error.message()));
}

void AddKeyVerb(CLI::App* key, Session& session, const char* name, const char* what,
                absl::Status (*make)(const std::string&), const char* next) {
  CLI::App* const verb = key->add_subcommand(name, what);
  const auto file = AddKeyFileOption(verb, session);
  verb->footer(format("Examples:\n  holdfast secret key {}", name));
  session.OnLocal(verb, [&session, file, make, next] {
    if (const absl::Status made = make(file()); !made.ok()) {
      return session.Fail(Message(made));
    }
    session.out() << file() << next;
  });
}

void AddKeyAdd(CLI::App* key, Session& session) {
  CLI::App* const verb =
      key->add_subcommand("add", "Add the keys of another key file, keeping the present ones");
  const auto source = std::make_shared<std::string>();
  verb->add_option("FILE", *source, "key file to read, such as that of a backup")->required();
  const auto file = AddKeyFileOption(verb, session);
  verb->footer("Examples:\n  holdfast secret key add old-secrets.key");
  session.OnLocal(verb, [&session, source, file] {
    const bool is_new = !SecretsKeyNames(file()).ok();
    const absl::StatusOr<size_t> added = AddSecretsKeys(*source, file());
    if (!added.ok()) return session.Fail(Message(added.status()));
    session.out() << format("{} added to {}{}\n", CountOf(*added, "key"), file(),
                            is_new ? ", which is a new file" : "");
  });
}

void AddKeyList(CLI::App* key, Session& session) {
  CLI::App* const verb = key->add_subcommand(
      "list", "List the ids of the keys in a key file; backups refer to keys by these ids");
  const auto file = AddKeyFileOption(verb, session);
  verb->footer(
      "The first key encrypts new secrets.\n"
      "Examples:\n"
      "  holdfast secret key list");
  session.OnLocal(verb, [&session, file] {
    const auto names = SecretsKeyNames(file());
    if (!names.ok()) return session.Fail(Message(names.status()));
    for (const std::string& name : *names) session.out() << name << '\n';
  });
}

}  // namespace

void AddSecret(CLI::App& app, Session& session) {
  CLI::App* const secret =
      app.add_subcommand("secret", "Manage passwords and tokens for other servers");
  secret->require_subcommand(1);
  secret->footer(
      "Examples:\n"
      "  holdfast secret key create\n"
      "  holdfast secret set ses-eu\n"
      "  holdfast secret list");
  AddSet(secret, session);
  AddSecretList(secret, session);
  AddSecretRemove(secret, session);
  AddSecretDiscard(secret, session);
  AddRenew(secret, session);
  CLI::App* const key = secret->add_subcommand(
      "key", "Manage the local file with the key that encrypts secrets; needs no node");
  key->require_subcommand(1);
  key->footer("Examples:\n  holdfast secret key create");
  AddKeyVerb(key, session, "create", "Create the cluster's secrets key", &CreateKeyAndDirectory,
             " was created. Copy it to the same path on every node, and keep a copy elsewhere\n");
  AddKeyVerb(key, session, "rotate", "Add a new key to the file, keeping the old ones",
             &RotateSecretsKey,
             " has a new key. Copy it to every node, and then run: holdfast secret renew\n");
  AddKeyAdd(key, session);
  AddKeyList(key, session);
}

}  // namespace holdfast::cli
