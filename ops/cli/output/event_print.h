// ops/cli/output/event_print.h
// Formats a mail event as one line:
//
//   17 Dec 09:14:02.113  accepted    from news@shop.example  to jane@big.example  38 KiB  node 2
//   17 Dec 09:14:03.920  deferred    mx1.big.example [203.0.113.9]:25  421 4.7.0 try again later
//
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <string>

#include "ops/cli/output/node_names.h"
#include "proto/history.pb.h"

namespace holdfast::cli {

struct EventStyle {
  absl::TimeZone zone;
  // Include the queue id and the recipient, for lists that mix several.
  bool with_message = false;
  bool with_recipient = false;
  MemberNames names = {};
};

std::string EventLine(const admin::MailEvent& event, const EventStyle& style);
// "17 Dec 09:14:02.113"
std::string MomentText(const google::protobuf::Timestamp& time, absl::TimeZone zone);

}  // namespace holdfast::cli
