// queue/schedule/line.h
// Line holds the destinations that wait for one limit, in the order of their turns. A destination
// joins behind one turn of each sender for each destination that its own sender has there already.
// So a sender with mail for many destinations delays another sender by one turn.
// Threads:  owned by the apply context; pure.
// Lifetime: the destinations outlive their places.
#pragma once

#include <cstddef>
#include <list>
#include <map>
#include <string>

#include "queue/schedule/destination.h"

namespace holdfast::queue {

class Line {
 public:
  using Places = std::list<Destination*>;

  // Both move the destination's place from or to `ring`.
  void Join(Destination& destination, Places& ring, bool at_front);
  void Leave(Destination& destination, Places& ring);
  // Whether the destination's place is one of several of the same sender.
  bool SharesTurn(const Destination& destination) const {
    return CountOf(destination.parked_for) > 1;
  }

  Places& places() { return places_; }
  const Places& places() const { return places_; }

 private:
  size_t CountOf(const std::string& sender) const;

  Places places_;
  std::map<std::string, size_t> senders_;  // How many places each has.
};

}  // namespace holdfast::queue
