// Finds the settings that a running node cannot take over; see node.h.
#include <google/protobuf/text_format.h>
#include <google/protobuf/util/message_differencer.h>

#include <string>
#include <vector>

#include "base/text.h"
#include "node/node.h"
#include "proto/config.pb.h"

namespace holdfast::node {
namespace {

// Clears what a restart would not change: the log level is reloaded, and the policy file is read
// only into an empty data directory.
config::NodeConfig SettingsReadAtStart(const std::string& text) {
  config::NodeConfig file;
  (void)google::protobuf::TextFormat::ParseFromString(text, &file);  // The text is valid.
  file.mutable_log()->clear_level();
  file.clear_policy_file();
  return file;
}

}  // namespace

std::string SettingsThatNeedRestart(const std::string& running_text,
                                    const std::string& wanted_text) {
  const config::NodeConfig running = SettingsReadAtStart(running_text);
  const config::NodeConfig wanted = SettingsReadAtStart(wanted_text);
  const google::protobuf::Descriptor& type = *config::NodeConfig::descriptor();
  google::protobuf::util::MessageDifferencer differencer;
  std::vector<std::string> names;
  for (int i = 0; i < type.field_count(); ++i) {
    const google::protobuf::FieldDescriptor* const field = type.field(i);
    // The differencer takes a listed field as set, and would miss a new, empty section.
    const auto if_set = [field](const config::NodeConfig& file) {
      const bool is_set = field->is_repeated() || file.GetReflection()->HasField(file, field);
      return std::vector(is_set ? 1 : 0, field);
    };
    if (differencer.CompareWithFields(running, wanted, if_set(running), if_set(wanted))) continue;
    names.push_back(field->name() == "log" ? "log.format" : field->name());
  }
  return format("{}", fmt::join(names, ", "));
}

}  // namespace holdfast::node
