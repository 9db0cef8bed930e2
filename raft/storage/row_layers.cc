#include "raft/storage/row_layers.h"

namespace holdfast::raft {
namespace {

// Iterates over the changes of all layers in key order.
class Changes {
 public:
  Changes(const RowLayers& layers, std::string_view from, std::string_view to) {
    cursors_.reserve(layers.size());
    for (const RowChanges::InOrder* layer : layers) {
      if (layer->empty()) continue;
      cursors_.push_back(
          {layer->lower_bound(from), to.empty() ? layer->end() : layer->lower_bound(to)});
    }
    FindNext();
  }

  // Null at the end.
  const RowChange* next() const { return next_ == nullptr ? nullptr : &*next_->at; }
  void Pass() {
    const std::string_view passed = next()->key();
    for (LayerCursor& cursor : cursors_) {
      if (&cursor != next_ && cursor.at != cursor.end && cursor.at->key() == passed) ++cursor.at;
    }
    ++next_->at;
    FindNext();
  }

 private:
  struct LayerCursor {
    RowChanges::InOrder::const_iterator at;
    RowChanges::InOrder::const_iterator end;
  };

  void FindNext() {
    next_ = nullptr;
    for (LayerCursor& cursor : cursors_) {
      if (cursor.at == cursor.end) continue;
      if (next_ == nullptr || cursor.at->key() < next_->at->key()) next_ = &cursor;
    }
  }

  std::vector<LayerCursor> cursors_;
  LayerCursor* next_ = nullptr;
};

// Passes rows to a visitor until the limit is exceeded or the visitor stops.
class Shown {
 public:
  Shown(size_t rows_max, const StateReader::Visitor& visitor)
      : rows_max_(rows_max), visitor_(visitor) {}

  // False: the scan is over.
  bool Show(std::string_view key, std::string_view value) {
    over_ = rows_ >= rows_max_;
    if (over_) return false;
    ++rows_;
    over_ = !visitor_(key, value);
    return !over_;
  }
  // Visits the changes before `before`, or all of them if it is null.
  bool ShowChanges(Changes& changes, const std::string_view* before) {
    while (changes.next() != nullptr && (before == nullptr || changes.next()->key() < *before)) {
      const RowChange& change = *changes.next();
      if (change.value() && !Show(change.key(), *change.value())) return false;
      changes.Pass();
    }
    return true;
  }
  ScanEnd end() const { return {rows_, !over_}; }

 private:
  const size_t rows_max_;
  const StateReader::Visitor& visitor_;
  size_t rows_ = 0;
  bool over_ = false;
};

}  // namespace

absl::StatusOr<ScanEnd> ScanLayers(const RowLayers& layers, const ScanBelow& below,
                                   std::string_view from, std::string_view to, size_t rows_max,
                                   const StateReader::Visitor& visitor) {
  Shown shown(rows_max, visitor);
  if (!to.empty() && to <= from) return shown.end();
  Changes changes(layers, from, to);
  const absl::StatusOr<ScanEnd> scanned = below([&](std::string_view key, std::string_view value) {
    if (!shown.ShowChanges(changes, &key)) return false;
    const RowChange* const change = changes.next();
    if (change == nullptr || change->key() != key) return shown.Show(key, value);
    if (change->value() && !shown.Show(key, *change->value())) return false;
    changes.Pass();
    return true;
  });
  HOLDFAST_RETURN_IF_ERROR(scanned.status());
  if (scanned->complete) (void)shown.ShowChanges(changes, nullptr);
  return shown.end();
}

}  // namespace holdfast::raft
