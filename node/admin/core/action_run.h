// node/admin/core/action_run.h
// One action on queued mail, which may take several calls, with the totals for its audit record. It
// is carried in the cursor, so any node can continue it.
// Threads: values; pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "proto/admin.pb.h"

namespace holdfast::node {

struct ActionRun {
  int64_t begun_us = 0;  // 0: not yet.
  // Totals of what was changed so far.
  uint64_t messages = 0;
  uint64_t recipients = 0;

  // Removes and parses the prefix that ToCursor() added. Other cursors are left unchanged.
  static ActionRun Take(std::string* cursor);
  std::string ToCursor(const std::string& cursor) const;

  // "--sender a@b.test: 120 messages, 130 recipients". `unsure`: messages that may have changed
  // too.
  std::string Detail(const std::string& choice, uint64_t unsure) const;
};

// The selection as command line options: "--sender a@b.test --older-than 3600s".
std::string ChoiceText(const admin::QueueActionRequest& request);

}  // namespace holdfast::node
