#include "node/admin/overview/rejection_series.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "node/admin/overview/overview_text.h"
#include "proto/traffic_stats.pb.h"
#include "smtp/protocol/refusal_reason.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kRejectionCountsTimeout = absl::Seconds(2);
// The nodes of a new cluster start one after another, which is not worth a note.
constexpr absl::Duration kLateCountMargin = absl::Minutes(10);

std::string_view DescriptionOf(smtp::RefusalReason reason) {
  using enum smtp::RefusalReason;
  switch (reason) {
    case kNoRoom:
      return "Disk, memory or queue is full";
    case kNoMajority:
    case kNotReady:
      return "Node is not ready or has no quorum";
    case kFailed:
      return "Local error or failed commit";
    case kLimits:
      return "Rate, connection or error limit";
    case kUnknownRecipient:
      return "Unknown recipient";
    case kNotAllowed:
      return "Sender not allowed or not authenticated";
    case kBadLogin:
      return "Failed authentication";
    case kTooLarge:
      return "Message is too large";
    case kContent:
      return "Invalid content";
    case kLoop:
      return "Mail loop";
    case kSilent:
      return "Client timed out";
    case kSyntax:
      return "Invalid address or parameter";
    case kUnverified:
      return "Recipient could not be verified";
    case kQuota:
      return "Hosted domain's quota is full";
    case kFilterDeferred:
      return "Deferred by a milter, or milter or policy server is down";
    case kRelayDenied:
      return "Relaying denied";
    case kBlocklist:
      return "DNS blocklist";
    case kInboundCheck:
      return "Inbound check";
    case kFilter:
      return "Rejected by a milter";
    case kRule:
      return "Rejected by a rule";
    case kPolicyServer:
      return "Refused by a policy server";
    case kOther:
      break;
  }
  return "Other";
}

// A newer node may know more reasons.
std::string DescriptionOf(const std::string& name) {
  const auto& names = smtp::kRefusalReasonNames;
  const auto* const found = std::ranges::find(names, name);
  if (found == names.end()) return name;
  return std::string(DescriptionOf(static_cast<smtp::RefusalReason>(found - names.begin())));
}

peer_call::Answer AnswerWithCounts(const RejectionCounts& counts,
                                   const peer_call::RejectionSeries& question) {
  figures::SavedRejections sum;
  counts.Sum(question.from(), question.step_seconds(), question.steps(), &sum);
  peer_call::Answer answer;
  answer.mutable_rejection_series()->set_counts(sum.SerializeAsString());
  return answer;
}

void AddToPoints(const figures::SavedRejections& counts, admin::SeriesResponse* response) {
  const auto add = [](uint64_t count, admin::SeriesPoint* to) {
    to->set_rejected(to->rejected() + count);
  };
  const int64_t begins = counts.begins_us() / 1'000'000;
  for (admin::SeriesPoint& point : *response->mutable_points()) {
    if (point.begins().seconds() + response->step_seconds() <= begins) continue;
    add(0, &point);
    add(0, response->mutable_total());
  }
  auto& rows = *response->mutable_rejections();
  for (const figures::RejectionCount& one : counts.steps()) {
    if (one.number() < 0 || one.number() >= response->points_size()) continue;
    add(one.count(), response->mutable_points(static_cast<int>(one.number())));
    add(one.count(), response->mutable_total());
    const auto found = std::find_if(rows.begin(), rows.end(),
                                    [&](const auto& row) { return row.reason() == one.reason(); });
    admin::SeriesRejections& row = found == rows.end() ? *rows.Add() : *found;
    row.set_reason(one.reason());
    row.set_count(row.count() + one.count());
    row.set_temporary(row.temporary() + one.temporary());
  }
}

}  // namespace

void ServeRejectionCounts(const RejectionCounts& counts, PeerGate& gate) {
  gate.Serve(peer_call::Request::kRejectionSeries,
             [&counts](NodeId, const peer_call::Request& request, const PeerAnswer& reply) {
               reply(AnswerWithCounts(counts, request.rejection_series()));
             });
}

void AskForRejections(const NodeEnv& env, const RejectionCounts& own,
                      admin::SeriesResponse* response) {
  peer_call::Request request;
  peer_call::RejectionSeries& question = *request.mutable_rejection_series();
  question.set_from(response->total().begins().seconds());
  question.set_step_seconds(response->step_seconds());
  question.set_steps(static_cast<uint32_t>(response->points_size()));
  std::vector<NodeId> nodes = env.peers.peers();
  nodes.push_back(env.self);
  const NodeCalls calls =
      env.peers.CallAll(nodes, request, kRejectionCountsTimeout, env.clock, env.self,
                        [&](const PeerAnswer& done) { done(AnswerWithCounts(own, question)); });
  AddRejections(calls.Wait(), env.clock.Now(), response);
}

void AddRejections(const std::map<NodeId, absl::StatusOr<peer_call::Answer>>& answers,
                   absl::Time now, admin::SeriesResponse* response) {
  // Before that, the other counts are unknown too, and a note says so.
  const auto known = std::find_if(response->points().begin(), response->points().end(),
                                  [](const auto& point) { return point.has_counts(); });
  const absl::Time expected =
      known == response->points().end()
          ? now
          : absl::FromUnixSeconds(known->begins().seconds() + response->step_seconds());
  for (const auto& [node, answer] : answers) {
    figures::SavedRejections counts;
    if (!answer.ok() || !counts.ParseFromString(answer->rejection_series().counts())) {
      response->set_rejections_incomplete(true);
      response->add_notes(
          format("The rejections of node {} are missing: it does not answer.", node.value()));
      continue;
    }
    AddToPoints(counts, response);
    const absl::Time begins = absl::FromUnixMicros(counts.begins_us());
    if (begins <= expected + kLateCountMargin) continue;
    response->set_rejections_incomplete(true);
    response->add_notes(format("The rejections of node {} begin at {}.", node.value(),
                               FormatShortTime(begins, now)));
  }
  auto& rows = *response->mutable_rejections();
  for (admin::SeriesRejections& row : rows) row.set_description(DescriptionOf(row.reason()));
  std::sort(rows.pointer_begin(), rows.pointer_end(), [](const auto* a, const auto* b) {
    return std::pair(b->count(), a->reason()) < std::pair(a->count(), b->reason());
  });
}

}  // namespace holdfast::node
