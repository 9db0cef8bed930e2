// node/outbound/delivery/prefixed_content.h
// PrefixedContent is a message with the header fields of bulk mail prepended
// (node/outbound/suppression/recipient_tokens.h). The fields need no conversion, and must be
// signed, so it stands between FittedContent and SignedContent.
//
// Threads:  those of the conversation. Lifetime: `content` outlives it.
// Errors:   only those of `content`.
#pragma once

#include <memory>
#include <string>

#include "smtp/client/fitted_content.h"

namespace holdfast::node {

struct RecipientTokens;

class PrefixedContent final : public smtp::StoredBody {
 public:
  explicit PrefixedContent(smtp::StoredBody& content) : content_(content) {}

  // Reads the header section, and chooses the fields that it lacks. `tokens` outlives the call.
  boost::asio::awaitable<absl::Status> AddFields(const RecipientTokens* tokens);
  size_t field_bytes() const { return fields_ == nullptr ? 0 : fields_->size(); }

  boost::asio::awaitable<absl::StatusOr<std::shared_ptr<const std::string>>> Next() override;
  void Rewind() override;

 private:
  boost::asio::awaitable<absl::StatusOr<std::shared_ptr<const std::string>>> NextFields();

  smtp::StoredBody& content_;
  std::shared_ptr<const std::string> fields_;  // Null: none.
  bool fields_given_ = false;
};

}  // namespace holdfast::node
