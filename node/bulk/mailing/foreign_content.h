// node/bulk/mailing/foreign_content.h
// Finds what a mailing's content has for another product, and what recipients would get unchanged.
// Threads: pure functions.
#pragma once

#include <string>

#include "base/status.h"
#include "node/config/settings.h"
#include "proto/mailing.pb.h"

namespace holdfast::node {

// A warning that names the first merge tags of other products, such as *|FNAME|*. Empty: none.
std::string ForeignTagsWarning(const admin::MailingContent& content);

// Refuses a provider's control field, such as X-SMTPAPI, that asks for more than labels or
// tracking, unless `route` leads to that provider.
absl::Status CheckProviderFields(const admin::CreateMailingRequest& request,
                                 const RouteSettings& route);

}  // namespace holdfast::node
