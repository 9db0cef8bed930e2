#include "node/replication/control/policy.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/text.h"
#include "node/config/config_reader.h"
#include "node/config/config_values.h"
#include "node/config/sender_key.h"
#include "node/config/stream_settings.h"
#include "node/replication/control/domain_patterns.h"
#include "node/replication/control/hosted_domains.h"
#include "node/replication/control/pauses.h"
#include "node/replication/control/sender_forms.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

std::vector<std::string_view> SplitLines(std::string_view text) {
  std::vector<std::string_view> lines;
  while (!text.empty()) {
    const size_t end = text.find('\n');
    lines.push_back(text.substr(0, end));
    text.remove_prefix(end == std::string_view::npos ? text.size() : end + 1);
  }
  return lines;
}

enum class Side { kBoth, kFrom, kTo };
struct DiffLine {
  Side side;
  std::string_view text;
};

// Lines common to both by dynamic programming over what is left between the common ends. When that
// is too large a table, everything between the ends counts as replaced: still a correct diff.
class LineDiff {
 public:
  LineDiff(std::vector<std::string_view> from, std::vector<std::string_view> to)
      : from_(std::move(from)), to_(std::move(to)) {}

  std::vector<DiffLine> Lines() {
    size_t head = 0;
    while (head < from_.size() && head < to_.size() && from_[head] == to_[head]) ++head;
    size_t tail = 0;
    while (tail < from_.size() - head && tail < to_.size() - head &&
           from_[from_.size() - 1 - tail] == to_[to_.size() - 1 - tail]) {
      ++tail;
    }
    for (size_t i = 0; i < head; ++i) lines_.push_back({Side::kBoth, from_[i]});
    Middle(head, from_.size() - tail, to_.size() - tail);
    for (size_t i = from_.size() - tail; i < from_.size(); ++i) {
      lines_.push_back({Side::kBoth, from_[i]});
    }
    return std::move(lines_);
  }

 private:
  void Middle(size_t begin, size_t from_end, size_t to_end) {
    constexpr size_t kCellsMax = 4 << 20;
    const size_t rows = from_end - begin;
    const size_t columns = to_end - begin;
    if (rows != 0 && columns > kCellsMax / rows) {
      for (size_t i = begin; i < from_end; ++i) lines_.push_back({Side::kFrom, from_[i]});
      for (size_t j = begin; j < to_end; ++j) lines_.push_back({Side::kTo, to_[j]});
      return;
    }
    // common[i][j]: the longest common subsequence of what follows line i and line j.
    std::vector<uint32_t> common((rows + 1) * (columns + 1));
    const auto at = [&](size_t i, size_t j) -> uint32_t& { return common[i * (columns + 1) + j]; };
    for (size_t i = rows; i-- > 0;) {
      for (size_t j = columns; j-- > 0;) {
        at(i, j) = from_[begin + i] == to_[begin + j] ? at(i + 1, j + 1) + 1
                                                      : std::max(at(i + 1, j), at(i, j + 1));
      }
    }
    size_t i = 0;
    size_t j = 0;
    while (i < rows || j < columns) {
      if (i < rows && j < columns && from_[begin + i] == to_[begin + j]) {
        lines_.push_back({Side::kBoth, from_[begin + i++]});
        ++j;
      } else if (j == columns || (i < rows && at(i + 1, j) >= at(i, j + 1))) {
        lines_.push_back({Side::kFrom, from_[begin + i++]});
      } else {
        lines_.push_back({Side::kTo, to_[begin + j++]});
      }
    }
  }

  const std::vector<std::string_view> from_;
  const std::vector<std::string_view> to_;
  std::vector<DiffLine> lines_;
};

// "@@ -a,b +c,d @@" and the lines from `begin` to `end`.
std::string Hunk(const std::vector<DiffLine>& lines, size_t begin, size_t end) {
  size_t from_before = 0;
  size_t to_before = 0;
  for (size_t i = 0; i < begin; ++i) {
    if (lines[i].side != Side::kTo) ++from_before;
    if (lines[i].side != Side::kFrom) ++to_before;
  }
  size_t from_count = 0;
  size_t to_count = 0;
  std::string body;
  for (size_t i = begin; i < end; ++i) {
    const Side side = lines[i].side;
    if (side != Side::kTo) ++from_count;
    if (side != Side::kFrom) ++to_count;
    body += side == Side::kBoth ? ' ' : side == Side::kFrom ? '-' : '+';
    body += lines[i].text;
    body += '\n';
  }
  // An empty side is said to begin after the line before it.
  return format("@@ -{},{} +{},{} @@\n{}", from_before + (from_count > 0 ? 1 : 0), from_count,
                to_before + (to_count > 0 ? 1 : 0), to_count, body);
}

}  // namespace

PolicySnapshot::PolicySnapshot(uint64_t version, PolicySettings settings,
                               std::shared_ptr<const Pauses> pauses,
                               std::shared_ptr<const HostedDomains> hosted)
    : version_(version),
      settings_(std::move(settings)),
      pauses_(std::move(pauses)),
      hosted_(hosted != nullptr ? std::move(hosted) : std::make_shared<const HostedDomains>()),
      routes_by_sender_(std::any_of(settings_.routes.begin(), settings_.routes.end(),
                                    [](const auto& one) { return !one.second.sender.empty(); })) {
  HOLDFAST_CHECK(settings_.routes.contains("*") && settings_.destinations.contains("*"));
  for (const auto& [key, route] : settings_.routes)
    routes_by_address_ |= DomainOfDestination(route.pattern) != route.pattern;
  if (pauses_ == nullptr) return;
  for (const Pause& pause : pauses_->records()) {
    if (pause.diverts()) fallbacks_in_use_ += std::hash<std::string>()(pause.mail.RecordName());
  }
}

const HostedDomain* PolicySnapshot::Hosted(std::string_view domain) const {
  const HostedDomain* const hosted = Accepting(domain);
  if (hosted == nullptr || !hosted->has_primary()) return nullptr;
  if (hosted->name == domain) return hosted;
  const RouteSettings* const route = FindByDomain(settings_.routes, domain);
  return route != nullptr && route->pattern.size() > hosted->name.size() ? nullptr : hosted;
}

const HostedDomain* PolicySnapshot::Accepting(std::string_view domain) const {
  if (const HostedDomain* const hosted = hosted_->Find(domain)) return hosted;
  const HostedDomain* const parent = hosted_->FindParent(domain);
  if (parent == nullptr) return nullptr;
  // The wildcard of the parent itself is no more specific, and would skip the verification.
  const RelayDomainSettings* const relay = FindByDomain(settings_.relay_domains, domain);
  if (relay != nullptr && relay->domain.size() > parent->name.size() + 1) return nullptr;
  if (settings_.own_names.contains(std::string(domain))) return nullptr;
  const bool is_return_domain = std::ranges::any_of(
      settings_.streams->by_name,
      [domain](const auto& stream) { return stream.second.return_domain == domain; });
  return is_return_domain ? nullptr : parent;
}

bool PolicySnapshot::IsTrusted(std::string_view client) const {
  const std::optional<AddressBytes> address = ParseIpAddress(client);
  if (!address) return false;
  return std::any_of(settings_.trusted_networks.begin(), settings_.trusted_networks.end(),
                     [&](const Network& network) { return network.Contains(*address); });
}

const RouteSettings& PolicySnapshot::RouteFor(std::string_view destination) const {
  const RouteSettings& first = FirstRouteFor(destination, std::nullopt);
  return FallbackRecord(first, destination) != nullptr ? *first.fallback : first;
}

const RouteSettings& PolicySnapshot::RouteFor(std::string_view destination,
                                              std::string_view sender) const {
  const RouteSettings& first = FirstRouteFor(destination, sender);
  return FallbackRecord(first, destination) != nullptr ? *first.fallback : first;
}

const Pause* PolicySnapshot::FallbackRecord(const RouteSettings& first,
                                            std::string_view destination) const {
  if (fallbacks_in_use_ == 0 || first.fallback == nullptr) return nullptr;
  const Pause* const record = pauses_->Find(FallbackScope(first, destination));
  return record != nullptr && record->diverts() ? record : nullptr;
}

std::shared_ptr<const PolicySnapshot> PolicySnapshot::WithoutPauses() const {
  return std::make_shared<const PolicySnapshot>(version_, settings_, nullptr, hosted_);
}

std::string PolicySnapshot::DestinationOf(std::string_view address,
                                          const std::string& domain) const {
  if (!routes_by_address_) return domain;
  const std::string key = format(
      "{}@{}", smtp::ToLowerAscii(smtp::UnquoteLocalPart(address.substr(0, address.rfind('@')))),
      domain);
  for (const std::string& one :
       {key, SenderKeyWithoutExtension(key, settings_.recipient_delimiter)}) {
    // The routes of particular senders follow that for all.
    const auto found = settings_.routes.lower_bound(one);
    if (found != settings_.routes.end() && found->second.pattern == one) return one;
  }
  return domain;
}

const HostedDomain* PolicySnapshot::PrimaryFor(const std::string& local_part,
                                               const std::string& domain,
                                               std::optional<std::string_view> sender) const {
  const HostedDomain* const hosted = Hosted(domain);
  if (hosted == nullptr || !routes_by_address_) return hosted;
  const std::string destination = DestinationOf(format("{}@{}", local_part, domain), domain);
  return &FirstRouteFor(destination, sender) == hosted->route.get() ? hosted : nullptr;
}

const RouteSettings& PolicySnapshot::FirstRouteFor(std::string_view destination,
                                                   std::optional<std::string_view> sender) const {
  if (const HostedDomain* hosted = Hosted(destination)) return *hosted->route;
  const std::string_view domain = DomainOfDestination(destination);
  const bool is_address = domain.size() != destination.size();
  if (!is_address && (!routes_by_sender_ || !sender))
    return FindByDomainOrStar(settings_.routes, destination);
  std::vector<std::string> senders = sender ? SenderForms(*sender) : std::vector<std::string>();
  if (!senders.empty() && !settings_.recipient_delimiter.empty()) {
    // After the address itself, and before its domain.
    senders.insert(senders.begin() + 1,
                   SenderKeyWithoutExtension(senders.front(), settings_.recipient_delimiter));
  }
  senders.emplace_back();
  std::string_view pattern = destination;
  while (true) {
    for (const std::string& one : senders) {
      const auto found = settings_.routes.find(RouteKey(pattern, one));
      if (found != settings_.routes.end()) return found->second;
    }
    if (is_address) return FirstRouteFor(domain, sender);
    // `pattern` lies in `destination` until nothing of that is left.
    const size_t dot = pattern.find('.', pattern.starts_with('.') ? 1 : 0);
    if (pattern == "*") break;
    pattern = dot == std::string_view::npos ? std::string_view("*") : pattern.substr(dot);
  }
  return settings_.routes.at("*");
}

const DestinationSettings& PolicySnapshot::DestinationFor(std::string_view destination) const {
  destination = DomainOfDestination(destination);
  if (const HostedDomain* hosted = Hosted(destination)) return *hosted->destination;
  return FindByDomainOrStar(settings_.destinations, destination);
}

const std::string* PolicySnapshot::Suppressed(std::string_view address) const {
  if (settings_.suppressions.empty()) return nullptr;
  for (const std::string& one : FormsWithExtension(this, address)) {
    const auto found = settings_.suppressions.find(one);
    if (found != settings_.suppressions.end()) return &found->second;
  }
  return nullptr;
}

PolicyHolder::PolicyHolder()
    : current_(std::make_shared<const PolicySnapshot>(0, ReadPolicy("").settings)) {}

std::shared_ptr<const PolicySnapshot> PolicyHolder::Current() const {
  MutexLock lock(mutex_);
  return current_;
}

void PolicyHolder::Publish(std::shared_ptr<const PolicySnapshot> snapshot) {
  HOLDFAST_CHECK(snapshot != nullptr);
  MutexLock lock(mutex_);
  current_ = std::move(snapshot);
}

std::string PolicyDiff(std::string_view from_text, std::string_view from_name,
                       std::string_view to_text, std::string_view to_name) {
  constexpr size_t kContextLines = 3;
  const std::string from = CanonicalPolicyText(from_text);
  const std::string to = CanonicalPolicyText(to_text);
  if (from == to) return "";
  const std::vector<DiffLine> lines = LineDiff(SplitLines(from), SplitLines(to)).Lines();
  std::string out = format("--- {}\n+++ {}\n", from_name, to_name);
  size_t i = 0;
  while (i < lines.size()) {
    if (lines[i].side == Side::kBoth) {
      ++i;
      continue;
    }
    const size_t begin = i > kContextLines ? i - kContextLines : 0;
    size_t last_change = i;
    for (size_t j = i; j < lines.size() && j <= last_change + 2 * kContextLines; ++j) {
      if (lines[j].side != Side::kBoth) last_change = j;
    }
    const size_t end = std::min(lines.size(), last_change + kContextLines + 1);
    out += Hunk(lines, begin, end);
    i = end;
  }
  return out;
}

}  // namespace holdfast::node
