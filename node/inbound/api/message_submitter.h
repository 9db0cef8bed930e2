// node/inbound/api/message_submitter.h
// MessageSubmitter queues one finished MIME message for a request of the HTTP API. The message
// passes the same checks as an SMTP submission by the same user: admission, allowed senders, the
// From field, limits, streams and milters. It gets a Received field, and Date and Message-ID if
// they are missing. All recipients are accepted, or none.
// Threads: thread-safe. Submit() blocks until the message is committed or refused.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "node/inbound/api/idempotency.h"
#include "node/inbound/api/response.h"
#include "smtp/compose/draft.h"
#include "smtp/server/envelope.h"

namespace holdfast::node {

inline constexpr absl::Duration kSendAtAheadMax = absl::Hours(30 * 24);

// Takes the place of the link while a request is checked.
inline constexpr std::string_view kStandInUnsubscribeUrl = "https://unsubscribe.invalid/";

// For a message that refers to the unsubscribe link, which only Submit() can make.
struct UnsubscribeLinkUse {
  std::string tag;  // What asks for the link, as the sender wrote it.
  // Returns the draft with this URL. An empty one means that there is no link.
  std::function<absl::StatusOr<smtp::Draft>(std::string_view url)> draft_with;
  bool is_option = false;  // Without a link, the message is sent, and `tag` is an ignored option.
};

struct ApiMessage {
  std::string sender;                   // The envelope sender: a bare address.
  std::vector<std::string> recipients;  // Bare addresses.
  std::string content;                  // Bare CR and LF become CRLF.
  std::string stream;                   // Empty: the user's default.
  std::string campaign;                 // As X-Holdfast-Campaign; may be empty.
  std::vector<std::string> tags;
  std::string metadata;               // A JSON object, or empty.
  std::optional<absl::Time> send_at;  // At most 30 days ahead.
  std::optional<IdempotencyClaim> idempotency;
  // Only checks sender, recipients, From field and size. Nothing is queued or counted.
  bool dry_run = false;
  bool ignores_opt_outs = false;      // As in command::Envelope.
  bool has_unsubscribe_link = false;  // Set by Submit() if it has added one to the content.
  // What `content` was composed from, if the request asks for tracking. Submit() composes it again
  // if the message may be tracked.
  std::optional<smtp::Draft> draft;
  smtp::Tracking tracking;
  smtp::UnsubscribeTargets unsubscribe_targets;  // Those in the request's variables.
  std::string queue_id;                          // Set by Submit() if the content refers to it.
  std::optional<UnsubscribeLinkUse> link;        // If set, Submit() composes `content` again.
  std::vector<std::string> ignored_options;      // As in command::Envelope.
};

struct SubmitResult {
  // If set, nothing was queued, unless its code is "outcome_unknown".
  std::optional<ApiProblem> problem;
  std::string queue_id;
  std::string message_id;  // With angle brackets.
  bool repeated = false;   // These are the ids of an earlier request with the same key.
};

class MessageSubmitter {
 public:
  virtual ~MessageSubmitter() = default;
  // `client`: ApiRequest::client.
  virtual SubmitResult Submit(const smtp::ClientFacts& client, ApiMessage message) = 0;
};

}  // namespace holdfast::node
