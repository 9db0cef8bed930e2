#include "node/inbound/checks/blocklists.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/status.h"
#include "base/text.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

constexpr std::string_view kListsLoopback =
    "it answers for 127.0.0.1, so it has shut down or refuses queries from this node's resolver";

std::string BlocklistQuery(const smtp::IpAddress& address, std::string_view zone) {
  std::string name = smtp::ReverseName(address);
  name.resize(name.rfind(address.is_v4() ? "in-addr.arpa" : "ip6.arpa"));
  name += zone;
  return name;
}

bool HasNoAnswer(const smtp::AddressAnswer* answer) {
  return answer == nullptr || smtp::IsUnknown(answer->status);
}

// kNotListed if the list passes the test.
BlocklistAnswer AskForLoopback(std::string_view zone, smtp::DnsNotes& dns) {
  const smtp::AddressAnswer* const answer =
      dns.A(BlocklistQuery(smtp::IpAddress::V4({127, 0, 0, 1}), zone));
  if (HasNoAnswer(answer)) return BlocklistAnswer::kNoAnswer;
  return answer->records.empty() ? BlocklistAnswer::kNotListed : BlocklistAnswer::kListsEveryone;
}

void SetListProblem(const std::string& name, std::string_view problem, std::string* current) {
  if (*current == problem) return;
  *current = problem;
  if (problem.empty()) return Log(LogLevel::kInfo, "blocklist_enabled", {{"list", name}});
  Log(LogLevel::kError, "blocklist_disabled", {{"list", name}, {"reason", problem}});
}

struct BlocklistLookup {
  std::string name;
  std::shared_ptr<DnsResult<BlocklistAnswer>> answer;
};

class BlocklistCheck final : public smtp::SessionCheck {
 public:
  BlocklistCheck(std::shared_ptr<const BlocklistSettings> settings,
                 std::vector<BlocklistLookup> lookups)
      : settings_(std::move(settings)), lookups_(std::move(lookups)) {}

  bool Wants(const smtp::CheckQuestion& question) override {
    if (question.stage != smtp::CheckStage::kRcpt || question.trusted) return false;
    const auto may_refuse = [](const BlocklistLookup& lookup) {
      return lookup.answer->value().value_or(BlocklistAnswer::kListed) == BlocklistAnswer::kListed;
    };
    return std::any_of(lookups_.begin(), lookups_.end(), may_refuse) && !IsExempt(question);
  }

  boost::asio::awaitable<void> Check(smtp::CheckQuestion& question) override {
    for (const BlocklistLookup& lookup : lookups_) {
      co_await lookup.answer->Wait();
      if (lookup.answer->value() != BlocklistAnswer::kListed) continue;
      question.reply = smtp::Reply(554, {5, 7, 1}, smtp::RefusalReason::kBlocklist,
                                   format("Client address {} is listed in the DNS blocklist {}",
                                          question.client.address.ToLiteral(), lookup.name));
      if (question.from_blocklists == smtp::Exemption::kUnknown) {
        question.reply = smtp::Reply(451, {4, 4, 3}, smtp::RefusalReason::kBlocklist,
                                     "The DNS lookup of the client's name failed");
      }
      question.decided_by = format("blocklist {}", lookup.name);
      break;
    }
  }

 private:
  bool IsExempt(const smtp::CheckQuestion& question) const {
    if (question.from_blocklists == smtp::Exemption::kYes) return true;
    const smtp::Path& to = question.rcpt.recipient;
    return question.redirected || smtp::IsPostmaster(to.local_part) || settings_->Exempts(to);
  }

  const std::shared_ptr<const BlocklistSettings> settings_;
  const std::vector<BlocklistLookup> lookups_;
};

}  // namespace

BlocklistAnswer AskBlocklist(const Blocklist& list, std::string_view zone,
                             const smtp::IpAddress& client, smtp::DnsNotes& dns) {
  const smtp::AddressAnswer* const answer = dns.A(BlocklistQuery(client, zone));
  if (HasNoAnswer(answer)) return BlocklistAnswer::kNoAnswer;
  if (answer->records.empty()) return BlocklistAnswer::kNotListed;
  const auto matches = [&list](const smtp::IpAddress& code) { return list.Matches(code); };
  if (std::none_of(answer->records.begin(), answer->records.end(), matches)) {
    return BlocklistAnswer::kIgnoredCode;
  }
  const BlocklistAnswer test = AskForLoopback(zone, dns);
  return test == BlocklistAnswer::kNotListed ? BlocklistAnswer::kListed : test;
}

Blocklists::Blocklists(Parts parts)
    : parts_(std::move(parts)), dns_(parts_.executor, parts_.make_resolver) {
  parts_.registry.AddSeriesFunction(
      "holdfast_blocklist_disabled",
      "1 while this node does not use a DNS blocklist, because the list answers for 127.0.0.1 or "
      "its zone cannot be read from the secret.",
      MetricKind::kGauge, [this] { return DisabledSamples(); });
  parts_.registry.AddSeriesFunction(
      "holdfast_blocklist_lookups_total",
      "Clients that were looked up in a DNS blocklist, by result: listed, not_listed, "
      "ignored_code or no_answer.",
      MetricKind::kCounter, [this] { return LookupSamples(); });
}

absl::StatusOr<std::string> Blocklists::ZoneOf(const Blocklist& list) const {
  if (list.zone_secret.empty()) return list.zone;
  HOLDFAST_ASSIGN_OR_RETURN(const std::string value, parts_.read_secret(list.zone_secret));
  std::optional<std::string> zone = ParseBlocklistZone(value);
  if (zone) return *std::move(zone);
  return MakeStatus(absl::StatusCode::kInvalidArgument,
                    "the secret `{0}` is not a DNS zone; correct it with `holdfast secret set {0}`",
                    list.zone_secret);
}

void Blocklists::Follow(const std::shared_ptr<const BlocklistSettings>& settings) {
  settings_ = settings;
  std::map<std::string, ListState> former = std::exchange(lists_, {});
  if (settings == nullptr) return;
  for (const Blocklist& list : settings->lists) {
    ListState& state = lists_[list.name] = std::move(former[list.name]);
    const absl::StatusOr<std::string> zone = ZoneOf(list);
    if (!zone.ok()) {
      state.zone.clear();
      SetListProblem(list.name, Message(zone.status()), &state.problem);
    } else if (*zone != state.zone) {
      state.zone = *zone;
      state.next_test = -absl::InfiniteDuration();
      SetListProblem(list.name, "", &state.problem);
    }
  }
}

void Blocklists::Tick() {
  const absl::Duration now = parts_.clock.SinceBoot();
  MutexLock lock(mutex_);
  Follow(parts_.policy.Current()->settings().blocklists);
  if (settings_ == nullptr) return;
  for (const Blocklist& list : settings_->lists) {
    ListState& state = lists_.at(list.name);
    if (state.zone.empty() || now < state.next_test) continue;
    state.next_test = now + kTestInterval;
    Test(list, state.zone);
  }
}

void Blocklists::Test(const Blocklist& list, const std::string& zone) {
  auto answer = std::make_shared<BlocklistAnswer>();
  dns_.Run(
      list.timeout, [answer, zone](smtp::DnsNotes& dns) { *answer = AskForLoopback(zone, dns); },
      [this, answer, name = list.name, zone] { Record(name, zone, *answer, /*is_test=*/true); });
}

void Blocklists::Record(const std::string& name, const std::string& zone, BlocklistAnswer answer,
                        bool is_test) {
  MutexLock lock(mutex_);
  const auto found = lists_.find(name);
  if (found == lists_.end() || found->second.zone != zone) return;
  ListState& state = found->second;
  if (answer == BlocklistAnswer::kListsEveryone) {
    SetListProblem(name, kListsLoopback, &state.problem);
  } else if (!is_test) {
    ++state.answers[answer];
  } else if (answer == BlocklistAnswer::kNotListed) {
    SetListProblem(name, "", &state.problem);
  }
}

std::unique_ptr<smtp::SessionCheck> Blocklists::Open(const smtp::ClientFacts& client, bool trusted,
                                                     const boost::asio::any_io_executor& executor) {
  if (trusted || !client.roles.mx || client.unnamed) return nullptr;
  const std::shared_ptr<const BlocklistSettings> settings =
      parts_.policy.Current()->settings().blocklists;
  if (settings == nullptr || settings->Exempts(client.address)) return nullptr;
  std::vector<BlocklistLookup> lookups;
  MutexLock lock(mutex_);
  if (settings != settings_) Follow(settings);
  for (const Blocklist& list : settings->lists) {
    const ListState& state = lists_.at(list.name);
    if (!state.problem.empty()) continue;
    const auto ask = [this, list, zone = state.zone,
                      address = client.address](smtp::DnsNotes& dns) {
      const BlocklistAnswer answer = AskBlocklist(list, zone, address, dns);
      if (dns.complete()) Record(list.name, zone, answer, /*is_test=*/false);
      return answer;
    };
    lookups.push_back({list.name, dns_.Start<BlocklistAnswer>(executor, list.timeout, ask)});
  }
  if (lookups.empty()) return nullptr;
  return std::make_unique<BlocklistCheck>(settings, std::move(lookups));
}

std::vector<MetricSample> Blocklists::DisabledSamples() const {
  std::vector<MetricSample> samples;
  MutexLock lock(mutex_);
  for (const auto& [name, state] : lists_) {
    samples.push_back({{{"list", name}}, state.problem.empty() ? 0.0 : 1.0});
  }
  return samples;
}

std::vector<MetricSample> Blocklists::LookupSamples() const {
  static constexpr std::pair<BlocklistAnswer, const char*> kResults[] = {
      {BlocklistAnswer::kListed, "listed"},
      {BlocklistAnswer::kNotListed, "not_listed"},
      {BlocklistAnswer::kIgnoredCode, "ignored_code"},
      {BlocklistAnswer::kNoAnswer, "no_answer"}};
  std::vector<MetricSample> samples;
  MutexLock lock(mutex_);
  for (const auto& [name, state] : lists_) {
    for (const auto& [answer, result] : kResults) {
      const auto found = state.answers.find(answer);
      const uint64_t count = found == state.answers.end() ? 0 : found->second;
      samples.push_back({{{"list", name}, {"result", result}}, static_cast<double>(count)});
    }
  }
  return samples;
}

}  // namespace holdfast::node
