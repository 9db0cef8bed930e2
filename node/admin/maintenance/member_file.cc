#include "node/admin/maintenance/member_file.h"

#include <google/protobuf/text_format.h>

#include <cstdio>

#include "node/common/member_settings.h"
#include "node/config/settings.h"
#include "node/config/small_file.h"
#include "proto/config.pb.h"

namespace holdfast::node {
namespace {

constexpr char kMemberFile[] = "/member";
constexpr char kTrialFile[] = "/member.trial";

admin::MemberFile MemberFileAt(const std::string& path) {
  admin::MemberFile file;
  if (!file.ParseFromString(ReadSmallFile(path).value_or(std::nullopt).value_or(""))) file.Clear();
  return file;
}

absl::Status WriteMemberFile(const std::string& path, const admin::MemberSettings& settings,
                             uint64_t tried_revision = 0) {
  admin::MemberFile file;
  *file.mutable_settings() = settings;
  file.set_tried_revision(tried_revision);
  return WriteDurably(path, file.SerializeAsString());
}

// The node file alone need not be valid, so ReadNodeConfig() cannot tell.
std::string DataDirectoryIn(const std::string& node_file) {
  const google::protobuf::LogSilencer silent;
  config::NodeConfig node;
  const bool parses = google::protobuf::TextFormat::ParseFromString(node_file, &node);
  return parses && node.has_data_dir() ? node.data_dir() : NodeSettings().data_dir;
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

std::string WithSavedSettings(const std::string& node_file) {
  return WithMemberSettings(node_file, ReadMemberFile(DataDirectoryIn(node_file)).settings());
}

std::optional<std::string> TakeTrialSettings(const std::string& node_file) {
  const std::string path = DataDirectoryIn(node_file) + kTrialFile;
  const admin::MemberFile trial = MemberFileAt(path);
  if (!trial.has_settings() || std::remove(path.c_str()) != 0) return std::nullopt;
  return WithMemberSettings(node_file, trial.settings());
}

}  // namespace holdfast::node
