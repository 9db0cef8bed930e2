// smtp/protocol/transcript.h
// A Transcript receives the lines of one SMTP dialogue while an operator follows it. Servers and
// clients give it neither message content nor credentials.
// Threads: called on the connection's io context; must not block.
#pragma once

#include <string_view>

namespace holdfast::smtp {

class Transcript {
 public:
  enum class Kind { kCommand, kReply, kNote };

  virtual ~Transcript() = default;
  // `line` has no line end, and may hold any bytes.
  virtual void Add(Kind kind, std::string_view line) = 0;

  // Adds each line of `text`, in which lines end with CRLF.
  void AddLines(Kind kind, std::string_view text) {
    for (size_t end = text.find("\r\n"); end != std::string_view::npos; end = text.find("\r\n")) {
      Add(kind, text.substr(0, end));
      text.remove_prefix(end + 2);
    }
  }
};

}  // namespace holdfast::smtp
