// Fuzzes the JSON body of POST /v1/messages. What the parser accepts is written back and read
// again unchanged, every refusal is itself valid JSON, and accepted mail has a clean envelope.
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/check.h"
#include "node/http/api_server/message_request.h"
#include "node/inbound/api/json.h"
#include "node/inbound/api/json_writer.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace holdfast::node;
  ApiRequest request;
  request.headers.push_back({"content-type", "application/json"});
  request.body.assign(reinterpret_cast<const char*>(data), size);
  JsonValue document;
  if (!ParseJson(request.body, &document)) {
    const std::string text = JsonWriter().Value(document).Take();
    HOLDFAST_CHECK(!ParseJson(text, &document) && JsonWriter().Value(document).Take() == text);
  }
  ApiMessage message;
  if (const std::optional<ApiProblem> problem = ReadMessageRequest(request, &message)) {
    HOLDFAST_CHECK(problem->status == 400 && !problem->errors.empty());
    HOLDFAST_CHECK(!ParseJson(ProblemDetails(*problem).body, &document));
    return 0;
  }
  HOLDFAST_CHECK(!message.recipients.empty() && message.content.find('\0') == std::string::npos);
  message.recipients.push_back(message.sender);
  for (const std::string& address : message.recipients) {
    HOLDFAST_CHECK(!address.empty() && address.find_first_of("\r\n") == std::string::npos);
  }
  return 0;
}
