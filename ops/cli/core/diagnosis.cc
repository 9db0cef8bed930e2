#include "ops/cli/core/diagnosis.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <string>
#include <thread>
#include <vector>

#include "base/text.h"
#include "ops/cli/output/table_print.h"
#include "proto/acme.grpc.pb.h"
#include "proto/doctor.grpc.pb.h"
#include "proto/domains.grpc.pb.h"

namespace holdfast::cli {
namespace {

// Lookups and connections that time out add up.
constexpr double kDoctorSeconds = 600;
constexpr double kReadinessSeconds = 90;
constexpr double kFirstCertificatesSeconds = 120;
constexpr size_t kReadinessDomainsMax = 100;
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
      std::string line =
          ZoneLine(record) + (record.replaces() ? "  ; replaces the existing record" : "");
      if (!std::ranges::contains(records, line)) records.push_back(std::move(line));
    }
  }
  if (!records.empty()) out << "\nDNS records to publish:\n";
  for (const std::string& line : records) out << Shown(line, kDoctorTextMax) << '\n';
  if (!subject.empty()) out << '\n';
}

// The certificates of new nodes arrive within seconds, and until then the doctor would warn.
void AwaitFirstCertificates(Session session) {
  session.AllowSeconds(kFirstCertificatesSeconds);
  const auto is_pending = [](const admin::AcmeName& one) {
    return one.state() == admin::AcmeName::ORDERING && !one.has_expires();
  };
  for (bool is_first = true; !session.TimeIsUp(); is_first = false) {
    admin::AcmeStatusResponse status;
    if (!session.Ask(&admin::Acme::Stub::AcmeStatus, admin::AcmeStatusRequest(), &status).ok() ||
        std::ranges::none_of(status.names(), is_pending))
      return;
    if (is_first) session.out() << "waiting for the TLS certificates of new nodes" << std::endl;
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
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
  AwaitFirstCertificates(own);
  out << "running `holdfast doctor --problems`" << std::endl;
  RunDoctor({}, /*problems=*/true, own);
}

std::vector<admin::DomainReport> CheckReadiness(Session& session,
                                                const std::vector<std::string>& domains) {
  if (domains.empty()) return {};
  admin::DomainCheckRequest request;
  request.set_readiness_only(true);
  for (size_t i = 0; i < std::min(domains.size(), kReadinessDomainsMax); ++i)
    request.add_domains(domains[i]);
  Session own = session;
  if (!own.options().timeout_is_given) own.AllowSeconds(kReadinessSeconds);
  admin::DomainCheckResponse response;
  const grpc::Status status = own.Ask(&admin::Domains::Stub::DomainCheck, request, &response);
  session.RenewDefaultTimeout();
  std::vector<admin::DomainReport> reports(response.domains().begin(), response.domains().end());
  if (status.ok()) return reports;
  admin::DomainReport& report = reports.emplace_back();
  report.set_domain(domains.front());
  report.set_verdict("unknown");
  admin::DomainFinding& finding = *report.add_findings();
  finding.set_verdict("unknown");
  finding.set_subject("check");
  finding.set_text("it did not finish: " + status.error_message());
  return reports;
}

void PrintDomainFindings(const google::protobuf::RepeatedPtrField<admin::DomainFinding>& findings,
                         bool problems, std::ostream& out) {
  for (const admin::DomainFinding& one : findings) {
    if (problems && one.verdict() == "ok") continue;
    out << format("{:<6} {:<8} {}\n", VerdictMark(one.verdict()), one.subject(),
                  Shown(one.text(), kDoctorTextMax));
    for (const admin::DomainRecord& record : one.publish()) {
      out << format("{:<15} {}  {}\n", "", record.replaces() ? "publish instead" : "publish",
                    Shown(ZoneLine(record), kDoctorTextMax));
    }
  }
}

std::string ZoneLine(const admin::DomainRecord& record) {
  return format("{}. IN {} {}", record.name(), record.type(), record.zone_value());
}

std::string_view VerdictMark(std::string_view verdict) {
  if (verdict == "fail") return "FAIL";
  if (verdict == "unknown") return "?";
  return verdict;
}

}  // namespace holdfast::cli
