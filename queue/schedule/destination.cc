#include "queue/schedule/destination.h"

#include <algorithm>
#include <utility>

namespace holdfast::queue {
namespace {

void Lower(std::optional<ReadyUnit>* place, const ReadyUnit& unit) {
  *place = *place ? std::min(**place, unit) : unit;
}

}  // namespace

size_t Destination::DropLanes() {
  return std::erase_if(lanes_, [this](const auto& one) {
    const Lane& lane = one.second;
    if (lane.name.empty() || !lane.window.empty()) return false;
    if (lane.passed) Lower(&forgotten_, *lane.passed);
    return true;
  });
}

bool Destination::Insert(const ReadyUnit& unit) {
  Lane& lane = unsorted();
  if (!due_of_.emplace(unit.key, Known{unit.due_us, &lane}).second) return false;
  lane.window.insert(unit);
  return true;
}

bool Destination::Remove(const UnitKey& key) {
  const auto found = due_of_.find(key);
  if (found == due_of_.end()) return false;
  found->second.lane->window.erase({found->second.due_us, key});
  due_of_.erase(found);
  return true;
}

ReadyUnit Destination::TakeFirst(Lane& lane) {
  const ReadyUnit first = *lane.window.begin();
  lane.window.erase(lane.window.begin());
  due_of_.erase(first.key);
  return first;
}

void Destination::MoveFirst(Lane& lane) {
  auto unit = unsorted().window.extract(unsorted().window.begin());
  due_of_.at(unit.value().key).lane = &lane;
  lane.window.insert(std::move(unit));
}

size_t Destination::Trim(Lane& lane, size_t units_max) {
  size_t dropped = 0;
  while (lane.window.size() > units_max) {
    const auto last = std::prev(lane.window.end());
    lane.PassOver(*last);
    due_of_.erase(last->key);
    lane.window.erase(last);
    ++dropped;
  }
  if (dropped > 0 && lane.name.empty()) more = true;
  return dropped;
}

size_t Destination::Trim(size_t units_max) {
  if (window_units() <= units_max) return 0;
  const auto lanes = static_cast<size_t>(std::count_if(
      lanes_.begin(), lanes_.end(), [](const auto& one) { return !one.second.window.empty(); }));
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
  read_to_.reset();
  forgotten_.reset();
  more = active;
}

bool Destination::HasPassed() const {
  return forgotten_ || std::any_of(lanes_.begin(), lanes_.end(),
                                   [](const auto& one) { return one.second.passed.has_value(); });
}

std::optional<ReadyUnit> Destination::ReadTo() const {
  return HasPassed() ? read_to_ : std::nullopt;
}

void Destination::OnRead(const std::optional<ReadyUnit>& from, const ReadyUnit& to, bool complete) {
  const bool is_on = !from || !read_to_ || to >= *read_to_;
  for (auto& [name, lane] : lanes_) {
    if (!lane.passed || (from && *lane.passed < *from) || *lane.passed >= to) continue;
    // The lane's units are known up to `to`, but not between there and the position to which other
    // lanes were read.
    lane.passed = is_on ? std::nullopt : std::optional(to);
  }
  if (!is_on) return;
  read_to_ = to;
  more = !complete;
}

void Destination::LeaveUnread(const ReadyUnit& unit) {
  if (read_to_) Lower(&read_to_, unit);
}

void Destination::ReadAgain() {
  if (forgotten_ && !more) Lower(&read_to_, *std::exchange(forgotten_, std::nullopt));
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
