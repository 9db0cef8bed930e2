#include "node/backup_mx/forwarding/srs_bounces.h"

#include <functional>
#include <string>
#include <utility>

#include "base/text.h"
#include "node/backup_mx/forwarding/srs.h"
#include "node/backup_mx/hosted/alias_expansion.h"
#include "node/backup_mx/hosted/hosted_tables.h"
#include "node/common/await_callback.h"
#include "node/config/mail_rules.h"
#include "node/replication/control/domain_patterns.h"
#include "smtp/server/relay_rules.h"

namespace holdfast::node {
namespace {

std::optional<smtp::Reply> SrsRefusalOf(const absl::Status& decoded) {
  if (decoded.ok()) return std::nullopt;
  if (absl::IsNotFound(decoded)) {
    return smtp::Reply(550, {5, 1, 1}, smtp::RefusalReason::kUnknownRecipient,
                       format("No such address: {}", Message(decoded)));
  }
  return smtp::Reply(451, {4, 3, 5}, smtp::RefusalReason::kFailed,
                     "The SRS address cannot be verified now; try again later");
}

// A server behind this relay may make SRS addresses of its own there.
bool SrsDomainHasMailboxes(const PolicySnapshot& policy, const std::string& domain) {
  const HostedDomain* const hosted = policy.Accepting(domain);
  return hosted != nullptr ? hosted->has_primary()
                           : FindByDomain(policy.settings().relay_domains, domain) != nullptr;
}

// Admission lets these pass at the SRS domain, because an original sender may have such characters.
bool IsDeniedRoute(const smtp::CheckQuestion& question) {
  return question.relay_denied &&
         question.rcpt.recipient.local_part.find_first_of("%!@") != std::string::npos;
}

// Null unless `to` is postmaster or abuse at an SRS domain that is not hosted.
smtp::Path TargetOfRoleAddress(const PolicySnapshot& policy, const smtp::Path& to) {
  const std::string key = ListKey(to.local_part);
  if ((key != "postmaster" && key != "abuse") || policy.Accepting(to.domain_key) != nullptr)
    return {};
  return MailboxPath(policy.settings().postmaster_address);
}

}  // namespace

class SrsBounces::Session final : public smtp::SessionCheck {
 public:
  explicit Session(SrsBounces& source) : source_(source) {}

  bool Wants(const smtp::CheckQuestion& question) override {
    if (question.stage == smtp::CheckStage::kData)
      return has_bounce_ && !question.mail.reverse_path.is_null();
    return question.stage == smtp::CheckStage::kRcpt &&
           (has_bounce_ || IsDeniedRoute(question) || IsAtSrsDomain(question));
  }

  boost::asio::awaitable<void> Check(smtp::CheckQuestion& question) override {
    if (question.stage == smtp::CheckStage::kData) {
      question.decided_by = "SRS";
      question.reply = SrsRefusalOf(absl::NotFoundError("it takes only bounces"));
      co_return;
    }
    co_await CheckRecipient(question);
    // The checks of a hosted domain must not accept it.
    if (!question.reply && IsDeniedRoute(question))
      question.reply = smtp::RelayingDenied(Policy()->settings().defer_unknown_domains);
  }

  void OnTransactionEnd() override { has_bounce_ = false; }

 private:
  boost::asio::awaitable<void> CheckRecipient(smtp::CheckQuestion& question) {
    // A later check may have refused the previous recipient.
    has_bounce_ &= question.rcpt.accepted > 0;
    if (has_bounce_) co_return AskForOwnTransaction(question);
    if (!IsAtSrsDomain(question)) co_return;
    if (!HasSrsPrefix(ListKey(question.rcpt.recipient.local_part)))
      co_return TakeRoleAddress(question);
    const bool is_bounce = question.mail.reverse_path.is_null();
    const bool has_mailboxes = SrsDomainHasMailboxes(*Policy(), question.rcpt.recipient.domain_key);
    if (!is_bounce && has_mailboxes) co_return;
    absl::StatusOr<smtp::Path> sender = co_await Decode(question.rcpt.recipient);
    if (absl::IsNotFound(sender.status()) && has_mailboxes) co_return;
    question.decided_by = "SRS";
    question.reply = SrsRefusalOf(sender.status());
    if (question.reply) co_return;
    if (question.rcpt.accepted > 0) co_return AskForOwnTransaction(question);
    if (!is_bounce) {
      question.relay_denied = false;
      question.redirected = has_bounce_ = true;
      co_return;
    }
    if (!source_.Count(smtp::ToLowerAscii(sender->mailbox()))) {
      question.reply = smtp::Reply(451, {4, 7, 1}, smtp::RefusalReason::kLimits,
                                   "Too many bounces for this address; try again later");
      co_return;
    }
    co_await ReturnTo(*std::move(sender), question);
  }

  static void AskForOwnTransaction(smtp::CheckQuestion& question) {
    question.reply = smtp::Reply(452, {4, 5, 3}, smtp::RefusalReason::kLimits,
                                 "Send each bounce in a transaction of its own");
  }

  std::shared_ptr<const PolicySnapshot> Policy() const {
    return source_.forwarder_.env().policy.Current();
  }

  bool IsAtSrsDomain(const smtp::CheckQuestion& question) const {
    const std::shared_ptr<const PolicySnapshot> policy = Policy();
    const std::optional<ForwardingSettings>& forwarding = policy->settings().forwarding;
    return !question.redirected && forwarding &&
           question.rcpt.recipient.domain_key == forwarding->domain;
  }

  void TakeRoleAddress(smtp::CheckQuestion& question) const {
    const smtp::Path target = TargetOfRoleAddress(*Policy(), question.rcpt.recipient);
    if (target.is_null() || !question.relay_denied) return;
    question.relay_denied = false;
    question.redirected = true;
    question.targets = {target};
  }

  // The secret may be newer than this node's records.
  boost::asio::awaitable<absl::StatusOr<smtp::Path>> Decode(smtp::Path address) {
    absl::StatusOr<smtp::Path> sender = source_.forwarder_.Decode(Policy()->settings(), address);
    if (!absl::IsNotFound(sender.status())) co_return sender;
    auto start = [this](auto done) {
      source_.recipients_.parts().tables.ReadCurrent(std::move(done));
    };
    const absl::Status current = co_await AwaitCallback<absl::Status>(start);
    if (!current.ok()) co_return absl::UnavailableError(current.message());
    co_return source_.forwarder_.Decode(Policy()->settings(), address);
  }

  // The original sender may itself be an alias.
  boost::asio::awaitable<void> ReturnTo(smtp::Path sender, smtp::CheckQuestion& question) {
    RecipientDecision decision;
    if (Policy()->Accepting(sender.domain_key) != nullptr) {
      auto start = [this, &sender](auto done) {
        source_.recipients_.Decide({sender, /*trusted=*/true}, std::move(done));
      };
      decision = co_await AwaitCallback<RecipientDecision>(start);
    } else {
      decision.outside_domains = {sender.domain_key};
    }
    if (decision.targets.empty()) decision.targets = {sender};
    if (!decision.outside_domains.empty()) {
      const smtp::Path& asked = question.rcpt.recipient;
      decision.aliases.insert(decision.aliases.begin(),
                              format("{}@{}", asked.local_part, asked.domain_key));
    }
    decision.decided_by = "SRS";
    AnswerQuestion(std::move(decision), question);
    question.redirected = true;
    has_bounce_ = !question.reply;
  }

  SrsBounces& source_;
  bool has_bounce_ = false;  // The transaction's recipient is an SRS address.
};

bool SrsBounces::Count(std::string_view mailbox) {
  const int64_t hour = forwarder_.env().clock.SinceBoot() / absl::Hours(1);
  const MutexLock lock(mutex_);
  if (std::exchange(hour_, hour) != hour) counts_.fill(0);
  uint32_t& count = counts_.at(std::hash<std::string_view>()(mailbox) % counts_.size());
  if (count == kSrsBouncesPerHourMax) return false;
  ++count;
  return true;
}

std::vector<smtp::Path> SrsBounces::TargetsOfOwnMail(const PolicySnapshot& policy,
                                                     const smtp::Path& to) const {
  const std::optional<ForwardingSettings>& forwarding = policy.settings().forwarding;
  const smtp::Path named = forwarding && to.domain_key == forwarding->domain
                               ? forwarder_.Decode(policy.settings(), to).value_or(to)
                               : to;
  // After an error the mail goes to the address itself. If it fails there, it is a dead letter.
  Resolution found = ExpandAlias(named, policy, StoredLists(recipients_.parts().tables.reader()))
                         .value_or(UnaliasedAddress(named));
  if (!found.aliased && named == to) return {};
  return std::move(found.targets);
}

std::optional<RecipientDecision> SrsBounces::Explain(const PolicySnapshot& policy,
                                                     const smtp::Path& to) const {
  const std::optional<ForwardingSettings>& forwarding = policy.settings().forwarding;
  if (!forwarding || to.domain_key != forwarding->domain) return std::nullopt;
  const bool has_mailboxes = SrsDomainHasMailboxes(policy, to.domain_key);
  RecipientDecision decision;
  decision.decided_by = "SRS";
  if (!HasSrsPrefix(ListKey(to.local_part))) {
    decision.targets = {TargetOfRoleAddress(policy, to)};
    if (has_mailboxes || decision.targets.front().is_null()) return std::nullopt;
    decision.steps.emplace_back("Mail for this address of the SRS domain goes to the postmaster.");
    return decision;
  }
  const absl::StatusOr<smtp::Path> sender = forwarder_.Decode(policy.settings(), to);
  if (absl::IsNotFound(sender.status()) && has_mailboxes) return std::nullopt;
  decision.refusal = SrsRefusalOf(sender.status());
  if (sender.ok()) decision.targets = {*sender};
  decision.steps.emplace_back("An SRS address accepts only bounces, which have the null sender.");
  return decision;
}

std::unique_ptr<smtp::SessionCheck> SrsBounces::Open(
    const smtp::ClientFacts& /*client*/, bool trusted,
    const boost::asio::any_io_executor& /*executor*/) {
  const NodeEnv& env = forwarder_.env();
  // An untrusted client needs the check even now: the policy may get `forwarding` at any time.
  if (trusted && !env.policy.Current()->settings().forwarding) return nullptr;
  return std::make_unique<Session>(*this);
}

}  // namespace holdfast::node
