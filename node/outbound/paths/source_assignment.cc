#include "node/outbound/paths/source_assignment.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "node/config/stream_settings.h"
#include "node/outbound/delivery/failure_classes.h"
#include "node/outbound/delivery/reply_rules.h"
#include "node/outbound/limits/destination_limits.h"
#include "node/outbound/pools/pools.h"
#include "node/outbound/pools/shared_addresses.h"
#include "node/security/outbound_auth/provider_auth_gate.h"
#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {
namespace {

// The scheduler asks again after this at the latest, because addresses come and go.
constexpr absl::Duration kSourceBarMax = absl::Seconds(10);
constexpr absl::Duration kSourceBarMin = absl::Milliseconds(100);
// A slot keeps its address for so long, to reuse the connection. Then another one has its turn.
constexpr absl::Duration kSourceTurnMax = absl::Seconds(5);
constexpr absl::Duration kFailedTunnelAvoided = absl::Hours(1);
constexpr size_t kSlotsRememberedMax = 10'000;
constexpr size_t kRestrictionReasonBytesMax = 300;

// The verdict of the whole attempt, and the reply that it rests on.
std::pair<SourceVerdict, std::string> SourceVerdictOfAttempt(const AttemptReport& report,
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

std::string ReceiverName(const PolicySnapshot& policy, const std::string& destination,
                         const NextHopSite& site) {
  const std::optional<queue::NextHopLimits> place = PlaceOf(policy, destination, site);
  return place ? std::string(place->key.name()) : site.Name();
}

}  // namespace

std::optional<std::string> SourceAssignment::PoolFor(const Mail& mail, const NextHopSite& site) {
  const PolicySettings& policy = mail.policy->settings();
  const bool has_stream = !mail.stream.empty() && mail.policy->Hosted(mail.destination) == nullptr;
  const StreamSettings* const stream = has_stream ? FindStream(policy, mail.stream) : nullptr;
  const RouteSettings& route = mail.policy->RouteFor(mail.destination, mail.sender);
  const std::string name = stream == nullptr || route.lmtp ? "" : stream->pool;
  if (policy.pools == nullptr) return std::nullopt;
  // A next hop on this machine cannot be reached from another node's public address.
  const std::optional<smtp::IpAddress> target = smtp::IpAddress::Parse(site.address);
  if ((target && target->IsLoopback()) || site.host == "localhost") {
    const auto pool = policy.pools->by_name.find(name);
    const std::shared_ptr<const AddressClaims> claims = parts_.pools.holders().Current();
    const bool is_loopback = pool != policy.pools->by_name.end()
                                 ? pool->second.addresses.front().ip.IsLoopback()
                                 : !claims->own.empty() && claims->own.begin()->first.IsLoopback();
    if (!is_loopback) return std::nullopt;
  }
  return name;
}

MailPath SourceAssignment::PathTo(const Mail& mail, const std::optional<NextHopSite>& site) {
  MailPath path{mail.destination};
  const RouteSettings& route = mail.policy->RouteFor(mail.destination, mail.sender);
  if (route.kind != NextHopKind::kMx) path.hop = HostPortName(route.host, route.port);
  if (site) {
    path.receiver = ReceiverName(*mail.policy, mail.destination, *site);
    if (path.hop.empty()) path.hop = path.receiver.starts_with('.') ? path.receiver : site->Name();
  }
  const std::optional<std::string> pool = PoolFor(mail, site.value_or(NextHopSite()));
  if (!pool) return path;
  path.pooled = !pool->empty();
  const auto add = [&](std::string name, NodeId holder) {
    if (!path.pooled && holder == parts_.self) path.own = name;
    path.addresses.push_back(std::move(name));
    path.holders.push_back(holder);
  };
  const std::shared_ptr<const AddressClaims> claims = parts_.pools.holders().Current();
  for (const SourceSelector::Candidate& one :
       SourceSelector::Candidates(*mail.policy->settings().pools, *pool, *claims)) {
    add(one.address.ip.ToString(), one.holder);
  }
  if (!path.pooled && beyond_loopback_) {
    for (const auto& [ip, holder] : SharedAddresses(*claims)) {
      add(SharedName(ip, holder.node), holder.node);
    }
  }
  if (!path.pooled && path.own.empty()) return {path.destination, path.hop, path.receiver};
  return path;
}

std::string SourceAssignment::NameOn(const MailPath& path, const Source& source) {
  std::string plain = source.ip->ToString();
  const NodeId holder = path.HolderOf(plain);
  if (path.pooled || holder == source.holder) return plain;
  const std::string shared = SharedName(*source.ip, source.holder);
  // If the source's node has stopped, the plain name may now be that of another node.
  return holder != NodeId{} || path.HolderOf(shared) != NodeId{} ? shared : plain;
}

MailPath SourceAssignment::PathOf(const AttemptTask& task) {
  const Mail mail{
      task.policy, task.mailer.subqueue.stream, task.destination, task.mailer.sender, {}};
  const RouteSettings& route = task.policy->RouteFor(mail.destination, mail.sender);
  MailPath path = PathTo(mail, parts_.next_hops.SiteOf(route, mail.destination));
  path.used = task.source && task.source->ip ? NameOn(path, *task.source) : path.own;
  return path;
}

bool SourceAssignment::Attach(Source* source) {
  source->is_local = source->holder == parts_.self;
  if (!source->is_local) source->tunnel = &parts_.pools.tunnels().Through(source->holder);
  if (!source->request.pool.empty()) return true;
  const std::shared_ptr<const AddressClaims> claims = parts_.pools.holders().Current();
  const auto found = claims->own.find(*source->ip);
  if (found == claims->own.end()) return false;
  for (const AddressHolder& holder : found->second) {
    if (holder.node != source->holder) continue;
    source->ehlo_name = holder.hostname;
    source->ipv6 = holder.ipv6;
    return true;
  }
  return false;
}

std::vector<Source> SourceAssignment::SourcesOf(const AttemptTask& task) {
  const Mail mail{
      task.policy, task.mailer.subqueue.stream, task.destination, task.mailer.sender, {}};
  const RouteSettings& route = task.policy->RouteFor(mail.destination, mail.sender);
  const std::optional<std::string> pool =
      PoolFor(mail, parts_.next_hops.SiteOf(route, mail.destination).value_or(NextHopSite()));
  std::vector<Source> sources;
  if (!pool) return sources;
  for (const SourceSelector::Candidate& one : SourceSelector::Candidates(
           *mail.policy->settings().pools, *pool, *parts_.pools.holders().Current())) {
    Source& source = sources.emplace_back();
    source.ip = one.address.ip;
    source.ehlo_name = one.address.ehlo_name;
    source.holder = one.holder;
    source.request.pool = *pool;
    Attach(&source);
  }
  if (!pool->empty()) return sources;
  for (const auto& [ip, holder] : SharedAddresses(*parts_.pools.holders().Current())) {
    Source& source = sources.emplace_back();
    source.ip = ip;
    source.holder = holder.node;
    Attach(&source);
  }
  return sources;
}

bool SourceAssignment::TunnelFailed(const Source& source, absl::Time since) const {
  return source.tunnel != nullptr &&
         parts_.pools.tunnels().FailedWithin(
             source.holder, parts_.clock.Now() - since + TunnelClient::kFailurePause);
}

void SourceAssignment::Restrict(const Mail& mail, const MailPath& path, const Source& source,
                                SourceRequest* request, const Pause** blocking) const {
  const absl::Time now = parts_.clock.Now();
  std::vector<const Pause*> pauses = PausesOnPath(*mail.policy, path, {});
  std::erase_if(pauses, [&](const Pause* one) {
    return !one->Holds(now) || one->mail.source == source.trial ||
           std::count(path.addresses.begin(), path.addresses.end(), one->mail.source) == 0;
  });
  std::vector<std::string> open = OpenAddresses(path, pauses, now);
  std::vector<std::string> elsewhere =
      AddressesElsewhere(path, open, NodeId{source.history.unanswered_node()});
  if (!elsewhere.empty()) open = std::move(elsewhere);
  // Outside pools the mail is tried anyway, and its refusals pause its sender.
  if (open.empty() && !path.pooled) return;
  for (const Pause* pause : pauses) {
    request->paused.push_back(pause->mail.source);
    if (open.empty() && (*blocking == nullptr || pause->Opens() < (*blocking)->Opens())) {
      *blocking = pause;
    }
  }
  request->preferred = source.trial.empty() ? NextAddresses(open, source.history, mail.attempts)
                                            : std::vector{source.trial};
}

std::string SourceAssignment::RestrictToLogin(const Mail& mail, const NextHopSite& site,
                                              SourceRequest* request) {
  const RouteSettings& route = mail.policy->RouteFor(mail.destination, mail.sender);
  if (!route.login || parts_.logins == nullptr) return "";
  request->usable = PathTo(mail, site).addresses;
  std::string reason;
  for (const auto& [address, why] : parts_.logins->PausedAddresses(route)) {
    if (!std::ranges::contains(request->usable, address)) continue;
    request->paused.push_back(address);
    reason = why;
  }
  return reason;
}

void SourceAssignment::ChooseNode(const Mail& mail, const NextHopSite& site, Source* source) {
  source->decided = true;
  const MailPath path = PathTo(mail, site);
  SourceRequest request;
  const Pause* blocking = nullptr;
  Restrict(mail, path, *source, &request, &blocking);
  std::vector<std::string>& next = request.preferred;
  if (next.empty() || std::count(next.begin(), next.end(), path.own) > 0) return;
  const auto has_failed = [&](const std::string& address) {
    return parts_.pools.tunnels().FailedWithin(path.HolderOf(address), kFailedTunnelAvoided);
  };
  if (!std::ranges::all_of(next, has_failed)) std::erase_if(next, has_failed);
  // The same for each retry, because of greylisting.
  const size_t turn = std::hash<std::string>()(mail.destination) + parts_.self.value();
  const std::string& name = next[turn % next.size()];
  Source chosen = *source;
  chosen.ip = smtp::IpAddress::Parse(WithoutNode(name));
  chosen.holder = path.HolderOf(name);
  if (!chosen.ip || chosen.holder == NodeId{}) return;
  if (Attach(&chosen)) *source = std::move(chosen);
}

std::optional<SourceRequest> SourceAssignment::RequestFor(const Mail& mail,
                                                          const NextHopSite& site) {
  if (mail.stream.empty() || mail.policy->Hosted(mail.destination) != nullptr) return std::nullopt;
  const std::optional<std::string> pool = PoolFor(mail, site);
  const RouteSettings& route = mail.policy->RouteFor(mail.destination, mail.sender);
  // A mailbox server or a provider's account has no limits for each address.
  if (!pool || (pool->empty() && (route.lmtp || route.login))) return std::nullopt;
  const PolicySettings& policy = mail.policy->settings();
  SourceRequest request;
  request.pool = *pool;
  request.receiver = ReceiverName(*mail.policy, mail.destination, site);
  if (const NextHopSettings* const rule = RuleOfReceiver(policy, request.receiver, site)) {
    request.rate = rule->address_message_rate;
  }
  request.backoff =
      std::min(request.backoff, LimitsOf(*mail.policy, mail.destination).backoff.first);
  request.backoff_grows = NeedsRareProbes(*mail.policy, mail.destination, mail.sender);
  return request;
}

void SourceAssignment::BarStream(const Mail& mail, const SourceRequest& request,
                                 const SourceSelector::Choice& choice) {
  const absl::Duration until =
      parts_.permits.now() + std::clamp(choice.wait, kSourceBarMin, kSourceBarMax);
  const auto bar = [&](const std::string& place) {
    parts_.permits.Bar(format("pool {}{}", mail.stream, place), until, choice.why);
  };
  // The receiver's other domains may accept the paused addresses.
  if (!request.paused.empty()) {
    bar(format(" {}", mail.destination));
    return;
  }
  bar(choice.whole_pool ? "" : format(" {}", request.receiver));
  // The scheduler may know no next hop yet, or an outdated one, and would grant again at once.
  const queue::LimitKey granted = queue::LimitKey::FromText(mail.slot.place);
  if (!choice.whole_pool && granted.name() != request.receiver) {
    bar(format(" {}", granted.name()));
  }
}

SourceSelector::Choice SourceAssignment::Choose(const Mail& mail, const SourceRequest& request,
                                                const command::SourceHistory& history,
                                                const std::optional<smtp::IpAddress>& connected) {
  const PoolSettings& pools = *mail.policy->settings().pools;
  const std::optional<queue::Receiver> receiver = parts_.next_hops.ReceiverOf(
      *mail.policy, mail.policy->RouteFor(mail.destination, mail.sender), mail.destination);
  if (!receiver) return parts_.pools.selector().Choose(pools, request, history, connected);
  const SourceSelector::Adaptive adaptive{parts_.permits.receivers(), *receiver, mail.scope};
  SourceSelector::Choice choice =
      parts_.pools.selector().Choose(pools, request, history, connected, &adaptive);
  // In a short wait, the mail keeps its turn at the receiver.
  choice.waits_for_receiver |= choice.wait < absl::Seconds(1);
  if (choice.waits_for_receiver && !choice.usable.empty()) {
    adaptive.limits.SetSources(*receiver, mail.stream, std::move(choice.usable));
  }
  return choice;
}

absl::Status SourceAssignment::Decide(const Mail& mail, const NextHopSite& site, Source* source) {
  std::optional<SourceRequest> request = RequestFor(mail, site);
  if (!request) {
    ChooseNode(mail, site, source);
    return absl::OkStatus();
  }
  const Pauses* const pauses = mail.policy->pauses().get();
  const Pause* blocking = nullptr;
  if (source->history.blocked_size() > 0 || source->history.unanswered_node() != 0 ||
      !source->trial.empty() || (pauses && pauses->HoldsSources(parts_.clock.Now()))) {
    const MailPath path = PathTo(mail, site);
    Restrict(mail, path, *source, &*request, &blocking);
    // The selector neither chooses nor limits shared addresses.
    const std::vector<std::string>& next = request->preferred;
    if (IsSharedName(path.own) || (!next.empty() && std::ranges::all_of(next, IsSharedName))) {
      ChooseNode(mail, site, source);
      return absl::OkStatus();
    }
  }
  const std::string login_refusal = RestrictToLogin(mail, site, &*request);
  if (slots_.size() >= kSlotsRememberedMax) slots_.clear();
  SlotUse& slot = slots_[mail.slot.Name()];
  const absl::Duration now = parts_.clock.SinceBoot();
  const bool is_open = mail.slot.warm && slot.messages > 0 &&
                       slot.messages < mail.slot.messages_max && now - slot.since < kSourceTurnMax;
  SourceSelector::Choice choice =
      Choose(mail, *request, source->history, is_open ? std::optional(slot.ip) : std::nullopt);
  if (choice.why.empty()) choice.why = login_refusal;
  if (blocking != nullptr) {
    choice.wait = std::max(blocking->Opens() - parts_.clock.Now(), kSourceBarMin);
    choice.why = format("{} is paused: {}", blocking->TargetText(), blocking->reason);
  }
  if (choice.wait > absl::ZeroDuration()) {
    if (!choice.waits_for_receiver || blocking != nullptr) BarStream(mail, *request, choice);
    return absl::ResourceExhaustedError(choice.why);
  }
  choice.source.history = std::move(source->history);
  choice.source.trial = std::move(source->trial);
  *source = std::move(choice.source);
  if (!source->ip) return absl::OkStatus();
  Attach(source);
  if (!is_open || slot.ip != *source->ip) slot = {*source->ip, 0, now};
  ++slot.messages;
  return absl::OkStatus();
}

bool SourceAssignment::Prepare(AttemptTask& task) {
  const Mail mail{task.policy, task.mailer.subqueue.stream, task.destination, task.mailer.sender,
                  task.slot,   task.attempts_before,        task.scope()};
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

SourceFacts SourceAssignment::Observe(const AttemptTask& task, const AttemptReport& report,
                                      bool is_wide) {
  Source& source = *task.source;
  if (!source.is_shaped() || report.not_sent || report.waits_for_next_hop) return {};
  const bool tunnel_failed = TunnelFailed(source, source.chosen);
  auto [verdict, reply] = SourceVerdictOfAttempt(report, tunnel_failed);
  const bool is_blocked = verdict == SourceVerdict::kBlocked;
  const bool stays = source.request.pool.empty() &&
                     std::all_of(report.outcomes.begin(), report.outcomes.end(), IsAboutWhatWeSend);
  if (is_wide || stays) verdict = SourceVerdict::kNeutral;
  FoundRate rate;
  if (const queue::ThrottleVerdict* const throttling = task.throttling()) {
    if (throttling->wait && !is_wide && !report.feedback.delivered)
      verdict = SourceVerdict::kThrottled;
    const queue::ThrottleState throttle =
        parts_.permits.receivers().ThrottleOf(task.lease()->receiver, task.lease()->source);
    rate = {throttle.rate, throttle.full_rate, throttling->lowered_rate, throttle.reply};
  }
  SourceSelector::Judgement judged = parts_.pools.selector().Judge(
      *task.policy->settings().pools, source, source.history, verdict, reply, rate);
  source.outcome = std::move(judged.use);
  if (is_blocked) source.outcome->set_deferred(true);
  if (is_wide) return {.concerns_only_address = source.IsBound() && report.destination_failed};
  if (verdict == SourceVerdict::kAccepted || verdict == SourceVerdict::kNeutral) return {};
  return {.may_be_accepted = judged.keep_queued,
          .has_free_address = judged.retry_at_once,
          .concerns_only_address =
              source.IsBound() && (verdict != SourceVerdict::kNotForMail || tunnel_failed)};
}

}  // namespace holdfast::node
