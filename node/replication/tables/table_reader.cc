#include "node/replication/tables/table_reader.h"

#include <algorithm>

#include "node/replication/tables/list_head_cache.h"
#include "node/replication/tables/table_rows.h"

namespace holdfast::node {
namespace {

constexpr size_t kListsPerScan = 1000;
// A read starts again if its list was replaced meanwhile, which takes a commit each time.
constexpr int kReadTriesMax = 16;

// The first key after all that begin with `prefix`, which begins with "table/".
std::string KeyAfterPrefix(std::string prefix) {
  while (static_cast<unsigned char>(prefix.back()) == 0xff) prefix.pop_back();
  prefix.back() = static_cast<char>(static_cast<unsigned char>(prefix.back()) + 1);
  return prefix;
}

TableList ListOf(std::string_view table, std::string_view name, const table_rows::ListHead& head) {
  return {std::string(table), std::string(name), head.rows, head.version, head.generation};
}

TableRow RowOf(std::string_view key, std::string_view stored) {
  return {std::string(key), std::string(table_rows::ValueOf(stored)),
          table_rows::VersionOf(stored)};
}

std::string RowsPrefixOf(const TableList& list) {
  return table_rows::RowsPrefix(list.generation, table_rows::ListId(list.table, list.name));
}

absl::Status ReplacedWhileRead(std::string_view table, std::string_view list) {
  return MakeStatus(absl::StatusCode::kAborted,
                    "list '{}' of table {} was replaced while it was read; try again", list, table);
}

}  // namespace

absl::StatusOr<std::optional<TableList>> TableReader::FindList(std::string_view table,
                                                               std::string_view list) const {
  HOLDFAST_ASSIGN_OR_RETURN(const std::optional<std::string> stored,
                            rows_->Get(table_rows::HeadKey(table_rows::ListId(table, list))));
  if (!stored) return std::optional<TableList>();
  return std::optional(ListOf(table, list, table_rows::ListHead::Decode(*stored)));
}

absl::StatusOr<bool> TableReader::HasList(std::string_view table, std::string_view list) const {
  HOLDFAST_ASSIGN_OR_RETURN(const ListHeadCache::Head head,
                            heads_.Find(table_rows::ListId(table, list), *rows_));
  return head.has_value();
}

absl::StatusOr<bool> TableReader::IsInUse(const TableList& list) const {
  HOLDFAST_ASSIGN_OR_RETURN(const std::optional<TableList> now, FindList(list.table, list.name));
  return now && now->generation == list.generation;
}

absl::StatusOr<TableLookup> TableReader::Find(std::string_view table, std::string_view list,
                                              std::string_view key) const {
  HOLDFAST_ASSIGN_OR_RETURN(const ListHeadCache::Head head,
                            heads_.Find(table_rows::ListId(table, list), *rows_));
  TableLookup found;
  if (head) found.list = ListOf(table, list, *head);
  for (int tries = 0; tries < kReadTriesMax; ++tries) {
    if (!found.list) return found;
    HOLDFAST_ASSIGN_OR_RETURN(const std::optional<std::string> stored,
                              rows_->Get(RowsPrefixOf(*found.list).append(key)));
    if (stored) {
      found.row = RowOf(key, *stored);
      return found;
    }
    // The row may be missing only because its generation was replaced and removed just now.
    HOLDFAST_ASSIGN_OR_RETURN(const bool in_use, IsInUse(*found.list));
    if (in_use) return found;
    HOLDFAST_ASSIGN_OR_RETURN(found.list, FindList(table, list));
  }
  return ReplacedWhileRead(table, list);
}

absl::StatusOr<TablePage> TableReader::ReadPage(const TableList& list,
                                                const TableScan& scan) const {
  const std::string prefix = RowsPrefixOf(list);
  const size_t rows_max = std::clamp<size_t>(scan.rows_max, 1, kTablePageRowsMax);
  TablePage page;
  page.list = list;
  size_t bytes = 0;
  const auto take = [&](std::string_view key, std::string_view stored) {
    key.remove_prefix(prefix.size());
    if (page.rows.size() == rows_max || bytes >= kTablePageBytesMax) {
      page.next = key;
      return false;
    }
    bytes += key.size() + stored.size();
    page.rows.push_back(RowOf(key, stored));
    return true;
  };
  const std::string from = prefix + std::max(scan.prefix, scan.from);
  const std::string to = KeyAfterPrefix(prefix + scan.prefix);
  if (from < to) HOLDFAST_RETURN_IF_ERROR(rows_->Scan(from, to, rows_max + 1, take).status());
  return page;
}

absl::StatusOr<TablePage> TableReader::Scan(std::string_view table, std::string_view list,
                                            const TableScan& scan) const {
  for (int tries = 0; tries < kReadTriesMax; ++tries) {
    HOLDFAST_ASSIGN_OR_RETURN(const std::optional<TableList> found, FindList(table, list));
    if (!found) return TablePage();
    HOLDFAST_ASSIGN_OR_RETURN(TablePage page, ReadPage(*found, scan));
    HOLDFAST_ASSIGN_OR_RETURN(const bool in_use, IsInUse(*found));
    if (in_use) return page;
  }
  return ReplacedWhileRead(table, list);
}

absl::Status TableReader::ForEachRow(
    std::string_view table, std::string_view list,
    const std::function<absl::Status(const TableRow&)>& visit) const {
  TableScan scan;
  std::optional<uint64_t> generation;
  while (true) {
    HOLDFAST_ASSIGN_OR_RETURN(TablePage page, Scan(table, list, scan));
    const uint64_t now = page.list ? page.list->generation : 0;
    if (generation.value_or(now) != now) return ReplacedWhileRead(table, list);
    generation = now;
    for (const TableRow& row : page.rows) HOLDFAST_RETURN_IF_ERROR(visit(row));
    if (!page.next) return absl::OkStatus();
    scan.from = *std::move(page.next);
  }
}

absl::Status TableReader::ForEachList(
    std::string_view table, const std::function<absl::Status(const TableList&)>& visit) const {
  std::string from(table_rows::kHeadPrefix);
  if (!table.empty()) from.append(table).append(1, '\0');
  const std::string to = KeyAfterPrefix(from);
  while (true) {
    std::vector<TableList> lists;
    const auto take = [&lists](std::string_view key, std::string_view stored) {
      const auto names = table_rows::SplitListId(key.substr(table_rows::kHeadPrefix.size()));
      lists.push_back(ListOf(names.first, names.second, table_rows::ListHead::Decode(stored)));
      return true;
    };
    HOLDFAST_RETURN_IF_ERROR(rows_->Scan(from, to, kListsPerScan, take).status());
    for (const TableList& list : lists) HOLDFAST_RETURN_IF_ERROR(visit(list));
    if (lists.size() < kListsPerScan) return absl::OkStatus();
    from = table_rows::HeadKey(table_rows::ListId(lists.back().table, lists.back().name));
    from.push_back('\0');
  }
}

}  // namespace holdfast::node
