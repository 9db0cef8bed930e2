#include "node/replication/peers/peer_calls.h"

#include <memory>
#include <utility>

#include "raft/transport/peer_address.h"

namespace holdfast::node {
namespace {

constexpr size_t kDestinationBytesMax = 255;
constexpr size_t kSenderBytesMax = 255;
constexpr size_t kProbeSenderBytesMax = 512;

absl::Status Malformed(std::string_view what) {
  return MakeStatus(absl::StatusCode::kInvalidArgument, "malformed request from a peer: {}", what);
}

template <typename Message>
absl::Status Parse(std::string_view bytes, std::string_view what, Message* message) {
  if (bytes.size() > INT32_MAX ||
      !message->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return Malformed(what);
  }
  if (message->format() != kPeerCallFormat) {
    return MakeStatus(absl::StatusCode::kUnimplemented, "{} of format {}, this build knows {}",
                      what, message->format(), kPeerCallFormat);
  }
  return absl::OkStatus();
}

absl::Status CheckUnderWay(const peer_call::UnderWay& under_way) {
  if (under_way.attempt_ids_size() > kAttemptsPerQuestionMax) return Malformed("attempts");
  return absl::OkStatus();
}

absl::Status CheckBeat(const peer_call::Beat& beat) {
  bool fits = beat.groups_size() <= kGroupsPerBeatMax;
  for (const std::string* text :
       {&beat.hostname(), &beat.version(), &beat.address(), &beat.not_ready_reason(),
        &beat.load_part(), &beat.handed_over_reason(), &beat.fitness().cannot_lead()}) {
    fits &= text->size() <= kBeatTextBytesMax;
  }
  fits &= beat.fitness().load_reason().size() <= kBeatTextBytesMax &&
          beat.fitness().moved_size() <= kGroupsPerBeatMax;
  fits &= beat.leaders_size() <= kGroupsPerBeatMax &&
          beat.fitness().recovered_members_size() <= kKnownNodesMax;
  fits &= beat.fitness().unreachable_size() <= kKnownNodesMax &&
          beat.fitness().heartbeats_size() <= kKnownNodesMax;
  for (const peer_call::LedGroup& group : beat.groups()) fits &= group.members_size() <= 64;
  return fits ? absl::OkStatus() : Malformed("beat");
}

absl::Status CheckForming(const peer_call::Forming& forming) {
  bool fits = forming.tokens_size() <= raft::kClusterNodesMax &&
              forming.nodes_size() <= raft::kClusterNodesMax && forming.token().size() == 32;
  for (const peer_call::FormingToken& token : forming.tokens()) fits &= token.token().size() == 32;
  return fits ? absl::OkStatus() : Malformed("forming");
}

absl::Status CheckJoin(const peer_call::Join& join) {
  bool fits = join.nodes_size() <= kKnownNodesMax;
  for (const peer_call::KnownNode& node : join.nodes()) {
    fits &= node.node_id() != 0 && node.address().size() <= kBeatTextBytesMax;
  }
  return fits ? absl::OkStatus() : Malformed("join");
}

absl::Status CheckJoinRequest(const peer_call::Join& join) {
  return join.token().size() == 32 ? CheckJoin(join) : Malformed("join");
}

absl::Status CheckRebuild(const peer_call::Rebuild& rebuild) {
  const bool fits = rebuild.token().size() == 32 && rebuild.ByteSizeLong() <= kAbsenceBytesMax;
  return fits ? absl::OkStatus() : Malformed("rebuild");
}

absl::Status CheckShares(const peer_call::Shares& shares) {
  bool fits = shares.asks_size() <= kSharesPerCallMax && shares.grants_size() <= kSharesPerCallMax;
  for (const peer_call::ShareAsk& ask : shares.asks()) {
    fits &= !ask.destination().empty() && ask.destination().size() <= kDestinationBytesMax;
  }
  for (const peer_call::ShareGrant& grant : shares.grants()) {
    fits &= !grant.destination().empty() && grant.destination().size() <= kDestinationBytesMax;
  }
  return fits ? absl::OkStatus() : Malformed("shares");
}

absl::Status CheckDidYouSee(const peer_call::DidYouSee& asked) {
  bool fits = asked.sha256_size() <= kFingerprintsPerQuestionMax &&
              asked.groups_size() <= kGroupsPerBeatMax &&
              asked.unanswered_size() <= kGroupsPerBeatMax &&
              asked.points_size() <= kGroupsPerBeatMax &&
              asked.under_way_size() <= kFingerprintsPerQuestionMax &&
              asked.seen_size() <= kSeenPerAnswerMax && asked.confirmed_size() <= kSeenPerAnswerMax;
  fits &= asked.lost_size() <= kGroupsPerBeatMax && asked.left_size() <= kGroupsPerBeatMax;
  for (const peer_call::LeftGroup& one : asked.left()) {
    fits &= one.voters_size() <= kKnownNodesMax && one.voters_outgoing_size() <= kKnownNodesMax &&
            one.held_size() <= kFingerprintsPerQuestionMax;
  }
  for (const std::string& sha256 : asked.sha256()) fits &= sha256.size() == 32;
  for (const peer_call::GroupPoint& one : asked.points()) fits &= one.group() != 0;
  for (const auto* list : {&asked.seen(), &asked.confirmed()}) {
    for (const peer_call::SeenSubmission& one : *list) {
      fits &= one.group() != 0 && one.queue_id().size() == 16;
    }
  }
  return fits ? absl::OkStatus() : Malformed("question about replays");
}

absl::Status CheckSendAsks(const peer_call::SendAsks& sent) {
  bool fits = sent.asks_size() <= kAsksPerCallMax && sent.grants_size() <= kAsksPerCallMax;
  for (const peer_call::SendAsk& ask : sent.asks()) {
    fits &= !ask.sender().empty() && ask.sender().size() <= kSenderBytesMax;
  }
  return fits ? absl::OkStatus() : Malformed("question about senders");
}

absl::Status CheckQuotaGossip(const peer_call::TrustNews& news) {
  bool fits = news.sent_size() <= kUpdatesPerCallMax && news.logins_size() <= kUpdatesPerCallMax;
  for (const peer_call::SentMail& one : news.sent()) {
    fits &= !one.sender().empty() && one.sender().size() <= kSenderBytesMax;
  }
  for (const peer_call::GuardedLogin& one : news.logins()) {
    fits &= !one.key().empty() && one.key().size() <= kSenderBytesMax;
  }
  return fits ? absl::OkStatus() : Malformed("news");
}

absl::Status CheckProbe(const peer_call::Probe& probe) {
  const bool fits = !probe.destination().empty() &&
                    probe.destination().size() <= kDestinationBytesMax &&
                    probe.sender().size() <= kProbeSenderBytesMax;
  // Both may be sent in SMTP commands.
  const bool is_line =
      (probe.destination() + probe.sender()).find_first_of("\r\n") == std::string::npos;
  return fits && is_line ? absl::OkStatus() : Malformed("probe");
}

absl::Status CheckPropose(const peer_call::Propose& propose) {
  if (propose.command().empty() || propose.bodies_size() > kBodiesPerProposalMax) {
    return Malformed("proposal");
  }
  return absl::OkStatus();
}

absl::Status CheckProposed(const peer_call::Proposed& proposed) {
  if (proposed.code() > static_cast<uint32_t>(absl::StatusCode::kUnauthenticated)) {
    return Malformed("result");
  }
  // What was accepted has a place in the log; the defaults of an empty message must not earn a 250.
  if (proposed.code() == 0 && proposed.index() == 0) return Malformed("result");
  return absl::OkStatus();
}

absl::Status CheckPeerRequest(const peer_call::Request& request) {
  switch (request.kind_case()) {
    case peer_call::Request::kPropose:
      return CheckPropose(request.propose());
    case peer_call::Request::kUnderWay:
      return CheckUnderWay(request.under_way());
    case peer_call::Request::kBeat:
      return CheckBeat(request.beat());
    case peer_call::Request::kForming:
      return CheckForming(request.forming());
    case peer_call::Request::kAbsence:
      if (request.absence().ByteSizeLong() > kAbsenceBytesMax) return Malformed("absence");
      return absl::OkStatus();
    case peer_call::Request::kRebuild:
      return CheckRebuild(request.rebuild());
    case peer_call::Request::kJoin:
      return CheckJoinRequest(request.join());
    case peer_call::Request::kShares:
      return CheckShares(request.shares());
    case peer_call::Request::kDidYouSee:
      return CheckDidYouSee(request.did_you_see());
    case peer_call::Request::kCompareLog:
    case peer_call::Request::kHandOver:
    case peer_call::Request::kReadPoint:
    case peer_call::Request::kTunnel:
    case peer_call::Request::kDialogues:
    case peer_call::Request::kScrub:
    case peer_call::Request::kMaintain:
    case peer_call::Request::kRejections:
    case peer_call::Request::kRejectionSeries:
    case peer_call::Request::kInspect:
    case peer_call::Request::kFigures:
    case peer_call::Request::kExplain:
    case peer_call::Request::kPace:
    case peer_call::Request::kReadDirectory:
    case peer_call::Request::kReadiness:
    case peer_call::Request::kFreshBeat:
    case peer_call::Request::kHistoryPart:
      return absl::OkStatus();
    case peer_call::Request::kForward:
      return CheckDidYouSee(request.forward().did_you_see());
    case peer_call::Request::kProbe:
      return CheckProbe(request.probe());
    case peer_call::Request::kSendAsks:
      return CheckSendAsks(request.send_asks());
    case peer_call::Request::kTrustNews:
      return CheckQuotaGossip(request.trust_news());
    case peer_call::Request::KIND_NOT_SET:
      break;
  }
  return absl::UnimplementedError("a call of a kind that this build does not know");
}

}  // namespace

std::string EncodeRequest(peer_call::Request request) {
  request.set_format(kPeerCallFormat);
  return request.SerializeAsString();
}

absl::StatusOr<peer_call::Request> DecodeRequest(std::string_view bytes) {
  peer_call::Request request;
  HOLDFAST_RETURN_IF_ERROR(Parse(bytes, "request", &request));
  HOLDFAST_RETURN_IF_ERROR(CheckPeerRequest(request));
  return request;
}

std::string EncodeAnswer(peer_call::Answer answer) {
  answer.set_format(kPeerCallFormat);
  return answer.SerializeAsString();
}

absl::StatusOr<peer_call::Answer> DecodeAnswer(std::string_view bytes) {
  peer_call::Answer answer;
  HOLDFAST_RETURN_IF_ERROR(Parse(bytes, "answer", &answer));
  switch (answer.kind_case()) {
    case peer_call::Answer::kProposed:
      HOLDFAST_RETURN_IF_ERROR(CheckProposed(answer.proposed()));
      return answer;
    case peer_call::Answer::kUnderWay:
      HOLDFAST_RETURN_IF_ERROR(CheckUnderWay(answer.under_way()));
      return answer;
    case peer_call::Answer::kBeat:
    case peer_call::Answer::kFreshBeat:
      HOLDFAST_RETURN_IF_ERROR(CheckBeat(answer.has_beat() ? answer.beat() : answer.fresh_beat()));
      return answer;
    case peer_call::Answer::kForming:
      HOLDFAST_RETURN_IF_ERROR(CheckForming(answer.forming()));
      return answer;
    case peer_call::Answer::kCompareLog:
    case peer_call::Answer::kRebuild:
    case peer_call::Answer::kHandOver:
      return answer;
    case peer_call::Answer::kJoin:
      HOLDFAST_RETURN_IF_ERROR(CheckJoin(answer.join()));
      return answer;
    case peer_call::Answer::kShares:
      HOLDFAST_RETURN_IF_ERROR(CheckShares(answer.shares()));
      return answer;
    case peer_call::Answer::kDidYouSee:
      HOLDFAST_RETURN_IF_ERROR(CheckDidYouSee(answer.did_you_see()));
      return answer;
    case peer_call::Answer::kReadPoint:
      // What was committed has a place in the log: an empty message says nothing.
      if (answer.read_point().index() == 0) return Malformed("read point");
      return answer;
    case peer_call::Answer::kSendAsks:
      HOLDFAST_RETURN_IF_ERROR(CheckSendAsks(answer.send_asks()));
      return answer;
    case peer_call::Answer::kForward:
      HOLDFAST_RETURN_IF_ERROR(CheckDidYouSee(answer.forward().did_you_see()));
      return answer;
    case peer_call::Answer::kProbe:
    case peer_call::Answer::kTunnel:
    case peer_call::Answer::kTrustNews:
    case peer_call::Answer::kDialogues:
    case peer_call::Answer::kScrub:
    case peer_call::Answer::kMaintain:
    case peer_call::Answer::kRejections:
    case peer_call::Answer::kRejectionSeries:
    case peer_call::Answer::kInspect:
    case peer_call::Answer::kFigures:
    case peer_call::Answer::kExplain:
    case peer_call::Answer::kPace:
    case peer_call::Answer::kReadDirectory:
    case peer_call::Answer::kReadiness:
    case peer_call::Answer::kHistoryPart:
      return answer;
    case peer_call::Answer::KIND_NOT_SET:
      break;
  }
  return absl::UnimplementedError("response type unknown to this build");
}

void CallPeer(raft::Transport& transport, NodeId to, peer_call::Request request,
              absl::Duration timeout, PeerAnswer done) {
  // Question and answer have the same number in both messages.
  const int kind = request.kind_case();
  transport.Call(
      to, EncodeRequest(std::move(request)), timeout,
      [to, kind, done = std::move(done)](const absl::StatusOr<std::string>& bytes) {
        if (!bytes.ok()) return done(bytes.status());
        absl::StatusOr<peer_call::Answer> answer = DecodeAnswer(*bytes);
        if (answer.ok() && answer->kind_case() == kind) return done(std::move(answer));
        done(MakeStatus(absl::StatusCode::kDeadlineExceeded,
                        "cannot parse the response of node {}: {}", to.value(),
                        answer.ok() ? "it does not match the request" : Message(answer.status())));
      });
}

std::string EncodeHello(peer_call::Hello hello) {
  hello.set_format(kPeerCallFormat);
  return hello.SerializeAsString();
}

absl::StatusOr<peer_call::Hello> DecodeHello(std::string_view bytes) {
  peer_call::Hello hello;
  HOLDFAST_RETURN_IF_ERROR(Parse(bytes, "hello", &hello));
  if (hello.acknowledged_size() > kGroupsPerHelloMax ||
      hello.store().recovered_from_size() > kRecoveriesMax ||
      hello.store().first_tokens_size() > raft::kClusterNodesMax)
    return Malformed("hello");
  return hello;
}

peer_call::Request ProposeRequest(GroupId group, const raft::Proposal& proposal) {
  peer_call::Request request;
  peer_call::Propose& propose = *request.mutable_propose();
  propose.set_group(group.value());
  propose.set_command(proposal.command);
  for (const raft::Body& body : proposal.bodies) propose.add_bodies(*body);
  return request;
}

raft::Proposal TakeProposal(peer_call::Propose& propose) {
  raft::Proposal proposal;
  proposal.command = std::move(*propose.mutable_command());
  for (std::string& body : *propose.mutable_bodies()) {
    proposal.bodies.push_back(std::make_shared<const std::string>(std::move(body)));
  }
  return proposal;
}

peer_call::Answer ProposedAnswer(const raft::ProposeResult& result) {
  peer_call::Answer answer;
  peer_call::Proposed& proposed = *answer.mutable_proposed();
  proposed.set_code(static_cast<uint32_t>(result.status.code()));
  proposed.set_text(std::string(Message(result.status)));
  proposed.set_index(result.index);
  proposed.set_term(result.term);
  return answer;
}

raft::ProposeResult ResultOf(const peer_call::Proposed& proposed) {
  raft::ProposeResult result;
  result.status = absl::Status(static_cast<absl::StatusCode>(proposed.code()), proposed.text());
  result.index = proposed.index();
  result.term = proposed.term();
  return result;
}

}  // namespace holdfast::node
