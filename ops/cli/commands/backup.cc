// `holdfast backup`: policy, users, keys, secrets and tables in a file.
#include <fmt/ranges.h>
#include <google/protobuf/text_format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/text.h"
#include "node/common/backup_file.h"
#include "node/common/member_settings.h"
#include "node/common/new_file.h"
#include "ops/cli/apply/cluster_state.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/provision/backup_input.h"
#include "proto/backup.grpc.pb.h"
#include "proto/record.pb.h"

namespace holdfast::cli {
namespace {

using BackupStub = admin::Backups::Stub;

constexpr double kBackupSeconds = 300;

struct BackupArguments {
  std::string file;
  std::string folder;
  uint32_t keep = 14;
  std::string shown;
  uint64_t policy_version = 0;
  bool members = false;
};

// Passes the bytes of a backup file to `append`. kCancelled: the error is printed already.
absl::Status StreamBackup(Session& session, const AppendToFile& append) {
  admin::BackupMakeRequest request;
  request.set_with_tables(true);
  BackupFileWriter writer;
  std::string content;
  bool has_rows = false;
  absl::Status written;
  const bool received = session.Stream<BackupStub, admin::BackupMakeRequest, admin::BackupPiece>(
      &BackupStub::BackupMake, request, [&](const admin::BackupPiece& piece) {
        session.NoteLate(piece.late_groups());
        content += piece.content();
        if (piece.rows().empty() || !written.ok()) return;
        if (!std::exchange(has_rows, true)) written = append(writer.Content(content, true));
        if (written.ok()) written = append(writer.Rows(piece.rows()));
      });
  if (!received) return absl::CancelledError();
  HOLDFAST_RETURN_IF_ERROR(written);
  return append(has_rows ? writer.Rows("") : writer.Content(content, false));
}

// Returns the size of the file; nullopt after printing the error.
std::optional<uint64_t> WriteBackup(Session& session, const std::string& path) {
  uint64_t bytes = 0;
  const auto produce = [&](const AppendToFile& append) {
    return StreamBackup(session, [&](std::string_view piece) {
      bytes += piece.size();
      return append(piece);
    });
  };
  const auto print = [&session](std::string_view piece) {
    session.out() << piece;
    return absl::OkStatus();
  };
  const absl::Status written =
      path == "-" ? produce(print) : StreamNewFile(path, produce, {.secret = true});
  if (absl::IsCancelled(written) || !session.Check(written)) return std::nullopt;
  return bytes;
}

void MakeFile(Session& session, const std::string& path) {
  if (path != "-" && FileExists(path)) {
    return session.Fail(format("{} already exists: a backup is never overwritten", path));
  }
  const std::optional<uint64_t> bytes = WriteBackup(session, path);
  if (!bytes || path == "-") return;
  session.out() << format(
      "wrote {}, {}. Restoring it requires secrets.key: keep a copy of that in another place\n",
      path, BytesText(*bytes));
}

// Adds a backup to a directory of scheduled backups and deletes the oldest.
void MakeInFolder(Session& session, const std::string& folder, uint32_t keep) {
  admin::StatusResponse status;
  if (session.Ask(&admin::Admin::Stub::Status, admin::StatusRequest(), &status).ok() &&
      status.groups().empty()) {
    session.err()
        << "note: no backup was made, because this node is waiting for its cluster to form\n";
    return;
  }
  const std::string path = format("{}/{}", folder, BackupName(SystemClock().Now()));
  if (!session.Check(MakeDirectory(folder)) || !WriteBackup(session, path)) return;
  session.out() << path << " written\n";
  (void)session.Check(PruneBackups(folder, keep, SystemClock().Now()));
}

admin::BackupContents ContentsOf(const admin::Backup& backup) {
  admin::BackupContents contents;
  contents.set_cluster_id(backup.cluster_id());
  *contents.mutable_made() = backup.made();
  contents.set_version(backup.version());
  contents.set_feature_level(backup.feature_level());
  *contents.mutable_members() = backup.members();
  for (const admin::BackupPolicy& policy : backup.policies()) {
    admin::PolicyVersion& version = *contents.add_policies();
    version.set_version(policy.version());
    version.mutable_applied()->set_seconds(policy.applied_us() / 1'000'000);
    version.set_actor(policy.actor());
    version.set_comment(policy.comment());
  }
  for (const admin::BackupRecord& record : backup.records()) {
    if (record.kind() == "secret") contents.add_secrets(record.name());
    if (record.kind() == "user") contents.add_users(record.name());
    if (record.kind() == "account") contents.add_accounts(record.name());
    if (record.kind() == "dkim") contents.add_dkim_keys(record.name());
    if (record.kind() == "certificate") contents.add_certificates(record.name());
    if (record.kind() == "pause") contents.add_pauses(record.name());
    if (record.kind() == "revoked") contents.add_revoked_certificates(record.name());
  }
  *contents.mutable_secrets_keys() = backup.secrets_keys();
  *contents.mutable_audit() = backup.audit();
  *contents.mutable_tables() = backup.tables();
  return contents;
}

void ShowPolicy(Session& session, const admin::Backup& backup, uint64_t version) {
  for (const admin::BackupPolicy& policy : backup.policies()) {
    if (policy.version() != version) continue;
    session.out() << policy.text() << (policy.text().ends_with('\n') ? "" : "\n");
    return;
  }
  session.Fail(format("the backup has no policy version {}", version));
}

// The file does not end with `complete: true`, so `apply --prune` refuses it.
void ShowBackupMembers(Session& session, const admin::Backup& backup) {
  const auto found = std::ranges::find(backup.records(), "members", &admin::BackupRecord::kind);
  record::Value value;
  ClusterState state;
  if (found == backup.records().end() || !value.ParseFromString(found->value()) ||
      !state.members.ParseFromString(value.open())) {
    return session.Fail(
        "the backup has no members' settings; they are saved from feature level 5 on");
  }
  for (const admin::BackupMember& one : backup.members()) {
    const admin::MemberReport& report = node::ReportOfMember(state.members, one.node_id());
    admin::ClusterNode& member = *state.cluster.add_nodes();
    member.set_hostname(node::HostnameIn(report.running()));  // For a node that was down.
    member.set_store_only(report.store_only());
    CopyCommonFields(one, &member);
  }
  std::string text;
  google::protobuf::TextFormat::PrintToString(EntriesOf(state), &text);
  session.out() << text;
}

void AddNames(std::string_view what, const google::protobuf::RepeatedPtrField<std::string>& names,
              Table* table) {
  const std::string text = format("{}", fmt::join(names, ", "));
  table->AddRow({std::string(what), CountText(static_cast<uint64_t>(names.size())),
                 text.empty() ? "-" : text});
}

void ShowBackup(Session& session, const BackupArguments& wanted) {
  admin::Backup backup;
  BackupInput input(session, wanted.shown);
  if (!input.Read(&backup) || !input.VerifyRows()) return;
  if (wanted.policy_version != 0) return ShowPolicy(session, backup, wanted.policy_version);
  if (wanted.members) return ShowBackupMembers(session, backup);
  const admin::BackupContents contents = ContentsOf(backup);
  if (session.json()) return session.PrintJson(contents);
  session.out() << format("backup of {}, made {} by version {}\n\n", Shown(contents.cluster_id()),
                          TimeText(contents.made()), Shown(contents.version()));
  Table table({{"WHAT"}, {"COUNT", Align::kRight}, {"NAMES"}});
  google::protobuf::RepeatedPtrField<std::string> versions;
  for (const admin::PolicyVersion& one : contents.policies()) {
    *versions.Add() = format("{}", one.version());
  }
  google::protobuf::RepeatedPtrField<std::string> nodes;
  for (const admin::BackupMember& one : contents.members()) *nodes.Add() = one.hostname();
  AddNames("policy versions", versions, &table);
  AddNames("secrets", contents.secrets(), &table);
  AddNames("users", contents.users(), &table);
  if (!contents.accounts().empty()) AddNames("administrators", contents.accounts(), &table);
  AddNames("DKIM keys", contents.dkim_keys(), &table);
  AddNames("certificates", contents.certificates(), &table);
  AddNames("pauses", contents.pauses(), &table);
  if (!contents.revoked_certificates().empty()) {
    AddNames("revoked certificates", contents.revoked_certificates(), &table);
  }
  for (const admin::BackupTable& one : contents.tables()) {
    table.AddRow({"table rows", CountText(one.rows()), Shown(one.name())});
  }
  AddNames("nodes", nodes, &table);
  AddNames("required secrets keys", contents.secrets_keys(), &table);
  table.AddRow({"audit entries", CountText(static_cast<uint64_t>(contents.audit_size())),
                "(--output json shows them)"});
  table.Print(session.out());
}

void AddMake(CLI::App& app, Session& session) {
  CLI::App* const backup =
      app.add_subcommand("backup", "Back up policy, users, keys, secrets and hosted domains");
  const auto wanted = std::make_shared<BackupArguments>();
  CLI::Option* const file =
      backup->add_option("FILE", wanted->file, "file to create; - for standard output");
  CLI::Option* const folder = backup
                                  ->add_option("--into", wanted->folder,
                                               "write a timestamped file into this directory, "
                                               "created if missing, and delete old ones")
                                  ->excludes(file);
  backup->add_option("--keep", wanted->keep, "number of backups to keep in the directory")
      ->needs(folder)
      ->check(CLI::Range(1, 10000))
      ->capture_default_str();
  CLI::App* const show = backup->add_subcommand(
      "show", "Show the contents of a backup, without secret values; needs no node");
  show->add_option("FILE", wanted->shown, "backup file; - for standard input")->required();
  show->add_option("--policy-version,--policy", wanted->policy_version,
                   "print this policy version instead");
  show->add_flag("--members", wanted->members,
                 "print the nodes' names, addresses and ports instead, as a cluster file")
      ->excludes("--policy-version");
  show->footer(
      "Examples:\n"
      "  holdfast backup show holdfast.backup\n"
      "  holdfast backup show holdfast.backup --policy-version 12 > policy.textproto");
  backup->footer(
      "A backup contains no mail. Its secrets are encrypted with secrets.key, which is not "
      "included.\n"
      "Examples:\n"
      "  holdfast backup holdfast.backup\n"
      "  holdfast backup --into /srv/backups --keep 30");
  session.OnRun(backup, [&session, &app, wanted, show] {
    if (app.count("--timeout") == 0) session.AllowSeconds(kBackupSeconds);
    if (show->parsed()) return ShowBackup(session, *wanted);
    if (!wanted->folder.empty()) return MakeInFolder(session, wanted->folder, wanted->keep);
    if (wanted->file.empty()) throw CLI::ValidationError("FILE", "specify a file or --into DIR");
    MakeFile(session, wanted->file);
  });
}

}  // namespace

void AddBackup(CLI::App& app, Session& session) {
  AddMake(app, session);
  AddRestore(app, session);
}

}  // namespace holdfast::cli
