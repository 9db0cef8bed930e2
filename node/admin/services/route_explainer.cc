#include "node/admin/services/route_explainer.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "base/awaited.h"
#include "base/text.h"
#include "node/admin/explain/delivery_pace.h"
#include "node/admin/explain/outage_waits.h"
#include "node/admin/explain/reply_explainer.h"
#include "node/common/error_detail.h"
#include "node/config/config_values.h"
#include "node/config/stream_settings.h"
#include "node/outbound/delivery/signed_content.h"
#include "node/outbound/limits/destination_limits.h"
#include "node/outbound/limits/pause_lookup.h"
#include "node/replication/control/hosted_domains.h"
#include "node/replication/control/pauses.h"
#include "node/security/domains/domain_signer.h"
#include "queue/schedule/limit_key.h"
#include "queue/schedule/route_lookup.h"
#include "queue/state/sender_domain.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kLimitsWaitMax = absl::Seconds(2);

struct LimitUsage {
  queue::LimitKey key;
  uint32_t connections = 0;
  queue::DestinationLimits limits;
};

struct Limits {
  std::vector<LimitUsage> places;  // The destination, then the next hop if it is known.
  WaitText wait;
  queue::PermitWait::Why why = queue::PermitWait::Why::kNothing;
  Remedy resume = {"action list"};
};

// Whether a backoff is that of a receiver which answers, but asks for less mail.
bool IsThrottled(const queue::PermitWait& wait, const PolicySnapshot& policy) {
  using Why = queue::PermitWait::Why;
  if (wait.why != Why::kBackoff && wait.why != Why::kProbe) return false;
  return !wait.scope.empty() ||
         smtp::ClassifyReply(smtp::RecordedReply(wait.answer, ""), policy.settings().reply_rules)
                 .cause == smtp::ReplyCause::kRate;
}

// Runs on the apply context. `mailer` is null for any sender.
Limits LookUp(ShareExchange& shares, const PolicySnapshot& policy, const std::string& destination,
              const queue::Originator* mailer, const Clock& clock) {
  Limits found;
  const RouteSettings& route = mailer == nullptr ? policy.RouteFor(destination)
                                                 : policy.RouteFor(destination, mailer->sender);
  const ShareExchange::Waiting waiting = shares.WaitOf(destination, mailer);
  found.wait = TextOf(waiting.key, waiting.wait, clock.Now(), clock.SinceBoot());
  found.why = waiting.wait.why;
  if (IsThrottled(waiting.wait, policy)) found.wait.advice = kAdaptiveLimitAdvice;
  if (const Pause* const pause =
          PauseOf(policy, shares.next_hops(), destination, mailer, clock.Now())) {
    found.resume = pause->mail.Resume();
    *found.wait.delay.mutable_remedy() = RemedyMessage(found.resume);
    found.wait.delay.set_automatic(pause->actor == kPausedByNode);
  }
  const queue::LimitKey own = queue::LimitKey::Destination(destination);
  found.places.push_back({own, shares.permits().in_use(own), LimitsOf(policy, destination)});
  found.places.back().limits.per_address = CountsPerAddress(policy, route, destination);
  if (const auto next_hop = shares.next_hops().For(policy, route, destination)) {
    found.places.push_back(
        {next_hop->key, shares.permits().in_use(next_hop->key), next_hop->limits});
    // The scheduler's limit is the sum over all source addresses.
    if (next_hop->limits.per_address) {
      found.places.back().limits.concurrency_max = LimitsOf(policy, next_hop->key).concurrency_max;
    }
  }
  return found;
}

std::string UseText(const LimitUsage& use) {
  std::string text = format("{}{}: {} of {} connections in use on this node (the limit is for {})",
                            use.key.is_next_hop() ? "next hop " : "", use.key.name(),
                            use.connections, use.limits.concurrency_max,
                            use.limits.per_address ? "each source address" : "the cluster");
  if (use.limits.rate_messages != 0) {
    text += format(", {} messages in {}", use.limits.rate_messages,
                   absl::FormatDuration(use.limits.rate_period));
  }
  return text;
}

void FillLimit(const LimitUsage& use, admin::DestinationUse* out) {
  out->set_destination(std::string(use.key.name()));
  out->set_kind(use.key.is_next_hop() ? admin::NEXT_HOP : admin::DESTINATION);
  out->set_running(use.connections);
  out->set_limit(use.limits.concurrency_max);
  out->set_limit_per_address(use.limits.per_address);
  out->set_rate_limit(use.limits.rate_messages);
  out->set_rate_period_seconds(absl::ToDoubleSeconds(use.limits.rate_period));
}

void AddFallbackLine(const PolicySnapshot& policy, const ExplainQuestion& question,
                     admin::ExplainResponse* response) {
  const RouteSettings& first = policy.FirstRouteFor(question.destination, question.sender);
  if (first.fallback)
    response->set_fallback(HostPortName(first.fallback->host, first.fallback->port));
  if (const Pause* const record = policy.FallbackRecord(first, question.destination)) {
    *response->mutable_end_fallback() = RemedyMessage(record->mail.Resume());
    response->set_fallback_reason(format("{} has failed: {}", record->mail.Text(), record->reason));
    AddLine("fallback", response->fallback_reason(),
            format("mail returns by itself, or with `{}`", record->mail.Resume().Command()),
            response);
  } else if (first.fallback) {
    AddLine("fallback", response->fallback() + ", not in use", "", response);
  }
}

std::string AdviceFor(const Limits& found) {
  using Why = queue::PermitWait::Why;
  if (found.why == Why::kNothing || !found.wait.advice.empty()) return found.wait.advice;
  if (found.why == Why::kPaused) return format("run `{}` to end the pause", found.resume.Command());
  return "it is retried automatically; `holdfast explain --test-route` tests the connection";
}

// Adds the adaptive limits of all nodes. If the mail would not wait here, sets `wait` and `advice`
// to the limit that it waits for elsewhere, and adds one that only a stream's mail waits for.
void AddClusterLimits(const RouteExplainer::Parts& parts, const ExplainQuestion& question,
                      admin::ExplainResponse* response, WaitText* wait, std::string* advice) {
  peer_call::Pace asked;
  asked.add_destinations(question.destination);
  if (question.sender || !question.user.empty()) asked.set_sender(question.sender.value_or(""));
  asked.set_user(question.user);
  asked.set_stream(question.subqueue.stream);
  asked.set_bulk(question.subqueue.bulk);
  const ClusterPaces paces = AskPaces(parts, parts.queues.shares(), asked);
  for (const auto& [id, answer] : paces.by_node) {
    const peer_call::DestinationPace& pace = answer.paces(0);
    for (const std::string& limit : pace.adaptive_limits()) {
      AddLine("receiver", format("on node {}, {}", id.value(), limit), "", response);
    }
    if (pace.wait().empty()) continue;
    if (pace.wait() == wait->text) *advice = pace.advice();
    if (!wait->text.empty() || !wait->delay.ParseFromString(pace.delay())) continue;
    wait->text = format("on node {}, {}", id.value(), pace.wait());
    if (wait->delay.has_until()) wait->until = absl::FromUnixSeconds(wait->delay.until().seconds());
    *advice = pace.advice();
  }
  if (!paces.is_complete) AddLine("note", "not all nodes have reported their limits", "", response);
  if (!paces.is_complete) return;
  for (const auto& [destination, queued] : LimitsOfQueuedMail(
           parts, parts.queues.shares(), {question.destination}, kLimitsWaitMax / 2)) {
    if (queued.subqueue.is_default()) continue;
    if (!wait->text.empty() && (wait->delay.of_stream() || !queued.wait.delay.of_stream()))
      continue;
    AddLine(queued.subqueue.bulk ? "bulk mail" : "queued mail", queued.wait.text,
            queued.wait.advice, response);
  }
}

std::string StreamText(const PolicySnapshot& policy, const queue::Subqueue& subqueue) {
  if (subqueue.is_default()) return "";
  std::string text = format("{}, {}", subqueue.stream,
                            subqueue.bulk ? "bulk: other mail goes first" : "transactional");
  const StreamSettings* const stream = FindStream(policy.settings(), subqueue.stream);
  if (stream != nullptr && stream->message_rate) {
    text += format("; {} messages in {}", stream->message_rate->count,
                   DurationText(stream->message_rate->per));
  }
  if (!subqueue.mailing.empty()) text += format("; mailing {}", subqueue.mailing);
  return text;
}

std::string RouteText(const RouteProbeReport& report, const PolicySnapshot& policy,
                      const RouteSettings& route, std::string_view destination) {
  if (const HostedDomain* const hosted = policy.Hosted(destination)) {
    return format("{}; hosted domain with the primary {} and the profile {}", report.route,
                  hosted->primary, hosted->profile->name);
  }
  return format("{}; policy {}{}", report.route, policy.version(),
                route.line == 0 ? ", which has no route for it" : format(", line {}", route.line));
}

}  // namespace

void AddLine(std::string topic, std::string text, std::string advice,
             admin::ExplainResponse* response, std::optional<absl::Time> until) {
  if (text.empty()) return;
  admin::ExplainLine& line = *response->add_lines();
  line.set_topic(std::move(topic));
  line.set_text(std::move(text));
  line.set_advice(std::move(advice));
  if (until) line.mutable_until()->set_seconds(absl::ToUnixSeconds(*until));
}

absl::Status RouteExplainer::ExplainReply(const admin::ExplainReplyRequest& request,
                                          admin::ExplainReplyResponse* response) const {
  return DescribeReply(request, parts_, response);
}

void RouteExplainer::AddLastAnswer(const std::string& answer, const std::string& remote,
                                   admin::ExplainResponse* response) const {
  const smtp::ReplyFacts reply = smtp::RecordedReply(answer, remote);
  const smtp::ReplyExplanation* const known =
      smtp::ClassifyReply(reply, parts_.policy.Current()->settings().reply_rules).explanation;
  if (known == nullptr) return AddLine("last answer", answer, "", response);
  const std::string see = known->source.empty() ? "" : format(" ({})", known->source);
  AddLine("last answer",
          known->meaning.empty() ? answer : format("{}. Reply: {}", known->meaning, answer),
          format("{}{}", AdviceText(*known), see), response);
}

absl::StatusOr<RouteProbeReport> RouteExplainer::Probe(RouteProbeTask task,
                                                       absl::Time deadline) const {
  const Awaited<RouteProbeReport> probed;
  parts_.queues.Probe(std::move(task), probed.Callback());
  if (auto report = probed.Wait(deadline - parts_.clock.Now())) return *std::move(report);
  return WithCliHint(absl::DeadlineExceededError("the route test timed out"),
                     "; increase --timeout");
}

void RouteExplainer::AddSignatureLine(const ExplainQuestion& question,
                                      admin::ExplainResponse* response) const {
  const std::string& domain = question.from_domain;
  if (question.vouched == MailTrust::kNobody) {
    return AddLine("DKIM", "not signed: an untrusted client sent it to a relay domain", "",
                   response);
  }
  if (domain.empty()) return;
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const RouteProbeTask probe{question.destination, question.sender, policy};
  const RouteSettings& route = probe.Route();
  const size_t signatures_max = SignaturesMax(route, route.host);
  if (signatures_max == 0)
    return AddLine("DKIM", "not signed: the route has dkim_signatures_max: 0", "", response);
  const auto keys = parts_.dkim.For(domain, policy->settings().also_sign_as);
  if (!keys.ok()) {
    return AddLine("DKIM", format("waits for the key of {}: {}", domain, Message(keys.status())),
                   "", response);
  }
  if (keys->empty()) {
    if (const auto waiting = FindWaitingKey(*parts_.records.Current(), domain)) {
      return AddLine("DKIM",
                     format("not signed: key {} of {} waits for its DNS record", waiting->selector,
                            waiting->domain),
                     format("`holdfast dkim check {}` shows what to publish", waiting->domain),
                     response);
    }
    return AddLine("DKIM", format("not signed: {} has no active DKIM key", domain),
                   format("run `holdfast dkim add {}` to create one", domain), response);
  }
  std::vector<std::string> names;
  for (const std::shared_ptr<const DkimSigningKey>& key : *keys) {
    if (names.size() == signatures_max) break;
    names.push_back(format("{}, selector {}", key->name.domain, key->name.selector));
  }
  AddLine("DKIM", format("signed for {}", fmt::join(names, "; and for ")), "", response);
}

absl::Status RouteExplainer::AddLimitLines(const PolicySnapshot& policy,
                                           const ExplainQuestion& question, absl::Time deadline,
                                           admin::ExplainResponse* response, WaitText* wait) const {
  std::optional<queue::Originator> mailer;
  if (question.sender || !question.user.empty()) {
    mailer = {question.sender.value_or(""), question.user, question.subqueue,
              queue::SenderDomainOf(question.sender.value_or(""))};
  }
  // It holds its own reference to the policy, because it may run after this call has timed out.
  const std::optional<Limits> found = Ask(
      parts_.apply, std::min(kLimitsWaitMax, deadline - parts_.clock.Now()),
      [&queues = parts_.queues, &clock = parts_.clock, current = parts_.policy.Current(),
       destination = question.destination, mailer = std::move(mailer)] {
        return LookUp(queues.shares(), *current, destination, mailer ? &*mailer : nullptr, clock);
      });
  if (!found) return absl::UnavailableError("the node is busy");
  std::vector<std::string> uses;
  for (const LimitUsage& use : found->places) {
    uses.push_back(UseText(use));
    FillLimit(use, response->add_limits());
  }
  AddLine("stream", StreamText(policy, question.subqueue), "", response);
  AddLine("limits", format("{}", fmt::join(uses, "; ")), "", response);
  if (const std::string* const why = policy.Suppressed(question.recipient)) {
    AddLine("suppressed", format("the recipient is suppressed: {}", *why),
            "see `suppressions` in the policy", response);
  }
  *wait = found->wait;
  std::string advice = AdviceFor(*found);
  if (question.on_any_node) AddClusterLimits(parts_, question, response, wait, &advice);
  OutageWaits outages(parts_.queues.outage_status(), parts_.policy.Current());
  const WaitText* const outage = outages.Of(question.destination);
  if (outage != nullptr && YieldsToOutage(wait->delay)) {
    *wait = *outage;
    advice = outage->advice;
  }
  AddLine("waits", wait->text, advice, response, wait->until);
  return absl::OkStatus();
}

absl::Status RouteExplainer::Explain(const ExplainQuestion& question, absl::Time deadline,
                                     admin::ExplainResponse* response, WaitText* wait) const {
  RouteProbeTask task;
  task.destination = question.destination;
  task.sender = question.sender;
  task.policy = parts_.policy.Current();
  task.connect = question.connect;
  const std::shared_ptr<const PolicySnapshot> policy = task.policy;
  const RouteSettings& route = task.Route();
  HOLDFAST_ASSIGN_OR_RETURN(const RouteProbeReport report, Probe(std::move(task), deadline));
  response->set_node_id(parts_.self.value());
  response->set_destination(question.destination);
  AddLine("route", RouteText(report, *policy, route, question.destination), "", response);
  if (!route.host.empty()) response->set_next_hop(HostPortName(route.host, route.port));
  response->set_hosted(policy->Hosted(question.destination) != nullptr);
  response->mutable_hosts()->Add(report.hosts.begin(), report.hosts.end());
  AddFallbackLine(*policy, question, response);
  if (!report.hosts.empty()) {
    AddLine("hosts", format("{}", fmt::join(report.hosts, "; ")), "", response);
  } else if (!report.steps.empty()) {
    AddLine("hosts", report.steps.back().what, "", response);
  }
  AddLine("TLS", report.tls.empty() ? DescribeTls(route) : report.tls, "", response);
  AddLine("MTA-STS", report.their_policy, "", response);
  if (route.login) {
    AddLine("login",
            format("with {}the secret {}", route.login->oauth ? "a token obtained with " : "",
                   route.login->secret_name()),
            "", response);
  }
  AddLine("from", report.from, "", response);
  AddSignatureLine(question, response);
  if (question.connect) {
    for (const RouteProbeStep& step : report.steps) {
      admin::ConnectStep& one = *response->add_steps();
      one.set_ok(step.ok);
      one.set_what(step.what);
    }
    response->set_connect_ok(report.ok);
  }
  HOLDFAST_RETURN_IF_ERROR(AddLimitLines(*policy, question, deadline, response, wait));
  // There are hosts, but the probe would connect to none: DANE or MTA-STS excludes them all.
  if (wait->text.empty() && !report.hosts.empty() && report.from.empty()) {
    wait->waits_for = format("a host that may receive it: {}", report.steps.back().what);
    wait->text = format("waits for {}", wait->waits_for);
    AddLine("waits", wait->text,
            "contact their postmaster; `tls_exceptions` in the policy allows delivery meanwhile",
            response);
    wait->delay.set_kind(admin::Delay::TLS_POLICY);
    wait->delay.set_subject(question.destination);
    wait->delay.set_reason(report.steps.back().what);
  }
  if (!wait->text.empty()) *response->mutable_delay() = wait->delay;
  return absl::OkStatus();
}

}  // namespace holdfast::node
