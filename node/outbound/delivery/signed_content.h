// node/outbound/delivery/signed_content.h
// SignedContent is an outgoing message with DKIM signatures prepended. It signs mail from trusted
// clients and DSNs, if the From domain or the relay's own domain has a key. It must sign what the
// next hop receives, so it comes after all conversions (smtp/client/fitted_content.h):
//
//   SignedContent content(fitted, keys, route, next_hop);
//   status = co_await content.Sign(mail, fitted.converted());
//   if (!content.key_problem().empty()) defer: unsigned mail might be rejected
//   transaction.content_bytes += content.field_bytes();
//
// Mail from an untrusted client is never signed, whatever its From field says.
//
// Threads:  those of the conversation. Lifetime: `content` and `keys` outlive it.
// Errors:   only those of `content`.
// Limits:   mail that is signed is read once more than it is sent; memory for one piece and the
//           header section.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "base/status.h"
#include "node/outbound/delivery/attempt.h"
#include "node/security/dkim/dkim_keys.h"
#include "smtp/client/fitted_content.h"
#include "smtp/dkim/dkim_content.h"
#include "smtp/dkim/dkim_header.h"

namespace holdfast::node {

// How many signatures a message for that host may have, including those that it came with.
size_t SignaturesMax(const RouteSettings& route, std::string_view host);

class SignedContent final : public smtp::BodySource {
 public:
  // `keys` may be null: nothing is signed.
  SignedContent(smtp::StoredBody& content, DkimKeys* keys, const RouteSettings& route,
                std::string_view host)
      : content_(content),
        keys_(keys),
        stamps_(smtp::StampsAt(host)),
        signatures_max_(SignaturesMax(route, host)) {}

  // Before Sign(). The domain of a CFBL-Address outside the From domain signs too (RFC 9477 3.1.3).
  void SetCfblDomain(const std::string& domain) { cfbl_domain_ = domain; }
  // `converted` names the conversion done for this next hop, if any.
  boost::asio::awaitable<absl::Status> Sign(const AttemptTask& mail, std::string converted,
                                            absl::Time now);
  // Why the key cannot be read; empty if the mail may be sent.
  const std::string& key_problem() const { return key_problem_; }
  // The DNS name of the signing key; empty if unsigned.
  const std::string& signed_by() const { return signed_by_; }
  size_t field_bytes() const { return field_ == nullptr ? 0 : field_->size(); }

  boost::asio::awaitable<absl::StatusOr<std::shared_ptr<const std::string>>> Next() override;

 private:
  // Feeds the content to `reader` from the beginning, until it needs no more.
  boost::asio::awaitable<absl::Status> Read(smtp::DkimContent& reader);
  // Once for each message.
  void LogUnsigned(const AttemptTask& mail, std::string_view domain, std::string_view why);

  smtp::StoredBody& content_;
  DkimKeys* const keys_;
  const smtp::Stamps stamps_;
  const size_t signatures_max_;
  std::shared_ptr<const std::string> field_;  // One for each key. Null: none.
  bool field_given_ = false;
  std::string cfbl_domain_;
  std::string key_problem_;
  std::string signed_by_;
};

}  // namespace holdfast::node
