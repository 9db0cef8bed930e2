#include "node/security/mta_sts/sts_policy_fetcher.h"

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <chrono>
#include <utility>

#include "base/log.h"
#include "base/text.h"
#include "node/common/await_callback.h"
#include "node/replication/control/kept_policies.h"
#include "proto/command.pb.h"

namespace holdfast::node {
namespace {

constexpr size_t kSaveBytesMax = size_t{256} << 10;
constexpr absl::Duration kSaveTime = absl::Seconds(5);
constexpr absl::Duration kTellInterval = absl::Hours(1);
constexpr size_t kToldMax = 10'000;

// As for MX hosts: third-party DNS must not direct connections to this machine.
void AddUsable(const smtp::AddressAnswer& answer, std::vector<std::string>* addresses) {
  for (const smtp::IpAddress& address : answer.records) {
    if (!address.IsLoopback() && !address.IsLinkLocal()) addresses->push_back(address.ToString());
  }
}

// The server responded, if only with an error status or an invalid certificate.
bool HasAnswered(const absl::Status& status) {
  return !absl::IsUnavailable(status) && !absl::IsDeadlineExceeded(status);
}

}  // namespace

StsLookup::StsLookup(const boost::asio::any_io_executor& executor, absl::Duration patience)
    : timer_(executor, absl::ToChronoNanoseconds(patience)) {}

boost::asio::awaitable<void> StsLookup::Wait() {
  if (ended_) co_return;
  boost::system::error_code ignored;  // End() cancels it.
  co_await timer_.async_wait(boost::asio::redirect_error(boost::asio::use_awaitable, ignored));
}

void StsLookup::End() {
  ended_ = true;
  timer_.cancel();
}

StsPolicyFetcher::StsPolicyFetcher(Parts parts, boost::asio::any_io_executor executor,
                                   std::unique_ptr<smtp::Resolver> resolver)
    : parts_(std::move(parts)), executor_(std::move(executor)), resolver_(std::move(resolver)) {}

std::shared_ptr<StsLookup> StsPolicyFetcher::Begin(const boost::asio::any_io_executor& executor,
                                                   smtp::Resolver& resolver,
                                                   const std::string& domain) {
  auto look = std::make_shared<StsLookup>(executor, parts_.patience);
  boost::asio::co_spawn(executor, LookAt(&resolver, domain, /*for_mail=*/true, look),
                        boost::asio::detached);
  return look;
}

boost::asio::awaitable<void> StsPolicyFetcher::LookAt(smtp::Resolver* resolver, std::string domain,
                                                      bool for_mail,
                                                      std::shared_ptr<StsLookup> look) {
  std::string name = "_mta-sts." + domain;
  const smtp::TextAnswer record = co_await resolver->LookupTxt(std::move(name));
  Wanted wanted{std::move(domain), smtp::MtaStsId(record.records), for_mail};
  const StsStep step = parts_.cache.OnRecord(wanted.domain, wanted.id, parts_.clock.Now());
  if (step != StsStep::kFetch) look->End();
  if (step != StsStep::kGoOn) co_await Fetch(resolver, std::move(wanted));
  look->End();
}

boost::asio::awaitable<void> StsPolicyFetcher::Fetch(smtp::Resolver* resolver, Wanted wanted) {
  const std::string host = "mta-sts." + wanted.domain;
  const smtp::AddressAnswer ipv4 = co_await resolver->LookupA(host);
  const smtp::AddressAnswer ipv6 = co_await resolver->LookupAaaa(host);
  std::vector<std::string> addresses;
  AddUsable(ipv4, &addresses);
  AddUsable(ipv6, &addresses);
  auto start = [this, wanted, addresses](auto done) {
    Ask(wanted, addresses, Fetched(std::move(done)));
  };
  const bool ended = co_await AwaitCallback<bool>(start);
  (void)ended;  // The cache has the result.
}

void StsPolicyFetcher::Ask(const Wanted& wanted, std::vector<std::string> addresses, Fetched done) {
  {
    MutexLock lock(mutex_);
    std::vector<Fetched>& waiting = under_way_[wanted.domain];
    waiting.push_back(std::move(done));
    if (waiting.size() > 1) return;
  }
  const auto take = [this, wanted](const absl::StatusOr<HttpsAnswer>& answer) {
    TakeAnswer(wanted, answer);
    std::vector<Fetched> waiting;
    {
      MutexLock lock(mutex_);
      waiting = std::move(under_way_.extract(wanted.domain).mapped());
    }
    for (const Fetched& one : waiting) one(true);
  };
  if (addresses.empty()) {
    return take(
        MakeStatus(absl::StatusCode::kNotFound, "mta-sts.{} has no address", wanted.domain));
  }
  HttpsRequest request{.url = smtp::MtaStsUrl(wanted.domain)};
  request.timeout = kFetchTime;
  request.answer_bytes_max = kBytesMax;
  request.addresses = std::move(addresses);
  parts_.fetch(std::move(request), take);
}

void StsPolicyFetcher::TakeAnswer(const Wanted& wanted, const absl::StatusOr<HttpsAnswer>& answer) {
  // The node is stopping or has too many requests. The next message tries again.
  if (absl::IsCancelled(answer.status()) || absl::IsAborted(answer.status())) return;
  const absl::Time now = parts_.clock.Now();
  const absl::StatusOr<smtp::MtaStsPolicy> policy = PolicyIn(answer);
  // A server without an address says nothing about outbound HTTPS access.
  const HttpsReach::Transition updates =
      absl::IsNotFound(answer.status())
          ? HttpsReach::Transition::kNone
          : parts_.cache.OnAnswer(wanted.domain, HasAnswered(answer.status()), now);
  const bool tell = parts_.cache.OnFetched(wanted.domain, wanted.id, wanted.for_mail, policy, now);
  ++(policy.ok() ? fetched_ : failed_);
  if (updates == HttpsReach::Transition::kClosed) {
    Log(LogLevel::kWarn, "mta_sts_unreachable",
        {{"reason", Message(policy.status())},
         {"advice",
          "no MTA-STS policy server is reachable, so only cached policies apply; if outbound "
          "HTTPS needs a proxy, set https_proxy in the service's environment"}});
  } else if (updates == HttpsReach::Transition::kOpen) {
    Log(LogLevel::kInfo, "mta_sts_reachable", {{"destination", wanted.domain}});
  } else if (tell) {
    Log(LogLevel::kInfo, "mta_sts_no_policy",
        {{"destination", wanted.domain}, {"reason", Message(policy.status())}});
  }
}

void StsPolicyFetcher::AddDuties(const NodeEnv& env) {
  Groups& groups = env.groups;
  const auto refresh = [this, &groups](const DutyPass&) {
    Refresh(groups.LeadershipOf(kControlGroup).leading);
  };
  env.duties.Add({.name = "mta_sts_refresh",
                  .context = env.background,
                  .interval = kUpkeepInterval,
                  .first_after = kUpkeepInterval,
                  .pass = refresh});
  env.duties.Add({.name = "mta_sts_replication",
                  .context = env.background,
                  .interval = absl::Seconds(1),
                  .pass = [this, &groups](const DutyPass& pass) { Save(pass, groups); }});
}

void StsPolicyFetcher::Refresh(bool leads) {
  if (!leads) return;
  const absl::Time time = parts_.clock.Now();
  parts_.cache.DropEnded(time);
  for (const std::string& domain : parts_.cache.Ending(time, kUpkeepMax, &upkeep_after_)) {
    boost::asio::co_spawn(executor_,
                          LookAt(resolver_.get(), domain, /*for_mail=*/false,
                                 std::make_shared<StsLookup>(executor_, parts_.patience)),
                          boost::asio::detached);
  }
}

void StsPolicyFetcher::Save(const DutyPass& pass, Groups& groups) {
  std::vector<StsPolicyCache::Row> rows = parts_.cache.TakeUnsaved(kSaveBytesMax);
  if (rows.empty()) return;
  command::Command command;
  for (const StsPolicyCache::Row& row : rows) {
    command::RecordChange& change = *command.mutable_set_records()->add_changes();
    change.set_kind(std::string(kKeptPolicyKind));
    change.set_name(row.first);
    if (row.second) change.set_value(*row.second);
  }
  command.mutable_set_records()->set_stamped_us(absl::ToUnixMicros(parts_.clock.Now()));
  const auto done = [this, rows = std::move(rows)](const raft::ProposeResult& result) {
    if (result.index == raft::LogIndex{} && absl::IsInvalidArgument(result.status)) {
      // Not expected: the names are normalized domains, which a command can always hold.
      Log(LogLevel::kError, "mta_sts_not_kept", {{"reason", Message(result.status)}});
    } else if (!result.status.ok()) {
      parts_.cache.KeepUnsaved(rows);
    }
  };
  groups.Propose(kControlGroup, std::move(command), {}, pass.Until(done),
                 parts_.clock.SinceBoot() + kSaveTime);
}

bool StsPolicyFetcher::NoteMismatch(const std::string& domain, bool enforced) {
  ++(enforced ? refused_ : would_refuse_);
  const absl::Duration now = parts_.clock.SinceBoot();
  MutexLock lock(mutex_);
  if (told_.size() >= kToldMax) told_.clear();
  const auto [told, is_first] = told_.try_emplace(domain, now);
  if (!is_first && now - told->second < kTellInterval) return false;
  told->second = now;
  return true;
}

void StsPolicyFetcher::AddMetrics(MetricRegistry& registry) const {
  const auto count = [](const std::atomic<uint64_t>& value) {
    return [&value] { return static_cast<double>(value.load()); };
  };
  constexpr std::string_view kFetches = "holdfast_mta_sts_fetches_total";
  constexpr std::string_view kFetchesHelp = "MTA-STS policy fetches by this node.";
  registry.AddCounterFunction(kFetches, kFetchesHelp, count(fetched_), {{"result", "ok"}});
  registry.AddCounterFunction(kFetches, kFetchesHelp, count(failed_), {{"result", "failed"}});
  constexpr std::string_view kMismatches = "holdfast_mta_sts_mismatches_total";
  constexpr std::string_view kMismatchesHelp =
      "Hosts that violated their destination's MTA-STS policy. In enforce mode they received no "
      "mail.";
  registry.AddCounterFunction(kMismatches, kMismatchesHelp, count(refused_), {{"mode", "enforce"}});
  registry.AddCounterFunction(kMismatches, kMismatchesHelp, count(would_refuse_),
                              {{"mode", "testing"}});
  registry.AddGaugeFunction("holdfast_mta_sts_policies", "MTA-STS policies cached on this node.",
                            [this] { return static_cast<double>(parts_.cache.size()); });
}

}  // namespace holdfast::node
