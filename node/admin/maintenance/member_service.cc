#include "node/admin/maintenance/member_service.h"

#include <algorithm>
#include <set>
#include <utility>

#include "node/admin/core/admin_methods.h"
#include "node/admin/maintenance/member_duty.h"
#include "node/admin/maintenance/member_records.h"
#include "node/admin/maintenance/peer_address_duty.h"
#include "node/admin/services/domain_service.h"
#include "node/common/member_settings.h"
#include "node/common/peer_reach.h"
#include "node/config/saved_settings.h"
#include "node/config/small_file.h"
#include "node/replication/control/control_state.h"
#include "proto/members.grpc.pb.h"
#include "raft/transport/peer_address.h"

namespace holdfast::node {
namespace {

constexpr int kMembersPerCallMax = 16;
constexpr int kSourceAddressesMax = 16;
// Leaves room for the rest of a MemberFile.
constexpr size_t kMemberSettingsBytesMax = kSmallFileBytesMax - 64;

absl::Status CheckServicesText(const std::string& text) {
  if (text.size() <= kMemberSettingsBytesMax && NodeFieldsOf(text) == ServiceFieldsOf(text))
    return absl::OkStatus();
  return absl::InvalidArgumentError(
      "services: expected less than 16 KiB of the fields of holdfast.config.Services");
}

absl::Status CheckMemberSettings(const admin::MemberSettings& one) {
  const auto is_ip = [](const std::string& text) {
    return smtp::IpAddress::Parse(text).has_value();
  };
  if (one.ByteSizeLong() > kMemberSettingsBytesMax)
    return absl::InvalidArgumentError("a member's settings must have less than 16 KiB");
  if (one.source_addresses_size() > kSourceAddressesMax ||
      !std::ranges::all_of(one.source_addresses(), is_ip))
    return absl::InvalidArgumentError("source_addresses: expected at most 16 IP addresses");
  if (!one.peer_address().empty() &&
      raft::ReadHostAndPort(one.peer_address()).value_or(raft::HostAndPort()).port == 0)
    return absl::InvalidArgumentError("peer_address: expected HOST:PORT");
  return CheckServicesText(one.services());
}

absl::Status CheckMemberSettings(
    const google::protobuf::RepeatedPtrField<admin::MemberSettings>& all) {
  std::set<uint64_t> ids;
  for (const admin::MemberSettings& one : all) {
    if (all.size() > kMembersPerCallMax || one.node_id() == 0 || !ids.insert(one.node_id()).second)
      return absl::InvalidArgumentError("expected at most 16 members, each with its own node_id");
    HOLDFAST_RETURN_IF_ERROR(CheckMemberSettings(one));
  }
  return absl::OkStatus();
}

ClusterIdentity IdentityOfSenders(const admin::JoinCheckRequest& request, smtp::DnsNotes& dns) {
  ClusterIdentity identity;
  for (const admin::MemberSettings& one : request.senders()) {
    RelayNode node{one.node_id(), one.hostname(), SourceAddressesOf(one), {}};
    if (node.addresses.empty() && IsQualifiedName(node.name))
      node.addresses = LookUpHost(node.name, dns).addresses;
    identity.nodes.push_back(std::move(node));
  }
  return identity;
}

class MemberService final : public AdminMethods<admin::Members> {
 public:
  MemberService(MaintenanceParts parts, const DomainWatch& domains)
      : parts_(std::move(parts)), domains_(domains) {}

  HOLDFAST_ADMIN_METHOD(MemberList, List);
  HOLDFAST_ADMIN_METHOD(MemberSet, Set);
  HOLDFAST_ADMIN_METHOD(JoinCheck, CheckJoin);

 private:
  absl::Status List(const AdminCall&, const admin::MemberListRequest&,
                    admin::MemberListResponse* list) const {
    *list = ListMembers(parts_);
    return absl::OkStatus();
  }

  RecordEdit EditWith(std::string_view name, const google::protobuf::Message& value) const {
    RecordEdit edit = parts_.record_store.EditOf(kMemberKind, name);
    edit.open = value.SerializeAsString();
    return edit;
  }

  absl::Status Set(const AdminCall& call, const admin::MemberSetRequest& request,
                   admin::MemberSetResponse*) const {
    HOLDFAST_RETURN_IF_ERROR(CheckServicesText(request.services()));
    HOLDFAST_RETURN_IF_ERROR(CheckMemberSettings(request.settings()));
    if (request.settings().empty() && !request.has_services())
      return absl::InvalidArgumentError("the request has neither services nor settings");
    if (request.check_only()) {
      return parts_.record_store.Change({EditWith(kCheckRecord, request)},
                                        {call.Audited(), std::string(kUpkeepVerb), "", ""},
                                        call.deadline);
    }
    std::vector<RecordEdit> edits;
    std::string detail;
    for (const admin::MemberSettings& one : request.settings()) {
      if (!one.peer_address().empty())
        HOLDFAST_RETURN_IF_ERROR(parts_.room.CheckAddress(one.peer_address()));
      edits.push_back(EditWith(format("{}{}", kSettingsPrefix, one.node_id()), one));
      if (one.revision() <=
          StoredSettingsOf(*parts_.record_store.Current(), one.node_id()).revision())
        return absl::AbortedError(
            format("the settings of node {} were changed meanwhile; try again", one.node_id()));
      detail += format(", node {}", one.node_id());
    }
    if (request.has_services()) {
      admin::MemberSetRequest services;
      services.set_services(request.services());
      edits.push_back(EditWith(kServicesRecord, services));
      detail += ", new nodes";
    }
    HOLDFAST_RETURN_IF_ERROR(
        parts_.record_store.Change(edits, NoteOf(call, detail.substr(2)), call.deadline));
    AssignPeerAddresses(parts_);
    return absl::OkStatus();
  }

  void CheckSpf(const std::string& domain, const ClusterIdentity& identity, smtp::DnsNotes& dns,
                admin::JoinCheckResponse* response) const {
    if (parts_.policy.Current()->RouteFor("example.invalid", "postmaster@" + domain).kind !=
        NextHopKind::kMx)
      return;
    const Finding one = CheckSpfOfNodes(domain, identity, dns);
    if (one.verdict != Verdict::kFail) return;
    admin::DomainReport& report = *response->add_domains();
    report.set_domain(domain);
    report.set_verdict(std::string(ToString(one.verdict)));
    admin::DomainFinding& finding = *report.add_findings();
    finding.set_verdict(report.verdict());
    finding.set_subject(one.subject);
    finding.set_text(one.text);
    for (const DnsRecord& record : one.publish) *finding.add_publish() = DomainRecordOf(record);
  }

  absl::Status CheckJoin(const AdminCall&, const admin::JoinCheckRequest& request,
                         admin::JoinCheckResponse* response) const {
    HOLDFAST_RETURN_IF_ERROR(CheckMemberSettings(request.senders()));
    if (!request.peer_address().empty())
      response->set_connect_error(
          std::string(Message(ConnectToPeer(request.peer_address()).status())));
    if (request.senders().empty()) return absl::OkStatus();
    std::vector<std::string> sending = domains_.Sending();
    sending.resize(std::min(sending.size(), DomainWatch::kDomainsMax));
    // With the members, so that a suggested record covers all nodes.
    const std::vector<RelayNode> members = domains_.Identity().nodes;
    const auto check = [&](smtp::DnsNotes& dns) {
      response->clear_domains();
      ClusterIdentity identity = IdentityOfSenders(request, dns);
      for (const RelayNode& one : members) {
        if (!std::ranges::contains(identity.nodes, one.name, &RelayNode::name))
          identity.nodes.push_back(one);
      }
      for (const std::string& domain : sending) CheckSpf(domain, identity, dns, response);
    };
    if (sending.empty() || domains_.Resolve(check)) return absl::OkStatus();
    return absl::UnavailableError("the node is stopping");
  }

  const MaintenanceParts parts_;
  const DomainWatch& domains_;
};

}  // namespace

admin::MemberListResponse ListMembers(const MaintenanceParts& parts) {
  admin::MemberListResponse list;
  const std::shared_ptr<const RecordSnapshot> records = parts.record_store.Current();
  admin::MemberReport* const own = list.add_reports();
  for (const RecordRow& row : records->All(kMemberKind)) {
    if (row.name == kServicesRecord) {
      list.set_services(MemberRecord<admin::MemberSetRequest>(*records, row.name).services());
    } else if (row.name.starts_with(kSettingsPrefix)) {
      (*list.add_settings() = MemberRecord<admin::MemberSettings>(*records, row.name))
          .clear_token();
    } else if (row.name.starts_with(kReportPrefix)) {
      const auto report = MemberRecord<admin::MemberReport>(*records, row.name);
      *(report.node_id() == parts.self.value() ? own : list.add_reports()) = report;
    }
  }
  DescribeMember(parts, own);
  // A command may ask before the duty has stored them.
  const admin::MemberSettings stored = StoredSettingsOf(*records, parts.self.value());
  if (const auto first = WithFirstServices(parts, stored)) {
    auto& all = *list.mutable_settings();
    const auto found = std::ranges::find(all, first->node_id(), &admin::MemberSettings::node_id);
    (found == all.end() ? *all.Add() : *found) = *first;
  }
  return list;
}

std::unique_ptr<grpc::Service> MakeMemberService(MaintenanceParts parts,
                                                 const DomainWatch& domains) {
  return std::make_unique<MemberService>(std::move(parts), domains);
}

}  // namespace holdfast::node
