// node/bulk/mailing/mailing_input.h
// Checks what a request says about a mailing, and converts it to the stored form.
// Threads: pure functions.
// Errors:  kInvalidArgument, with a message that begins with the field: "subject: ...".
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "proto/command.pb.h"
#include "proto/mailing.pb.h"
#include "smtp/compose/message_template.h"
#include "smtp/mime/header_edits.h"

namespace holdfast::node {

inline constexpr size_t kMailingBatchBytesMax = 4 << 20;
inline constexpr int kMailingProblemsMax = 100;
inline constexpr size_t kMailingLabelBytesMax = 255;  // Of the name, and of each tag.
inline constexpr int kMailingTagsMax = 16;
inline constexpr size_t kMailingMetadataBytesMax = 8 << 10;
inline constexpr absl::Duration kMailingStartAheadMax = absl::Hours(30 * 24);

using RequestRecipients = google::protobuf::RepeatedPtrField<admin::MailingRecipient>;
using StoredRecipients = std::vector<command::MailingRecipient>;

absl::StatusOr<smtp::MessageTemplate> CompileMailing(const admin::MailingContent& content);
// The name, tags and metadata.
absl::Status CheckMailingLabels(const admin::CreateMailingRequest& request);

// In microseconds since 1970; 0: not given.
struct MailingTimes {
  int64_t start_us = 0;
  int64_t not_after_us = 0;
};
absl::StatusOr<MailingTimes> ReadMailingTimes(const admin::StartMailingRequest& request,
                                              absl::Time now);

struct RecipientRules {
  std::string unsubscribe_url;  // The stream's; may be empty.
  bool skip_invalid = false;
  bool keep_duplicates = false;
  uint64_t message_bytes_max = std::numeric_limits<uint64_t>::max();
  // Asked before each recipient. If it returns true, the check ends with kUnavailable.
  std::function<bool()> is_late = [] { return false; };
  // Applies the policy's rules and routes to a valid recipient. An error makes it invalid, except
  // that kUnavailable ends the check.
  std::function<absl::Status(const smtp::MessageTemplate&, const admin::MailingRecipient&,
                             command::MailingRecipient*)>
      readdress = nullptr;
  std::vector<uint32_t>* valid_rows = nullptr;  // Unless null, gets the index of each valid one.
};
// Returns the valid recipients, and puts the counts and problems into `response`. If the error is
// about recipients, the response is marked as refused.
absl::StatusOr<StoredRecipients> CheckMailingRecipients(const smtp::MessageTemplate& compiled,
                                                        const RequestRecipients& recipients,
                                                        const RecipientRules& rules,
                                                        admin::MailingResponse* response);

// Counts an invalid recipient, and lists it unless the response has kMailingProblemsMax.
void AddMailingProblem(uint32_t index, std::string_view address, std::string_view text,
                       admin::MailingResponse* response);
// Marks a response with problems as refused, and returns the error.
absl::Status RefuseRecipients(admin::MailingResponse* response);

// Sets the response's `preview`. The URL gets no token, so it cannot unsubscribe anybody.
absl::Status PreviewMailing(const smtp::MessageTemplate& compiled,
                            const command::MailingRecipient& to, const smtp::HeaderEdits& edits,
                            std::string_view unsubscribe_url, absl::Time now,
                            admin::MailingResponse* response);

// Divides the recipients of one request, so that several groups deliver them.
std::vector<StoredRecipients> SplitIntoBatches(StoredRecipients recipients);
size_t BytesOf(const StoredRecipients& recipients);

// SHA-256 of what makes two requests the same.
std::string MailingDigest(const admin::CreateMailingRequest& request);
std::string MailingDigest(const RequestRecipients& recipients);
// "M" and 75 bits of a hash of both, in the form of a queue id.
std::string HashedMailingId(std::string_view owner, std::string_view key);

}  // namespace holdfast::node
