#include "node/inbound/checks/inbound_checks.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "node/inbound/checks/client_name.h"
#include "node/inbound/checks/inbound_dns.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kClientNameTimeout = absl::Seconds(5);

struct ChainLink {
  InboundChecks::Position position;
  std::unique_ptr<smtp::SessionCheck> check;
  bool needs_client_name;
};

class CheckChain final : public smtp::SessionCheck {
 public:
  // `name` is null if no link needs it.
  CheckChain(std::vector<ChainLink> links, std::shared_ptr<DnsResult<ClientName>> name)
      : links_(std::move(links)), name_(std::move(name)) {}

  bool Wants(const smtp::CheckQuestion& question) override {
    return std::any_of(links_.begin(), links_.end(),
                       [&question](const ChainLink& link) { return IsFor(link, question); });
  }

  boost::asio::awaitable<void> Check(smtp::CheckQuestion& question) override {
    for (const ChainLink& link : links_) {
      if (!IsFor(link, question)) continue;
      if (link.needs_client_name) {
        co_await name_->Wait();
        SetName(*name_->value(), question);
      }
      if (cancelled_)
        question.reply =
            smtp::Reply(421, {4, 3, 2}, smtp::RefusalReason::kNotReady, "The session has ended");
      if (!question.reply) co_await link.check->Check(question);
      if (question.reply) break;
    }
  }

  // The first link sees the content first.
  std::unique_ptr<smtp::Submission> Intercept(std::shared_ptr<const smtp::Envelope> envelope,
                                              std::unique_ptr<smtp::Submission> next) override {
    for (auto link = links_.rbegin(); link != links_.rend(); ++link) {
      next = link->check->Intercept(envelope, std::move(next));
    }
    return next;
  }

  void OnTransactionEnd() override {
    for (const ChainLink& link : links_) link.check->OnTransactionEnd();
  }

  bool OffersEtrn() override {
    return std::any_of(links_.begin(), links_.end(),
                       [](const ChainLink& link) { return link.check->OffersEtrn(); });
  }

  void Cancel() override {
    cancelled_ = true;
    for (const ChainLink& link : links_) link.check->Cancel();
  }

 private:
  static bool IsFor(const ChainLink& link, const smtp::CheckQuestion& question) {
    if (question.relay_denied && link.position > InboundChecks::kRecipients) return false;
    return link.check->Wants(question);
  }

  static void SetName(const ClientName& found, smtp::CheckQuestion& question) {
    question.name_status = found.status;
    question.unverified_name = found.name;
    if (found.status == smtp::ClientNameStatus::kVerified) {
      question.client.reverse_name = found.name;
    }
  }

  const std::vector<ChainLink> links_;
  const std::shared_ptr<DnsResult<ClientName>> name_;
  bool cancelled_ = false;
};

// For a client that connected before the node knew which checks there are. The admission policy
// refuses MAIL until then, so the first MAIL that arrives here can tell.
class EarlySessionCheck final : public smtp::SessionCheck {
 public:
  EarlySessionCheck(InboundChecks& checks, boost::asio::any_io_executor executor)
      : checks_(checks), executor_(std::move(executor)) {}

  bool Wants(const smtp::CheckQuestion& question) override {
    return question.stage == smtp::CheckStage::kMail;
  }

  boost::asio::awaitable<void> Check(smtp::CheckQuestion& question) override {
    if (!checks_.ready()) {
      question.reply = smtp::Reply(451, {4, 3, 2}, smtp::RefusalReason::kNotReady,
                                   "Not ready yet: the policy is not known");
    } else if (checks_.Open(question.client, question.trusted, executor_) != nullptr) {
      question.reply = smtp::Reply(421, {4, 3, 2}, smtp::RefusalReason::kNotReady,
                                   "This connection was opened during startup; connect again");
    }
    co_return;
  }

 private:
  InboundChecks& checks_;
  const boost::asio::any_io_executor executor_;
};

}  // namespace

void InboundChecks::Start(InboundDns* dns, std::function<bool()> policy_known) {
  dns_ = dns;
  policy_known_ = std::move(policy_known);
  started_.store(true, std::memory_order_release);
}

std::unique_ptr<smtp::SessionCheck> InboundChecks::Open(
    const smtp::ClientFacts& client, bool trusted, const boost::asio::any_io_executor& executor) {
  if (!ready()) return std::make_unique<EarlySessionCheck>(*this, executor);
  std::vector<ChainLink> links;
  std::shared_ptr<DnsResult<ClientName>> name;
  for (size_t position = 0; position < kPositions; ++position) {
    smtp::SessionCheckSource* const source = sources_[position];
    if (source == nullptr) continue;
    std::unique_ptr<smtp::SessionCheck> check = source->Open(client, trusted, executor);
    if (check == nullptr) continue;
    const bool needs_name = source->NeedsClientName() && !client.unnamed;
    if (needs_name && name == nullptr) {
      name = dns_->Start<ClientName>(executor, kClientNameTimeout,
                                     [address = client.address](smtp::DnsNotes& notes) {
                                       return ConfirmClientName(address, notes);
                                     });
    }
    links.push_back({static_cast<Position>(position), std::move(check), needs_name});
  }
  if (links.empty()) return nullptr;
  return std::make_unique<CheckChain>(std::move(links), std::move(name));
}

}  // namespace holdfast::node
