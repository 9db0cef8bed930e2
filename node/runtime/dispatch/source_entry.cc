#include "node/runtime/dispatch/source_entry.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "node/config/stream_settings.h"
#include "node/outbound/limits/destination_limits.h"
#include "node/outbound/pools/pools.h"
#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {
namespace {

// The scheduler asks again after this at the latest, because addresses come and go.
constexpr absl::Duration kSourceBarMax = absl::Seconds(10);
constexpr absl::Duration kSourceBarMin = absl::Milliseconds(100);
// A slot keeps its address for so long, to reuse the connection. Then another one has its turn.
constexpr absl::Duration kSourceTurnMax = absl::Seconds(5);
constexpr size_t kSlotsRememberedMax = 10'000;
constexpr size_t kRestrictionReasonBytesMax = 300;

SourceVerdict SourceVerdictOf(const smtp::RecipientOutcome& one) {
  using smtp::About;
  if (one.outcome == smtp::OutcomeClass::kDelivered) return SourceVerdict::kAccepted;
  if (one.outcome == smtp::OutcomeClass::kNotAttempted) return SourceVerdict::kNeutral;
  if (!one.answer.from_remote) {
    const bool is_early = one.phase >= smtp::Phase::kConnect && one.phase <= smtp::Phase::kEhlo;
    return is_early ? SourceVerdict::kUnreached : SourceVerdict::kNeutral;
  }
  if (one.about == About::kPace) return SourceVerdict::kThrottled;
  const smtp::ReplyCause cause = one.answer.meaning.cause;
  if (cause == smtp::ReplyCause::kGreylisting) return SourceVerdict::kNeutral;
  if (cause == smtp::ReplyCause::kSpf) return SourceVerdict::kNotForMail;
  if (one.about == About::kAddress) {
    // The receiver's other domains still accept this address.
    if (one.answer.meaning.scope == smtp::ReplyScope::kDomain) return SourceVerdict::kNotForMail;
    return one.answer.code >= 500 ? SourceVerdict::kBlocked : SourceVerdict::kDeferred;
  }
  const bool is_closed = one.about == About::kHost && one.outcome == smtp::OutcomeClass::kTemporary;
  return is_closed ? SourceVerdict::kDeferred : SourceVerdict::kNeutral;
}

// The verdict of the whole attempt, and the reply that it rests on.
std::pair<SourceVerdict, std::string> SourceVerdictOf(const AttemptReport& report,
                                                      bool tunnel_failed) {
  std::pair<SourceVerdict, std::string> found{SourceVerdict::kNeutral, ""};
  for (const smtp::RecipientOutcome& one : report.outcomes) {
    // Mail in doubt may have arrived, so it is not repeated at once.
    if (one.outcome == smtp::OutcomeClass::kInDoubt) return {SourceVerdict::kNeutral, ""};
    SourceVerdict verdict = SourceVerdictOf(one);
    if (tunnel_failed && !one.answer.from_remote && verdict != SourceVerdict::kAccepted) {
      verdict = SourceVerdict::kNotForMail;
    }
    if (found.first == SourceVerdict::kThrottled || verdict == SourceVerdict::kNeutral) continue;
    if (found.first == SourceVerdict::kAccepted && verdict != SourceVerdict::kThrottled) continue;
    found = {verdict, smtp::Printable(one.answer.ToString(), kRestrictionReasonBytesMax)};
  }
  return found;
}

// The rule that counts the receiver, whose name may have a port.
const NextHopSettings* RuleOfReceiver(const PolicySettings& policy, const std::string& receiver,
                                      const NextHopSite& site) {
  for (const std::string* pattern : {&receiver, &site.host, &site.address}) {
    const auto found = policy.next_hops.find(*pattern);
    if (found != policy.next_hops.end()) return &found->second;
  }
  return nullptr;
}

}  // namespace

std::optional<SourceRequest> SourceEntry::RequestFor(const Mail& mail, const NextHopSite& site) {
  const PolicySettings& policy = mail.policy->settings();
  const StreamSettings* const stream = FindStream(policy, mail.stream);
  SourceRequest request;
  if (stream != nullptr) request.pool = stream->pool;
  const RouteSettings& route = mail.policy->RouteFor(mail.destination, mail.sender);
  if (policy.pools == nullptr || route.lmtp || mail.policy->Hosted(mail.destination) != nullptr ||
      (request.pool.empty() && route.login)) {
    return std::nullopt;
  }
  // A next hop on this machine cannot be reached from another node's public address.
  const std::optional<smtp::IpAddress> target = smtp::IpAddress::Parse(site.address);
  if ((target && target->IsLoopback()) || site.host == "localhost") {
    const auto pool = policy.pools->by_name.find(request.pool);
    const std::shared_ptr<const AddressClaims> claims = parts_.pools.holders().Current();
    const bool is_loopback = pool != policy.pools->by_name.end()
                                 ? pool->second.addresses.front().ip.IsLoopback()
                                 : !claims->own.empty() && claims->own.begin()->first.IsLoopback();
    if (!is_loopback) return std::nullopt;
  }
  const std::optional<queue::NextHopLimits> place = PlaceOf(*mail.policy, mail.destination, site);
  request.receiver = place ? std::string(place->key.name()) : site.Name();
  if (const NextHopSettings* const rule = RuleOfReceiver(policy, request.receiver, site)) {
    request.rate = rule->address_message_rate;
  }
  request.backoff =
      std::min(request.backoff, LimitsOf(*mail.policy, mail.destination).backoff.first);
  request.pause_when_blocked = policy.pause_when_refused;
  return request;
}

absl::Status SourceEntry::Decide(const Mail& mail, const NextHopSite& site, Source* source) {
  const std::optional<SourceRequest> request = RequestFor(mail, site);
  if (!request) {
    source->decided = true;
    return absl::OkStatus();
  }
  if (slots_.size() >= kSlotsRememberedMax) slots_.clear();
  SlotUse& slot = slots_[mail.slot.Name()];
  const absl::Duration now = parts_.clock.SinceBoot();
  const bool is_open = mail.slot.warm && slot.messages > 0 &&
                       slot.messages < mail.slot.messages_max && now - slot.since < kSourceTurnMax;
  SourceSelector::Choice choice =
      parts_.pools.selector().Choose(*mail.policy->settings().pools, *request, source->history,
                                     is_open ? std::optional(slot.ip) : std::nullopt);
  if (choice.wait > absl::ZeroDuration()) {
    const absl::Duration until =
        parts_.permits.now() + std::clamp(choice.wait, kSourceBarMin, kSourceBarMax);
    const auto bar = [&](const std::string& place) {
      parts_.permits.Bar(format("pool {}{}", mail.stream, place), until, choice.why);
    };
    bar(choice.whole_pool ? "" : format(" {}", request->receiver));
    // The scheduler may know no next hop yet, or an outdated one, and would grant again at once.
    const queue::LimitKey granted = queue::LimitKey::FromText(mail.slot.place);
    if (!choice.whole_pool && granted.name() != request->receiver) {
      bar(format(" {}", granted.name()));
    }
    return absl::ResourceExhaustedError(choice.why);
  }
  choice.source.history = std::move(source->history);
  *source = std::move(choice.source);
  if (!source->ip) return absl::OkStatus();
  if (!source->is_local) source->tunnel = &parts_.pools.tunnels().Through(source->holder);
  if (!is_open || slot.ip != *source->ip) slot = {*source->ip, 0, now};
  ++slot.messages;
  return absl::OkStatus();
}

bool SourceEntry::Prepare(AttemptTask& task) {
  const Mail mail{task.policy, task.mailer.subqueue.stream, task.destination, task.mailer.sender,
                  task.slot};
  const RouteSettings& route = task.policy->RouteFor(mail.destination, mail.sender);
  if (const std::optional<NextHopSite> site = parts_.next_hops.SiteOf(route, mail.destination)) {
    return Decide(mail, *site, task.source.get()).ok();
  }
  task.slot.enter = [this, mail, source = task.source](const NextHopSite& site,
                                                       std::function<void(NextHopAnswer)> done) {
    mail.slot.enter(site, [this, mail, source, site, done = std::move(done)](NextHopAnswer answer) {
      if (answer.status.ok()) answer.status = Decide(mail, site, source.get());
      done(std::move(answer));
    });
  };
  return true;
}

std::optional<AttemptReport> SourceEntry::Judge(const AttemptTask& task,
                                                const AttemptReport& report) {
  Source& source = *task.source;
  if (!source.ip || report.not_sent || report.waits_for_next_hop) return std::nullopt;
  const bool tunnel_failed =
      source.tunnel != nullptr &&
      parts_.pools.tunnels().FailedWithin(
          source.holder, parts_.clock.Now() - source.chosen + TunnelClient::kFailurePause);
  const auto [verdict, reply] = SourceVerdictOf(report, tunnel_failed);
  SourceSelector::Judgement judged = parts_.pools.selector().Judge(
      *task.policy->settings().pools, source, source.history, verdict, reply);
  source.outcome = std::move(judged.use);
  if (verdict == SourceVerdict::kAccepted || verdict == SourceVerdict::kNeutral)
    return std::nullopt;
  source.spares_destination =
      source.IsBound() && (verdict != SourceVerdict::kNotForMail || tunnel_failed);
  AttemptReport changed = report;
  // A reply rule's wait stands.
  if (judged.retry_at_once && changed.wait == absl::ZeroDuration()) {
    changed.wait = absl::Microseconds(1);
  }
  for (smtp::RecipientOutcome& one : changed.outcomes) {
    const bool is_about_address =
        one.outcome == smtp::OutcomeClass::kPermanent && one.about == smtp::About::kAddress;
    if (!is_about_address || !judged.keep_queued) continue;
    one.outcome = smtp::OutcomeClass::kTemporary;
    one.answer.MakeTemporary();
  }
  return changed;
}

}  // namespace holdfast::node
