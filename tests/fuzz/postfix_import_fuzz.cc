// Fuzzes main.cf and its tables. For any input the resulting policy is valid, and no line of
// main.cf is omitted. The input is split at "====" into main.cf, master.cf, and the file used for
// every table.
#include <array>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string_view>

#include "base/check.h"
#include "node/config/config_reader.h"
#include "ops/cli/postfix/postfix_import.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace holdfast;
  constexpr std::string_view kCut = "====";
  constexpr size_t kBytesMax = 4096;  // Longer inputs are slower and find nothing new.
  if (size > kBytesMax) return 0;
  std::string_view rest(reinterpret_cast<const char*>(data), size);
  std::array<std::string, 3> files;
  for (std::string& file : files) {
    const std::string_view text = rest.substr(0, rest.find(kCut));
    file = text;
    rest.remove_prefix(std::min(rest.size(), text.size() + kCut.size()));
  }
  cli::PostfixSource source;
  source.main = files[0];
  source.main_name = "main.cf";
  source.master = files[1];
  source.machine = "mail.example.com";
  source.read = [&files](const std::string&) { return files[2]; };
  const cli::PostfixImport result = cli::ImportPostfix(source);
  HOLDFAST_CHECK(node::ReadPolicy(result.policy, {.beyond_loopback = true}).ok());
  std::set<int> told;
  for (const cli::PostfixFinding& finding : result.findings) {
    if (finding.file == source.main_name) told.insert(finding.line);
  }
  for (const cli::PostfixEntry& entry : cli::ReadPostfixSettings(
           cli::PlainPostfixText("", source.main).value_or(""), source.main_name)) {
    HOLDFAST_CHECK(told.contains(entry.line));
  }
  return 0;
}
