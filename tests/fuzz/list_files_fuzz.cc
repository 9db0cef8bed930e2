// Fuzzes the readers of recipient, alias and domain lists. All text that they return is UTF-8, and
// a list that was read without problems is read the same after an export.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/check.h"
#include "base/utf8.h"
#include "node/lists/alias_map.h"
#include "node/lists/domain_list.h"
#include "node/lists/recipient_list.h"

namespace holdfast::lists {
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

void CheckDomains(std::string_view bytes, DomainPairs pairs) {
  const DomainFile file = ReadDomainFile(bytes, pairs);
  CheckProblems(file.problems);
  for (const DomainRow& row : file.rows) HOLDFAST_CHECK(IsUtf8(DomainFileLine(row)));
}

}  // namespace
}  // namespace holdfast::lists

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  holdfast::lists::CheckRecipients(bytes, {});
  holdfast::lists::CheckRecipients(bytes, {"default.example", {"2", "mail"}});
  holdfast::lists::CheckAliases(bytes);
  holdfast::lists::CheckDomains(bytes, holdfast::lists::DomainPairs::kAssumePrimary);
  holdfast::lists::CheckDomains(bytes, holdfast::lists::DomainPairs::kDomains);
  return 0;
}
