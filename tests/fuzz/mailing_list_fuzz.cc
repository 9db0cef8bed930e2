// Fuzzes the reader of mailing lists. All text that it returns is UTF-8, every address is read
// as itself again, and a cell for a spreadsheet is one cell that does not begin a formula.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "node/lists/csv_rows.h"
#include "node/lists/mailing_list.h"
#include "node/lists/mailing_recipients.h"

namespace holdfast::lists {
namespace {

void CheckMailingList(std::string_view bytes, const std::string& column) {
  admin::ParseListRequest request;
  request.set_list(std::string(bytes));
  request.set_column(column);
  request.mutable_content()->set_text("{{name}} note");
  const admin::ParseListResponse list = ReadMailingRecipients(request);
  // Protobuf refuses to parse a string that is not UTF-8.
  HOLDFAST_CHECK(admin::ParseListResponse().ParseFromString(list.SerializeAsString()));
  HOLDFAST_CHECK(!list.refused() || (list.batches().empty() && !list.problems().empty()));
  uint32_t last_line = 0;
  for (const auto& batch : list.batches()) {
    for (int i = 0; i < batch.recipients_size(); ++i) {
      HOLDFAST_CHECK(batch.lines(i) > last_line);
      last_line = batch.lines(i);
      const auto again = smtp::ReadAddress(batch.recipients(i).address());
      HOLDFAST_CHECK(again.ok() && again->path.mailbox() == batch.recipients(i).address());
    }
  }
}

void CheckSpreadsheetCell(std::string_view bytes) {
  const std::vector<std::string> cells = SplitCsvLine(SpreadsheetCell(bytes), ',');
  HOLDFAST_CHECK(cells.size() <= 1);
  HOLDFAST_CHECK(WithoutFormulaGuards(WithFormulaGuards(bytes)) == bytes);
  HOLDFAST_CHECK(cells.empty() || cells.front().find_first_of("=+-@") != 0);
}

}  // namespace
}  // namespace holdfast::lists

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  holdfast::lists::CheckMailingList(bytes, {});
  holdfast::lists::CheckMailingList(bytes, "name");
  holdfast::lists::CheckMailingList(bytes, "2");
  holdfast::lists::CheckSpreadsheetCell(bytes);
  return 0;
}
