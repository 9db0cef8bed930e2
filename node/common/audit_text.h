// node/common/audit_text.h
// Words for the changes of an audit entry, in the log and in `holdfast audit list`.
// Threads: pure.
#pragma once

#include <string>
#include <vector>

#include "base/text.h"
#include "proto/audit_objects.pb.h"

namespace holdfast::node {

// Such as "user printer: networks: 192.0.2.0/24 -> (none)".
inline std::vector<std::string> AuditChangeLines(const admin::AuditObjects& all) {
  const auto shown = [](const std::string& value) { return value.empty() ? "(none)" : value; };
  std::vector<std::string> lines;
  for (const admin::AuditObject& object : all.objects()) {
    for (const admin::AuditChange& one : object.changes()) {
      lines.push_back(format("{} {}: {}: {} -> {}", object.kind(), object.name(), one.field(),
                             shown(one.before()), shown(one.after())));
    }
  }
  if (all.omitted() > 0) lines.push_back(format("{} further objects", all.omitted()));
  return lines;
}

}  // namespace holdfast::node
