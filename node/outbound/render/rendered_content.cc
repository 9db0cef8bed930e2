#include "node/outbound/render/rendered_content.h"

#include <optional>
#include <utility>

namespace holdfast::node {

boost::asio::awaitable<absl::Status> RenderedContent::Load(TemplateCache& cache, raft::BodyKey key,
                                                           smtp::StoredBody& stored) {
  if (std::optional<smtp::MessageTemplate> cached = cache.Find(key)) {
    template_ = *std::move(cached);
    co_return absl::OkStatus();
  }
  std::string serialized;
  while (true) {
    absl::StatusOr<std::shared_ptr<const std::string>> piece = co_await stored.Next();
    if (!piece.ok()) co_return piece.status();
    if (*piece == nullptr) break;
    serialized += **piece;
  }
  template_ = smtp::MessageTemplate::Parse(serialized);
  if (template_.ok()) cache.Add(key, *template_);
  co_return absl::OkStatus();
}

absl::Status RenderedContent::Render(const TemplatedMail& mail, std::string_view unsubscribe_url,
                                     const smtp::TrackingUrlOf& tracking_url_of,
                                     smtp::Transaction* transaction) {
  HOLDFAST_RETURN_IF_ERROR(template_.status());
  HOLDFAST_ASSIGN_OR_RETURN(message_,
                            RenderMail(*template_, mail, unsubscribe_url, tracking_url_of));
  transaction->content_bytes = message_.bytes;
  transaction->needs_8bit = transaction->utf8_headers = message_.utf8_headers;
  transaction->smtputf8 |= message_.utf8_headers;
  return absl::OkStatus();
}

boost::asio::awaitable<absl::StatusOr<std::shared_ptr<const std::string>>> RenderedContent::Next() {
  if (next_ == message_.pieces.size()) co_return std::shared_ptr<const std::string>();
  co_return message_.pieces[next_++];
}

}  // namespace holdfast::node
