#include "node/outbound/outcomes/refusal_watch.h"

#include <algorithm>
#include <functional>
#include <set>

#include "base/text.h"

namespace holdfast::node {
namespace {

using Answer = RefusalWatch::Answer;

// A block of all senders needs this many rejected domains, and this ratio to accepted ones.
constexpr size_t kSendersLeast = 5;
constexpr size_t kRefusedForOneTaken = 4;

std::string PairOf(std::string_view destination, std::string_view sender) {
  return format("{} {}", destination, sender);
}

bool IsRefusal(Answer answer) {
  return answer == Answer::kRefusesUs || answer == Answer::kRefusesSender;
}

}  // namespace

bool RefusalWatch::IsRefusal(const TargetState& place, bool of_everybody) const {
  const std::deque<Said>& answers = place.answers;
  if (answers.size() < options_.answers_least) return false;
  const auto is_most = [&answers](auto is_counted) {
    const auto count = std::count_if(answers.begin(), answers.end(), is_counted);
    return 2 * static_cast<size_t>(count) > answers.size();
  };
  if (!of_everybody) {
    return is_most([](const Said& one) { return one.answer == Answer::kRefusesSender; });
  }
  if (is_most([](const Said& one) { return one.answer == Answer::kRefusesUs; })) return true;
  if (!is_most([](const Said& one) { return node::IsRefusal(one.answer); })) return false;
  std::set<uint64_t> refused;
  std::set<uint64_t> taken;
  for (const Said& one : answers) {
    if (node::IsRefusal(one.answer)) refused.insert(one.sender);
    if (one.answer == Answer::kTaken) taken.insert(one.sender);
  }
  return refused.size() >= std::max(kSendersLeast, kRefusedForOneTaken * taken.size());
}

bool RefusalWatch::Count(Places& places, const std::string& name, const Said& said,
                         bool is_refusal) {
  auto found = places.find(name);
  if (found == places.end()) {
    if (!is_refusal || places.size() >= options_.places_max) return false;
    found = places.try_emplace(name).first;
  }
  TargetState& place = found->second;
  if (place.refuses) {
    if (said.answer != Answer::kTaken) return false;
    places.erase(found);
    return true;
  }
  place.answers.push_back(said);
  if (place.answers.size() > options_.answers) place.answers.pop_front();
  if (std::none_of(place.answers.begin(), place.answers.end(),
                   [](const Said& one) { return node::IsRefusal(one.answer); })) {
    places.erase(found);
    return false;
  }
  place.refuses = IsRefusal(place, &places == &places_);
  if (place.refuses) place.answers.clear();
  return place.refuses;
}

void RefusalWatch::OnAnswer(const std::string& destination, const std::string& sender,
                            Answer answer) {
  const Said said{answer, std::hash<std::string>()(sender)};
  if (Count(places_, destination, said, node::IsRefusal(answer))) ++changes_;
  if (answer == Answer::kRefusesSender || !senders_.empty()) {
    Count(senders_, PairOf(destination, sender), said, answer == Answer::kRefusesSender);
  }
}

void RefusalWatch::Assume(const std::string& destination, const std::string& sender) {
  Places& places = sender.empty() ? places_ : senders_;
  TargetState& place = places[sender.empty() ? destination : PairOf(destination, sender)];
  if (place.refuses) return;
  place.refuses = true;
  place.answers.clear();
  if (sender.empty()) ++changes_;
}

bool RefusalWatch::Refuses(std::string_view destination) const {
  const auto found = places_.find(destination);
  return found != places_.end() && found->second.refuses;
}

bool RefusalWatch::Refuses(std::string_view destination, std::string_view sender) const {
  const auto found = senders_.find(PairOf(destination, sender));
  return found != senders_.end() && found->second.refuses;
}

}  // namespace holdfast::node
