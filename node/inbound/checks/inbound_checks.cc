#include "node/inbound/checks/inbound_checks.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "node/inbound/checks/client_names.h"

namespace holdfast::node {
namespace {

// Timeouts of the client's name: if a check needs it, and if only the Received field does.
constexpr absl::Duration kClientNameTimeout = absl::Seconds(5);
constexpr absl::Duration kTracedNameTimeout = absl::Seconds(2);
// A person or an application may be waiting for our own clients.
constexpr absl::Duration kOwnTracedNameTimeout = absl::Milliseconds(500);

struct ChainLink {
  size_t position;
  std::unique_ptr<smtp::SessionCheck> check;
  bool needs_client_name;
};

}  // namespace

class InboundChecks::Chain final : public smtp::SessionCheck {
 public:
  Chain(InboundChecks& checks, boost::asio::any_io_executor executor)
      : checks_(checks), executor_(std::move(executor)) {}

  // Adds the checks that the session needs by now. Only between transactions.
  void OpenMissing(const smtp::ClientFacts& client, bool trusted) {
    is_complete_ = checks_.ready();
    if (!is_complete_) return;
    for (size_t position = 0; position < kPositions; ++position) {
      smtp::SessionCheckSource* const source = checks_.sources_[position];
      const auto place = std::ranges::lower_bound(links_, position, {}, &ChainLink::position);
      if (source == nullptr || (place != links_.end() && place->position == position)) continue;
      std::unique_ptr<smtp::SessionCheck> check = source->Open(client, trusted, executor_);
      if (check == nullptr) continue;
      const bool needs_name = source->NeedsClientName() && !client.unnamed;
      if (needs_name && std::ranges::none_of(links_, &ChainLink::needs_client_name))
        name_ = checks_.names_->Ask(client.address, kClientNameTimeout, executor_);
      links_.insert(place, {position, std::move(check), needs_name});
    }
    if (name_ != nullptr || client.unnamed) return;
    const bool is_own = trusted || !client.roles.mx;
    name_ = checks_.names_->RecallOrAsk(
        client.address, is_own ? kOwnTracedNameTimeout : kTracedNameTimeout, executor_);
  }

  bool Wants(const smtp::CheckQuestion& question) override {
    if (question.stage == smtp::CheckStage::kMail) {
      OpenMissing(question.client, question.trusted);
      if (!is_complete_) return true;
    }
    if (LacksName(question)) return true;
    return std::any_of(links_.begin(), links_.end(),
                       [&question](const ChainLink& link) { return IsFor(link, question); });
  }

  boost::asio::awaitable<void> Check(smtp::CheckQuestion& question) override {
    if (!is_complete_) {
      question.reply = smtp::Reply(451, {4, 3, 2}, smtp::RefusalReason::kNotReady,
                                   "Not ready yet: the policy is not known");
      co_return;
    }
    if (LacksName(question)) {
      co_await name_->Wait();
      SetName(*name_->value(), question);
    }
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
    if (name_ != nullptr && !name_->value()) name_->Set({});
    for (const ChainLink& link : links_) link.check->Cancel();
  }

 private:
  // The Received field is written next, and there may be a name that the session does not have.
  bool LacksName(const smtp::CheckQuestion& question) const {
    if (question.stage != smtp::CheckStage::kData || name_ == nullptr) return false;
    return question.client.reverse_name.empty() &&
           (!name_->value() || name_->value()->status == smtp::ClientNameStatus::kVerified);
  }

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

  InboundChecks& checks_;
  const boost::asio::any_io_executor executor_;
  std::vector<ChainLink> links_;  // By position.
  ClientNames::Lookup name_;      // Null if the client's address is unknown.
  bool is_complete_ = false;      // The node knew its checks when it last looked for missing ones.
  bool cancelled_ = false;
};

void InboundChecks::Start(ClientNames* names, std::function<bool()> policy_known) {
  names_ = names;
  policy_known_ = std::move(policy_known);
  started_.store(true, std::memory_order_release);
}

std::unique_ptr<smtp::SessionCheck> InboundChecks::Open(
    const smtp::ClientFacts& client, bool trusted, const boost::asio::any_io_executor& executor) {
  auto chain = std::make_unique<Chain>(*this, executor);
  chain->OpenMissing(client, trusted);
  return chain;
}

}  // namespace holdfast::node
