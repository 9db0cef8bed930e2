#include "smtp/dns/zone_servers.h"

#include <algorithm>
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <chrono>
#include <optional>
#include <utility>

#include "smtp/dns/mx_plan.h"
#include "smtp/dns/steady_now.h"
#include "smtp/dns/unbound_answer.h"

namespace holdfast::smtp {
namespace {

constexpr int kTxtRecordType = 16;
constexpr size_t kCacheBytes = 64 << 10;
constexpr size_t kQuestionsMax = 200;
constexpr size_t kSilentMax = 10'000;

// nullopt if the parent would be a top-level domain.
std::optional<std::string> ParentOf(const std::string& name) {
  const size_t dot = name.find('.');
  if (dot == std::string::npos) return std::nullopt;
  const std::string parent = name.substr(dot + 1);
  return !parent.contains('.') ? std::nullopt : std::optional(parent);
}

}  // namespace

// One query to several servers. The destructor cancels the callbacks.
struct UnboundZoneServers::Questions {
  explicit Questions(const asio::any_io_executor& executor) : wake(executor) {}
  ~Questions() {
    for (const One& one : all) one.server->Forget(one.question);
  }
  Questions(const Questions&) = delete;
  Questions& operator=(const Questions&) = delete;

  struct One {
    IpAddress address;
    std::shared_ptr<UnboundServer> server;
    UnboundServer::QuestionPtr question;
  };
  bool answered() const {
    return std::all_of(all.begin(), all.end(),
                       [](const One& one) { return one.question->answered; });
  }

  asio::steady_timer wake;
  std::vector<One> all;
};

UnboundZoneServers::UnboundZoneServers(asio::any_io_executor executor, Resolver& resolver,
                                       UnboundZoneServersOptions options)
    : executor_(std::move(executor)), resolver_(resolver), options_(std::move(options)) {}

asio::awaitable<std::vector<IpAddress>> UnboundZoneServers::ServersOf(std::string name) {
  std::vector<IpAddress> servers;
  // Skip labels such as `_domainkey`, where zones rarely begin. Never query the name itself: the
  // resolver would cache a negative answer.
  std::optional<std::string> zone = ParentOf(NormalName(name));
  while (zone && zone->starts_with('_')) zone = ParentOf(*zone);
  NameAnswer hosts;
  while (zone) {
    hosts = co_await resolver_.LookupNs(*zone);
    const bool none = hosts.status == DnsStatus::kNoData || hosts.status == DnsStatus::kNxDomain;
    if (!none) break;
    zone = ParentOf(*zone);
  }
  // Resolvers rotate the order.
  std::sort(hosts.records.begin(), hosts.records.end());
  for (const std::string& host : hosts.records) {
    if (servers.size() == options_.servers_max) break;
    AddressAnswer addresses = co_await resolver_.LookupA(host);
    if (addresses.records.empty()) addresses = co_await resolver_.LookupAaaa(host);
    const auto usable =
        std::find_if(addresses.records.begin(), addresses.records.end(),
                     [](const IpAddress& one) { return DeniedReason(one) == nullptr; });
    if (usable != addresses.records.end()) servers.push_back(*usable);
  }
  co_return servers;
}

std::shared_ptr<UnboundServer> UnboundZoneServers::Server(const IpAddress& address) {
  const auto silent = silent_until_.find(address);
  if (silent != silent_until_.end() && SteadyNow() < silent->second) return nullptr;
  std::weak_ptr<UnboundServer>& known = servers_[address];
  std::shared_ptr<UnboundServer> server = known.lock();
  if (server != nullptr) return server;
  UnboundServerOptions options;
  options.timeout = options_.timeout / 2;
  options.cache_bytes_max = kCacheBytes;
  options.questions_max = options.sockets_max = kQuestionsMax;
  const Endpoint endpoint =
      options_.endpoint_of ? options_.endpoint_of(address) : Endpoint{address, kDnsPort};
  auto made = UnboundServer::Create(executor_, {endpoint.address, endpoint.port, ""}, options);
  if (!made.ok()) return nullptr;
  known = *made;
  return *std::move(made);
}

asio::awaitable<std::vector<TextAnswer>> UnboundZoneServers::LookupTxt(std::string name) {
  const std::vector<IpAddress> addresses = co_await ServersOf(name);
  std::vector<TextAnswer> answers;
  Questions questions(executor_);
  for (const IpAddress& address : addresses) {
    std::shared_ptr<UnboundServer> server = Server(address);
    if (server == nullptr) {
      answers.emplace_back();
      continue;
    }
    UnboundServer::QuestionPtr asked =
        server->Ask(name, kTxtRecordType, [&questions] { questions.wake.cancel(); });
    questions.all.push_back({address, std::move(server), std::move(asked)});
  }
  const absl::Duration began = SteadyNow();
  const auto until = std::chrono::steady_clock::now() + absl::ToChronoNanoseconds(options_.timeout);
  while (!questions.answered() && std::chrono::steady_clock::now() < until) {
    questions.wake.expires_at(until);
    auto [cancelled] = co_await questions.wake.async_wait(asio::as_tuple(asio::use_awaitable));
    (void)cancelled;  // The loop condition checks for answers.
  }
  // libunbound times out after half of the time. A server that refuses at once is not silent.
  const bool late = SteadyNow() - began >= options_.timeout / 2;
  for (const Questions::One& one : questions.all) {
    TextAnswer answer;
    if (one.question->answered) answer = AnswerOf<std::string>(*one.question, ReadTxt, {});
    if (answer.status == DnsStatus::kFailed && late) {
      if (silent_until_.size() >= kSilentMax) silent_until_.clear();
      silent_until_[one.address] = SteadyNow() + options_.silent_for;
    }
    answers.push_back(std::move(answer));
  }
  std::erase_if(servers_, [](const auto& one) { return one.second.expired(); });
  co_return answers;
}

}  // namespace holdfast::smtp
