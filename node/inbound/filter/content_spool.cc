#include "node/inbound/filter/content_spool.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <optional>
#include <string_view>
#include <system_error>

#include "base/text.h"
#include "node/common/await_callback.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

// Each session has one task at most, so this is never reached.
constexpr size_t kSpoolTasksMax = 1 << 20;

absl::Status SpoolError(std::string_view what, int error) {
  const bool full = error == ENOSPC || error == EDQUOT;
  return MakeStatus(full ? absl::StatusCode::kResourceExhausted : absl::StatusCode::kInternal,
                    "cannot {} a temporary file in the data directory: {}", what,
                    std::generic_category().message(error));
}

int OpenUnlinkedFile(const std::string& directory) {
  const int file = open(directory.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
  if (file >= 0 || errno != EOPNOTSUPP) return file;
  std::string path = format("{}/filter-XXXXXX", directory);
  const int named = mkostemp(path.data(), O_CLOEXEC);
  if (named >= 0) unlink(path.c_str());
  return named;
}

}  // namespace

void SpoolArea::Post(Context::Task task) {
  MutexLock lock(mutex_);
  if (thread_ == nullptr) thread_ = std::make_unique<ThreadContext>("hf-spool", kSpoolTasksMax);
  thread_->Post(std::move(task));
}

ContentSpool::~ContentSpool() {
  // Freeing a large file's blocks takes time.
  if (file_ >= 0) area_.Post([file = file_] { close(file); });
  for (DiskBudget::Reservation& reservation : reservations_) reservation.LowerTo(0);
}

boost::asio::awaitable<absl::Status> ContentSpool::Append(std::string bytes) {
  has_8bit_ = has_8bit_ || !smtp::IsAscii(bytes);
  tail_.append(std::exchange(bytes, {}));
  if (tail_.size() <= area_.memory_bytes_max_) co_return absl::OkStatus();
  std::optional<DiskBudget::Reservation> reservation = area_.disk_.TryReserve(tail_.size());
  if (!reservation) {
    co_return absl::ResourceExhaustedError("insufficient storage for a message of this size");
  }
  reservations_.push_back(*std::move(reservation));
  auto start = [this](auto done) { area_.Post([this, done]() mutable { done(WriteTail()); }); };
  absl::Status written = co_await AwaitCallback<absl::Status>(start);
  co_return written;
}

boost::asio::awaitable<absl::StatusOr<std::string>> ContentSpool::Read(uint64_t offset,
                                                                       size_t bytes_max) {
  if (offset >= file_bytes_) co_return tail_.substr(offset - file_bytes_, bytes_max);
  const size_t bytes = std::min<uint64_t>(bytes_max, file_bytes_ - offset);
  auto start = [this, offset, bytes](auto done) {
    area_.Post([this, offset, bytes, done]() mutable { done(ReadFile(offset, bytes)); });
  };
  absl::StatusOr<std::string> piece = co_await AwaitCallback<absl::StatusOr<std::string>>(start);
  co_return piece;
}

absl::Status ContentSpool::WriteTail() {
  if (file_ < 0) file_ = OpenUnlinkedFile(area_.directory_);
  if (file_ < 0) return SpoolError("create", errno);
  for (std::string_view rest = tail_; !rest.empty();) {
    const ssize_t written = write(file_, rest.data(), rest.size());
    if (written < 0 && errno != EINTR) return SpoolError("write", errno);
    if (written > 0) rest.remove_prefix(static_cast<size_t>(written));
  }
  file_bytes_ += tail_.size();
  std::string().swap(tail_);
  return absl::OkStatus();
}

absl::StatusOr<std::string> ContentSpool::ReadFile(uint64_t offset, size_t bytes) const {
  std::string piece(bytes, '\0');
  const ssize_t count = pread(file_, piece.data(), bytes, static_cast<off_t>(offset));
  if (count <= 0) return SpoolError("read", count < 0 ? errno : EIO);
  piece.resize(static_cast<size_t>(count));
  return piece;
}

}  // namespace holdfast::node
