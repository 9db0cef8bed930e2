// Fuzzes the readers of Postfix's syntax, each with the whole input. postfix_import_fuzz reaches
// them too, but a whole import takes a hundred times as long. Every entry names a line of the file.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/check.h"
#include "base/utf8.h"
#include "ops/cli/postfix/postfix_ldap_filter.h"
#include "ops/cli/postfix/postfix_settings.h"
#include "ops/cli/postfix/postfix_sockets.h"
#include "ops/cli/postfix/postfix_tables.h"
#include "ops/cli/postfix/postfix_text.h"

namespace holdfast::cli {
namespace {

void ReadValue(const std::string& value) {
  for (const std::string& item : SplitPostfixList(value)) {
    const PostfixSocket socket(item);
    PostfixSeconds(item, 's');
    PostfixNumber(item);
  }
  ReadPostfixTargets(value);
  ReadPostfixLdapFilter(value);
  AddressOfPostfixPattern(value);
}

void Check(std::string_view bytes) {
  const std::string text = PlainPostfixText("file", bytes).value_or(MendUtf8(bytes));
  const auto lines = std::ranges::count(text, '\n') + 1;
  for (const auto read : {ReadPostfixSettings, ReadPostfixTable, ReadPostfixAliases}) {
    for (const PostfixEntry& entry : read(text, "file"))
      HOLDFAST_CHECK(entry.line >= 1 && entry.line <= lines) << entry.line;
  }
  ReadPostfixServices(text, "file");
  const auto read_file = [&text](const std::string&) { return text; };
  ReadPostfixExpressions("pcre:/file", read_file);
  const PostfixSettings settings(ReadPostfixSettings(text, "file"), "mail.example.com", "/etc");
  const std::string value = settings.Value("a");
  ReadValue(value.substr(0, text.size()));  // References can multiply its size.
}

}  // namespace
}  // namespace holdfast::cli

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  holdfast::cli::Check({reinterpret_cast<const char*>(data), size});
  return 0;
}
