#include "ops/cli/core/policy_changes.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "base/text.h"
#include "ops/cli/output/table_print.h"

namespace holdfast::cli {
namespace {

constexpr size_t kRemovedLinesMax = 20;
constexpr size_t kRemovedLineCharactersMax = 300;

}  // namespace

void PrintSettings(std::ostream& out, std::string_view title, const ConfigSettings& settings) {
  const std::vector<std::string> lines = SettingLines(settings);
  if (lines.empty()) return;
  out << title << '\n';
  for (size_t i = 0; i < std::min(lines.size(), kRemovedLinesMax); ++i) {
    out << "  " << Shown(lines[i], kRemovedLineCharactersMax) << '\n';
  }
  if (lines.size() > kRemovedLinesMax) {
    out << format("  and {} more; see `holdfast policy diff`\n", lines.size() - kRemovedLinesMax);
  }
}

void NoteRemovedSettings(Session& session, std::string_view before, std::string_view after,
                         std::string_view sort) {
  const std::optional<ConfigSettings> old_settings = PolicySettingsOf(before);
  const std::optional<ConfigSettings> new_settings = PolicySettingsOf(after);
  if (!old_settings || !new_settings) return;
  PrintSettings(session.err(), format("{}: these settings were removed or changed:", sort),
                SettingsWithout(*old_settings, *new_settings));
}

}  // namespace holdfast::cli
