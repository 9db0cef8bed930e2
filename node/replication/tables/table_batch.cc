#include "node/replication/tables/table_batch.h"

#include "proto/command.pb.h"

namespace holdfast::node {

TableBatch::ListEdits& TableBatch::Add(std::string_view table, std::string_view list,
                                       size_t bytes) {
  const auto [edits, is_new] = lists_.try_emplace({std::string(table), std::string(list)});
  ++items_;
  bytes_ += bytes + (is_new ? table.size() + list.size() : 0);
  return edits->second;
}

void TableBatch::Put(std::string_view table, std::string_view list, std::string_view key,
                     std::string_view value) {
  Add(table, list, key.size() + value.size()).rows.emplace_back(key, value);
}

void TableBatch::Delete(std::string_view table, std::string_view list, std::string_view key) {
  Add(table, list, key.size()).rows.emplace_back(key, std::nullopt);
}

void TableBatch::Clear(std::string_view table, std::string_view list) {
  Add(table, list, 0).clear = true;
}

void TableBatch::Drop(std::string_view table, std::string_view list) {
  Add(table, list, 0).drop = true;
}

void TableBatch::Expect(std::string_view table, std::string_view list, std::string_view key,
                        uint64_t version) {
  Add(table, list, key.size()).conditions.emplace_back(key, version);
}

void TableBatch::ExpectList(std::string_view table, std::string_view list, uint64_t version) {
  Add(table, list, 0).expected_version = version;
}

void TableBatch::MoveTo(command::ChangeTables& change) {
  for (auto& [name, edits] : lists_) {
    command::TableListChange& list = *change.add_lists();
    list.set_table(name.first);
    list.set_list(name.second);
    list.set_clear(edits.clear);
    list.set_drop(edits.drop);
    if (edits.expected_version) list.set_expected_version(*edits.expected_version);
    for (auto& [key, version] : edits.conditions) {
      command::TableCondition& condition = *list.add_conditions();
      condition.set_key(std::move(key));
      condition.set_version(version);
    }
    for (auto& [key, value] : edits.rows) {
      command::TableRowChange& row = *list.add_rows();
      row.set_key(std::move(key));
      if (value) row.set_value(*std::move(value));
    }
  }
  lists_.clear();
  items_ = 0;
  bytes_ = 0;
}

}  // namespace holdfast::node
