// node/config/reason_socket.h
// A node that cannot create its admin socket, as on a read-only file system, tells the command line
// why it waits through a socket in Linux's abstract namespace, which needs no file. The name is
// derived from the admin socket's path. Such a socket has no permissions, so it carries only that
// text, and each side checks the other's user.
// Threads: ReasonSocket calls `reason` on a thread of its own.
#pragma once

#include <functional>
#include <string>
#include <thread>

namespace holdfast::node {

class ReasonSocket {
 public:
  // Does nothing if the name is taken. Only root and the node's user get an answer.
  ReasonSocket(const std::string& admin_socket, std::function<std::string()> reason);
  ~ReasonSocket();
  ReasonSocket(const ReasonSocket&) = delete;
  ReasonSocket& operator=(const ReasonSocket&) = delete;

 private:
  const int socket_;
  std::thread thread_;
};

// Empty unless a process of root, of this user, or of the owner of the socket's directory answers
// within a second.
std::string AskReasonSocket(const std::string& admin_socket);

}  // namespace holdfast::node
