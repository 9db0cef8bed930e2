#include "node/admin/overview/mail_figures.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <utility>
#include <variant>

#include "base/text.h"
#include "node/outbound/bounce/bounce_class.h"
#include "proto/command.pb.h"
#include "smtp/protocol/reply_summary.h"

namespace holdfast::node {
namespace {

constexpr std::string_view kOthers = "other";

TrafficSeries::Sample SeriesSample(TrafficSeries::Outcome outcome,
                                   const queue::MessageFacts& message, std::string_view destination,
                                   absl::Time at) {
  const std::string_view stream = message.labels ? message.labels->stream : std::string_view();
  return {outcome, at, {destination, message.user, stream}, at - message.accepted};
}

}  // namespace

MailFigures::MailFigures(absl::Time since)
    : series_(since), others_(&outcomes_[std::string(kOthers)]) {
  day_.Miss(since - absl::Hours(24), since);
  for (const char* const one : {"unknown_user", "full", "blocked", "policy", "other"}) {
    bounces_.emplace(one, 0);
  }
}

bool MailFigures::Reads(const queue::Event& event) {
  return std::holds_alternative<queue::MessageAccepted>(event) ||
         std::holds_alternative<queue::RecipientFinal>(event) ||
         std::holds_alternative<queue::RecipientDeferred>(event) ||
         std::holds_alternative<queue::FeedbackRecorded>(event);
}

void MailFigures::Count(std::span<const queue::Event> events, Seen seen, absl::Time now) {
  for (const queue::Event& event : events) {
    if (const auto* const accepted = std::get_if<queue::MessageAccepted>(&event)) {
      const queue::MessageFacts& message = accepted->message;
      if (message.is_notice) continue;
      CountInAll(SeriesSample(TrafficSeries::kAccepted, message, "", message.accepted),
                 {.accepted = 1}, seen);
    } else if (const auto* const final = std::get_if<queue::RecipientFinal>(&event)) {
      CountFinal(*final, seen, now);
    } else if (const auto* const deferred = std::get_if<queue::RecipientDeferred>(&event)) {
      CountDeferred(*deferred, seen, now);
    } else if (const auto* const recorded = std::get_if<queue::FeedbackRecorded>(&event)) {
      if (seen != Seen::kBefore) CountComplaint(*recorded->feedback);
    }
  }
}

void MailFigures::CountComplaint(const command::Feedback& feedback) {
  if (feedback.kind() != command::Feedback::COMPLAINT) return;
  std::string domain = feedback.address().substr(feedback.address().rfind('@') + 1);
  absl::AsciiStrToLower(&domain);
  series_.Count({TrafficSeries::kComplained,
                 absl::FromUnixMicros(feedback.stamped_us()),
                 {domain, feedback.user(), feedback.stream()}});
}

void MailFigures::CountInAll(const TrafficSeries::Sample& sample, const MailCounts& counts,
                             Seen seen) {
  if (seen == Seen::kBefore) return;
  series_.Count(sample);
  day_.Add(sample.at, counts);
  seconds_.Add(sample.at, counts);
}

void MailFigures::Miss(absl::Time from, absl::Time to) {
  day_.Miss(from, to);
  series_.Miss(from, to);
}

void MailFigures::CountFinal(const queue::RecipientFinal& final, Seen seen, absl::Time now) {
  using queue::RecipientEnd;
  const bool delivered = final.end == RecipientEnd::kDelivered;
  const bool expired = final.end == RecipientEnd::kExpired;
  // Recipients that an operator or the policy ended say nothing about the destination.
  if (!delivered && !expired && final.end != RecipientEnd::kBounced) return;
  if (!final.actor.empty()) return;
  Entry& entry = EntryOf(final.destination, now);
  MailCounts one;
  (delivered ? one.delivered : one.bounced) = 1;
  const auto outcome = delivered ? TrafficSeries::kDelivered : TrafficSeries::kBounced;
  CountInAll(SeriesSample(outcome, final.message, final.destination, final.at), one, seen);
  entry.hour.Add(final.at, one);
  if (!delivered) NoteBounce(final.reply, final.at, &entry);
  // Groups are applied one after the other, so events arrive out of order.
  if (!expired && final.reply.code != 0 && final.at >= entry.last_final) {
    entry.last_final = final.at;
    if (final.at >= entry.deferral.at) entry.host.assign(final.reply.remote, 0, kHostBytesMax);
  }
  if (seen != Seen::kLed) return;
  ++(delivered ? entry.outcomes->delivered
     : expired ? entry.outcomes->expired
               : entry.outcomes->bounced);
  if (delivered || expired) return;
  ++bounces_[BounceClass(final)];
}

void MailFigures::CountDeferred(const queue::RecipientDeferred& deferred, Seen seen,
                                absl::Time now) {
  Entry& entry = EntryOf(deferred.destination, now);
  const MailCounts one{.deferred = 1};
  CountInAll(
      SeriesSample(TrafficSeries::kDeferred, deferred.message, deferred.destination, deferred.at),
      one, seen);
  entry.hour.Add(deferred.at, one);
  if (!deferred.reply.text.empty() && deferred.at >= entry.deferral.at) {
    Deferral latest = DeferralOf(deferred.reply, deferred.at);
    // Mail that was not attempted has only the summary of the reply that is known here.
    const bool is_summary = deferred.reply.code == 0 && smtp::HasReplySummary(latest.text);
    if (is_summary && !entry.deferral.text.empty()) latest.text = entry.deferral.text;
    entry.deferral = std::move(latest);
    if (!deferred.reply.remote.empty() && deferred.at >= entry.last_final) {
      entry.host.assign(deferred.reply.remote, 0, kHostBytesMax);
    }
  }
  if (seen == Seen::kLed) ++entry.outcomes->deferred;
}

// The least frequent kind passes its count on to a new one (the Space-Saving algorithm), so a
// frequent kind is never lost among rare ones.
void MailFigures::NoteBounce(const queue::Reply& reply, absl::Time at, Entry* entry) {
  std::vector<BounceKind>& kinds = entry->bounces;
  std::erase_if(kinds, [at](const BounceKind& one) { return at - one.at > absl::Hours(1); });
  const std::string codes = ReplyLine(reply.code, reply.enhanced);
  auto kind = std::ranges::find(kinds, codes, &BounceKind::codes);
  if (kind == kinds.end()) {
    kind = kinds.size() < kBounceKindsMax ? kinds.emplace(kinds.end())
                                          : std::ranges::min_element(kinds, {}, &BounceKind::count);
    *kind = {codes, "", kind->count, absl::InfinitePast()};
  }
  ++kind->count;
  if (at < kind->at) return;
  kind->at = at;
  kind->reply = ReplyLine(reply.code, reply.text);
}

MailFigures::Entry& MailFigures::EntryOf(const std::string& destination, absl::Time now) {
  auto found = destinations_.find(destination);
  if (found == destinations_.end()) {
    if (destinations_.size() >= kDestinationsMax) Forget(now);
    found = destinations_.try_emplace(destination).first;
    const auto counted = outcomes_.find(destination);
    found->second.outcomes = counted == outcomes_.end() ? others_ : &counted->second;
  }
  found->second.touched = std::max(found->second.touched, now);
  return found->second;
}

void MailFigures::Forget(absl::Time now) {
  std::vector<std::pair<std::pair<bool, absl::Time>, const std::string*>> order;
  order.reserve(destinations_.size());
  for (const auto& [name, entry] : destinations_) {
    const MailCounts counts = entry.hour.Sum(now);
    order.push_back({{counts.deferred + counts.bounced > 0, entry.touched}, &name});
  }
  // Evict many at once, so that this runs rarely.
  const auto end = order.begin() + static_cast<ptrdiff_t>(order.size() / 4 + 1);
  std::nth_element(order.begin(), end - 1, order.end());
  std::vector<std::string> gone;
  for (auto one = order.begin(); one != end; ++one) gone.push_back(*one->second);
  for (const std::string& name : gone) destinations_.erase(name);
}

MailCounts MailFigures::Recent(absl::Duration window, absl::Time now) const {
  MailCounts sum;
  const int64_t last = Seconds::NumberOf(now);
  for (int64_t number = Seconds::NumberOf(now - window); number <= last; ++number) {
    sum += seconds_.At(number).counts;
  }
  return sum;
}

std::vector<DestinationFigures> MailFigures::Destinations(absl::Time now) const {
  std::vector<DestinationFigures> all;
  for (const auto& [name, entry] : destinations_) {
    const MailCounts counts = entry.hour.Sum(now);
    if (counts == MailCounts() && entry.deferral.text.empty()) continue;
    const auto common = std::ranges::max_element(entry.bounces, {}, [now](const BounceKind& one) {
      return std::pair(now - one.at <= absl::Hours(1), one.count);
    });
    const bool bounced = counts.bounced > 0 && common != entry.bounces.end();
    all.push_back(
        {name, counts, entry.deferral, bounced ? common->reply : "", entry.last_final, entry.host});
  }
  return all;
}

std::vector<std::string> MailFigures::Busiest(size_t max, absl::Time now) const {
  std::vector<std::pair<uint32_t, const std::string*>> order;
  for (const auto& [name, entry] : destinations_) {
    const MailCounts counts = entry.hour.Sum(now);
    const uint32_t handled = counts.delivered + counts.deferred + counts.bounced;
    if (handled > 0) order.emplace_back(handled, &name);
  }
  const size_t count = std::min(max, order.size());
  std::partial_sort(order.begin(), order.begin() + static_cast<ptrdiff_t>(count), order.end(),
                    [](const auto& a, const auto& b) {
                      return a.first == b.first ? *a.second < *b.second : a.first > b.first;
                    });
  std::vector<std::string> busiest;
  for (size_t i = 0; i < count; ++i) busiest.push_back(*order[i].second);
  return busiest;
}

void MailFigures::CountApart(const std::vector<std::string>& destinations) {
  for (const std::string& name : destinations) {
    if (outcomes_.size() > kCountedMax) return;
    const auto [counted, is_new] = outcomes_.try_emplace(name);
    const auto found = destinations_.find(name);
    if (is_new && found != destinations_.end()) found->second.outcomes = &counted->second;
  }
}

std::map<std::string, OutcomeCounts> MailFigures::Outcomes() const { return outcomes_; }

}  // namespace holdfast::node
