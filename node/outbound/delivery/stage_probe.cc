#include "node/outbound/delivery/stage_probe.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace holdfast::node {
namespace {

constexpr absl::Duration kStageConnectTimeout = absl::Seconds(10);
constexpr absl::Duration kStageQuitTimeout = absl::Seconds(1);
constexpr absl::Duration kStageContentTimeout = absl::Minutes(10);

class ProbeFiller final : public smtp::BodySource, public smtp::Fence {
 public:
  explicit ProbeFiller(uint64_t bytes) : left_(bytes) {}

  boost::asio::awaitable<absl::StatusOr<std::shared_ptr<const std::string>>> Next() override {
    std::shared_ptr<const std::string> piece;
    std::string text;
    while (text.size() < std::min(left_, kPieceBytes)) {
      text += "This is a test of the network path. It ends without a message.\r\n";
    }
    left_ -= std::min<uint64_t>(left_, text.size());
    if (!text.empty()) piece = std::make_shared<const std::string>(std::move(text));
    co_return piece;
  }
  boost::asio::awaitable<absl::Status> BeforeFinalDot() override {
    arrived_ = true;
    co_return absl::CancelledError("a probe sends no final dot");
  }
  bool arrived() const { return arrived_; }

 private:
  static constexpr uint64_t kPieceBytes = 16 << 10;
  uint64_t left_;
  bool arrived_ = false;
};

StageResult StageResultOf(const smtp::Answer& failure) {
  return failure.from_remote || failure.code >= 500 ? StageResult::kInconclusive
                                                    : StageResult::kUnanswered;
}

}  // namespace

boost::asio::awaitable<StageResult> RunStageProbe(boost::asio::any_io_executor executor,
                                                  smtp::ConnectionOptions options,
                                                  StageProbe probe) {
  smtp::ClientTimeouts& timeouts = options.timeouts;
  for (absl::Duration* one : {&timeouts.connect, &timeouts.greeting, &timeouts.command,
                              &timeouts.tls_handshake, &timeouts.data, &timeouts.block}) {
    *one = std::min(*one, probe.timeout);
  }
  timeouts.connect = std::min(timeouts.connect, kStageConnectTimeout);
  timeouts.content = kStageContentTimeout;
  timeouts.quit = kStageQuitTimeout;
  options.dot_waits_for_acknowledgement = true;
  std::vector<smtp::NextHop> hops(1, probe.hop);
  smtp::Connection::Opened opened =
      co_await smtp::Connection::Open(executor, std::move(hops), std::move(options));
  if (opened.connection == nullptr) co_return StageResultOf(opened.failures.back().failure.answer);
  StageResult result = StageResult::kPassed;
  if (probe.phase >= smtp::Phase::kData) {
    ProbeFiller filler(probe.transaction.content_bytes);
    const smtp::TransactionResult sent =
        co_await opened.connection->Send(probe.transaction, filler, filler);
    const auto last = std::ranges::max_element(sent.recipients, {}, &smtp::RecipientOutcome::phase);
    if (!filler.arrived()) result = StageResultOf(last->answer);
  } else if (probe.phase >= smtp::Phase::kMail) {
    const smtp::TransactionResult asked = co_await opened.connection->Verify(probe.transaction);
    const smtp::RecipientOutcome& one = asked.recipients.back();
    const bool passed = one.answer.code < 400 || one.about == smtp::About::kRecipient;
    if (!passed) result = StageResultOf(one.answer);
  }
  co_await opened.connection->Quit();
  co_return result;
}

}  // namespace holdfast::node
