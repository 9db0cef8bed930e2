#include "ops/sendmail/hand_over.h"

#include <absl/time/time.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <cerrno>
#include <cstring>
#include <exception>
#include <memory>
#include <optional>
#include <utility>

#include "base/status.h"
#include "base/text.h"
#include "ops/sendmail/envelope_options.h"
#include "smtp/client/client.h"
#include "smtp/dns/next_hop.h"
#include "smtp/protocol/ip_address.h"
#include "smtp/stream/tls_context.h"

namespace holdfast::sendmail {
namespace {

namespace asio = smtp::asio;

constexpr size_t kSendBlockBytes = 64 * 1024;
// A node's limit per transaction. Further recipients follow on the same connection.
constexpr size_t kTransactionRecipientsMax = 100;

class FileBody final : public smtp::BodySource {
 public:
  explicit FileBody(int file) : file_(file) {}

  asio::awaitable<absl::StatusOr<std::shared_ptr<const std::string>>> Next() override {
    std::string block(kSendBlockBytes, '\0');
    const ssize_t got = pread(file_, block.data(), block.size(), at_);
    if (got < 0) co_return absl::DataLossError(std::strerror(errno));
    if (got == 0) co_return std::shared_ptr<const std::string>();
    block.resize(static_cast<size_t>(got));
    at_ += got;
    co_return std::make_shared<const std::string>(std::move(block));
  }

 private:
  const int file_;
  off_t at_ = 0;
};

class OpenFence final : public smtp::Fence {
 public:
  asio::awaitable<absl::Status> BeforeFinalDot() override { co_return absl::OkStatus(); }
};

struct AddressesOf {
  explicit AddressesOf(const NodeAddress& node) {
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    hints.ai_flags = AI_NUMERICSERV;
    error = getaddrinfo(node.host.c_str(), std::to_string(node.port).c_str(), &hints, &first);
  }
  ~AddressesOf() {
    if (first != nullptr) freeaddrinfo(first);
  }
  AddressesOf(const AddressesOf&) = delete;
  AddressesOf& operator=(const AddressesOf&) = delete;

  addrinfo* first = nullptr;
  int error = 0;
};

std::optional<smtp::IpAddress> AddressOf(const addrinfo& found) {
  if (found.ai_family == AF_INET) {
    std::array<uint8_t, 4> octets{};
    const auto* address = reinterpret_cast<const sockaddr_in*>(found.ai_addr);
    std::memcpy(octets.data(), &address->sin_addr, octets.size());
    return smtp::IpAddress::V4(octets);
  }
  if (found.ai_family != AF_INET6) return std::nullopt;
  std::array<uint8_t, 16> octets{};
  const auto* address = reinterpret_cast<const sockaddr_in6*>(found.ai_addr);
  std::memcpy(octets.data(), &address->sin6_addr, octets.size());
  return smtp::IpAddress::V6(octets);
}

std::vector<smtp::NextHop> HopsOf(const SubmitTarget& target, std::string& why) {
  std::vector<smtp::NextHop> hops;
  for (const NodeAddress& node : target.nodes) {
    const AddressesOf found(node);
    if (found.error != 0) why = format("{}: {}", node.host, gai_strerror(found.error));
    for (const addrinfo* each = found.first; each != nullptr; each = each->ai_next) {
      const std::optional<smtp::IpAddress> address = AddressOf(*each);
      if (!address) continue;
      smtp::NextHop hop;
      hop.host = smtp::IpAddress::Parse(node.host) ? address->ToLiteral() : node.host;
      hop.endpoint = {*address, node.port};
      hops.push_back(std::move(hop));
    }
  }
  return hops;
}

std::string OwnName() {
  std::array<char, 256> name{};
  if (gethostname(name.data(), name.size() - 1) != 0 || name[0] == '\0') return "localhost";
  return name.data();
}

absl::StatusOr<smtp::ConnectionOptions> OptionsOf(const SubmitTarget& target,
                                                  const HandOverTimes& times) {
  smtp::ConnectionOptions options;
  options.core.ehlo_name = OwnName();
  options.core.recipients_max = kTransactionRecipientsMax;
  options.core.tls = smtp::TlsPolicy::kNone;
  const absl::Duration answer = absl::Seconds(times.answer_seconds);
  options.timeouts.connect = absl::Seconds(times.connect_seconds);
  options.timeouts.greeting = answer;
  options.timeouts.command = answer;
  options.timeouts.tls_handshake = answer;
  options.timeouts.data = answer;
  options.timeouts.block = answer;
  options.timeouts.final_dot = answer;
  options.timeouts.quit = absl::Seconds(1);
  if (target.is_here) return options;
  const bool login = !target.user.empty();
  HOLDFAST_ASSIGN_OR_RETURN(const std::shared_ptr<const smtp::TlsContext> tls,
                            smtp::TlsContext::LoadClient({.verify = login, .roots_file = {}}));
  options.core.tls = login ? smtp::TlsPolicy::kVerify : smtp::TlsPolicy::kMay;
  (login ? options.tls_verify : options.tls_opportunistic) = tls;
  if (login) {
    options.core.credentials.emplace();
    options.core.credentials->user = target.user;
    options.core.credentials->password = target.password;
  }
  return options;
}

RecipientAnswer AnswerOf(const smtp::RecipientOutcome& outcome) {
  RecipientAnswer answer;
  answer.text = outcome.answer.ToString();
  if (outcome.outcome == smtp::OutcomeClass::kDelivered) answer.taken = Taken::kYes;
  if (outcome.outcome == smtp::OutcomeClass::kPermanent) answer.taken = Taken::kRefused;
  answer.unknown_recipient = outcome.phase == smtp::Phase::kRcpt;
  return answer;
}

// Lives as long as its conversation.
struct Conversation {
  const Offered& offered;
  const std::function<void(const HandedOver&)>& settle;
  smtp::ConnectionOptions options;
  HandedOver result;
};

size_t RecipientsPerTransaction(const Offered& offered) {
  return UsesVerp(offered.options, offered.sender) ? 1 : kTransactionRecipientsMax;
}

// The next transaction, starting with the recipient at `first`.
smtp::Transaction TransactionFrom(const Offered& offered, size_t first) {
  smtp::Transaction transaction;
  transaction.reverse_path = SenderFor(offered.options, offered.sender, offered.recipients[first]);
  transaction.content_bytes = offered.text_bytes;
  transaction.needs_8bit = offered.eight_bit;
  const smtp::MailParameters mail = MailParametersOf(offered.options);
  transaction.ret = mail.ret;
  transaction.envid = mail.envid;
  const size_t end = std::min(offered.recipients.size(), first + RecipientsPerTransaction(offered));
  for (size_t i = first; i < end; ++i) {
    const std::string& recipient = offered.recipients[i];
    const smtp::RcptParameters parameters = RecipientParametersOf(offered.options, recipient);
    transaction.recipients.push_back({recipient, parameters.notify, parameters.orcpt});
  }
  return transaction;
}

asio::awaitable<void> Talk(Conversation& talk, asio::any_io_executor executor,
                           std::vector<smtp::NextHop> hops) {
  smtp::Connection::Opened opened =
      co_await smtp::Connection::Open(executor, std::move(hops), talk.options);
  std::vector<RecipientAnswer>& answers = talk.result.answers;
  if (opened.connection == nullptr) {
    const std::string why = smtp::DecidingFailure(opened.failures).failure.answer.ToString();
    for (RecipientAnswer& answer : answers) answer.text = why;
    talk.settle(talk.result);
    co_return;
  }
  talk.result.reached = true;
  OpenFence fence;
  const size_t step = RecipientsPerTransaction(talk.offered);
  for (size_t first = 0; first < answers.size(); first += step) {
    if (!opened.connection->reusable()) break;
    FileBody body(talk.offered.text);
    smtp::Transaction transaction = TransactionFrom(talk.offered, first);
    const smtp::TransactionResult result =
        co_await opened.connection->Send(std::move(transaction), body, fence);
    for (size_t i = 0; i < result.recipients.size(); ++i) {
      answers[first + i] = AnswerOf(result.recipients[i]);
    }
  }
  talk.settle(talk.result);
  co_await opened.connection->Quit();
}

}  // namespace

HandedOver HandOver(const SubmitTarget& target, const Offered& offered, const HandOverTimes& times,
                    const std::function<void(const HandedOver&)>& settle) {
  HandedOver result;
  result.answers.resize(offered.recipients.size());
  std::string why = target.mistake;
  std::vector<smtp::NextHop> hops = HopsOf(target, why);
  absl::StatusOr<smtp::ConnectionOptions> options = OptionsOf(target, times);
  if (!options.ok()) why = Message(options.status());
  if (hops.empty() || !options.ok()) {
    for (RecipientAnswer& answer : result.answers) answer.text = why;
    settle(result);
    return result;
  }
  Conversation talk{offered, settle, *std::move(options), std::move(result)};
  asio::io_context io(1);
  asio::co_spawn(io, Talk(talk, io.get_executor(), std::move(hops)), [](std::exception_ptr thrown) {
    if (thrown) std::rethrow_exception(thrown);  // Only an out-of-memory error is possible.
  });
  io.run();
  return std::move(talk.result);
}

}  // namespace holdfast::sendmail
