// queue/state/subqueue.h
// A *subqueue* is the mail of one stream, or of one mailing or campaign in it. Each has its own
// range in the unit lists and its own index of due destinations, so the scheduler never reads the
// rows of one subqueue to find the mail of another. A unit stays in its subqueue for life. Mail
// outside streams is in the *default* subqueue, which has no name.
// Threads: values.
#pragma once

#include <compare>
#include <cstdint>
#include <string>

namespace holdfast::queue {

// The classes of the list key, besides 0 for the default subqueue. They do not order the mail.
inline constexpr uint8_t kBulkClass = 1;
inline constexpr uint8_t kTransactionalClass = 2;

struct Subqueue {
  bool bulk = false;
  std::string stream = {};   // Empty: the default subqueue.
  std::string mailing = {};  // See command::Envelope; empty: none.

  bool is_default() const { return stream.empty(); }
  uint8_t unit_class() const {
    if (is_default()) return 0;
    return bulk ? kBulkClass : kTransactionalClass;
  }
  auto operator<=>(const Subqueue&) const = default;
};

}  // namespace holdfast::queue
