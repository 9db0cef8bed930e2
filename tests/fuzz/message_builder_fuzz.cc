// Fuzzes the input of sendmail, which any local program controls. The result is a message with a
// header of complete fields, without Bcc, and with SMTP line endings.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/check.h"
#include "ops/sendmail/message_builder.h"
#include "smtp/mime/header_fields.h"
#include "smtp/protocol/address.h"

namespace {

using holdfast::sendmail::BuiltMessage;

void Check(const BuiltMessage& letter) {
  const std::string& content = letter.content;
  for (size_t i = 0; i < content.size(); ++i) {
    if (content[i] == '\r') HOLDFAST_CHECK(i + 1 < content.size() && content[i + 1] == '\n');
    if (content[i] == '\n') HOLDFAST_CHECK(i > 0 && content[i - 1] == '\r');
  }
  const size_t end = content.find("\r\n\r\n");
  HOLDFAST_CHECK(end != std::string::npos);
  std::string_view header = std::string_view(content).substr(0, end + 2);
  while (const auto field = holdfast::smtp::TakeField(header)) {
    HOLDFAST_CHECK(!field->name.empty());
    HOLDFAST_CHECK(!holdfast::smtp::EqualsIgnoreCase(field->name, "bcc"));
  }
  for (const std::string& recipient : letter.recipients) {
    HOLDFAST_CHECK(!recipient.empty());
    HOLDFAST_CHECK(recipient.find_first_of("\r\n") == std::string::npos);
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  holdfast::sendmail::Options options;
  options.recipients_from_header = true;
  options.recipients = {std::string(text.substr(0, text.find('\n')))};
  const holdfast::sendmail::CallerFacts facts = {.account = "root",
                                                 .full_name = std::string(text.substr(0, 20)),
                                                 .domain = "web1.example",
                                                 .date = "Thu, 24 Dec 2026 03:04:05 +0100",
                                                 .unique = "1.2"};
  Check(holdfast::sendmail::BuildMessage(options, facts, text));
  const size_t dot = holdfast::sendmail::FindLoneDot(text, 0);
  HOLDFAST_CHECK(dot == std::string_view::npos || text[dot] == '.');
  return 0;
}
