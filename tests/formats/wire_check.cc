// wire_check MESSAGES PROTOS ROWS
//
// Checks the recorded traffic between nodes (recorder.py) in both directions; wire.py explains the
// purpose. PROTOS describes the messages of a release, and ROWS has a line for each group of the
// recorded nodes: number, applied index, rows, checksum.
//
// Prints `command KIND` for each kind of command that was sent, and `unknown WHAT` for anything
// that the release does not know. Exits with 1, and prints the reason, if this build cannot parse a
// message or derives different rows from a group's log.
#include <cstdint>
#include <fstream>
#include <iostream>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/status.h"
#include "base/text.h"
#include "node/replication/peers/peer_calls.h"
#include "node/runtime/cluster/state_checksum.h"
#include "proto/command.pb.h"
#include "proto/peer.pb.h"
#include "queue/state/command_codec.h"
#include "raft/host/snapshot_codec.h"
#include "raft/storage/byte_codec.h"
#include "raft/storage/store.h"
#include "raft/transport/peer_codec.h"
#include "tests/formats/release_protos.h"
#include "tests/formats/replayed_log.h"

namespace holdfast::formats {
namespace {

struct Said {
  uint64_t stream = 0;
  bool asks = false;  // Sent by the node that opened the stream.
  std::string_view bytes;
};

template <typename Message>
absl::StatusOr<Message> Parse(std::string_view bytes) {
  Message message;
  if (message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return message;
  return absl::InvalidArgumentError("not to be parsed");
}

// All rows at once, for their checksum.
class RowsView final : public raft::StateView {
 public:
  explicit RowsView(const ReplayedLog::Rows& rows) {
    for (const auto& [key, value] : rows) rows_.push_back({key, value});
  }
  const Mark& mark() const override { return mark_; }
  absl::StatusOr<std::vector<Row>> Next(uint64_t /*bytes_max*/) override {
    return std::exchange(rows_, {});
  }

 private:
  const Mark mark_{};
  std::vector<Row> rows_;
};

class Judge {
 public:
  explicit Judge(ReleaseProtos& protos) : protos_(protos) {}

  absl::Status Hear(const Said& said);
  absl::Status CheckRows(GroupId group, raft::LogIndex applied, uint64_t rows,
                         const std::string& checksum);
  const std::set<std::string>& commands() const { return commands_; }

 private:
  peer::StreamKind KindOf(const Said& said);
  absl::Status HearPacket(std::string_view bytes);
  absl::Status HearFetch(const Said& said);
  absl::Status HearRequest(std::string_view bytes);
  absl::Status HearAnswer(std::string_view bytes);
  absl::Status HearHello(const peer::Hello& hello);
  absl::Status HearCommand(std::string_view bytes);

  ReleaseProtos& protos_;
  ReplayedLog log_;
  std::map<uint64_t, peer::StreamKind> kinds_;  // By stream.
  std::set<std::string> commands_;
};

// Each stream begins with a hello that names its kind: in a packet, or after the format number of a
// fetch or call.
peer::StreamKind Judge::KindOf(const Said& said) {
  const auto [stream, is_new] = kinds_.try_emplace(said.stream, peer::STREAM_UNSET);
  if (!is_new) return stream->second;
  const absl::StatusOr<peer::Packet> packet = Parse<peer::Packet>(said.bytes);
  const absl::StatusOr<peer::CallRequest> call = Parse<peer::CallRequest>(said.bytes);
  if (packet.ok() && packet->has_hello()) {
    stream->second = packet->hello().kind();
  } else if (call.ok()) {
    stream->second = call->hello().kind();
  }
  return stream->second;
}

absl::Status Judge::Hear(const Said& said) {
  switch (KindOf(said)) {
    case peer::STREAM_CONTROL:
    case peer::STREAM_BULK:
      return HearPacket(said.bytes);
    case peer::STREAM_FETCH:
      return HearFetch(said);
    case peer::STREAM_CALL:
      return said.asks ? HearRequest(said.bytes) : HearAnswer(said.bytes);
    default:
      return absl::UnimplementedError("a stream of a kind that this build does not know");
  }
}

// The host's part of a hello is optional.
absl::Status Judge::HearHello(const peer::Hello& hello) {
  return hello.host().empty() ? absl::OkStatus() : node::DecodeHello(hello.host()).status();
}

absl::Status Judge::HearCommand(std::string_view bytes) {
  const absl::StatusOr<command::Command> command = queue::DecodeCommand(bytes);
  HOLDFAST_RETURN_IF_ERROR(command.status());
  commands_.insert(command->GetDescriptor()->FindFieldByNumber(command->kind_case())->name());
  return absl::OkStatus();
}

absl::Status Judge::HearPacket(std::string_view bytes) {
  protos_.Look("holdfast.peer.Packet", bytes);
  absl::StatusOr<peer::Packet> packet = Parse<peer::Packet>(bytes);
  HOLDFAST_RETURN_IF_ERROR(packet.status());
  if (packet->has_hello()) return HearHello(packet->hello());
  absl::StatusOr<std::vector<raft::GroupMessage>> messages =
      raft::DecodeFrame(packet->mutable_frame());
  HOLDFAST_RETURN_IF_ERROR(messages.status());
  for (const raft::GroupMessage& one : *messages) {
    for (const raft::Entry& entry : one.message.entries) {
      log_.Add(one.group, entry);
      if (entry.type != raft::EntryType::kNormal || entry.command.empty()) continue;
      HOLDFAST_RETURN_IF_ERROR(HearCommand(entry.command));
    }
  }
  return absl::OkStatus();
}

// The answer is split at arbitrary positions, so its records are not inspected.
absl::Status Judge::HearFetch(const Said& said) {
  if (!said.asks) {
    protos_.Look("holdfast.peer.FetchPiece", said.bytes);
    return Parse<peer::FetchPiece>(said.bytes).status();
  }
  protos_.Look("holdfast.peer.FetchRequest", said.bytes);
  const absl::StatusOr<peer::FetchRequest> fetch = Parse<peer::FetchRequest>(said.bytes);
  HOLDFAST_RETURN_IF_ERROR(fetch.status());
  return raft::DecodeSnapshotRequest(fetch->request(), raft::SnapshotLimits()).status();
}

absl::Status Judge::HearRequest(std::string_view bytes) {
  protos_.Look("holdfast.peer.CallRequest", bytes);
  const absl::StatusOr<peer::CallRequest> call = Parse<peer::CallRequest>(bytes);
  HOLDFAST_RETURN_IF_ERROR(call.status());
  if (call->greeting()) return HearHello(call->hello());
  return node::DecodeRequest(call->request()).status();
}

absl::Status Judge::HearAnswer(std::string_view bytes) {
  protos_.Look("holdfast.peer.CallAnswer", bytes);
  const absl::StatusOr<peer::CallAnswer> call = Parse<peer::CallAnswer>(bytes);
  HOLDFAST_RETURN_IF_ERROR(call.status());
  HOLDFAST_RETURN_IF_ERROR(HearHello(call->hello()));
  // A greeting, a status heartbeat and a refused request have an empty answer.
  if (call->answer().empty() || call->answer() == node::EncodeAnswer({})) return absl::OkStatus();
  return node::DecodeAnswer(call->answer()).status();
}

absl::Status Judge::CheckRows(GroupId group, raft::LogIndex applied, uint64_t rows,
                              const std::string& checksum) {
  const absl::StatusOr<ReplayedLog::Rows> made = log_.RowsAt(group, applied);
  HOLDFAST_RETURN_IF_ERROR(made.status());
  if (group != kControlGroup) {
    for (const auto& [key, value] : *made) protos_.InspectRow(key, value);
  }
  RowsView view(*made);
  const absl::StatusOr<node::StateChecksum> sum = node::ChecksumOf(view, [] { return false; });
  HOLDFAST_RETURN_IF_ERROR(sum.status());
  const std::string ours = format("{} rows, {:08x}", sum->rows, sum->crc32c);
  const std::string theirs = format("{} rows, {}", rows, checksum);
  if (ours == theirs) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kDataLoss,
                    "entry {}: the nodes had {}, and this build makes {} of their log", applied,
                    theirs, ours);
}

std::string Read(const char* path) {
  std::ifstream file(path, std::ios::binary);
  return std::string(std::istreambuf_iterator<char>(file), {});
}

int Main(char** paths) {
  const std::string recording = Read(paths[1]);
  ReleaseProtos protos(Read(paths[2]));
  Judge judge(protos);
  int code = 0;
  const auto complain = [&code](const std::string& what, const absl::Status& status) {
    if (status.ok()) return;
    std::cerr << what << ": " << status << "\n";
    code = 1;
  };
  raft::ByteReader in(recording);
  for (int number = 1; !in.AtEnd() && code == 0; ++number) {
    Said said;
    said.stream = in.LittleEndian(4);
    said.asks = in.LittleEndian(1) != 0;
    said.bytes = in.Take(in.LittleEndian(4));
    complain(format("message {}", number),
             in.ok() ? judge.Hear(said) : absl::DataLossError("the recording is cut short"));
  }
  std::ifstream groups(paths[3]);
  uint32_t group = 0;
  raft::LogIndex applied = 0;
  uint64_t rows = 0;
  for (std::string checksum; groups >> group >> applied >> rows >> checksum;) {
    complain(format("group {}", group), judge.CheckRows(GroupId(group), applied, rows, checksum));
  }
  for (const std::string& kind : judge.commands()) std::cout << "command " << kind << "\n";
  for (const auto& [what, times] : protos.unknown()) std::cout << "unknown " << what << "\n";
  return code;
}

}  // namespace
}  // namespace holdfast::formats

int main(int count, char** paths) {
  if (count == 4) return holdfast::formats::Main(paths);
  std::cerr << "usage: wire_check MESSAGES PROTOS ROWS\n";
  return 2;
}
