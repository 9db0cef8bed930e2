#include "node/admin/services/hosted_service.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/ascii.h"
#include "base/awaited.h"
#include "base/text.h"
#include "node/admin/core/admin_methods.h"
#include "node/admin/core/admin_requests.h"
#include "node/backup_mx/forwarding/srs_bounces.h"
#include "node/backup_mx/hosted/domain_editor.h"
#include "node/backup_mx/hosted/hosted_note.h"
#include "node/backup_mx/hosted/hosted_tables.h"
#include "node/backup_mx/hosted/list_editor.h"
#include "node/backup_mx/hosted/list_import.h"
#include "node/config/config_values.h"
#include "node/config/primary.h"
#include "node/replication/control/domain_patterns.h"
#include "proto/hosted.grpc.pb.h"
#include "smtp/protocol/address_extension.h"
#include "smtp/protocol/written_address.h"
#include "smtp/server/relay_rules.h"

namespace holdfast::node {
namespace {

constexpr uint32_t kHostedPageDefault = 1000;
constexpr uint32_t kHostedPageMax = 10'000;
constexpr size_t kExportedListBytes = 256 << 10;

void FillHostedSettings(const HostedDomain& domain, admin::HostedDomain* out) {
  out->set_domain(domain.name);
  out->set_primary(domain.primary);
  out->set_profile(domain.profile_name);
  out->set_contact(domain.contact);
}

void FillHostedProfile(const HostedDomain& domain, bool has_list, admin::HostedProfile* out) {
  const DomainProfile& profile = *domain.profile;
  out->set_name(profile.name);
  out->set_built_in(profile.built_in);
  out->set_verify(IsVerified(domain, domain.name, has_list) ? "ASK_PRIMARY" : "LIST_ONLY");
  out->set_dsn(profile.dsn == ProfileDsn::kAlways ? "ALWAYS" : "AUTHENTICATED");
  out->set_expiry(DurationText(profile.expiry));
  out->set_queue_bytes_max(profile.queue_bytes_max);
  out->set_keep_delivered(DurationText(profile.keep_delivered));
  out->set_unverified_per_hour_max(profile.unverified_per_hour_max);
}

bool AcceptsEveryAddress(const HostedDomain& domain, const admin::HostedDomainState& state) {
  return domain.has_primary() && !state.has_recipient_list() && state.aliases() == 0 &&
         domain.profile->verify == RecipientVerification::kListOnly;
}

std::vector<std::string> HostedNotes(const PolicySnapshot& policy, const HostedDomain& domain,
                                     admin::HostedDomainState& state) {
  std::vector<std::string> notes;
  if (AcceptsEveryAddress(domain, state)) {
    AddHostedNote(
        "Every address is accepted.", {"recipients import", {}, {{"domain", domain.name}}},
        " Run `holdfast recipients import`, or remove verify: LIST_ONLY from its profile.", &state,
        &notes);
  }
  if (!domain.has_primary() && state.aliases() == 0) {
    AddHostedNote("It has no aliases yet, so only its postmaster is accepted.",
                  {"recipients import", {}, {{"aliases"}}},
                  " Run `holdfast recipients import FILE --aliases`.", &state, &notes);
  }
  if (domain.profile->include_subdomains)
    notes.emplace_back("Its subdomains are included, and their recipients are verified.");
  if (domain.profile->name != domain.profile_name) {
    notes.push_back(format("The policy has no profile `{}`, so the default profile applies.",
                           domain.profile_name));
  }
  const HostedDomain* const contact_domain =
      policy.Hosted(smtp::ToLowerAscii(domain.contact.substr(domain.contact.rfind('@') + 1)));
  if (contact_domain != nullptr && contact_domain->primary == domain.primary) {
    notes.push_back(
        "The contact's mailbox is on the same primary, so an outage warning will not reach it.");
  }
  return notes;
}

// The verdict for an address outside the hosted domains. It ignores this relay's own postmaster.
void JudgeUnhosted(const PolicySnapshot& policy, const smtp::Path& address,
                   RecipientDecision* decision) {
  const RelayDomainSettings* const relay =
      FindByDomain(policy.settings().relay_domains, address.domain_key);
  decision->decided_by = "policy";
  decision->steps.push_back(format("{} is not a hosted domain, {} in the policy's relay_domains.",
                                   address.domain_key, relay == nullptr ? "and not" : "but"));
  if (relay == nullptr) {
    decision->refusal = smtp::RelayingDenied(policy.settings().defer_unknown_domains);
    return;
  }
  if (!relay->recipients || smtp::IsPostmaster(address.local_part)) return;
  const std::string key = ListKey(address.local_part);
  const std::string base(smtp::WithoutExtension(key, policy.settings().recipient_delimiter));
  if (!relay->recipients->contains(LocalPartOfKey(key)) && !relay->recipients->contains(base)) {
    decision->refusal = smtp::UnknownRecipientReply(relay->defer_unknown_recipients);
  }
}

class HostedService final : public AdminMethods<admin::Hosted> {
 public:
  HostedService(HostedRecipients& recipients, const SrsBounces& srs_bounces, const Clock& clock)
      : recipients_(recipients),
        srs_bounces_(srs_bounces),
        parts_(recipients.parts()),
        clock_(clock),
        editor_(parts_.tables, parts_.policy) {}

  HOLDFAST_ADMIN_METHOD(HostedAdd, Add);
  HOLDFAST_ADMIN_METHOD(HostedRemove, Remove);
  HOLDFAST_ADMIN_METHOD(HostedLoad, Load);
  HOLDFAST_ADMIN_METHOD(HostedList, List);
  HOLDFAST_ADMIN_METHOD(HostedShow, Show);
  HOLDFAST_ADMIN_METHOD(HostedExport, ExportDomains);
  HOLDFAST_ADMIN_METHOD(RecipientsLoad, LoadLists);
  HOLDFAST_ADMIN_METHOD(RecipientsImport, Import);
  HOLDFAST_ADMIN_METHOD(RecipientsAdd, Edit, /*add=*/true);
  HOLDFAST_ADMIN_METHOD(RecipientsRemove, Edit, /*add=*/false);
  HOLDFAST_ADMIN_METHOD(RecipientsExport, ExportLists);
  HOLDFAST_ADMIN_METHOD(RecipientsCheck, Check);

 private:
  absl::Status Add(const AdminCall& call, const admin::HostedAddRequest& request,
                   admin::HostedChangeResponse* response) {
    HOLDFAST_ASSIGN_OR_RETURN(const HostedCall change, BeginChange(call, request.reason()));
    return editor_.Add(change, request, response);
  }

  absl::Status Load(const AdminCall& call, const admin::HostedLoadRequest& request,
                    admin::HostedChangeResponse* response) {
    HOLDFAST_ASSIGN_OR_RETURN(const HostedCall change, BeginChange(call, request.reason()));
    return editor_.Load(change, request, response);
  }

  // Changes are validated against this node's copy of the tables, which must be current.
  absl::StatusOr<HostedCall> BeginChange(const AdminCall& call, const std::string& reason) {
    HOLDFAST_RETURN_IF_ERROR(WaitForCurrentTables(parts_.tables));
    return HostedCall{call.Audited(), reason, call.deadline};
  }

  // Operators need listings during a loss of quorum too, so these fall back to the local copy.
  std::shared_ptr<const PolicySnapshot> FreshestPolicy() {
    (void)WaitForCurrentTables(parts_.tables);
    return parts_.policy.Current();
  }

  absl::Status Remove(const AdminCall& call, const admin::HostedRemoveRequest& request,
                      admin::HostedChangeResponse* response) {
    HOLDFAST_ASSIGN_OR_RETURN(const HostedCall change, BeginChange(call, request.reason()));
    const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
    std::set<std::string> names;
    for (const std::string& written : request.domains()) {
      HOLDFAST_ASSIGN_OR_RETURN(const HostedDomain* domain, FindHostedDomain(*policy, written));
      const uint64_t waiting = Summary(*domain).waiting_messages();
      if (waiting > 0 && !request.force()) {
        return WithOverride(
            MakeStatus(absl::StatusCode::kFailedPrecondition,
                       "{} has queued mail ({} messages), which would then follow the policy's "
                       "routes and expiry; wait until it is delivered",
                       domain->name, waiting),
            "force", ", or use --force");
      }
      names.insert(domain->name);
    }
    response->set_removed(static_cast<uint32_t>(names.size()));
    return editor_.Remove(change, {names.begin(), names.end()});
  }

  admin::HostedDomainState Summary(const HostedDomain& domain) const {
    admin::HostedDomainState state;
    FillHostedSettings(domain, state.mutable_settings());
    for (HostedStateSource* source : parts_.hooks.state_sources()) {
      source->Summarize(domain, &state);
    }
    return state;
  }

  absl::Status AddListSizes(const HostedDomain& domain, admin::HostedDomainState* state) const {
    const TableReader& reader = parts_.tables.reader();
    HOLDFAST_ASSIGN_OR_RETURN(const auto listed, reader.FindList(kRecipientsTable, domain.name));
    HOLDFAST_ASSIGN_OR_RETURN(const auto aliases, reader.FindList(kAliasesTable, domain.name));
    state->set_has_recipient_list(listed.has_value());
    state->set_recipients(listed ? listed->rows : 0);
    state->set_aliases(aliases ? aliases->rows : 0);
    return absl::OkStatus();
  }

  absl::Status List(const AdminCall&, const admin::HostedListRequest& request,
                    admin::HostedListResponse* response) {
    std::string primary;
    if (!request.primary().empty()) {
      HOLDFAST_ASSIGN_OR_RETURN(const auto address, PrimaryAddress::Parse(request.primary()));
      primary = address.ToString();
    }
    const int page = static_cast<int>(request.domains_max() == 0
                                          ? kHostedPageDefault
                                          : std::min(request.domains_max(), kHostedPageMax));
    const std::shared_ptr<const PolicySnapshot> policy = FreshestPolicy();
    response->set_total(static_cast<uint32_t>(policy->hosted_domains()->size()));
    std::set<std::string_view> described;
    for (const HostedDomain* domain : policy->hosted_domains()->Sorted()) {
      if (domain->name <= request.after()) continue;
      if (!primary.empty() && domain->primary != primary) continue;
      admin::HostedDomainState state = Summary(*domain);
      const bool is_unreachable = request.unreachable() && state.primary_state() == "unreachable";
      if (request.down() && !state.has_down_since() && !is_unreachable) continue;
      if (response->domains_size() == page) {
        response->set_next(response->domains(page - 1).settings().domain());
        break;
      }
      HOLDFAST_RETURN_IF_ERROR(AddListSizes(*domain, &state));
      *response->add_domains() = std::move(state);
      if (!described.insert(domain->primary).second) continue;
      for (const HostedStateSource* source : parts_.hooks.state_sources()) {
        const std::string text = source->OutageText(*domain);
        if (!text.empty()) (*response->mutable_outages())[domain->primary] = text;
      }
    }
    return absl::OkStatus();
  }

  absl::Status Show(const AdminCall& call, const admin::HostedShowRequest& request,
                    admin::HostedShowResponse* response) {
    const std::shared_ptr<const PolicySnapshot> policy = FreshestPolicy();
    HOLDFAST_ASSIGN_OR_RETURN(const HostedDomain* domain,
                              FindHostedDomain(*policy, request.domain()));
    admin::HostedDomainState& state = *response->mutable_state();
    state = Summary(*domain);
    HOLDFAST_RETURN_IF_ERROR(AddListSizes(*domain, &state));
    FillHostedProfile(*domain, state.has_recipient_list(), response->mutable_profile());
    std::vector<std::string> notes = HostedNotes(*policy, *domain, state);
    for (HostedStateSource* source : parts_.hooks.state_sources()) {
      source->Describe(*domain, call.deadline, &state, &notes);
    }
    for (std::string& note : notes) response->add_notes(std::move(note));
    return absl::OkStatus();
  }

  template <typename Message>
  static absl::Status Send(grpc::ServerWriter<Message>& writer, const Message& message) {
    return writer.Write(message) ? absl::OkStatus() : absl::CancelledError("the client has gone");
  }

  absl::Status ExportDomains(const AdminCall&, const admin::HostedExportRequest&,
                             grpc::ServerWriter<admin::HostedExportResponse>& writer) {
    HOLDFAST_RETURN_IF_ERROR(WaitForCurrentTables(parts_.tables));
    const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
    admin::HostedExportResponse page;
    for (const HostedDomain* domain : policy->hosted_domains()->Sorted()) {
      if (page.domains_size() == static_cast<int>(kHostedPageDefault)) {
        HOLDFAST_RETURN_IF_ERROR(Send(writer, page));
        page.Clear();
      }
      FillHostedSettings(*domain, page.add_domains());
    }
    return Send(writer, page);
  }

  absl::Status ExportLists(const AdminCall&, const admin::RecipientsExportRequest& request,
                           grpc::ServerWriter<admin::RecipientList>& writer) {
    HOLDFAST_RETURN_IF_ERROR(WaitForCurrentTables(parts_.tables));
    const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
    std::set<std::string> named;
    for (const std::string& written : request.domains()) {
      HOLDFAST_ASSIGN_OR_RETURN(const HostedDomain* domain, FindHostedDomain(*policy, written));
      named.insert(domain->name);
    }
    for (const HostedDomain* domain : policy->hosted_domains()->Sorted()) {
      if (!named.empty() && !named.contains(domain->name)) continue;
      HOLDFAST_RETURN_IF_ERROR(ExportList(domain->name, request, writer));
    }
    return absl::OkStatus();
  }

  absl::Status ExportList(const std::string& domain, const admin::RecipientsExportRequest& request,
                          grpc::ServerWriter<admin::RecipientList>& writer) const {
    const bool aliases = request.aliases();
    const std::string_view table = aliases ? kAliasesTable : kRecipientsTable;
    const TableReader& reader = parts_.tables.reader();
    HOLDFAST_ASSIGN_OR_RETURN(const auto stored, reader.FindList(table, domain));
    if (!stored) return absl::OkStatus();
    admin::RecipientList list;
    list.set_domain(domain);
    size_t bytes = 0;
    const std::string wanted = smtp::ToLowerAscii(request.contains());
    uint64_t left = request.entries_max() == 0 ? UINT64_MAX : request.entries_max();
    const absl::Status read = reader.ForEachRow(table, domain, [&](const TableRow& row) {
      if (left == 0) return absl::OutOfRangeError("enough entries");
      if (!wanted.empty() &&
          !smtp::ToLowerAscii(ListLine(domain, row.key, row.value)).contains(wanted))
        return absl::OkStatus();
      --left;
      if (aliases) {
        admin::RecipientAlias& alias = *list.add_aliases();
        if (row.key != kCatchAllKey) alias.set_local_part(LocalPartOfKey(row.key));
        for (std::string& target : AliasTargets(row.value)) alias.add_targets(std::move(target));
      } else {
        list.add_local_parts(LocalPartOfKey(row.key));
      }
      bytes += row.key.size() + row.value.size();
      if (bytes < kExportedListBytes) return absl::OkStatus();
      const absl::Status sent = Send(writer, list);
      list.clear_aliases();
      list.clear_local_parts();
      bytes = 0;
      return sent;
    });
    return read.ok() || left == 0 ? Send(writer, list) : read;
  }

  absl::Status LoadLists(const AdminCall& call,
                         grpc::ServerReader<admin::RecipientsLoadRequest>& reader,
                         admin::RecipientsChangeResponse* response) {
    admin::RecipientsLoadRequest request;
    if (!reader.Read(&request)) return absl::InvalidArgumentError("the request is empty");
    HOLDFAST_RETURN_IF_ERROR(CheckReason(request.reason(), /*required=*/false));
    HOLDFAST_ASSIGN_OR_RETURN(const HostedCall change, BeginChange(call, request.reason()));
    if (!CheckReason(request.source(), /*required=*/false).ok()) request.clear_source();
    ListLoad load(parts_.tables, parts_.policy.Current(), change, request, response);
    bool complete = false;
    do {
      for (const admin::RecipientList& list : request.lists()) {
        HOLDFAST_RETURN_IF_ERROR(load.Add(list));
      }
      complete = request.complete();
    } while (!complete && reader.Read(&request));
    // Read() also fails when the client is killed, and gRPC may report the cancellation later.
    if (!complete) {
      return absl::AbortedError("the stream ended without `complete`; nothing was changed");
    }
    return load.Finish(clock_.Now() + kAdminCallTimeoutMax);
  }

  absl::Status Import(const AdminCall& call, admin::RecipientsImportRequest request,
                      admin::RecipientsImportResponse* response) {
    HOLDFAST_ASSIGN_OR_RETURN(const HostedCall change, BeginChange(call, request.reason()));
    if (!CheckReason(request.source(), /*required=*/false).ok()) request.clear_source();
    return ImportList(parts_.tables, parts_.policy.Current(), change, request, response);
  }

  absl::Status Edit(const AdminCall& call, const admin::RecipientsEditRequest& request,
                    admin::RecipientsChangeResponse* response, bool add) {
    HOLDFAST_ASSIGN_OR_RETURN(const HostedCall change, BeginChange(call, request.reason()));
    return EditRecipients(parts_.tables, *parts_.policy.Current(), change, request, add, response,
                          parts_.hooks.verifier());
  }

  absl::Status Check(const AdminCall&, const admin::RecipientsCheckRequest& request,
                     admin::RecipientsCheckResponse* response) {
    HOLDFAST_ASSIGN_OR_RETURN(const smtp::WrittenAddress address,
                              smtp::ReadAddress(request.address()));
    const std::shared_ptr<const PolicySnapshot> policy = FreshestPolicy();
    std::optional<RecipientDecision> of_srs = srs_bounces_.Explain(*policy, address.path);
    RecipientDecision decision = of_srs ? *std::move(of_srs) : Decide(address.path);
    if (!decision.hosted) JudgeUnhosted(*policy, address.path, &decision);
    if (const HostedDomain* const domain = policy->Accepting(address.path.domain_key)) {
      response->add_steps(format("{} is hosted with the primary {} and the profile {}.",
                                 domain->name, domain->primary, domain->profile->name));
    }
    const smtp::Reply reply = decision.refusal.value_or(smtp::Reply(250, {2, 1, 5}, "Ok"));
    response->set_accepted(!decision.refusal);
    response->set_code(static_cast<uint32_t>(reply.code()));
    response->set_reply(reply.ToString());
    response->set_decided_by(decision.decided_by);
    for (std::string& step : decision.steps) response->add_steps(std::move(step));
    for (const smtp::Path& target : decision.targets) response->add_targets(target.mailbox());
    if (!decision.outside_domains.empty())
      response->add_steps(
          "Mail from untrusted clients leaves for the outside targets with an SRS sender.");
    return absl::OkStatus();
  }

  RecipientDecision Decide(const smtp::Path& address) {
    // In a session, smtp::RelayRules refuses these before the lists are read.
    if (ListKey(address.local_part).find_first_of("%!@") != std::string::npos) {
      RecipientDecision decision;
      decision.refusal =
          smtp::RelayingDenied(parts_.policy.Current()->settings().defer_unknown_domains);
      decision.decided_by = "policy";
      decision.steps.push_back("A local part with %, ! or @ may be a source route.");
      return decision;
    }
    const Awaited<RecipientDecision> decided;
    recipients_.Decide({address, /*trusted=*/false, /*explain=*/true}, decided.Callback());
    return decided.Wait();
  }

  HostedRecipients& recipients_;
  const SrsBounces& srs_bounces_;
  const HostedRecipients::Parts parts_;
  const Clock& clock_;
  DomainEditor editor_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeHostedService(HostedRecipients& recipients,
                                                 const SrsBounces& srs_bounces,
                                                 const Clock& clock) {
  return std::make_unique<HostedService>(recipients, srs_bounces, clock);
}

}  // namespace holdfast::node
