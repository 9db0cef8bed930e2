// `holdfast domain ...`: SPF, DKIM and DMARC checks of sending domains.
#include <CLI/CLI.hpp>
#include <memory>

#include "base/text.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/diagnosis.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/table_print.h"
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

void PrintFindings(Session& session, const Findings& findings, bool problems) {
  for (const admin::DomainFinding& one : findings) {
    if (problems && one.verdict() == "ok") continue;
    session.out() << format("{:<6} {:<8} {}\n", VerdictMark(one.verdict()), one.subject(),
                            Shown(one.text()));
    for (const admin::DomainRecord& record : one.publish()) {
      session.out() << format("{:<15} {}  {}. IN {} {}\n", "",
                              record.replaces() ? "publish instead" : "publish",
                              Shown(record.name()), record.type(), Shown(record.zone_value()));
    }
  }
}

bool IsClean(const Findings& findings) {
  for (const admin::DomainFinding& one : findings) {
    if (one.verdict() != "ok") return false;
  }
  return true;
}

void CheckDomains(Session& session, DomainArguments wanted) {
  admin::DomainCheckResponse all;
  uint64_t refused = 0;
  const bool titles = wanted.all || wanted.request.domains_size() > 1;
  do {
    admin::DomainCheckResponse response;
    if (!session.Call(&DomainStub::DomainCheck, wanted.request, &response)) return;
    wanted.request.set_after(response.next());
    for (const admin::DomainReport& report : response.domains()) {
      if (report.verdict() == "fail") ++refused;
      if (session.json()) {
        if (!wanted.problems || report.verdict() != "ok") *all.add_domains() = report;
        continue;
      }
      if (wanted.problems && report.verdict() == "ok") continue;
      if (titles) session.out() << report.domain() << "\n";
      PrintFindings(session, report.findings(), wanted.problems);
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
    PrintFindings(session, all.nodes(), wanted.problems);
  }
  if (refused > 0) session.Fail("receivers may reject mail: see the FAIL lines above");
}

void AddDomainCheck(CLI::App* domain, Session& session) {
  CLI::App* const verb = domain->add_subcommand(
      "check", "Check the SPF, DKIM and DMARC records of a domain, and show what to publish");
  const auto wanted = std::make_shared<DomainArguments>();
  CLI::Option* const names = verb->add_option_function<std::vector<std::string>>(
      "DOMAIN",
      [wanted](const std::vector<std::string>& domains) {
        wanted->request.mutable_domains()->Assign(domains.begin(), domains.end());
      },
      "one or more domains of From addresses");
  verb->add_flag("--all", wanted->all,
                 "all domains that have a DKIM key, are permitted senders or are return domains")
      ->excludes(names);
  verb->add_flag("--problems", wanted->problems, "show only problems");
  verb->footer(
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
  CLI::App* const domain = app.add_subcommand("domain", "Check the DNS setup of sending domains");
  domain->require_subcommand(1);
  domain->footer("Examples:\n  holdfast domain check example.com");
  AddDomainCheck(domain, session);
}

}  // namespace holdfast::cli
