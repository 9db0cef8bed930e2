// The metrics of OverviewCache. Names are an interface of the project.
#include <string>
#include <utility>

#include "node/admin/overview/overview_cache.h"

namespace holdfast::node {
namespace {

constexpr std::string_view kSumHelp =
    " Counts the groups that this node leads; sum over the nodes.";
constexpr std::string_view kMaxHelp =
    " Covers the groups that this node leads; take the maximum over the nodes.";

std::string Help(std::string_view what, std::string_view how) {
  return std::string(what) + std::string(how);
}

std::vector<MetricSample> OutcomeSamples(const TrafficStats& figures) {
  std::vector<MetricSample> samples;
  const auto outcomes = figures.Ask([](const MailFigures& one) { return one.Outcomes(); });
  for (const auto& [destination, counts] : outcomes) {
    for (const auto& [name, count] :
         {std::pair<const char*, uint64_t>{"delivered", counts.delivered},
          {"deferred", counts.deferred},
          {"bounced", counts.bounced},
          {"expired", counts.expired}}) {
      samples.push_back(
          {{{"destination", destination}, {"outcome", name}}, static_cast<double>(count)});
    }
  }
  return samples;
}

std::vector<MetricSample> BounceSamples(const TrafficStats& figures) {
  std::vector<MetricSample> samples;
  for (const auto& [name, count] :
       figures.Ask([](const MailFigures& one) { return one.bounces(); })) {
    samples.push_back({{{"class", std::string(name)}}, static_cast<double>(count)});
  }
  return samples;
}

}  // namespace

void OverviewCache::AddMetrics(MetricRegistry& registry) {
  const auto add_total = [&](std::string_view name, std::string_view what,
                             uint64_t queue::Totals::* count) {
    registry.AddGaugeFunction(name, Help(what, kSumHelp), [this, count] {
      return static_cast<double>(maker_.LedTotals().*count);
    });
  };
  add_total("holdfast_led_messages", "Messages in the queue.", &queue::Totals::messages);
  add_total("holdfast_led_recipients", "Queued recipients.", &queue::Totals::recipients);
  registry.AddGaugeFunction(
      "holdfast_led_oldest_seconds",
      Help("Age of the oldest message that is not held, accurate to a minute plus 12%.", kMaxHelp),
      [this] { return Samples()->led_oldest; });
  const auto add_series = [&](std::string_view name, std::string_view what, std::string_view how,
                              std::vector<MetricSample> QueueSamples::* samples) {
    registry.AddSeriesFunction(name, Help(what, how), MetricKind::kGauge,
                               [this, samples] { return *Samples().*samples; });
  };
  add_series("holdfast_destination_recipients",
             "Queued recipients of the 50 largest destinations, and of all others together.",
             kSumHelp, &QueueSamples::destination_recipients);
  add_series("holdfast_destination_oldest_seconds",
             "Age of a destination's oldest message that is not held.", kMaxHelp,
             &QueueSamples::destination_oldest);
  add_series("holdfast_provider_recipients",
             "Queued recipients at the domains of a large mailbox provider.", kSumHelp,
             &QueueSamples::provider_recipients);
  add_series("holdfast_provider_oldest_seconds",
             "Age of a large mailbox provider's oldest message that is not held.", kMaxHelp,
             &QueueSamples::provider_oldest);
  registry.AddSeriesFunction(
      "holdfast_outcomes_total",
      Help("Outcomes of recipients at 200 large destinations, and at all others together.",
           kSumHelp),
      MetricKind::kCounter, [this] { return OutcomeSamples(parts_.figures); });
  registry.AddSeriesFunction(
      "holdfast_bounces_total", Help("Bounced recipients, by bounce class.", kSumHelp),
      MetricKind::kCounter, [this] { return BounceSamples(parts_.figures); });
}

std::shared_ptr<const QueueSamples> OverviewCache::Samples() {
  static const auto* const kNone =
      new std::shared_ptr<const QueueSamples>(std::make_shared<const QueueSamples>());
  const absl::Duration now = clock_.SinceBoot();
  MutexLock lock(mutex_);
  scraped_ = now;
  if (SamplesAreDue(now)) changed_.NotifyAll();
  return samples_ == nullptr || now - sampled_ > kScrapesAgainWithin ? *kNone : samples_;
}

}  // namespace holdfast::node
