#include "tests/smtp/scripted_checks.h"

#include <boost/asio/post.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <string_view>

#include "smtp/stream/no_throw.h"
#include "smtp/stream/timer.h"

namespace holdfast::smtp {
namespace {

Path AliasTarget(std::string_view mailbox) { return ParseMailbox(mailbox, {}).path.value(); }

bool AnswerRecipient(CheckQuestion& question) {
  const Path& to = question.rcpt.recipient;
  if (to.domain_key != "hosted.test") return true;
  question.relay_denied = false;
  if (to.local_part == "team" || to.local_part == "gr\xC3\xBCppe") {
    question.targets = {AliasTarget("alice@hosted.test"), AliasTarget("bob@other.test")};
  } else if (to.local_part == "doubt") {
    question.reply = Reply(451, {4, 3, 0}, "Cannot look up the recipient now");
  } else if (to.local_part == "closing") {
    question.reply = Reply(421, {4, 7, 0}, "Go away");
  } else if (to.local_part != "alice") {
    question.reply = Reply(550, {5, 1, 1}, "Not in the table");
  }
  return to.local_part != "hang";
}

class ScriptedCheck final : public SessionCheck {
 public:
  ScriptedCheck(ScriptedChecks& script, const asio::any_io_executor& executor)
      : script_(script), never_(executor, Timer::time_point::max()) {}

  bool Wants(const CheckQuestion& question) override { return script_.Wants(question); }
  void OnTransactionEnd() override { script_.OnTransactionEnd(); }
  bool OffersEtrn() override { return script_.OffersEtrn(); }
  void Cancel() override { never_.cancel(); }

  asio::awaitable<void> Check(CheckQuestion& question) override {
    co_await asio::post(never_.get_executor(), asio::use_awaitable);
    if (script_.Answer(question)) co_return;
    auto [cancelled] = co_await never_.async_wait(NoThrow());
    (void)cancelled;
    question.reply.reset();  // An acceptance that comes too late must not count.
  }

 private:
  ScriptedChecks& script_;
  Timer never_;
};

}  // namespace

std::unique_ptr<SessionCheck> ScriptedChecks::Open(const ClientFacts&, bool,
                                                   const asio::any_io_executor& executor) {
  return std::make_unique<ScriptedCheck>(*this, executor);
}

bool ScriptedChecks::Wants(const CheckQuestion& question) {
  return question.stage != CheckStage::kRcpt || question.relay_denied;
}

bool ScriptedChecks::Answer(CheckQuestion& question) const {
  const std::string& sender = question.mail.reverse_path.local_part;
  switch (question.stage) {
    case CheckStage::kConnect:
      question.client.reverse_name = "verified.test";
      if (refuse_connect_) question.reply = Reply(550, {5, 7, 1}, "Not from your network");
      break;
    case CheckStage::kHello:
      if (question.client.ehlo_name == "refused.test") {
        question.reply = Reply(550, {5, 7, 1}, "Not with that name");
      }
      break;
    case CheckStage::kMail:
      if (sender == "refused") question.reply = Reply(550, {5, 7, 1}, "Not from this sender");
      if (sender == "closing") question.reply = Reply(421, {4, 7, 0}, "Go away");
      break;
    case CheckStage::kRcpt:
      return AnswerRecipient(question);
    case CheckStage::kData:
      question.sender_spf = "pass";
      if (sender == "nodata") question.reply = Reply(451, {4, 7, 1}, "No content now");
      break;
    case CheckStage::kEtrn:
      question.reply = question.etrn_domain == "hosted.test"
                           ? Reply(250, {2, 0, 0}, "Queuing started")
                           : Reply(459, {4, 7, 1}, "Not hosted here");
      break;
  }
  return true;
}

}  // namespace holdfast::smtp
