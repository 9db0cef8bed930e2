// node/replication/control/audit.h
// Limits of the audit log, and parsing of its actor field.
// Threads: pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace holdfast::node {

// With these limits the audit log needs less than 25 MB, and typically 2 MB.
inline constexpr uint32_t kAuditLinesMax = 10'000;
inline constexpr size_t kAuditTextBytesMax = 1'000;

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
