#include "node/outbound/delivery/receiver_observer.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>

#include "node/config/config_reader.h"
#include "smtp/client/refusal.h"

namespace holdfast::node {
namespace {

// One attempt for one recipient, at a receiver with two MX hosts that has not accepted mail lately.
class ReceiverObserverTest : public testing::Test {
 protected:
  static AttemptTask FirstAttempt() {
    AttemptTask task;
    task.destination = "one.test";
    task.policy = std::make_shared<PolicySnapshot>(1, std::move(ReadPolicy("").settings));
    task.receiver = std::make_shared<ReceiverUse>();
    task.receiver->lease.emplace();
    return task;
  }

  smtp::RecipientOutcome Refuse(const smtp::Endpoint& host, smtp::Phase phase, int code,
                                smtp::EnhancedCode enhanced, const std::string& text) {
    smtp::Answer answer;
    answer.code = code;
    answer.enhanced = enhanced;
    answer.lines = {text};
    answer.from_remote = true;
    answer.meaning = smtp::ClassifyAnswer(phase, answer);
    const smtp::Refusal refusal = smtp::JudgeRefusal(phase, answer, {});
    smtp::TransactionResult result;
    result.remote.endpoint = host;
    result.recipients = {{refusal.outcome, phase, answer, refusal.about, refusal.elsewhere}};
    observer_.OnTransaction(1, &result);
    return result.recipients[0];
  }
  smtp::RecipientOutcome ShutDown(const smtp::Endpoint& host) {
    return Refuse(host, smtp::Phase::kMail, 421, {4, 3, 2}, "Service shutting down");
  }
  smtp::RecipientOutcome DeferRecipient(const smtp::Endpoint& host) {
    return Refuse(host, smtp::Phase::kRcpt, 452, {4, 2, 2}, "Mailbox full");
  }

  const smtp::Endpoint first_ = *smtp::Endpoint::Parse("192.0.2.1:25");
  const smtp::Endpoint second_ = *smtp::Endpoint::Parse("192.0.2.2:25");
  const AttemptTask task_ = FirstAttempt();
  ReceiverObserver observer_{task_, RouteSettings{}};
};

TEST_F(ReceiverObserverTest, AHostThatIsDownIsBypassedIfALaterOneAnswers) {
  ShutDown(first_);
  const smtp::RecipientOutcome outcome = DeferRecipient(second_);
  EXPECT_EQ(observer_.bypassed(), first_);
  EXPECT_FALSE(observer_.Feedback({outcome}).deferral.has_value());
}

TEST_F(ReceiverObserverTest, AHostThatIsDownIsBypassedIfAnEarlierOneHasAnswered) {
  const smtp::RecipientOutcome outcome = DeferRecipient(first_);
  ShutDown(second_);
  EXPECT_EQ(observer_.bypassed(), second_);
  EXPECT_FALSE(observer_.Feedback({outcome}).deferral.has_value());
}

TEST_F(ReceiverObserverTest, AVague421DoesNotCountIfAnotherHostHasAnsweredForTheMail) {
  task_.receiver->lease->has_worked = true;
  const smtp::RecipientOutcome outcome =
      Refuse(first_, smtp::Phase::kRcpt, 451, {4, 3, 0}, "Temporary lookup failure");
  ShutDown(second_);
  EXPECT_FALSE(observer_.Feedback({outcome}).deferral.has_value());
}

TEST_F(ReceiverObserverTest, A421OfEveryHostCountsAgainstTheReceiver) {
  ShutDown(first_);
  const smtp::RecipientOutcome outcome = ShutDown(second_);
  EXPECT_EQ(observer_.bypassed(), std::nullopt);
  EXPECT_TRUE(observer_.Feedback({outcome}).deferral.has_value());
}

}  // namespace
}  // namespace holdfast::node
