// node/outbound/feedback/tracking_routes.h
// The public routes of open and click tracking: /track/open/TOKEN returns a transparent image, and
// /track/click/TOKEN redirects to the target in the token. They need only this node's copy of the
// token keys, so they work without a quorum. A HEAD request is not counted.
//
// Threads:  see ApiRouter. Lifetime: the arguments outlive the server.
// Errors:   404 for a wrong token, 503 if this node cannot decrypt the keys; both as HTML.
#pragma once

namespace holdfast::node {

class ApiRouter;
class TokenKeys;
class TrackingRecorder;

void AddTrackingRoutes(ApiRouter& router, TokenKeys& keys, TrackingRecorder& recorder);

}  // namespace holdfast::node
