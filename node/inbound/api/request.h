// node/inbound/api/request.h
// A request to the HTTP API as a handler sees it: complete, and authenticated if its route needs a
// key. All of its texts come from the client, and may hold any bytes.
// Threads: values.
#pragma once

#include <absl/time/time.h>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "smtp/server/envelope.h"

namespace holdfast::node {

// A header field, a parameter of the path or the query, or a field of a form.
struct ApiField {
  std::string name;
  std::string value;
  // Only in multipart forms; may be empty.
  std::string filename = {};
  std::string content_type = {};
};
using ApiFields = std::vector<ApiField>;

// The first field with exactly this name; nullptr if there is none.
const ApiField* FindField(const ApiFields& fields, std::string_view name);

struct ApiRequest {
  std::string method;  // "POST". A HEAD request reaches its handler as "GET".
  bool is_head = false;
  std::string path;      // As received, without the query.
  std::string base_url;  // "https://mail.example.com:8443", from the Host field.
  ApiFields parameters;  // The route's {placeholders}, percent-decoded.
  ApiFields query;       // Percent-decoded.
  ApiFields headers;     // Names in lower case. Authorization is removed.
  std::string body;
  // Address and TLS of the connection. `auth_user` is the user of the API key.
  smtp::ClientFacts client;
  std::string key_id;  // Not secret. Empty on routes without a key.
  absl::Time received;
  // A handler answers by then.
  absl::Time deadline = absl::InfiniteFuture();
  // See UserAddedAt() and UserIdScope().
  absl::Time user_added = absl::InfinitePast();
  std::string user_id_scope;

  const std::string& user() const { return client.auth_user; }
  // Empty if absent.
  std::string_view Parameter(std::string_view name) const;
  std::string_view Query(std::string_view name) const;
  // `name` in lower case.
  std::optional<std::string_view> Header(std::string_view name) const;
  // Content-Type in lower case and without parameters: "application/json". Empty if absent.
  std::string MediaType() const;
};

}  // namespace holdfast::node
