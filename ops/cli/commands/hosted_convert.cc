// `holdfast hosted convert`: moves relay domains from the policy to the tables. The policy changes
// last, and all nodes apply the changes in order, so that none refuses a domain in between.
#include <CLI/CLI.hpp>
#include <memory>
#include <set>

#include "base/text.h"
#include "ops/cli/commands/list_input.h"
#include "ops/cli/formats/relay_conversion.h"
#include "ops/cli/output/table_print.h"

namespace holdfast::cli {
namespace {

struct HostedConvertOptions {
  std::vector<std::string> domains;
  std::string profile = "default";
  std::string contact;
  std::string reason;
  bool force = false;
  bool dry_run = false;
};

class HostedConvert {
 public:
  HostedConvert(Session& session, const HostedConvertOptions& options)
      : session_(session), options_(options) {}

  void Run() {
    admin::HostedChangeResponse response;
    if (!Plan() || !CheckPolicy() || !AddDomains(&response)) return;
    if (response.problems().empty() && !options_.dry_run && !(LoadRecipients() && ApplyPolicy())) {
      return session_.Fail(
          "the conversion is incomplete, and mail is still accepted; repeat the command");
    }
    response.mutable_notes()->Add(plan_.notes.begin(), plan_.notes.end());
    if (!ReportListChange(session_, response)) return;
    for (const std::string& note : response.notes())
      session_.err() << "note: " << Shown(note) << '\n';
    for (const ConvertedDomain& domain : plan_.domains) {
      session_.out() << format("{} {} hosted, with the primary {} and {}\n", domain.name,
                               options_.dry_run ? "would be" : "is now", domain.primary,
                               domain.recipients ? CountOf(domain.recipients->size(), "recipient")
                                                 : "no recipient list");
    }
    if (!options_.dry_run) session_.TellWhere();
  }

 private:
  bool Plan() {
    std::set<std::string> names;
    for (const std::string& text : options_.domains) {
      const std::optional<std::string> name = lists::ReadListDomain(text);
      if (!name)
        throw CLI::ValidationError("DOMAIN", lists::ListExcerpt(text) + " is not a domain");
      names.insert(*name);
    }
    admin::PolicyShowResponse current;
    if (!session_.Call(&admin::Admin::Stub::PolicyShow, admin::PolicyShowRequest(), &current))
      return false;
    version_ = current.version().version();
    absl::StatusOr<RelayConversion> plan =
        PlanRelayConversion(current.policy_text(), names, options_.profile);
    if (!plan.ok()) {
      session_.Fail(Message(plan.status()));
      return false;
    }
    plan_ = *std::move(plan);
    plan_.notes.insert(plan_.notes.end(), plan_.losses.begin(), plan_.losses.end());
    if (plan_.losses.empty() || options_.force) return true;
    for (const std::string& loss : plan_.losses) session_.Fail(loss);
    session_.Fail("nothing was changed; --force converts without these settings");
    return false;
  }

  template <typename Response>
  bool HasNoProblems(const Response& response) {
    for (const auto& problem : response.problems()) session_.Fail(problem.text());
    return response.problems().empty();
  }

  bool CheckPolicy() {
    admin::PolicyCheckRequest request;
    request.set_policy_text(plan_.policy);
    admin::PolicyCheckResponse response;
    if (!session_.Call(&admin::Admin::Stub::PolicyCheck, request, &response)) return false;
    if (HasNoProblems(response)) return true;
    session_.Fail("nothing was changed, because the policy would be refused");
    return false;
  }

  bool AddDomains(admin::HostedChangeResponse* response) {
    admin::HostedLoadRequest request;
    request.set_converting(true);
    request.set_dry_run(options_.dry_run);
    request.set_reason(options_.reason);
    for (const ConvertedDomain& domain : plan_.domains) {
      admin::HostedDomain& added = *request.add_domains();
      added.set_domain(domain.name);
      added.set_primary(domain.primary);
      added.set_profile(options_.profile);
      added.set_contact(options_.contact);
    }
    return session_.Call(&HostedStub::HostedLoad, request, response);
  }

  // They fit into one message, because a policy has at most 1 MiB.
  bool LoadRecipients() {
    admin::RecipientsLoadRequest request;
    request.set_source("relay_domains");
    request.set_reason(options_.reason);
    request.set_complete(true);
    for (const ConvertedDomain& domain : plan_.domains) {
      if (!domain.recipients) continue;
      admin::RecipientList& list = *request.add_lists();
      list.set_domain(domain.name);
      list.mutable_local_parts()->Assign(domain.recipients->begin(), domain.recipients->end());
    }
    admin::RecipientsChangeResponse response;
    return session_.Send(&HostedStub::RecipientsLoad, std::vector{request}, &response) &&
           HasNoProblems(response);
  }

  bool ApplyPolicy() {
    admin::PolicyApplyRequest request;
    request.set_policy_text(plan_.policy);
    request.set_expected_version(version_);
    request.set_comment(options_.reason.empty() ? "hosted convert" : options_.reason);
    admin::PolicyApplyResponse response;
    return session_.Call(&admin::Admin::Stub::PolicyApply, request, &response) &&
           HasNoProblems(response);
  }

  Session& session_;
  const HostedConvertOptions& options_;
  uint64_t version_ = 0;
  RelayConversion plan_;
};

}  // namespace

void AddHostedConvert(const CLI::App& app, CLI::App* hosted, Session& session) {
  CLI::App* const verb =
      hosted->add_subcommand("convert", "Turn relay domains of the policy into hosted domains");
  const auto options = std::make_shared<HostedConvertOptions>();
  verb->add_option("DOMAIN", options->domains, "entry of the policy's relay_domains")->required();
  verb->add_option("--profile", options->profile,
                   "entry of the policy's domain_profiles; `default` and `backup` are built in");
  verb->add_option("--contact", options->contact,
                   "address in another domain that is notified of outages");
  verb->add_flag("--force", options->force, "convert although a setting of the route is lost");
  verb->add_flag("--dry-run", options->dry_run, "show the result, but change nothing");
  verb->add_option("--reason", options->reason, "recorded in the audit log");
  verb->footer(
      "The route becomes the primary, and the recipients become the list. Both leave the policy.\n"
      "Mail is accepted throughout. If the command is interrupted, repeat it.\n"
      "Examples:\n  holdfast hosted convert example.com --profile backup");
  session.OnRun(verb, [&app, &session, options] {
    AllowTimeForLists(app, session);
    HostedConvert(session, *options).Run();
  });
}

}  // namespace holdfast::cli
