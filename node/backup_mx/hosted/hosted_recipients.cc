#include "node/backup_mx/hosted/hosted_recipients.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "node/backup_mx/hosted/directory_lists.h"
#include "node/backup_mx/hosted/hosted_tables.h"
#include "node/backup_mx/hosted/recipient_resolver.h"
#include "node/common/await_callback.h"
#include "smtp/server/relay_rules.h"

namespace holdfast::node {
namespace {

PrimaryLimits SessionLimitsOf(const HostedHooks& hooks, const HostedDomain* domain) {
  if (domain == nullptr) return {};
  const DomainQuota* const quota = hooks.quota();
  return EffectiveLimits(*domain->profile,
                         quota == nullptr ? PrimaryLimits() : quota->LearnedLimits(*domain));
}

std::optional<smtp::Reply> LimitRefusal(const HostedHooks& hooks, const PolicySnapshot& policy,
                                        const RecipientQuery& query,
                                        const std::vector<smtp::Path>& targets) {
  std::optional<smtp::Reply> refusal;
  for (const smtp::Path& target : targets) {
    const PrimaryLimits limits = SessionLimitsOf(
        hooks, policy.PrimaryFor(target.local_part, target.domain_key, query.sender));
    refusal = limits.Refusal(query.declared_bytes,
                             query.utf8_sender || !smtp::IsAscii(target.local_part));
    if (!refusal) break;
  }
  return refusal;
}

class SizeLimitedSubmission final : public smtp::Submission {
 public:
  SizeLimitedSubmission(uint64_t bytes_max, std::unique_ptr<smtp::Submission> next)
      : limits_{bytes_max}, next_(std::move(next)) {}

  const std::string& queue_id() const override { return next_->queue_id(); }
  void SetTraceHeaderBytes(size_t bytes) override { next_->SetTraceHeaderBytes(bytes); }
  boost::asio::awaitable<absl::Status> Write(std::shared_ptr<const std::string> chunk) override {
    bytes_ += chunk->size();
    refusal_ = limits_.Refusal(bytes_, /*utf8_address=*/false);
    if (refusal_) co_return absl::AbortedError("the message is too large for the primary");
    absl::Status written = co_await next_->Write(std::move(chunk));
    co_return written;
  }
  boost::asio::awaitable<absl::StatusOr<std::string>> Commit(smtp::FinalFacts facts) override {
    return next_->Commit(std::move(facts));
  }
  std::optional<smtp::Reply> refusal() const override {
    return refusal_ ? refusal_ : next_->refusal();
  }
  std::string verdict() const override { return next_->verdict(); }

 private:
  const PrimaryLimits limits_;
  const std::unique_ptr<smtp::Submission> next_;
  uint64_t bytes_ = 0;
  std::optional<smtp::Reply> refusal_;
};

class HostedRecipientCheck final : public smtp::SessionCheck {
 public:
  explicit HostedRecipientCheck(HostedRecipients& recipients) : recipients_(recipients) {}

  bool Wants(const smtp::CheckQuestion& question) override {
    return recipients_.Concerns(question);
  }

  boost::asio::awaitable<void> Check(smtp::CheckQuestion& question) override {
    auto start = [this, &question](auto done) {
      recipients_.Decide({question.rcpt.recipient, question.trusted, false,
                          question.mail.parameters.size_bytes.value_or(0),
                          !smtp::IsAscii(question.mail.reverse_path.local_part),
                          question.mail.reverse_path.mailbox(), question.skips_verification},
                         std::move(done));
    };
    RecipientDecision decision = co_await AwaitCallback<RecipientDecision>(start);
    if (decision.hosted) AnswerQuestion(std::move(decision), question);
  }

  std::unique_ptr<smtp::Submission> Intercept(std::shared_ptr<const smtp::Envelope> envelope,
                                              std::unique_ptr<smtp::Submission> next) override {
    const HostedRecipients::Parts& parts = recipients_.parts();
    const std::shared_ptr<const PolicySnapshot> policy = parts.policy.Current();
    uint64_t largest = 0;
    for (const smtp::EnvelopeRecipient& one : envelope->recipients) {
      const PrimaryLimits limits = SessionLimitsOf(
          parts.hooks, policy->PrimaryFor(one.local_part, one.destination, envelope->reverse_path));
      if (limits.message_bytes_max == 0) return next;
      largest = std::max(largest, limits.message_bytes_max);
    }
    return std::make_unique<SizeLimitedSubmission>(largest, std::move(next));
  }

 private:
  HostedRecipients& recipients_;
};

// The client learns no details: they may name other addresses.
RecipientDecision DeferredDecision(const absl::Status& why, std::string decided_by) {
  RecipientDecision decision;
  decision.refusal = smtp::Reply(451, {4, 3, 0}, smtp::RefusalReason::kFailed,
                                 "Recipient lookup failed; try again later");
  decision.decided_by = std::move(decided_by);
  decision.steps.push_back(format("The lookup failed: {}.", Message(why)));
  return decision;
}

std::optional<smtp::Reply> QuotaRefusal(const DomainQuota* quota, const PolicySnapshot& policy,
                                        const std::vector<smtp::Path>& targets) {
  if (quota == nullptr) return std::nullopt;
  for (const smtp::Path& target : targets) {
    const HostedDomain* const domain = policy.Accepting(target.domain_key);
    if (domain == nullptr) continue;  // See ForwardedMail.
    std::optional<smtp::Reply> refusal = quota->CheckQuota(*domain);
    if (refusal) return refusal;
  }
  return std::nullopt;
}

void AskVerifier(RecipientVerifier* verifier, UnknownRecipient recipient,
                 RecipientDecision decision, HostedRecipients::Done done) {
  if (verifier == nullptr) {
    return done(DeferredDecision(absl::UnavailableError("this node is starting"), "verification"));
  }
  const bool defers = recipient.domain->profile->defer_unknown_recipients;
  verifier->Verify(
      std::move(recipient), [defers, decision = std::move(decision),
                             done = std::move(done)](RecipientVerdict verdict) mutable {
        decision.refusal = std::move(verdict.refusal);
        if (defers && decision.refusal && decision.refusal->permanent())
          decision.refusal = smtp::UnknownRecipientReply(defers);
        decision.decided_by = std::move(verdict.decided_by);
        decision.steps.insert(decision.steps.end(), verdict.steps.begin(), verdict.steps.end());
        done(std::move(decision));
      });
}

// The primary makes these up for its outgoing mail, so that no list can hold them: an SRS address,
// or a listed address with a BATV tag.
bool IsSignedReturnPath(const smtp::Path& address, const PolicySnapshot& policy,
                        const TableReader& reader) {
  const std::string key = ListKey(address.local_part);
  const auto separators = std::count(key.begin(), key.end(), '=');
  if (key.starts_with("srs0") || key.starts_with("srs1")) {
    return key.find_first_of("=+-") == 4 && separators >= 3;
  }
  // Microsoft 365: bob+SRS=HASH=TT=far.example=joe.
  if (key.contains("+srs=")) return separators >= 4;
  if (!key.starts_with("prvs=") && !key.starts_with("msprvs1=") && !key.starts_with("btv1=="))
    return false;
  smtp::Path untagged = address;
  untagged.local_part = key.substr(key.rfind('=') + 1);
  if (separators < 2 || untagged.local_part.empty()) return false;
  const absl::StatusOr<Resolution> found = ResolveRecipient(untagged, policy, StoredLists(reader));
  return !found.ok() || !found->unlisted;
}

// `found` is unlisted.
bool AsksPrimary(const RecipientQuery& query, const Resolution& found, const PolicySnapshot& policy,
                 const TableReader& reader, RecipientDecision* decision) {
  const smtp::Path& target = found.targets.front();
  const HostedDomain& domain = *policy.Accepting(target.domain_key);
  if (IsVerified(domain, target.domain_key, found.has_list)) return true;
  if (!found.has_list || !domain.has_primary() || (query.sender != "" && !query.explain) ||
      !IsSignedReturnPath(target, policy, reader))
    return false;
  decision->steps.emplace_back(
      "It has the form of SRS or BATV, so the primary decides on bounces to it. Other mail is "
      "refused.");
  return true;
}

// Whether a probe reaches the server that gets the mail. Probes do not authenticate.
bool CanBeProbed(const PolicySnapshot& policy, const smtp::Path& address,
                 const std::optional<std::string>& sender) {
  const std::string& domain = address.domain_key;
  const RouteSettings& route =
      policy.FirstRouteFor(policy.DestinationOf(address.mailbox(), domain), sender);
  return &route == &policy.FirstRouteFor(domain, std::nullopt) && !route.login;
}

const char* AcceptedBy(const Resolution& found) {
  if (found.aliased) return "alias";
  if (smtp::IsPostmaster(found.targets.front().local_part)) return "postmaster";
  return found.unlisted ? "hosted domain" : "recipient list";
}

// Whether `address` still leads to the question that the verifier was asked.
bool IsStillUnknown(const HostedRecipients::Parts& parts, const smtp::Path& address,
                    const UnknownRecipient& asked) {
  const std::shared_ptr<const PolicySnapshot> policy = parts.policy.Current();
  if (policy->Accepting(asked.address.domain_key) != asked.domain) return false;
  const absl::StatusOr<Resolution> found =
      ResolveRecipient(address, *policy, StoredLists(parts.tables.reader()));
  return found.ok() && found->unlisted &&
         found->targets.front().mailbox() == asked.address.mailbox();
}

// The directory may have got the address since it was last read. `target` differs from `address`
// after a domain alias.
void DeferIfStale(const HostedRecipients::Parts& parts, const PolicySnapshot& policy,
                  const smtp::Path& address, const smtp::Path& target,
                  RecipientDecision* decision) {
  for (const smtp::Path* one : {&target, &address}) {
    const std::optional<std::string> stale = FindStaleDirectory(
        policy.settings(), one->domain_key, parts.tables.reader(), parts.clock.Now());
    if (!stale) continue;
    decision->refusal = DeferredDecision(absl::OkStatus(), "").refusal;
    decision->decided_by = "stale directory";
    decision->steps.push_back(
        format("The copy of directory {} is stale, so unknown addresses are deferred.", *stale));
    return;
  }
}

}  // namespace

void AnswerQuestion(RecipientDecision decision, smtp::CheckQuestion& question) {
  question.relay_denied = false;
  question.reply = std::move(decision.refusal);
  question.targets = std::move(decision.targets);
  question.decided_by = std::move(decision.decided_by);
  question.forwarding_aliases = std::move(decision.aliases);
  if (!question.trusted) question.forwarded_domains = std::move(decision.outside_domains);
}

std::unique_ptr<smtp::SessionCheck> HostedRecipients::Open(
    const smtp::ClientFacts& /*client*/, bool trusted,
    const boost::asio::any_io_executor& /*executor*/) {
  // An untrusted client needs the check even now: the first domain may be added at any time.
  if (trusted && parts_.policy.Current()->hosted_domains()->empty()) return nullptr;
  return std::make_unique<HostedRecipientCheck>(*this);
}

bool HostedRecipients::Concerns(const smtp::CheckQuestion& question) const {
  if (question.stage != smtp::CheckStage::kRcpt || question.redirected) return false;
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  if (policy->Accepting(question.rcpt.recipient.domain_key) != nullptr) return true;
  // The domain may be hosted without this node knowing it yet.
  return question.relay_denied &&
         (!policy->hosted_domains()->empty() || !parts_.tables.CheckCurrent().ok());
}

void HostedRecipients::Decide(RecipientQuery query, Done done) {
  Read(std::move(query), std::move(done), /*current=*/false);
}

void HostedRecipients::Read(RecipientQuery query, Done done, bool current) {
  auto job = [this, query = std::move(query), done = std::move(done),
              current](const absl::Status& status) mutable {
    if (!status.ok()) return done(DeferredDecision(status, "recipient tables"));
    Judge(std::move(query), std::move(done), current);
  };
  if (current) return parts_.tables.ReadCurrent(std::move(job));
  parts_.tables.Read(std::move(job));
}

void HostedRecipients::Judge(RecipientQuery query, Done done, bool current) {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  RecipientDecision decision;
  if (policy->Accepting(query.address.domain_key) == nullptr) {
    if (!current) return Read(std::move(query), std::move(done), /*current=*/true);
    decision.hosted = false;
    return done(std::move(decision));
  }
  absl::StatusOr<Resolution> found =
      ResolveRecipient(query.address, *policy, StoredLists(parts_.tables.reader()),
                       query.explain ? &decision.steps : nullptr);
  if (!found.ok()) return done(DeferredDecision(found.status(), "alias"));
  const smtp::Path& first = found->targets.front();
  // Not null if the target is unlisted.
  const HostedDomain* const domain = policy->Accepting(first.domain_key);
  const bool unknown = found->unlisted && (!query.trusted || !domain->has_primary());
  bool asks = unknown && AsksPrimary(query, *found, *policy, parts_.tables.reader(), &decision);
  const bool unlisted = unknown && !asks && found->has_list;
  decision.refusal = unlisted
                         ? smtp::UnknownRecipientReply(domain->profile->defer_unknown_recipients)
                         : LimitRefusal(parts_.hooks, *policy, query, found->targets);
  if (decision.refusal) {
    if (!current) return Read(std::move(query), std::move(done), /*current=*/true);
    decision.decided_by = unlisted ? "recipient list" : "limits of the primary";
    if (unlisted) DeferIfStale(parts_, *policy, query.address, first, &decision);
    return done(std::move(decision));
  }
  decision.refusal = QuotaRefusal(parts_.hooks.quota(), *policy, found->targets);
  if (decision.refusal) {
    decision.decided_by = "quota";
    return done(std::move(decision));
  }
  decision.decided_by = AcceptedBy(*found);
  if (found->aliased) decision.targets = found->targets;
  decision.outside_domains = found->outside_domains;
  decision.aliases = found->aliases;
  if (asks && !CanBeProbed(*policy, first, query.sender)) {
    decision.steps.emplace_back("It has a route of its own, so the primary is not asked.");
    asks = false;
  }
  if (!asks || query.skips_verification) return done(std::move(decision));
  const UnknownRecipient asked{policy, domain, first, query.explain};
  if (!current && !query.explain) {
    // The primary does not know aliases, and this node may not know the newest. The verifier is
    // asked again only if the question has changed, or if its own rows may have been old.
    done = [this, query, asked, recent = parts_.tables.CheckCurrent().ok(),
            answer = std::move(done)](RecipientDecision verified) {
      if (!verified.refusal || !verified.refusal->permanent()) return answer(std::move(verified));
      if (!recent) return Read(query, answer, /*current=*/true);
      parts_.tables.ReadCurrent([this, query, asked, answer, verified](const absl::Status& status) {
        if (!status.ok()) return answer(DeferredDecision(status, "recipient tables"));
        if (IsStillUnknown(parts_, query.address, asked)) return answer(verified);
        Judge(query, answer, /*current=*/true);
      });
    };
  }
  AskVerifier(parts_.hooks.verifier(), asked, std::move(decision), std::move(done));
}

}  // namespace holdfast::node
