// node/bulk/mailing/control_headers.h
// Turns providers' control fields among a mailing's headers into its tags and metadata, unless the
// next hop is that provider.
// Threads: thread-safe. Errors: kInvalidArgument names a field that a mailing cannot honour.
#pragma once

#include <string>

#include "base/status.h"
#include "node/bulk/mailing/mailing_input.h"
#include "node/bulk/mailing/mailing_parts.h"
#include "node/bulk/mailing/mailing_rules.h"

namespace holdfast::node {

absl::StatusOr<admin::CreateMailingRequest> WithoutControlHeaders(
    const MailingParts& parts, admin::CreateMailingRequest request);
// For a draft's batch. `from` and `metadata` are the mailing's.
absl::Status TakeRecipientControls(const MailingParts& parts, const std::string& from,
                                   const std::string& metadata, RequestRecipients& recipients);

// For the headers that those two have left. Adds the providers to which they bind a message, and
// fails as CheckFieldAgainstRules() does (provider_fields.h).
absl::Status BindToProviders(
    const MailingRules& rules,
    const google::protobuf::RepeatedPtrField<admin::MailingHeader>& headers,
    google::protobuf::RepeatedPtrField<std::string>* providers);

}  // namespace holdfast::node
