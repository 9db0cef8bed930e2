// node/security/dkim/dkim_records.h
// Access to the DKIM keys in the record store: kind "dkim", name "example.com/hf2612".
// Threads:  pure functions. Lifetime: rows live as long as the snapshot.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "node/replication/control/records.h"
#include "node/security/dkim/dkim_life.h"
#include "proto/record.pb.h"
#include "smtp/dkim/dkim_signature.h"

namespace holdfast::node {

inline constexpr std::string_view kDkimKind = "dkim";

std::string DkimRecordName(const smtp::DkimName& name);
// The inverse of DkimRecordName().
smtp::DkimName DkimNameOf(std::string_view record_name);
record::DkimKey DkimOpenPart(const RecordRow& row);

// The keys of exactly this domain, by selector.
std::span<const RecordRow> DkimKeysOf(const RecordSnapshot& records, std::string_view domain);
std::vector<DomainKey> DomainKeys(const RecordSnapshot& records, std::string_view domain);
// Sorted and without duplicates. Omits domains that have only removed keys.
std::vector<std::string> DomainsOf(std::span<const RecordRow> keys);
// The RSA key that signs mail of this domain: its own, or that of its nearest parent that has one.
// nullptr if there is none.
const RecordRow* FindSigningKey(const RecordSnapshot& records, std::string_view domain);
// The Ed25519 key that signs together with `signing`, or nullptr.
const RecordRow* FindCompanion(const RecordSnapshot& records, const RecordRow& signing);

}  // namespace holdfast::node
