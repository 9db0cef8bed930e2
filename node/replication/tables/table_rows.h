// node/replication/tables/table_rows.h
// How the replicated tables are stored among the control group's rows. Numbers are written as in
// node/replication/control/control_rows.h. LIST stands for the table's name, NUL, the list's name
// and NUL.
//
//   table/head/LIST                  ListHead of a list that readers see
//   table/row/GENERATION LIST KEY    version and value of a row
//   table/load/GENERATION            a load in progress
//   table/staged/GENERATION LIST     ListHead of a list of that load
//   table/unused/NUMBER              a queue of key prefixes whose rows are to be removed
//   table/unused-range               the first and the next NUMBER
//   table/requests                   the ids of recent requests
//
// Threads: values and functions of their arguments. Pure.
// Errors:  a malformed row fails a CHECK, because the store has verified its checksum.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "node/replication/control/control_rows.h"

namespace holdfast::node::table_rows {

inline constexpr std::string_view kPrefix = "table/";
inline constexpr std::string_view kHeadPrefix = "table/head/";
inline constexpr std::string_view kRowPrefix = "table/row/";
inline constexpr std::string_view kLoadPrefix = "table/load/";
inline constexpr std::string_view kStagedPrefix = "table/staged/";
inline constexpr std::string_view kUnusedPrefix = "table/unused/";
inline constexpr std::string_view kUnusedRangeKey = "table/unused-range";
inline constexpr std::string_view kRequestsKey = "table/requests";

inline std::string ListId(std::string_view table, std::string_view list) {
  std::string id(table);
  id.append(1, '\0').append(list).append(1, '\0');
  return id;
}

// The names of table and list.
inline std::pair<std::string_view, std::string_view> SplitListId(std::string_view id) {
  const size_t end = id.find('\0');
  HOLDFAST_CHECK(end != std::string_view::npos && end + 2 <= id.size()) << "malformed list id";
  return {id.substr(0, end), id.substr(end + 1, id.size() - end - 2)};
}

inline std::string HeadKey(std::string_view id) { return std::string(kHeadPrefix).append(id); }

// What the keys of a list's rows begin with.
inline std::string RowsPrefix(uint64_t generation, std::string_view id) {
  return NumberedKey(kRowPrefix, generation).append(id);
}

struct ListHead {
  uint64_t generation = 0;
  uint64_t rows = 0;
  uint64_t version = 0;

  std::string Encode() const {
    return RowWriter().Number(generation).Number(rows).Number(version).row();
  }
  static ListHead Decode(std::string_view stored) {
    RowReader in(stored);
    return {in.Number(), in.Number(), in.Number()};
  }
};

// The value follows the version without a length.
inline std::string EncodeRow(uint64_t version, std::string_view value) {
  return std::string(RowWriter().Number(version).row()).append(value);
}
inline uint64_t VersionOf(std::string_view stored) { return RowReader(stored).Number(); }
inline std::string_view ValueOf(std::string_view stored) {
  constexpr size_t kValueOffset = 9;
  HOLDFAST_CHECK(stored.size() >= kValueOffset) << "table row cut short";
  return stored.substr(kValueOffset);
}

}  // namespace holdfast::node::table_rows
