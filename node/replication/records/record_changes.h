// node/replication/records/record_changes.h
// Compares two versions of a record, for the audit log. It goes by the
// record's message type, so a new field is included without further code. Fields of type `bytes`
// hold hashes and are left out, and so is what may be a token in a URL.
// Threads: pure.
#pragma once

#include <string>
#include <string_view>

#include "node/replication/control/audit.h"

namespace holdfast::node {

// An empty version stands for a record that does not exist.
void CompareRecords(const std::string& before, const std::string& after, AuditObject* object);
// The same for the decrypted parts. It shows only whether they have changed.
void CompareSecrets(std::string_view before, std::string_view after, AuditObject* object);

}  // namespace holdfast::node
