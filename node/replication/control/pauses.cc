#include "node/replication/control/pauses.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/text.h"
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

std::optional<Pause> Read(const RecordRow& row) {
  Pause pause;
  std::optional<PausedMail> mail = ReadName(row.name);
  if (!mail) return std::nullopt;
  pause.mail = *std::move(mail);
  record::Value value;
  record::Pause stored;
  if (!value.ParseFromString(row.value) || !stored.ParseFromString(value.open())) {
    return std::nullopt;
  }
  pause.from = absl::FromUnixMicros(stored.from_us());
  pause.until = absl::FromUnixMicros(stored.until_us());
  pause.reason = stored.reason();
  pause.actor = row.actor;
  pause.version = row.version;
  for (const record::PausedSpan& span : stored.earlier()) {
    pause.earlier.push_back(
        {absl::FromUnixMicros(span.from_us()), absl::FromUnixMicros(span.until_us())});
  }
  return pause;
}

}  // namespace

std::string PausedMail::Text() const {
  const std::string at = place == "*" ? "" : " at " + place;
  if (!sender.empty()) return format("sender {}{}", sender, at);
  if (!user.empty()) return format("user {}{}", user, at);
  return kind == PausedKind::kNextHop ? "next hop " + place : place;
}

std::string PausedMail::RecordName() const {
  if (!sender.empty()) return format("{}/{}/{}", kSender, place, sender);
  if (!user.empty()) return format("{}/{}/{}", kUser, place, user);
  return format("{}/{}", kind == PausedKind::kNextHop ? kNextHop : kDestination, place);
}

bool Pause::Covers(PausedKind of, std::string_view name) const {
  const std::string& place = mail.place;
  if (mail.kind != of) return false;
  return place == "*" || place == name || (place.starts_with('.') && name.ends_with(place));
}

std::string Pause::Because() const { return format("{} ({})", reason, actor); }

std::shared_ptr<const Pauses> ReadPauses(const RecordSnapshot& records) {
  std::vector<Pause> pauses;
  for (const RecordRow& row : records.All(kPauseKind)) {
    if (std::optional<Pause> pause = Read(row)) pauses.push_back(*std::move(pause));
  }
  return pauses.empty() ? nullptr : std::make_shared<const Pauses>(std::move(pauses));
}

Pauses::Pauses(std::vector<Pause> pauses) : pauses_(std::move(pauses)) {
  for (const Pause& pause : pauses_) {
    by_name_.emplace(pause.mail.RecordName(), &pause);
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
                                           std::string_view destination) const {
  std::vector<const Pause*> found;
  if (by_mailer_.empty()) return found;
  std::vector<std::string> names = SenderForms(mailer.sender);
  for (std::string& one : names) one.insert(0, format("{} ", kSender));
  if (!mailer.user.empty()) names.push_back(format("{} {}", kUser, mailer.user));
  for (const std::string& name : names) {
    const auto [first, last] = by_mailer_.equal_range(name);
    for (auto one = first; one != last; ++one) {
      if (one->second->Covers(PausedKind::kDestination, destination)) found.push_back(one->second);
    }
  }
  return found;
}

bool PauseCounts(absl::Time until, absl::Time now) { return until > now - kForgetAfter; }

std::string NewPause(const Pause* former, absl::Time now, absl::Duration duration,
                     const std::string& reason) {
  record::Pause pause;
  pause.set_from_us(absl::ToUnixMicros(now));
  pause.set_until_us(absl::ToUnixMicros(now + duration));
  pause.set_reason(reason);
  std::vector<queue::PausedSpan> earlier;
  if (former != nullptr) {
    earlier = former->earlier;
    if (former->actor != kPausedByNode) {
      earlier.push_back({former->from, std::min(former->until, now)});
    }
  }
  const size_t dropped = earlier.size() - std::min(earlier.size(), kEarlierMax);
  for (size_t i = dropped; i < earlier.size(); ++i) {
    if (earlier[i].until <= earlier[i].from || !PauseCounts(earlier[i].until, now)) continue;
    record::PausedSpan& span = *pause.add_earlier();
    span.set_from_us(absl::ToUnixMicros(earlier[i].from));
    span.set_until_us(absl::ToUnixMicros(earlier[i].until));
  }
  return pause.SerializeAsString();
}

void Pause::AddSpans(bool by_node, std::vector<queue::PausedSpan>* spans) const {
  spans->insert(spans->end(), earlier.begin(), earlier.end());
  if (by_node || actor != kPausedByNode) spans->push_back({from, until});
}

void Pauses::AddSpans(PausedKind kind, std::string_view name, bool by_node,
                      std::vector<queue::PausedSpan>* spans) const {
  for (const Pause* pause : everybodys_) {
    if (pause->Covers(kind, name)) pause->AddSpans(by_node, spans);
  }
}

const Pause* Pauses::HoldingAt(PausedKind kind, std::string_view name, absl::Time now) const {
  const Pause* longest = nullptr;
  for (const Pause* pause : everybodys_) {
    if (!pause->Holds(now) || !pause->Covers(kind, name)) continue;
    if (longest == nullptr || pause->until > longest->until) longest = pause;
  }
  return longest;
}

}  // namespace holdfast::node
