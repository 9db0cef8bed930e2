#include "node/inbound/checks/inbound_checks.h"

#include <gtest/gtest.h>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <exception>
#include <string>
#include <utility>

#include "node/inbound/checks/client_names.h"

namespace holdfast::node {
namespace {

using smtp::CheckQuestion;
using CheckAction = std::function<void(CheckQuestion&)>;

class ActionSource final : public smtp::SessionCheckSource {
 public:
  std::unique_ptr<smtp::SessionCheck> Open(const smtp::ClientFacts&, bool,
                                           const boost::asio::any_io_executor&) override {
    return action ? std::make_unique<ActionCheck>(action) : nullptr;
  }
  bool NeedsClientName() const override { return needs_name; }

  CheckAction action;  // Empty: it opens no check.
  bool needs_name = false;

 private:
  struct ActionCheck final : smtp::SessionCheck {
    explicit ActionCheck(CheckAction given) : action(std::move(given)) {}
    bool Wants(const CheckQuestion&) override { return true; }
    boost::asio::awaitable<void> Check(CheckQuestion& question) override {
      action(question);
      co_return;
    }
    const CheckAction action;
  };
};

class InboundChecksTest : public ::testing::Test {
 protected:
  InboundChecksTest() {
    checks_.Set(InboundChecks::kFilters, &filters_);
    checks_.Set(InboundChecks::kRecipients, &recipients_);
    checks_.Set(InboundChecks::kBlocklists, &blocklists_);
  }
  void Start() {
    checks_.Start(&names_, [] { return true; });
  }
  std::unique_ptr<smtp::SessionCheck> Open() { return checks_.Open({}, false, io_.get_executor()); }
  static bool Waits(smtp::SessionCheck& check, smtp::CheckStage stage) {
    CheckQuestion question;
    question.stage = stage;
    return check.Wants(question);
  }
  CheckQuestion Ask(smtp::SessionCheck& check, smtp::CheckStage stage, bool relay_denied = false) {
    CheckQuestion question;
    question.stage = stage;
    question.relay_denied = relay_denied;
    if (check.Wants(question)) {
      boost::asio::co_spawn(io_, check.Check(question),
                            [](const std::exception_ptr& failure) { EXPECT_FALSE(failure); });
    }
    io_.restart();
    io_.run();
    return question;
  }

  boost::asio::io_context io_;
  ManualClock clock_{absl::UnixEpoch()};
  ClientNames names_{clock_, io_.get_executor(),
                     [] { return absl::UnavailableError("no resolver"); }};
  ActionSource blocklists_, recipients_, filters_;
  InboundChecks checks_;
};

TEST_F(InboundChecksTest, WithoutChecksOnlyDataWaitsForTheNameAndIsNeverRefused) {
  Start();
  const std::unique_ptr<smtp::SessionCheck> chain = Open();
  EXPECT_FALSE(Waits(*chain, smtp::CheckStage::kConnect));
  EXPECT_FALSE(Waits(*chain, smtp::CheckStage::kRcpt));
  EXPECT_TRUE(Waits(*chain, smtp::CheckStage::kData));
  const CheckQuestion answered = Ask(*chain, smtp::CheckStage::kData);
  EXPECT_FALSE(answered.reply);
  EXPECT_EQ(answered.client.reverse_name, "");
}

TEST_F(InboundChecksTest, AFailedLookupIsRememberedBriefly) {
  Start();
  Ask(*Open(), smtp::CheckStage::kData);
  EXPECT_FALSE(Waits(*Open(), smtp::CheckStage::kData));
  clock_.Advance(ClientNames::kFailureRememberedFor);
  EXPECT_TRUE(Waits(*Open(), smtp::CheckStage::kData));
}

TEST_F(InboundChecksTest, AClientThatConnectedDuringStartupHasItsNameLookedUp) {
  const std::unique_ptr<smtp::SessionCheck> early = Open();
  Start();
  Ask(*early, smtp::CheckStage::kMail);
  EXPECT_FALSE(Waits(*Open(), smtp::CheckStage::kData)) << "its result is not remembered";
}

TEST_F(InboundChecksTest, AsksInOrderUntilOneReplies) {
  blocklists_.action = [](CheckQuestion& question) { question.decided_by += "b"; };
  recipients_.action = [](CheckQuestion& question) {
    question.decided_by += "r";
    if (question.stage == smtp::CheckStage::kRcpt) question.reply = smtp::Reply(550, {5, 1, 1}, "");
  };
  filters_.action = [](CheckQuestion& question) { question.decided_by += "f"; };
  Start();
  EXPECT_EQ(Ask(*Open(), smtp::CheckStage::kMail).decided_by, "brf");
  EXPECT_EQ(Ask(*Open(), smtp::CheckStage::kRcpt).decided_by, "br");
}

TEST_F(InboundChecksTest, FiltersSeeAnUnknownDomainOnlyIfTheRecipientCheckClaimedIt) {
  filters_.action = [](CheckQuestion& question) { question.decided_by = "filter"; };
  Start();
  EXPECT_EQ(Ask(*Open(), smtp::CheckStage::kRcpt, /*relay_denied=*/true).decided_by, "");
  recipients_.action = [](CheckQuestion& question) { question.relay_denied = false; };
  EXPECT_EQ(Ask(*Open(), smtp::CheckStage::kRcpt, /*relay_denied=*/true).decided_by, "filter");
}

TEST_F(InboundChecksTest, AClientThatConnectedDuringStartupCannotBypassACheck) {
  const std::unique_ptr<smtp::SessionCheck> early = Open();
  EXPECT_EQ(Ask(*early, smtp::CheckStage::kMail).reply.value().code(), 451);
  Start();
  filters_.action = [](CheckQuestion& question) { question.decided_by = "filter"; };
  const CheckQuestion answered = Ask(*early, smtp::CheckStage::kMail);
  EXPECT_FALSE(answered.reply);
  EXPECT_EQ(answered.decided_by, "filter");
}

TEST_F(InboundChecksTest, ANewCheckJoinsAnOpenSessionAtItsNextMail) {
  recipients_.action = [](CheckQuestion& question) { question.decided_by += "r"; };
  Start();
  const std::unique_ptr<smtp::SessionCheck> chain = Open();
  EXPECT_EQ(Ask(*chain, smtp::CheckStage::kMail).decided_by, "r");
  filters_.action = [](CheckQuestion& question) { question.decided_by += "f"; };
  blocklists_.action = [](CheckQuestion& question) { question.decided_by += "b"; };
  EXPECT_EQ(Ask(*chain, smtp::CheckStage::kRcpt).decided_by, "r");
  EXPECT_EQ(Ask(*chain, smtp::CheckStage::kMail).decided_by, "brf");
  EXPECT_EQ(Ask(*chain, smtp::CheckStage::kMail).decided_by, "brf");
}

TEST_F(InboundChecksTest, WithoutAResolverTheClientNameIsATemporaryFailure) {
  filters_.action = [](CheckQuestion&) {};
  Start();
  EXPECT_EQ(Ask(*Open(), smtp::CheckStage::kMail).name_status,
            smtp::ClientNameStatus::kNotLookedUp);
  filters_.needs_name = true;
  EXPECT_EQ(Ask(*Open(), smtp::CheckStage::kMail).name_status,
            smtp::ClientNameStatus::kTemporaryFailure);
}

}  // namespace
}  // namespace holdfast::node
