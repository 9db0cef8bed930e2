#include "node/common/dns_batch_resolver.h"

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/use_future.hpp>
#include <chrono>
#include <functional>
#include <future>
#include <string>
#include <utility>
#include <vector>

#include "node/common/dns_lookup.h"

namespace holdfast::node {
namespace {

using smtp::DnsQuestion;

constexpr std::chrono::milliseconds kPause(50);

}  // namespace

bool DnsBatchResolver::Answer(const std::set<DnsQuestion>& questions, smtp::DnsNotes* notes) {
  for (auto next = questions.begin(); next != questions.end();) {
    std::vector<std::pair<DnsQuestion, std::future<AnyDnsAnswer>>> asked;
    for (; next != questions.end() && asked.size() < kAtOnceMax; ++next) {
      asked.emplace_back(*next, boost::asio::co_spawn(executor_, LookUpQuestion(*resolver_, *next),
                                                      boost::asio::use_future));
    }
    const auto until = std::chrono::steady_clock::now() + absl::ToChronoNanoseconds(kAnswerTime);
    for (auto& [question, found] : asked) {
      bool ready = found.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
      while (!ready && std::chrono::steady_clock::now() < until) {
        if (stopping_) return false;
        ready = found.wait_for(kPause) == std::future_status::ready;
      }
      NoteAnswer(question, ready ? found.get() : AnyDnsAnswer(), notes);
    }
  }
  return !stopping_;
}

}  // namespace holdfast::node
