// node/outbound/render/rendered_content.h
// RenderedContent is the content of a mailing's message for one transaction. It takes the place of
// the stored content, before conversion and DKIM:
//
//   RenderedContent rendered;
//   status = co_await rendered.Load(cache, bodies.front().key, stored);
//   status = rendered.Render(mail, unsubscribe_url, tracking_url_of, &transaction);
//   smtp::FittedContent content(rendered);
//
// Threads: those of the conversation.
// Limits:  holds the rendered texts. Attachments are shared with the template.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "base/status.h"
#include "node/outbound/render/template_cache.h"
#include "node/outbound/render/templated_mail.h"
#include "smtp/client/fitted_content.h"

namespace holdfast::node {

class RenderedContent final : public smtp::StoredBody {
 public:
  // Reads `stored`, the serialized template, unless the cache has it. Both outlive the call.
  // Errors: those of `stored`.
  boost::asio::awaitable<absl::Status> Load(TemplateCache& cache, raft::BodyKey key,
                                            smtp::StoredBody& stored);
  // Also sets the size of `transaction`, and what it needs of the next hop.
  // Errors: the template cannot be parsed or rendered. The mail should be deferred.
  absl::Status Render(const TemplatedMail& mail, std::string_view unsubscribe_url,
                      const smtp::TrackingUrlOf& tracking_url_of, smtp::Transaction* transaction);

  boost::asio::awaitable<absl::StatusOr<std::shared_ptr<const std::string>>> Next() override;
  void Rewind() override { next_ = 0; }

 private:
  absl::StatusOr<smtp::MessageTemplate> template_;
  smtp::RenderedMessage message_;
  size_t next_ = 0;
};

}  // namespace holdfast::node
