#include "node/outbound/delivery/stored_content.h"

namespace holdfast::node {

boost::asio::awaitable<absl::StatusOr<std::shared_ptr<const std::string>>> StoredContent::Next() {
  if (next_ == bodies_.size()) co_return std::shared_ptr<const std::string>();
  const StoredPiece& piece = bodies_[next_++];
  if (only_ != nullptr) co_return only_;
  absl::StatusOr<raft::Body> body = store_.ReadBody(piece.ref.key);
  if (body.ok()) {
    body = DecompressBody(*std::move(body), piece.uncompressed_bytes);
    unrepairable_ = !body.ok();
  }
  const absl::StatusCode code = body.status().code();
  if (code == absl::StatusCode::kDataLoss || code == absl::StatusCode::kNotFound) {
    unreadable_ = piece.ref;
  }
  if (!body.ok()) co_return body.status();
  if (bodies_.size() == 1) only_ = *body;
  co_return *std::move(body);
}

}  // namespace holdfast::node
