// node/runtime/store/amnesia.h
// What a node does about a store that has forgotten something it promised (docs/design/storage.md):
// it ends before it votes or acknowledges again, and never starts from that directory any more. Who
// noticed may forget it (peers remember promises in memory only), so the finding is written down.
// Threads: any.
#pragma once

#include <string>

#include "base/status.h"

namespace holdfast::node {

// What follows for a damaged store.
std::string DamageAdvice(const std::string& data_dir);

// kDataLoss: an earlier life of this directory was found to have forgotten something.
absl::Status CheckNoAmnesia(const std::string& data_dir);

// Writes the finding down and ends the process with exit code 1.
[[noreturn]] void EndForAmnesia(const std::string& data_dir, const absl::Status& lost);

// For a node that ends because of a damaged file, which its next start may not read at once.
void RecordDamage(const std::string& data_dir, const std::string& finding);
// kDataLoss if the last process has recorded damage. Removes the record.
absl::Status TakeRecordedDamage(const std::string& data_dir);

// The same for an error of the system, after which the next start tests the storage.
void RecordStorageError(const std::string& data_dir);
bool TakeRecordedStorageError(const std::string& data_dir);

// For a new store.
void RemoveStoreFindings(const std::string& data_dir);

}  // namespace holdfast::node
