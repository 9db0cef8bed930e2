// The exchange of history between nodes: each fills its gaps from the others.
#include <algorithm>
#include <utility>

#include "base/log.h"
#include "node/runtime/history/covers.h"
#include "node/runtime/history/history.h"
#include "queue/state/queue_types.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kPartTimeout = absl::Seconds(10);
constexpr size_t kPartBytesMax = 1 << 20;
constexpr size_t kQuestionsMax = 16;
constexpr absl::Duration kAskAgainAfter = absl::Seconds(2);

}  // namespace

void History::Serve(PeerGate& gate) {
  gate.Serve(peer_call::Request::kHistoryPart,
             [this](NodeId, peer_call::Request request, auto reply) {
               Ask(std::move(*request.mutable_history_part()), std::move(reply));
             });
}

void History::Ask(peer_call::HistoryPart asked, PartReply reply) {
  absl::Status refusal;
  {
    MutexLock lock(mutex_);
    refusal = status_;
    if (stopping_ || work_.questions.size() >= kQuestionsMax) {
      refusal = absl::UnavailableError("history is busy");
    }
    if (refusal.ok()) {
      work_.questions.push_back({std::move(asked), std::move(reply)});
      changed_.NotifyOne();
      return;
    }
  }
  reply(refusal);
}

void History::Answer(const Question& question) {
  absl::StatusOr<peer_call::HistoryPart> part = PartOf(question.part);
  if (!part.ok()) return question.reply(part.status());
  peer_call::Answer answer;
  *answer.mutable_history_part() = *std::move(part);
  question.reply(std::move(answer));
}

absl::StatusOr<peer_call::HistoryPart> History::PartOf(const peer_call::HistoryPart& asked) const {
  peer_call::HistoryPart part;
  part.set_group(asked.group());
  const auto cover = covers_.find(GroupId(asked.group()));
  EntryRange range{std::max<uint64_t>(asked.first(), 1), asked.last()};
  // An empty answer would stop the peer from asking this node again.
  if (cover == covers_.end() || cover->second.reached() < range.first) {
    return absl::UnavailableError("this node has not applied these entries yet");
  }
  range = KnownPart(range, cover->second);
  if (range.empty()) {
    part.set_first(asked.first());
    part.set_last(asked.first() - 1);
    return part;
  }
  size_t bytes = 0;
  uint64_t last_read = 0;
  bool found_any = false;
  const auto take = [&](history::LoggedEvent logged) {
    const bool new_entry = logged.index() != last_read;
    // Anything before the previous entry with events has been pruned.
    if (!std::exchange(found_any, true)) {
      range.first = std::max(range.first, logged.previous() + 1);
    }
    if (logged.index() > range.last || range.empty()) return false;
    if (new_entry && bytes > kPartBytesMax) {
      range.last = logged.index() - 1;
      return false;
    }
    last_read = logged.index();
    logged.mutable_event()->clear_id();
    part.add_events(logged.SerializeAsString());
    bytes += part.events(part.events_size() - 1).size();
    return true;
  };
  HOLDFAST_RETURN_IF_ERROR(store_->ReadLog(cover->first, range.first, absl::InfinitePast(), take));
  // No later event remains that would reveal what was pruned.
  if (!found_any && cover->second.last_event() >= range.first) {
    range.first = std::min(range.last, cover->second.last_event()) + 1;
  }
  part.set_first(range.first);
  part.set_last(range.last);
  return part;
}

void History::AskForGap() {
  if (asking_ || parts_.peers.alone()) return;
  const absl::Duration now = parts_.clock.SinceBoot();
  for (const auto& [group, cover] : covers_) {
    for (const history::Gap& gap : cover.gaps()) {
      const std::vector<NodeId> peers = parts_.peers.peers();
      const auto untried = [&, group = group](const NodeId& peer) {
        MutexLock lock(mutex_);
        const auto silence = silent_.find(peer);
        if (silence != silent_.end() && silence->second.ask_again > now) return false;
        const auto tried = tried_.find({group, gap.first()});
        return tried == tried_.end() || !tried->second.contains(peer);
      };
      const auto peer = std::find_if(peers.begin(), peers.end(), untried);
      if (peer == peers.end()) continue;
      peer_call::Request request;
      request.mutable_history_part()->set_group(group.value());
      request.mutable_history_part()->set_first(gap.first());
      request.mutable_history_part()->set_last(gap.last());
      asking_ = true;
      parts_.peers.Call(*peer, std::move(request), kPartTimeout,
                        [this, group = group, gap, peer = *peer](auto answer) {
                          MutexLock lock(mutex_);
                          work_.answer = {group, {peer, gap, std::move(answer)}};
                          changed_.NotifyOne();
                        });
      return;
    }
  }
}

void History::NoteAnswer(GroupId group, const PartAnswer& received, bool has_all) {
  MutexLock lock(mutex_);
  if (!received.answer.ok()) {
    const absl::Duration now = parts_.clock.SinceBoot();
    silent_.try_emplace(received.peer, Silence{now, now}).first->second.ask_again =
        now + kAskAgainAfter;
    return;
  }
  silent_.erase(received.peer);
  // That peer will never have the rest, but others may.
  if (!has_all) tried_[{group, received.gap.first()}].insert(received.peer);
}

void History::TakePart(GroupId group, const PartAnswer& received) {
  asking_ = false;
  GroupEvents events{group, {}};
  EntryRange range{received.gap.first(), 0};
  if (received.answer.ok()) {
    const peer_call::HistoryPart& part = received.answer->history_part();
    range = {std::max(part.first(), received.gap.first()),
             std::min(part.last(), received.gap.last())};
    for (const std::string& bytes : part.events()) {
      history::LoggedEvent& logged = events.events.emplace_back();
      const bool fits = logged.ParseFromString(bytes) && logged.index() >= range.first &&
                        logged.index() <= range.last &&
                        queue::QueueId::Parse(logged.event().queue_id()).has_value();
      if (!fits) range.last = 0;
    }
  }
  NoteAnswer(group, received, !range.empty() && range.first == received.gap.first());
  if (range.empty()) return;
  history::GroupCover& cover = covers_[group];
  FillGap(range.first, range.last, &cover);
  if (const absl::Status written = store_->Write({events}, {{group, cover}}); !written.ok()) {
    return Fail(written);
  }
  Log(LogLevel::kInfo, "history_filled",
      {{"group", group.value()},
       {"first", range.first},
       {"last", range.last},
       {"events", events.events.size()},
       {"from_node", received.peer.value()}});
  Publish({{group, cover}}, 0);
}

}  // namespace holdfast::node
