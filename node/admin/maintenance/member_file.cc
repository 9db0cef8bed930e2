#include "node/admin/maintenance/member_file.h"

#include <cstdio>

#include "base/text.h"
#include "node/common/member_settings.h"
#include "node/config/saved_settings.h"
#include "node/config/small_file.h"

namespace holdfast::node {
namespace {

constexpr char kTrialFile[] = "/member.trial";

absl::Status WriteMemberFile(const std::string& path, const admin::MemberSettings& settings,
                             uint64_t tried_revision = 0) {
  admin::MemberFile file;
  *file.mutable_settings() = settings;
  file.set_tried_revision(tried_revision);
  return WriteDurably(path, file.SerializeAsString());
}

}  // namespace

admin::MemberFile ReadMemberFile(const std::string& data_dir) {
  return MemberFileAt(data_dir + kMemberFile);
}

absl::Status SaveMemberSettings(const std::string& data_dir,
                                const admin::MemberSettings& settings) {
  return WriteMemberFile(data_dir + kMemberFile, settings);
}

absl::Status SaveTrialSettings(const std::string& data_dir, const admin::MemberSettings& settings) {
  HOLDFAST_RETURN_IF_ERROR(WriteMemberFile(
      data_dir + kMemberFile, ReadMemberFile(data_dir).settings(), settings.revision()));
  return WriteMemberFile(data_dir + kTrialFile, settings);
}

std::string SavedSettingsWarnings(const std::string& node_file, const std::string& config_file) {
  const std::string closed = ClosedPortsText(node_file, SavedSettingsOf(node_file, config_file));
  std::string lines = closed.empty() ? "" : format("{}: warning: {}\n", config_file, closed);
  const std::string path = ServicesCopyPath(config_file);
  const auto copy = ReadSmallFile(path);
  if (!copy.ok() || !NodeFieldsOf(copy->value_or("")))
    lines += format("{}: warning: this file is damaged or unreadable, and is ignored\n", path);
  return lines;
}

std::string WithSavedSettings(const std::string& node_file, const std::string& config_file) {
  return WithMemberSettings(node_file, SavedSettingsOf(node_file, config_file));
}

std::optional<std::string> TakeTrialSettings(const std::string& node_file) {
  const std::string path = DataDirectoryIn(node_file) + kTrialFile;
  const admin::MemberFile trial = MemberFileAt(path);
  if (!trial.has_settings() || std::remove(path.c_str()) != 0) return std::nullopt;
  return WithMemberSettings(node_file, trial.settings());
}

}  // namespace holdfast::node
