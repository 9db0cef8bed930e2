// node/security/outbound_auth/basic_auth.h
// HTTP Basic as the fallback for OAuth client credentials. Microsoft and Google document the
// credentials as form fields, so those are tried first. But RFC 6749 2.3.1 only obliges a token
// server to accept Basic, and forbids using both in one request.
// Threads: pure functions.
#pragma once

#include <optional>

#include "node/common/https_client.h"

namespace holdfast::node {

// The same token request with client_id and client_secret moved from the form into an
// Authorization header. nullopt: the form has no client secret.
std::optional<HttpsRequest> WithBasicAuth(HttpsRequest request);

// Whether a token server's answer may mean that it did not find the client's credentials.
bool RejectsClient(const HttpsAnswer& answer);

}  // namespace holdfast::node
