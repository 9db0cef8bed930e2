#include "node/runtime/history/event_run.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <utility>

#include "base/redaction.h"
#include "node/runtime/history/text_match.h"
#include "proto/history_files.pb.h"

namespace holdfast::node {
namespace {

using google::protobuf::io::CodedInputStream;
using google::protobuf::io::CodedOutputStream;

constexpr uint32_t kVarint = 0;
constexpr uint32_t kBytes = 2;
constexpr uint32_t kEventTag = history::EventRun::kEventsFieldNumber << 3 | kBytes;
constexpr uint32_t kIndexTag = history::LoggedEvent::kIndexFieldNumber << 3 | kVarint;

CodedInputStream Reader(std::string_view bytes) {
  return CodedInputStream(reinterpret_cast<const uint8_t*>(bytes.data()),
                          static_cast<int>(bytes.size()));
}

// Removes the next event from a run without parsing it; false if it is malformed.
bool TakeEvent(std::string_view* run, std::string_view* event, uint64_t* index) {
  CodedInputStream in = Reader(*run);
  uint32_t bytes = 0;
  if (in.ReadTag() != kEventTag || !in.ReadVarint32(&bytes)) return false;
  run->remove_prefix(static_cast<size_t>(in.CurrentPosition()));
  if (bytes > run->size()) return false;
  *event = run->substr(0, bytes);
  run->remove_prefix(bytes);
  // The log index is the event's first field.
  CodedInputStream first = Reader(*event);
  return first.ReadTag() == kIndexTag && first.ReadVarint64(index);
}

absl::Status Unreadable() { return absl::DataLossError("history: unreadable events"); }

void MaskLoginUser(history::LoggedEvent* logged) {
  const std::string& text = logged->event().text();
  if (NamesLoginUser(text)) logged->mutable_event()->set_text(WithoutLoginUser(text));
}

}  // namespace

void AppendEvent(const history::LoggedEvent& event, std::string* run) {
  const size_t bytes = event.ByteSizeLong();
  const size_t begin = run->size();
  run->resize(begin + CodedOutputStream::VarintSize32(kEventTag) +
              CodedOutputStream::VarintSize32(static_cast<uint32_t>(bytes)) + bytes);
  uint8_t* to = reinterpret_cast<uint8_t*>(run->data()) + begin;
  to = CodedOutputStream::WriteVarint32ToArray(kEventTag, to);
  to = CodedOutputStream::WriteVarint32ToArray(static_cast<uint32_t>(bytes), to);
  event.SerializeWithCachedSizesToArray(to);
}

absl::Status VisitEvents(std::string_view run, uint64_t first, uint64_t last,
                         const std::function<bool(history::LoggedEvent)>& visit,
                         std::string_view needle) {
  while (!run.empty()) {
    std::string_view bytes;
    uint64_t index = 0;
    if (!TakeEvent(&run, &bytes, &index)) return Unreadable();
    if (index > last) break;
    if (index < first || !bytes.contains(needle)) continue;
    history::LoggedEvent event;
    if (!event.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return Unreadable();
    MaskLoginUser(&event);
    if (!visit(std::move(event))) break;
  }
  return absl::OkStatus();
}

absl::Status VisitEventsWith(std::string_view run, const std::vector<std::string>& needles,
                             const std::function<void(const admin::MailEvent&)>& visit) {
  std::vector<size_t> hits(needles.size());  // The next one of each needle.
  history::LoggedEvent logged;
  for (std::string_view rest = run; !rest.empty();) {
    const size_t from = run.size() - rest.size();
    size_t hit = std::string_view::npos;
    for (size_t i = 0; i < needles.size(); ++i) {
      if (hits[i] <= from) hits[i] = FindNeedle(run, needles[i], from);
      hit = std::min(hit, hits[i]);
    }
    if (hit == std::string_view::npos) break;
    std::string_view bytes;
    for (uint64_t index = 0; run.size() - rest.size() <= hit;) {
      if (!TakeEvent(&rest, &bytes, &index)) return Unreadable();
    }
    // Unlike parsing, merging reuses the memory of the previous event's strings.
    logged.mutable_event()->Clear();
    CodedInputStream in = Reader(bytes);
    if (!logged.MergeFromCodedStream(&in)) return Unreadable();
    MaskLoginUser(&logged);
    visit(logged.event());
  }
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> FirstEntryOf(std::string_view run) {
  std::string_view event;
  uint64_t index = 0;
  if (!TakeEvent(&run, &event, &index)) return Unreadable();
  return index;
}

}  // namespace holdfast::node
