// Fuzzes the readers of recipient, alias and domain lists. All text that they return is UTF-8, and
// a list that was read without problems is read the same after an export.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/check.h"
#include "base/utf8.h"
#include "ops/cli/formats/alias_map.h"
#include "ops/cli/formats/domain_list.h"
#include "ops/cli/formats/recipient_list.h"

namespace holdfast::cli {
namespace {

void CheckProblems(const ListProblems& problems) {
  HOLDFAST_CHECK(problems.first().size() <= ListProblems::kKeptMax);
  for (const ListProblem& problem : problems.first()) HOLDFAST_CHECK(IsUtf8(problem.text));
}

void CheckRecipients(std::string_view bytes, const RecipientFileOptions& options) {
  const RecipientFile file = ReadRecipientFile(bytes, options);
  CheckProblems(file.problems);
  for (const auto& [domain, list] : file.domains) {
    if (list.local_parts.empty()) continue;
    std::string exported;
    for (const std::string& name : list.local_parts) {
      exported += ListAddress{name, domain}.Text() + '\n';
    }
    HOLDFAST_CHECK(IsUtf8(exported));
    const RecipientFile again = ReadRecipientFile(exported);
    HOLDFAST_CHECK(again.problems.empty() && again.domains.contains(domain) &&
                   again.domains.at(domain).local_parts == list.local_parts)
        << exported;
  }
}

void CheckAliases(std::string_view bytes) {
  const AliasFile file = ReadAliasFile(bytes);
  CheckProblems(file.problems);
  for (const auto& [domain, aliases] : file.domains) {
    for (const auto& [name, entry] : aliases) {
      HOLDFAST_CHECK(IsUtf8(name) && entry.line > 0 && !entry.targets.empty());
      for (const std::string& target : entry.targets) HOLDFAST_CHECK(IsUtf8(target));
    }
  }
}

void CheckDomains(std::string_view bytes) {
  const DomainFile file = ReadDomainFile(bytes);
  CheckProblems(file.problems);
  for (const DomainRow& row : file.rows) HOLDFAST_CHECK(IsUtf8(DomainFileLine(row)));
}

}  // namespace
}  // namespace holdfast::cli

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  holdfast::cli::CheckRecipients(bytes, {});
  holdfast::cli::CheckRecipients(bytes, {"default.example", {"2", "mail"}});
  holdfast::cli::CheckAliases(bytes);
  holdfast::cli::CheckDomains(bytes);
  return 0;
}
