// smtp/dkim/dkim_canonical.h
// DKIM "relaxed" canonicalization of header fields and the body (RFC 6376 3.4), which tolerates
// changes to white space in transit.
//
//   RelaxedField("SUBJect : a  b \r\n") is "subject:a b"
//
//   RelaxedBody body([&](std::string_view text) { digest.Add(text); });
//   body.Feed(piece) ...; body.Finish();
//
// The caller must supply CRLF line endings (smtp/protocol/data_framing.h).
//
// Threads: pure; a RelaxedBody belongs to one conversation.
// Limits:  a few KiB of memory, for any body and any chunk size.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

namespace holdfast::smtp {

// `field` includes its name; a final CRLF is optional. The result has none.
std::string RelaxedField(std::string_view field);

class RelaxedBody {
 public:
  using Sink = std::function<void(std::string_view text)>;
  explicit RelaxedBody(Sink sink) : sink_(std::move(sink)) {}

  void Feed(std::string_view bytes);
  void Finish();  // Once.

 private:
  void Put(std::string_view text);
  void Flush();
  // Writes the line ends and the blank that were held back.
  void BeginWord();
  // For short input, and for the edges of what the vectorized code takes.
  void FeedBytewise(std::string_view bytes);

  const Sink sink_;
  std::string out_;         // Buffered for the sink.
  uint64_t line_ends_ = 0;  // Held back: trailing empty lines are dropped.
  bool blank_ = false;      // Held back: trailing white space is dropped.
  bool has_text_ = false;
};

}  // namespace holdfast::smtp
