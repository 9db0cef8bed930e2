// node/security/domains/domain_signer.h
// Selects the DKIM key that a domain check examines, even if that key does not sign yet.
// Threads: pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "node/replication/control/records.h"
#include "smtp/dkim/dkim_signature.h"

namespace holdfast::node {

// An RSA key of the domain or its nearest parent that waits for its DNS record.
std::optional<smtp::DkimName> FindWaitingKey(const RecordSnapshot& records,
                                             std::string_view domain);

// The domain whose key signs mail of this domain, or will once its record is published. Without
// such a key, `domain` itself.
std::string SignerOf(const RecordSnapshot& records, std::string_view domain);

}  // namespace holdfast::node
