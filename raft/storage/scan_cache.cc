#include "raft/storage/scan_cache.h"

#include <iterator>
#include <utility>

namespace holdfast::raft {
namespace {

constexpr size_t kRowsReadAhead = 8;
constexpr size_t kRunBytesMax = 2048;
constexpr uint64_t kRunOverheadBytes = 192;

struct PackedRow {
  // Reads the first of `rows`.
  explicit PackedRow(std::string_view rows)
      : key(rows.substr(2, static_cast<uint8_t>(rows[0]))),
        value(rows.substr(2 + key.size(), static_cast<uint8_t>(rows[1]))) {}
  size_t size() const { return 2 + key.size() + value.size(); }

  std::string_view key;
  std::string_view value;
};

// False: the row or the run is too long.
bool PackRow(std::string_view key, std::string_view value, std::string& rows) {
  if (key.size() > UINT8_MAX || value.size() > UINT8_MAX || rows.size() > kRunBytesMax)
    return false;
  rows.append({static_cast<char>(key.size()), static_cast<char>(value.size())});
  rows.append(key).append(value);
  return true;
}

std::string_view PackedRowsFrom(std::string_view rows, std::string_view key) {
  while (!rows.empty() && PackedRow(rows).key < key) rows.remove_prefix(PackedRow(rows).size());
  return rows;
}

}  // namespace

ScanCache::Runs::iterator ScanCache::Find(std::string_view key) {
  const auto run = runs_.upper_bound(key);
  return run != runs_.end() && run->second.from <= key ? run : runs_.end();
}

ScanCache::Runs::iterator ScanCache::Erase(Runs::iterator run) {
  bytes_ -= run->second.bytes;
  return runs_.erase(run);
}

void ScanCache::Add(std::string_view from, std::string end, std::string_view rows) {
  auto next = runs_.upper_bound(from);
  while (next != runs_.end() && next->second.from < end) next = Erase(next);
  const uint64_t bytes = kRunOverheadBytes + from.size() + end.size() + rows.size();
  bytes_ += bytes;
  runs_.emplace_hint(next, std::move(end), Run{std::string(from), std::string(rows), bytes});
}

absl::StatusOr<ScanEnd> ScanCache::Scan(std::string_view from, std::string_view to,
                                        const ScanStore& store, const StateReader::Visitor& visitor,
                                        uint64_t bytes_max) {
  ScanEnd seen;
  std::string rows;
  std::string unread(from);
  if (const auto run = Find(from); run != runs_.end()) {
    run->second.used = true;
    rows = PackedRowsFrom(run->second.rows, from);
    unread = run->first;
  } else if (bytes_ >= bytes_max) {
    return store(from, visitor);
  }
  for (std::string_view rest = rows; !rest.empty() && PackedRow(rest).key < to;) {
    const PackedRow row(rest);
    ++seen.rows;
    if (!visitor(row.key, row.value)) return seen;
    rest.remove_prefix(row.size());
  }
  seen.complete = true;
  if (to <= unread) return seen;
  if (const auto run = Find(from); run != runs_.end()) Erase(run);

  bool fits = true;
  size_t ahead = 0;
  std::string end(to);
  const auto read = [&](std::string_view key, std::string_view value) {
    fits = fits && PackRow(key, value, rows);
    if (seen.complete) {
      ++seen.rows;
      seen.complete = visitor(key, value);
    } else if (++ahead == kRowsReadAhead) {
      end.assign(key).push_back('\0');
      return false;
    }
    return seen.complete || fits;
  };
  HOLDFAST_RETURN_IF_ERROR(store(unread, read).status());
  if (fits && ahead > 0) Add(from, std::move(end), rows);
  return seen;
}

void ScanCache::OnChange(std::string_view key, bool is_deleted) {
  if (runs_.empty() || key >= runs_.rbegin()->first) return;
  const auto run = Find(key);
  if (run == runs_.end()) return;
  std::string& rows = run->second.rows;
  const std::string_view rest = PackedRowsFrom(rows, key);
  if (!rest.empty() && PackedRow(rest).key == key) {
    rows.erase(rows.size() - rest.size(), PackedRow(rest).size());
  }
  if (!is_deleted || rows.empty()) Erase(run);
}

void ScanCache::Trim(uint64_t bytes_max) {
  if (bytes_ < bytes_max) return;
  for (auto run = runs_.begin(); run != runs_.end();) {
    run = std::exchange(run->second.used, false) ? std::next(run) : Erase(run);
  }
}

}  // namespace holdfast::raft
