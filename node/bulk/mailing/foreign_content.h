// node/bulk/mailing/foreign_content.h
// Checks a mailing's content for the merge tags of another product.
// Threads: thread-safe.
#pragma once

#include <string>

#include "proto/mailing.pb.h"

namespace holdfast::node {

// A warning that names the first merge tags of other products, such as *|FNAME|*. Empty: none.
std::string ForeignTagsWarning(const admin::MailingContent& content);

}  // namespace holdfast::node
