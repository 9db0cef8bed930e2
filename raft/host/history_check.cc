#include "raft/host/history_check.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "base/crc32c.h"
#include "base/text.h"
#include "raft/storage/byte_codec.h"

namespace holdfast::raft {
namespace {

// A stamp is this prefix and one or more marks of 20 bytes. A context holds 4 KiB.
constexpr std::string_view kStampPrefix = "H1";
// Replaces the stamp for a peer that has diverged. Often only one of the two can see the evidence.
constexpr std::string_view kDivergenceNotice = "D1";
constexpr size_t kTermStartsMax = 128;
// The first stamp of a peer is the one that matters, and a read may delay heartbeats.
constexpr absl::Duration kCompareInterval = absl::Seconds(30);

bool CarriesStamp(MessageType type) {
  return type == MessageType::kAppend || type == MessageType::kAppendResponse ||
         type == MessageType::kSnapshot || type == MessageType::kPreVote ||
         type == MessageType::kPreVoteResponse || type == MessageType::kVote;
}

}  // namespace

// Terms never decrease along a log (thesis 3.5).
bool HistoryCheck::Mark::Contradicts(const Mark& other) const {
  if (index < other.index) return term > other.term;
  if (index > other.index) return term < other.term;
  return term != other.term || (checksum != 0 && other.checksum != 0 && checksum != other.checksum);
}

void HistoryCheck::History::NoteTerm(LogIndex index, Term term) {
  if (!term_starts.empty() && term <= term_starts.back().term) return;
  term_starts.push_back({index, term});
  if (term_starts.size() > kTermStartsMax) term_starts.pop_front();
}

std::optional<HistoryCheck::Mark> HistoryCheck::Read(GroupId group, LogIndex index) const {
  const absl::StatusOr<std::vector<Entry>> entries = store_.ReadEntries(group, index, index + 1, 0);
  // A truncated entry is no evidence.
  if (!entries.ok() || entries->empty()) return std::nullopt;
  return Mark{index, entries->front().term, Crc32c(entries->front().command)};
}

void HistoryCheck::Open(const GroupRecord& record, const LogView& log) {
  History& history = groups_[record.group];
  const LogIndex committed = std::max({record.hard_state.commit, record.applied, record.truncated});
  for (LogIndex index = record.truncated; index <= committed; ++index) {
    const std::optional<Term> term = log.TermAt(index);
    if (!term) break;
    history.NoteTerm(index, *term);
    history.newest = {index, *term};
  }
  history.newest = Read(record.group, history.newest.index).value_or(history.newest);
}

void HistoryCheck::OnCommitted(GroupId group, const std::vector<Entry>& entries) {
  History& history = groups_.at(group);
  for (const Entry& entry : entries) history.NoteTerm(entry.index, entry.term);
  const Entry& last = entries.back();
  if (last.index > history.newest.index) {
    history.newest = {last.index, last.term, Crc32c(last.command)};
  }
}

void HistoryCheck::Stamp(GroupId group, Message& message) const {
  if (!CarriesStamp(message.type) || !message.context.empty()) return;
  if (diverged_.contains(message.to)) {
    message.context = kDivergenceNotice;
    return;
  }
  const auto add = [&message](const Mark& mark) {
    AppendLittleEndian(mark.index, 8, message.context);
    AppendLittleEndian(mark.term, 8, message.context);
    AppendLittleEndian(mark.checksum, 4, message.context);
  };
  const History& history = groups_.at(group);
  message.context = kStampPrefix;
  add(history.newest);
  if (message.type == MessageType::kSnapshot) std::ranges::for_each(history.term_starts, add);
}

std::optional<HistoryCheck::Mark> HistoryCheck::FindContradiction(GroupId group, NodeId peer,
                                                                  const Mark& theirs,
                                                                  absl::Duration now) {
  History& history = groups_.at(group);
  if (history.newest.Contradicts(theirs)) return history.newest;
  if (theirs.index >= history.newest.index) return std::nullopt;
  for (const Mark& start : history.term_starts) {
    if (start.Contradicts(theirs)) return start;
  }
  const auto [read_at, first] = history.read_at.try_emplace(peer, now);
  if (!first && now - read_at->second < kCompareInterval) return std::nullopt;
  read_at->second = now;
  const std::optional<Mark> ours = Read(group, theirs.index);
  return ours && ours->Contradicts(theirs) ? ours : std::nullopt;
}

bool HistoryCheck::Check(GroupId group, Message& message, absl::Duration now) {
  if (!CarriesStamp(message.type)) return true;
  if (message.context == kDivergenceNotice) {
    diverged_[message.from] = holdfast::format("see the log of node {}", message.from.value());
    return false;
  }
  if (!message.context.starts_with(kStampPrefix)) return true;
  const std::string stamp = std::exchange(message.context, {});
  ByteReader reader(std::string_view(stamp).substr(kStampPrefix.size()));
  while (true) {
    const Mark theirs{reader.LittleEndian(8), reader.LittleEndian(8),
                      static_cast<uint32_t>(reader.LittleEndian(4))};
    if (!reader.ok()) return true;
    const std::optional<Mark> ours = FindContradiction(group, message.from, theirs, now);
    if (!ours) continue;
    diverged_[message.from] = holdfast::format(
        "in group {}, this node has committed entry {} of term {}, and node {} {} {} of term {}",
        group.value(), ours->index, ours->term, message.from.value(),
        ours->term == theirs.term ? "a different entry" : "entry", theirs.index, theirs.term);
    return false;
  }
}

}  // namespace holdfast::raft
