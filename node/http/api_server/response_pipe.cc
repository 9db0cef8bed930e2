#include "node/http/api_server/response_pipe.h"

namespace holdfast::node {
namespace {

constexpr size_t kPipeBytes = 256 << 10;

}  // namespace

void ResponsePipe::Notify() {
  if (notify_ && output_.empty()) notify_();
}

void ResponsePipe::Send(ApiResponse response) {
  MutexLock lock(mutex_);
  Notify();
  output_.head = std::move(response);
  output_.ended = true;
}

void ResponsePipe::Open(ApiResponse head) {
  MutexLock lock(mutex_);
  Notify();
  output_.head = std::move(head);
}

void ResponsePipe::Write(std::string_view bytes) {
  MutexLock lock(mutex_);
  Notify();
  output_.bytes.append(bytes);
}

void ResponsePipe::Close() {
  MutexLock lock(mutex_);
  Notify();
  output_.ended = true;
}

bool ResponsePipe::WaitForRoom(absl::Duration timeout) {
  MutexLock lock(mutex_);
  if (output_.bytes.size() >= kPipeBytes)
    taken_.WaitFor(mutex_, absl::ToChronoNanoseconds(timeout));
  return output_.bytes.size() < kPipeBytes;
}

bool ResponsePipe::abandoned() const {
  MutexLock lock(mutex_);
  return !notify_;
}

ResponsePipe::Output ResponsePipe::Take() {
  MutexLock lock(mutex_);
  taken_.NotifyAll();
  return std::exchange(output_, {});
}

void ResponsePipe::Abandon() {
  MutexLock lock(mutex_);
  notify_ = nullptr;
}

}  // namespace holdfast::node
