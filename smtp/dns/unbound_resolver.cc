#include "smtp/dns/unbound_resolver.h"

#include <algorithm>
#include <atomic>
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <chrono>
#include <optional>
#include <set>
#include <utility>

#include "base/log.h"
#include "base/status.h"
#include "smtp/dns/followed_file.h"
#include "smtp/dns/hosts_file.h"
#include "smtp/dns/resolv_conf.h"
#include "smtp/dns/server_order.h"
#include "smtp/dns/steady_now.h"
#include "smtp/dns/unbound_answer.h"
#include "smtp/dns/unbound_server.h"

namespace holdfast::smtp {
namespace {

constexpr int kTypeA = 1;
constexpr int kTypeNs = 2;
constexpr int kTypePtr = 12;
constexpr int kTypeMx = 15;
constexpr int kTypeTxt = 16;
constexpr int kTypeAaaa = 28;
constexpr int kTypeTlsa = 52;

// The servers that questions go to until resolv.conf changes.
struct ServerSet {
  std::vector<std::shared_ptr<UnboundServer>> servers;
  ServerOrder::Patience patience;
  bool rotate = false;
};

std::atomic<uint64_t>& TimesAllForgotten() {
  static std::atomic<uint64_t> times = 0;
  return times;
}

ServerOrder::Verdict VerdictOf(const UnboundServer::Question& question) {
  // A name that does not fit into a question cannot exist, whoever is asked.
  if (question.error == UB_SYNTAX) return ServerOrder::Verdict::kNothing;
  if (question.error != 0 || question.result == nullptr) return ServerOrder::Verdict::kUnable;
  const ub_result& result = *question.result;
  if (result.bogus) return ServerOrder::Verdict::kUnable;
  if (result.rcode == kRcodeNxDomain) return ServerOrder::Verdict::kNothing;
  if (result.rcode != kRcodeOk) return ServerOrder::Verdict::kUnable;
  return result.havedata ? ServerOrder::Verdict::kRecords : ServerOrder::Verdict::kNothing;
}

}  // namespace

struct UnboundResolver::Impl : std::enable_shared_from_this<UnboundResolver::Impl> {
  // One question of ours, and what became of it at each server. It lives in the coroutine that
  // asks, and takes itself back if that goes away.
  struct Lookup {
    explicit Lookup(Impl& of);
    ~Lookup();
    Lookup(const Lookup&) = delete;
    Lookup& operator=(const Lookup&) = delete;

    absl::Duration Age() const { return SteadyNow() - began; }
    // Asks whoever is to be asked now, and takes in what was answered. True: that is the end.
    bool Go(const std::string& name, int type);
    // Until an answer, or until Go() has more to do.
    absl::Duration Pause() const;
    // nullptr: nobody had an answer in time.
    const UnboundServer::Question* Answer() const;

    struct Asked {
      UnboundServer* server = nullptr;
      UnboundServer::QuestionPtr question;
      bool seen = false;  // Answered, and told to `order`.
      bool missed = false;
    };

    Impl& impl;
    const std::shared_ptr<const ServerSet> set;
    const absl::Duration began = SteadyNow();
    asio::steady_timer wake;
    size_t first = 0;
    ServerOrder order;
    std::vector<Asked> asked;  // In that order.
  };

  Impl(asio::any_io_executor on, const UnboundResolverOptions& with)
      : executor(std::move(on)),
        options(with),
        conf_file(with.resolv_conf, with.check_interval),
        hosts(with.hosts_file, with.check_interval) {}

  // Takes over the servers of a changed file. An error leaves the former ones.
  absl::Status FollowServers();
  absl::Status Use(const ResolvConf& conf);

  template <typename Record>
  asio::awaitable<DnsAnswer<Record>> Ask(std::string name, int type, RecordReader<Record> read);
  template <typename Record>
  DnsAnswer<Record> Read(const UnboundServer::Question* question, RecordReader<Record> read) const;

  const asio::any_io_executor executor;
  const UnboundResolverOptions options;
  FollowedFile conf_file;
  FollowedFile hosts;
  std::optional<ResolvConf> conf;
  ResolvConf used;  // Of `set`.
  std::shared_ptr<const ServerSet> set;
  std::set<Lookup*> lookups;
  size_t turn = 0;  // Of `rotate`.
  uint64_t all_forgotten_seen = TimesAllForgotten();
  bool closed = false;
};

// --- the servers ---

absl::Status UnboundResolver::Impl::FollowServers() {
  if (!options.forwarders.empty()) {
    if (set != nullptr) return absl::OkStatus();
    ResolvConf fixed;
    fixed.servers.clear();
    for (const Endpoint& one : options.forwarders) {
      fixed.servers.push_back({one.address, one.port, ""});
    }
    return Use(fixed);
  }
  if (!conf_file.Look(SteadyNow())) return absl::OkStatus();
  ResolvConf now = ReadResolvConf(conf_file.text());
  if (conf == now) return absl::OkStatus();
  HOLDFAST_RETURN_IF_ERROR(Use(now));
  conf = std::move(now);
  return absl::OkStatus();
}

absl::Status UnboundResolver::Impl::Use(const ResolvConf& wanted) {
  UnboundServerOptions server_options;
  server_options.timeout = wanted.timeout;
  server_options.attempts = wanted.attempts;
  server_options.use_tcp = wanted.use_tcp;
  server_options.trust_anchor_file = options.trust_anchor_file;
  server_options.cache_bytes_max = options.cache_bytes_max / wanted.servers.size();
  server_options.questions_max = options.lookups_max;
  server_options.sockets_max = std::min(options.sockets_max, options.lookups_max);
  auto made = std::make_shared<ServerSet>();
  std::string text;
  for (const NameServer& server : wanted.servers) {
    HOLDFAST_ASSIGN_OR_RETURN(auto one, UnboundServer::Create(executor, server, server_options));
    made->servers.push_back(std::move(one));
    text += (text.empty() ? "" : ", ") + server.ToString();
  }
  // Each has its turn before the lookup's own time is over.
  made->patience.patience =
      std::min(wanted.timeout, options.timeout / static_cast<int64_t>(wanted.servers.size()));
  made->rotate = wanted.rotate;
  set = std::move(made);
  used = wanted;
  if (options.on_servers) options.on_servers(text);
  return absl::OkStatus();
}

// --- a question ---

namespace {

std::vector<bool> SilentOf(const ServerSet& set, size_t first) {
  std::vector<bool> silent;
  for (size_t i = 0; i < set.servers.size(); ++i) {
    silent.push_back(set.servers[(first + i) % set.servers.size()]->silent());
  }
  return silent;
}

}  // namespace

UnboundResolver::Impl::Lookup::Lookup(Impl& of)
    : impl(of),
      set(of.set),
      wake(of.executor),
      first(set->rotate ? of.turn++ % set->servers.size() : 0),
      order(SilentOf(*set, first), set->patience) {
  impl.lookups.insert(this);
}

UnboundResolver::Impl::Lookup::~Lookup() {
  impl.lookups.erase(this);
  for (const Asked& one : asked) one.server->Forget(one.question);
}

bool UnboundResolver::Impl::Lookup::Go(const std::string& name, int type) {
  while (true) {
    const absl::Duration now = Age();
    for (size_t i = 0; i < asked.size(); ++i) {
      Asked& one = asked[i];
      if (one.question->answered && !std::exchange(one.seen, true)) {
        order.OnAnswer(i, VerdictOf(*one.question));
      }
      if (order.Missed(i, now) && !std::exchange(one.missed, true)) one.server->OnMissed();
    }
    if (order.Decided(now) || impl.closed || now >= impl.options.timeout) return true;
    if (!order.Next(now)) return false;
    UnboundServer& server = *set->servers[(first + asked.size()) % set->servers.size()];
    asked.push_back({&server, server.Ask(name, type, [this] { wake.cancel(); })});
  }
}

absl::Duration UnboundResolver::Impl::Lookup::Pause() const {
  const absl::Duration now = Age();
  return std::min(order.NextCheck(now), impl.options.timeout) - now;
}

const UnboundServer::Question* UnboundResolver::Impl::Lookup::Answer() const {
  const std::optional<size_t> decided = order.Decided(Age());
  if (!decided) return nullptr;
  // If nobody was able, a lie that was noticed says more than a failure.
  for (const Asked& one : asked) {
    const ub_result* const result = one.question->result.get();
    const bool unable = VerdictOf(*asked[*decided].question) == ServerOrder::Verdict::kUnable;
    if (unable && result != nullptr && result->bogus) return one.question.get();
  }
  return asked[*decided].question.get();
}

template <typename Record>
DnsAnswer<Record> UnboundResolver::Impl::Read(const UnboundServer::Question* question,
                                              RecordReader<Record> read) const {
  if (question != nullptr) return AnswerOf(*question, read, options.records);
  DnsAnswer<Record> answer;
  answer.why = closed ? "the resolver is closed" : "no answer in time";
  return answer;
}

template <typename Record>
asio::awaitable<DnsAnswer<Record>> UnboundResolver::Impl::Ask(std::string name, int type,
                                                              RecordReader<Record> read) {
  const std::shared_ptr<Impl> self = shared_from_this();
  DnsAnswer<Record> failed;
  if (closed || lookups.size() >= options.lookups_max) {
    failed.why = closed ? "the resolver is closed" : "too many concurrent lookups";
    co_return failed;
  }
  if (name.empty() || name.find('\0') != std::string::npos) {
    failed.status = DnsStatus::kNxDomain;
    failed.why = "not a name";
    co_return failed;
  }
  if (const absl::Status status = FollowServers(); !status.ok()) {
    Log(LogLevel::kWarn, "name_servers_refused", {{"reason", Message(status)}});
  }
  if (const uint64_t times = TimesAllForgotten(); std::exchange(all_forgotten_seen, times) != times)
    Use(used).IgnoreError();  // The present servers then stay.
  Lookup lookup(*this);
  while (!lookup.Go(name, type)) {
    lookup.wake.expires_after(absl::ToChronoNanoseconds(lookup.Pause()));
    auto [cancelled] = co_await lookup.wake.async_wait(asio::as_tuple(asio::use_awaitable));
    (void)cancelled;  // Go() sees what happened.
  }
  co_return Read<Record>(lookup.Answer(), read);
}

UnboundResolver::UnboundResolver(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}

UnboundResolver::~UnboundResolver() {
  impl_->closed = true;
  for (Impl::Lookup* lookup : impl_->lookups) lookup->wake.cancel();
}

absl::StatusOr<std::unique_ptr<UnboundResolver>> UnboundResolver::Create(
    asio::any_io_executor executor, const UnboundResolverOptions& options) {
  auto impl = std::make_shared<Impl>(std::move(executor), options);
  HOLDFAST_RETURN_IF_ERROR(impl->FollowServers());
  return std::unique_ptr<UnboundResolver>(new UnboundResolver(std::move(impl)));
}

namespace {

// For the whole process, because the next attempt may run on another thread.
std::atomic<uint64_t>& TimesForgotten() {
  static std::atomic<uint64_t> times = 0;
  return times;
}

}  // namespace

void ForgetCachedAnswers() { ++TimesAllForgotten(); }

void UnboundResolver::ForgetConfiguredHosts() { ++TimesForgotten(); }

Resolver& UnboundResolver::ForConfiguredHosts() {
  // libunbound cannot drop an entry, so its contexts are replaced. That takes a few milliseconds.
  constexpr absl::Duration kRenewalIntervalMin = absl::Milliseconds(100);
  constexpr size_t kConfiguredCacheBytesMax = 4 << 20;
  const uint64_t forgotten = TimesForgotten();
  if (configured_ == nullptr) {
    UnboundResolverOptions options = impl_->options;
    options.cache_bytes_max = std::min(options.cache_bytes_max, kConfiguredCacheBytesMax);
    options.on_servers = nullptr;
    auto made = Create(impl_->executor, options);
    if (!made.ok()) return *this;
    configured_ = *std::move(made);
    forgotten_seen_ = forgotten;
  }
  if (forgotten != forgotten_seen_ && SteadyNow() - renewed_ >= kRenewalIntervalMin) {
    Impl& impl = *configured_->impl_;
    impl.Use(impl.used).IgnoreError();  // The present servers then stay.
    forgotten_seen_ = forgotten;
    renewed_ = SteadyNow();
  }
  return *configured_;
}

size_t UnboundResolver::lookups_in_progress() const { return impl_->lookups.size(); }

// --- the questions ---

namespace {

template <typename Record, std::optional<Record> (*Read)(std::string_view)>
std::optional<Record> WithoutLimits(std::string_view rdata, const RecordLimits&) {
  return Read(rdata);
}

}  // namespace

asio::awaitable<MxAnswer> UnboundResolver::LookupMx(std::string name) {
  return impl_->Ask<MxRecord>(std::move(name), kTypeMx, WithoutLimits<MxRecord, ReadMx>);
}
asio::awaitable<AddressAnswer> UnboundResolver::LookupA(std::string name) {
  return impl_->Ask<IpAddress>(std::move(name), kTypeA, WithoutLimits<IpAddress, ReadA>);
}
asio::awaitable<AddressAnswer> UnboundResolver::LookupAaaa(std::string name) {
  return impl_->Ask<IpAddress>(std::move(name), kTypeAaaa, WithoutLimits<IpAddress, ReadAaaa>);
}
asio::awaitable<TextAnswer> UnboundResolver::LookupTxt(std::string name) {
  return impl_->Ask<std::string>(std::move(name), kTypeTxt, ReadTxt);
}
asio::awaitable<TlsaAnswer> UnboundResolver::LookupTlsa(std::string name) {
  return impl_->Ask<TlsaRecord>(std::move(name), kTypeTlsa, WithoutLimits<TlsaRecord, ReadTlsa>);
}
asio::awaitable<NameAnswer> UnboundResolver::LookupNs(std::string name) {
  return impl_->Ask<std::string>(std::move(name), kTypeNs, WithoutLimits<std::string, ReadName>);
}
asio::awaitable<NameAnswer> UnboundResolver::LookupPtr(IpAddress address) {
  return impl_->Ask<std::string>(ReverseName(address), kTypePtr,
                                 WithoutLimits<std::string, ReadName>);
}

std::vector<IpAddress> UnboundResolver::AddressesInHostsFile(const std::string& name) {
  impl_->hosts.Look(SteadyNow());
  return AddressesInHosts(impl_->hosts.text(), name);
}

std::vector<std::string> UnboundResolver::SearchNames(const std::string& name) {
  if (!impl_->conf) return {};
  return impl_->conf->SearchNames(name);
}

}  // namespace holdfast::smtp
