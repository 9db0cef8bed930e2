#include "queue/schedule/destination.h"

#include <algorithm>
#include <utility>

namespace holdfast::queue {

void Lane::PassOver(const ReadyUnit& unit) {
  passed = passed ? Range{std::min(passed->first, unit), std::max(passed->last, unit)}
                  : Range{unit, unit};
}

std::string Destination::BeforeOldestLane() const {
  const auto oldest = std::ranges::min_element(lanes_, {}, [](const auto& one) {
    const Lane& lane = one.second;
    return lane.window.empty() ? lane.passed->first : *lane.window.begin();
  });
  return oldest == lanes_.begin() ? "" : std::prev(oldest)->first;
}

void Destination::Drop(const Lane& lane) {
  if (lane.passed) {
    LeaveUnread(lane.passed->first);
    more = true;
  }
  lanes_.erase(lanes_.find(lane.name));
}

void Destination::DropIdleLanes() {
  std::erase_if(lanes_, [this](const auto& one) {
    const Lane& lane = one.second;
    if (!lane.window.empty()) return false;
    if (lane.passed) forgotten_ = std::min(forgotten_.value_or(read_to_), lane.passed->first);
    return true;
  });
}

void Destination::Insert(Lane& lane, const ReadyUnit& unit) {
  due_of_.emplace(unit.key, Known{unit.due_us, &lane});
  if (lane.window.empty()) ++filled_lanes_;
  lane.window.insert(lane.window.end(), unit);
}

void Destination::Erase(Lane& lane, std::set<ReadyUnit>::iterator unit) {
  due_of_.erase(unit->key);
  lane.window.erase(unit);
  if (lane.window.empty()) --filled_lanes_;
}

bool Destination::Remove(const UnitKey& key) {
  const auto found = due_of_.find(key);
  if (found == due_of_.end()) return false;
  Lane& lane = *found->second.lane;
  Erase(lane, lane.window.find({found->second.due_us, key}));
  if (lane.is_empty()) Drop(lane);
  return true;
}

ReadyUnit Destination::TakeFirst(Lane& lane) {
  const ReadyUnit first = *lane.window.begin();
  Erase(lane, lane.window.begin());
  return first;
}

size_t Destination::Trim(Lane& lane, size_t units_max) {
  size_t dropped = 0;
  for (; lane.window.size() > units_max; ++dropped) {
    lane.PassOver(*lane.window.rbegin());
    Erase(lane, std::prev(lane.window.end()));
  }
  return dropped;
}

size_t Destination::Trim(size_t units_max) {
  if (window_units() <= units_max) return 0;
  const size_t lanes = filled_lanes_;
  size_t one_more = units_max % lanes;
  size_t dropped = 0;
  for (auto& [name, lane] : lanes_) {
    if (lane.window.empty()) continue;
    dropped += Trim(lane, units_max / lanes + (one_more > 0 ? 1 : 0));
    one_more -= std::min<size_t>(one_more, 1);
  }
  return dropped;
}

void Destination::Clear() {
  due_of_.clear();
  lanes_.clear();
  filled_lanes_ = 0;
  read_to_ = kBeforeAllUnits;
  forgotten_.reset();
  waits_for_scope.reset();
  served.clear();
  more = active;
}

bool Destination::HasPassed() const {
  return forgotten_ || std::any_of(lanes_.begin(), lanes_.end(),
                                   [](const auto& one) { return one.second.passed.has_value(); });
}

void Destination::OnRead(const ReadyUnit& from, const ReadyUnit& to) {
  for (auto& [name, lane] : lanes_) {
    std::optional<Lane::Range>& passed = lane.passed;
    if (!passed || passed->first < from || passed->first >= to || lane.has_all_senders) continue;
    passed = passed->last < to ? std::nullopt : std::optional(Lane::Range{to, passed->last});
  }
  if (from <= read_to_) read_to_ = std::max(read_to_, to);
}

void Destination::ReadAgain(absl::Time now) {
  read_again = now;
  if (!HasPassed()) read_to_ = kBeforeAllUnits;
  if (forgotten_) LeaveUnread(*std::exchange(forgotten_, std::nullopt));
  more = true;
}

void Destination::SetRoute(Route route) {
  route_ = std::move(route);
  route_.limits.concurrency_max = std::max<uint32_t>(route_.limits.concurrency_max, 1);
}

uint32_t Destination::WantsMore(size_t units) const {
  return static_cast<uint32_t>(std::min<size_t>(limits().concurrency_max, units));
}

void Destination::OnGrant() {
  ++in_flight_;
  ++granted_in_turn;
  overtaken = 0;
  waits_for_permit = false;
}

}  // namespace holdfast::queue
