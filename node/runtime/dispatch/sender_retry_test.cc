#include "node/runtime/dispatch/sender_retry.h"

#include <gtest/gtest.h>

#include "node/config/config_reader.h"
#include "node/outbound/outcomes/outcome_rules.h"

namespace holdfast::node {
namespace {

constexpr char kDsnPostmaster[] = R"(postmaster_address: "ops@relay.test" )";
constexpr char kDsnProvider[] = R"(routes { destination: "*" next_hop: "[provider.test]:587" } )";

class SenderRetryTest : public testing::Test {
 protected:
  SenderRetryTest() { envelope_.set_is_notice(true); }

  // Returns the attempt's sender, and whether the DSN is due again at once.
  std::string Attempt(int code, smtp::ReplyCause cause = smtp::ReplyCause::kUnknown,
                      smtp::Phase phase = smtp::Phase::kFinalDot) {
    AttemptTask task;
    task.queue_id = id_.ToString();
    task.destination = "sender.test";
    auto policy = ReadPolicy(policy_);
    EXPECT_TRUE(policy.ok()) << policy.ProblemText("policy");
    task.policy = std::make_shared<PolicySnapshot>(1, std::move(policy.settings));
    task.is_forwarded = !envelope_.srs_sender().empty();
    task.transaction.reverse_path = task.mailer.sender = envelope_.srs_sender();
    const bool is_extra = retry_.Prepare(task);
    EXPECT_TRUE(task.is_forwarded || is_extra == !task.transaction.reverse_path.empty());
    AttemptVerdict verdict;
    verdict.recipients = {{code < 500 ? OutcomeRule::kTemporary : OutcomeRule::kPermanent}};
    smtp::RecipientOutcome& one = verdict.report.outcomes.emplace_back();
    one.outcome = code < 500 ? smtp::OutcomeClass::kTemporary : smtp::OutcomeClass::kPermanent;
    one.phase = phase;
    one.answer.code = code;
    one.answer.from_remote = true;
    one.answer.meaning.cause = cause;
    retry_.OnVerdict(task, envelope_, &verdict);
    const bool is_due =
        verdict.report.wait > absl::ZeroDuration() && one.outcome == smtp::OutcomeClass::kTemporary;
    return "<" + task.transaction.reverse_path + (is_due ? "> again" : ">");
  }

  const queue::QueueId id_ = queue::QueueId::FromParts(1, 2, 3);
  std::string policy_ = std::string(kDsnPostmaster) + kDsnProvider;
  command::Envelope envelope_;
  SenderRetry retry_;
};

TEST_F(SenderRetryTest, ARefusedDsnIsSentFromThePostmasterUntilThatIsRefusedToo) {
  EXPECT_EQ(Attempt(451), "<>");
  EXPECT_EQ(Attempt(554), "<> again");
  EXPECT_EQ(Attempt(451), "<ops@relay.test>");
  EXPECT_EQ(Attempt(554), "<ops@relay.test>");
  EXPECT_EQ(Attempt(554), "<>");
  EXPECT_EQ(Attempt(554), "<>");
  retry_.OnMessageEnded(id_);
  EXPECT_EQ(Attempt(554), "<> again");
}

TEST_F(SenderRetryTest, OnlyARefusalThatMayConcernTheNullSenderOfOurDsnCounts) {
  EXPECT_EQ(Attempt(550, smtp::ReplyCause::kNoSuchRecipient), "<>");
  EXPECT_EQ(Attempt(550, smtp::ReplyCause::kClientAddress), "<>");
  envelope_.set_is_notice(false);
  EXPECT_EQ(Attempt(554), "<>");
  envelope_.set_is_notice(true);
  policy_ = kDsnPostmaster;
  EXPECT_EQ(Attempt(550, smtp::ReplyCause::kPolicy, smtp::Phase::kRcpt), "<>");
  EXPECT_EQ(Attempt(550, smtp::ReplyCause::kPolicy, smtp::Phase::kMail), "<> again");
}

TEST_F(SenderRetryTest, AnUnusualSrsSenderIsReplacedForAllFurtherAttempts) {
  using enum smtp::ReplyCause;
  envelope_.set_is_notice(false);
  envelope_.set_sender("joe@far.test");
  envelope_.set_srs_sender("SRS0=short@fwd.test");
  EXPECT_EQ(Attempt(550, kSender, smtp::Phase::kMail), "<SRS0=short@fwd.test>");
  for (const std::string& local_part : {std::string(65, 'x'), std::string("SRS0=a/b")}) {
    const std::string sender = "<" + local_part + "@fwd.test>";
    envelope_.set_srs_sender(local_part + "@fwd.test");
    EXPECT_EQ(Attempt(550, kContent), sender);
    EXPECT_EQ(Attempt(501, kUnknown, smtp::Phase::kRcpt), sender + " again");
    for (const int code : {451, 550, 550})
      EXPECT_EQ(Attempt(code, kSender, smtp::Phase::kMail), "<postmaster@fwd.test>");
    retry_.OnMessageEnded(id_);
  }
}

TEST_F(SenderRetryTest, ThePolicyChoosesTheSender) {
  const std::string usual = std::exchange(policy_, kDsnProvider);
  EXPECT_EQ(Attempt(554), "<>");
  policy_ = usual + R"(notices { report_sender: "<>" })";
  EXPECT_EQ(Attempt(554), "<>");
  policy_ = usual + R"(routes { destination: "*" sender: "<>" next_hop: "[other.test]:25" })";
  EXPECT_EQ(Attempt(554), "<>");
  policy_ = usual + R"(notices { report_sender: "relay@relay.test" })";
  EXPECT_EQ(Attempt(554), "<> again");
  EXPECT_EQ(Attempt(554), "<relay@relay.test>");
}

}  // namespace
}  // namespace holdfast::node
