// Fuzzes the form parsers. The input is read as a URL-encoded form; as a Content-Type line and a
// multipart body; and as the content of a part, which must come back unchanged.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/check.h"
#include "base/text.h"
#include "node/inbound/api/form.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace holdfast::node;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  (void)ParseUrlEncoded(input);
  const auto encoded = ParseUrlEncoded(holdfast::format("a={}", PercentEncoded(input)));
  HOLDFAST_CHECK(encoded->size() == 1 && encoded->front().value == input);

  const std::string_view type = input.substr(0, input.find('\n'));
  const std::string_view body = input.substr(std::min(type.size() + 1, size));
  for (const ApiField& field : ParseMultipart(type, body).value_or(ApiFields())) {
    HOLDFAST_CHECK(body.find(field.value) != std::string_view::npos);
    HOLDFAST_CHECK(field.content_type.size() <= kFormPartHeaderBytesMax);
  }

  if (input.find("--fuzz") != std::string_view::npos) return 0;
  const auto wrapped = ParseMultipart(
      "multipart/form-data; boundary=fuzz",
      holdfast::format("--fuzz\r\nContent-Disposition: form-data; name=a\r\n\r\n{}\r\n--fuzz--",
                       input));
  HOLDFAST_CHECK(wrapped.ok() && wrapped->size() == 1 && wrapped->front().value == input);
  return 0;
}
