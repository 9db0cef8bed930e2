#include "node/outbound/delivery/prefixed_content.h"

#include <utility>

#include "node/outbound/suppression/recipient_tokens.h"
#include "smtp/dkim/dkim_content.h"

namespace holdfast::node {

boost::asio::awaitable<absl::Status> PrefixedContent::AddFields(const RecipientTokens* tokens) {
  smtp::DkimContent look(smtp::DkimContent::kHeader);
  content_.Rewind();
  while (true) {
    absl::StatusOr<std::shared_ptr<const std::string>> piece = co_await content_.Next();
    if (!piece.ok()) co_return piece.status();
    if (*piece == nullptr || !look.Feed(**piece)) break;
  }
  std::string fields = tokens->FieldsFor(look.header().fields());
  if (!fields.empty()) fields_ = std::make_shared<const std::string>(std::move(fields));
  Rewind();
  co_return absl::OkStatus();
}

// Not a coroutine, so that other mail needs no further frame for each piece.
boost::asio::awaitable<absl::StatusOr<std::shared_ptr<const std::string>>> PrefixedContent::Next() {
  if (fields_ != nullptr && !std::exchange(fields_given_, true)) return NextFields();
  return content_.Next();
}

boost::asio::awaitable<absl::StatusOr<std::shared_ptr<const std::string>>>
PrefixedContent::NextFields() {
  co_return fields_;
}

void PrefixedContent::Rewind() {
  fields_given_ = false;
  content_.Rewind();
}

}  // namespace holdfast::node
