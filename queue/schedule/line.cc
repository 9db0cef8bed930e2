#include "queue/schedule/line.h"

#include <iterator>

namespace holdfast::queue {

size_t Line::CountOf(const std::string& sender) const {
  const auto found = senders_.find(sender);
  return found == senders_.end() ? 0 : found->second;
}

void Line::Join(Destination& destination, Places& ring, bool at_front) {
  const std::string* sender = nullptr;
  size_t fewest = 0;
  for (const auto& [name, lane] : destination.lanes()) {
    const size_t count = CountOf(lane.originator->sender_domain);
    if (sender != nullptr && count >= fewest) continue;
    sender = &lane.originator->sender_domain;
    fewest = count;
    if (count == 0) break;
  }
  destination.parked_for = sender == nullptr ? "" : *sender;
  // One whose mail is not read yet may belong to the largest sender.
  const size_t ahead = at_front            ? 0
                       : sender == nullptr ? places_.size()
                                           : (fewest + 1) * senders_.size();
  const auto place = ahead >= places_.size()
                         ? places_.end()
                         : std::next(places_.begin(), static_cast<ptrdiff_t>(ahead));
  places_.splice(place, ring, destination.place);
  ++senders_[destination.parked_for];
}

void Line::Leave(Destination& destination, Places& ring) {
  const auto found = senders_.find(destination.parked_for);
  if (--found->second == 0) senders_.erase(found);
  ring.splice(ring.end(), places_, destination.place);
}

}  // namespace holdfast::queue
