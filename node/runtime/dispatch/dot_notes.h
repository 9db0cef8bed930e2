// node/runtime/dispatch/dot_notes.h
// DotNotes records, across a crash of the process, whether each attempt may have sent a final dot
// and which recipients were accepted. The next process settles open intents from that
// (NotedAttempts).
//
// The notes are a memory-mapped file that only Seal() syncs. Without a seal they are complete only
// while the same kernel runs, and all are discarded if the boot ID differs, or if the file was
// copied or overwritten. A torn note fails its checksum. An attempt without a note stays in doubt.
//
// Threads:  thread-safe. Each witness is used by one thread at a time.
// Lifetime: shared with its witnesses.
// Limits:   `notes_max` witnesses and inherited notes. An attempt that delivers to a recipient
//           beyond the first kRecipientsMax of a message is noted as uncertain.
#pragma once

#include <absl/time/clock.h>
#include <absl/time/time.h>

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "node/outbound/delivery/attempt.h"
#include "queue/state/queue_types.h"

namespace holdfast::node {

// One note, in this machine's byte order. Texts end with a null byte.
struct DotNote {
  static constexpr size_t kRecipientsMax = 1024;

  queue::AttemptKey attempt;
  int64_t answered_us = 0;
  std::bitset<kRecipientsMax> delivered;  // By index in the message.
  uint32_t group = 0;
  uint32_t unit = 0;
  // The reply and the host of the last delivery. The text is generic if the replies differ.
  int code = 0;
  smtp::EnhancedCode enhanced;
  char text[152] = {};
  char remote[96] = {};
  char tls[48] = {};
  char queue_id[queue::QueueId::kSize + 1] = {};
  // A dot has no reply. Otherwise the recipients that are not delivered certainly lack the message.
  bool uncertain = false;
  bool dsn_passed_on = false;
};

// The kernel's ID of this boot of the machine; empty if it cannot be read.
std::string ReadKernelBootId();

class DotNotes : public std::enable_shared_from_this<DotNotes> {
 public:
  struct Options {
    uint32_t notes_max = 0;
    std::string kernel_boot_id;  // Empty: no note is trusted.
    // The clock of the file's timestamps.
    std::function<absl::Time()> now = absl::Now;
  };

  // Removes the seal, durably. Null, with a warning in the log, if the file cannot be used.
  static std::shared_ptr<DotNotes> Open(const std::string& path, const Options& options);
  ~DotNotes();
  DotNotes(const DotNotes&) = delete;
  DotNotes& operator=(const DotNotes&) = delete;

  // Notes that the attempt has sent nothing. Keep the witness until the outcome is recorded,
  // because its note may be overwritten afterwards. Null: there is no room.
  std::shared_ptr<DotWitness> Begin(const AttemptTask& task, const queue::AttemptKey& attempt);

  // The group's notes from earlier processes, also of attempts whose outcome was recorded.
  bool HasInherited(GroupId group) const;
  // Removes them from the file.
  std::vector<DotNote> TakeInherited(GroupId group);

  // Makes the notes valid after a reboot. Call it once no attempt can go on. Logs a failure.
  void Seal();

 private:
  class Witness;

  DotNotes(std::string path, const Options& options, char* memory)
      : path_(std::move(path)), options_(options), memory_(memory) {}
  uint64_t SealOfNotes() const;
  void Inherit(uint64_t inode, absl::Time changed, bool is_sealed);
  void Write(uint32_t slot, const DotNote& note);
  void Release(uint32_t slot);
  void Stamp();

  const std::string path_;
  const Options options_;
  char* const memory_;
  mutable Mutex mutex_;
  std::vector<uint32_t> free_ ABSL_GUARDED_BY(mutex_);
  std::map<GroupId, std::map<uint32_t, DotNote>> inherited_ ABSL_GUARDED_BY(mutex_);  // By slot.
  std::map<uint32_t, DotNote> taken_ ABSL_GUARDED_BY(mutex_);  // By slot, until that is reused.
};

}  // namespace holdfast::node
