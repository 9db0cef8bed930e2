// node/outbound/delivery/stored_content.h
// StoredContent is a message's content from this node's store, decompressed body by body.
// Threads:  one at a time. Lifetime: the store and the list of bodies outlive it.
// Limits:   memory for one body; the content of a message with one body is read once, however often
//           it is iterated.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "node/replication/groups/body_compression.h"
#include "raft/storage/store.h"
#include "smtp/client/fitted_content.h"

namespace holdfast::node {

class StoredContent final : public smtp::StoredBody {
 public:
  StoredContent(const raft::Store& store, const std::vector<StoredPiece>& bodies)
      : store_(store), bodies_(bodies) {}

  boost::asio::awaitable<absl::StatusOr<std::shared_ptr<const std::string>>> Next() override;
  void Rewind() override { next_ = 0; }
  // The last body that is damaged or missing.
  const std::optional<raft::BodyRef>& unreadable() const { return unreadable_; }
  // As AttemptReport::unrepairable.
  bool unrepairable() const { return unrepairable_; }

 private:
  const raft::Store& store_;
  const std::vector<StoredPiece>& bodies_;
  std::optional<raft::BodyRef> unreadable_;
  std::shared_ptr<const std::string> only_;  // The cached content of a message with one body.
  bool unrepairable_ = false;
  size_t next_ = 0;
};

}  // namespace holdfast::node
