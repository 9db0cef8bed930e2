// ops/cli/postfix/postfix_milters.h
// Converts smtpd_milters and non_smtpd_milters, with their timeouts and default actions, to the
// policy's milters.
//
// The policy selects milters by trust, not by listener. A milter therefore filters every client
// that could reach one of the services that used it, and each further service is noted.
// Threads: pure functions.
#pragma once

#include <vector>

#include "ops/cli/postfix/postfix_context.h"
#include "ops/cli/postfix/postfix_servers.h"

namespace holdfast::cli {

// After WritePostfixAccess().
void WritePostfixMilters(const PostfixContext& context, const std::vector<PostfixServer>& servers);

}  // namespace holdfast::cli
