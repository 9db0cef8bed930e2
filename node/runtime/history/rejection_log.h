// node/runtime/history/rejection_log.h
// RejectionLog keeps this node's rejected mail and failed logins, and searches those of all nodes.
// Anybody can cause them, so they have their own HistoryStore and are not replicated.
//
// Threads:  thread-safe. Add() never waits for the disk.
// Lifetime: what Parts refers to outlives Stop().
// Errors:   what cannot be written is dropped; a search of that period has a warning.
// Limits:   each second it writes at most kWaitingMax rejections and kWaitingBytesMax. After half
//           of either, only clients with few waiting rejections are recorded.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "base/clock.h"
#include "base/context.h"
#include "base/mutex.h"
#include "node/replication/peers/peers.h"
#include "node/runtime/history/store_search.h"
#include "queue/state/queue_types.h"
#include "smtp/server/session_observer.h"

namespace holdfast::node {

// Whether the reply refuses mail: not a login, a failed session or a protocol error.
bool RefusesMail(const smtp::Rejection& rejection, const smtp::Reply& reply);

class RejectionLog {
 public:
  static constexpr size_t kWaitingMax = 2'000;
  static constexpr size_t kWaitingBytesMax = 2 << 20;

  struct Parts {
    Peers& peers;
    const Clock& clock;
    NodeId node;
  };
  struct Options {
    HistoryStoreOptions store;
    // It shrinks to keep three times this much free, and so before History does.
    uint64_t disk_reserve_bytes = 0;
  };

  RejectionLog(const Parts& parts, Options options);
  ~RejectionLog() { Stop(); }
  // Writes what waits, and stops the threads.
  void Stop();

  // Ignores protocol errors and other replies that refuse neither mail nor a login.
  void Add(const smtp::ClientFacts& client, const smtp::Rejection& rejection,
           const smtp::Reply& reply);

  // Searches this node's rejections, without blocking.
  void Answer(const peer_call::Rejections& question, const PeerAnswer& reply);
  // Asks all nodes. The result waits for their pages; that of a silent node only names it.
  using AwaitPages = std::function<std::vector<admin::TraceResponse>()>;
  AwaitPages AskAll(const admin::TraceRequest& criteria, const std::string& delimiters);

 private:
  struct Waiting {
    std::vector<history::LoggedEvent> events;
    size_t bytes = 0;
    std::map<std::string, size_t> by_client;
  };

  void Run();
  // Returns the store, which then has everything that was added before.
  absl::StatusOr<std::shared_ptr<const HistoryStore>> Flush();
  absl::Status Write(std::vector<history::LoggedEvent> events)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(writing_);
  void NoteDropped(size_t count) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::StatusOr<peer_call::Answer> Search(const peer_call::Rejections& question,
                                           absl::Duration until);

  const Parts parts_;
  const Options options_;
  StoreSearch search_{parts_.clock};
  std::atomic<size_t> waiting_searches_ = 0;

  Mutex writing_;                                                  // Taken before mutex_.
  std::shared_ptr<HistoryStore> store_ ABSL_GUARDED_BY(writing_);  // Null after a failure.
  absl::Status failure_ ABSL_GUARDED_BY(writing_);
  absl::Duration next_maintenance_ ABSL_GUARDED_BY(writing_);

  Mutex mutex_;
  CondVar stop_;
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  queue::QueueIdGenerator ids_ ABSL_GUARDED_BY(mutex_);
  Waiting waiting_ ABSL_GUARDED_BY(mutex_);
  uint64_t dropped_ ABSL_GUARDED_BY(mutex_) = 0;
  absl::Time last_dropped_ ABSL_GUARDED_BY(mutex_) = absl::InfinitePast();
  absl::Time last_damage_ ABSL_GUARDED_BY(mutex_) = absl::InfinitePast();

  ThreadContext searches_;
  std::thread writer_;
};

}  // namespace holdfast::node
