// node/inbound/streams/stream_intake.h
// StreamIntake puts one submission into its stream and campaign, and applies the providers' control
// fields. The mail of untrusted clients is in no stream, and keeps its header fields.
// Threads: owned by the submission.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/status.h"
#include "node/inbound/streams/provider_options.h"
#include "smtp/protocol/reply.h"
#include "smtp/server/envelope.h"

namespace holdfast::command {
class Enqueue;
}

namespace holdfast::node {

class Groups;
class PolicySnapshot;
class RecordHolder;

class StreamIntake {
 public:
  struct Parts {
    const PolicySnapshot& policy;
    const Groups& groups;
    uint32_t level = 0;                     // The cluster's feature level.
    const RecordHolder* records = nullptr;  // Null: there are no users.
  };

  // `piece` is the first of the content. It is replaced if header fields are removed. Fails as
  // TakeStreamFields(), TakeProviderFields(), ChooseStream() and CheckStreamRoom() do, and then
  // sets refusal().
  absl::Status Inspect(const smtp::Envelope& envelope, const Parts& parts,
                       std::shared_ptr<const std::string>* piece);
  // Adds the stream, campaign, labels, providers and release time to an otherwise complete command.
  void Complete(command::Enqueue* enqueue) const;

  const std::optional<smtp::Reply>& refusal() const { return refusal_; }
  // The sender wants the message accepted, but not delivered.
  bool test_mode() const { return options_.test_mode; }

 private:
  absl::Status Choose(const smtp::Envelope& envelope, const Parts& parts,
                      std::shared_ptr<const std::string>* piece);
  void Replace(std::optional<std::string> content, std::shared_ptr<const std::string>* piece);

  ProviderOptions options_;
  std::set<std::string> providers_;
  std::set<std::string> bound_addresses_;  // Without archive copies, and what milters add.
  std::string stream_;
  bool bulk_ = false;
  bool ignores_opt_outs_ = false;
  bool has_unsubscribe_link_ = false;
  std::string campaign_;
  std::string campaign_id_;  // Empty: the campaign is only a label.
  std::vector<std::string> ignored_options_;
  std::optional<absl::Time> release_at_;
  uint64_t removed_bytes_ = 0;
  std::optional<smtp::Reply> refusal_;
};

}  // namespace holdfast::node
