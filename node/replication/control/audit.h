// node/replication/control/audit.h
// Limits of the audit log, the objects of an entry, and parsing of its actor field.
// Threads: pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace holdfast::node {

// With these limits the audit log needs less than 70 MB, and typically 3 MB.
inline constexpr uint32_t kAuditLinesMax = 10'000;
inline constexpr size_t kAuditTextBytesMax = 1'000;
inline constexpr size_t kAuditObjectsBytesMax = 4'096;

// As in proto/audit_objects.proto. It must not contain secrets.
struct AuditObject {
  struct Change {
    std::string field, before, after;
  };
  std::string kind;
  std::string name;
  bool removed = false;
  std::vector<Change> changes = {};

  // Adds a change if the values differ.
  void Compare(std::string field, std::string before, std::string after);
};

// For command::Audit. At the limit, names come before changes.
std::string EncodeAuditObjects(const std::vector<AuditObject>& objects);

// The caller's self-reported name: "local:alice" of "local:alice uid=0(root)".
inline std::string_view SaidActor(std::string_view actor) {
  return actor.substr(0, actor.find(' '));
}

// The part reported by the kernel: "uid=0(root)". Empty unless the call came over the socket.
inline std::string_view CallerOf(std::string_view actor) {
  const size_t blank = actor.find(' ');
  return blank == std::string_view::npos ? std::string_view() : actor.substr(blank + 1);
}

}  // namespace holdfast::node
