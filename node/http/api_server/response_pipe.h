// node/http/api_server/response_pipe.h
// ResponsePipe carries a response from the thread that produces it to its HTTP connection:
//
//   pipe.Send(response);                                      // all at once, or
//   pipe.Open(head); pipe.Write(piece); ... pipe.Close();     // streamed
//
// Threads: thread-safe. Only WaitForRoom() blocks.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/mutex.h"
#include "node/inbound/api/response.h"

namespace holdfast::node {

class ResponsePipe {
 public:
  struct Output {
    std::optional<ApiResponse> head;
    std::string bytes;
    bool ended = false;

    bool empty() const { return !head && bytes.empty() && !ended; }
  };

  // `notify` tells the connection that there is output. It is not called after Abandon().
  explicit ResponsePipe(std::function<void()> notify) : notify_(std::move(notify)) {}

  void Send(ApiResponse response);
  // `head` has no body.
  void Open(ApiResponse head);
  void Write(std::string_view bytes);
  void Close();
  // False if the client has not taken enough of the earlier pieces. May return early.
  bool WaitForRoom(absl::Duration timeout);
  // The connection has ended.
  bool abandoned() const;

  // For the connection.
  Output Take();
  void Abandon();

 private:
  // Call before adding output.
  void Notify() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable Mutex mutex_;
  CondVar taken_;
  std::function<void()> notify_ ABSL_GUARDED_BY(mutex_);
  Output output_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
