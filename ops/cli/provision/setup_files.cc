#include "ops/cli/provision/setup_files.h"

#include <absl/strings/match.h>
#include <absl/strings/str_split.h>
#include <fmt/ranges.h>
#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

#include "base/text.h"
#include "node/common/member_settings.h"
#include "node/common/new_file.h"
#include "node/config/saved_settings.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/setup/member_options.h"
#include "ops/cli/setup/secrets_key.h"

namespace holdfast::cli {
namespace {

constexpr const char* kUser = "holdfast";
constexpr mode_t kDirectoryMode = 0750;
constexpr const char* kLocalListener = R"(listeners { address: "127.0.0.1:25" roles: MX })";

}  // namespace

absl::Status MakeNodeDirectory(const std::string& path) {
  HOLDFAST_RETURN_IF_ERROR(MakeDirectory(path));
  const group* const own = getgrnam(kUser);
  struct stat made{};
  // Permissions that differ from MakeDirectory()'s were set on purpose and are kept.
  const bool is_ours = stat(path.c_str(), &made) == 0 && made.st_uid == 0 && made.st_gid == 0 &&
                       (made.st_mode & 0777) == 0700;
  if (geteuid() != 0 || own == nullptr || !is_ours) return absl::OkStatus();
  if (chown(path.c_str(), 0, own->gr_gid) == 0 && chmod(path.c_str(), kDirectoryMode) == 0) {
    return absl::OkStatus();
  }
  return MakeStatus(absl::StatusCode::kUnavailable, "cannot give the node read access to {}", path);
}

absl::Status CheckMayWrite(const std::string& directory) {
  std::string place = directory;
  if (access(place.c_str(), F_OK) != 0 && errno == ENOENT) {
    place = std::filesystem::absolute(directory).lexically_normal().parent_path().string();
  }
  if (access(place.c_str(), W_OK | X_OK) == 0) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kFailedPrecondition, "cannot write to {}: {}{}", place,
                    std::strerror(errno), geteuid() == 0 ? "" : "; run the command as root");
}

bool HasNodeStore(const std::string& node_file) {
  return !node_file.empty() && FileExists(node::DataDirectoryIn(node_file) + "/store");
}

bool SetupFiles::AreUntouched() const {
  return !node_.edited() && IsUntouched(ReadRegularFile(policy_.path).value_or(""));
}

bool SetupFiles::Read(const std::string& directory) {
  directory_ = directory;
  node_.path = directory + "/node.textproto";
  policy_.path = directory + "/policy.textproto";
  if (!ReadExisting(node_)) return false;
  if (RecordsLatestOptions()) node_.appended = AppendedText(node_.existing);
  node_.text = node_.existing;
  return true;
}

std::string SetupFiles::ListenerLines() const {
  std::string lines;
  for (const auto line : absl::StrSplit(node_.head(), '\n')) {
    if (absl::StartsWith(line, "listeners {")) lines += std::string(line) + '\n';
  }
  return lines;
}

bool SetupFiles::HasPorts() const {
  return (node_.edited() || !ListenerLines().empty()) &&
         !node::SavedSettingsOf(node_.existing, node_.path).has_services();
}

bool SetupFiles::CheckKey() {
  const std::string key = directory_ + "/secrets.key";
  // A store-only node has none.
  if (FileExists(key) || !node_.existing.contains(key) ||
      node::NodeFieldsOf(node_.existing).value_or(node::NodeFields()).contains("store_only"))
    return true;
  session_.Fail(
      format("{} is missing, and a new key could not decrypt the node's secrets. Restore it from a "
             "copy with `holdfast secret key add`, or start over with `holdfast secret key create`",
             key));
  return false;
}

bool SetupFiles::Plan(SetupAnswers& answers, Scope scope, const std::function<bool()>& ask) {
  const SetupAnswers given = answers;
  // Recorded only where it opens port 25, because a changed node file means a restart.
  SetupAnswers known = answers;
  Recall(node_.existing, known);
  if (scope.ports && !node_.edited() && known.listen.empty() && known.trusted.empty())
    answers.return_domain = services_.options().return_domain;
  if (FileExists(node_.path) && Remark(answers) == Remark(SetupAnswers()))
    return !scope.ports || services_.ExtendNodeFile(node_.existing, node_.text);
  if (!session_.Check(CheckMayWrite(directory_)) || !ReadExisting(policy_)) return false;
  Recall(node_.existing, answers);
  if (getpwnam(kUser) != nullptr && geteuid() == 0) answers.user = kUser;
  answers.recipient_delimiter =
      node_.existing.empty() || policy_.existing.contains("\nrecipient_delimiter:");
  ChooseDomainKind(answers, scope.node_runs);
  answers.ipv6 = ListensOnIpv6();
  // Changed listeners in the node file would override those of the cluster.
  if (!scope.ports) answers.listener_lines = node_.edited() ? "" : ListenerLines();
  const SetupAnswers baseline = AnswersWithout(answers, given);
  if (!ask() || !session_.Check(ReadAnswers(answers))) return false;
  if (scope.policy) policy_.Plan(PolicyText(answers), PolicyText(baseline), PolicySettingsOf);
  node_.Plan(NodeFileText(answers), NodeFileText(baseline), NodeSettingsOf);
  if (!scope.policy && !node_.differs) node_.text = node_.existing;
  const bool policy_fits = CanHoldOptions(policy_);
  return CanHoldOptions(node_) && policy_fits &&
         (!scope.ports || services_.ExtendNodeFile(node_.existing, node_.text));
}

bool SetupFiles::PlanServices(SetupAnswers given) {
  admin::MemberSettings settings;
  if (!node_.existing.empty()) settings = node::SavedSettingsOf(node_.existing, node_.path);
  const bool is_first = !settings.has_services();
  SetupAnswers all = given;
  Recall(node_.text, all);
  if (is_first) {
    settings.set_services(kLocalListener);
    given = all;
  }
  given.return_domain = services_.options().return_domain;
  given.ipv6 = !services_.options().empty() && HasIpv6();
  given.dual_stack = ListenerLines().empty();  // Otherwise they keep their form.
  const std::string before = node::WithMemberSettings(node_.text, settings);
  absl::StatusOr<std::string> after =
      NodeFileWithAnswers(before, given.listen == all.listen ? given : SetupAnswers());
  if (!session_.Check(after.status()) || !services_.ExtendNodeFile("", *after, given.dual_stack))
    return false;
  const auto next = WithChangedServices(settings, node_.text, *after);
  if (!session_.Check(Annotate(next.status(), "nothing was changed"))) return false;
  if (!is_first && next->services() == node::ServicesIn(settings.services())) return true;
  (next_ = settings)->set_services(next->services());  // Only a running node can adopt a field.
  if (node::ServicesIn(InEffect()) == node::ServicesIn(*after)) return true;
  session_.Fail(
      format("nothing was changed, because the ports in {} would override the options; "
             "delete them there",
             node_.path));
  return false;
}

std::string SetupFiles::InEffect() const {
  return next_ ? node::WithMemberSettings(node_.text, *next_)
               : WithLocalSettings(node_.text, node_.path);
}

bool SetupFiles::Write() {
  if (!policy_.text.empty()) {
    const std::string key = directory_ + "/secrets.key";
    if (!FileExists(key)) steps_.BeginChange("Settings", "create " + key);
    if (!steps_.dry_run() &&
        !(session_.Check(MakeNodeDirectory(directory_)) && restore_.InstallKeys(key) &&
          (FileExists(key) || session_.Check(CreateSecretsKey(key)))))
      return false;
    std::error_code error;
    const auto written = std::filesystem::last_write_time(policy_.path, error);
    if (!Write(policy_)) return false;
    // A node takes a newer file for an operator's edit that is not in effect.
    if (!error && !steps_.dry_run()) std::filesystem::last_write_time(policy_.path, written, error);
  }
  // The node file is written last: its presence means that the set is complete.
  return WriteServices() && Write(node_);
}

bool SetupFiles::WriteServices() {
  const std::string path = node::ServicesCopyPath(node_.path);
  if (!next_ || !steps_.BeginChange("Settings", "write " + path)) return true;
  const std::string pending = node::DataDirectoryIn(node_.text) + node::kPendingServicesFile;
  if (HasNodeStore(node_.existing) &&
      !session_.Check(WriteNewFile(pending, next_->services(), {.replace = true})))
    return false;
  if (!session_.Check(ProvideServicesCopy(node_.text, node_.path)) ||
      !session_.Check(node::UpdateServicesCopy(node_.path, InEffect())))
    return false;
  steps_.Say("Settings", format("{} written", path));
  return true;
}

// After `cluster grow`, versions up to 0.3.0 put new options only into the policy file.
bool SetupFiles::RecordsLatestOptions() const {
  std::error_code ignored;
  return AppendedText(node_.existing).starts_with(kServiceHeading) ||
         std::filesystem::last_write_time(policy_.path, ignored) <=
             std::filesystem::last_write_time(node_.path, ignored);
}

// Commands of earlier versions, and a port 25 that is already public, stay on IPv4.
bool SetupFiles::ListensOnIpv6() const {
  constexpr std::string_view kIpv6 = "\"[::]:25\"";
  if (node_.head().contains(kIpv6)) return true;
  return !services_.options().empty() && !node_.edited() && !node_.existing.contains("]:25\"") &&
         !node_.existing.contains("\"0.0.0.0:25\"") && HasIpv6();
}

// The relay_domains of an earlier release, and those of an edited policy, are left as they are.
void SetupFiles::ChooseDomainKind(SetupAnswers& answers, bool node_runs) {
  const bool relays = HasRelayDomain(policy_.existing);
  answers.hosted_domains =
      answers.recipient_delimiter && (!relays || policy_.existing.contains("\ndomain_profiles {"));
  if (node_.existing.empty()) {
    answers.relay_meanwhile = !CanStartNode(node_.path);
  } else if (relays) {
    answers.relay_meanwhile = policy_.edited() || !node_runs;
  }
}

bool SetupFiles::ReadExisting(GeneratedFile& file) {
  return !FileExists(file.path) ||
         session_.ReadFile(file.path, SavedFormat::kConfiguration, &file.existing);
}

// Fails with `problem` and the settings that the user has to enter.
void SetupFiles::FailWithSettings(const std::string& problem, const ConfigSettings& settings) {
  const std::vector<std::string> lines = SettingLines(settings);
  if (session_.json()) {
    steps_.Say("Settings", format("{} {}", problem, fmt::join(lines, " ")), /*ok=*/false);
  }
  session_.Fail(problem);
  for (const std::string& line : lines) session_.err() << "  " << Shown(line) << '\n';
}

// An edited file is never overwritten, so it must have the requested settings already.
bool SetupFiles::CanHoldOptions(const GeneratedFile& file) {
  if (!file.edited() || file.missing.empty()) return true;
  FailWithSettings(format("nothing was changed, because {} was edited. Add or change these "
                          "settings there, then run this command again:",
                          file.path),
                   file.missing);
  return false;
}

bool SetupFiles::Write(const GeneratedFile& file) {
  if (file.edited() && file.existing == file.text) {
    steps_.Say("Settings", format("{} was edited and is kept", file.path), /*ok=*/false);
  } else if (file.existing == file.text) {
    steps_.Say("Settings", format("{} is unchanged", file.path));
  } else if (steps_.BeginChange("Settings", "write " + file.path)) {
    const NewFileOptions options{.replace = true, .keep_rights = true};
    if (!session_.Check(WriteNewFile(file.path, file.text, options))) return false;
    steps_.Say("Settings", format("{} written", file.path));
  }
  return true;
}

}  // namespace holdfast::cli
