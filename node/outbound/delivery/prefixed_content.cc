#include "node/outbound/delivery/prefixed_content.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "node/outbound/delivery/attempt.h"
#include "node/outbound/suppression/bulk_header.h"
#include "node/security/dkim/dkim_keys.h"
#include "smtp/mime/header_edits.h"

namespace holdfast::node {

boost::asio::awaitable<absl::Status> PrefixedContent::AddFields(const RecipientTokens* tokens,
                                                                const AttemptTask* mail,
                                                                DkimKeys* keys) {
  smtp::DkimHeader look;
  content_.Rewind();
  while (true) {
    absl::StatusOr<std::shared_ptr<const std::string>> piece = co_await content_.Next();
    if (!piece.ok()) co_return piece.status();
    if (*piece == nullptr || !look.Feed(**piece)) break;
  }
  const std::vector<smtp::DkimHeaderField> header = look.fields();
  const std::string domain = smtp::FromDomain(header);
  const bool is_trusted =
      mail->vouched != MailTrust::kNobody && mail->vouched != MailTrust::kUnknown;
  BulkHeader merged =
      MergeBulkHeader(*tokens, header, is_trusted && keys != nullptr && keys->Has(domain));
  if (merged.lacks_one_click && (keys == nullptr || keys->IsFirstReport(mail->queue_id))) {
    Log(LogLevel::kWarn, "unsubscribe_not_added",
        {{"queue_id", mail->queue_id},
         {"domain", domain},
         {"reason",
          "the fields would break the message's signature; give the domain a DKIM key here"}});
  }
  if (merged.has_our_cfbl) cfbl_domain_ = tokens->cfbl_domain;
  replaced_bytes_ = merged.replaced_bytes;
  if (!merged.text.empty()) fields_ = std::make_shared<const std::string>(std::move(merged.text));
  Rewind();
  co_return absl::OkStatus();
}

boost::asio::awaitable<absl::Status> PrefixedContent::ReplaceFrom(std::string address) {
  content_.Rewind();
  const absl::StatusOr<std::shared_ptr<const std::string>> piece = co_await content_.Next();
  Rewind();
  if (!piece.ok() || *piece == nullptr) co_return piece.status();
  const size_t end = (*piece)->find("\r\n\r\n");
  if (end == std::string::npos) co_return absl::OkStatus();
  smtp::HeaderEdits edits;
  edits.from = std::move(address);
  edits.sets_reply_to = false;
  replaced_bytes_ = end + 2;
  fields_ = std::make_shared<const std::string>(
      smtp::EditHeader(std::string_view(**piece).substr(0, replaced_bytes_), edits));
  co_return absl::OkStatus();
}

// Not a coroutine, so that other mail needs no further frame for each piece.
boost::asio::awaitable<absl::StatusOr<std::shared_ptr<const std::string>>> PrefixedContent::Next() {
  if (fields_ != nullptr && (!fields_given_ || skipped_bytes_ < replaced_bytes_)) {
    return NextMerged();
  }
  return content_.Next();
}

boost::asio::awaitable<absl::StatusOr<std::shared_ptr<const std::string>>>
PrefixedContent::NextMerged() {
  if (!std::exchange(fields_given_, true)) co_return fields_;
  while (true) {
    absl::StatusOr<std::shared_ptr<const std::string>> piece = co_await content_.Next();
    if (!piece.ok() || *piece == nullptr) co_return piece;
    const size_t skip = std::min(replaced_bytes_ - skipped_bytes_, (*piece)->size());
    skipped_bytes_ += skip;
    if (skip < (*piece)->size()) co_return std::make_shared<const std::string>(**piece, skip);
  }
}

void PrefixedContent::Rewind() {
  fields_given_ = false;
  skipped_bytes_ = 0;
  content_.Rewind();
}

}  // namespace holdfast::node
