#include "node/admin/overview/destination_findings.h"

#include <algorithm>
#include <map>
#include <set>
#include <string_view>
#include <tuple>
#include <utility>

#include "base/text.h"
#include "node/admin/core/admin_views.h"
#include "node/admin/core/problem_kinds.h"
#include "node/admin/explain/reply_explainer.h"
#include "node/admin/overview/overview_text.h"
#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {
namespace {

// This many recipients matter on a relay of any size.
constexpr uint64_t kMany = 10;
constexpr absl::Duration kLong = absl::Minutes(15);
// Greylisting has ended by then, also with long retry intervals.
constexpr absl::Duration kVeryLong = absl::Hours(1);
constexpr absl::Duration kThrottledLong = absl::Minutes(3);
constexpr size_t kConcernsMax = 10;
// Fewer domains may well be broken each by itself.
constexpr size_t kGeneralFailuresMin = 5;
// More than the inaccuracy of DestinationFacts::oldest.
constexpr absl::Duration kComparedPeriod = absl::Minutes(2);

// kNextHop: the concern about an Outage covers it.
enum class Trouble { kNone, kStuck, kSlow, kRefuses, kNextHop };

struct DestinationVerdict {
  Trouble trouble = Trouble::kNone;
  admin::Mood mood = admin::WELL;
};

// A next hop that fails for several destinations, or a failure of all MX hosts.
struct Outage {
  const Deferral* cause = nullptr;           // The last deferral there.
  const DestinationFacts* latest = nullptr;  // The destination that had it.
  absl::Time last_final = absl::InfinitePast();
  uint64_t destinations = 0;
  uint64_t failed = 0;  // Destinations that were attempted; the others wait for the backoff.
  uint64_t recipients = 0;
  absl::Time oldest = absl::InfiniteFuture();
  bool is_general = false;

  // Of an MX host, a failed lookup concerns the domain and not the host.
  bool unresolved() const {
    return cause->kind == Deferral::Kind::kDns && (is_general || !latest->by_mx);
  }
  bool unreachable() const { return cause->kind == Deferral::Kind::kUnreachable || unresolved(); }
  void Add(const DestinationFacts& one) {
    ++destinations;
    failed += !one.deferral.text.empty();
    recipients += one.waiting;
    oldest = std::min(oldest, one.oldest);
  }
};
// By next hop.
using Outages = std::map<std::string_view, Outage>;
constexpr std::string_view kAllMxHosts = "*";

// Fewer recipients than this do not matter on this relay.
uint64_t FewOf(const std::vector<DestinationFacts>& all) {
  uint64_t handled = 0;
  for (const DestinationFacts& one : all) {
    handled += uint64_t{one.hour.delivered} + one.hour.deferred + one.hour.bounced;
  }
  return std::clamp<uint64_t>(handled / 100, 1, kMany);
}

smtp::ReplyMeaning MeaningAt(const DestinationFacts& one, std::string_view reply) {
  if (reply.empty()) return {};
  return smtp::ClassifyReply(smtp::RecordedReply(reply, one.deferral.remote),
                             one.reply_rules ? *one.reply_rules : smtp::ReplyRules());
}

bool IsGreylisting(const DestinationFacts& one) {
  return one.deferral.kind == Deferral::Kind::kReply &&
         MeaningAt(one, one.deferral.text).cause == smtp::ReplyCause::kGreylisting;
}

// The mail waits after a 5yz, which time alone will not change.
bool NeedsRepair(const DestinationFacts& one) {
  if (smtp::RecordedReply(one.deferral.text).code < 500) return false;
  const smtp::ReplyCause cause = MeaningAt(one, one.deferral.text).cause;
  // Deliveries of other senders' mail do not show that an SPF check was repaired.
  if (cause == smtp::ReplyCause::kSpf) return true;
  return one.deferral.at > one.last_final &&
         (cause == smtp::ReplyCause::kRelaying || cause == smtp::ReplyCause::kClientAddress);
}

// A receiver that only defers mail is not critical, however many domains it serves.
admin::Mood MoodOf(const Outage& outage) {
  if (outage.is_general) return admin::TROUBLE;
  const bool has_stopped = outage.unreachable() || NeedsRepair(*outage.latest);
  return has_stopped && outage.recipients >= kMany ? admin::TROUBLE : admin::ATTENTION;
}

bool AwaitsDelivery(const DestinationFacts& one, absl::Time now) {
  return one.waiting > 0 && !one.all_held && one.paused_until <= now;
}

bool IsPartOf(const Outage& outage, const DestinationFacts& one, absl::Time now) {
  if (outage.cause == nullptr || !AwaitsDelivery(one, now) || one.login_refused) return false;
  if (one.primary_is_down) return false;
  if (outage.is_general) return one.by_mx && one.deferral.kind == outage.cause->kind;
  return outage.unreachable() || one.deferral.text.empty() ||
         one.deferral.text == outage.cause->text ||
         (NeedsRepair(one) && NeedsRepair(*outage.latest));
}

// Null if it is part of none.
const Outage* OutageOf(const Outages& outages, const DestinationFacts& one, absl::Time now) {
  for (const std::string_view key : {kAllMxHosts, std::string_view(one.next_hop)}) {
    const auto found = outages.find(key);
    if (found != outages.end() && IsPartOf(found->second, one, now)) return &found->second;
  }
  return nullptr;
}

absl::Time LastReplyOf(const DestinationFacts& one) {
  const bool is_reply = one.deferral.kind == Deferral::Kind::kReply;
  return is_reply ? std::max(one.last_final, one.deferral.at) : one.last_final;
}

// Every relay has mail for dead domains, whose retries are all that happens in a quiet hour. So a
// domain counts only if it still worked, or got its mail, when the last MX host replied. These
// must outnumber the domains that replied then.
bool StopsAllMxHosts(Deferral::Kind kind, const std::vector<DestinationFacts>& all,
                     absl::Time last_reply, absl::Time complete_since, absl::Time now) {
  const absl::Time from = std::max(last_reply - kComparedPeriod, complete_since);
  std::set<std::string_view> failing;
  size_t working = 0;
  for (const DestinationFacts& one : all) {
    if (!one.by_mx) continue;
    if (one.deferral.kind != kind || one.deferral.at <= last_reply) {
      working += LastReplyOf(one) > from;
    } else if (AwaitsDelivery(one, now) && std::max(one.oldest, one.last_final) > from) {
      const bool by_host = kind == Deferral::Kind::kUnreachable && !one.next_hop.empty();
      failing.insert(by_host ? one.next_hop : one.name);
    }
  }
  return failing.size() >= kGeneralFailuresMin && failing.size() > working;
}

// Empty, or the outage of kAllMxHosts.
Outages FindGeneralOutage(const std::vector<DestinationFacts>& all, absl::Time complete_since,
                          absl::Time now) {
  absl::Time last_reply = absl::InfinitePast();
  for (const DestinationFacts& one : all) {
    if (one.by_mx) last_reply = std::max(last_reply, LastReplyOf(one));
  }
  for (const Deferral::Kind kind : {Deferral::Kind::kDns, Deferral::Kind::kUnreachable}) {
    if (!StopsAllMxHosts(kind, all, last_reply, complete_since, now)) continue;
    Outage outage{.is_general = true};
    for (const DestinationFacts& one : all) {
      if (!one.by_mx || one.deferral.kind != kind || !AwaitsDelivery(one, now)) continue;
      outage.Add(one);
      if (outage.cause != nullptr && one.deferral.at <= outage.cause->at) continue;
      outage.cause = &one.deferral;
      outage.latest = &one;
    }
    return {{kAllMxHosts, outage}};
  }
  return {};
}

Outages FindOutages(const std::vector<DestinationFacts>& all, absl::Time complete_since,
                    absl::Time now) {
  const Outages general = FindGeneralOutage(all, complete_since, now);
  Outages outages = general;
  for (const DestinationFacts& one : all) {
    if (one.next_hop.empty() || OutageOf(general, one, now) != nullptr) continue;
    Outage& outage = outages[one.next_hop];
    outage.last_final = std::max(outage.last_final, one.last_final);
    if (one.deferral.text.empty()) continue;
    if (outage.cause == nullptr || one.deferral.at > outage.cause->at) {
      outage.cause = &one.deferral;
      outage.latest = &one;
    }
  }
  for (const DestinationFacts& one : all) {
    const Outage* const outage = OutageOf(outages, one, now);
    if (outage != nullptr && !outage->is_general) outages[one.next_hop].Add(one);
  }
  std::erase_if(outages, [few = FewOf(all)](const auto& entry) {
    const Outage& outage = entry.second;
    if (outage.is_general) return false;
    if (outage.destinations < 2 || outage.cause->at <= outage.last_final) return true;
    if (outage.unreachable()) return outage.recipients < few;
    return outage.failed < 2 || outage.recipients < kMany || IsGreylisting(*outage.latest);
  });
  return outages;
}

// It accepted mail earlier, and has only throttled for minutes.
bool HasClosed(const DestinationFacts& one, absl::Time now) {
  if (one.last_final == absl::InfinitePast()) return false;
  if (std::max(one.last_final, one.oldest) > now - kThrottledLong) return false;
  return smtp::RecordedReply(one.deferral.text).code == 421 ||
         MeaningAt(one, one.deferral.text).cause == smtp::ReplyCause::kRate;
}

DestinationVerdict Judge(const DestinationFacts& one, uint64_t few, absl::Time now) {
  // Pauses, primaries and refused logins have concerns of their own.
  if (one.paused_until > now || one.primary_is_down) return {Trouble::kNone, admin::ATTENTION};
  const bool waits = AwaitsDelivery(one, now);
  if (waits && one.login_refused) return {Trouble::kNone, admin::TROUBLE};
  const MailCounts& hour = one.hour;
  const absl::Duration age = now - std::min(one.oldest, now);
  // After a restart only the age may be known.
  const bool failed =
      !one.deferral.text.empty() || hour.deferred > 0 || !one.held_up.empty() || age >= kLong;
  const bool many = one.waiting >= kMany;
  if (waits && NeedsRepair(one)) return {Trouble::kStuck, admin::ATTENTION};
  if (waits && many && HasClosed(one, now)) return {Trouble::kStuck, admin::ATTENTION};
  if (waits && failed && hour.delivered == 0 && (many || (age >= kLong && one.waiting >= few)) &&
      (age >= kVeryLong || !IsGreylisting(one))) {
    return {Trouble::kStuck, admin::ATTENTION};
  }
  if (hour.bounced >= kMany && hour.bounced > hour.delivered / 4) {
    return {Trouble::kRefuses, hour.delivered == 0 ? admin::TROUBLE : admin::ATTENTION};
  }
  // More than an hour's mail is queued.
  if (waits && age >= kVeryLong && one.waiting >= kMany && one.waiting > hour.delivered) {
    return {Trouble::kSlow, admin::ATTENTION};
  }
  // A host that gives no reply is not healthy, however little mail waits for it.
  if (waits && one.deferral.kind != Deferral::Kind::kReply && one.deferral.at > one.last_final) {
    return {one.waiting >= kMany ? Trouble::kStuck : Trouble::kNone, admin::ATTENTION};
  }
  return {};
}

struct Judged {
  const DestinationFacts* facts;
  DestinationVerdict verdict;
  const Outage* outage = nullptr;  // With Trouble::kNextHop.

  bool has_concern() const { return verdict.trouble != Trouble::kNone && outage == nullptr; }
  bool operator<(const Judged& other) const {
    const auto weight = [](const Judged& one) {
      const MailCounts& hour = one.facts->hour;
      return std::tuple(one.verdict.mood, one.has_concern(), one.facts->waiting, hour.bounced,
                        hour.deferred, hour.delivered);
    };
    const auto own = weight(*this);
    const auto others = weight(other);
    return own == others ? facts->name < other.facts->name : own > others;
  }
};

// Only the first `sorted` are in order; there may be very many.
std::vector<Judged> JudgeAll(const std::vector<DestinationFacts>& all, const Outages& outages,
                             absl::Time now, size_t sorted) {
  const uint64_t few = FewOf(all);
  std::vector<Judged> judged;
  judged.reserve(all.size());
  for (const DestinationFacts& one : all) {
    if (const Outage* const outage = OutageOf(outages, one, now)) {
      judged.push_back({&one, {Trouble::kNextHop, MoodOf(*outage)}, outage});
    } else {
      judged.push_back({&one, Judge(one, few, now)});
    }
  }
  const auto end = judged.begin() + static_cast<ptrdiff_t>(std::min(sorted, judged.size()));
  std::partial_sort(judged.begin(), end, judged.end());
  return judged;
}

// A deferral explains queued mail, and a bounce explains bounces.
const std::string& CauseOf(const Judged& one) {
  const DestinationFacts& facts = *one.facts;
  if (one.outage != nullptr && !one.outage->is_general) return one.outage->cause->text;
  if (one.verdict.trouble == Trouble::kRefuses) return facts.bounce;
  if (facts.waiting == 0) return facts.bounce.empty() ? facts.deferral.text : facts.bounce;
  // While mail flows, a deferral concerns only a few of the recipients.
  const bool flows = one.verdict.trouble != Trouble::kStuck || facts.deferral.text.empty();
  const bool names_deferral = facts.limit.contains(facts.deferral.text);
  if (!facts.limit.empty() && (flows || names_deferral) && !facts.login_refused) return facts.limit;
  return facts.login_refused || facts.deferral.text.empty() ? facts.held_up : facts.deferral.text;
}

std::string AdviceFor(const smtp::ReplyMeaning& meaning) {
  const smtp::ReplyExplanation* const known = meaning.explanation;
  if (known == nullptr) return "";
  if (meaning.cause == smtp::ReplyCause::kGreylisting) {
    return "Greylisting normally ends within minutes. Contact the destination's postmaster.";
  }
  if (known->meaning.empty()) return Sentence(AdviceText(*known));
  return format("{} {}", Sentence(known->meaning), Sentence(AdviceText(*known)));
}

std::string WhatIsWrong(const Judged& one, absl::Time now) {
  const DestinationFacts& facts = *one.facts;
  std::string text = FormatQueued(facts.waiting);
  if (one.verdict.trouble == Trouble::kRefuses) {
    const std::string bounced = FormatCount(facts.hour.bounced, "recipient");
    text = format("{} of {} bounced in the last hour", bounced.substr(0, bounced.find(' ')),
                  FormatCount(uint64_t{facts.hour.bounced} + facts.hour.delivered, "recipient"));
  } else if (facts.oldest <= now) {
    text += format(", the oldest for {}", FormatAge(now - facts.oldest));
  }
  const std::string& cause = CauseOf(one);
  return cause.empty() ? text : format("{}: {}", text, cause);
}

void AddDestinationConcern(const Judged& one, absl::Time now, admin::OverviewResponse* response) {
  const Problem::Kind kind = one.verdict.trouble == Trouble::kRefuses ? Problem::kDestinationRefuses
                                                                      : Problem::kDestinationDelays;
  admin::Concern& concern = AddConcern(
      {kind, one.facts->name, WhatIsWrong(one, now), {"explain", {one.facts->name}}}, response);
  concern.set_mood(one.verdict.mood);
  const smtp::ReplyMeaning meaning = MeaningAt(*one.facts, CauseOf(one));
  concern.set_advice(AdviceFor(meaning));
  concern.set_rate_limited(meaning.cause == smtp::ReplyCause::kRate);
  const bool waits = one.verdict.trouble != Trouble::kRefuses && one.facts->oldest <= now;
  if (waits) SetTimestamp(one.facts->oldest, concern.mutable_since());
}

void AddOutageConcern(std::string_view next_hop, const Outage& outage, absl::Time now,
                      admin::OverviewResponse* response) {
  const std::string name(next_hop);
  const std::string mail = format("{} in {}: {}", FormatCount(outage.recipients, "recipient"),
                                  FormatCount(outage.destinations, "domain"), outage.cause->text);
  if (outage.is_general || (outage.unresolved() && MoodOf(outage) == admin::TROUBLE)) {
    Problem problem{Problem::kDnsFails, "", "DNS lookups fail: " + mail, {"queue retry"}};
    if (!outage.unresolved())
      problem = {Problem::kMxHostsUnreachable, "", "no MX host is reachable: " + mail,
                 problem.remedy};
    problem.remedy.options = {outage.is_general ? Remedy::Option{"all"}
                                                : Remedy::Option{"next-hop", name}};
    admin::Concern& concern = AddConcern(problem, response);
    if (outage.unresolved()) concern.set_subject("DNS");
    if (outage.oldest <= now) SetTimestamp(outage.oldest, concern.mutable_since());
    return;
  }
  const std::string text =
      format("next hop {}: {}", outage.unreachable() ? "is unreachable" : "defers mail", mail);
  const Remedy remedy{
      outage.unreachable() ? "queue retry" : "queue list", {}, {{"next-hop", name}}};
  admin::Concern& concern = AddConcern({Problem::kNextHopFails, name, text, remedy}, response);
  concern.set_mood(MoodOf(outage));
  const smtp::ReplyMeaning meaning = MeaningAt(*outage.latest, outage.cause->text);
  concern.set_rate_limited(meaning.cause == smtp::ReplyCause::kRate);
  concern.set_advice(outage.unreachable()
                         ? "Check the host and the network path to it. Mail is retried "
                           "automatically; to retry at once:"
                         : AdviceFor(meaning));
  if (outage.oldest <= now) SetTimestamp(outage.oldest, concern.mutable_since());
}

void AddConcerns(const std::vector<Judged>& all, const Outages& outages, absl::Time now,
                 admin::OverviewResponse* response) {
  std::vector<const Outages::value_type*> largest;
  for (const auto& outage : outages) largest.push_back(&outage);
  std::stable_sort(largest.begin(), largest.end(), [](const auto* one, const auto* other) {
    return std::pair(one->second.is_general, one->second.recipients) >
           std::pair(other->second.is_general, other->second.recipients);
  });
  size_t added = 0;
  uint64_t more = 0;
  uint64_t more_waiting = 0;
  for (const auto* const outage : largest) {
    if (added++ < kConcernsMax) {
      AddOutageConcern(outage->first, outage->second, now, response);
    } else {
      more += outage->second.destinations;
      more_waiting += outage->second.recipients;
    }
  }
  for (const Judged& one : all) {
    if (!one.has_concern()) continue;
    if (added++ < kConcernsMax) {
      AddDestinationConcern(one, now, response);
    } else {
      ++more;
      more_waiting += one.facts->waiting;
    }
  }
  if (more == 0) return;
  AddConcern({Problem::kMoreDestinations, "", FormatQueued(more_waiting), {"queue summary"}},
             response)
      .set_subject(FormatCount(more, "more destination"));
}

// Other concerns may shorten the reply, or quote that for another recipient.
bool IsQuoted(std::string_view reply, const admin::OverviewResponse& response) {
  constexpr size_t kComparedBytes = 30;
  size_t begin = reply.find_first_not_of("0123456789. ");
  if (begin != reply.npos && reply[begin] == '<')
    begin = reply.find_first_not_of(">: ", reply.find('>', begin));
  const std::string_view words = begin == reply.npos ? reply : reply.substr(begin, kComparedBytes);
  return std::ranges::any_of(response.concerns(), [words](const admin::Concern& one) {
    return one.kind() != TraitsOf(Problem::kMailRefused).name && one.text().contains(words);
  });
}

void Fill(const Judged& one, absl::Time now, admin::DestinationLook* look) {
  const DestinationFacts& facts = *one.facts;
  look->set_destination(facts.name);
  look->set_mood(one.verdict.mood);
  look->set_waiting(facts.waiting);
  if (facts.waiting > 0 && facts.oldest <= now) {
    SetTimestamp(facts.oldest, look->mutable_oldest());
  }
  look->set_delivered(facts.hour.delivered);
  look->set_deferred(facts.hour.deferred);
  look->set_bounced(facts.hour.bounced);
  look->set_last_answer(CauseOf(one));
  look->set_limit(facts.limit);
  look->set_limit_advice(facts.limit_advice);
  if (const auto* const known = MeaningAt(facts, CauseOf(one)).explanation) {
    look->set_meaning(std::string(known->meaning));
  }
  if (facts.paused_until <= now) return;
  SetTimestamp(facts.paused_until, look->mutable_paused_until());
  look->set_pause_reason(facts.pause_reason);
  look->set_pause_is_tested(facts.pause_is_tested);
}

}  // namespace

void SummarizeRefusals(const std::vector<RefusalCause>& causes, admin::OverviewResponse* response) {
  for (const auto& [oldest, recipients] : causes) {
    if (IsQuoted(oldest.reply, *response)) continue;
    const std::string text =
        format("{} after a 5xx reply (cause: {}), the first for {}: {}", FormatQueued(recipients),
               smtp::ToString(oldest.meaning.cause), oldest.destination, oldest.reply);
    admin::Concern& concern = AddConcern(
        {Problem::kMailRefused, "", text, {"queue why", {oldest.queue_id.ToString()}}}, response);
    concern.set_advice(AdviceFor(oldest.meaning));
    concern.set_rate_limited(oldest.meaning.cause == smtp::ReplyCause::kRate);
    SetTimestamp(oldest.since, concern.mutable_since());
  }
}

std::vector<size_t> WorstDestinations(const std::vector<DestinationFacts>& all, absl::Time now,
                                      size_t max) {
  std::vector<size_t> indexes;
  for (const Judged& one : JudgeAll(all, {}, now, max)) {
    if (indexes.size() == max) break;
    indexes.push_back(static_cast<size_t>(one.facts - all.data()));
  }
  return indexes;
}

void SummarizeDestinations(const std::vector<DestinationFacts>& all, absl::Time now,
                           size_t destinations_max, admin::OverviewResponse* response,
                           absl::Time complete_since) {
  const Outages outages = FindOutages(all, complete_since, now);
  const std::vector<Judged> judged =
      JudgeAll(all, outages, now, std::max(destinations_max, kConcernsMax));
  AddConcerns(judged, outages, now, response);
  response->set_destinations_total(static_cast<uint32_t>(all.size()));
  for (const Judged& one : judged) {
    if (static_cast<size_t>(response->destinations_size()) >= destinations_max) return;
    Fill(one, now, response->add_destinations());
  }
}

}  // namespace holdfast::node
