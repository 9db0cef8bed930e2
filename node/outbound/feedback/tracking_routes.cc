#include "node/outbound/feedback/tracking_routes.h"

#include <string>
#include <string_view>

#include "base/text.h"
#include "node/inbound/api/router.h"
#include "node/outbound/feedback/tracking_recorder.h"
#include "node/outbound/suppression/token_keys.h"
#include "node/outbound/suppression/unsubscribe_routes.h"

namespace holdfast::node {
namespace {

// One transparent pixel.
constexpr char kTrackingGif[] =
    "GIF89a\x01\0\x01\0\x80\0\0"  // The screen, with a table of two colours.
    "\0\0\0\xff\xff\xff"          // The table.
    "\x21\xf9\x04\x01\0\0\0\0"    // Colour 0 is transparent.
    "\x2c\0\0\0\0\x01\0\x01\0\0"  // The image's position and size.
    "\x02\x02\x44\x01\0\x3b";     // Its pixel, and the trailer.

ApiResponse AnswerTrackingRequest(TokenKeys& keys, TrackingRecorder& recorder, TokenPurpose purpose,
                                  const ApiRequest& request) {
  const std::string_view text = request.Parameter("token");
  const absl::StatusOr<Token> token = keys.Decode(text, purpose);
  if (!token.ok()) return TokenProblem(token.status());
  ApiResponse response(200, "image/gif", std::string(kTrackingGif, sizeof(kTrackingGif) - 1));
  if (purpose == TokenPurpose::kClick) {
    response = ApiResponse(302, "", "");
    response.headers = {{"Location", token->target}, {"Referrer-Policy", "no-referrer"}};
  }
  response.headers.emplace_back("Cache-Control", "no-store");
  response.headers.emplace_back("X-Robots-Tag", "noindex");
  if (!request.is_head) recorder.Add(*token, purpose, std::string(text));
  return response;
}

}  // namespace

void AddTrackingRoutes(ApiRouter& router, TokenKeys& keys, TrackingRecorder& recorder) {
  for (const TokenPurpose purpose : {TokenPurpose::kOpen, TokenPurpose::kClick}) {
    router.Add(
        {.method = "GET",
         .path = format("{}{{token}}", purpose == TokenPurpose::kOpen ? kOpenPath : kClickPath),
         .scope = ApiScope::kPublic,
         .body_bytes_max = 0,
         .is_link = true,
         .format_problem = LinkProblemPage,
         .handler = [&keys, &recorder, purpose](const ApiRequest& request) {
           return AnswerTrackingRequest(keys, recorder, purpose, request);
         }});
  }
}

}  // namespace holdfast::node
