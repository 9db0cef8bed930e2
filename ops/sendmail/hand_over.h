// ops/sendmail/hand_over.h
// Submits a message to a node over SMTP, and blocks until the result is known.
// Threads: any; each call has a connection of its own.
// Limits:  HandOverTimes.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "ops/sendmail/submit_target.h"
#include "proto/sendmail.pb.h"

namespace holdfast::sendmail {

struct Offered {
  std::string sender;  // Empty: the null sender.
  std::vector<std::string> recipients;
  EnvelopeOptions options;
  int text = -1;  // A file, read from its beginning.
  uint64_t text_bytes = 0;
  bool eight_bit = false;
};

enum class Taken {
  kYes,
  kLater,    // A temporary failure, or an unknown outcome.
  kRefused,  // A permanent failure.
};

struct RecipientAnswer {
  Taken taken = Taken::kLater;
  bool unknown_recipient = false;  // Refused at RCPT.
  std::string text;                // The reply, or why there was none.
};

struct HandOverTimes {
  int connect_seconds = 5;
  int answer_seconds = 30;
};

struct HandedOver {
  bool reached = false;                  // An SMTP session was established.
  std::vector<RecipientAnswer> answers;  // In the order of the recipients.
};

// Calls `settle` with the results before QUIT, and returns them. Until QUIT the node recognizes a
// resubmission by its content, so a crash before `settle` has saved them causes no duplicate.
HandedOver HandOver(const SubmitTarget& target, const Offered& offered, const HandOverTimes& times,
                    const std::function<void(const HandedOver&)>& settle);

}  // namespace holdfast::sendmail
