// Fuzzes what a milter sends, from the negotiation on. The result does not depend on how the input
// is split, and no change can put a bare line end, a NUL or an extra field into a message.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/check.h"
#include "smtp/milter/editable_header.h"
#include "smtp/milter/milter_core.h"

namespace holdfast::smtp {
namespace {

void CheckLineEnds(std::string_view text) {
  for (size_t i = 0; i < text.size(); ++i) {
    HOLDFAST_CHECK(text[i] != '\0');
    HOLDFAST_CHECK((text[i] == '\n') == (i > 0 && text[i - 1] == '\r'));
  }
  HOLDFAST_CHECK(text.empty() || text.ends_with("\r\n"));
}

std::string ChangedMessage(MilterCore& core) {
  std::string_view content = "Received: ours\r\nSubject: a\r\nSubject: b\r\n\r\n";
  EditableHeader header = *EditableHeader::Take(content, 16);
  for (const MilterChange& change : core.TakeChanges()) header.Apply(change);
  const std::string body = core.TakeBody();
  const std::string message = header.Text(true).append(body);
  CheckLineEnds(message);
  content = message;
  HOLDFAST_CHECK(EditableHeader::Take(content, 0)->fields().size() == header.fields().size());
  HOLDFAST_CHECK(content == body);
  header.RemoveAuthenticationResults({"mx.example"});
  return header.Text(true).append(body);
}

// The bytes answer the negotiation and the end of a message.
std::string Converse(std::string_view bytes, size_t piece) {
  MilterCore core({.packet_bytes_max = 1000, .changes_max = 20, .body_bytes_max = 1000});
  for (; core.waiting(); bytes.remove_prefix(1)) {
    if (bytes.empty() || !core.Feed(bytes.substr(0, 1)).ok()) return "failed";
  }
  HOLDFAST_CHECK(core.Send(MilterStage::kEndOfMessage, "", {{"i", "id"}}).ok());
  for (size_t at = 0; core.waiting(); at += piece) {
    if (at >= bytes.size() || !core.Feed(bytes.substr(at, piece)).ok()) return "failed";
  }
  if (core.verdict().kind != MilterVerdict::Kind::kRefuse) return ChangedMessage(core);
  HOLDFAST_CHECK(!core.verdict().reply.positive());
  std::string reply = core.verdict().reply.Format();
  CheckLineEnds(reply);
  return reply;
}

}  // namespace
}  // namespace holdfast::smtp

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  HOLDFAST_CHECK(holdfast::smtp::Converse(bytes, size) == holdfast::smtp::Converse(bytes, 1));
  return 0;
}
