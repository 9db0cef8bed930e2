// node/outbound/delivery/prefixed_content.h
// PrefixedContent is a message with the header fields of bulk mail merged in
// (node/outbound/suppression/bulk_header.h), or a DSN with another From field. The fields need no
// conversion, and must be signed, so it stands between FittedContent and SignedContent.
//
// Threads:  those of the conversation. Lifetime: `content` outlives it.
// Errors:   only those of `content`.
#pragma once

#include <memory>
#include <string>

#include "smtp/client/fitted_content.h"

namespace holdfast::node {

class DkimKeys;
struct AttemptTask;
struct RecipientTokens;

class PrefixedContent final : public smtp::StoredBody {
 public:
  explicit PrefixedContent(smtp::StoredBody& content) : content_(content) {}

  // Reads the header section, and chooses the fields. The arguments outlive the call; `keys` may be
  // null.
  boost::asio::awaitable<absl::Status> AddFields(const RecipientTokens* tokens,
                                                 const AttemptTask* mail, DkimKeys* keys);
  // Instead of that, for a DSN of ours, whose header section is in its first piece.
  boost::asio::awaitable<absl::Status> ReplaceFrom(std::string address);
  // So many bytes of fields stand in the place of the content's first replaced_bytes().
  size_t field_bytes() const { return fields_ == nullptr ? 0 : fields_->size(); }
  size_t replaced_bytes() const { return replaced_bytes_; }
  // The domain of the CFBL-Address that was added; empty if none was.
  const std::string& cfbl_domain() const { return cfbl_domain_; }

  boost::asio::awaitable<absl::StatusOr<std::shared_ptr<const std::string>>> Next() override;
  void Rewind() override;

 private:
  boost::asio::awaitable<absl::StatusOr<std::shared_ptr<const std::string>>> NextMerged();

  smtp::StoredBody& content_;
  std::shared_ptr<const std::string> fields_;  // Null: none.
  bool fields_given_ = false;
  size_t replaced_bytes_ = 0;
  size_t skipped_bytes_ = 0;
  std::string cfbl_domain_;
};

}  // namespace holdfast::node
