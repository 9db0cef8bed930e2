// node/bulk/mailing/foreign_content.h
// Checks a mailing's content for what was written for another product: merge tags and Handlebars.
// Threads: thread-safe.
#pragma once

#include <string>

#include "base/status.h"
#include "node/bulk/mailing/mailing_parts.h"
#include "proto/mailing.pb.h"
#include "smtp/compose/message_template.h"

namespace holdfast::node {

// A warning that names the first merge tags of other products, such as *|FNAME|*. Empty: none.
std::string ForeignTagsWarning(const admin::MailingContent& content);

// As CompileMailing(), but refuses a dialect that the feature level does not have.
absl::StatusOr<smtp::MessageTemplate> CompileForCluster(const admin::CreateMailingRequest& request,
                                                        const MailingParts& parts);

}  // namespace holdfast::node
