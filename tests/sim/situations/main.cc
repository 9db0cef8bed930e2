// `ops/dev bench situations --simulated`: see kUsage.
#include <absl/strings/numbers.h>

#include <algorithm>
#include <iostream>
#include <string>
#include <vector>

#include "base/log.h"
#include "base/text.h"
#include "tests/sim/situations/situation_json.h"
#include "tests/sim/situations/targets.h"

namespace holdfast::raft_test {
namespace {

constexpr char kUsage[] =
    "usage: ops/dev bench situations --simulated [--json] [NAME | SEEDS [FIRST]]\n"
    "Compares simulated delivery with its targets: in the named situations, or in SEEDS drawn "
    "ones\n"
    "from seed FIRST (default 1). With one situation, each refusal is printed. The exit code is 1\n"
    "if a target is missed. --json prints the situations and their targets instead. The names "
    "are:\n";

// Empty if the arguments are wrong.
std::vector<Situation> Select(const std::vector<std::string>& arguments) {
  std::vector<Situation> situations = Situation::Named();
  if (arguments.empty()) return situations;
  std::erase_if(situations,
                [&](const Situation& one) { return arguments != std::vector{one.name}; });
  uint32_t seeds = 0;
  uint64_t first = 1;
  if (arguments.size() <= 2 && absl::SimpleAtoi(arguments[0], &seeds) &&
      (arguments.size() == 1 || absl::SimpleAtoi(arguments[1], &first))) {
    for (uint32_t i = 0; i < seeds; ++i) situations.push_back(Situation::Draw(first + i));
  }
  return situations;
}

int Report(const std::vector<Situation>& situations) {
  size_t in_time = 0;
  size_t in_replies = 0;
  size_t in_both = 0;
  std::pair<double, std::string> slowest;
  for (const Situation& situation : situations) {
    const std::vector<FlowTarget> targets = TargetsOf(situation);
    const SituationRun run =
        RunSituation(situation, SecondsToRun(situation, targets), situations.size() == 1);
    std::cout << situation.Describe();
    if (!run.error.empty()) {
      std::cout << "  FAILED " << run.error << '\n';
      continue;
    }
    const SituationVerdict verdict = Compare(situation, targets, run);
    std::cout << verdict.text << std::flush;
    in_time += verdict.time_ratio <= 1 ? 1 : 0;
    in_replies += verdict.reply_ratio <= 1 ? 1 : 0;
    in_both += std::max(verdict.time_ratio, verdict.reply_ratio) <= 1 ? 1 : 0;
    slowest = std::max(slowest, {verdict.time_ratio, situation.name});
  }
  std::cout << format(
      "\nOf {} situations, {} meet the targets for time, {} those for replies, and {} both.\n"
      "The slowest is {}, with {:.1f} times its target.\n",
      situations.size(), in_time, in_replies, in_both, slowest.second, slowest.first);
  return in_both == situations.size() ? 0 : 1;
}

}  // namespace
}  // namespace holdfast::raft_test

int main(int argc, char** argv) {
  using holdfast::raft_test::Situation;
  holdfast::SetLogLevel(holdfast::LogLevel::kError);
  std::vector<std::string> arguments(argv + 1, argv + argc);
  const bool as_json = std::erase(arguments, "--json") > 0;
  const std::vector<Situation> situations = holdfast::raft_test::Select(arguments);
  if (!situations.empty() && as_json) {
    std::cout << holdfast::raft_test::SituationsAsJson(situations) << '\n';
    return 0;
  }
  if (!situations.empty()) return holdfast::raft_test::Report(situations);
  std::cerr << holdfast::raft_test::kUsage;
  for (const Situation& situation : Situation::Named()) std::cerr << "  " << situation.name << '\n';
  return 2;
}
