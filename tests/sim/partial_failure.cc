#include "tests/sim/partial_failure.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "base/text.h"
#include "node/common/cluster_health.h"

namespace holdfast::raft_test {
namespace {

// What the documentation promises.
constexpr double kCopiesPerFollowerMax = 1.2;
constexpr absl::Duration kSmallMailReplyMax = absl::Seconds(3);
constexpr absl::Duration kFailOverMax = absl::Seconds(30);

// The documentation promises 10 s. The leadership transfer alone nearly meets that, and would hide
// a fault in the forwarding of questions.
constexpr absl::Duration kAcceptAfterCutMax = absl::Seconds(7);
// A group moves once a minute at most, and only to a node that has been healthy for a while.
constexpr absl::Duration kGroupsHomeMax = absl::Minutes(3);
// For a few dozen messages that are due. Less than the retry wait of kNoOutbound.
constexpr absl::Duration kDeliverBacklogMax = absl::Seconds(10);
// The longest retry wait with its jitter, and the differences between healthy clocks.
constexpr absl::Duration kTimestampErrorMax = absl::Minutes(10);
constexpr absl::Duration kPartialPoll = absl::Milliseconds(100);

}  // namespace

// A long wait shows whether mail is retried at once after a failover. Nothing may expire.
std::string PartialFailure::Policy(PartialKind kind) {
  return format(
      "mail_name: \"relay.test\"\n"
      "retry {{ waits: \"{}\" expiry: \"1h\" }}\n"
      "outbound {{ tls: TLS_NONE }}\n"
      "limits {{ connections_per_destination_max: {} }}\n",
      kind == PartialKind::kNoOutbound ? "5m" : "2s", kConnectionsPerDestination);
}

PartialFailure::PartialFailure(Parts parts, PartialKind kind, uint64_t seed)
    : parts_(std::move(parts)),
      kind_(kind),
      rng_(seed ^ 0x7061727469616C),
      victim_(*parts_.nodes[rng_.Below(parts_.nodes.size())]),
      wall_at_start_(victim_.clock().Now()) {
  if (kind == PartialKind::kBandwidth) {
    // 20 to 100 Mbit/s for two followers, and a round trip of up to 100 ms.
    links_.bits_per_second = rng_.Between(10, 50) * 1'000'000 * (parts_.nodes.size() - 1);
    links_.delay = absl::Milliseconds(static_cast<int64_t>(rng_.Between(1, 50)));
  }
  links_.appends_overtake = parts_.mutation == node::NodeMutation::kAppendsOvertake;
  parts_.network.Limit(links_);
  parts_.remotes.Heal();
  ClientsWeather& clients = parts_.clients.weather();
  clients.pause_max = absl::Seconds(2);
  clients.large_max = 0;
  clients.piece_bytes_max = uint64_t{512} << 10;
  parts_.mail.Watch([this](const queue::Event& event) { CheckEvent(event); });
}

void PartialFailure::Run() {
  Await([this] { return AllGroupsAtHome(); }, kGroupsHomeMax, "the leaders are not spread");
  RunFor(absl::Milliseconds(static_cast<int64_t>(rng_.Between(2000, 4000))));
  if (failed()) return;
  parts_.shared.trace.Note("partial failure", {static_cast<uint64_t>(kind_), victim_.id().value()});
  if (kind_ == PartialKind::kBandwidth) LimitBandwidth();
  if (kind_ == PartialKind::kLinkCut) CutLink();
  if (kind_ == PartialKind::kNoOutbound) BlockOutbound();
  if (kind_ == PartialKind::kClockJump) JumpClock();
  if (kind_ == PartialKind::kReceiverDown) StopReceiver();
  if (kind_ == PartialKind::kPromise || kind_ == PartialKind::kPromiseByVotes) TestPromise();
  if (kind_ == PartialKind::kPolicyBehindLink) ChangePolicyBehindLink();
  if (kind_ == PartialKind::kPolicyWhileAway) ChangePolicyWhileAway();
}

void PartialFailure::LimitBandwidth() {
  const uint64_t followers = parts_.nodes.size() - 1;
  // One copy per follower occupies the uplink for 4 s or more, which small mail must not wait for.
  const uint64_t bytes = std::min(rng_.Between(4, 8) * links_.bits_per_second / 8 / followers,
                                  parts_.clients.weather().large_bytes_max);
  const absl::Duration needed = absl::Seconds(static_cast<double>(bytes * followers * 8) /
                                              static_cast<double>(links_.bits_per_second));
  const absl::Duration limit = 1.5 * needed + absl::Seconds(1);
  const std::string what =
      format("a message of {} bytes at {} Mbit/s and a round trip of {}", bytes,
             links_.bits_per_second / 1'000'000, absl::FormatDuration(2 * links_.delay));
  const uint64_t sent_before = parts_.network.entry_bytes_sent();
  const absl::Duration start = now();
  const auto reply = std::make_shared<std::optional<absl::Status>>();
  parts_.clients.Send(victim_, bytes, [reply](const absl::Status& status) { *reply = status; });
  ExpectAccepted(
      start, [&] { return reply->has_value() || now() - start > limit; }, kSmallMailReplyMax);
  const bool in_time = reply->has_value();
  RunFor(absl::Seconds(3));  // For the slowest follower, and for small mail that still waits.
  const double copies = static_cast<double>(parts_.network.entry_bytes_sent() - sent_before) /
                        static_cast<double>(bytes * followers);
  if (copies > kCopiesPerFollowerMax) {
    Fail(format("{} costs {:.2f} copies per follower", what, copies));
  } else if (!in_time) {
    Fail(format("{} gets no reply within {}", what, absl::FormatDuration(limit)));
  } else if (!(*reply)->ok()) {
    Fail(format("{} is refused: {}", what, Message(**reply)));
  }
}

void PartialFailure::CutLink() {
  const size_t count = parts_.nodes.size();
  const NodeId other((victim_.id().value() + rng_.Below(count - 1)) % count + 1);
  const bool one_way = rng_.OneIn(3);
  parts_.shared.trace.Note("cuts a link", {victim_.id().value(), other.value(), one_way});
  parts_.network.Cut(victim_.id(), other);
  if (!one_way) parts_.network.Cut(other, victim_.id());
  const absl::Duration start = now() + kAcceptAfterCutMax;
  const absl::Duration end = start + absl::Seconds(static_cast<int64_t>(rng_.Between(5, 20)));
  const absl::Duration commit_timeout = victim_.options().commit_timeout;
  ExpectAccepted(start, [&] { return now() >= end; }, commit_timeout);
  RunFor(commit_timeout);
  parts_.network.Mend();
}

void PartialFailure::BlockOutbound() {
  const auto how = static_cast<OutboundBlock>(rng_.Below(3));
  const bool others_idle = rng_.OneIn(2);
  const uint64_t number = victim_.id().value();
  parts_.shared.trace.Note("blocks outbound", {number, static_cast<uint64_t>(how), others_idle});
  parts_.clients.Pause(true);
  RunFor(absl::Seconds(10));  // Idle connections are closed by then.
  parts_.clients.Pause(others_idle);
  parts_.remotes.Block(victim_.id(), how);
  for (int sent = 0; sent < 3; ++sent) parts_.clients.Send(victim_, 0, [](const absl::Status&) {});
  Await([this] { return parts_.remotes.blocked_attempts() > 0; }, absl::Minutes(1),
        format("no attempt of node {} fails", number));
  const auto handed_over = [this] {
    return std::ranges::none_of(Leaders(), [this](auto one) { return one.second == victim_.id(); });
  };
  Await(handed_over, kFailOverMax,
        format("node {} cannot reach {}, and does not hand over its queue groups", number,
               how == OutboundBlock::kDns ? "DNS" : "the receivers"));
  Await([this] { return parts_.mail.Open() == 0; }, kDeliverBacklogMax,
        format("the deferred mail of node {} is not delivered after the failover", number));
  // Longer than a group must stay where it is.
  const absl::Duration end = now() + absl::Seconds(rng_.OneIn(3) ? 80 : 5);
  while (!failed() && now() < end) {
    RunFor(kPartialPoll);
    if (!handed_over())
      Fail(format("a queue group returns to node {} while it is blocked", number));
  }
  parts_.shared.trace.Note("unblocks outbound", {number});
  parts_.remotes.Unblock();
  Await([this] { return AllGroupsAtHome(); }, kGroupsHomeMax,
        format("the queue groups do not return to node {}", number));
  parts_.clients.Pause(false);
}

// CheckEvent() detects failures meanwhile.
void PartialFailure::JumpClock() {
  for (size_t number = 0; number < parts_.remotes.destinations(); ++number) {
    parts_.remotes.temper(number).defer_recipient = 1000;
  }
  for (int sent = 0; sent < 5; ++sent) {
    for (const auto& node : parts_.nodes) parts_.clients.Send(*node, 0, [](const absl::Status&) {});
    RunFor(absl::Milliseconds(400));
  }
  const absl::Duration size =
      absl::Hours(static_cast<int64_t>(rng_.Between(2, rng_.OneIn(2) ? 48 : 10'000)));
  const absl::Duration by = rng_.OneIn(3) ? -size : size;
  parts_.shared.trace.Note(
      "clock", {victim_.id().value(), by == size, static_cast<uint64_t>(absl::ToInt64Hours(size))});
  victim_.JumpClock(by);
  RunFor(absl::Milliseconds(static_cast<int64_t>(rng_.Between(1000, 12'000))));
  victim_.JumpClock(-by);
  parts_.remotes.Heal();
  Await([this] { return parts_.mail.Open() == 0; }, 2 * kDeliverBacklogMax,
        "the deferred mail is not delivered after a clock jump");
  Await([this] { return MailOf(victim_).ready(); }, absl::Seconds(10),
        format("node {} is not ready after its clock was corrected", victim_.id().value()));
}

void PartialFailure::StopReceiver() {
  RemoteTemper& temper = parts_.remotes.temper(0);
  uint64_t* const ways[] = {&temper.refuse_connection, &temper.mute_connection,
                            &temper.unknown_name};
  const uint64_t how = rng_.Below(3);
  parts_.shared.trace.Note("stops a receiver", {how});
  *ways[how] = 1000;
  for (int sent = 0; sent < 5; ++sent) parts_.clients.Send(victim_, 0, [](const absl::Status&) {});
  // A connection without an answer fails after 30 s.
  const absl::Duration end = now() + kFailOverMax + absl::Seconds(how == 1 ? 45 : 10);
  while (!failed() && now() < end) {
    RunFor(kPartialPoll);
    if (!AllGroupsAtHome()) Fail("a queue group moves because a receiver is down for all nodes");
  }
  parts_.remotes.Heal();
}

void PartialFailure::Impair(HostNode& node, bool* is_blocked) {
  const uint64_t how = rng_.Below(9);
  const NodeId other(node.id().value() % parts_.nodes.size() + 1);
  parts_.shared.trace.Note("impairs", {node.id().value(), how});
  MailNode& mail = MailOf(node);
  if (how <= 1) {
    mail.state().health.SetDraining(true);
    mail.Drain();
  }
  if (how == 2) mail.state().health.Report({node::Problem::kNoSecretsKey, "", "no secrets key"});
  if (how == 3) mail.SetFreeBytes(node::kUndeclaredBytes - 1);
  if (how == 4) parts_.network.Cut(node.id(), other);
  if (how == 5 && !std::exchange(*is_blocked, true))
    parts_.remotes.Block(node.id(), OutboundBlock::kDns);
}

void PartialFailure::TestPromise() {
  bool is_blocked = false;
  for (const auto& node : parts_.nodes) Impair(*node, &is_blocked);
  MailNode& asked = MailOf(*parts_.nodes[rng_.Below(parts_.nodes.size())]);
  const auto offer = [this] {
    for (const auto& node : parts_.nodes) {
      if (node->running() && MailOf(*node).ready())
        parts_.clients.Send(*node, 0, [](const auto&) {});
    }
    RunFor(absl::Seconds(1));
  };
  int claimed_seconds = 0;
  for (int second = 0; second < 60 && !failed(); ++second) {
    offer();
    const admin::ClusterStatusResponse status = asked.ClusterStatus();
    const int claim = kind_ == PartialKind::kPromise ? node::FaultToleranceOf(status).failures
                                                     : node::SpareVoters(status.groups(0));
    claimed_seconds = claim > 0 ? claimed_seconds + 1 : 0;
  }
  if (claimed_seconds >= 30 && !failed()) {
    victim_.Crash();
    for (int second = 0; second < 30 && !failed(); ++second) offer();
    const uint64_t acknowledged = parts_.mail.acknowledged();
    for (int second = 0; second < 5 && !failed(); ++second) offer();
    const std::string claim =
        format("node {} has failed, which was said to be tolerated, and", victim_.id().value());
    if (parts_.mail.acknowledged() == acknowledged) Fail(claim + " no mail is accepted");
    parts_.clients.Pause(true);
    Await([this] { return parts_.mail.Open() == 0; }, absl::Minutes(2),
          claim + " the mail is not delivered");
  }
  parts_.remotes.Unblock();
  for (const auto& node : parts_.nodes) {
    if (node->running()) node->Crash();  // The next start ends its impairment.
  }
}

void PartialFailure::ExpectAccepted(absl::Duration start, const std::function<bool()>& done,
                                    absl::Duration reply_max) {
  for (uint64_t step = 0; !failed() && !done(); ++step) {
    HostNode& node = *parts_.nodes[step % parts_.nodes.size()];
    if (MailOf(node).state().health.store_only()) continue;
    const uint64_t number = node.id().value();
    const auto awaited = std::make_shared<bool>(now() >= start);
    parts_.clients.Send(node, 0, [this, number, awaited](const absl::Status& status) {
      if (!std::exchange(*awaited, false) || status.ok()) return;
      Fail(format("node {} refuses small mail: {}", number, Message(status)));
    });
    parts_.shared.loop.After(reply_max, [this, number, awaited, reply_max] {
      if (!*awaited) return;
      Fail(format("node {} does not reply to small mail within {}", number,
                  absl::FormatDuration(reply_max)));
    });
    RunFor(2 * kPartialPoll);
  }
}

void PartialFailure::Await(const std::function<bool()>& done, absl::Duration limit,
                           const std::string& what) {
  const absl::Duration end = now() + limit;
  while (!failed() && !done()) {
    if (now() >= end) return Fail(format("{} within {}", what, absl::FormatDuration(limit)));
    RunFor(kPartialPoll);
  }
}

void PartialFailure::CheckEvent(const queue::Event& event) {
  const auto check = [this](const queue::MessageFacts& message, const char* what, absl::Time time) {
    const absl::Duration ahead = time - (wall_at_start_ + now());
    if (absl::AbsDuration(ahead) <= kTimestampErrorMax) return;
    Fail(format("the {} of {} is {} from the right time", what, message.queue_id.text(),
                absl::FormatDuration(absl::Trunc(ahead, absl::Minutes(1)))));
  };
  if (const auto* accepted = std::get_if<queue::MessageAccepted>(&event)) {
    check(accepted->message, "arrival", accepted->message.accepted);
  } else if (const auto* deferred = std::get_if<queue::RecipientDeferred>(&event)) {
    check(deferred->message, "next attempt", deferred->next_due);
  } else if (const auto* ended = std::get_if<queue::RecipientFinal>(&event)) {
    if (ended->end != queue::RecipientEnd::kExpired) return;
    Fail(format("{} expires within {} of its arrival", ended->address,
                absl::FormatDuration(absl::Ceil(now(), absl::Seconds(1)))));
  }
}

std::map<GroupId, NodeId> PartialFailure::Leaders() const {
  std::map<GroupId, NodeId> leaders;
  for (const auto& node : parts_.nodes) {
    for (uint32_t group = 1; group <= parts_.nodes.size(); ++group) {
      if (MailOf(*node).leads(GroupId(group))) leaders[GroupId(group)] = node->id();
    }
  }
  return leaders;
}

bool PartialFailure::AllGroupsAtHome() const {
  return std::ranges::all_of(parts_.nodes, [](const auto& node) {
    return MailOf(*node).leads(GroupId(static_cast<uint32_t>(node->id().value())));
  });
}

}  // namespace holdfast::raft_test
