#include "node/replication/control/pauses.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/crc32c.h"
#include "base/redaction.h"
#include "base/text.h"
#include "node/config/settings.h"
#include "node/replication/control/sender_forms.h"
#include "proto/record.pb.h"

namespace holdfast::node {
namespace {

constexpr std::string_view kDestination = "destination";
constexpr std::string_view kNextHop = "next-hop";
constexpr std::string_view kSender = "sender";
constexpr std::string_view kUser = "user";
constexpr size_t kEarlierMax = 100;
constexpr absl::Duration kForgetAfter = absl::Hours(60 * 24);

// nullopt for a kind of pause that only a later build knows.
std::optional<PausedMail> ReadName(std::string_view name) {
  PausedMail mail;
  const size_t slash = name.find('/');
  if (slash == std::string_view::npos) return std::nullopt;
  const std::string_view kind = name.substr(0, slash);
  mail.place = name.substr(slash + 1);
  if (kind == kDestination) return mail;
  if (kind == kNextHop) {
    mail.kind = PausedKind::kNextHop;
    return mail;
  }
  // No destination has a slash in its name.
  const size_t who = mail.place.find('/');
  if ((kind != kSender && kind != kUser) || who == std::string::npos) return std::nullopt;
  (kind == kSender ? mail.sender : mail.user) = mail.place.substr(who + 1);
  mail.place.resize(who);
  if (mail.is_everybodys()) return std::nullopt;
  return mail;
}

// Also reads the prefixes "stream/NAME/", "source/ADDRESS/", "avoid/DOMAIN/", "fallback/USER/" and
// "fault//".
std::optional<PausedMail> ReadPrefixedName(std::string_view name) {
  const std::string_view prefix = name.substr(0, name.find('/'));
  if (prefix != "stream" && prefix != "source" && prefix != "fault" && prefix != "avoid" &&
      prefix != "fallback") {
    return ReadName(name);
  }
  const size_t begin = prefix.size() + 1;
  const size_t end = name.find('/', begin);
  if (end == std::string_view::npos) return std::nullopt;
  std::optional<PausedMail> mail = ReadName(name.substr(end + 1));
  if (!mail) return std::nullopt;
  const std::string_view value = name.substr(begin, end - begin);
  if (prefix == "stream") mail->stream = value;
  if (prefix == "source") mail->source = value;
  if (prefix == "avoid") mail->avoided_for = value;
  if (prefix == "fallback") mail->diverted_for = value;
  mail->is_fault = prefix == "fault";
  return mail;
}

PauseTest ReadPauseTest(const record::PauseTest& stored) {
  return {.cause = smtp::ParseReplyCause(stored.cause()).value_or(smtp::ReplyCause::kUnknown),
          .interval = absl::Microseconds(stored.interval_us()),
          .next_trial = absl::FromUnixMicros(stored.next_trial_us()),
          .last_trial = WithoutLoginUser(stored.last_trial()),
          .credited_until = absl::FromUnixMicros(stored.credited_until_us()),
          .passed = stored.passed(),
          .passed_sender = stored.passed_sender(),
          .restorations = stored.restorations(),
          .destination = stored.destination(),
          .sender = stored.sender(),
          .route = stored.route(),
          .receiver = stored.receiver(),
          .failing_node = stored.failing_node(),
          .trial_bytes_min = stored.trial_bytes_min(),
          .refused = {stored.refused().begin(), stored.refused().end()},
          .next_repeat = absl::FromUnixMicros(stored.next_repeat_us()),
          .quick_trials = stored.quick_trials()};
}

void WritePauseTest(const PauseTest& test, record::PauseTest* stored) {
  stored->set_cause(std::string(smtp::ToString(test.cause)));
  stored->set_interval_us(absl::ToInt64Microseconds(test.interval));
  stored->set_next_trial_us(absl::ToUnixMicros(test.next_trial));
  stored->set_last_trial(test.last_trial);
  stored->set_credited_until_us(absl::ToUnixMicros(test.credited_until));
  stored->set_passed(test.passed);
  stored->set_passed_sender(test.passed_sender);
  stored->set_restorations(test.restorations);
  stored->set_destination(test.destination);
  stored->set_sender(test.sender);
  stored->set_route(test.route);
  stored->set_receiver(test.receiver);
  stored->set_failing_node(test.failing_node);
  stored->set_trial_bytes_min(test.trial_bytes_min);
  stored->mutable_refused()->Assign(test.refused.begin(), test.refused.end());
  stored->set_next_repeat_us(absl::ToUnixMicros(test.next_repeat));
  stored->set_quick_trials(test.quick_trials);
}

absl::Time CreditedUntil(const Pause& pause) {
  return pause.test ? std::min(pause.until, pause.test->credited_until) : pause.until;
}

Pause PauseAfter(const Pause* former, absl::Time now, absl::Duration duration,
                 const std::string& reason) {
  Pause pause;
  pause.from = now;
  pause.until = now + duration;
  pause.reason = reason;
  if (former == nullptr) return pause;
  pause.earlier = former->earlier;
  absl::Duration credit;
  for (const queue::PausedSpan& span : pause.earlier) {
    if (PauseCounts(span.until, now)) credit += span.until - span.from;
  }
  // The pause of a hosted domain may have outlasted the expiry of its mail.
  const bool keeps_credit = former->test && former->test->passed && former->test->route.empty() &&
                            former->mail.is_everybodys() && credit < kForgetAfter / 2 &&
                            pause.earlier.size() < kEarlierMax;
  if (former->actor != kPausedByNode || keeps_credit) {
    pause.earlier.push_back({former->from, std::min(CreditedUntil(*former), now)});
  }
  if (pause.earlier.size() > kEarlierMax) pause.earlier.erase(pause.earlier.begin());
  std::erase_if(pause.earlier, [now](const queue::PausedSpan& span) {
    return span.until <= span.from || !PauseCounts(span.until, now);
  });
  return pause;
}

bool CoversStream(const PausedMail& mail, const queue::Subqueue& subqueue) {
  if (mail.stream == kBulkStreams) return subqueue.bulk;
  if (mail.stream == kNoStream) return subqueue.stream.empty();
  return mail.stream.empty() || mail.stream == subqueue.stream;
}

std::optional<Pause> Read(const RecordRow& row) {
  Pause pause;
  std::optional<PausedMail> mail = ReadPrefixedName(row.name);
  if (!mail) return std::nullopt;
  pause.mail = *std::move(mail);
  record::Value value;
  record::Pause stored;
  if (!value.ParseFromString(row.value) || !stored.ParseFromString(value.open())) {
    return std::nullopt;
  }
  pause.from = absl::FromUnixMicros(stored.from_us());
  pause.until = absl::FromUnixMicros(stored.until_us());
  pause.reason = WithoutLoginUser(stored.reason());
  pause.actor = row.actor;
  pause.version = row.version;
  if (stored.has_test()) pause.test = ReadPauseTest(stored.test());
  for (const record::PausedSpan& span : stored.earlier()) {
    pause.earlier.push_back(
        {absl::FromUnixMicros(span.from_us()), absl::FromUnixMicros(span.until_us())});
  }
  return pause;
}

}  // namespace

PausedMail FallbackScope(const RouteSettings& route, std::string_view destination) {
  PausedMail scope{PausedKind::kDestination, std::string(destination)};
  if (route.kind != NextHopKind::kMx)
    scope = {PausedKind::kNextHop, HostPortName(route.host, route.port)};
  // A user name may be an API key, and have any characters.
  scope.diverted_for = route.login ? format("{:08x}", Crc32c(route.login->account())) : "-";
  return scope;
}

std::string PausedMail::Text() const {
  if (avoided_for == "*") return format("host {}", place);
  if (!avoided_for.empty()) return format("host {} of {}", place, avoided_for);
  if (!source.empty()) return format("address {} at {}", source, PausedMail{kind, place}.Text());
  std::string at = place == "*" ? "" : " at " + place;
  if (stream == kBulkStreams) {
    at += " (bulk mail)";
  } else if (!stream.empty() && stream != kNoStream) {
    at += format(" (stream {})", stream);
  }
  if (!sender.empty()) return format("sender {}{}", sender, at);
  if (!user.empty()) return format("user {}{}", user, at);
  return kind == PausedKind::kNextHop ? "next hop " + place : place;
}

Remedy PausedMail::Resume() const {
  Remedy remedy{"destination resume"};
  if (kind == PausedKind::kNextHop) {
    remedy.options.push_back({"next-hop", place});
  } else if (place != "*") {
    remedy.operands = {place};
  } else if (is_everybodys()) {
    remedy.options.push_back({"all"});
  }
  if (!source.empty()) remedy.options.push_back({"source", source});
  if (!sender.empty()) remedy.options.push_back({"sender", sender});
  if (!user.empty()) remedy.options.push_back({"user", user});
  return remedy;
}

std::string PausedMail::RecordName() const {
  if (!diverted_for.empty())
    return format("fallback/{}/{}", diverted_for, PausedMail{kind, place}.RecordName());
  if (!avoided_for.empty()) return format("avoid/{}/{}/{}", avoided_for, kNextHop, place);
  if (!stream.empty() || !stops_mail()) {
    const std::string_view prefix = is_fault ? "fault" : source.empty() ? "stream" : "source";
    return format("{}/{}{}/{}", prefix, stream, source,
                  PausedMail{kind, place, sender, user}.RecordName());
  }
  if (!sender.empty()) return format("{}/{}/{}", kSender, place, sender);
  if (!user.empty()) return format("{}/{}/{}", kUser, place, user);
  return format("{}/{}", kind == PausedKind::kNextHop ? kNextHop : kDestination, place);
}

bool Pause::Covers(PausedKind of, std::string_view name, uint16_t port) const {
  const std::string& place = mail.place;
  if (mail.kind != of) return false;
  if (place == name || place == DomainOfDestination(name))
    return port == 25 || actor != kPausedByNode;
  return place == "*" || (place.starts_with('.') && name.ends_with(place));
}

std::string Pause::Because() const {
  return format("{} ({})", reason, actor == kPausedByNode ? "automatic" : actor);
}

std::shared_ptr<const Pauses> ReadPauses(const RecordSnapshot& records) {
  std::vector<Pause> pauses;
  for (const RecordRow& row : records.All(kPauseKind)) {
    if (std::optional<Pause> pause = Read(row)) pauses.push_back(*std::move(pause));
  }
  return pauses.empty() ? nullptr : std::make_shared<const Pauses>(std::move(pauses));
}

Pauses::Pauses(std::vector<Pause> pauses) : pauses_(std::move(pauses)) {
  std::stable_partition(pauses_.begin(), pauses_.end(),
                        [](const Pause& pause) { return pause.mail.stops_mail(); });
  for (const Pause& pause : pauses_) {
    by_name_.emplace(pause.mail.RecordName(), &pause);
    if (pause.test && pause.mail.avoided_for.empty() && pause.mail.diverted_for.empty()) {
      by_place_.emplace(pause.mail.place, &pause);
      tested_until_ = std::max(tested_until_, pause.until);
    }
    if (!pause.mail.source.empty()) sources_until_ = std::max(sources_until_, pause.until);
    if (!pause.mail.stops_mail()) continue;
    ++stopping_;
    if (pause.mail.is_everybodys()) {
      everybodys_.push_back(&pause);
      continue;
    }
    const bool is_user = pause.mail.sender.empty();
    by_mailer_.emplace(
        format("{} {}", is_user ? kUser : kSender, is_user ? pause.mail.user : pause.mail.sender),
        &pause);
    mailers_until_ = std::max(mailers_until_, pause.until);
  }
}

const Pause* Pauses::Find(const PausedMail& mail) const {
  const auto found = by_name_.find(mail.RecordName());
  return found == by_name_.end() ? nullptr : found->second;
}

std::vector<const Pause*> Pauses::OfMailer(const queue::Originator& mailer,
                                           std::string_view destination,
                                           const PolicySnapshot* policy) const {
  std::vector<const Pause*> found;
  if (by_mailer_.empty()) return found;
  std::vector<std::string> names = FormsWithExtension(policy, mailer.sender, !mailer.user.empty());
  for (std::string& one : names) one.insert(0, format("{} ", kSender));
  if (!mailer.user.empty()) names.push_back(format("{} {}", kUser, mailer.user));
  for (const std::string& name : names) {
    const auto [first, last] = by_mailer_.equal_range(name);
    for (auto one = first; one != last; ++one) {
      if (!CoversStream(one->second->mail, mailer.subqueue)) continue;
      if (one->second->Covers(PausedKind::kDestination, destination)) found.push_back(one->second);
    }
  }
  return found;
}

bool PauseCounts(absl::Time until, absl::Time now) { return until > now - kForgetAfter; }

std::string EncodePause(const Pause& pause) {
  record::Pause stored;
  stored.set_from_us(absl::ToUnixMicros(pause.from));
  stored.set_until_us(absl::ToUnixMicros(pause.until));
  stored.set_reason(pause.reason);
  for (const queue::PausedSpan& earlier : pause.earlier) {
    record::PausedSpan& span = *stored.add_earlier();
    span.set_from_us(absl::ToUnixMicros(earlier.from));
    span.set_until_us(absl::ToUnixMicros(earlier.until));
  }
  if (pause.test) WritePauseTest(*pause.test, stored.mutable_test());
  return stored.SerializeAsString();
}

std::string NewPause(const Pause* former, absl::Time now, absl::Duration duration,
                     const std::string& reason) {
  return EncodePause(PauseAfter(former, now, duration, reason));
}

std::string NewTestedPause(const Pause* former, absl::Time now, absl::Duration duration,
                           const std::string& reason, PauseTest test) {
  Pause pause = PauseAfter(former, now, duration, reason);
  test.next_trial = now + test.interval;
  if (test.quick_trials > 0) {
    test.next_repeat = test.next_trial;
    test.next_trial = now + std::min(test.interval, kQuickTrialWait);
  }
  test.credited_until = pause.until;
  pause.test = std::move(test);
  return EncodePause(pause);
}

absl::Time Pause::Opens() const {
  if (test && test->passed) return absl::InfinitePast();
  return is_tested() ? std::min(until, test->next_trial) : until;
}

void Pauses::At(PausedKind kind, std::string_view place, std::vector<const Pause*>* found) const {
  const auto [first, last] = by_place_.equal_range(place);
  for (auto one = first; one != last; ++one) {
    if (one->second->mail.kind == kind) found->push_back(one->second);
  }
}

void Pause::AddSpans(bool by_node, std::vector<queue::PausedSpan>* spans) const {
  spans->insert(spans->end(), earlier.begin(), earlier.end());
  if (by_node || actor != kPausedByNode) spans->push_back({from, CreditedUntil(*this), Opens()});
}

void Pauses::AddSpans(PausedKind kind, std::string_view name, bool by_node,
                      std::vector<queue::PausedSpan>* spans, uint16_t port) const {
  for (const Pause* pause : everybodys_) {
    if (pause->Covers(kind, name, port)) pause->AddSpans(by_node, spans);
  }
}

const Pause* Pauses::HoldingAt(PausedKind kind, std::string_view name, absl::Time now,
                               uint16_t port) const {
  const Pause* longest = nullptr;
  for (const Pause* pause : everybodys_) {
    if (!pause->Holds(now) || !pause->Covers(kind, name, port)) continue;
    if (longest == nullptr || pause->Opens() > longest->Opens()) longest = pause;
  }
  return longest;
}

}  // namespace holdfast::node
