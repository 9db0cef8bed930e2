#include "tests/sim/default_cluster.h"

#include <unistd.h>

#include <algorithm>

#include "base/text.h"
#include "queue/state/invariants.h"
#include "smtp/stream/timer.h"

namespace holdfast::raft_test {
namespace {

// Long timers make simulated time cheap. With short logs, a node that was down needs snapshots.
raft::GroupHostOptions SlowHostOptions() {
  raft::GroupHostOptions options;
  options.tick = absl::Seconds(1);
  options.heartbeat_ticks = 3;
  options.election_ticks = 8;
  options.log_entries_kept = 4;
  options.snapshots.bytes_per_second = 0;
  options.snapshots.log_kept_times = 8;
  return options;
}

}  // namespace

DefaultCluster::DefaultCluster(uint64_t seed, bool trace, bool is_single)
    : voters_(is_single ? std::vector{NodeId(1)} : std::vector{NodeId(1), NodeId(2), NodeId(3)}),
      rng_(seed),
      trace_(loop_, trace),
      checker_(
          voters_, [this](NodeId id) -> const raft::SimImage& { return NodeOf(id).durable(); },
          [this](NodeId id) -> const raft::SimImage& { return NodeOf(id).disk().now(); },
          [this](NodeId id) -> raft::Store& { return NodeOf(id).store(); }),
      mail_(
          {[this](const std::string& what) { checker_.Fail(what); },
           [this](const raft::BodyKey& body, raft::LogIndex by) { checker_.OnEnded(body, by); }}) {
  smtp::TimerClock::Simulate(&timers_);
}

DefaultCluster::~DefaultCluster() {
  nodes_.clear();
  rmdir(cluster_.notes_directory.c_str());
  smtp::TimerClock::Simulate(nullptr);
}

void DefaultCluster::MakeNodes(const std::string& first_policy,
                               const std::optional<raft::GroupHostOptions>& host_options) {
  raft::GroupHostOptions host = host_options.value_or(SlowHostOptions());
  cluster_.queue_groups = kGroups;
  cluster_.timing.tick = host.tick;
  cluster_.timing.election_min = host.tick * host.election_ticks;
  cluster_.policy_text = first_policy;
  cluster_.pools = true;
  cluster_.notes_directory = MakeNotesDirectory();
  cluster_.tls = *smtp::TlsContext::LoadClient({.verify = false, .roots_file = {}});
  cluster_.on_snapshot = [this](GroupId group) {
    ++counts_[group == kControlGroup ? "snapshots of the control group"
                                     : "snapshots of a queue group"];
  };
  const auto make = [this](HostNode& node) {
    return std::make_unique<MailNode>(node, cluster_, voters_, rng_.Next() | 1);
  };
  for (const NodeId id : voters_) {
    host.self = id;
    nodes_.push_back(std::make_unique<HostNode>(shared_, host, voters_, kGroups,
                                                MailLinks(network_, remotes_), make,
                                                absl::FromUnixSeconds(1'800'000'000)));
    network_.Join(*nodes_.back());
  }
}

void DefaultCluster::Form(const std::string& policy,
                          const std::function<bool(MailNode&)>& prepare) {
  for (const auto& node : nodes_) node->Start();
  MailNode& first = Inside(*nodes_.front());
  const bool configured = Await(absl::Minutes(5), [&] {
    if (!first.ready()) return false;
    if (first.policy_version() < 2) {
      first.ApplyPolicy(policy);
    } else if (prepare(first)) {
      uint32_t group = 0;
      return All([&group](MailNode& node) { return node.leads(GroupId(++group)); });
    }
    return false;
  });
  if (!configured) checker_.Fail("the cluster cannot be configured, or its leaders are not spread");
}

void DefaultCluster::StopAll() {
  for (const auto& node : nodes_) {
    if (node->running()) node->Crash();
  }
}

void DefaultCluster::RunFor(absl::Duration time) {
  const absl::Duration end = loop_.now() + time;
  while (!failed() && loop_.RunOne(end)) checker_.SetNow(loop_.now());
}

bool DefaultCluster::Await(absl::Duration limit, const std::function<bool()>& done) {
  for (const absl::Duration end = loop_.now() + limit; !failed() && loop_.now() < end;) {
    Observe();
    if (done()) return true;
    RunFor(absl::Seconds(5));
  }
  return false;
}

void DefaultCluster::SubmitTo(HostNode& node, const std::shared_ptr<smtp::Envelope>& envelope,
                              smtp::FinalFacts facts, bool must_accept) {
  const uint64_t token = TokenOf(envelope->reverse_path);
  std::vector<std::string> addresses;
  for (const auto& recipient : envelope->recipients) addresses.push_back(recipient.mailbox);
  facts.message_id = format("<t{}@client.test>", token);
  const std::string content = format("Message-ID: {}\r\n\r\nText\r\n", facts.message_id);
  facts.bytes = facts.content.bytes = content.size();
  facts.content.ends_with_crlf = true;
  mail_.OnSubmit(token, addresses, content);
  Inside(node).Submit(
      envelope, {std::make_shared<const std::string>(content)}, facts,
      [this, &node, token, must_accept](const absl::StatusOr<std::string>& queue_id) {
        mail_.OnAnswer(token, queue_id);
        if (queue_id.ok()) return Inside(node).GoesOn(*queue_id);
        if (must_accept) checker_.Fail(format("mail is refused: {}", Message(queue_id.status())));
      });
}

void DefaultCluster::CheckRows() {
  const auto has_applied_all = [this](const auto& node) {
    return node->running() &&
           std::ranges::all_of(node->host().Statuses(), [this](const auto& status) {
             return status.applied == checker_.committed(status.group);
           });
  };
  if (!Await(absl::Minutes(5), [&] { return std::ranges::all_of(nodes_, has_applied_all); })) {
    return checker_.Fail("a node does not catch up");
  }
  mail_.OnSettled();
  for (const GroupId group : nodes_.front()->groups()) {
    const auto rows = [group](HostNode& node) {
      (void)node.store().WriteRows(group);  // A failure shows as different rows.
      return node.disk().now().groups.at(group).current_rows();
    };
    for (const auto& node : nodes_) {
      if (rows(*node) != rows(*nodes_.front())) checker_.Fail("the rows of two nodes differ");
    }
    if (group == kControlGroup) continue;
    mail_.OnSettled(group, voters_.front(), rows(*nodes_.front()));
    for (const std::string& finding : queue::CheckInvariants(mail_.rows(group)))
      checker_.Fail(finding);
  }
}

bool DefaultCluster::All(const std::function<bool(MailNode&)>& holds) {
  return std::ranges::all_of(
      nodes_, [&](const auto& node) { return node->running() && holds(Inside(*node)); });
}

}  // namespace holdfast::raft_test
