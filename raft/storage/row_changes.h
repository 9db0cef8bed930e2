// raft/storage/row_changes.h
// RowChanges holds changes to a group's rows that the underlying store does not have yet: those of
// one batch, or all young ones. Most rows are only looked up by key, so they are in a hash table.
// The first byte of a key is the row's kind; a kind is sorted when it is first scanned.
// Threads: thread-compatible; Sorted() counts as a change towards other calls of itself only.
//          Pure.
// Limits:  none of its own; the owner bounds it by bytes(). What Find() and Sorted() give stands
//          until the next Change() or Take().
#pragma once

#include <absl/container/flat_hash_set.h>
#include <absl/hash/hash.h>

#include <algorithm>
#include <array>
#include <boost/intrusive/list.hpp>
#include <boost/intrusive/set.hpp>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "base/text.h"

namespace holdfast::raft {

// A key with its hash, computed once for lookups in several layers. Senders control parts of keys,
// so the hash is seeded per process and must not determine any order.
struct HashedKey {
  explicit HashedKey(std::string_view key) : text(key), hash(absl::HashOf(ToAbsl(key))) {}

  std::string_view text;
  size_t hash;
};

// The change to one row. Its key and value follow it in the same allocation.
class RowChange {
 public:
  std::string_view key() const { return {bytes(), key_bytes_}; }
  // nullopt: the row was deleted.
  std::optional<std::string_view> value() const {
    if (is_deleted_) return std::nullopt;
    return std::string_view(bytes() + key_bytes_, value_bytes_);
  }

 private:
  friend class RowChanges;
  using Unchecked = boost::intrusive::link_mode<boost::intrusive::normal_link>;

  const char* bytes() const { return reinterpret_cast<const char*>(this + 1); }

  boost::intrusive::list_member_hook<Unchecked> in_kind_;
  boost::intrusive::set_member_hook<Unchecked, boost::intrusive::optimize_size<true>> in_order_;
  size_t hash_ = 0;
  uint32_t value_bytes_ = 0;
  uint16_t key_bytes_ = 0;
  bool is_deleted_ = false;
  bool is_new_ = false;  // No lower layer has a row with this key.
};

class RowChanges {
 public:
  // The overhead of a change, including its slot in the table.
  static constexpr uint64_t kChangeBytes = 128;

  struct KeyOf {
    using type = std::string_view;
    type operator()(const RowChange& change) const { return change.key(); }
  };
  using InOrder =
      boost::intrusive::set<RowChange,
                            boost::intrusive::member_hook<RowChange, decltype(RowChange::in_order_),
                                                          &RowChange::in_order_>,
                            boost::intrusive::key_of_value<KeyOf>,
                            boost::intrusive::constant_time_size<false>>;

  RowChanges() = default;
  ~RowChanges();
  RowChanges(const RowChanges&) = delete;
  RowChanges& operator=(const RowChanges&) = delete;

  // Null if the row is unchanged.
  const RowChange* Find(const HashedKey& key) const {
    const auto found = by_key_.find(key);
    return found == by_key_.end() ? nullptr : *found;
  }
  // Without a value the row is deleted. `is_new`: as StateBatch::PutNew(); such a row leaves no
  // trace when it is deleted here. The key has at most kStateKeyBytesMax bytes (CHECK).
  void Change(std::string_view key, std::optional<std::string_view> value, bool is_new);
  // Applies the changes of `newer` on top of these, and leaves it empty.
  void Take(RowChanges& newer);

  // Adds to `kinds` those that may have rows from `from` to `to`. They stay sorted from then on.
  void Sorted(std::string_view from, std::string_view to, std::vector<const InOrder*>& kinds) const;
  // Visits the changes kind by kind, each in key order, in which a store inserts them fastest.
  template <typename Visitor>
  void ForEach(const Visitor& visit) const {
    std::vector<const RowChange*> sorted;
    for (const Kind& kind : kinds_) {
      sorted.clear();
      for (const RowChange& change : kind.all) sorted.push_back(&change);
      std::sort(sorted.begin(), sorted.end(), [](const RowChange* one, const RowChange* other) {
        return one->key() < other->key();
      });
      for (const RowChange* const change : sorted) visit(*change);
    }
  }
  bool empty() const { return by_key_.empty(); }
  size_t size() const { return by_key_.size(); }
  uint64_t bytes() const { return bytes_; }
  void Reserve(size_t changes) { by_key_.reserve(changes); }

 private:
  struct Free {
    void operator()(RowChange* change) const;
  };
  using Owned = std::unique_ptr<RowChange, Free>;
  struct Kind {
    // Owns the changes.
    boost::intrusive::list<RowChange,
                           boost::intrusive::member_hook<RowChange, decltype(RowChange::in_kind_),
                                                         &RowChange::in_kind_>,
                           boost::intrusive::constant_time_size<false>>
        all;
    mutable std::optional<InOrder> in_order;
  };
  struct Hash {
    using is_transparent = void;
    size_t operator()(const HashedKey& key) const { return key.hash; }
    size_t operator()(const RowChange* change) const { return change->hash_; }
  };
  struct Equal {
    using is_transparent = void;
    bool operator()(const RowChange* one, const HashedKey& key) const {
      return one->key() == key.text;
    }
    bool operator()(const RowChange* one, const RowChange* other) const {
      return one == other || one->key() == other->key();
    }
  };

  // Each letter has its own slot; other first bytes may share one.
  static constexpr size_t kPlaces = 32;
  static size_t PlaceOf(std::string_view key) {
    return key.empty() ? 0 : static_cast<unsigned char>(key.front()) % kPlaces;
  }
  static uint64_t BytesOf(const RowChange& change) {
    return kChangeBytes + change.key_bytes_ + change.value_bytes_;
  }
  static const InOrder& Sort(const Kind& kind);
  void Add(Owned change);
  // Removes the change from its kind; the hash table still points to it.
  Owned Unlink(RowChange& change);

  std::array<Kind, kPlaces> kinds_;
  absl::flat_hash_set<RowChange*, Hash, Equal> by_key_;
  uint64_t bytes_ = 0;
};

}  // namespace holdfast::raft
