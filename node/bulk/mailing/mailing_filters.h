// node/bulk/mailing/mailing_filters.h
// MailingFilters has the policy servers and milters check a mailing before it is stored. Each
// recipient's message is rendered, and is one transaction of a trusted client for them.
//
// A mailing stores a template and not its messages, so the only change that it can take over is an
// added header field. It is refused if a filter discards, quarantines, signs or otherwise changes a
// message. docs/design/mailings.md gives the reasons.
//
// Threads:  thread-safe. Check() blocks, and its transactions run on the executors.
// Lifetime: the sources and executors outlive every call.
// Limits:   a call has kMailingFilterSessionsMax sessions, each with one rendered message.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <cstddef>
#include <functional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/status.h"
#include "node/replication/env/node_env.h"
#include "proto/command.pb.h"
#include "smtp/compose/message_template.h"
#include "smtp/server/session_check.h"

namespace holdfast::node {

inline constexpr size_t kMailingFilterSessionsMax = 8;

struct FilteredMailing {
  const command::MailingDefinition& definition;
  const smtp::MessageTemplate& compiled;
  std::string unsubscribe_url;  // The stream's. The filters see it without a token.
  absl::Time deadline;          // Of the request, which needs some time afterwards.
};

class MailingFilters {
 public:
  struct Parts : NodeEnv {
    // In the order in which they are asked.
    std::function<std::vector<smtp::SessionCheckSource*>()> sources;
    std::vector<boost::asio::any_io_executor> executors;
    std::function<std::string()> next_queue_id;
  };

  explicit MailingFilters(Parts parts) : parts_(std::move(parts)) {}

  // Whether the policy has a milter or a policy server for trusted clients.
  bool Apply() const;
  // For each recipient, why a filter refuses that address; empty if none does. The others get the
  // fields that the filters have added.
  // Errors: kPermissionDenied: a filter refuses the sender or a message, or wants what a mailing
  //         cannot do. kUnavailable: one defers or fails, or the time has run out.
  absl::StatusOr<std::vector<std::string>> Check(
      const FilteredMailing& mailing, std::span<command::MailingRecipient* const> recipients);

  // Makes Check() return soon.
  void Stop() { stopping_ = true; }

 private:
  const Parts parts_;
  std::atomic<bool> stopping_{false};
};

}  // namespace holdfast::node
