#include "node/security/acme/acme.h"

#include <algorithm>
#include <utility>

#include "base/awaited.h"
#include "base/log.h"
#include "node/security/acme/acme_records.h"

namespace holdfast::node {
namespace {

constexpr const char* kAcmeActor = "acme";
constexpr absl::Duration kCommitTimeout = absl::Seconds(5);
constexpr absl::Duration kSilenceMax = absl::Seconds(5);
// How long new orders wait for a live node that has not applied the account's record.
constexpr absl::Duration kLagWaitMax = absl::Seconds(60);

admin::AcmeName::State StateOf(const AcmeNamePlan& plan, absl::Time now) {
  if (!plan.needed) return plan.imported ? admin::AcmeName::IMPORTED : admin::AcmeName::VALID;
  const bool backs_off = now < plan.next && !plan.order.problem().empty();
  return backs_off || !plan.obstacle.empty() ? admin::AcmeName::FAILED : admin::AcmeName::ORDERING;
}

AcmeCertificate ParseCertificate(const RecordRow& row) {
  StoredCertificate stored = StoredCertificateOf(row);
  return {row.name, row.name.starts_with(kAcmePrefix) ? row.name.substr(kAcmePrefix.size()) : "",
          std::move(stored.facts), stored.author.changed};
}

// The certificate that clients would lose if `issued` took its place. A staging CA is recognized by
// its URL too, because a private CA's certificates are trusted by its clients only.
std::optional<std::string> BetterCertificate(const RecordSnapshot& records, const std::string& name,
                                             const CertifiedKey& issued, absl::Time now) {
  if (IsPubliclyTrusted(issued.chain_pem, now)) return std::nullopt;
  const bool is_staging = AcmeAccountOf(records).directory().contains("staging");
  for (const RecordRow& row : records.All(kCertificateKind)) {
    const StoredCertificate stored = StoredCertificateOf(row);
    if (!stored.facts.Covers(name) || !stored.facts.ValidAt(now)) continue;
    const bool is_other_cas =
        !stored.facts.self_signed && stored.facts.issuer != issued.facts.issuer;
    if ((is_staging && is_other_cas) || IsPubliclyTrusted(stored.chain_pem, now)) return row.name;
  }
  return std::nullopt;
}

}  // namespace

std::function<std::optional<std::string>(const std::string&)> Acme::Responder() {
  responding_ = true;
  return [&records = parts_.records](const std::string& token) {
    return AcmeChallengeResponse(*records.Current(), token);
  };
}

void Acme::AddToBeat(peer_call::Beat* beat) const {
  if (parts_.settings.acme_addresses.empty()) return;
  const record::AcmeAccount account = AcmeAccountOf(*parts_.records.Current());
  beat->set_acme_thumbprint(responding_ && account.enabled() ? account.thumbprint() : "");
}

std::vector<AcmeMember> Acme::Members(const std::string& thumbprint) const {
  std::vector<AcmeMember> members;
  const auto add = [&](NodeId id, const peer_call::Beat& beat, bool live) {
    members.push_back({id.value(), beat.hostname(), live, live && beat.ready(), beat.store_only(),
                       beat.has_acme_thumbprint(), live && beat.acme_thumbprint() == thumbprint});
  };
  peer_call::Beat own;
  own.set_hostname(parts_.settings.hostname);
  own.set_ready(true);
  own.set_store_only(parts_.settings.store_only);
  AddToBeat(&own);
  add(parts_.settings.node_id, own, true);
  for (const NodeId id : parts_.peers.peers()) {
    const std::optional<HeardBeat> heard = parts_.peers.beats().Of(id);
    add(id, heard ? heard->beat : peer_call::Beat::default_instance(),
        heard && parts_.clock.SinceBoot() - heard->heard < kSilenceMax);
  }
  return members;
}

AcmeCluster Acme::ClusterOf(const RecordSnapshot& records) const {
  AcmeCluster cluster;
  cluster.now = parts_.clock.Now();
  cluster.account = AcmeAccountOf(records);
  if (cluster.account.directory().empty()) return cluster;
  cluster.members = Members(cluster.account.thumbprint());
  for (const RecordRow& row : records.All(kAcmeOrderKind)) {
    record::AcmeOrder& order = cluster.orders[row.name];
    if (!order.ParseFromString(RecordStore::OpenPart(row))) order.Clear();
  }
  for (const RecordRow& row : records.All(kCertificateKind)) {
    cluster.certificates.push_back(ParseCertificate(row));
  }
  return cluster;
}

admin::AcmeStatusResponse Acme::Status() const {
  const AcmeCluster cluster = ClusterOf(*parts_.records.Current());
  admin::AcmeStatusResponse status;
  status.set_enabled(cluster.account.enabled());
  status.set_directory(cluster.account.directory());
  status.set_contact(cluster.account.contact());
  if (!status.enabled()) return status;
  for (const auto& [name, plan] : PlanAcme(cluster)) {
    admin::AcmeName& one = *status.add_names();
    one.set_name(name);
    one.set_state(StateOf(plan, cluster.now));
    one.set_node_id(plan.node_id);
    one.set_failures(plan.order.failures());
    one.set_problem(plan.obstacle.empty() ? plan.order.problem() : plan.obstacle);
    if (plan.certificate) {
      one.mutable_expires()->set_seconds(absl::ToUnixSeconds(plan.certificate->facts.not_after));
    }
    if (plan.next != absl::InfiniteFuture()) {
      one.mutable_next_attempt()->set_seconds(absl::ToUnixSeconds(plan.next));
    }
  }
  for (const AcmeMember& member : cluster.members) {
    if (member.store_only || (member.live && member.listens)) continue;
    status.add_warnings(
        format("node {} {}, so challenges that are sent to it fail", member.id,
               member.live ? "has no `acme_addresses` in its services" : "is down"));
  }
  return status;
}

std::vector<Problem> Acme::Problems() const {
  const admin::AcmeStatusResponse status = Status();
  std::vector<Problem> problems;
  for (const admin::AcmeName& one : status.names()) {
    if (one.failures() == 0 && one.problem().empty()) continue;
    problems.push_back(
        {Problem::kAcmeFails,
         one.name(),
         format("ACME could not obtain a certificate for {}: {}", one.name(),
                one.problem().empty() ? "another attempt is running" : one.problem()),
         {"acme status"}});
  }
  return problems;
}

absl::StatusOr<HttpsAnswer> Acme::Fetch(HttpsRequest request) const {
  const Awaited<absl::StatusOr<HttpsAnswer>> answer;
  parts_.https.Fetch(std::move(request), answer.Callback());
  return answer.Wait();
}

void Acme::AddDuty(Duties& duties) {
  if (parts_.settings.store_only) return;
  const auto pass = [this](const DutyPass&) {
    const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
    if (!AcmeAccountOf(*records).enabled()) return;
    if (parts_.leads() || !records->All(kAcmeOrderKind).empty()) Run();
  };
  duties.Add({.name = "acme", .context = context_, .interval = absl::Seconds(1), .pass = pass});
}

void Acme::Stop() {
  stopping_ = true;
  parts_.https.Stop();
  context_.Stop();
}

bool Acme::WaitsForResponders(const AcmeCluster& cluster) {
  const auto lags = [](const AcmeMember& one) { return one.live && one.listens && !one.answers; };
  if (std::none_of(cluster.members.begin(), cluster.members.end(), lags)) {
    lagging_since_ = absl::InfiniteDuration();
    return false;
  }
  const absl::Duration now = parts_.clock.SinceBoot();
  lagging_since_ = std::min(lagging_since_, now);
  return now - lagging_since_ < kLagWaitMax;
}

void Acme::Run() {
  const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
  const AcmeCluster cluster = ClusterOf(*records);
  const AcmePlan plan = PlanAcme(cluster);
  const bool may_place = !WaitsForResponders(cluster);
  common_failure_.reset();
  std::erase_if(uncommitted_, [&](const auto& one) { return !cluster.orders.contains(one.first); });
  absl::Status error;
  if (parts_.leads()) error = Remove(LeftoversOf(cluster, plan), *records);
  for (const auto& [name, one] : plan) {
    if (stopping_) return;
    if (one.next <= cluster.now) error.Update(Annotate(Advance(name, may_place), name));
  }
  // kAborted: an operator or another node has changed a record, which the next run sees.
  if (!error.ok() && !absl::IsAborted(error) && error != last_error_) {
    Log(LogLevel::kWarn, "acme_interrupted", {{"reason", Message(error)}});
  }
  last_error_ = error;
}

absl::Status Acme::OpenClient(const RecordSnapshot& records) {
  HOLDFAST_ASSIGN_OR_RETURN(RecordEdit account,
                            AcmeEditOf(parts_.records, records, kAcmeKind, kAcmeAccountName));
  if (account.expected_version == client_version_) return absl::OkStatus();
  HOLDFAST_ASSIGN_OR_RETURN(AcmeAccountKey key, AcmeAccountKey::Read(std::move(account.secret)));
  client_ = std::make_unique<AcmeClient>(
      AcmeAccountOf(records), std::move(key),
      [this](HttpsRequest request) { return Fetch(std::move(request)); }, parts_.clock);
  client_version_ = account.expected_version;
  uncommitted_.clear();
  common_failure_.reset();
  return absl::OkStatus();
}

absl::Status Acme::Advance(const std::string& name, bool may_place) {
  // The names before this one may have taken long.
  const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
  const AcmeCluster cluster = ClusterOf(*records);
  const AcmeNamePlan plan = PlanAcme(cluster)[name];
  record::AcmeOrder order = plan.order;
  if (cluster.now < plan.next) return absl::OkStatus();
  const bool orders = IsOrderer(order, cluster, parts_.settings.node_id.value(), parts_.leads());
  if (!orders && !uncommitted_.contains(name)) return absl::OkStatus();
  HOLDFAST_RETURN_IF_ERROR(OpenClient(*records));
  HOLDFAST_ASSIGN_OR_RETURN(RecordEdit edit,
                            AcmeEditOf(parts_.records, *records, kAcmeOrderKind, name));
  if (const auto kept = uncommitted_.extract(name);
      kept && kept.mapped().url == order.url() && kept.mapped().key_pem == edit.secret) {
    return Conclude(std::move(edit), order, kept.mapped().step);
  }
  if (!orders) return absl::OkStatus();
  if (order.url().empty()) {
    if (!may_place) return absl::OkStatus();
    order = BeforePlacing(order, cluster);
    HOLDFAST_RETURN_IF_ERROR(Prepare(plan, order, &edit));
  }
  if (common_failure_) return Conclude(std::move(edit), order, *common_failure_);
  const AcmeStep step = order.url().empty() ? client_->Place(name)
                                            : client_->Continue(name, order.url(), edit.secret);
  if (stopping_ && step.kind == AcmeStep::Kind::kUnreachable) return absl::OkStatus();
  if (step.for_all_names) common_failure_ = step;
  HOLDFAST_RETURN_IF_ERROR(Conclude(std::move(edit), order, step));
  return UpdateAccount(*records, step);
}

absl::Status Acme::UpdateAccount(const RecordSnapshot& records, const AcmeStep& step) {
  record::AcmeAccount account = AcmeAccountOf(records);
  const bool created = !account.registered() && step.kind == AcmeStep::Kind::kPlaced;
  if (!created && !step.account_lost) return absl::OkStatus();
  HOLDFAST_ASSIGN_OR_RETURN(RecordEdit edit,
                            AcmeEditOf(parts_.records, records, kAcmeKind, kAcmeAccountName));
  account.set_registered(created);
  if (step.account_lost) {
    const AcmeAccountKey key = AcmeAccountKey::Generate();
    edit.secret = key.pem();
    account.set_thumbprint(key.Thumbprint());
  }
  edit.open = account.SerializeAsString();
  return Commit(edit);
}

// Commits the key. That also shows that this node has a quorum and a good clock before it orders.
absl::Status Acme::Prepare(const AcmeNamePlan& plan, const record::AcmeOrder& order,
                           RecordEdit* edit) {
  if (edit->secret.empty() && plan.certificate && !order.new_key()) {
    HOLDFAST_ASSIGN_OR_RETURN(edit->secret,
                              parts_.certificates.PrivateKey(plan.certificate->record));
  }
  if (edit->secret.empty()) edit->secret = GenerateCertificateKey();
  edit->open = order.SerializeAsString();
  HOLDFAST_RETURN_IF_ERROR(Commit(*edit));
  const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
  HOLDFAST_ASSIGN_OR_RETURN(const RecordEdit stored,
                            AcmeEditOf(parts_.records, *records, edit->kind, edit->name));
  // The absence of a record has no version: another node may have completed an order meanwhile.
  const bool needed = PlanAcme(ClusterOf(*records))[edit->name].needed;
  if (!needed || stored.expected_version == edit->expected_version || stored.open != edit->open ||
      stored.secret != edit->secret ||
      parts_.records.EditOf(kAcmeKind, kAcmeAccountName).expected_version != client_version_) {
    return absl::AbortedError("the order was changed concurrently");
  }
  edit->expected_version = stored.expected_version;
  return absl::OkStatus();
}

absl::Status Acme::Conclude(RecordEdit edit, const record::AcmeOrder& order, AcmeStep step) {
  const std::string& name = edit.name;
  uncommitted_[name] = {order.url(), edit.secret, step};
  if (step.kind == AcmeStep::Kind::kIssued) {
    absl::Status stored = Store(edit, step.text);
    if (stored.ok() || absl::IsAborted(stored)) {
      uncommitted_.erase(name);
      return stored;
    }
    step = {absl::IsInvalidArgument(stored) ? AcmeStep::Kind::kRefused : AcmeStep::Kind::kDeferred,
            format("the issued certificate was not stored: {}", Message(stored))};
  }
  const record::AcmeOrder after =
      AfterStep(order, step, ClusterOf(*parts_.records.Current()), parts_.settings.node_id.value());
  if (std::string open = after.SerializeAsString(); open != edit.open) {
    edit.open = std::move(open);
    HOLDFAST_RETURN_IF_ERROR(Commit(edit));
  }
  uncommitted_.erase(name);
  if (after.failures() > order.failures()) {
    Log(LogLevel::kWarn, "acme_failed",
        {{"name", name}, {"failures", after.failures()}, {"reason", after.problem()}});
  } else if (step.kind == AcmeStep::Kind::kUnreachable) {
    Log(LogLevel::kWarn, "acme_delegated",
        {{"name", name}, {"to", after.delegate()}, {"reason", step.text}});
  } else if (step.kind == AcmeStep::Kind::kPlaced) {
    Log(LogLevel::kInfo, "acme_ordered", {{"name", name}, {"order", after.url()}});
  }
  return absl::OkStatus();
}

absl::Status Acme::Store(RecordEdit order, const std::string& chain) {
  const std::string& name = order.name;
  HOLDFAST_ASSIGN_OR_RETURN(
      const CertifiedKey issued,
      ReadCertificatePem({{"the CA's response", chain}, {"the order's key", order.secret}}));
  const absl::Time now = parts_.clock.Now();
  if (!issued.facts.Covers(name)) return absl::InvalidArgumentError("it does not cover the name");
  if (now < issued.facts.not_before) {
    return absl::UnavailableError("it is not valid yet by this node's clock");
  }
  if (const auto kept = BetterCertificate(*parts_.records.Current(), name, issued, now)) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "the order has succeeded, but clients would not trust its certificate, so "
                      "{0} stays in use. Return to the previous --acme-directory, or remove {0} to "
                      "use this CA",
                      *kept);
  }
  if (parts_.records.EditOf(order.kind, name).expected_version != order.expected_version) {
    return absl::AbortedError("the order was changed concurrently");
  }
  // Forced, because the nodes already need the secrets key for the account.
  HOLDFAST_RETURN_IF_ERROR(parts_.certificates.Put(format("{}{}", kAcmePrefix, name), issued,
                                                   {kAcmeActor, "acme issue", "", name},
                                                   now + kCommitTimeout, /*force=*/true));
  Log(LogLevel::kInfo, "acme_issued",
      {{"name", name}, {"expires", CertificateDate(issued.facts.not_after)}});
  order.remove = true;
  Commit(order).IgnoreError();  // Otherwise the same certificate is downloaded again.
  return absl::OkStatus();
}

absl::Status Acme::Remove(const AcmeLeftovers& leftovers, const RecordSnapshot& records) {
  for (const std::string& name : leftovers.orders) {
    const RecordRow& row = *records.Find(kAcmeOrderKind, name);
    HOLDFAST_RETURN_IF_ERROR(Commit({row.kind, name, row.version, /*remove=*/true, "", ""}));
  }
  for (const std::string& name : leftovers.certificates) {
    HOLDFAST_RETURN_IF_ERROR(
        parts_.certificates.Remove(name, {kAcmeActor, "tls remove", "no longer needed", name},
                                   parts_.clock.Now() + kCommitTimeout));
  }
  return absl::OkStatus();
}

absl::Status Acme::Commit(const RecordEdit& edit) {
  return parts_.records.Change({edit}, {kAcmeActor, std::string(kUpkeepVerb), "", ""},
                               parts_.clock.Now() + kCommitTimeout);
}

}  // namespace holdfast::node
