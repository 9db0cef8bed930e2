#include "raft/transport/frame_server.h"

#include <pthread.h>
#include <sys/socket.h>
#include <unistd.h>

#include <string_view>
#include <system_error>
#include <utility>

#include "raft/transport/grpc_wire.h"

namespace holdfast::raft {

std::list<FrameServer::Served> FrameServer::TakeDone() {
  std::list<Served> done;
  for (auto one = served_.begin(); one != served_.end();) {
    const auto next = std::next(one);
    if (one->done) done.splice(done.end(), served_, one);
    one = next;
  }
  return done;
}

void FrameServer::Take(int fd) {
  std::list<Served> done;
  {
    MutexLock lock(mutex_);
    done = TakeDone();
    if (stopped_ || served_.size() >= options_.server_threads_max || !Begin(fd)) {
      close(fd);
    }
  }
  for (Served& one : done) one.thread.join();
}

bool FrameServer::Begin(int fd) {
  Served& served = served_.emplace_back();
  served.stream = std::make_unique<FrameStream>(options_, tls_, /*to=*/"");
  try {
    served.thread = std::thread([this, &served, fd] {
      Serve(*served.stream, fd);
      MutexLock end(mutex_);
      served.done = true;
    });
  } catch (const std::system_error&) {  // No more threads can be created.
    served_.pop_back();
    return false;
  }
  return true;
}

void FrameServer::Serve(FrameStream& stream, int fd) {
  pthread_setname_np(pthread_self(), "peer-in");
  absl::Status accepted;
  {
    const Watchdog::Guard guard =
        watchdog_.Arm(options_.connect_timeout, [&stream] { stream.Cancel(); });
    accepted = stream.Accept(fd);
  }
  if (accepted.ok()) {
    const absl::Status end = streams_.Serve(stream);
    if (!end.ok()) stream.Refuse(end);
  } else if (!stream.IsCancelled()) {
    (void)RefusePeer(options_, stream.address(), "unknown", accepted);
  }
  // The peer must not wait for the next caller to clean up here.
  stream.Cancel();
}

void FrameServer::Stop() {
  {
    MutexLock lock(mutex_);
    stopped_ = true;
    for (const Served& one : served_) one.stream->Cancel();
  }
  // Each thread marks its own list entry, so the list must remain until all have finished.
  while (true) {
    std::thread next;
    {
      MutexLock lock(mutex_);
      for (Served& one : served_) {
        if (one.thread.joinable()) {
          next = std::move(one.thread);
          break;
        }
      }
    }
    if (!next.joinable()) break;
    next.join();
  }
  MutexLock lock(mutex_);
  served_.clear();
}

}  // namespace holdfast::raft
