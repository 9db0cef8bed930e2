#include "node/backup_mx/verify/verifier.h"

#include "base/log.h"
#include "base/text.h"
#include "node/backup_mx/hosted/hosted_note.h"
#include "node/backup_mx/hosted/hosted_tables.h"
#include "proto/hosted.pb.h"

namespace holdfast::node {
namespace {

constexpr size_t kUnwrittenRowsMax = 20'000;
// A row has at most about 600 bytes, so a batch always fits into a command.
constexpr size_t kVerifiedRowsPerBatchMax = 1000;
// Long enough for the election of another counting node.
constexpr absl::Duration kUnverifiedCountTimeout = absl::Seconds(3);
constexpr size_t kProbeRefusalBytesMax = 300;
constexpr char kProbeRefusalAdvice[] =
    "unconfirmed recipients get 451; permit this relay at the primary, or change verify_sender";

// Mail that was accepted for a mailbox before its deletion is not mail for a guessed address. So
// deleted mailboxes are remembered, in a fixed number of rows for each domain.
constexpr absl::Duration kDeletedMailboxLifetime = absl::Hours(30 * 24);
constexpr uint64_t kDeletedMailboxSlots = 4096;

VerifiedRowKey DeletedMailboxKey(const std::string& domain, const std::string& local_part) {
  return {kDeletedMailboxesTable, domain,
          std::to_string(NameHash(local_part) % kDeletedMailboxSlots)};
}

void AddDeletedMailboxes(absl::Time now, VerifiedRowChanges* rows) {
  VerifiedRowChanges deleted;
  for (const auto& [row, value] : *rows) {
    if (row.table != kVerifiedTable || value) continue;
    deleted[DeletedMailboxKey(row.domain, row.key)] = ConfirmedAddress{now, row.key}.Encode("");
  }
  rows->merge(deleted);
}

void AddRowChanges(const VerifiedRowChanges& rows, TableBatch* batch) {
  for (const auto& [row, value] : rows) {
    if (value) {
      batch->Put(row.table, row.domain, row.key, *value);
    } else {
      batch->Delete(row.table, row.domain, row.key);
    }
  }
}

ProbeQueue::Parts ProbeQueuePartsOf(const Verifier::Parts& parts) {
  auto run = [&runner = parts.runner](const std::string& place, uint32_t slot,
                                      PrimaryProbeTask task, ProbeQueue::Report done) {
    runner.ProbePrimaryInSlot(place, slot, std::move(task), std::move(done));
  };
  return {parts.apply, parts.clock, parts.shares.permits(), parts.shares.next_hops(), run};
}

std::string ProbeSenderOf(const PolicySnapshot& policy, const DomainProfile& profile) {
  if (profile.verify_sender == "<>") return "";
  return profile.verify_sender.empty() ? policy.settings().postmaster_address
                                       : profile.verify_sender;
}

// The domain's unverified recipients are counted like the recipients of a user.
SenderIdentity UnverifiedLimitOf(const HostedDomain& domain) {
  SenderIdentity identity;
  identity.name = domain.name;
  identity.key = format("unverified/{}", domain.name);
  identity.limits.recipients = RateLimit{domain.profile->unverified_per_hour_max, absl::Hours(1)};
  return identity;
}

std::string_view ResultLabelOf(RcptBasis basis, const RecipientVerdict& verdict) {
  if (verdict.refusal) return verdict.refusal->permanent() ? "refused" : "deferred";
  if (basis == RcptBasis::kCatchAll) return "catch_all";
  const bool is_unverified =
      basis == RcptBasis::kPrimaryAway || basis == RcptBasis::kAcceptedByBackup;
  return is_unverified ? "unverified" : "confirmed";
}

}  // namespace

Verifier::Verifier(Parts parts, const VerificationOptions& options)
    : parts_(parts),
      options_(options),
      probes_(parts_.registry.AddCounter(
          "holdfast_recipient_probes_total",
          "Verification probes to primaries that this node has started or queued.")),
      queue_(ProbeQueuePartsOf(parts_)),
      core_(options),
      unwritten_(kUnwrittenRowsMax) {
  for (const char* const result : {"confirmed", "catch_all", "unverified", "refused", "deferred"}) {
    results_[result] = &parts_.registry.AddCounter(
        "holdfast_recipient_verifications_total",
        "Recipients of hosted domains that were decided by verification at the primary.",
        {{"result", result}});
  }
  parts_.runner.SetObserver(
      [this](const AttemptTask& task, const AttemptReport& report) { OnAttempt(task, report); });
  parts_.outages.SetVerifiedLookup([this](const HostedDomain& domain, std::string_view address) {
    const std::string name = ListDomainOf(domain, address);
    const AddressQuery query = ReadAddress(domain, name, address.substr(0, address.rfind('@')));
    const auto was_deleted = [&](const LocalPart& mailbox) {
      const auto deleted =
          ConfirmedAddress::Decode("", ReadRow(DeletedMailboxKey(name, mailbox.key)).value_or(""));
      return deleted && deleted->spelling == mailbox.key &&
             parts_.clock.Now() < deleted->at + kDeletedMailboxLifetime;
    };
    return query.confirmed || was_deleted(query.address) ||
           (query.base && query.base_counts && (query.base_confirmed || was_deleted(*query.base)));
  });
  parts_.hooks.SetVerifier(this);
  parts_.hooks.AddStateSource(this);
  AddDuties();
}

std::optional<std::string> Verifier::ReadRow(const VerifiedRowKey& key) const {
  {
    MutexLock lock(mutex_);
    if (const std::optional<std::string>* const changed = unwritten_.Find(key)) return *changed;
  }
  absl::StatusOr<TableLookup> found = parts_.tables.reader().Find(key.table, key.domain, key.key);
  // Absence never causes a refusal: the primary is asked again.
  if (!found.ok() || !found->row) return std::nullopt;
  return std::move(found->row->value);
}

VerificationFacts Verifier::ReadFacts(const HostedDomain& domain, const std::string& name) const {
  const std::optional<std::string> row =
      ReadRow({kCatchAllTable, name, std::string(kCatchAllCheckKey)});
  VerificationFacts facts{
      .name = name,
      .primary = domain.primary,
      .refresh = domain.profile->verify_refresh,
      .catch_all_interval = domain.profile->verify_catch_all_interval,
      .down = parts_.outages.IsUnreachable(domain),
      .distrusted = parts_.outages.IsDistrusted(domain),
      .check = row ? CatchAllCheck::Decode(*row) : std::nullopt,
      .profile = domain.profile->name,
      .returning = parts_.outages.StateOf(domain.primary)->phase == PrimaryPhase::kReturning,
      .any_5xx = domain.profile->verify_any_5xx,
      .is_list_only = !IsVerified(parts_.tables.reader(), domain, name)};
  if (name == domain.name) return facts;
  facts.parent = domain.name;
  const auto known = parts_.tables.reader().FindList(kSubdomainsTable, domain.name);
  facts.parent_has_room = known.ok() && (!*known || (*known)->rows < kVerifiedSubdomainsMax);
  const Policy policy = parts_.policy.Current();
  if (policy->Hosted(name) != nullptr) return facts;
  // It has a route of its own, so the state of the primary says nothing about it.
  const RouteSettings& route = policy->FirstRouteFor(name, std::nullopt);
  facts.primary = format("of {}", route.pattern);
  facts.down = facts.distrusted = facts.returning = false;
  return facts;
}

AddressQuery Verifier::ReadAddress(const HostedDomain& domain, const std::string& name,
                                   std::string_view spelling) const {
  const auto read = [&](const LocalPart& address) -> std::optional<ConfirmedAddress> {
    const std::optional<std::string> row = ReadRow({kVerifiedTable, name, address.key});
    return row ? ConfirmedAddress::Decode(address.key, *row) : std::nullopt;
  };
  AddressQuery query = AddressQuery::Of(spelling, domain.profile->recipient_delimiter);
  query.confirmed = read(query.address);
  if (query.base) query.base_confirmed = read(*query.base);
  return query;
}

void Verifier::Verify(UnknownRecipient recipient, std::function<void(RecipientVerdict)> done) {
  const Policy policy = recipient.policy;
  const HostedDomain& domain = *recipient.domain;
  const VerificationFacts facts = ReadFacts(domain, recipient.address.domain_key);
  AddressQuery query = ReadAddress(domain, facts.name, recipient.address.local_part);
  query.ask_again = recipient.explain;
  const std::string address = format("{}@{}", query.address.spelling, facts.name);
  Client client{std::move(recipient), std::move(done)};
  RcptDecision decision{RcptBasis::kNotAsked, "the node is stopping"};
  {
    MutexLock lock(mutex_);
    if (const auto shared = waiting_.find(address); shared != waiting_.end()) {
      shared->second.push_back(std::move(client));
      return;
    }
    if (query.ask_again && query.confirmed && denied_.size() < kDeniedMax) {
      denied_.emplace(facts.name, query.address.spelling);
    }
    if (!stopped_) decision = core_.Decide(facts, query, Now());
    if (decision.basis == RcptBasis::kProbe) waiting_[address].push_back(client);
  }
  if (decision.basis != RcptBasis::kProbe) return Answer(std::move(client), facts, decision);
  Probe(policy, domain, facts, decision.plan,
        [this, address, plan = decision.plan](const VerificationFacts& now_known,
                                              const RcptProbeResult& result) {
          std::vector<Client> clients;
          {
            MutexLock lock(mutex_);
            if (auto entry = waiting_.extract(address)) clients = std::move(entry.mapped());
          }
          const RcptDecision concluded = VerificationCore::Conclude(now_known, plan, result);
          for (Client& one : clients) Answer(std::move(one), now_known, concluded);
        });
}

bool Verifier::Forget(const std::string& domain, const std::string& key, TableBatch* batch) {
  const VerifiedRowKey row{kVerifiedTable, domain, key};
  if (!ReadRow(row)) return false;
  VerifiedRowChanges rows{{row, std::nullopt}};
  AddDeletedMailboxes(parts_.clock.Now(), &rows);
  AddRowChanges(rows, batch);
  MutexLock lock(mutex_);
  // A confirmation that is not written yet would restore the row.
  if (unwritten_.Find(row) != nullptr) unwritten_.Add(std::move(rows));
  return true;
}

void Verifier::Probe(const Policy& policy, const HostedDomain& domain, VerificationFacts facts,
                     ProbePlan plan, ProbeDone done) {
  PrimaryProbeTask task{facts.name, policy, ProbeSenderOf(*policy, *domain.profile)};
  task.timeout = options_.probe_timeout;
  task.may_use_null_sender = domain.profile->verify_sender.empty();
  // Some primaries delay each refusal by seconds, and a client must not wait for more than one.
  if (plan.refresh) {
    task.timeout *= static_cast<int64_t>(1 + plan.addresses.size() / 2);
  } else if (!plan.covered_since) {
    task.is_enough = [](size_t index, const smtp::RecipientOutcome& outcome) {
      return index == 0 && outcome.outcome == smtp::OutcomeClass::kPermanent;
    };
  }
  for (const LocalPart& address : plan.addresses) {
    task.recipients.push_back(format("{}@{}", address.spelling, facts.name));
  }
  if (plan.random) {
    MutexLock lock(mutex_);
    // No character of it may be a recipient delimiter at the primary.
    task.recipients.push_back(format("holdfastprobe{:016x}@{}", random_.Next(), facts.name));
  }
  probes_.Increment();
  const std::string primary = facts.primary;
  // `policy` keeps `domain` alive.
  auto finish = [this, policy, &domain, facts = std::move(facts), plan = std::move(plan),
                 was_current = parts_.tables.CheckCurrent().ok(), asked = task.recipients.size(),
                 done = std::move(done)](RcptProbeResult result) {
    if (result.kind == RcptProbeResult::Kind::kAnswered) {
      result.addresses.resize(asked);
      // A primary denies relaying for each subdomain that a client makes up.
      if (facts.parent.empty()) NoteProbeRefusal(facts, result.addresses.front());
    }
    VerificationFacts now_known = facts;
    now_known.distrusted |= facts.primary == domain.primary && parts_.outages.IsDistrusted(domain);
    // A node that is behind may not know of an outage. It must not remember a refusal, which it
    // would repeat after it has caught up.
    VerificationFacts learning = now_known;
    learning.distrusted |= !was_current || !parts_.tables.CheckCurrent().ok();
    Learn(plan, result, &learning);
    now_known.check = learning.check;
    done(now_known, result);
  };
  parts_.apply.Post([this, primary, task, finish] { queue_.Add(primary, task, finish); });
}

void Verifier::Learn(const ProbePlan& plan, const RcptProbeResult& result,
                     VerificationFacts* facts) {
  const bool accepted_all = VerificationCore::AcceptsAll(*facts);
  // Only short-lived return paths are probed there, and nothing would refresh their rows.
  const bool is_list_only = facts->is_list_only;
  {
    MutexLock lock(mutex_);
    VerifiedRowChanges rows = core_.Learn(*facts, plan, result, Now());
    if (is_list_only)
      std::erase_if(rows, [](const auto& row) { return row.first.table == kVerifiedTable; });
    const auto check = rows.find({kCatchAllTable, facts->name, std::string(kCatchAllCheckKey)});
    if (check != rows.end()) facts->check = CatchAllCheck::Decode(*check->second);
    AddDeletedMailboxes(parts_.clock.Now(), &rows);
    unwritten_.Add(std::move(rows));
  }
  if (accepted_all || is_list_only || !VerificationCore::AcceptsAll(*facts)) return;
  Log(LogLevel::kWarn, "primary_accepts_all",
      {{"domain", facts->name},
       {"primary", facts->primary},
       {"advice", "load a recipient list with `holdfast recipients import`"}});
}

void Verifier::NoteProbeRefusal(const VerificationFacts& facts, const AddressResult& first) {
  const std::string reply = smtp::Printable(first.reply, kProbeRefusalBytesMax);
  {
    MutexLock lock(mutex_);
    if (!first.refuses_probe) {
      probe_refusals_.erase(facts.name);
      return;
    }
    if (!probe_refusals_.insert_or_assign(facts.name, reply).second) return;
  }
  Log(LogLevel::kWarn, "primary_refuses_probes",
      {{"domain", facts.name},
       {"primary", facts.primary},
       {"reason", reply},
       {"advice", kProbeRefusalAdvice}});
}

void Verifier::Answer(Client client, const VerificationFacts& facts, const RcptDecision& decision) {
  using enum UnverifiedUse::Result;
  if (decision.basis != RcptBasis::kPrimaryAway) return Reply(client, facts, decision, {});
  const SenderIdentity limit = UnverifiedLimitOf(*client.recipient.domain);
  UnverifiedUse use{kAllowed, parts_.rates.UseOf(limit).recipients, limit.limits.recipients->count};
  // This node's counts are never too high, so a full limit needs no call to the counting node.
  if (use.used >= use.limit) use.result = kExceeded;
  if (use.result == kExceeded || client.recipient.explain) {
    return Reply(client, facts, decision, use);
  }
  parts_.rates.Take(limit, 1, parts_.clock.SinceBoot() + kUnverifiedCountTimeout,
                    [this, client = std::move(client), facts, decision,
                     use](const absl::Status& counted) mutable {
                      if (!counted.ok())
                        use.result = absl::IsOutOfRange(counted) ? kExceeded : kUnknown;
                      Reply(client, facts, decision, use);
                    });
}

void Verifier::Reply(const Client& client, const VerificationFacts& facts,
                     const RcptDecision& decision, const UnverifiedUse& unverified) {
  RecipientVerdict verdict = VerdictOf(facts, decision, unverified, client.recipient.explain);
  if (!client.recipient.explain) results_.at(ResultLabelOf(decision.basis, verdict))->Increment();
  client.done(std::move(verdict));
}

void Verifier::Describe(const HostedDomain& domain, absl::Time /*deadline*/,
                        admin::HostedDomainState* state, std::vector<std::string>* notes) {
  std::vector<std::string> names = ReadSubdomains(domain);
  const bool is_verified = IsVerified(domain, domain.name, state->has_recipient_list());
  if (is_verified) names.push_back(domain.name);
  uint64_t confirmed = 0;
  for (const std::string& name : names) {
    const auto list = parts_.tables.reader().FindList(kVerifiedTable, name);
    if (list.ok() && list->has_value()) confirmed += (*list)->rows;
  }
  state->set_verified_recipients(confirmed);
  if (!is_verified) return;
  const VerificationFacts facts = ReadFacts(domain, domain.name);
  state->set_primary_accepts_all(VerificationCore::AcceptsAll(facts));
  for (const std::string& note : VerificationNotes(facts, confirmed, state->has_recipient_list())) {
    AddHostedNote(note, {"recipients import", {}, {{"domain", domain.name}}}, kImportHint, state,
                  notes);
  }
  MutexLock lock(mutex_);
  if (const auto refused = probe_refusals_.find(domain.name); refused != probe_refusals_.end()) {
    notes->push_back(format("The primary refuses this node's probes ({}), so {}.", refused->second,
                            kProbeRefusalAdvice));
  }
}

void Verifier::WriteRows() {
  if (writing_) return;
  TableBatch batch;
  {
    MutexLock lock(mutex_);
    AddRowChanges(unwritten_.TakeBatch(kVerifiedRowsPerBatchMax), &batch);
  }
  if (batch.empty()) return;
  writing_ = true;
  parts_.tables.Write(std::move(batch), [this](const absl::StatusOr<uint64_t>& written) {
    // An invalid batch would fail forever, and hold up all later ones.
    if (!written.ok() && !absl::IsInvalidArgument(written.status())) {
      MutexLock lock(mutex_);
      unwritten_.RetryBatch();
    }
    writing_ = false;
  });
}

void Verifier::AddDuties() {
  const auto learn = [this](const DutyPass& pass) {
    {
      MutexLock lock(mutex_);
      if (stopped_ || delivered_.empty()) return;
    }
    parts_.tables.Read(pass.Until([this](const absl::Status& may_read) {
      if (may_read.ok()) LearnDeliveries();
    }));
  };
  const auto upkeep = [this](const DutyPass& pass) {
    {
      MutexLock lock(mutex_);
      if (stopped_) return;
      core_.Expire(parts_.clock.SinceBoot());
    }
    WriteRows();
    if (parts_.policy.Current()->hosted_domains()->empty()) return;
    parts_.tables.Read(pass.Until([this](const absl::Status& may_read) {
      if (may_read.ok()) Upkeep();
    }));
  };
  parts_.duties.Add({.name = "verification_probes",
                     .context = parts_.apply,
                     .pass = [this](const DutyPass&) { queue_.Tick(); }});
  parts_.duties.Add({.name = "verified_deliveries", .context = parts_.background, .pass = learn});
  parts_.duties.Add({.name = "verification_upkeep",
                     .context = parts_.background,
                     .interval = absl::Seconds(1),
                     .pass = upkeep});
}

void Verifier::Stop() {
  std::map<std::string, std::vector<Client>> waiting;
  {
    MutexLock lock(mutex_);
    stopped_ = true;
    waiting.swap(waiting_);
  }
  for (const auto& [address, clients] : waiting) {
    for (const Client& client : clients) {
      VerificationFacts facts;
      facts.primary = client.recipient.domain->primary;
      Reply(client, facts, {RcptBasis::kNotAsked, "the node is stopping"}, {});
    }
  }
}

}  // namespace holdfast::node
