// node/inbound/api/form.h
// Parsers for application/x-www-form-urlencoded, and for multipart/form-data (RFC 7578). Fields
// keep their order, and a name may repeat. Names and values may hold any bytes.
// Threads: pure functions.
// Errors:  kInvalidArgument says what is malformed.
// Limits:  kFormFieldsMax fields; kFormPartHeaderBytesMax for the header of a part.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "node/inbound/api/request.h"
#include "node/inbound/api/response.h"

namespace holdfast::node {

inline constexpr size_t kFormFieldsMax = 20'000;
inline constexpr size_t kFormPartHeaderBytesMax = 8 << 10;

// Parses a request's body by its media type. Returns the problem (400, or 415 for other types), or
// fills `out`. An empty body has no fields.
std::optional<ApiProblem> ParseFormBody(const ApiRequest& request, ApiFields* out);

// Also for a query. A "%" that two hexadecimal digits do not follow stays as it is.
absl::StatusOr<ApiFields> ParseUrlEncoded(std::string_view text);
// `content_type`: the whole field value, with the boundary.
absl::StatusOr<ApiFields> ParseMultipart(std::string_view content_type, std::string_view body);

// For a path segment: "+" stays.
std::string PercentDecoded(std::string_view text);
// Encodes all but the unreserved characters of RFC 3986.
std::string PercentEncoded(std::string_view text);

}  // namespace holdfast::node
