#include "node/runtime/history/event_frame.h"

#include "base/crc32c.h"
#include "node/runtime/history/event_run.h"
#include "node/runtime/history/search_terms.h"
#include "raft/storage/byte_codec.h"

namespace holdfast::node {

void EventFrame::Begin(GroupId group) {
  group_ = group;
  run_ = nullptr;
}

void EventFrame::Add(const history::LoggedEvent& logged) {
  // An entry's events stay in one run, so a lookup reads only that run.
  const bool full = bytes_.size() - run_begin_ >= kRunBytes;
  if (run_ == nullptr || (full && logged.index() != run_->last())) {
    run_ = piece_.frame.add_runs();
    run_->set_group(group_.value());
    run_->set_first(logged.index());
    run_->set_previous(logged.previous());
    run_begin_ = bytes_.size();
  }
  AppendEvent(logged, &bytes_);
  run_->set_last(logged.index());
  run_->set_bytes(static_cast<uint32_t>(bytes_.size() - run_begin_));
  AddEntries(logged.event(), {group_, logged.index()});
}

absl::Status EventFrame::AddRun(GroupId group, std::string_view events) {
  Begin(group);
  return VisitEvents(events, 0, UINT64_MAX, [this](const history::LoggedEvent& logged) {
    Add(logged);
    return true;
  });
}

void EventFrame::AddEntries(const admin::MailEvent& event, LogPosition position) {
  std::vector<IndexEntry>& entries = piece_.entries;
  entries.push_back(MessageEntry(event.queue_id(), position));
  if (!event.about().empty()) entries.push_back(MessageEntry(event.about(), position));
  if (const std::string& original = event.redelivery_of(); !original.empty()) {
    entries.push_back(MessageEntry(original, position));
    entries.push_back(TermEntry(Term{TermKind::kFeedback, ""}.Hash(), original));
  }
  if (event.queue_id().empty()) return;
  const std::vector<Term> terms = TermsOf(event);
  for (const Term& term : terms) entries.push_back(TermEntry(term.Hash(), event.queue_id()));
  if (!terms.empty() && event.queue_id() > piece_.frame.newest_id()) {
    piece_.frame.set_newest_id(event.queue_id());
  }
}

const std::string& EventFrame::Finish(const GroupCovers& covers, absl::Time now) {
  history::JournalFrame& frame = piece_.frame;
  for (const auto& [group, cover] : covers) (*frame.mutable_covers())[group.value()] = cover;
  frame.set_index_version(kIndexVersion);
  frame.set_written_us(absl::ToUnixMicros(now));
  frame.set_index_entries(static_cast<uint32_t>(piece_.entries.size()));
  bytes_.append(reinterpret_cast<const char*>(piece_.entries.data()),
                piece_.entries.size() * sizeof(IndexEntry));
  const size_t body_bytes = bytes_.size() - kHeadBytes;
  frame.AppendToString(&bytes_);
  piece_.bytes = bytes_.size();
  std::string head;
  raft::AppendLittleEndian(body_bytes, 4, head);
  raft::AppendLittleEndian(bytes_.size() - kHeadBytes - body_bytes, 4, head);
  bytes_.replace(kChecksumBytes, head.size(), head);
  head.clear();
  raft::AppendLittleEndian(Crc32c(std::string_view(bytes_).substr(kChecksumBytes)), kChecksumBytes,
                           head);
  bytes_.replace(0, kChecksumBytes, head);
  return bytes_;
}

}  // namespace holdfast::node
