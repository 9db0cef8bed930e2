// Fuzzes untrusted complaints, queries, and the search for ids in remote replies. None may
// crash, and the results must be short and sanitized.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/check.h"
#include "base/utf8.h"
#include "node/runtime/history/search_criteria.h"
#include "node/runtime/history/search_query.h"
#include "node/runtime/history/search_terms.h"
#include "ops/cli/formats/complaint.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const holdfast::cli::ComplaintClues clues = holdfast::cli::ReadComplaint(text);
  HOLDFAST_CHECK(clues.queue_ids.size() <= 20 && clues.message_ids.size() <= 20);
  for (const std::string& id : clues.queue_ids) HOLDFAST_CHECK(id.size() == 16);
  for (const std::string& id : clues.message_ids) {
    HOLDFAST_CHECK(id.find('>') == std::string::npos);
  }
  for (const std::string& id : holdfast::node::RemoteIds(text)) HOLDFAST_CHECK(id.size() >= 6);
  for (const auto kind : {holdfast::node::TermKind::kTo, holdfast::node::TermKind::kClient}) {
    const auto term = holdfast::node::ReadTerm(kind, text);
    if (term.ok()) HOLDFAST_CHECK(!term->text.empty());
  }
  holdfast::admin::TraceRequest request;
  request.set_query(holdfast::MendUtf8(text));
  if (const auto expanded = holdfast::node::ExpandQuery(request, absl::UnixEpoch());
      expanded.ok()) {
    const auto criteria = holdfast::node::SearchCriteria::Read(*expanded, "+");
    if (criteria.ok()) HOLDFAST_CHECK(!criteria->IndexTerms().empty());
  }
  return 0;
}
