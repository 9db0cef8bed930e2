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

admin::MailEvent MissingInsteadOf(const admin::MailEvent& event) {
  admin::MailEvent missing;
  missing.set_id(format("{}-missing", event.id()));
  missing.set_type("missing");
  *missing.mutable_time() = event.time();
  missing.set_queue_id(event.queue_id());
  missing.set_cursor(event.cursor());
  missing.set_text(format("the receiver refused event {} as too large", event.id()));
  return missing;
}

}  // namespace

WebhookWindow::WebhookWindow(WebhookFormat kind, uint64_t epoch, size_t connections_max,
                             Random random)
    : kind_(kind),
      epoch_(epoch),
      connections_max_(connections_max == 0 ? kWebhookConnectionsDefault : connections_max),
      random_(random) {}

void WebhookWindow::Add(std::vector<admin::MailEvent> events, std::string cursor) {
  std::move(events.begin(), events.end(), std::back_inserter(events_));
  end_cursor_ = std::move(cursor);
}

void WebhookWindow::MakeBatch() {
  if (!requests_.empty() || events_.empty()) return;
  Request& request = requests_[next_number_++];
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
  request.before = made_;
  made_ = {batch.back().cursor(), made_.events + batch.size()};
}

void WebhookWindow::MakeSingleRequests() {
  for (; !events_.empty(); events_.pop_front()) {
    if (!requests_.empty() && next_number_ - requests_.begin()->first >= kWebhookRequestsAhead) {
      return;
    }
    const admin::MailEvent& event = events_.front();
    int count = 0;
    for (WebhookMessage& message : WebhookMessages(kind_, epoch_, {&event, 1})) {
      Request& request = requests_[next_number_++];
      request.message = std::move(message);
      request.before = made_;
      request.recipient_key = request.queue_id = event.queue_id();
      if (count < event.recipients_size()) request.recipient_key += event.recipients(count);
      request.is_acceptance = event.type() == "accepted";
      ++count;
    }
    made_ = {event.cursor(), made_.events + (count > 0 ? 1 : 0)};
  }
}

std::vector<WebhookWindow::Post> WebhookWindow::Start(absl::Duration now) {
  std::vector<Post> posts;
  if (now < not_before_) return posts;
  kind_ == WebhookFormat::kStandard ? MakeBatch() : MakeSingleRequests();
  std::unordered_set<std::string_view> busy_recipients, unaccepted;
  // A request that waits for its retry keeps its connection, so a receiver that is down gets few.
  size_t waiting = 0;
  for (auto& [number, request] : requests_) {
    if (in_flight_ + waiting >= connections_) break;
    const bool is_first = busy_recipients.insert(request.recipient_key).second &&
                          (request.is_acceptance || !unaccepted.contains(request.queue_id));
    if (request.is_acceptance) unaccepted.insert(request.queue_id);
    if (request.in_flight || !is_first) continue;
    if (now < request.time) {
      ++waiting;
      continue;
    }
    request.in_flight = true;
    request.time = now;
    ++in_flight_;
    posts.push_back({number, request.message});
  }
  return posts;
}

void WebhookWindow::Dissolve(Requests::iterator request) {
  std::vector<admin::MailEvent>& batch = request->second.batch;
  std::move(batch.rbegin(), batch.rend(), std::front_inserter(events_));
  made_ = std::move(request->second.before);
  requests_.erase(request);
}

void WebhookWindow::Acknowledge(Requests::iterator request, absl::Duration now) {
  const bool slow = now - request->second.time > kSlowAnswer;
  connections_ =
      std::clamp<size_t>(slow ? connections_ - 1 : connections_ + 1, 1, connections_max_);
  if (!slow && request->second.batch.size() == batch_max_ &&
      ++full_batches_ >= kBatchesBeforeGrowth) {
    batch_max_ = std::min(2 * batch_max_, kWebhookBatchMax);
    full_batches_ = 0;
  }
  requests_.erase(request);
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
  if (request.batch.size() > 1 && (answer.status == kContentTooLarge || answer.timed_out)) {
    batch_max_ = request.batch.size() / 2;
    full_batches_ = 0;
    Dissolve(found);
    return {answer.timed_out ? Verdict::kFailed : Verdict::kSplit};
  }
  if (RefusesWebhookMessage(kind_, answer.status) ||
      (answer.status == kContentTooLarge &&
       request.message.content.size() > kAcceptableBodyBytes)) {
    if (request.batch.empty()) {
      Acknowledge(found, now);
    } else {
      request.batch.front() = MissingInsteadOf(request.batch.front());
      Dissolve(found);
    }
    return {Verdict::kSkipped};
  }
  connections_ = std::max<size_t>(1, connections_ / 2);
  request.backoff = std::clamp(2 * request.backoff, kWebhookBackoffMin, kWebhookBackoffMax);
  request.time = now + request.backoff * (1 - kRetryJitter * random_.Unit());
  return {Verdict::kFailed, std::max(request.time, not_before_) - now};
}

WebhookWindow::Progress WebhookWindow::progress() const {
  if (!requests_.empty()) return requests_.begin()->second.before;
  return {events_.empty() ? end_cursor_ : made_.cursor, made_.events};
}

}  // namespace holdfast::node
