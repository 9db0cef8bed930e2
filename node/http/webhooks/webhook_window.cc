#include "node/http/webhooks/webhook_window.h"

#include <algorithm>
#include <iterator>
#include <span>
#include <string_view>
#include <unordered_set>
#include <utility>

#include "base/check.h"
#include "base/text.h"

namespace holdfast::node {
namespace {

constexpr int kContentTooLarge = 413;
// Standard Webhooks expects receivers to take this much. Below it, 413 is not the event's fault.
constexpr size_t kAcceptableBodyBytes = 20'000;
constexpr size_t kBatchesBeforeGrowth = 100;
// A slower answer suggests that requests wait at the receiver, where more of them would time out.
constexpr absl::Duration kSlowAnswer = absl::Seconds(4);
constexpr absl::Duration kRetryAfterMax = absl::Hours(1);
constexpr double kRetryJitter = 0.2;

// A request holds up the later ones until it has failed so often.
constexpr int kFailuresBeforePassing = 2;
// To be set aside, an event fails so often, in about 15 seconds; the last three times after it was
// overtaken. A busy receiver may have refused it by chance, so that takes longer.
constexpr int kFailuresMax = 5;
constexpr int kFailuresSinceOvertakenMax = 3;
constexpr int kBusyAnswersSinceOvertakenMax = 7;
constexpr int kTooManyRequests = 429;
constexpr int kServiceUnavailable = 503;
// From so many rounds of failed first attempts on, the receiver counts as down.
constexpr int kRoundsOfOutage = 3;

admin::MailEvent SummaryOf(const admin::MailEvent& event) {
  admin::MailEvent summary;
  summary.set_id(event.id());
  summary.set_type(event.type());
  *summary.mutable_time() = event.time();
  summary.set_queue_id(event.queue_id());
  return summary;
}

admin::MailEvent MissingInsteadOf(const admin::MailEvent& event, std::string_view why) {
  admin::MailEvent missing = SummaryOf(event);
  missing.set_id(format("{}-missing", event.id()));
  missing.set_type("missing");
  missing.set_cursor(event.cursor());
  missing.set_text(format("the receiver refused event {} {}", event.id(), why));
  return missing;
}

}  // namespace

WebhookWindow::WebhookWindow(WebhookFormat kind, uint64_t epoch, size_t connections_max,
                             Random random)
    : kind_(kind),
      epoch_(epoch),
      connections_max_(kind == WebhookFormat::kStandard ? 1
                       : connections_max == 0           ? kWebhookConnectionsDefault
                                                        : connections_max),
      random_(random) {}

void WebhookWindow::Add(std::vector<admin::MailEvent> events, std::string cursor) {
  std::move(events.begin(), events.end(), std::back_inserter(events_));
  end_cursor_ = std::move(cursor);
}

bool WebhookWindow::IsFarAhead() const {
  return !requests_.empty() && next_number_ - requests_.begin()->first >= kWebhookRequestsAhead;
}

void WebhookWindow::MakeBatch() {
  // A batch is made when it can be sent, so that it takes what has arrived until then.
  const auto is_passed = [](const auto& one) {
    return one.second.failures >= kFailuresBeforePassing;
  };
  if (events_.empty() || IsFarAhead()) return;
  if (failed_rounds_ < kRoundsOfOutage && !std::ranges::all_of(requests_, is_passed)) return;
  Request& request = requests_[next_number_];
  std::vector<admin::MailEvent>& batch = request.batch;
  for (; batch.size() < batch_max_ && !events_.empty(); events_.pop_front()) {
    batch.push_back(std::move(events_.front()));
  }
  while (true) {
    request.message = std::move(WebhookMessages(kind_, epoch_, batch).front());
    const size_t bytes = request.message.content.size();
    if (bytes <= kWebhookBatchBytes || batch.size() == 1) break;
    const size_t fitting = std::max<size_t>(1, batch.size() * kWebhookBatchBytes / bytes);
    for (; batch.size() > fitting; batch.pop_back()) events_.push_front(std::move(batch.back()));
  }
  next_number_ += batch.size();
  request.before = made_;
  made_ = {batch.back().cursor(), made_.events + batch.size()};
}

void WebhookWindow::MakeSingleRequests() {
  for (; !events_.empty() && !IsFarAhead(); events_.pop_front()) {
    const admin::MailEvent& event = events_.front();
    int count = 0;
    for (WebhookMessage& message : WebhookMessages(kind_, epoch_, {&event, 1})) {
      Request& request = requests_[next_number_++];
      request.message = std::move(message);
      request.before = made_;
      request.batch = {SummaryOf(event)};
      request.recipient_key = request.queue_id = event.queue_id();
      if (count < event.recipients_size()) request.recipient_key += event.recipients(count);
      request.is_acceptance = event.type() == "accepted";
      ++count;
    }
    made_ = {event.cursor(), made_.events + (count > 0 ? 1 : 0)};
  }
}

void WebhookWindow::Split(Requests::iterator request, size_t size) {
  Request& first = request->second;
  first.failures = first.failures_since_overtaken = 0;
  first.backoff = first.time = absl::ZeroDuration();
  Request& second = requests_[request->first + size] = first;
  second.batch.erase(second.batch.begin(), second.batch.begin() + static_cast<ptrdiff_t>(size));
  first.batch.resize(size);
  second.before = {first.batch.back().cursor(), first.before.events + size};
  for (Request* const part : {&first, &second}) {
    part->message = std::move(WebhookMessages(kind_, epoch_, part->batch).front());
  }
}

std::vector<WebhookWindow::Requests::iterator> WebhookWindow::Candidates(absl::Duration now) {
  std::vector<Requests::iterator> retries, unsent;
  std::unordered_set<std::string_view> busy_recipients, unaccepted;
  size_t free = connections_ - std::min(connections_, in_flight_);
  for (auto one = requests_.begin(); one != requests_.end() && free > 0; ++one) {
    const Request& request = one->second;
    const bool is_first = kind_ == WebhookFormat::kStandard ||
                          (busy_recipients.insert(request.recipient_key).second &&
                           (request.is_acceptance || !unaccepted.contains(request.queue_id)));
    if (request.is_acceptance) unaccepted.insert(request.queue_id);
    if (request.in_flight || !is_first) continue;
    if (request.failures == 0) {
      if (now >= next_attempt_) unsent.push_back(one);
      if (failed_rounds_ == 0 && retries.size() + unsent.size() >= free) break;
    } else if (now >= std::max(request.time, next_retry_)) {
      retries.push_back(one);
    } else if (request.failures < kFailuresBeforePassing && !request.is_overtaken &&
               now < request.time) {
      --free;  // It keeps its connection, so that a short failure leaves the order as it is.
    }
  }
  // Events that fail may come in a row, so the tries alternate between the far end and chance.
  if (failed_rounds_ > 0 && failed_rounds_ % 2 == 0) {
    std::ranges::reverse(unsent);
  } else if (failed_rounds_ >= kRoundsOfOutage && !unsent.empty()) {
    std::swap(unsent.front(), unsent[random_.Below(unsent.size())]);
  }
  std::ranges::stable_sort(retries, {}, [](const auto& one) { return one->second.time; });
  retries.insert(retries.end(), unsent.begin(), unsent.end());
  retries.resize(std::min(retries.size(), free));
  return retries;
}

std::vector<WebhookWindow::Post> WebhookWindow::Start(absl::Duration now) {
  std::vector<Post> posts;
  if (now < not_before_) return posts;
  if (kind_ != WebhookFormat::kStandard) {
    MakeSingleRequests();
  } else if (now >= next_attempt_) {
    MakeBatch();
  }
  for (Requests::iterator one : Candidates(now)) {
    // A batch fails for any one of its events, so only a single one shows that the receiver works.
    if (const size_t size = one->second.batch.size();
        size > 1 && one->second.failures == 0 && failed_rounds_ >= kRoundsOfOutage) {
      if (const size_t at = failed_rounds_ % 2 == 0 ? size - 1 : random_.Below(size); at > 0) {
        Split(one, at);
        ++one;
      }
      if (one->second.batch.size() > 1) Split(one, 1);
    }
    if (one->second.batch.size() > batch_max_) Split(one, batch_max_);
    one->second.in_flight = true;
    one->second.time = now;
    ++in_flight_;
    posts.push_back({one->first, one->second.message});
  }
  return posts;
}

void WebhookWindow::Acknowledge(Requests::iterator request, absl::Duration now) {
  const absl::Duration sent = request->second.time;
  const bool slow = now - sent > kSlowAnswer;
  connections_ =
      std::clamp<size_t>(slow ? connections_ - 1 : connections_ + 1, 1, connections_max_);
  if (!slow && request->second.batch.size() == batch_max_ &&
      ++full_batches_ >= kBatchesBeforeGrowth) {
    batch_max_ = std::min(2 * batch_max_, kWebhookBatchMax);
    full_batches_ = 0;
  }
  requests_.erase(request);
  failed_rounds_ = 0;
  next_attempt_ = next_retry_ = absl::ZeroDuration();
  if (!std::exchange(awaits_overtaking_, false)) return;
  for (auto& [number, other] : requests_) {
    if (!other.failing_since || other.is_overtaken) continue;
    other.is_overtaken = sent >= *other.failing_since;
    awaits_overtaking_ |= !other.is_overtaken;
    // The receiver works, so a long wait has lost its reason.
    if (!other.is_overtaken || other.in_flight || other.backoff <= 4 * kWebhookBackoffMin) continue;
    other.backoff = kWebhookBackoffMin;
    other.time = now;
  }
}

WebhookWindow::Verdict WebhookWindow::SetAside(Requests::iterator request, std::string_view why,
                                               absl::Duration now) {
  Request& failed = request->second;
  Verdict verdict{failed.is_substitute ? Verdict::kSkipped : Verdict::kSetAside,
                  {},
                  SummaryOf(failed.batch.front())};
  next_retry_ = absl::ZeroDuration();
  if (kind_ != WebhookFormat::kStandard || failed.is_substitute) {
    requests_.erase(request);
    return verdict;
  }
  failed.batch.front() = MissingInsteadOf(failed.batch.front(), why);
  failed.message = std::move(WebhookMessages(kind_, epoch_, failed.batch).front());
  failed.is_substitute = true;
  failed.failures = kFailuresBeforePassing;
  failed.failures_since_overtaken = 0;
  failed.backoff = absl::ZeroDuration();
  failed.time = now;
  return verdict;
}

bool WebhookWindow::NoteFailure(Request& request, int status, absl::Duration now) {
  const auto with_jitter = [this](absl::Duration time) {
    return time * (1 - kRetryJitter * random_.Unit());
  };
  if (request.failures++ == 0 && (failed_rounds_ == 0 || request.time >= round_ended_)) {
    const int doublings = std::min(failed_rounds_++, 20);
    round_ended_ = now;
    // One failure says little about the receiver.
    if (doublings > 0) {
      next_attempt_ = now + with_jitter(std::min(kWebhookBackoffMin * (1 << (doublings - 1)),
                                                 kWebhookBackoffMax));
    }
  }
  if (failed_rounds_ >= kRoundsOfOutage) {
    for (auto& [number, other] : requests_) other.is_overtaken = false;
  }
  if (!request.failing_since) request.failing_since = now;
  awaits_overtaking_ = true;
  request.failures_since_overtaken =
      request.is_overtaken ? request.failures_since_overtaken + 1 : 0;
  request.backoff = std::clamp(2 * request.backoff, kWebhookBackoffMin, kWebhookBackoffMax);
  request.time = now + with_jitter(request.backoff);
  // A receiver that is down gets one retry at a time, however many requests have failed.
  if (!request.is_overtaken) next_retry_ = request.time;
  const bool is_busy = status == kTooManyRequests || status == kServiceUnavailable;
  return request.failures >= kFailuresMax &&
         request.failures_since_overtaken >=
             (is_busy ? kBusyAnswersSinceOvertakenMax : kFailuresSinceOvertakenMax);
}

WebhookWindow::Verdict WebhookWindow::Finish(uint64_t number, const Answer& answer,
                                             absl::Duration now) {
  const auto found = requests_.find(number);
  HOLDFAST_CHECK(found != requests_.end() && found->second.in_flight);
  Request& request = found->second;
  request.in_flight = false;
  --in_flight_;
  if (answer.status / 100 == 2) {
    Acknowledge(found, now);
    return {Verdict::kAcknowledged};
  }
  not_before_ = std::max(not_before_, now + std::min(answer.retry_after, kRetryAfterMax));
  const size_t size = request.batch.size();
  if (size > 1 && (answer.status == kContentTooLarge || answer.timed_out)) {
    batch_max_ = size / 2;
    full_batches_ = 0;
    if (answer.timed_out && !request.failing_since) request.failing_since = now;
    awaits_overtaking_ = true;
    Split(found, batch_max_);
    return {answer.timed_out ? Verdict::kFailed : Verdict::kSplit};
  }
  if (RefusesWebhookMessage(kind_, answer.status)) {
    Verdict verdict{Verdict::kSkipped, {}, request.batch.front()};
    Acknowledge(found, now);
    return verdict;
  }
  if (answer.status == kContentTooLarge && request.message.content.size() > kAcceptableBodyBytes) {
    return SetAside(found, "as too large", now);
  }
  connections_ = std::max<size_t>(1, connections_ / 2);
  const bool has_failed_before = request.failing_since.has_value();
  if (NoteFailure(request, answer.status, now) && size == 1) {
    return SetAside(found, "repeatedly, while it accepted others", now);
  }
  Verdict verdict{Verdict::kFailed, std::max(request.time, not_before_) - now};
  if (size == 1) {
    verdict.event = SummaryOf(request.batch.front());
  } else if (has_failed_before) {
    Split(found, size / 2);
    verdict.retry_in = std::max({now, next_attempt_, not_before_}) - now;
  }
  return verdict;
}

WebhookWindow::Progress WebhookWindow::progress() const {
  if (!requests_.empty()) return requests_.begin()->second.before;
  return {events_.empty() ? end_cursor_ : made_.cursor, made_.events};
}

}  // namespace holdfast::node
