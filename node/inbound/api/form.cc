#include "node/inbound/api/form.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/ascii.h"
#include "base/characters.h"
#include "base/text.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

constexpr size_t kFormBoundaryBytesMax = 200;  // RFC 2046 allows 70.
constexpr size_t kNotFound = std::string_view::npos;

absl::Status TooManyFormFields() {
  return MakeStatus(absl::StatusCode::kInvalidArgument, "has more than {} fields", kFormFieldsMax);
}

std::string FormDecoded(std::string_view text, char plus) {
  std::string decoded;
  decoded.reserve(text.size());
  for (size_t i = 0; i < text.size(); ++i) {
    const bool is_escape = text[i] == '%' && i + 2 < text.size() &&
                           HexDigitValue(text[i + 1]) >= 0 && HexDigitValue(text[i + 2]) >= 0;
    if (is_escape) {
      const int byte = HexDigitValue(text[i + 1]) * 16 + HexDigitValue(text[i + 2]);
      decoded.push_back(static_cast<char>(byte));
      i += 2;
    } else {
      decoded.push_back(text[i] == '+' ? plus : text[i]);
    }
  }
  return decoded;
}

// Removes a token or a quoted string from the front of `text`. Some clients escape quotes with a
// backslash and others send a path's backslashes as they are, so only \" and \\ are escapes.
std::string TakeParameterValue(std::string_view& text) {
  if (!text.starts_with('"')) {
    const std::string_view token = text.substr(0, text.find(';'));
    text.remove_prefix(token.size());
    return std::string(Trimmed(token));
  }
  std::string value;
  for (text.remove_prefix(1); !text.empty() && text.front() != '"'; text.remove_prefix(1)) {
    if (text.starts_with("\\\"") || text.starts_with("\\\\")) text.remove_prefix(1);
    value.push_back(text.front());
  }
  return value;
}

// The parameters of `type; name=value; name="value"`, with names in lower case.
ApiFields ParametersOf(std::string_view text) {
  ApiFields parameters;
  for (size_t at = text.find(';'); at != kNotFound; at = text.find(';')) {
    text.remove_prefix(at + 1);
    const size_t equals = text.find_first_of("=;");
    if (equals == kNotFound || text[equals] == ';') continue;
    std::string name = smtp::ToLowerAscii(Trimmed(text.substr(0, equals)));
    text = Trimmed(text.substr(equals + 1));
    parameters.push_back({std::move(name), TakeParameterValue(text)});
  }
  return parameters;
}

// Browsers and curl write a quote as %22.
std::string PartName(const ApiField& parameter) {
  return absl::StrReplaceAll(parameter.value, {{"%22", "\""}});
}

// `part`: header and content, between two delimiters.
absl::StatusOr<ApiField> ParseFormPart(std::string_view part) {
  std::string_view header = part.substr(0, kFormPartHeaderBytesMax);
  size_t end = header.find("\r\n\r\n");
  // The CRLF of an empty last line may be that of the delimiter.
  if (end == kNotFound && header.size() == part.size() && part.ends_with("\r\n")) {
    end = part.size() - 2;
  }
  if (end == kNotFound) return absl::InvalidArgumentError("its header is too long or has no end");
  ApiField field;
  ApiFields disposition;
  for (header = header.substr(0, end); !header.empty();) {
    size_t line_end = header.find("\r\n");
    while (line_end != kNotFound && header.substr(line_end + 2, 1).find_first_of(" \t") == 0) {
      line_end = header.find("\r\n", line_end + 2);  // A folded field.
    }
    const std::string_view line = header.substr(0, line_end);
    header.remove_prefix(std::min(line.size() + 2, header.size()));
    const size_t colon = line.find(':');
    if (colon == kNotFound) return absl::InvalidArgumentError("a header line has no colon");
    const std::string name = smtp::ToLowerAscii(line.substr(0, colon));
    const std::string value =
        absl::StrReplaceAll(ToAbsl(Trimmed(line.substr(colon + 1))), {{"\r\n", ""}});
    if (name == "content-disposition") disposition = ParametersOf(value);
    if (name == "content-type") field.content_type = value;
  }
  const ApiField* const name = FindField(disposition, "name");
  if (name == nullptr) return absl::InvalidArgumentError("it has no Content-Disposition name");
  field.name = PartName(*name);
  if (const ApiField* file = FindField(disposition, "filename")) field.filename = PartName(*file);
  if (const ApiField* extended = FindField(disposition, "filename*")) {
    // RFC 8187: "UTF-8'language'text".
    const std::string_view text = extended->value;
    field.filename = PercentDecoded(text.substr(text.find('\'', text.find('\'') + 1) + 1));
  }
  field.value = part.substr(std::min(end + 4, part.size()));
  return field;
}

struct FormDelimiter {
  size_t begin = kNotFound;
  size_t end = 0;  // After its line.
  bool is_last = false;
};

// The first line of `text` that is `delimiter`, which begins with CRLF unless it opens the body.
FormDelimiter FindDelimiter(std::string_view text, std::string_view delimiter) {
  for (size_t from = 0; from < text.size();) {
    // Unlike find(), memmem() takes linear time on any input.
    const void* const found =
        memmem(text.data() + from, text.size() - from, delimiter.data(), delimiter.size());
    if (found == nullptr) break;
    const auto begin = static_cast<size_t>(static_cast<const char*>(found) - text.data());
    from = begin + delimiter.size();
    if (text.substr(from).starts_with("--")) return {begin, from + 2, true};
    from = std::min(text.find_first_not_of(" \t", from), text.size());
    if (text.substr(from).starts_with("\r\n")) return {begin, from + 2, false};
  }
  return {};
}

}  // namespace

std::string PercentDecoded(std::string_view text) { return FormDecoded(text, '+'); }

std::string PercentEncoded(std::string_view text) {
  std::string encoded;
  for (const unsigned char c : text) {
    if (absl::ascii_isalnum(c) || c == '-' || c == '.' || c == '_' || c == '~') {
      encoded.push_back(static_cast<char>(c));
    } else {
      encoded.append(format("%{:02X}", c));
    }
  }
  return encoded;
}

absl::StatusOr<ApiFields> ParseUrlEncoded(std::string_view text) {
  ApiFields fields;
  while (!text.empty()) {
    const std::string_view pair = text.substr(0, text.find('&'));
    text.remove_prefix(std::min(pair.size() + 1, text.size()));
    if (pair.empty()) continue;
    if (fields.size() == kFormFieldsMax) return TooManyFormFields();
    const std::string_view name = pair.substr(0, pair.find('='));
    fields.push_back({FormDecoded(name, ' '),
                      FormDecoded(pair.substr(std::min(name.size() + 1, pair.size())), ' ')});
  }
  return fields;
}

absl::StatusOr<ApiFields> ParseMultipart(std::string_view content_type, std::string_view body) {
  const ApiFields parameters = ParametersOf(content_type);
  const ApiField* const boundary = FindField(parameters, "boundary");
  if (boundary == nullptr || boundary->value.empty() ||
      boundary->value.size() > kFormBoundaryBytesMax) {
    return absl::InvalidArgumentError("has no valid boundary in its Content-Type");
  }
  const std::string delimiter = format("\r\n--{}", boundary->value);
  FormDelimiter next = FindDelimiter(body, std::string_view(delimiter).substr(2));
  if (next.begin != 0) next = FindDelimiter(body, delimiter);  // After a preamble.
  ApiFields fields;
  while (next.begin != kNotFound && !next.is_last) {
    body.remove_prefix(next.end);
    next = FindDelimiter(body, delimiter);
    if (next.begin == kNotFound) break;
    if (fields.size() == kFormFieldsMax) return TooManyFormFields();
    absl::StatusOr<ApiField> field = ParseFormPart(body.substr(0, next.begin));
    if (!field.ok()) return Annotate(field.status(), format("part {}", fields.size() + 1));
    fields.push_back(*std::move(field));
  }
  if (!next.is_last) return absl::InvalidArgumentError("ends before its closing boundary");
  return fields;
}

std::optional<ApiProblem> ParseFormBody(const ApiRequest& request, ApiFields* out) {
  out->clear();
  if (request.body.empty()) return std::nullopt;
  const std::string type = request.MediaType();
  const bool is_multipart = type == "multipart/form-data";
  if (!is_multipart && type != "application/x-www-form-urlencoded") {
    return ApiProblem{415, "unsupported_media_type",
                      "The body must be a form; send it as multipart/form-data or "
                      "application/x-www-form-urlencoded."};
  }
  absl::StatusOr<ApiFields> fields =
      is_multipart ? ParseMultipart(*request.Header("content-type"), request.body)
                   : ParseUrlEncoded(request.body);
  if (!fields.ok()) return InvalidField("", std::string(Message(fields.status())));
  *out = *std::move(fields);
  return std::nullopt;
}

}  // namespace holdfast::node
