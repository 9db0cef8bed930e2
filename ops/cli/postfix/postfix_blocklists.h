// ops/cli/postfix/postfix_blocklists.h
// Converts the DNS blocklists of reject_rbl_client, reject_maps_rbl and postscreen to the policy's
// blocklists. A list is imported if it could refuse an untrusted client's mail for a relay domain.
// Networks that Postfix permitted before every list become blocklist_exceptions.
// Threads: pure functions.
#pragma once

#include <vector>

#include "ops/cli/postfix/postfix_context.h"
#include "ops/cli/postfix/postfix_logins.h"
#include "ops/cli/postfix/postfix_servers.h"

namespace holdfast::cli {

// After WritePostfixAccess(). Returns the zones that contain an access key: they are secrets, and
// appear neither in the policy nor in the report.
std::vector<PostfixSecret> WritePostfixBlocklists(const PostfixContext& context,
                                                  const std::vector<PostfixServer>& servers);

}  // namespace holdfast::cli
