#include "node/http/webhooks/webhook_window.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <set>

#include "base/text.h"

namespace holdfast::node {
namespace {

using Verdict = WebhookWindow::Verdict;

// Each message has two recipients and four events. An event's cursor is the number of the next.
WebhookWindow WindowWith(WebhookFormat kind, int count, size_t text_bytes = 0) {
  std::vector<admin::MailEvent> events(count);
  for (int i = 0; i < count; ++i) {
    events[i].set_id(format("1-{}-0", i));
    events[i].set_cursor(format("{}", i + 1));
    events[i].set_queue_id(format("Q{}", i / 4));
    events[i].set_type(i % 4 == 0 ? "accepted" : i % 4 == 1 ? "deferred" : "delivered");
    events[i].add_recipients(i % 4 == 3 ? "b@p.example" : "a@p.example");
    events[i].set_text(std::string(text_bytes, 'x'));
  }
  WebhookWindow window(kind, 1, 0, Random(1));
  window.Add(std::move(events), format("{}", count));
  return window;
}

// Answers all requests that can start, and returns their number.
size_t AnswerAll(WebhookWindow& window, const WebhookWindow::Answer& answer, absl::Duration now,
                 absl::Duration takes = absl::ZeroDuration()) {
  const std::vector<WebhookWindow::Post> posts = window.Start(now);
  for (const auto& post : posts) window.Finish(post.number, answer, now + takes);
  return posts.size();
}

TEST(WebhookWindowTest, RandomAnswersKeepEachMessageInOrderAndLeaveNoGap) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    WebhookWindow window = WindowWith(WebhookFormat::kMailgun, 200);
    std::vector<uint64_t> open;
    std::set<uint64_t> done;
    uint64_t first_undone = 0;
    for (absl::Duration now; !window.empty(); now += absl::Milliseconds(100)) {
      ASSERT_LT(now, absl::Hours(1));
      for (const auto& [number, message] : window.Start(now)) {
        ASSERT_FALSE(done.contains(number));
        ASSERT_TRUE(number % 4 == 0 || done.contains(number - number % 4));
        ASSERT_TRUE(number % 4 != 2 || done.contains(number - 1));
        open.push_back(number);
      }
      if (open.empty()) continue;
      std::swap(open[random.Below(open.size())], open.back());
      const int status = random.OneIn(10) ? 500 : 200;
      window.Finish(open.back(), {status}, now);
      if (status == 200) done.insert(open.back());
      open.pop_back();
      while (done.contains(first_undone)) ++first_undone;
      ASSERT_EQ(window.progress().events, first_undone);
      ASSERT_EQ(window.progress().cursor, first_undone == 0 ? "" : format("{}", first_undone));
    }
    EXPECT_EQ(done.size(), 200u);
  }
}

TEST(WebhookWindowTest, ConcurrencyFollowsTheReceiver) {
  WebhookWindow window = WindowWith(WebhookFormat::kMailgun, 1000);
  for (const size_t count : {1, 2, 4, 8, 16, 32, 50})
    EXPECT_EQ(AnswerAll(window, {200}, {}), count);
  EXPECT_EQ(AnswerAll(window, {200}, {}, absl::Seconds(10)), 50u);
  for (const size_t count : {1, 2, 4}) EXPECT_EQ(AnswerAll(window, {200}, absl::Minutes(1)), count);
  EXPECT_EQ(AnswerAll(window, {503}, absl::Minutes(1)), 8u);
  EXPECT_EQ(AnswerAll(window, {503}, absl::Minutes(1)), 0u);
  EXPECT_EQ(AnswerAll(window, {503}, absl::Minutes(2)), 1u);
}

TEST(WebhookWindowTest, AnUnansweredRequestBoundsTheRepeats) {
  WebhookWindow window = WindowWith(WebhookFormat::kMailgun, 1500);
  AnswerAll(window, {200}, {});
  window.Finish(window.Start({}).at(1).number, {200}, {});
  size_t sent = 0;
  while (const size_t count = AnswerAll(window, {200}, {})) sent += count;
  EXPECT_NEAR(sent, kWebhookRequestsAhead, 3);
  EXPECT_EQ(window.progress().cursor, "1");
}

TEST(WebhookWindowTest, RetriesKeepTheirIdHaveJitterAndHonourRetryAfter) {
  WebhookWindow window = WindowWith(WebhookFormat::kStandard, 1);
  const WebhookWindow::Post first = window.Start({}).at(0);
  EXPECT_EQ(window.Finish(first.number, {429, false, absl::Minutes(2)}, {}).retry_in,
            absl::Minutes(2));
  EXPECT_TRUE(window.Start(absl::Seconds(119)).empty());
  std::set<absl::Duration> delays;
  absl::Duration now = absl::Minutes(2);
  for (int i = 0; i < 20; ++i) {
    EXPECT_EQ(window.Start(now).at(0).message.id, first.message.id);
    now += *delays.insert(window.Finish(first.number, {500}, now).retry_in).first;
  }
  EXPECT_EQ(delays.size(), 20u);
  EXPECT_LE(*delays.rbegin(), kWebhookBackoffMax);
}

TEST(WebhookWindowTest, BatchesShrinkUntilTheReceiverTakesThem) {
  for (const WebhookWindow::Answer refusal : {WebhookWindow::Answer{413}, {0, true}}) {
    WebhookWindow window = WindowWith(WebhookFormat::kStandard, 200, 1000);
    std::string received;
    int refusals = 0;
    while (!window.empty()) {
      const WebhookWindow::Post post = window.Start({}).at(0);
      ASSERT_LE(post.message.content.size(), kWebhookBatchBytes);
      const bool fits = post.message.content.size() <= 10'000;
      window.Finish(post.number, fits ? WebhookWindow::Answer{200} : refusal, {});
      if (fits) received += post.message.content;
      ASSERT_LE(refusals += fits ? 0 : 1, 3);
    }
    EXPECT_EQ(window.progress().events, 200u);
    for (size_t i = 0, at = 0; i < 200; ++i) {
      ASSERT_NE(at = received.find(format("\"1-{}-0\"", i), at), std::string::npos) << i;
    }
  }
}

TEST(WebhookWindowTest, OnlyALargeEventIsReplacedByMissing) {
  WebhookWindow small = WindowWith(WebhookFormat::kStandard, 1);
  EXPECT_EQ(small.Finish(small.Start({}).at(0).number, {413}, {}).kind, Verdict::kFailed);
  WebhookWindow large = WindowWith(WebhookFormat::kStandard, 1, 200'000);
  EXPECT_EQ(large.Finish(large.Start({}).at(0).number, {413}, {}).kind, Verdict::kSetAside);
  EXPECT_EQ(large.progress().events, 0u);
  EXPECT_NE(large.Start({}).at(0).message.content.find("1-0-0-missing"), std::string::npos);
}

// Plays the receiver, whose `status` is asked for each request.
struct Exchange {
  using Status = std::function<int(const std::string& content, absl::Duration now)>;

  Exchange(WebhookFormat kind, size_t events, const Status& status, absl::Duration time_max) {
    WebhookWindow window = WindowWith(kind, events);
    // Time passes in growing steps while the window waits, or hours of backoff would take minutes.
    for (absl::Duration step; !window.empty() && now < time_max; now += step) {
      step = std::clamp(step * 1.25, absl::Milliseconds(50), absl::Seconds(10));
      for (const auto& [number, message] : window.Start(now)) {
        step = absl::Milliseconds(50);
        const int code = status(message.content, now);
        const Verdict verdict = window.Finish(number, {code, code == 0}, now);
        if (code == 200) received += message.content;
        if (verdict.kind == Verdict::kSetAside) set_aside.insert(verdict.event->id());
        ++requests;
      }
    }
    passed = window.progress().events;
  }
  static bool Has(const std::string& content, size_t event) {
    return content.find(format("\"1-{}-0\"", event)) != std::string::npos;
  }

  absl::Duration now;
  std::string received;
  std::set<std::string> set_aside;
  size_t requests = 0;
  uint64_t passed = 0;
};

constexpr WebhookFormat kFormatsWithIds[] = {WebhookFormat::kStandard, WebhookFormat::kMailgun};

TEST(WebhookWindowTest, OneEventIsSetAsideAndAllOthersArrive) {
  for (const WebhookFormat kind : kFormatsWithIds) {
    for (const int refusal : {500, 422, 404, 503, 0}) {
      for (const size_t bad : {0, 1, 20, 59, 60}) {
        SCOPED_TRACE(format("{} {} {}", static_cast<int>(kind), refusal, bad));
        // An event that fails last has no later one to be compared with.
        if (kind == WebhookFormat::kMailgun && bad >= 59) continue;
        const auto status = [&](const std::string& content, absl::Duration) {
          return Exchange::Has(content, bad) ? refusal : 200;
        };
        const Exchange run(kind, 61, status,
                           refusal == 503 ? absl::Minutes(10) : absl::Seconds(45));
        EXPECT_EQ(run.set_aside, std::set{format("1-{}-0", bad)});
        EXPECT_EQ(run.passed, 61u);
        for (size_t i = 0; i < 61; ++i) EXPECT_EQ(Exchange::Has(run.received, i), i != bad) << i;
      }
    }
  }
}

TEST(WebhookWindowTest, ALongRunOfFailingEventsIsPassed) {
  for (const WebhookFormat kind : kFormatsWithIds) {
    const auto status = [](const std::string& content, absl::Duration) {
      for (size_t bad = 8; bad < 160; ++bad) {
        if (Exchange::Has(content, bad)) return 500;
      }
      return 200;
    };
    const Exchange run(kind, 900, status, absl::Hours(1));
    for (size_t i = 160; i < 900; ++i) ASSERT_TRUE(Exchange::Has(run.received, i)) << i;
    EXPECT_FALSE(run.set_aside.empty());
  }
}

TEST(WebhookWindowTest, EventsBetweenFailingOnesArrive) {
  for (const std::string_view pattern :
       {"BBBBBBBBBBBB..........B", "BBBBBBBBBBBB..........BBBB.....B.",
        "B.B.B.B.B.B.B.B.B.B.B.B"}) {
    const auto status = [&](const std::string& content, absl::Duration) {
      for (size_t i = 0; i < pattern.size(); ++i) {
        if (pattern[i] == 'B' && Exchange::Has(content, i)) return 500;
      }
      return 200;
    };
    const Exchange run(WebhookFormat::kStandard, static_cast<int>(pattern.size()), status,
                       absl::Minutes(5));
    for (size_t i = 0; i < pattern.size(); ++i) {
      EXPECT_EQ(Exchange::Has(run.received, i), pattern[i] == '.') << pattern << ' ' << i;
    }
  }
}

TEST(WebhookWindowTest, AnOutageSetsNothingAsideAndCostsFewRequests) {
  for (const WebhookFormat kind : kFormatsWithIds) {
    for (const absl::Duration begin : {absl::ZeroDuration(), absl::Milliseconds(120)}) {
      size_t refused = 0;
      const auto status = [&](const std::string&, absl::Duration now) {
        const bool is_down = now >= begin && now < absl::Hours(2);
        refused += is_down ? 1 : 0;
        return is_down ? 500 : 200;
      };
      const Exchange run(kind, 2000, status, absl::Minutes(130));
      EXPECT_TRUE(run.set_aside.empty());
      EXPECT_EQ(run.passed, 2000u);
      EXPECT_LT(refused, 300u);
    }
  }
}

TEST(WebhookWindowTest, AReceiverThatFailsAtRandomGetsEverything) {
  for (const WebhookFormat kind : kFormatsWithIds) {
    Random random(7);
    const auto status = [&](const std::string&, absl::Duration) {
      return random.OneIn(10) ? 500 : 200;
    };
    const Exchange run(kind, 3000, status, absl::Minutes(30));
    EXPECT_TRUE(run.set_aside.empty());
    EXPECT_EQ(run.passed, 3000u);
  }
}

}  // namespace
}  // namespace holdfast::node
