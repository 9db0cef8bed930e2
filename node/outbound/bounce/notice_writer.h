// node/outbound/bounce/notice_writer.h
// NoticeWriter makes the notices that an event causes: who is told (queue/dsn/notice_rules.h), what
// it says (queue/dsn/report.h), and the Enqueue that becomes part of the causing command.
// Threads:  owned by one thread at a time. For each notice it reads what of the original that
//           returns.
// Lifetime: the store and what it is given outlive it.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <optional>
#include "base/strong_id.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "proto/command.pb.h"
#include "queue/dsn/notice_rules.h"
#include "queue/queue_view.h"
#include "raft/storage/store.h"
#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {

struct MadeNotice {
  // first_body_ordinal is left to whoever puts several into one entry.
  command::Enqueue enqueue;
  std::shared_ptr<const std::string> body;
};

// What a next hop's reply holds against a message; see backscatter.h.
enum class JunkEvidence { kNone, kSpam, kNeverKnown };

// What is said of one recipient.
struct NoticeFact {
  uint32_t recipient = 0;
  queue::NoticeCause cause = queue::NoticeCause::kFailed;
  uint32_t code = 0;
  std::string enhanced;
  std::string text;
  std::string remote;
  absl::Time last_attempt = absl::InfinitePast();
  queue::Verdict verdict = queue::Verdict::kAnswered;
  absl::Time retry_until = absl::InfinitePast();  // Of a delay.
  smtp::ReplyStage stage = smtp::ReplyStage::kUnknown;
  JunkEvidence evidence = JunkEvidence::kNone;
  bool needs_no_notify = false;  // A delay is also reported if NOTIFY is absent.
};

class NoticeWriter {
 public:
  using BodyReader = std::function<absl::StatusOr<raft::Body>(const queue::rows::BodyRefRow&)>;

  NoticeWriter(BodyReader read_body, std::string hostname,
               std::function<std::string()> next_queue_id)
      : read_body_(std::move(read_body)),
        hostname_(std::move(hostname)),
        next_queue_id_(std::move(next_queue_id)) {}
  // Of the messages of one group.
  NoticeWriter(const NodeEnv& env, const raft::Store& store, GroupId group,
               std::function<std::string()> next_queue_id);

  std::vector<MadeNotice> Make(const queue::MessageView& message,
                               const std::vector<NoticeFact>& facts, const PolicySnapshot& policy,
                               absl::Time now) const;

 private:
  struct Original {
    std::string content;
    bool full = false;
  };
  Original ReadOriginal(const queue::MessageView& message, const queue::PlannedNotice& plan,
                        const PolicySnapshot& policy) const;
  std::optional<MadeNotice> MakeOne(const queue::MessageView& message,
                                    const queue::PlannedNotice& plan,
                                    const std::vector<NoticeFact>& facts,
                                    const PolicySnapshot& policy, absl::Time now) const;

  const BodyReader read_body_;
  const std::string hostname_;
  const std::function<std::string()> next_queue_id_;
  std::optional<NodeEnv> env_;  // For AddressOwnMail().
};

}  // namespace holdfast::node
