#include "node/admin/doctor/doctor.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/awaited.h"
#include "base/text.h"
#include "node/admin/core/admin_methods.h"
#include "node/admin/core/problem_kinds.h"
#include "node/admin/doctor/directory_checks.h"
#include "node/admin/explain/route_question.h"
#include "node/admin/overview/cluster_summary.h"
#include "node/backup_mx/readiness/readiness.h"
#include "node/common/https_client.h"
#include "node/outbound/suppression/token_keys.h"
#include "node/replication/control/hosted_domains.h"
#include "node/replication/peers/member_ports.h"
#include "node/replication/records/stored_secret.h"
#include "node/security/domains/route_source.h"
#include "proto/doctor.grpc.pb.h"

namespace holdfast::node {
namespace {

constexpr size_t kInspectionsMax = 4;
constexpr int kKeptFindingsMax = 50;
// No further domains are checked once there are this many findings.
constexpr size_t kReportedFindingsMax = 1000;
constexpr absl::Duration kInspectTimeout = absl::Seconds(50);
constexpr absl::Duration kLinkTimeout = absl::Seconds(10);
constexpr absl::Duration kOverviewTimeout = absl::Seconds(10);
constexpr absl::Duration kKeysTimeout = absl::Seconds(15);
// Selects the default route. It is used only if that names a next hop, so it is never contacted.
constexpr const char* kUnroutedDomain = "example.invalid";

void AddNotInspected(uint64_t node_id, std::string_view why, Diagnosis* out) {
  out->Add(NodeSubject(node_id), {Verdict::kUnknown, "state", format("not inspected: {}", why), {}},
           "holdfast cluster status");
}

class DoctorService final : public AdminMethods<admin::Doctor> {
 public:
  explicit DoctorService(Doctor& doctor) : doctor_(doctor) {}

  HOLDFAST_ADMIN_METHOD(Diagnose, doctor_.Diagnose);

 private:
  Doctor& doctor_;
};

std::vector<LinkProbe> FetchLink(const std::string& url,
                                 const std::vector<smtp::IpAddress>& addresses,
                                 const std::function<bool()>& is_stopping) {
  std::vector<Awaited<absl::StatusOr<HttpsAnswer>>> pages(addresses.size());
  // One client would reuse its connection to the host for the other addresses.
  std::vector<HttpsClient> clients(pages.size());
  for (size_t i = 0; i < pages.size(); ++i) {
    clients[i].Fetch({.url = url, .timeout = kLinkTimeout, .addresses = {addresses[i].ToString()}},
                     pages[i].Callback());
  }
  std::vector<LinkProbe> probes;
  for (size_t i = 0; i < pages.size(); ++i) {
    const auto page = pages[i]
                          .Wait(2 * kLinkTimeout, is_stopping)
                          .value_or(absl::DeadlineExceededError("no answer"));
    const HttpsAnswer answer = page.value_or(HttpsAnswer());
    probes.push_back({addresses[i].ToString(), page.status(), answer.code, answer.body});
  }
  return probes;
}

}  // namespace

Doctor::Doctor(Parts parts)
    : parts_(std::move(parts)),
      self_(parts_.settings.node_id.value()),
      next_probe_(parts_.settings.BeyondLoopback()
                      ? parts_.clock.SinceBoot() + DomainWatch::kFirstAfter
                      : absl::InfiniteDuration()),
      restart_watch_({parts_, parts_.settings, parts_.room, parts_.config_file}),
      periodic_("hf-doctor", 1),
      inspections_("hf-inspect", kInspectionsMax) {
  parts_.room.gate().Serve(
      peer_call::Request::kInspect,
      [this](NodeId, const peer_call::Request& request, const PeerAnswer& reply) {
        OnInspect(request.inspect(), reply);
      });
  parts_.duties.Add({.name = "doctor",
                     .context = periodic_,
                     .interval = absl::Seconds(1),
                     .leader_of = kControlGroup,
                     .pass = [this](const DutyPass&) { ProbeIfDue(); }});
}

void Doctor::Stop() {
  stopping_ = true;
  periodic_.Stop();
  inspections_.Stop();
}

// The schedule is not the duty's, because the result of any node's probe postpones the next one.
void Doctor::ProbeIfDue() {
  {
    const absl::Duration now = parts_.clock.SinceBoot();
    MutexLock lock(mutex_);
    if (now < next_probe_) return;
    next_probe_ = now + kInterval;
  }
  Diagnosis found;
  if (!stopping_) Probe("", &found);
}

std::vector<MemberFacts> Doctor::Members() const {
  admin::ClusterStatusResponse cluster;
  parts_.status.GetCluster(&cluster).IgnoreError();  // Only its list of nodes is needed.
  std::vector<MemberFacts> members;
  for (const admin::ClusterNode& node : cluster.nodes()) {
    MemberFacts member{
        node.node_id(),    node.hostname(), node.version(), node.state() == admin::SILENT,
        node.store_only(), std::nullopt,    node.address()};
    const std::optional<HeardBeat> last = parts_.peers.beats().Of(NodeId(member.id));
    if (!member.silent && last && last->beat.has_ports()) member.ports = last->beat.ports();
    if (member.id == self_) member.ports = PortsOf(parts_.settings);
    members.push_back(std::move(member));
  }
  return members;
}

bool Doctor::NoMemberHasApi() const {
  return NoMemberServes(peer_call::Port::API, parts_.settings, parts_.peers,
                        parts_.clock.SinceBoot());
}

void Doctor::CheckSettings(Diagnosis* out) const {
  DiagnoseDifferences(Members(), out);
  DiagnoseForwarding(parts_.policy.Current()->settings(), *parts_.records.Current(), out);
  DiagnoseDirectoryDomains(*parts_.policy.Current(), out);
  DiagnoseTrustedNetworks(parts_.policy.Current()->settings(), parts_.settings, out);
  const std::shared_ptr<const Streams> streams = parts_.policy.Current()->settings().streams;
  if (streams != nullptr && NoMemberHasApi()) DiagnoseDeadLinks(*streams, out);
}

void Doctor::CheckLogins(Diagnosis* out) const {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  for (const auto& [key, route] : policy->settings().routes) {
    if (!route.login || route.login->oauth || route.login->user.empty()) continue;
    const std::string& name = route.login->password_secret;
    // A secret that cannot be read is reported as a problem of its own.
    const absl::StatusOr<LoginSecret> password = StoredSecret(parts_.domains.records, name);
    if (!password.ok() || password->value != route.login->user) continue;
    out->Add(
        "cluster",
        {Verdict::kWarn,
         "login",
         format("the user name for {}:{} equals its password, and viewers can read the policy; "
                "replace `user` with `user_secret: \"{}\"`, and then change "
                "the token, because earlier policy versions keep it",
                route.host, route.port, name),
         {}},
        "holdfast policy edit");
  }
}

absl::Status Doctor::CheckState(Diagnosis* out) const {
  admin::ClusterStatusResponse cluster;
  HOLDFAST_RETURN_IF_ERROR(parts_.status.GetCluster(&cluster));
  if (parts_.health.removed()) return absl::FailedPreconditionError(RemovedHeadline().text);
  DiagnoseCluster(cluster, parts_.clock.Now(), out);
  DiagnoseAcme(parts_.acme(), parts_.clock.Now(), out);
  for (const Problem& one : parts_.status.SharedProblems()) {
    // These have checks of their own.
    if (one.kind == Problem::kAcmeFails || one.kind == Problem::kDomainCheck) continue;
    if (one.kind == Problem::kDomainNotReady &&
        parts_.policy.Current()->hosted_domains()->size() <= Readiness::kBatchSize)
      continue;
    const Verdict verdict =
        TraitsOf(one.kind).mood == admin::TROUBLE ? Verdict::kFail : Verdict::kWarn;
    if (out->findings().size() < kReportedFindingsMax)
      out->Add("cluster", {verdict, "state", one.text, {}}, one.remedy.Command());
  }
  if (const auto overview = parts_.overview(kOverviewTimeout); overview.ok()) {
    DiagnoseStoppedMail(*overview, out);
  } else {
    out->Add("cluster",
             {Verdict::kUnknown,
              "state",
              format("the queue was not inspected: {}", Message(overview.status())),
              {}},
             "holdfast overview");
  }
  return absl::OkStatus();
}

void Doctor::CheckDomains(const AdminCall& call, Diagnosis* out) const {
  std::vector<std::string> left = parts_.domains.watch.Sending();
  const size_t total = left.size();
  const bool few = total <= DomainWatch::kDomainsMax;
  const absl::Time begun = parts_.clock.Now();
  const absl::Time until = begun + (call.deadline - begun) * 3 / 4;
  if (few) {
    AdminCall brief = call;
    brief.deadline = std::min(begun + (until - begun) / 2, begun + kKeysTimeout);
    InspectDomainKeys(parts_.domains, left, brief);
  }
  while (!left.empty() && parts_.clock.Now() < until &&
         out->findings().size() < kReportedFindingsMax) {
    const auto end =
        left.begin() + static_cast<ptrdiff_t>(std::min(left.size(), DomainWatch::kDomainsMax));
    const auto reports = parts_.domains.watch.Check({left.begin(), end}, call.actor);
    if (!reports.ok()) break;
    left.erase(left.begin(), end);
    for (const DomainReport& report : reports->domains) DiagnoseDomain(report, few, out);
  }
  if (few && left.empty()) return;
  out->Add("cluster",
           {left.empty() ? Verdict::kOk : Verdict::kUnknown,
            "state",
            format("{} of {} domains were checked", total - left.size(), total),
            {}},
           "holdfast domain check --all --problems");
}

// Of many domains it checks the first ones. CheckState() has the daily check's result for all.
void Doctor::CheckHostedDomains(const AdminCall& call, Diagnosis* out) const {
  std::vector<std::string> domains = parts_.domains.readiness.HostedNames();
  const size_t total = domains.size();
  const bool few = total <= Readiness::kBatchSize;
  if (!few) {
    domains.resize(Readiness::kBatchSize);
    out->Add("cluster",
             {Verdict::kUnknown,
              "state",
              format("{} of {} hosted domains were checked", domains.size(), total),
              {}},
             "holdfast domain check --all --problems");
  }
  const auto reports = parts_.domains.readiness.Check(domains, call.actor, /*after_change=*/false);
  if (!reports.ok()) return;  // The node is stopping.
  for (const ReadinessReport& one : *reports)
    DiagnoseDomain({one.domain, {one.findings.begin(), one.findings.end()}}, few, out);
}

void Doctor::ProbeLinks(const std::vector<MemberFacts>& members, Diagnosis* out) {
  const std::shared_ptr<const Streams> streams = parts_.policy.Current()->settings().streams;
  if (streams == nullptr || NoMemberHasApi()) return;
  const ClusterIdentity identity = parts_.domains.watch.Identity();
  std::map<std::string, std::vector<LinkProbe>> by_url;
  for (const auto& named : streams->by_name) {
    const StreamSettings& stream = named.second;
    if (stream.unsubscribe_url.empty()) continue;
    std::vector<smtp::IpAddress> addresses;
    Diagnosis of_name;
    const auto resolve = [&](smtp::DnsNotes& dns) {
      of_name = {};
      addresses = LinkAddresses(stream, members, identity, dns, &of_name);
    };
    if (!parts_.domains.watch.Resolve(resolve)) return;
    out->Add(of_name.Response());
    // Recipients may have IPv6 although this node does not.
    const auto is_v6 = [](const smtp::IpAddress& one) { return !one.is_v4(); };
    if (!std::ranges::all_of(addresses, is_v6) && !RouteSource(/*v4=*/false))
      std::erase_if(addresses, is_v6);
    const auto probe = [&](std::string_view path) -> const std::vector<LinkProbe>& {
      const std::string url = format("{}{}doctor", stream.unsubscribe_url, path);
      std::vector<LinkProbe>& probes = by_url[url];
      if (probes.empty()) probes = FetchLink(url, addresses, IsStopping());
      return probes;
    };
    DiagnoseLink(stream, probe(kUnsubscribePath), out);
    // A reverse proxy may pass only the first path.
    if (stream.allow_tracking) DiagnoseLink(stream, probe(kClickPath), out, "tracking");
  }
}

void Doctor::Probe(const std::string& destination, Diagnosis* out) {
  const std::vector<MemberFacts> members = Members();
  std::vector<NodeId> asked;
  for (const MemberFacts& one : members) {
    if (one.id == self_ || one.ports) {
      asked.emplace_back(one.id);
    } else {
      AddNotInspected(
          one.id,
          one.silent ? "it does not answer" : format("its version {} is too old", one.version),
          out);
    }
  }
  peer_call::Request request;
  request.mutable_inspect()->set_destination(destination);
  const NodeCalls calls =
      parts_.peers.CallAll(asked, request, kInspectTimeout, parts_.clock, parts_.self,
                           [&](const PeerAnswer& reply) { OnInspect(request.inspect(), reply); });
  const ClusterIdentity identity = parts_.domains.watch.Identity();
  Diagnosis names;
  const bool resolved = parts_.domains.watch.Resolve([&](smtp::DnsNotes& dns) {
    names = {};
    DiagnoseNames(members, identity, dns, &names);
    for (const Finding& one : parts_.domains.watch.CheckSources(dns))
      names.Add("cluster", one, "holdfast doctor");
  });
  out->Add(names.Response());
  ProbeLinks(members, out);
  for (const auto& [id, answer] : calls.Wait(IsStopping())) {
    const uint64_t node = id.value();
    admin::DiagnoseResponse found;
    if (answer.ok() && found.ParseFromString(answer->inspect().findings())) {
      out->Add(found);
      continue;
    }
    if (absl::IsResourceExhausted(answer.status())) {
      AddNotInspected(node, Message(answer.status()), out);
      continue;
    }
    // It may have died since its last heartbeat.
    out->Add(
        NodeSubject(node),
        {Verdict::kFail,
         "state",
         format("it does not answer: {}", answer.ok() ? "invalid data" : Message(answer.status())),
         {}},
        "holdfast cluster status");
  }
  if (resolved && !stopping_) Share(members, *out);
}

void Doctor::Share(const std::vector<MemberFacts>& members, const Diagnosis& probed) {
  // The overview has current sources for these.
  const std::set<std::string> current = {"state", "policy", "outbound"};
  admin::DiagnoseResponse problems;
  for (const Verdict verdict : {Verdict::kFail, Verdict::kWarn}) {
    for (const admin::DoctorFinding& one : probed.findings()) {
      if (one.verdict() != ToString(verdict) || current.contains(one.check())) continue;
      if (problems.findings_size() < kKeptFindingsMax) *problems.add_findings() = one;
    }
  }
  peer_call::Request request;
  request.mutable_inspect()->set_findings(problems.SerializeAsString());
  for (const MemberFacts& one : members) {
    if (one.id == self_ || !one.ports) continue;
    // A node that misses this gets the next result.
    parts_.peers.Call(NodeId(one.id), request, kInspectTimeout, [](const auto&) {});
  }
  Keep(std::move(problems));
}

void Doctor::Keep(admin::DiagnoseResponse problems) {
  const absl::Duration now = parts_.clock.SinceBoot();
  MutexLock lock(mutex_);
  kept_ = std::move(problems);
  kept_until_ = now + kInterval;
  next_probe_ = now + (kept_.findings().empty() ? kInterval : kIntervalWithProblems);
}

absl::Status Doctor::Diagnose(const AdminCall& call, const admin::DiagnoseRequest& request,
                              admin::DiagnoseResponse* response) {
  std::string destination;
  if (!request.destination().empty()) {
    HOLDFAST_ASSIGN_OR_RETURN(destination, ReadDestination(request.destination()));
  } else if (parts_.policy.Current()->RouteFor(kUnroutedDomain).kind != NextHopKind::kMx) {
    destination = kUnroutedDomain;
  }
  Diagnosis checked;
  Probe(destination, &checked);
  CheckHostedDomains(call, &checked);
  CheckDomains(call, &checked);
  // These come last, because the checks above update the warnings.
  Diagnosis all;
  HOLDFAST_RETURN_IF_ERROR(CheckState(&all));
  CheckSettings(&all);
  CheckLogins(&all);
  all.Add(checked.Response());
  if (stopping_) return absl::UnavailableError("the node is stopping");
  *response = all.Response();
  return absl::OkStatus();
}

void Doctor::AddTo(admin::OverviewResponse* overview) const {
  if (!parts_.policy.Current()->hosted_domains()->empty()) {
    if (const std::optional<Problem> missing = FindMissingMx(Members()))
      AddConcern(*missing, overview);
  }
  Diagnosis all;
  CheckSettings(&all);
  MutexLock lock(mutex_);
  if (parts_.clock.SinceBoot() < kept_until_) all.Add(kept_);
  ShowInOverview(all, overview);
}

std::unique_ptr<grpc::Service> MakeDoctorService(Doctor& doctor) {
  return std::make_unique<DoctorService>(doctor);
}

}  // namespace holdfast::node
