#include "ops/cli/apply/member_plan.h"

#include <absl/strings/str_split.h>
#include <fmt/ranges.h>
#include <google/protobuf/text_format.h>

#include <algorithm>
#include <set>

#include "base/text.h"
#include "node/common/member_settings.h"
#include "node/config/dual_stack.h"
#include "node/config/saved_settings.h"
#include "raft/transport/peer_address.h"

namespace holdfast::cli {
namespace {

using node::ServicesIn;
using node::SettledFieldsOf;

std::string ServicesText(const config::Services& services) {
  std::string text;
  google::protobuf::TextFormat::PrintToString(services, &text);
  return ServicesIn(text);
}

config::Services ServicesFrom(const std::string& text) {
  config::Services services;
  (void)google::protobuf::TextFormat::ParseFromString(ServicesIn(text), &services);  // It is valid.
  return services;
}

node::ConfigResult<node::NodeSettings> ReadServices(const std::string& text) {
  return node::ReadNodeConfig(text + "hostname: 'mx.example.com'", {.check_files = false});
}

// One line for each listener, and for each other field.
std::set<std::string> ServiceItems(const std::string& text) {
  std::set<std::string> items;
  for (const auto& [name, lines] : node::ServiceFieldsOf(text)) {
    const config::Services field = ServicesFrom(lines);
    if (field.listeners().empty()) items.insert(field.ShortDebugString());
    for (const config::Listener& one : field.listeners())
      items.insert(format("listeners {{ {} }}", one.ShortDebugString()));
  }
  return items;
}

void AddItemsOnlyIn(const std::string& text, const std::string& other, const char* sign,
                    admin::ApplyChange& change) {
  const std::set<std::string> others = ServiceItems(other);
  for (const std::string& item : ServiceItems(text)) {
    if (!others.contains(item)) change.add_details(sign + item);
  }
}

// The top-level field, and its index in a list, at a line of canonical text. Empty for no line.
std::pair<std::string, int> FieldAtLine(const std::string& text, int number) {
  std::pair<std::string, int> field;
  for (const auto line : absl::StrSplit(text, '\n')) {
    if (--number < 0) break;
    const std::string name(line.substr(0, line.find_first_of(" :}")));
    if (!name.empty()) field = {name, name == field.first ? field.second + 1 : 0};
  }
  return field;
}

raft::HostAndPort PeerParts(const std::string& address, uint16_t port = 0) {
  return raft::ReadHostAndPort(address, port).value_or(raft::HostAndPort());
}

class MemberPlanner {
 public:
  MemberPlanner(const ClusterFile& file, const ClusterState& state, bool adopt, bool force)
      : file_(file), state_(state), adopt_(adopt), force_(force) {}

  MemberPlan Plan() {
    const config::ClusterFile& want = file_.content();
    for (const admin::ClusterNode& member : state_.cluster.nodes()) PlanMember(member);
    CheckUnmatched();
    SuggestRenames();
    const std::string services = ServicesText(want.services());
    if (want.has_services() &&
        (state_.members.has_services() ? services != ServicesIn(state_.members.services())
                                       : sets_services_ || adopt_)) {
      CheckServices(want.services());
      plan_.services = services;
    }
    return plan_;
  }

  std::vector<node::ConfigProblem> CheckAlone() {
    const auto check = [this](const config::Services& services) {
      CheckServices(services);
      if (file_.content().has_policy()) CheckPolicy(services, "", ServicesText(services));
    };
    if (file_.content().has_services()) check(file_.content().services());
    for (const config::MemberEntry& entry : file_.content().members()) {
      if (entry.has_services()) check(entry.services());
    }
    return plan_.problems;
  }

 private:
  void Problem(const google::protobuf::Message& entry, const std::string& field, std::string text) {
    plan_.problems.push_back(file_.At(entry, field, std::move(text)));
  }

  // Members that share a host name match their entries in order.
  const config::MemberEntry* TakeEntry(const std::string& name) {
    for (const config::MemberEntry& entry : file_.content().members()) {
      const bool matches =
          entry.hostname() == name || (entry.renamed_from() == name && !IsMember(entry.hostname()));
      if (matches && taken_.insert(&entry).second) return &entry;
    }
    return nullptr;
  }

  bool IsMember(const std::string& name) const {
    return std::ranges::contains(state_.cluster.nodes(), name, MemberHostname);
  }

  void CheckUnmatched() {
    for (const config::MemberEntry& entry : file_.content().members()) {
      if (entry.renamed_from().empty() || taken_.contains(&entry)) continue;
      Problem(entry, "renamed_from",
              format("`{}` is not a member, or one of the two names is given twice",
                     entry.renamed_from()));
    }
  }

  // A new name beside a member that the file omits is usually that member.
  void SuggestRenames() {
    for (const config::MemberEntry& entry : file_.content().members()) {
      if (taken_.contains(&entry) || !entry.renamed_from().empty()) continue;
      for (const admin::ClusterNode* const member : omitted_) {
        const std::string advice = format("to rename {0} to {1}, add `renamed_from: \"{0}\"`",
                                          MemberHostname(*member), entry.hostname());
        const auto own = PeerParts(PeerAddressOf(*member, state_.cluster, state_.members));
        if (!entry.peer_address().empty() && PeerParts(entry.peer_address(), own.port) == own) {
          Problem(entry, "hostname", "a member already has this peer address; " + advice);
        } else if (omitted_.size() == 1) {
          plan_.notes.push_back(advice);
        }
      }
    }
  }

  // Release 0.5.0 wrote such a URL. One with another port belongs to a proxy.
  void CheckConsoleUrl(const config::Services& services, const std::string& before) {
    const auto old = ServicesFrom(before).console();
    const auto from = node::ParseListenAddress(old.address());
    const auto to = node::ParseListenAddress(services.console().address());
    if (force_ || !plan_.problems.empty() || !from || !to || from->port == to->port ||
        services.console().url() != old.url() || !old.url().ends_with(format(":{}/", from->port)))
      return;
    Problem(services, "console",
            format("`url` still has the port {}; delete or change it, or use --force", from->port));
  }

  void CheckServices(const config::Services& services) {
    if (!checked_.insert(&services).second) return;
    const std::string text = ServicesText(services);
    if (text.empty() && !force_)
      Problem(services, "", "an empty block closes all ports; leave it out, or use --force");
    for (const auto& problem : ReadServices(text).problems) {
      const auto [field, index] = FieldAtLine(text, problem.line);
      plan_.problems.push_back(file_.At(services, field, problem.text, index));
    }
  }

  void CheckPolicy(const config::Services& services, const std::string& before,
                   const std::string& after) {
    if (!plan_.problems.empty()) return;  // Each member would repeat the problem.
    const absl::Status status = CheckPolicyAllowsServices(
        file_.content().has_policy() ? file_.PolicyText() : state_.policy.policy_text(), before,
        after);
    if (!status.ok()) Problem(services, "", std::string(Message(status)));
  }

  void PlanServices(const config::Services& services, const admin::MemberReport& report,
                    MemberStep& step) {
    const std::string wanted = ServicesText(services);
    const bool is_settled = report.revision() >= step.before.revision() && report.error().empty();
    const std::string current = ServicesIn(SettledFieldsOf(report));
    const bool differs = wanted != current;
    if (differs) CheckServices(services);
    if (!differs && is_settled && !adopt_) return;
    admin::MemberSettings next = step.after;
    next.set_services(wanted);
    if (adopt_)
      next.set_adopted(node::MemberFieldsOf(next.adopted())["hostname"] +
                       ServicesIn(report.file()));
    const std::string effective = node::WithMemberSettings(report.file(), next);
    for (const node::ServiceOverride& one : node::OverridesOf(report.file(), next)) {
      plan_.overrides.push_back(format("{}: {}", step.change.name(), one.field));
      if (one.closed.empty()) continue;
      plan_.notes.push_back(format("the node file of {} keeps {} closed", step.change.name(),
                                   fmt::join(one.closed, ", ")));
    }
    const bool adopts = ServicesIn(next.adopted()) != ServicesIn(step.before.adopted());
    const bool restarts = ServicesIn(effective) != current;
    const bool withdraws =
        !is_settled && step.before.has_services() && ServicesIn(step.before.services()) != wanted;
    if (!adopts && !restarts && !withdraws) return;
    CheckPolicy(services, current, effective);
    CheckConsoleUrl(services, current);
    DescribeServiceChange(current, effective, step.change);
    if (adopts) step.change.add_details("the services in its node file are adopted");
    if (withdraws) step.change.add_details("an unfinished change is withdrawn");
    step.after = next;
    step.restarts |= restarts;
    sets_services_ = true;
  }

  static void PlanName(const config::MemberEntry& entry, const admin::MemberReport& report,
                       MemberStep& step) {
    step.after.set_hostname(entry.hostname());
    step.after.set_adopted(node::MemberFieldsOf(report.file())["hostname"] +
                           ServicesIn(step.after.adopted()));
    step.change.add_details(format("hostname: {} -> {}", step.change.name(), entry.hostname()));
    step.restarts = true;
    step.certificate_hosts = {entry.hostname()};
  }

  void PlanPeerAddress(const config::MemberEntry& entry, const admin::ClusterNode& member,
                       MemberStep& step) {
    if (member.address().empty()) {
      if (!entry.peer_address().empty())
        plan_.notes.emplace_back(
            "a single node gets its peer_address from `holdfast cluster grow --peer-address`");
      return;
    }
    const raft::HostAndPort current =
        PeerParts(PeerAddressOf(member, state_.cluster, state_.members));
    raft::HostAndPort wanted = current;
    if (wanted.host == entry.renamed_from()) wanted.host = entry.hostname();
    if (!entry.peer_address().empty()) wanted = PeerParts(entry.peer_address(), current.port);
    // The node that answers does not know the address with which it joined.
    const bool is_assumed =
        member.node_id() == state_.cluster.node_id() && step.before.peer_address().empty();
    if (wanted == current && (!is_assumed || entry.peer_address().empty())) return;
    step.after.set_peer_address(wanted.ToString());
    step.change.add_details(
        format("peer_address: {} -> {}", current.ToString(), wanted.ToString()));
    step.certificate_hosts = {entry.hostname(), wanted.host};
  }

  static void PlanSources(const config::MemberEntry& entry, MemberStep& step) {
    if (std::ranges::is_permutation(entry.source_addresses(), step.before.source_addresses()))
      return;
    *step.after.mutable_source_addresses() = entry.source_addresses();
    step.change.add_details(format("source_addresses: [{}] -> [{}]",
                                   fmt::join(step.before.source_addresses(), ", "),
                                   fmt::join(entry.source_addresses(), ", ")));
  }

  void PlanMember(const admin::ClusterNode& member) {
    const config::ClusterFile& want = file_.content();
    const std::string name = MemberHostname(member);
    const config::MemberEntry* const entry = TakeEntry(name);
    const admin::MemberReport& report = node::ReportOfMember(state_.members, member.node_id());
    MemberStep step;
    step.before = node::SettingsOfMember(state_.members, member.node_id());
    step.before.set_node_id(member.node_id());
    step.after = step.before;
    step.change.set_action("change");
    step.change.set_kind("member");
    step.change.set_name(name);
    if (entry == nullptr) {
      omitted_.push_back(&member);
    } else {
      if (entry->hostname() != name && entry->hostname() != node::HostnameIn(report.next()))
        PlanName(*entry, report, step);
      PlanPeerAddress(*entry, member, step);
      PlanSources(*entry, step);
    }
    const bool has_own = entry != nullptr && entry->has_services();
    if (has_own || (want.has_services() && !member.store_only() && !report.store_only())) {
      if (report.node_id() == 0) {
        plan_.unreported.push_back(name);
      } else {
        PlanServices(has_own ? entry->services() : want.services(), report, step);
      }
    }
    if (step.restarts) {
      step.change.add_details(report.unsupervised() ? "stored for its next start; restart holdfastd"
                                                    : "restart");
    } else if (report.has_next()) {
      plan_.notes.push_back(name + " has a change stored for its next start; restart holdfastd");
    }
    if (step.change.details().empty()) return;
    if (member.admin_port() == 0) step.certificate_hosts.clear();  // Peers check no names.
    step.after.set_revision(std::max(step.before.revision(), report.revision()) + 1);
    const std::string text = "change member " + name;
    step.place = entry != nullptr ? file_.At(*entry, "", text) : file_.At(want, "services", text);
    plan_.steps.push_back(std::move(step));
  }

  const ClusterFile& file_;
  const ClusterState& state_;
  const bool adopt_;
  const bool force_;
  std::set<const config::MemberEntry*> taken_;
  std::set<const config::Services*> checked_;
  std::vector<const admin::ClusterNode*> omitted_;
  bool sets_services_ = false;
  MemberPlan plan_;
};

// Those of new nodes, or else those that most nodes have. Another client may have stored them in
// another layout.
std::string CommonServices(const ClusterState& state) {
  if (state.members.has_services()) return ServicesIn(state.members.services());
  std::multiset<std::string> all;
  for (const admin::ClusterNode& member : state.cluster.nodes()) {
    const admin::MemberReport& report = node::ReportOfMember(state.members, member.node_id());
    if (report.node_id() != 0 && !report.store_only())
      all.insert(ServicesIn(SettledFieldsOf(report)));
  }
  if (all.empty()) return "";
  return std::ranges::max(all, {}, [&all](const std::string& one) { return all.count(one); });
}

}  // namespace

MemberPlan PlanMemberSettings(const ClusterFile& file, const ClusterState& state, bool adopt,
                              bool force) {
  return MemberPlanner(file, state, adopt, force).Plan();
}

std::vector<node::ConfigProblem> ServiceProblems(const ClusterFile& file) {
  const ClusterState state;
  return MemberPlanner(file, state, /*adopt=*/false, /*force=*/true).CheckAlone();
}

absl::Status CheckPolicyAllowsServices(const std::string& policy, const std::string& before,
                                       const std::string& after) {
  const auto problems = [&policy](const std::string& node_file) {
    const bool is_public = ReadServices(ServicesIn(node_file)).settings.BeyondLoopback();
    return node::ReadPolicy(policy, {.beyond_loopback = is_public, .in_force = true}).problems;
  };
  const std::vector<node::ConfigProblem> found = problems(after);
  if (found.empty() || !problems(before).empty()) return absl::OkStatus();
  return absl::FailedPreconditionError("in the policy, " + found.front().text);
}

void DescribeServiceChange(const std::string& before, const std::string& after,
                           admin::ApplyChange& change) {
  AddItemsOnlyIn(before, after, "- ", change);
  AddItemsOnlyIn(after, before, "+ ", change);
}

void ExportMemberSettings(const ClusterState& state, config::ClusterFile* file) {
  const std::string common = CommonServices(state);
  if (!common.empty()) *file->mutable_services() = ServicesFrom(common);
  for (int i = 0; i < file->members_size(); ++i) {
    config::MemberEntry& entry = *file->mutable_members(i);
    const uint64_t id = state.cluster.nodes(i).node_id();
    const admin::MemberSettings& settings = node::SettingsOfMember(state.members, id);
    const admin::MemberReport& report = node::ReportOfMember(state.members, id);
    if (!settings.peer_address().empty() &&
        PeerParts(settings.peer_address()).host != entry.hostname())
      entry.set_peer_address(settings.peer_address());
    *entry.mutable_source_addresses() = settings.source_addresses();
    if (report.node_id() != 0 &&
        ServicesIn(SettledFieldsOf(report)) != (report.store_only() ? "" : common)) {
      *entry.mutable_services() = ServicesFrom(SettledFieldsOf(report));
    }
  }
}

}  // namespace holdfast::cli
