// node/admin/maintenance/member_file.h
// A node binds its ports before it opens its store, and may not write its node file. So it keeps a
// copy of its MemberSettings in the data directory. New settings go into a trial file that the next
// start consumes; if that start fails in any way, the one after it has the old settings.
// Threads: one writer at a time.
#pragma once

#include <optional>
#include <string>

#include "base/status.h"
#include "proto/members.pb.h"

namespace holdfast::node {

// Empty if the file is missing or damaged; the cluster's record then restores it.
admin::MemberFile ReadMemberFile(const std::string& data_dir);
absl::Status SaveMemberSettings(const std::string& data_dir, const admin::MemberSettings& settings);
absl::Status SaveTrialSettings(const std::string& data_dir, const admin::MemberSettings& settings);

// The lines that `holdfastd --check` prints about closed ports and a damaged copy of the services.
std::string SavedSettingsWarnings(const std::string& node_file, const std::string& config_file);

// `node_file`, the text of `config_file`, with the settings that are saved on this machine.
std::string WithSavedSettings(const std::string& node_file, const std::string& config_file);
// The same with the trial settings, which are deleted; nullopt if there are none.
std::optional<std::string> TakeTrialSettings(const std::string& node_file);

}  // namespace holdfast::node
