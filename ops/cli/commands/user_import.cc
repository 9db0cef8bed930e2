// `holdfast user import`: users with the password hashes of another server.
#include "ops/cli/commands/user_import.h"

#include <absl/time/clock.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "base/text.h"
#include "base/utf8.h"
#include "node/config/written_names.h"
#include "node/lists/password_file.h"
#include "node/objects/credentials.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/commands/list_input.h"
#include "ops/cli/output/table_print.h"
#include "proto/users.grpc.pb.h"

namespace holdfast::cli {
namespace {

using ImportResult = admin::UserImportResult;

constexpr int kUsersPerImportCall = 200;
constexpr size_t kPasswordFileMebibytesMax = 16;

class UserImport {
 public:
  explicit UserImport(Session& session) : session_(session) {}

  void AddOptions(CLI::App* verb);
  void Run();

 private:
  std::optional<std::vector<lists::PasswordEntry>> Read();
  absl::StatusOr<admin::ImportedUser> UserOf(const lists::PasswordEntry& entry) const;
  // Sends the users of `request_`, and completes their results. False if the call failed.
  bool Flush();
  void Print();

  Session& session_;
  std::string path_;
  std::string passwd_path_;
  std::string domain_;
  bool any_sender_ = false;
  lists::PasswordFileOptions options_;
  admin::UserImportRequest request_;
  std::vector<ImportResult*> unanswered_;  // For each user of `request_`.
  admin::UserImportResponse report_;
};

void UserImport::AddOptions(CLI::App* verb) {
  verb->add_option("FILE", path_, "a Dovecot passwd-file or a shadow file; - for standard input")
      ->required();
  AddUserRights(verb, request_.mutable_rights());
  CLI::Option* const domain =
      verb->add_option("--domain", domain_, "a user `anna` may send as anna@DOMAIN")
          ->excludes("--senders");
  verb->add_flag("--any-sender", any_sender_, "allow any sender address")
      ->excludes("--senders")
      ->excludes(domain);
  verb->add_option("--scheme", options_.scheme,
                   "Dovecot's scheme for passwords without a {SCHEME} prefix; default: CRYPT");
  verb->add_option("--passwd", passwd_path_,
                   "the user IDs that tell a shadow file's system accounts; default: the file "
                   "`passwd` beside it");
  verb->add_flag_callback(
      "--dry-run", [this] { request_.set_dry_run(true); }, "only show what would happen");
  verb->add_option("--reason", *request_.mutable_reason(), "recorded in the audit log");
}

std::optional<std::vector<lists::PasswordEntry>> UserImport::Read() {
  const std::optional<std::string> bytes = ReadListFile(session_, path_, kPasswordFileMebibytesMax);
  if (!bytes) return std::nullopt;
  options_.today = absl::ToUnixSeconds(absl::Now()) / (int64_t{24} * 3600);
  lists::ListProblems problems;
  std::vector<lists::PasswordEntry> entries = lists::ReadPasswordFile(*bytes, options_, &problems);
  if (entries.empty()) {
    session_.Fail(format("{}: {}",
                         ListLocation(path_, problems.empty() ? 0 : problems.first()[0].line),
                         problems.empty() ? "the file has no accounts" : problems.first()[0].text));
    return std::nullopt;
  }
  if (std::ranges::none_of(entries, &lists::PasswordEntry::is_shadow)) return entries;
  const std::filesystem::path beside = std::filesystem::path(path_).replace_filename("passwd");
  std::error_code ignored;
  if (passwd_path_.empty() && path_ != "-" && std::filesystem::is_regular_file(beside, ignored) &&
      !std::filesystem::equivalent(beside, path_, ignored)) {
    passwd_path_ = beside.string();
  }
  if (passwd_path_.empty()) {
    session_.err() << "note: without --passwd, only root is recognized as a system account\n";
    return entries;
  }
  const auto passwd = ReadListFile(session_, passwd_path_, kPasswordFileMebibytesMax);
  if (!passwd) return std::nullopt;
  options_.user_ids = lists::ReadUserIds(*passwd);
  return lists::ReadPasswordFile(*bytes, options_, &problems);
}

absl::StatusOr<admin::ImportedUser> UserImport::UserOf(const lists::PasswordEntry& entry) const {
  admin::ImportedUser user;
  user.set_name(node::UserName(entry.name));
  if (user.name().empty()) {
    return absl::InvalidArgumentError(
        "invalid user name: expected 1 to 128 of the characters a-z 0-9 - _ . + @");
  }
  if (entry.hash.size() > node::kPasswordBytesMax)
    return absl::InvalidArgumentError("the hash is too long");
  user.set_password(entry.hash);
  for (const std::string& network : entry.networks) {
    if (!IsUtf8(network)) return absl::InvalidArgumentError("allow_nets has an invalid network");
    user.add_networks(network);
  }
  if (any_sender_ || !request_.rights().senders().empty()) return user;
  const bool is_address = user.name().contains('@');
  // As a sender, "@shop.example" would permit the whole domain.
  if (user.name().starts_with('@') || (!is_address && domain_.empty())) {
    return absl::InvalidArgumentError(
        "the name is not an address; give --domain, --senders or --any-sender");
  }
  user.add_senders(is_address ? user.name() : format("{}@{}", user.name(), domain_));
  return user;
}

bool UserImport::Flush() {
  admin::UserImportResponse response;
  session_.RenewDefaultTimeout();
  if (!session_.Call(&admin::Users::Stub::UserImport, request_, &response)) return false;
  for (int i = 0; i < std::min(response.results_size(), request_.users_size()); ++i) {
    const ImportResult& answer = response.results(i);
    ImportResult& result = *unanswered_[static_cast<size_t>(i)];
    result.set_outcome(answer.outcome());
    if (!answer.detail().empty()) result.set_detail(answer.detail());
  }
  if (report_.warnings().empty()) {
    *report_.mutable_warnings() = response.warnings();
    *report_.mutable_warning_details() = response.warning_details();
  }
  request_.clear_users();
  unanswered_.clear();
  return true;
}

void UserImport::Print() {
  std::map<ImportResult::Outcome, size_t> counts;
  for (const ImportResult& one : report_.results()) {
    ++counts[one.outcome()];
    const std::string place = ListLocation(path_, one.line()) + ": " + one.name();
    if (one.outcome() == ImportResult::FAILED) {
      session_.Fail(format("{}{}{}", place, one.name().empty() ? "" : ": ", one.detail()));
    } else if (!session_.json() && !one.detail().empty()) {
      const bool is_added = one.outcome() == ImportResult::ADDED;
      session_.out() << Shown(format("{}: {}{}", place, is_added ? "" : "skipped: ", one.detail()))
                     << '\n';
    }
  }
  if (request_.dry_run() || counts[ImportResult::ADDED] == 0) session_.OmitWhere();
  if (session_.json()) return session_.PrintJson(report_);
  session_.out() << format(
      "{} {}; {} existing, {} skipped, {} failed\n", request_.dry_run() ? "would add" : "added",
      CountOf(counts[ImportResult::ADDED], "user"), counts[ImportResult::EXISTS],
      counts[ImportResult::SKIPPED], counts[ImportResult::FAILED]);
  for (const std::string& text : report_.warnings())
    session_.err() << "note: " << Shown(text) << '\n';
  if (counts[ImportResult::ADDED] == 0) return;
  session_.err() << "note: the first login with an imported hash needs PLAIN or LOGIN; `holdfast "
                    "doctor` names the listeners that offer SCRAM\n";
}

void UserImport::Run() {
  if (!domain_.empty() && !node::WrittenSender("user@" + domain_))
    return session_.Fail("--domain: expected a domain, such as shop.example");
  const std::optional<std::vector<lists::PasswordEntry>> entries = Read();
  if (!entries) return;
  bool is_sent = true;
  for (const lists::PasswordEntry& entry : *entries) {
    ImportResult& result = *report_.add_results();
    result.set_line(static_cast<uint32_t>(entry.line));
    result.set_name(node::UserName(entry.name));
    result.set_detail(entry.remark);
    using State = lists::PasswordEntry::State;
    if (entry.state == State::kSkipped) result.set_outcome(ImportResult::SKIPPED);
    if (entry.state != State::kUsable) continue;
    absl::StatusOr<admin::ImportedUser> user = UserOf(entry);
    if (!user.ok()) {
      result.set_detail(std::string(Message(user.status())));
      continue;
    }
    *request_.add_users() = *std::move(user);
    unanswered_.push_back(&result);
    if (request_.users_size() == kUsersPerImportCall) is_sent = Flush();
    if (!is_sent) break;
  }
  if (is_sent && Flush()) return Print();
  const auto added =
      std::ranges::count(report_.results(), ImportResult::ADDED, &ImportResult::outcome);
  if (added == 0 || request_.dry_run()) return;
  session_.err() << format("note: {} users were added; repeat the command for the rest\n", added);
}

}  // namespace

void AddUserImport(CLI::App* user, Session& session) {
  CLI::App* const verb = user->add_subcommand(
      "import", "Add users with their existing passwords, from Dovecot or a shadow file");
  const auto command = std::make_shared<UserImport>(session);
  command->AddOptions(verb);
  verb->footer(
      "A user whose name is an address may send as that address, unless --senders is given.\n"
      "Existing users are not changed. System, locked, expired and passwordless accounts are\n"
      "skipped. If a line cannot be imported, the others still are, and the exit code is 1.\n"
      "Examples:\n"
      "  holdfast user import /etc/dovecot/users --dry-run\n"
      "  holdfast user import /etc/shadow --domain shop.example --rate-limit 500/1h");
  session.OnChange(verb, [command] { command->Run(); });
}

}  // namespace holdfast::cli
