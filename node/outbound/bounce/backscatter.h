// node/outbound/bounce/backscatter.h
// Backscatter protection: an untrusted client's mail for a hosted domain causes a DSN only if its
// sender passed SPF on arrival, and that DSN returns only the header. This holds for failure, delay
// and success DSNs, unless the domain's profile has `dsn: ALWAYS`. The profile is looked up when
// the DSN is due, and the SPF result is the one in the envelope.
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <vector>

#include "node/outbound/bounce/notice_writer.h"
#include "node/replication/control/policy.h"
#include "proto/command.pb.h"

namespace holdfast::node {

// Below feature level 4, failed mail whose DSN is withheld is kept this long.
inline constexpr absl::Duration kKeepUnreportedFor = absl::Hours(7 * 24);

enum class DsnRestriction { kNone, kHeaderOnly, kWithheld };

// For a DSN to the sender about the envelope's recipient with this index.
DsnRestriction DsnRestrictionFor(const command::Envelope& envelope, uint32_t recipient,
                                 const PolicySnapshot& policy);

// Records in the command which of `facts` would have caused a DSN that is withheld, and has such
// mail kept if it failed. `facts` are those given to NoticeWriter::Make().
void MarkWithheldDsns(const command::Envelope& envelope, const std::vector<NoticeFact>& facts,
                      const PolicySnapshot& policy, command::AttemptOutcome* outcome);
void MarkWithheldDsns(const command::Envelope& envelope, const std::vector<NoticeFact>& facts,
                      const PolicySnapshot& policy, command::Bounce* bounce);

}  // namespace holdfast::node
