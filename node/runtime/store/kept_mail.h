// node/runtime/store/kept_mail.h
// KeptMail is the export of a kept store (rebuild_files.h), and tells how much of it the cluster
// has imported. An import leaves an idempotency key for each message, through whichever node it
// runs. The keys expire, so a complete import is also noted in the kept store's directory.
// Threads: thread-compatible. It reads files, and this node's replicas, which may be behind.
// Limits:  memory for the queue IDs of the export.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/inbound/api/idempotency.h"
#include "proto/salvage.pb.h"

namespace holdfast::node {

// They take the place of the user in idempotency keys. No user's name has a line break.
inline constexpr std::string_view kImportedScope = "\nimported";
inline constexpr std::string_view kOriginalScope = "\noriginal";
inline constexpr std::string_view kReplacedScope = "\nreplaced";

const std::string& OriginalIdOf(const salvage::Mail& mail);
// The key by which the cluster remembers an import of `mail`.
IdempotencyClaim ImportClaim(const IdempotencyKeys& keys, std::string_view scope,
                             const salvage::Mail& mail);

// An error of the system that has left the export incomplete, and may end; empty if there is none.
std::string ReadErrorOf(const salvage::Report& report);

class KeptMail {
 public:
  // `path`: of the kept store.
  KeptMail(const NodeEnv& env, std::string path) : env_(env), path_(std::move(path)) {}

  std::string directory() const { return path_ + "/unconfirmed"; }
  // nullopt: no export has finished.
  std::optional<salvage::Report> Report() const;
  // Of a finished export. Cheap while the result stays false.
  bool IsImported();
  // What the deletion of the store would erase, as a sentence; empty if nothing.
  std::string DeletionWarning();

 private:
  bool ListPending();
  bool HasImported(const std::string& queue_id) const;

  const NodeEnv env_;
  const std::string path_;
  std::optional<std::vector<std::string>> pending_;  // Queue IDs.
};

}  // namespace holdfast::node
