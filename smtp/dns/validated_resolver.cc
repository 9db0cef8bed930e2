#include "smtp/dns/validated_resolver.h"

#include <boost/asio/as_tuple.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <chrono>
#include <fstream>
#include <iterator>
#include <utility>

#include "base/status.h"
#include "smtp/dns/steady_now.h"
#include "smtp/stream/timer.h"

namespace holdfast::smtp {
namespace {

constexpr absl::Duration kTestTimeout = absl::Seconds(5);
// After this time, lookups proceed without validation.
constexpr absl::Duration kTestWaitMax = absl::Seconds(3);
constexpr std::chrono::milliseconds kLookInterval(10);
// A delegation below the root must validate too. Any widely present zone will do.
constexpr const char* kSomeZone = "com";

std::string TextOf(const std::string& file) {
  std::ifstream in(file);
  return {std::istreambuf_iterator<char>(in), std::istreambuf_iterator<char>()};
}

struct Judges {
  std::unique_ptr<Resolver> validating;
  std::unique_ptr<Resolver> plain;
};

absl::StatusOr<Judges> MakeJudges(const asio::any_io_executor& executor,
                                  UnboundResolverOptions options) {
  Judges judges;
  HOLDFAST_ASSIGN_OR_RETURN(judges.validating, UnboundResolver::Create(executor, options));
  options.trust_anchor_file.clear();
  HOLDFAST_ASSIGN_OR_RETURN(judges.plain, UnboundResolver::Create(executor, options));
  return judges;
}

template <typename Answer>
asio::awaitable<DnssecFinding> Compare(const Judges* judges,
                                       asio::awaitable<Answer> (Resolver::*lookup)(std::string),
                                       std::string name, bool must_be_signed) {
  DnssecEvidence evidence;
  evidence.must_be_signed = must_be_signed;
  const Answer validated = co_await (judges->validating.get()->*lookup)(name);
  evidence.validated = validated.status;
  evidence.secure = validated.secure;
  evidence.why = validated.why;
  if (FindingOf(evidence).state == DnssecFinding::State::kWorks) co_return FindingOf(evidence);
  const Answer believed = co_await (judges->plain.get()->*lookup)(name);
  evidence.believed = believed.status;
  co_return FindingOf(evidence);
}

asio::awaitable<DnssecFinding> Test(asio::any_io_executor executor,
                                    UnboundResolverOptions options) {
  using enum DnssecFinding::State;
  const std::string zone = ZoneOfAnchors(TextOf(options.trust_anchor_file));
  const absl::StatusOr<Judges> judges = MakeJudges(executor, std::move(options));
  if (!judges.ok()) co_return DnssecFinding{kBroken, std::string(Message(judges.status()))};
  // Test both a signed answer and a proof of nonexistence.
  DnssecFinding finding = co_await Compare(&*judges, &Resolver::LookupNs, zone, true);
  if (finding.state != kWorks) co_return finding;
  finding = co_await Compare(&*judges, &Resolver::LookupTlsa, zone, true);
  if (finding.state != kWorks) co_return finding;
  DnssecFinding below = co_await Compare(&*judges, &Resolver::LookupNs, kSomeZone, false);
  co_return below.state == kBroken ? std::move(below) : std::move(finding);
}

asio::awaitable<void> TestAndTell(asio::any_io_executor executor, UnboundResolverOptions options,
                                  std::shared_ptr<DnssecWatch> watch) {
  DnssecFinding finding = co_await Test(executor, std::move(options));
  watch->End(SteadyNow(), std::move(finding));
}

}  // namespace

void TestDnssecIfDue(const asio::any_io_executor& executor, const UnboundResolverOptions& options,
                     const std::shared_ptr<DnssecWatch>& watch, bool has_doubts) {
  if (!watch->Begin(SteadyNow(), has_doubts)) return;
  UnboundResolverOptions own = options;
  own.timeout = std::min(own.timeout, kTestTimeout);
  own.on_servers = nullptr;
  asio::co_spawn(executor, TestAndTell(executor, std::move(own), watch), asio::detached);
}

absl::StatusOr<std::unique_ptr<Resolver>> ValidatedResolver::Create(
    asio::any_io_executor executor, const UnboundResolverOptions& options,
    std::shared_ptr<DnssecWatch> watch) {
  std::unique_ptr<ValidatedResolver> made(
      new ValidatedResolver(executor, options, std::move(watch)));
  UnboundResolverOptions half = options;
  half.cache_bytes_max /= 2;
  HOLDFAST_ASSIGN_OR_RETURN(made->validating_, UnboundResolver::Create(executor, half));
  half.trust_anchor_file.clear();
  HOLDFAST_ASSIGN_OR_RETURN(made->plain_, UnboundResolver::Create(executor, half));
  return std::unique_ptr<Resolver>(std::move(made));
}

asio::awaitable<bool> ValidatedResolver::Works(bool has_doubts) {
  using enum DnssecFinding::State;
  TestDnssecIfDue(executor_, options_, watch_, has_doubts);
  // A routine hourly test does not delay lookups.
  if (has_doubts || watch_->state() == kUnknown) {
    const absl::Duration until = SteadyNow() + kTestWaitMax;
    Timer timer(executor_);
    while (watch_->testing() && SteadyNow() < until) {
      timer.expires_after(kLookInterval);
      auto [error] = co_await timer.async_wait(asio::as_tuple(asio::use_awaitable));
      if (error) break;
    }
  }
  co_return watch_->state() == kWorks;
}

template <typename Answer, typename Question>
asio::awaitable<Answer> ValidatedResolver::Ask(
    asio::awaitable<Answer> (Resolver::*lookup)(Question), Question question) {
  const bool works = co_await Works(/*has_doubts=*/false);
  if (works) {
    Answer answer = co_await (validating_.get()->*lookup)(question);
    if (!IsUnknown(answer.status)) co_return answer;
    // The answer may be forged, or the name servers may have changed since the last test.
    const bool still_works = co_await Works(/*has_doubts=*/true);
    if (still_works) co_return answer;
  }
  Answer answer = co_await (plain_.get()->*lookup)(std::move(question));
  co_return answer;
}

asio::awaitable<MxAnswer> ValidatedResolver::LookupMx(std::string name) {
  return Ask(&Resolver::LookupMx, std::move(name));
}
asio::awaitable<AddressAnswer> ValidatedResolver::LookupA(std::string name) {
  return Ask(&Resolver::LookupA, std::move(name));
}
asio::awaitable<AddressAnswer> ValidatedResolver::LookupAaaa(std::string name) {
  return Ask(&Resolver::LookupAaaa, std::move(name));
}
asio::awaitable<TextAnswer> ValidatedResolver::LookupTxt(std::string name) {
  return Ask(&Resolver::LookupTxt, std::move(name));
}
asio::awaitable<TlsaAnswer> ValidatedResolver::LookupTlsa(std::string name) {
  return Ask(&Resolver::LookupTlsa, std::move(name));
}
asio::awaitable<NameAnswer> ValidatedResolver::LookupPtr(IpAddress address) {
  return Ask(&Resolver::LookupPtr, address);
}
asio::awaitable<NameAnswer> ValidatedResolver::LookupNs(std::string name) {
  return Ask(&Resolver::LookupNs, std::move(name));
}

std::vector<IpAddress> ValidatedResolver::AddressesInHostsFile(const std::string& name) {
  return plain_->AddressesInHostsFile(name);
}

std::vector<std::string> ValidatedResolver::SearchNames(const std::string& name) {
  return plain_->SearchNames(name);
}

}  // namespace holdfast::smtp
