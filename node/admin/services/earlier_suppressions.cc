#include "node/admin/services/earlier_suppressions.h"

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "node/outbound/suppression/suppression_frontend.h"
#include "node/runtime/cluster/control_machine.h"
#include "proto/audit_objects.pb.h"

namespace holdfast::node {
namespace {

constexpr uint32_t kWidenedLinesPerPass = 100;
constexpr absl::Duration kWideningInterval = absl::Seconds(5);
constexpr absl::Duration kWideningTimeout = absl::Seconds(3);

std::string AuditedValue(const admin::AuditObject& object, std::string_view field) {
  for (const admin::AuditChange& change : object.changes()) {
    if (change.field() == field) return change.after();
  }
  return "";
}

void CollectManualRows(const AuditRow& line, std::vector<Suppression>* rows) {
  admin::AuditObjects about;
  if (line.verb != "suppression add" || !about.ParseFromString(line.objects)) return;
  for (const admin::AuditObject& one : about.objects()) {
    const std::optional<std::string> hash = ParseHashText(one.name());
    if (!hash || AuditedValue(one, "cause") != "manual" || !AuditedValue(one, "stream").empty()) {
      continue;
    }
    Suppression& row = rows->emplace_back();
    row.address_hash = *hash;
    row.owner = AuditedValue(one, "user");
    row.since = absl::FromUnixMicros(line.stamped_us);
  }
}

}  // namespace

void AddSuppressionWidening(SuppressionFrontend& frontend, const ControlMachine& control) {
  const auto run = [&frontend, &control,
                    next = std::make_shared<uint64_t>(1)](const DutyPass& pass) {
    const std::vector<AuditRow> lines = control.AuditTrail(*next, kWidenedLinesPerPass);
    if (lines.empty()) return;
    std::vector<Suppression> rows;
    for (const AuditRow& line : lines) CollectManualRows(line, &rows);
    const absl::Time deadline = frontend.parts().clock.Now() + kWideningTimeout;
    // After a failure, the next pass reads the same lines.
    if (!rows.empty() && !frontend.suppressions().Widen(rows, deadline).ok()) return;
    *next = lines.back().number + 1;
    if (lines.size() == kWidenedLinesPerPass) pass.RunAgainIn(absl::ZeroDuration());
  };
  frontend.parts().duties.Add({.name = "earlier_suppressions",
                               .context = frontend.parts().background,
                               .interval = kWideningInterval,
                               .leader_of = kControlGroup,
                               .pass = run});
}

}  // namespace holdfast::node
