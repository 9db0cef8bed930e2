// ops/sendmail/mailq_format.h
// The queue listing of Postfix's mailq, as with enable_long_queue_ids. Monitoring programs read its
// last line, so only a listing of the whole queue may have a total.
//
//   ----Queue ID----- --Size-- ---Arrival Time---- --Sender/Recipient------
//   01J9ABCDEFGHJKMN      2048 Fri Jan  2 03:04:05 anna@example.com
//                                                            (451 4.7.1 try later)
//                                                  ben@example.org
//
//   -- 2 Kbytes in 1 Request.
//
// Threads: values. Times are in the local time zone.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace holdfast::sendmail {

struct MailqEntry {
  struct Recipient {
    std::string address;
    std::string reason;  // Why it waits; may be empty.
  };

  std::string id;  // Followed by '*' if the message is active, and by '!' if it is held.
  uint64_t bytes = 0;
  int64_t arrival = 0;  // Unix time.
  std::string sender;   // Empty: the null sender.
  std::vector<Recipient> recipients;
};

// The lines of one message, and an empty line. Control characters become '?'.
std::string MailqText(const MailqEntry& entry);

// Joins entries, also those of other listings, under one heading and one total.
class MailqListing {
 public:
  // Takes whole lines, and returns what to print for them. It drops headings and totals.
  std::string Add(std::string_view lines);
  // The last line that was added was a total, so that listing was complete.
  bool saw_total() const { return saw_total_; }
  // The last line, for all that was added.
  std::string Total() const;

 private:
  uint64_t messages_ = 0;
  uint64_t bytes_ = 0;
  bool saw_total_ = false;
};

}  // namespace holdfast::sendmail
