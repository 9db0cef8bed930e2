#include "node/admin/services/domain_service.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "node/admin/core/admin_methods.h"
#include "node/backup_mx/readiness/readiness.h"
#include "node/common/error_detail.h"
#include "node/objects/dkim_checks.h"
#include "node/security/dkim/dkim_publish.h"
#include "node/security/dkim/dkim_records.h"
#include "node/security/domains/domain_signer.h"
#include "proto/domains.grpc.pb.h"
#include "smtp/dkim/dkim_key.h"

namespace holdfast::node {
namespace {

// When all sender domains are checked; a page takes a few seconds.
constexpr size_t kPerPage = 50;

std::string ZoneValue(const DnsRecord& record) {
  if (record.type == "TXT") return smtp::DkimZoneText(record.value);
  const bool is_name = record.type == "CNAME" || record.type == "PTR" || record.type == "MX";
  return is_name ? record.value + "." : record.value;
}

void Fill(const Finding& finding, admin::DomainFinding* out) {
  out->set_verdict(std::string(ToString(finding.verdict)));
  out->set_subject(finding.subject);
  out->set_text(finding.text);
  if (!finding.remedy.verb.empty()) {
    const absl::Status problem =
        WithRemedy(absl::FailedPreconditionError(finding.text), finding.remedy, ": run {}");
    out->set_text(std::string(Message(problem)));
    *out->mutable_detail() = DetailOf(problem);
  }
  for (const DnsRecord& record : finding.publish) *out->add_publish() = DomainRecordOf(record);
}

void AddReadiness(const ReadinessReport& readiness, DomainReport* report) {
  for (Finding& one : report->findings) {
    // Only an existing record tells which other servers send the domain's mail.
    if (one.subject == "SPF" && !one.publish.empty() && !one.publish.front().replaces)
      one.text += ". If the primary sends mail too, add its addresses to the record";
  }
  report->findings.insert(report->findings.begin(), readiness.findings.begin(),
                          readiness.findings.end());
}

class DomainService final : public AdminMethods<admin::Domains> {
 public:
  explicit DomainService(const DomainServiceParts& parts) : parts_(parts) {}

  HOLDFAST_ADMIN_METHOD(DomainCheck, Check);

 private:
  absl::Status Check(const AdminCall& call, const admin::DomainCheckRequest& request,
                     admin::DomainCheckResponse* response) const {
    std::vector<std::string> domains;
    if (request.domains_size() > static_cast<int>(DomainWatch::kDomainsMax)) {
      return MakeStatus(absl::StatusCode::kInvalidArgument, "at most {} domains in one call",
                        DomainWatch::kDomainsMax);
    }
    for (const std::string& text : request.domains()) {
      HOLDFAST_ASSIGN_OR_RETURN(std::string domain, CleanDomain(text));
      const bool is_new = std::find(domains.begin(), domains.end(), domain) == domains.end();
      if (is_new) domains.push_back(std::move(domain));
    }
    const bool is_named = !domains.empty();
    if (!is_named && !request.readiness_only()) domains = NextPage(request, response);
    if (is_named && !request.readiness_only()) InspectDomainKeys(parts_, domains, call);
    std::vector<ReadinessReport> hosted;
    if (is_named || request.include_hosted()) {
      HOLDFAST_ASSIGN_OR_RETURN(
          hosted, parts_.readiness.Check(domains, call.actor, request.readiness_only()));
    }
    DomainReports reports;
    if (request.readiness_only()) {
      for (const ReadinessReport& one : hosted) reports.domains.push_back({one.domain, {}});
    } else if (!domains.empty()) {
      HOLDFAST_ASSIGN_OR_RETURN(reports, parts_.watch.Check(domains, call.actor));
    }
    for (DomainReport& report : reports.domains) {
      admin::DomainReport& one = *response->add_domains();
      const auto found = std::ranges::find(hosted, report.domain, &ReadinessReport::domain);
      if (found != hosted.end()) AddReadiness(*found, &report);
      one.set_hosted(found != hosted.end());
      one.set_domain(report.domain);
      one.set_verdict(std::string(ToString(WorstOf(report.findings))));
      for (const Finding& finding : report.findings) Fill(finding, one.add_findings());
    }
    for (const Finding& finding : reports.nodes) Fill(finding, response->add_nodes());
    return absl::OkStatus();
  }

  std::vector<std::string> NextPage(const admin::DomainCheckRequest& request,
                                    admin::DomainCheckResponse* response) const {
    const std::vector<std::string> sending = parts_.watch.Sending();
    std::vector<std::string> hosted;
    if (request.include_hosted()) hosted = parts_.readiness.HostedNames();
    std::vector<std::string> domains;
    std::ranges::set_union(sending, hosted, std::back_inserter(domains));
    std::erase_if(domains, [&](const std::string& one) { return one <= request.after(); });
    if (domains.size() > kPerPage) {
      domains.resize(kPerPage);
      response->set_next(domains.back());
    }
    return domains;
  }

  const DomainServiceParts parts_;
};

}  // namespace

admin::DomainRecord DomainRecordOf(const DnsRecord& record) {
  admin::DomainRecord one;
  one.set_name(record.name);
  one.set_type(record.type);
  one.set_value(record.value);
  one.set_zone_value(ZoneValue(record));
  one.set_replaces(record.replaces);
  return one;
}

void InspectDomainKeys(const DomainServiceParts& parts, const std::vector<std::string>& domains,
                       const AdminCall& call) {
  const std::shared_ptr<const RecordSnapshot> records = parts.records.Current();
  std::vector<std::string> signers;
  for (const std::string& domain : domains) {
    const std::string signer = SignerOf(*records, domain);
    const bool has_keys = !DomainsOf(DkimKeysOf(*records, signer)).empty();
    const bool is_new = std::find(signers.begin(), signers.end(), signer) == signers.end();
    if (has_keys && is_new) signers.push_back(signer);
  }
  // If the result cannot be stored, the previous one is used.
  if (!signers.empty()) (void)parts.dkim.Look(signers, call.actor, call.deadline);
}

std::unique_ptr<grpc::Service> MakeDomainService(const DomainServiceParts& parts) {
  return std::make_unique<DomainService>(parts);
}

}  // namespace holdfast::node
