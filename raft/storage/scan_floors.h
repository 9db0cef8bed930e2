// raft/storage/scan_floors.h
// ScanFloors remembers where the rows of a few long lists begin. A list that is consumed from its
// front has tombstones there until the next compaction, and a scan from its floor skips them.
// Threads: thread-compatible. Pure.
// Limits:  kListsMax lists. Those with the shortest prefixes stay: they change most often.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "raft/storage/row_changes.h"
#include "raft/storage/row_layers.h"

namespace holdfast::raft {

class ScanFloors {
 public:
  static constexpr size_t kListsMax = 4;
  // A scan of fewer rows is not worth noting.
  static constexpr size_t kRowsMin = 16;

  // Where a scan of the store from `from` to `to` (empty: no end) may begin instead.
  std::string Start(std::string_view from, std::string_view to) const {
    const auto list = std::find_if(lists_.begin(), lists_.end(), [&](const List& one) {
      return one.from == from && (to.empty() || one.floor < to);
    });
    return list == lists_.end() ? std::string(from) : list->floor;
  }

  // A scan of the store from `from` found `first` first.
  void Note(std::string_view from, std::string_view first) {
    std::erase_if(lists_, [from](const List& one) { return one.from == from; });
    const auto place = std::find_if(lists_.begin(), lists_.end(), [from](const List& one) {
      return one.from.size() >= from.size();
    });
    lists_.insert(place, {std::string(from), std::string(first)});
    if (lists_.size() > kListsMax) lists_.pop_back();
  }

  // Call for all changes that are written to the store.
  void OnWritten(RowChanges& changes) {
    const auto no_rows = [](const StateReader::Visitor&) {
      return absl::StatusOr<ScanEnd>(ScanEnd{0, /*complete=*/true});
    };
    for (List& list : lists_) {
      const std::string old_floor = list.floor;
      if (old_floor == list.from) continue;
      RowLayers layers;
      changes.Sorted(list.from, old_floor, layers);
      const auto lower = [&list](std::string_view key, std::string_view) {
        list.floor = key;
        return false;
      };
      ScanLayers(layers, no_rows, list.from, old_floor, 1, lower).IgnoreError();
    }
  }

 private:
  // The store has no row from `from` up to `floor`.
  struct List {
    std::string from;
    std::string floor;
  };

  std::vector<List> lists_;  // Shortest `from` first.
};

}  // namespace holdfast::raft
