#include "node/outbound/delivery/signed_content.h"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <boost/asio/this_coro.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <utility>

#include "base/log.h"
#include "node/outbound/suppression/send_check.h"

namespace holdfast::node {
namespace {

// Hashing a long chunk takes milliseconds, so the thread is yielded afterwards.
constexpr size_t kLongPieceBytes = 64 * 1024;

bool HasSignature(const std::vector<smtp::DkimHeaderField>& fields) {
  return std::any_of(fields.begin(), fields.end(), [](const smtp::DkimHeaderField& field) {
    return field.name == "dkim-signature" || field.name == "arc-message-signature";
  });
}

}  // namespace

size_t SignaturesMax(const RouteSettings& route, std::string_view host) {
  return route.dkim_signatures_max.value_or(smtp::IsAmazonSes(host) ? 1 : UINT32_MAX);
}

void SignedContent::LogUnsigned(const AttemptTask& mail, std::string_view domain,
                                std::string_view why) {
  if (!keys_->IsFirstReport(mail.queue_id)) return;
  Log(LogLevel::kWarn, "unsigned",
      {{"queue_id", mail.queue_id}, {"domain", domain}, {"reason", why}});
}

boost::asio::awaitable<absl::Status> SignedContent::Read(smtp::DkimContent& reader) {
  content_.Rewind();
  while (true) {
    absl::StatusOr<std::shared_ptr<const std::string>> piece = co_await content_.Next();
    if (!piece.ok()) co_return piece.status();
    if (*piece == nullptr || !reader.Feed(**piece)) break;
    if ((*piece)->size() < kLongPieceBytes) continue;
    boost::asio::any_io_executor executor = co_await boost::asio::this_coro::executor;
    co_await boost::asio::post(executor, boost::asio::use_awaitable);
  }
  content_.Rewind();
  co_return absl::OkStatus();
}

boost::asio::awaitable<absl::Status> SignedContent::Sign(const AttemptTask& mail,
                                                         std::string converted, absl::Time now) {
  const bool may_sign = keys_ != nullptr && mail.vouched != MailTrust::kNobody && keys_->any();
  if (!may_sign && converted.empty()) co_return absl::OkStatus();
  smtp::DkimContent look(smtp::DkimContent::kHeader);
  absl::Status read = co_await Read(look);
  if (!read.ok()) co_return read;
  const std::vector<smtp::DkimHeaderField> fields = look.header().fields();
  if (!converted.empty() && HasSignature(fields)) {
    Log(LogLevel::kWarn, "signature_broken",
        {{"queue_id", mail.queue_id},
         {"reason",
          "the content had to be converted for the next hop, which breaks its DKIM signature or "
          "ARC seal"},
         {"converted", converted}});
  }
  const std::string domain = may_sign ? smtp::FromDomain(fields) : "";
  const std::string& also = mail.policy->settings().also_sign_as;
  const size_t present = std::ranges::count(fields, "dkim-signature", &smtp::DkimHeaderField::name);
  if (domain.empty() || present >= signatures_max_) co_return absl::OkStatus();
  if (keys_->Has(domain)) {
    if (cfbl_domain_.ends_with(format(".{}", domain))) cfbl_domain_.clear();
  } else if (!keys_->Has(also) && !keys_->Has(cfbl_domain_)) {
    co_return absl::OkStatus();
  }
  if (mail.vouched == MailTrust::kUnknown) {
    LogUnsigned(
        mail, domain,
        "it was accepted at a feature level that does not record whether the client is trusted");
    co_return absl::OkStatus();
  }
  absl::StatusOr<std::vector<std::shared_ptr<const DkimSigningKey>>> keys =
      keys_->For(domain, also, cfbl_domain_);
  if (!keys.ok()) key_problem_ = std::string(Message(keys.status()));
  if (!keys.ok() || keys->empty()) co_return absl::OkStatus();
  keys->resize(std::min(keys->size(), signatures_max_ - present));
  smtp::DkimContent whole(smtp::DkimContent::kAll, stamps_,
                          mail.stream != nullptr && mail.stream->origin.bulk);
  read = co_await Read(whole);
  if (!read.ok()) co_return read;
  std::string all;
  for (const std::shared_ptr<const DkimSigningKey>& key : *keys) {
    absl::StatusOr<std::string> field = whole.Sign(key->name, key->key, now);
    if (!field.ok()) {
      LogUnsigned(mail, domain, Message(field.status()));
      co_return absl::OkStatus();
    }
    all += *field;
  }
  field_ = std::make_shared<const std::string>(std::move(all));
  const smtp::DkimName& first = keys->front()->name;
  signed_by_ = format("{}._domainkey.{}", first.selector, first.domain);
  co_return absl::OkStatus();
}

boost::asio::awaitable<absl::StatusOr<std::shared_ptr<const std::string>>> SignedContent::Next() {
  if (field_ != nullptr && !std::exchange(field_given_, true)) co_return field_;
  absl::StatusOr<std::shared_ptr<const std::string>> piece = co_await content_.Next();
  co_return piece;
}

}  // namespace holdfast::node
