// node/inbound/filter/content_spool.h
// ContentSpool keeps a message's body while filters check it: in memory if it is small, otherwise
// in a temporary file that has no name, so that a crash leaves nothing behind.
//
// Threads:  a spool belongs to one io context, and does one operation at a time. File I/O runs on
//           the area's thread, which starts with the first file. SpoolArea is thread-safe.
// Lifetime: the area and its budget outlive the spools. A spool is not destroyed while an operation
//           is suspended.
// Errors:   kResourceExhausted: there is no room above the disk reserve; kInternal: other failures.
// Limits:   SpoolArea::memory_bytes_max for each spool; files count against the disk budget.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/context.h"
#include "base/mutex.h"
#include "base/status.h"
#include "node/replication/env/disk_budget.h"
#include "smtp/milter/milter_client.h"

namespace holdfast::node {

class SpoolArea {
 public:
  static constexpr size_t kMemoryBytesDefault = 256 * 1024;

  SpoolArea(std::string directory, DiskBudget& disk, size_t memory_bytes_max = kMemoryBytesDefault)
      : directory_(std::move(directory)), disk_(disk), memory_bytes_max_(memory_bytes_max) {}

 private:
  friend class ContentSpool;

  void Post(Context::Task task);

  const std::string directory_;
  DiskBudget& disk_;
  const size_t memory_bytes_max_;
  Mutex mutex_;
  std::unique_ptr<ThreadContext> thread_ ABSL_GUARDED_BY(mutex_);
};

class ContentSpool final : public smtp::MilterBodySink {
 public:
  explicit ContentSpool(SpoolArea& area) : area_(area) {}
  ~ContentSpool() override;
  ContentSpool(const ContentSpool&) = delete;
  ContentSpool& operator=(const ContentSpool&) = delete;

  boost::asio::awaitable<absl::Status> Append(std::string bytes) override;
  // At most `bytes_max`, and at least one byte if `offset` is less than size().
  boost::asio::awaitable<absl::StatusOr<std::string>> Read(uint64_t offset, size_t bytes_max);

  uint64_t size() const { return file_bytes_ + tail_.size(); }
  bool has_8bit() const { return has_8bit_; }

 private:
  // These run on the area's thread, while the owner waits.
  absl::Status WriteTail();
  absl::StatusOr<std::string> ReadFile(uint64_t offset, size_t bytes) const;

  SpoolArea& area_;
  int file_ = -1;
  uint64_t file_bytes_ = 0;
  std::string tail_;  // The content after the file's.
  std::vector<DiskBudget::Reservation> reservations_;
  bool has_8bit_ = false;
};

}  // namespace holdfast::node
