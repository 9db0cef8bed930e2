#include "ops/cli/core/diagnosis.h"

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "base/text.h"
#include "ops/cli/output/table_print.h"
#include "proto/doctor.grpc.pb.h"

namespace holdfast::cli {
namespace {

// Lookups and connections that time out add up.
constexpr double kDoctorSeconds = 600;
constexpr size_t kDoctorTextMax = 4096;  // Holds a DKIM record.

void PrintDiagnosis(const admin::DiagnoseResponse& response, const MemberNames& names,
                    std::ostream& out) {
  std::string subject;
  std::vector<std::string> records;
  for (const admin::DoctorFinding& one : response.findings()) {
    if (one.subject() != subject)
      out << (subject.empty() ? "" : "\n") << Shown(names.In(one.subject())) << '\n';
    subject = one.subject();
    out << format("  {:<5} {:<12} {}\n", VerdictMark(one.verdict()), Shown(one.check()),
                  Shown(names.In(one.text()), kDoctorTextMax));
    if (!one.command().empty()) {
      out << format("{:<21}{}: {}\n", "",
                    one.publish().empty() ? "next" : "publish the records below, then",
                    Shown(one.command()));
    }
    for (const admin::DomainRecord& record : one.publish()) {
      std::string line = format("{}. IN {} {}{}", record.name(), record.type(), record.zone_value(),
                                record.replaces() ? "  ; replaces the existing record" : "");
      if (std::ranges::count(records, line) == 0) records.push_back(std::move(line));
    }
  }
  if (!records.empty()) out << "\nDNS records to publish:\n";
  for (const std::string& line : records) out << Shown(line, kDoctorTextMax) << '\n';
  if (!subject.empty()) out << '\n';
}

}  // namespace

void RunDoctor(const admin::DiagnoseRequest& request, bool problems, Session& session) {
  session.AllowSeconds(kDoctorSeconds);
  admin::DiagnoseResponse response;
  if (!session.Call(&admin::Doctor::Stub::Diagnose, request, &response)) return;
  auto& findings = *response.mutable_findings();
  std::map<std::string, uint64_t> counts;
  for (const admin::DoctorFinding& one : findings) ++counts[one.verdict()];
  const auto is_hidden = [problems](const auto& one) { return problems && one.verdict() == "ok"; };
  findings.erase(std::remove_if(findings.begin(), findings.end(), is_hidden), findings.end());
  if (session.json()) {
    session.PrintJson(response);
  } else {
    PrintDiagnosis(response, session.Names(), session.out());
    session.out() << format("{} ok, {}, {}, {} inconclusive\n", counts["ok"],
                            CountOf(counts["fail"], "failure"), CountOf(counts["warn"], "warning"),
                            counts["unknown"]);
  }
  if (counts["fail"] > 0) session.Fail(format("{} failed", CountOf(counts["fail"], "check")));
}

void PrintDoctorProblems(Session& session) {
  std::ostream& out = session.json() ? session.err() : session.out();
  Session own({session.in(), out, session.err()});
  own.options() = session.options();
  own.options().output = "table";
  out << "running `holdfast doctor --problems`" << std::endl;
  RunDoctor({}, /*problems=*/true, own);
}

std::string_view VerdictMark(std::string_view verdict) {
  if (verdict == "fail") return "FAIL";
  if (verdict == "unknown") return "?";
  return verdict;
}

}  // namespace holdfast::cli
