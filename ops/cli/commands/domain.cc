// `holdfast domain ...`: SPF, DKIM and DMARC checks of sending domains, and the readiness of hosted
// domains.
#include <CLI/CLI.hpp>
#include <memory>

#include "ops/cli/commands/commands.h"
#include "ops/cli/core/diagnosis.h"
#include "ops/cli/core/session.h"
#include "proto/domains.grpc.pb.h"

namespace holdfast::cli {
namespace {

using DomainStub = admin::Domains::Stub;
using Findings = google::protobuf::RepeatedPtrField<admin::DomainFinding>;

// DNS lookups are slow, especially when they time out.
constexpr double kSomeSeconds = 120;
constexpr double kDomainSeconds = 3600;

struct DomainArguments {
  admin::DomainCheckRequest request;
  bool all = false;
  bool problems = false;
};

bool IsClean(const Findings& findings) {
  for (const admin::DomainFinding& one : findings) {
    if (one.verdict() != "ok") return false;
  }
  return true;
}

void CheckDomains(Session& session, DomainArguments wanted) {
  admin::DomainCheckResponse all;
  uint64_t refused = 0;
  bool hosted_fails = false;
  wanted.request.set_include_hosted(wanted.all);
  const bool titles = wanted.all || wanted.request.domains_size() > 1;
  do {
    admin::DomainCheckResponse response;
    if (!session.Call(&DomainStub::DomainCheck, wanted.request, &response)) return;
    wanted.request.set_after(response.next());
    for (const admin::DomainReport& report : response.domains()) {
      if (report.verdict() == "fail") ++refused;
      hosted_fails |= report.hosted() && report.verdict() == "fail";
      if (session.json()) {
        if (!wanted.problems || report.verdict() != "ok") *all.add_domains() = report;
        continue;
      }
      if (wanted.problems && report.verdict() == "ok") continue;
      if (titles) session.out() << report.domain() << "\n";
      PrintDomainFindings(report.findings(), wanted.problems, session.out());
      if (titles) session.out() << "\n" << std::flush;
    }
    // The same in every page of the response.
    if (response.nodes_size() > 0) *all.mutable_nodes() = response.nodes();
  } while (!wanted.request.after().empty());
  for (const admin::DomainFinding& one : all.nodes()) refused += one.verdict() == "fail" ? 1 : 0;
  if (session.json()) {
    session.PrintJson(all);
  } else if (all.nodes_size() > 0 && (!wanted.problems || !IsClean(all.nodes()))) {
    if (titles) session.out() << "the nodes\n";
    PrintDomainFindings(all.nodes(), wanted.problems, session.out());
  }
  if (hosted_fails)
    return session.Fail("a hosted domain fails the check: see the FAIL lines above");
  if (refused > 0) session.Fail("receivers may reject mail: see the FAIL lines above");
}

void AddDomainCheck(CLI::App* domain, Session& session) {
  CLI::App* const verb = domain->add_subcommand(
      "check", "Check a sending domain or a hosted domain, and show the DNS records to publish");
  const auto wanted = std::make_shared<DomainArguments>();
  CLI::Option* const names = verb->add_option_function<std::vector<std::string>>(
      "DOMAIN",
      [wanted](const std::vector<std::string>& domains) {
        wanted->request.mutable_domains()->Assign(domains.begin(), domains.end());
      },
      "one or more domains of From addresses, or hosted domains");
  verb->add_flag(
          "--all", wanted->all,
          "all domains that have a DKIM key, or are permitted senders, return domains or hosted")
      ->excludes(names);
  verb->add_flag("--problems", wanted->problems, "show only problems");
  verb->footer(
      "A sending domain needs SPF, DKIM and DMARC records. A hosted domain needs MX records that\n"
      "lead to the nodes, and a primary that accepts a recipient from each. No message is sent.\n"
      "Examples:\n"
      "  holdfast domain check example.com\n"
      "  holdfast domain check --all --problems\n"
      "Exit code 1 if a check fails.");
  session.OnRun(verb, [&session, wanted] {
    if (wanted->request.domains_size() == 0 && !wanted->all) {
      return session.Fail("specify a domain or --all");
    }
    session.AllowSeconds(wanted->all ? kDomainSeconds : kSomeSeconds);
    CheckDomains(session, *wanted);
  });
}

}  // namespace

void AddDomain(CLI::App& app, Session& session) {
  CLI::App* const domain = app.add_subcommand("domain", "Check sending domains and hosted domains");
  domain->require_subcommand(1);
  domain->footer("Examples:\n  holdfast domain check example.com");
  AddDomainCheck(domain, session);
}

}  // namespace holdfast::cli
