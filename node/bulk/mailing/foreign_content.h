// node/bulk/mailing/foreign_content.h
// Checks a mailing's content for what was written for another product: merge tags, Handlebars and
// providers' control fields.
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

// CompileMailing(), and two more checks. Handlebars needs feature level 4. From that level on, a
// provider's control field that asks for more than labels or tracking is refused, unless the
// sender's default route leads to that provider.
absl::StatusOr<smtp::MessageTemplate> CompileForCluster(const admin::CreateMailingRequest& request,
                                                        const MailingParts& parts);

}  // namespace holdfast::node
