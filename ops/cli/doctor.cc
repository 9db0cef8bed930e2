// `holdfast doctor`: all checks of the installation, on all nodes.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <map>
#include <memory>

#include "base/text.h"
#include "ops/cli/commands.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/session.h"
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

}  // namespace

void PrintDoctorProblems(Session& session) {
  std::ostream& out = session.json() ? session.err() : session.out();
  Session own({session.in(), out, session.err()});
  own.options() = session.options();
  own.options().output = "table";
  out << "running `holdfast doctor --problems`" << std::endl;
  RunDoctor({}, /*problems=*/true, own);
}

void AddDoctor(CLI::App& app, Session& session) {
  CLI::App* const verb =
      app.add_subcommand("doctor", "Check ports, certificates, DNS and backups on all nodes");
  const auto request = std::make_shared<admin::DiagnoseRequest>();
  const auto problems = std::make_shared<bool>(false);
  verb->add_option("--destination", *request->mutable_destination(),
                   "have each node connect to this domain's mail server, without sending mail");
  verb->add_flag("--problems", *problems, "show only problems");
  verb->footer(
      "Exit code 1 if a check fails. Run the commands for a node on that node.\n"
      "Examples:\n"
      "  holdfast doctor\n"
      "  holdfast doctor --problems --output json\n"
      "  holdfast doctor --destination example.net");
  session.OnRun(verb, [&session, request, problems] { RunDoctor(*request, *problems, session); });
}

}  // namespace holdfast::cli
