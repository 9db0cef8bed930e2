#include "node/admin/overview/queue_samples.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

#include "node/admin/overview/providers.h"

namespace holdfast::node {
namespace {

struct Sum {
  uint64_t recipients = 0;
  absl::Time oldest = absl::InfiniteFuture();

  void Add(const DestinationQueue& one) {
    recipients += one.led_recipients;
    oldest = std::min(oldest, one.led_oldest);
  }
};

double SecondsSince(absl::Time oldest, absl::Time now) {
  return oldest >= now ? 0 : absl::ToDoubleSeconds(now - oldest);
}

void AddSamples(std::string_view label, const std::map<std::string_view, Sum>& sums, absl::Time now,
                std::vector<MetricSample>* recipients, std::vector<MetricSample>* oldest) {
  for (const auto& [name, sum] : sums) {
    const MetricLabels labels = {{std::string(label), std::string(name)}};
    recipients->push_back({labels, static_cast<double>(sum.recipients)});
    oldest->push_back({labels, SecondsSince(sum.oldest, now)});
  }
}

}  // namespace

std::vector<std::string> LargestOf(const QueueByDestination& look, size_t max) {
  std::vector<std::pair<uint64_t, std::string_view>> order;
  order.reserve(look.destinations.size());
  for (const auto& [name, one] : look.destinations) order.emplace_back(one.recipients, name);
  const size_t count = std::min(max, order.size());
  std::partial_sort(order.begin(), order.begin() + static_cast<ptrdiff_t>(count), order.end(),
                    [](const auto& a, const auto& b) {
                      return a.first == b.first ? a.second < b.second : a.first > b.first;
                    });
  std::vector<std::string> largest;
  for (size_t i = 0; i < count; ++i) largest.emplace_back(order[i].second);
  return largest;
}

QueueSamples SamplesOf(const QueueByDestination& look,
                       const std::unordered_map<std::string, std::string>& hosts) {
  const std::vector<std::string> largest = LargestOf(look, QueueSamples::kDestinationsMax);
  std::map<std::string_view, Sum> destinations = {{"other", {}}};
  for (const std::string& name : largest) destinations.try_emplace(name);
  std::map<std::string_view, Sum> providers = {{"other", {}}};
  for (const auto& [name, one] : look.destinations) {
    const auto named = destinations.find(name);
    (named == destinations.end() ? destinations.at("other") : named->second).Add(one);
    const auto host = hosts.find(name);
    providers[ProviderOf(name, host == hosts.end() ? "" : host->second)].Add(one);
  }
  QueueSamples samples;
  AddSamples("destination", destinations, look.taken, &samples.destination_recipients,
             &samples.destination_oldest);
  AddSamples("provider", providers, look.taken, &samples.provider_recipients,
             &samples.provider_oldest);
  samples.led_oldest = SecondsSince(look.led_oldest, look.taken);
  return samples;
}

}  // namespace holdfast::node
