#include "node/admin/services/kept_service.h"

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "base/log.h"
#include "base/mutex.h"
#include "base/text.h"
#include "node/admin/core/access_rules.h"
#include "node/admin/core/admin_methods.h"
#include "node/admin/core/admin_requests.h"
#include "node/admin/core/admin_views.h"
#include "node/admin/core/audit_note.h"
#include "node/backup_mx/hosted/recipient_resolver.h"
#include "node/backup_mx/kept/copy_listing.h"
#include "node/backup_mx/kept/redelivery.h"
#include "node/backup_mx/outage/outage_status.h"
#include "node/common/error_detail.h"
#include "node/outbound/suppression/suppression_scope.h"
#include "node/replication/groups/group_tables.h"
#include "node/replication/groups/propose_and_wait.h"
#include "node/replication/groups/queue_readers.h"
#include "proto/command.pb.h"
#include "proto/hosted.pb.h"
#include "proto/kept.grpc.pb.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kKeptFreshWait = absl::Seconds(2);
constexpr absl::Duration kKeptWorkPerCall = absl::Seconds(5);
constexpr absl::Duration kJobIdleMax = absl::Seconds(30);
constexpr uint32_t kListedCopiesDefault = 100;
constexpr uint32_t kListedCopiesMax = 1000;
constexpr size_t kExportPieceBytes = 256 << 10;  // Far below the admin socket's message limit.

// The committed rows of one group on this node.
struct KeptRows {
  KeptRows(const Groups& groups, GroupId group) : state(groups.Rows(group)), reader(*state) {}
  const std::unique_ptr<raft::StateReader> state;
  const GroupReader reader;
};

absl::StatusOr<KeptReach> ReachOf(const Groups& groups, const std::vector<GroupId>& ids,
                                  const MailSelection& selection) {
  KeptReach reach;
  for (const GroupId group : ids) {
    HOLDFAST_RETURN_IF_ERROR(AddReach(KeptRows(groups, group).reader, selection, &reach));
  }
  return reach;
}

uint64_t CountTold(const SelectedMail& mail) {
  const auto is_told = [](const auto& copy) { return queue::IsSenderTold(copy.letter()); };
  return static_cast<uint64_t>(std::ranges::count_if(mail.copies, is_told));
}

uint64_t CountRedelivered(const SelectedMail& mail) {
  return static_cast<uint64_t>(std::ranges::count_if(mail.copies, [](const auto& copy) {
    return copy.failed() ? !copy.letter().redirected_to().empty()
                         : !copy.job().empty() || !copy.redelivered_as().empty();
  }));
}

// Refuses what goes beyond the rights of the help desk, as far as the job alone shows it.
absl::Status CheckJobRights(const AdminCall& call, const admin::RedeliveryJob& job) {
  const auto needs_operator = [&call](std::string_view effect) {
    return CheckRole(call.role, admin::OPERATOR, effect, call.actor);
  };
  const admin::KeptSelection& asked = job.selection();
  if (job.actor() != call.Audited())
    return needs_operator("continuing another person's redelivery");
  if (!job.to().empty() || asked.waiting()) return needs_operator("redelivery to another mailbox");
  if (asked.removed() || asked.quarantined() || !asked.include().empty())
    return needs_operator("redelivery of removed, quarantined or skipped mail");
  if (asked.queue_ids_size() != 1 || (asked.delivered() && asked.failed()))
    return needs_operator("redelivery in bulk");
  return absl::OkStatus();
}

absl::Status CheckCopyRights(const AdminCall& call, const SelectedMail& mail) {
  const auto is_stopped = [](const auto& copy) {
    return copy.letter().cause().name() == "operator" || copy.letter().has_held_reason();
  };
  // A redelivery that fails replaces the copy. One that an operator removed leaves only this mark.
  const auto is_used = [](const auto& copy) { return !copy.redelivered_as().empty(); };
  if (std::ranges::any_of(mail.copies, is_used))
    return CheckRole(call.role, admin::OPERATOR, "a second redelivery", call.actor);
  if (std::ranges::none_of(mail.copies, is_stopped)) return absl::OkStatus();
  return CheckRole(call.role, admin::OPERATOR, "redelivery of mail that an operator stopped",
                   call.actor);
}

class KeptService final : public AdminMethods<admin::Kept>, public HostedStateSource {
 public:
  explicit KeptService(const KeptServiceParts& parts)
      : parts_(parts),
        groups_(parts.relay.groups()),
        mail_({parts, parts.host, parts.store,
               UnsubscribeUrlsOf(parts.relay.queues(), parts.policy)}) {
    for (uint32_t group = 1; group <= parts.relay.queues().size(); ++group)
      ids_.emplace_back(group);
    AddMetrics(parts.state.registry);
    parts.state.hosted_hooks.AddStateSource(this);
  }

  HOLDFAST_ADMIN_METHOD(KeptShow, Show);
  HOLDFAST_ADMIN_METHOD(KeptList, ListKept);
  HOLDFAST_ADMIN_METHOD(RedeliverBegin, Begin);
  HOLDFAST_ADMIN_METHOD(RedeliverStep, Step);
  HOLDFAST_ADMIN_METHOD(RedeliverList, List);
  HOLDFAST_ADMIN_METHOD(KeptPurge, Purge);
  HOLDFAST_ADMIN_METHOD(QueueExport, Export);

  void Describe(const HostedDomain& domain, absl::Time /*deadline*/,
                admin::HostedDomainState* state, std::vector<std::string>* notes) override {
    MailSelection selection;
    selection.domains = {domain.name};
    if (domain.profile->include_subdomains) selection.subdomains_by = parts_.policy.Current();
    const absl::StatusOr<KeptReach> reach = ReachOf(groups_, ids_, selection);
    if (!reach.ok()) {
      return notes->push_back(format("Kept copies cannot be read: {}", Message(reach.status())));
    }
    state->set_kept_messages(reach->copies);
    state->set_kept_bytes(reach->bytes);
    if (!reach->oldest_us) return;
    // Copies of failed mail may be older than the last dropped copy of delivered mail.
    SetTimestamp(absl::FromUnixMicros(std::max(*reach->oldest_us, reach->dropped_us + 1'000'000)),
                 state->mutable_kept_since());
  }

 private:
  struct JobRamps {
    absl::Time last_step;
    std::set<std::string> primaries;
  };
  using TakePage = std::function<absl::Status(GroupId, MailPage&)>;

  void AddMetrics(MetricRegistry& registry) const {
    const auto read = [&groups = groups_, ids = ids_](uint64_t KeptReach::* figure) {
      return [&groups, ids, figure] {
        return static_cast<double>(ReachOf(groups, ids, {}).value_or(KeptReach()).*figure);
      };
    };
    registry.AddGaugeFunction("holdfast_kept_copies",
                              "Kept copies of delivered and failed mail, one for each recipient.",
                              read(&KeptReach::copies));
    registry.AddGaugeFunction("holdfast_kept_bytes", "Content of the kept copies, on each node.",
                              read(&KeptReach::bytes));
    registry.AddCounterFunction(
        "holdfast_kept_evicted_bytes_total",
        "Kept copies that the cluster evicted early because a node's disk was almost full.",
        read(&KeptReach::evicted_bytes));
  }

  // An answer from old rows would silently leave mail out.
  absl::Status AwaitRows() const {
    const std::vector<LateGroup> late = parts_.fresh.Wait(ids_, kKeptFreshWait);
    if (late.empty()) return absl::OkStatus();
    return MakeStatus(absl::StatusCode::kUnavailable,
                      "queue group {} is not available on this node ({}); try again",
                      late.front().group.value(), late.front().reason);
  }

  absl::Status Audit(const AdminCall& call, const AuditNote& note) const {
    return Annotate(WriteAudit(groups_, parts_.clock, note, call.deadline),
                    "nothing was done, because the audit log cannot be written");
  }

  // `harmless`: a verdict that means that the command's work was done before.
  absl::Status Propose(const AdminCall& call, GroupId group, command::Command command,
                       absl::StatusCode harmless) const {
    const raft::ProposeResult result =
        ProposeAndWait(groups_, parts_.clock, group, std::move(command), {}, call.deadline);
    if (result.index != raft::LogIndex{}) {
      return result.status.code() == harmless ? absl::OkStatus() : result.status;
    }
    if (absl::IsInvalidArgument(result.status) || absl::IsDeadlineExceeded(result.status)) {
      return result.status;
    }
    return MakeStatus(absl::StatusCode::kUnavailable, "queue group {} is not available ({})",
                      group.value(), Message(result.status));
  }

  // Visits pages from `token` on, at least one, until `until`. Returns the next token; empty: all
  // were visited. A token is the group's position in `ids_`, followed by its cursor.
  absl::StatusOr<std::string> ForEachPage(const MailSelection& selection, std::string_view token,
                                          absl::Time until, const TakePage& take) const {
    size_t position = token.empty() ? 0 : static_cast<unsigned char>(token.front());
    std::string cursor(token.substr(token.empty() ? 0 : 1));
    if (position >= ids_.size()) return absl::InvalidArgumentError("invalid page token");
    while (true) {
      const GroupId group = ids_[position];
      HOLDFAST_ASSIGN_OR_RETURN(MailPage page,
                                SelectMail(KeptRows(groups_, group).reader, selection, cursor));
      HOLDFAST_RETURN_IF_ERROR(take(group, page));
      cursor = page.cursor;
      if (page.done && ++position == ids_.size()) return std::string();
      if (parts_.clock.Now() >= until) break;
    }
    return format("{}{}", static_cast<char>(position), cursor);
  }

  absl::Time WorkUntil(const AdminCall& call) const {
    const absl::Time now = parts_.clock.Now();
    return now + std::min(kKeptWorkPerCall, (call.deadline - now) / 2);
  }

  absl::Status Show(const AdminCall&, const admin::KeptShowRequest& request,
                    admin::KeptShowResponse* response) {
    HOLDFAST_RETURN_IF_ERROR(AwaitRows());
    HOLDFAST_ASSIGN_OR_RETURN(const MailSelection selection,
                              ResolveSelection(request.selection(), *parts_.policy.Current()));
    HOLDFAST_ASSIGN_OR_RETURN(const KeptReach reach, ReachOf(groups_, ids_, selection));
    response->set_copies(reach.copies);
    response->set_bytes(reach.bytes);
    response->set_evicted_bytes(reach.evicted_bytes);
    if (reach.oldest_us) {
      SetTimestamp(absl::FromUnixMicros(*reach.oldest_us), response->mutable_oldest());
    }
    if (reach.dropped_us > 0) {
      SetTimestamp(absl::FromUnixMicros(reach.dropped_us), response->mutable_dropped_until());
    }
    return absl::OkStatus();
  }

  // A selection that names no kind of mail gets delivered and failed copies.
  absl::StatusOr<MailSelection> ResolveCopies(const admin::KeptSelection& asked) const {
    HOLDFAST_RETURN_IF_ERROR(AwaitRows());
    HOLDFAST_ASSIGN_OR_RETURN(MailSelection selection,
                              ResolveSelection(asked, *parts_.policy.Current()));
    if (!asked.failed() && !SelectsDeadLetters(asked)) selection.kind = MailSelection::Kind::kKept;
    return selection;
  }

  absl::Status ListKept(const AdminCall&, const admin::KeptListRequest& request,
                        admin::KeptListResponse* response) const {
    HOLDFAST_ASSIGN_OR_RETURN(const MailSelection selection, ResolveCopies(request.selection()));
    const uint32_t wanted = request.page_size() == 0
                                ? kListedCopiesDefault
                                : std::min(request.page_size(), kListedCopiesMax);
    const QueueReaders readers(groups_, static_cast<uint32_t>(ids_.size()));
    HOLDFAST_ASSIGN_OR_RETURN(*response,
                              ListCopies(readers.all(), selection, wanted, request.page_token()));
    return absl::OkStatus();
  }

  // The attempt checks again, also if the table cannot be read here.
  RedeliveryPlan::Suppressed SuppressionOf(const command::Envelope& envelope,
                                           const std::string& address) const {
    using enum RedeliveryPlan::Suppressed;
    const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
    if (policy->Suppressed(address) != nullptr) return kByPolicy;
    const std::optional<CheckedMail> mail = CheckedMailOf(envelope);
    if (!mail) return kNo;
    const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
    const auto row = FindSuppression(parts_.relay.tables().reader(), address, *mail,
                                     {*policy, *records}, parts_.clock.Now());
    return row.value_or(std::nullopt) ? kByTable : kNo;
  }

  absl::StatusOr<RedeliveryPlan> Plan(const admin::RedeliveryJob& job,
                                      const PolicySnapshot& policy) const {
    HOLDFAST_ASSIGN_OR_RETURN(RedeliveryPlan plan, PlanRedelivery(job, policy, parts_.clock.Now()));
    HOLDFAST_RETURN_IF_ERROR(
        ExpandRedeliveryAlias(policy, StoredLists(parts_.relay.tables().reader()), &plan));
    plan.users = parts_.records.Current();
    plan.forwarder = &parts_.forwarder;
    plan.suppressed = std::bind_front(&KeptService::SuppressionOf, this);
    return plan;
  }

  admin::RedeliveryJob JobOf(const AdminCall& call,
                             const admin::RedeliverBeginRequest& request) const {
    admin::RedeliveryJob job;
    *job.mutable_selection() = request.selection();
    job.set_to(request.to());
    job.set_actor(call.Audited());
    job.set_reason(request.reason());
    SetTimestamp(parts_.clock.Now(), job.mutable_begun());
    // Mail that is delivered from now on reaches the restored primary anyway.
    if (!job.selection().has_until()) *job.mutable_selection()->mutable_until() = job.begun();
    return job;
  }

  // Refuses names that are probably mistyped. A domain that was removed may still have copies.
  absl::Status CheckNames(const RedeliveryPlan& plan, const PolicySnapshot& policy) const {
    for (const std::string& name : plan.selection.domains) {
      if (policy.Hosted(name) != nullptr || plan.selection.kind == MailSelection::Kind::kWaiting) {
        continue;
      }
      MailSelection one;
      one.domains = {name};
      HOLDFAST_ASSIGN_OR_RETURN(const KeptReach reach, ReachOf(groups_, ids_, one));
      if (reach.copies > 0) continue;
      if (policy.Accepting(name) != nullptr) {
        return MakeStatus(absl::StatusCode::kNotFound,
                          "{} has no kept copies; select the mail of an alias by its target", name);
      }
      return WithRemedy(MakeStatus(absl::StatusCode::kNotFound,
                                   "{} is not a hosted domain and has no kept copies", name),
                        {"hosted list"});
    }
    const std::optional<smtp::Path> to =
        plan.to ? smtp::ParseMailbox(plan.to->address(), smtp::PathRules()).path : std::nullopt;
    if (!to || !plan.targets.empty()) return absl::OkStatus();
    const HostedDomain* const domain = policy.hosted_domains()->Find(to->domain_key);
    if (domain != nullptr && !domain->has_primary()) {
      return InvalidInput("to", "{} has no mailboxes; name an alias, or a mailbox elsewhere",
                          domain->name);
    }
    HOLDFAST_ASSIGN_OR_RETURN(const bool refused,
                              IsRefusedByList(*to, policy, parts_.relay.tables().reader()));
    if (!refused) return absl::OkStatus();
    return WithCliHint(
        InvalidInput("to",
                     "{} is not in the recipient list of its domain; name a mailbox or an alias",
                     to->mailbox()),
        ", or run `holdfast recipients add` first");
  }

  // Refuses a mistyped job or queue id, which would otherwise look like a success, and named
  // mail that the caller may not redeliver. Counts the named copies that were redelivered before.
  absl::Status CheckIds(const AdminCall& call, const MailSelection& selection,
                        uint64_t* repeats) const {
    if (const auto job = queue::QueueId::Parse(selection.failed_in_job)) {
      HOLDFAST_RETURN_IF_ERROR(ReadJob(*job).status());
    }
    std::set<queue::QueueId> missing(selection.queue_ids.begin(), selection.queue_ids.end());
    if (missing.empty()) return absl::OkStatus();
    const auto find = [&](GroupId, const MailPage& page) -> absl::Status {
      for (const SelectedMail& mail : page.mail) {
        HOLDFAST_RETURN_IF_ERROR(CheckCopyRights(call, mail));
        missing.erase(mail.source.queue_id);
        *repeats += CountRedelivered(mail);
      }
      return absl::OkStatus();
    };
    // One message's dead letters are few. A short deadline must not leave any of them unchecked.
    const bool is_brief = missing.size() == 1 && selection.is_indexed_by_id();
    const absl::Time until = is_brief ? absl::InfiniteFuture() : WorkUntil(call);
    HOLDFAST_ASSIGN_OR_RETURN(const std::string rest, ForEachPage(selection, "", until, find));
    if (missing.empty() || !rest.empty()) return absl::OkStatus();
    if (!selection.is_indexed_by_id()) {
      return MakeStatus(absl::StatusCode::kNotFound,
                        "no copy of {} is kept; delivered mail is kept only for hosted domains "
                        "with keep_delivered",
                        missing.begin()->text());
    }
    return WithCliHint(MakeStatus(absl::StatusCode::kNotFound, "no dead letter {} matches",
                                  missing.begin()->text()),
                       format("; see `holdfast kept list --failed --removed --quarantined {}`",
                              missing.begin()->text()));
  }

  absl::Status Begin(const AdminCall& call, const admin::RedeliverBeginRequest& request,
                     admin::RedeliverBeginResponse* response) {
    HOLDFAST_RETURN_IF_ERROR(AwaitRows());
    HOLDFAST_RETURN_IF_ERROR(parts_.health.MayStamp());
    const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
    admin::RedeliveryJob job = JobOf(call, request);
    HOLDFAST_RETURN_IF_ERROR(CheckJobRights(call, job));
    HOLDFAST_ASSIGN_OR_RETURN(const RedeliveryPlan plan, Plan(job, *policy));
    HOLDFAST_RETURN_IF_ERROR(CheckNames(plan, *policy));
    uint64_t repeats = 0;
    HOLDFAST_RETURN_IF_ERROR(CheckIds(call, plan.selection, &repeats));
    HOLDFAST_ASSIGN_OR_RETURN(const KeptReach reach, ReachOf(groups_, ids_, plan.selection));
    response->set_incomplete(WhyIncomplete(plan.selection, reach, *policy));
    if (!response->incomplete().empty() && !request.partial()) {
      return WithOverride(
          WithCliText(absl::FailedPreconditionError("the kept copies do not reach back that far: " +
                                                    response->incomplete()),
                      "the kept copies do not reach back to --since: " + response->incomplete()),
          "partial", ". Add --partial to redeliver the copies that exist");
    }
    if (request.dry_run()) return Count(call, plan, request.page_token(), response);
    response->set_redelivered_before(repeats);
    job.set_job(parts_.relay.submit().NextQueueId());
    const std::string detail = format("job {}: {}{}{}", job.job(), SelectionText(job.selection()),
                                      job.to().empty() ? "" : " --to ", job.to());
    HOLDFAST_RETURN_IF_ERROR(
        Audit(call, {call.Audited(), call.action, request.reason(), detail, parts_.clock.Now()}));
    command::Command command;
    command::BeginRedelivery& begin = *command.mutable_kept_copies()->mutable_begin();
    begin.set_job(job.job());
    begin.set_description(job.SerializeAsString());
    // The first group lists the jobs, so it comes last.
    for (auto group = ids_.rbegin(); group != ids_.rend(); ++group) {
      HOLDFAST_RETURN_IF_ERROR(
          Annotate(Propose(call, *group, command, absl::StatusCode::kAlreadyExists),
                   "nothing was queued; repeat the command"));
    }
    response->set_job(job.job());
    return absl::OkStatus();
  }

  absl::Status Count(const AdminCall& call, const RedeliveryPlan& plan, const std::string& token,
                     admin::RedeliverBeginResponse* response) const {
    const auto count = [&](GroupId group, MailPage& page) {
      SkipCopies(KeptRows(groups_, group).reader, plan, &page, response->mutable_skipped());
      for (const SelectedMail& mail : page.mail) {
        response->set_told(response->told() + CountTold(mail));
        response->set_redelivered_before(response->redelivered_before() + CountRedelivered(mail));
        const command::Envelope& envelope = mail.content.envelope();
        response->set_messages(response->messages() + 1);
        response->set_recipients(response->recipients() +
                                 (plan.to ? std::max<uint64_t>(plan.targets.size(), 1)
                                          : static_cast<uint64_t>(envelope.recipients_size())));
        response->set_bytes(response->bytes() + envelope.content_bytes());
      }
      return absl::OkStatus();
    };
    HOLDFAST_ASSIGN_OR_RETURN(*response->mutable_next_page_token(),
                              ForEachPage(plan.selection, token, WorkUntil(call), count));
    return absl::OkStatus();
  }

  absl::StatusOr<admin::RedeliveryJob> ReadJob(const queue::QueueId& id) const {
    admin::RedeliveryJob job;
    uint64_t messages = 0;
    bool done = true;
    for (const GroupId group : ids_) {
      const auto row = queue::ReadRedeliveryJob(KeptRows(groups_, group).reader, id);
      if (absl::IsNotFound(row.status())) {
        return WithCliHint(
            MakeStatus(absl::StatusCode::kNotFound, "there is no job {}", id.text()),
            format("; `holdfast kept jobs` lists the last {}", queue::kRedeliveryJobsMax));
      }
      HOLDFAST_RETURN_IF_ERROR(row.status());
      if (group == ids_.front() && !job.ParseFromString(row->description())) {
        return absl::DataLossError("the job's description is unreadable");
      }
      messages += row->messages();
      // Mail that was queued below feature level 4 is counted only when it ends.
      const uint64_t ended = row->delivered() + row->failed() + row->suppressed() + row->removed();
      job.set_waiting(job.waiting() + row->recipients() - std::min(row->recipients(), ended));
      job.set_delivered(job.delivered() + row->delivered());
      job.set_failed(job.failed() + row->failed());
      job.set_suppressed(job.suppressed() + row->suppressed());
      job.set_removed(job.removed() + row->removed());
      job.set_skipped(job.skipped() + row->skipped());
      done = done && row->done();
    }
    job.set_messages(messages);
    job.set_done(done);
    return job;
  }

  // Restarts the connection ramp of each primary before a job that begins or is resumed here
  // queues its first mail for it.
  absl::Status StartSlowly(const AdminCall& call, const queue::QueueId& job,
                           const command::Redeliver& part, const PolicySnapshot& policy) {
    MutexLock lock(mutex_);
    const absl::Time now = parts_.clock.Now();
    std::erase_if(ramps_,
                  [now](const auto& one) { return now - one.second.last_step > kJobIdleMax; });
    JobRamps& ramps = ramps_[job];
    ramps.last_step = now;
    for (const command::Enqueue& message : part.messages()) {
      const HostedDomain* const domain =
          policy.Hosted(message.envelope().recipients(0).destination());
      if (domain == nullptr || ramps.primaries.contains(domain->primary)) continue;
      HOLDFAST_RETURN_IF_ERROR(RestartRamp(parts_.relay.tables(), *domain, now, call.deadline));
      ramps.primaries.insert(domain->primary);
    }
    return absl::OkStatus();
  }

  absl::Status Step(const AdminCall& call, const admin::RedeliverStepRequest& request,
                    admin::RedeliveryJob* job) {
    const std::optional<queue::QueueId> id = queue::QueueId::ParseTyped(request.job());
    if (!id)
      return WithRemedy(InvalidInput("job", "invalid job"), {"kept jobs"}, "; {} lists the jobs");
    HOLDFAST_RETURN_IF_ERROR(AwaitRows());
    HOLDFAST_RETURN_IF_ERROR(parts_.health.MayStamp());
    HOLDFAST_ASSIGN_OR_RETURN(*job, ReadJob(*id));
    HOLDFAST_RETURN_IF_ERROR(CheckJobRights(call, *job));
    if (job->done()) return absl::OkStatus();
    const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
    HOLDFAST_ASSIGN_OR_RETURN(const RedeliveryPlan plan, Plan(*job, *policy));
    const absl::Time until = WorkUntil(call);
    const auto next_queue_id = [this] { return parts_.relay.submit().NextQueueId(); };
    for (const GroupId group : ids_) {
      HOLDFAST_ASSIGN_OR_RETURN(std::optional<command::Command> command,
                                NextRedelivery(KeptRows(groups_, group).reader, plan, *policy,
                                               parts_.clock.Now(), next_queue_id));
      if (!command) continue;
      // A single message is no reason to slow all mail for its primary.
      if (plan.selection.queue_ids.size() != 1) {
        HOLDFAST_RETURN_IF_ERROR(
            StartSlowly(call, *id, command->kept_copies().redeliver(), *policy));
      }
      HOLDFAST_RETURN_IF_ERROR(
          Propose(call, group, *std::move(command), absl::StatusCode::kAlreadyExists));
      if (parts_.clock.Now() >= until) break;
    }
    HOLDFAST_ASSIGN_OR_RETURN(*job, ReadJob(*id));
    if (job->done()) {
      Log(LogLevel::kInfo, "redelivery_queued",
          {{"job", job->job()}, {"messages", job->messages()}});
    }
    return absl::OkStatus();
  }

  absl::Status List(const AdminCall&, const admin::RedeliverListRequest&,
                    admin::RedeliverListResponse* response) const {
    HOLDFAST_RETURN_IF_ERROR(AwaitRows());
    const std::vector<queue::QueueId> ids =
        queue::ListRedeliveryJobs(KeptRows(groups_, ids_.front()).reader);
    for (auto id = ids.rbegin(); id != ids.rend(); ++id) {
      absl::StatusOr<admin::RedeliveryJob> job = ReadJob(*id);
      if (absl::IsNotFound(job.status())) continue;  // Another group has forgotten it.
      HOLDFAST_RETURN_IF_ERROR(job.status());
      *response->add_jobs() = *std::move(job);
    }
    return absl::OkStatus();
  }

  absl::Status Purge(const AdminCall& call, const admin::KeptPurgeRequest& request,
                     admin::KeptPurgeResponse* response) const {
    HOLDFAST_RETURN_IF_ERROR(CheckReason(request.reason(), /*required=*/!request.dry_run()));
    if (request.selection().waiting()) {
      return WithCliText(absl::InvalidArgumentError("waiting mail is removed in the queue"),
                         "waiting mail is removed with `holdfast queue remove`");
    }
    HOLDFAST_ASSIGN_OR_RETURN(const MailSelection selection, ResolveCopies(request.selection()));
    AuditNote note{call.Audited(), call.action, request.reason(),
                   SelectionText(request.selection()), parts_.clock.Now()};
    if (!request.dry_run()) HOLDFAST_RETURN_IF_ERROR(Audit(call, note));
    const auto drop = [&](GroupId group, const MailPage& page) {
      std::vector<queue::CopyKey> copies;
      for (const SelectedMail& mail : page.mail) {
        for (size_t i = 0; i < mail.copies.size(); ++i) copies.push_back(mail.KeyOf(i));
        response->set_told(response->told() + CountTold(mail));
      }
      response->set_copies(response->copies() + copies.size());
      if (request.dry_run() || copies.empty()) return absl::OkStatus();
      return Propose(call, group, queue::DropCommand(command::DropCopies::PURGED, copies),
                     absl::StatusCode::kNotFound);
    };
    HOLDFAST_ASSIGN_OR_RETURN(*response->mutable_next_page_token(),
                              ForEachPage(selection, request.page_token(), WorkUntil(call), drop));
    if (request.dry_run()) return absl::OkStatus();
    note.detail = format("{}: {} copies", note.detail, response->copies());
    Audit(call, note).IgnoreError();  // The record exists already, without the count.
    return absl::OkStatus();
  }

  absl::Status Export(const AdminCall& call, const admin::QueueExportRequest& request,
                      grpc::ServerWriter<admin::QueueExportPart>& writer) const {
    const bool is_undelivered =
        request.selection().failed() || SelectsDeadLetters(request.selection());
    if (request.selection().recipient().empty() && !is_undelivered) {
      return absl::InvalidArgumentError("an export needs a recipient");
    }
    HOLDFAST_ASSIGN_OR_RETURN(MailSelection selection, ResolveCopies(request.selection()));
    if (request.single()) return Cat(call, selection, request.reason(), writer);
    HOLDFAST_RETURN_IF_ERROR(Audit(call, {call.Audited(), call.action, request.reason(),
                                          SelectionText(request.selection()), parts_.clock.Now()}));
    selection.with_mailings = true;
    std::set<std::string> sent;
    // Waiting mail comes first, so that a message that is delivered meanwhile is found as a copy.
    for (const auto kind : {MailSelection::Kind::kWaiting, selection.kind}) {
      if (is_undelivered && kind == MailSelection::Kind::kWaiting) continue;
      selection.kind = kind;
      const auto send = [&](GroupId group, const MailPage& page) {
        for (const SelectedMail& mail : page.mail) {
          if (!sent.insert(mail.content.queue_id()).second) continue;
          if (Send(call, group, mail, kind == MailSelection::Kind::kWaiting, writer)) continue;
          return absl::CancelledError("the client has gone");
        }
        return absl::OkStatus();
      };
      HOLDFAST_ASSIGN_OR_RETURN(const std::string rest,
                                ForEachPage(selection, "", call.deadline, send));
      if (rest.empty()) continue;
      return WithCliHint(absl::DeadlineExceededError("the export took too long"),
                         "; divide it with --since and --until");
    }
    return absl::OkStatus();
  }

  absl::Status Cat(const AdminCall& call, const MailSelection& selection, const std::string& reason,
                   grpc::ServerWriter<admin::QueueExportPart>& writer) const {
    std::optional<std::pair<GroupId, SelectedMail>> found;
    const auto find = [&found](GroupId group, const MailPage& page) {
      for (const SelectedMail& mail : page.mail) {
        if (!found) found.emplace(group, mail);
        if (found->second.content.queue_id() == mail.content.queue_id()) continue;
        return WithCliHint(absl::InvalidArgumentError("several messages match"),
                           "; give a queue id from `holdfast kept list`, or use `holdfast "
                           "queue export`");
      }
      return absl::OkStatus();
    };
    HOLDFAST_ASSIGN_OR_RETURN(const std::string rest,
                              ForEachPage(selection, "", call.deadline, find));
    if (!rest.empty())
      return absl::DeadlineExceededError("the search took too long; give a queue id");
    if (!found) return WithRemedy(absl::NotFoundError("no kept copy matches"), {"kept list"});
    const std::string detail = format("{} (kept copy)", found->second.source.queue_id.text());
    HOLDFAST_RETURN_IF_ERROR(
        Audit(call, {call.Audited(), "queue cat", reason, detail, parts_.clock.Now()}));
    Send(call, found->first, found->second, /*waiting=*/false, writer);
    return absl::OkStatus();
  }

  // False: the client has gone. Nothing of the envelope is sent.
  bool Send(const AdminCall& call, GroupId group, const SelectedMail& mail, bool waiting,
            grpc::ServerWriter<admin::QueueExportPart>& writer) const {
    admin::QueueExportPart part;
    part.set_queue_id(mail.content.queue_id());
    // If the size is unknown, Read() fails as well and says why.
    part.set_message_bytes(mail_.Size(group, mail.content, call.deadline).value_or(0));
    SetTimestamp(absl::FromUnixMicros(mail.content.accepted_us()), part.mutable_accepted());
    part.set_waiting(waiting);
    bool heard = writer.Write(part);
    const absl::Status read =
        mail_.Read(group, mail.content, call.deadline, [&](std::string_view bytes) {
          for (part.Clear(); !bytes.empty() && heard; bytes.remove_prefix(part.content().size())) {
            part.set_content(std::string(bytes.substr(0, kExportPieceBytes)));
            heard = writer.Write(part);
          }
          return heard;
        });
    if (read.ok() || !heard) return heard;
    part.Clear();
    part.set_unreadable(std::string(Message(read)));
    return writer.Write(part);
  }

  const KeptServiceParts parts_;
  Groups& groups_;
  const StoredMail mail_;
  std::vector<GroupId> ids_;  // Of the queue groups.
  Mutex mutex_;
  std::map<queue::QueueId, JobRamps> ramps_ ABSL_GUARDED_BY(mutex_);  // By job.
};

}  // namespace

std::unique_ptr<grpc::Service> MakeKeptService(const KeptServiceParts& parts) {
  return std::make_unique<KeptService>(parts);
}

}  // namespace holdfast::node
