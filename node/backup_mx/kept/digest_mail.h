// node/backup_mx/kept/digest_mail.h
// Writes a digest as a plain ASCII message from the null sender. Addresses and replies stay on
// their own lines, and never become part of a header field or of a command.
// Threads: a pure function.
// Limits:  it names 50 domains, those with new findings first, and lists 100 recipients of each
//          kind. The rest is counted.
#pragma once

#include <string>

#include "node/backup_mx/kept/digest.h"

namespace holdfast::node {

// Adds the message to a `digest` that has all its other fields, and returns the content. Does
// nothing if the audience has no valid address.
std::string AddDigestMail(const DigestInput& input, const DigestAudience& audience,
                          const command::DigestState& last, command::Digest* digest);

}  // namespace holdfast::node
